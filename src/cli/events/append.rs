//! `beamlink events append`.

use std::cell::Cell;
use std::io::IsTerminal as _;
use std::time::Duration;

use beamlink::eventstore::{AppendError, Expected, NewEvent, Payload, Store, StoreError};
use beamlink::node::Visitor;
use serde_json::json;
use tokio::sync::mpsc;

use super::action::Action;
use super::input;
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::visit::{Answer, Failure, words};

/// The most events of one request. Other clients of the worker wait while they are written.
const BATCH: usize = 20;

#[derive(clap::Args)]
pub(super) struct Append {
    /// The stream
    stream: String,
    /// The type of the event. Without it, events are read from stdin
    #[arg(value_name = "TYPE")]
    event_type: Option<String>,
    /// A JSON object, which is stored as a JSON text, or a term of Elixir or Erlang [default: %{}]
    #[arg(allow_negative_numbers = true)]
    data: Option<String>,
    /// The metadata, written as DATA is [default: %{}]
    #[arg(short, long, requires = "event_type")]
    metadata: Option<String>,
    /// The id of the event [default: a new UUID]
    #[arg(long, requires = "event_type")]
    id: Option<String>,
    /// The version of the stream's last event, or any, none or exists
    #[arg(short, long, value_name = "VERSION", default_value = "any", value_parser = expected, allow_negative_numbers = true)]
    expect: Expected,
    #[arg(skip)]
    event: Option<NewEvent>,
    #[arg(skip)]
    stored: Cell<usize>,
}

fn expected(text: &str) -> Result<Expected, &'static str> {
    match text {
        "any" => Ok(Expected::Any),
        "none" | "-1" => Ok(Expected::NoStream),
        "exists" => Ok(Expected::Exists),
        _ => text
            .parse()
            .map(Expected::Version)
            .map_err(|_| "give a version from 0, or any, none or exists"),
    }
}

fn payload(word: Option<&str>) -> Result<Payload, Failure> {
    let Some(word) = word else {
        return Ok(Payload::default());
    };
    let mut text = Payload::from(beamlink::term::Term::from(word));
    text.content_type = Payload::JSON;
    if word.trim_start().starts_with('{') && text.as_json().is_some() {
        return Ok(text);
    }
    words::term(word).map(Payload::from)
}

impl Action for Append {
    fn check(&mut self) -> Result<(), Failure> {
        let Some(event_type) = &self.event_type else {
            if std::io::stdin().is_terminal() {
                return Err(Failure::usage(
                    "give TYPE and DATA, or pipe JSON lines into the command",
                ));
            }
            return Ok(());
        };
        let mut event = NewEvent::from_payload(event_type, payload(self.data.as_deref())?);
        event.metadata = payload(self.metadata.as_deref())?;
        event.id = self.id.take().unwrap_or(event.id);
        self.event = Some(event);
        Ok(())
    }

    fn timed_out(&self, limit: Duration) -> Result<Answer, Failure> {
        let message = format!(
            "outcome unknown, events may be stored now or later: not done within {limit:?}; read the stream before you append again"
        );
        Err(self.failure(Exit::Timeout, &message))
    }

    async fn run(&self, store: Store, _: &Visitor, _: &Visit) -> Result<Answer, Failure> {
        let version = match &self.event {
            Some(event) => Some(
                self.append(&store, self.expect, std::slice::from_ref(event))
                    .await?,
            ),
            None => self.append_stdin(&store).await?,
        };
        let (stream, count) = (&self.stream, self.stored.get());
        let text = match version {
            Some(version) => format!("{count} stored; {stream} is at version {version}"),
            None => "0 stored: the input has no events".to_owned(),
        };
        Ok(Answer::new(
            text,
            json!({"stream": stream, "stored": count, "version": version}),
        ))
    }
}

impl Append {
    /// Appends the lines as they arrive, and returns the version of the last one.
    async fn append_stdin(&self, store: &Store) -> Result<Option<u64>, Failure> {
        let (sender, mut lines) = mpsc::channel(BATCH);
        let reading = tokio::task::spawn_blocking(move || {
            input::read(std::io::stdin().lock(), &mut |event| {
                sender.blocking_send(event).is_ok()
            })
        });
        let (mut batch, mut version) = (Vec::new(), None);
        while lines.recv_many(&mut batch, BATCH).await > 0 {
            let expected = match (self.expect, version) {
                (Expected::NoStream | Expected::Version(_), Some(last)) => Expected::Version(last),
                (expected, _) => expected,
            };
            version = Some(self.append(store, expected, &batch).await?);
            batch.clear();
        }
        let read = reading.await.unwrap_or_else(|error| Err(error.to_string()));
        read.map_err(|message| self.failure(Exit::Usage, &message))?;
        Ok(version)
    }

    async fn append(
        &self,
        store: &Store,
        expected: Expected,
        events: &[NewEvent],
    ) -> Result<u64, Failure> {
        let version = store
            .append(&self.stream, expected, events)
            .await
            .map_err(|error| match error {
                AppendError::Unknown { .. } => {
                    let id = events.first().map_or("", |event| &event.id);
                    self.failure(Exit::Timeout, &format!("{error}; the first id is {id}"))
                }
                AppendError::NotStored(StoreError::Name { .. }) => Failure::usage(error),
                _ => self.failure(Exit::Remote, &error.to_string()),
            })?;
        self.stored.set(self.stored.get() + events.len());
        Ok(version)
    }

    fn failure(&self, exit: Exit, message: &str) -> Failure {
        match self.stored.get() {
            0 => Failure::new(exit, message),
            count => Failure::new(exit, format!("{count} stored, then: {message}")),
        }
    }
}
