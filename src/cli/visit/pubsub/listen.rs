//! `beamlink pubsub`: the messages on a topic.
//!
//! Phoenix sends each broadcast to the subscribers of other nodes before it serves its own, and waits if a connection is full. So
//! this command does not join as a node. A job on the node subscribes (`subscribe.erl`), and drops
//! what a stopped command, or one whose output nobody reads, has no room for.

use std::time::Duration;

use beamlink::node::Visitor;
use beamlink::otp::erpc::Script;
use beamlink::otp::job::JobBuilder;
use beamlink::term::{Atom, StructTexts, Term};
use serde_json::{Value, json};

use super::{BROADCAST, check_name};
use crate::cli::foreign;
use crate::cli::settings::Visit;
use crate::cli::visit::follow::{CALLBACKS, Follow};
use crate::cli::visit::{AT_ONCE, Answer, Command, Failure, Format, Target, json, words};

/// Show the messages on a Phoenix.PubSub topic
///
/// Shows what a subscriber on the node receives, also from channels and LiveViews. The application
/// never waits for this command: messages that cannot be printed in time are counted and dropped.
/// Press Ctrl+C to stop.
#[derive(clap::Args)]
pub(crate) struct PubsubArgs {
    #[command(flatten)]
    target: Target,
    /// The name of the PubSub, such as MyApp.PubSub
    pubsub: String,
    /// The topic, such as room:1
    topic: String,
    #[command(flatten)]
    follow: Follow,
    #[arg(skip)]
    name: Option<Atom>,
}

impl Command for PubsubArgs {
    fn target(&self) -> &Target {
        &self.target
    }

    fn check(&mut self) -> Result<(), Failure> {
        self.name = Some(words::atom(&self.pubsub)?);
        Ok(())
    }

    fn timed_out(&self, settings: &Visit, limit: Duration) -> Result<Answer, Failure> {
        self.follow.timed_out(settings.label.as_ref(), limit)
    }

    async fn run(&self, visitor: &Visitor, settings: &Visit) -> Result<Answer, Failure> {
        let Some(name) = &self.name else {
            return Err(Failure::usage("specify a PubSub and a topic"));
        };
        check_name(visitor, name, settings.timeout.unwrap_or(AT_ONCE)).await?;
        let job = |visitor: &Visitor| {
            let callbacks = CALLBACKS.script(visitor.runtime(), visitor.peer());
            let script = Script::new(include_bytes!("subscribe.etf"));
            JobBuilder::from(script.import("CallbacksFile", callbacks))
                .bind("PubSub", Term::Atom(name.clone()))
                .bind("Topic", self.topic.as_str())
        };
        let show = |message: &Term, structs: &StructTexts| {
            line(&self.topic, message, structs, settings.json)
        };
        self.follow.run(visitor, settings, &job, &show, false).await
    }
}

fn line(topic: &str, message: &Term, structs: &StructTexts, as_json: bool) -> String {
    if as_json {
        foreign::safe_json(&object(topic, message).to_string())
    } else {
        foreign::lines(&Format::Elixir.write_with(message, structs)).into_owned()
    }
}

/// Returns a message as JSON. The broadcast of an endpoint has its event and its payload as fields.
fn object(topic: &str, message: &Term) -> Value {
    if let Term::Map(map) = message
        && map.get_atom("__struct__").and_then(Term::as_atom) == Some(BROADCAST)
        && let (Some(event), Some(payload)) = (map.get_atom("event"), map.get_atom("payload"))
    {
        let (event, payload) = (json::json(event), json::json(payload));
        return json!({ "topic": topic, "event": event, "payload": payload });
    }
    json!({ "topic": topic, "message": json::json(message) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_shown_as_terms_or_as_objects() {
        for (text, object) in [
            ("{:price, 42}", r#"{"message":["price",42],"topic":"t"}"#),
            (
                r#"%Phoenix.Socket.Broadcast{event: "new", payload: %{"n" => 1}, topic: "t"}"#,
                r#"{"event":"new","payload":{"n":1},"topic":"t"}"#,
            ),
        ] {
            let message = Term::parse_elixir(text).unwrap();
            assert_eq!(line("t", &message, &StructTexts::default(), false), text);
            assert_eq!(line("t", &message, &StructTexts::default(), true), object);
        }
    }
}
