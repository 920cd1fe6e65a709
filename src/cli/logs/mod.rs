//! `beamlink logs`: the log events of a node, as they happen.
//! `watch.erl` collects them there, `handler.hrl` chooses the handler that it follows, and
//! `view.hrl` decides what they show.

mod entry;

use std::io;
use std::time::Duration;

use beamlink::node::Visitor;
use beamlink::otp::erpc::Script;
use beamlink::otp::job::JobBuilder;
use beamlink::otp::logger::{self, Level};
use beamlink::term::{Atom, StructTexts, Term};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use jiff::tz::TimeZone;

use super::console;
use super::settings::Visit;
use super::terminal::is_in_colour;
use super::visit::all::{All, ForAll};
use super::visit::follow::{CALLBACKS, Follow};
use super::visit::{AT_ONCE, Answer, Command, Failure, Target};
use entry::Entry;

/// Show the log events of a node as they happen
///
/// The filters and the formatter of the node's log handler decide what an event shows.
/// The application never waits for this command: events that cannot be printed in time are counted
/// and dropped. The node's level and its own log do not change. Press Ctrl+C to stop.
#[derive(clap::Args)]
#[command(mut_args(Target::optional))]
pub(crate) struct LogsArgs {
    #[command(flatten)]
    target: Target,
    /// Show only events of this level or a more severe one [default: everything that the node logs]
    #[arg(short, long, ignore_case = true, value_parser = levels())]
    level: Option<Level>,
    /// Wait for the node if it is not running, and whenever it restarts
    #[arg(short, long)]
    wait: bool,
    /// Skip the handler's filters and formatter, and show all plain metadata. This can show secrets
    #[arg(long)]
    unfiltered: bool,
    #[command(flatten)]
    follow: Follow,
    #[command(flatten)]
    all: All,
}

/// Reads the names of the levels, and `warn`, which is Elixir's older name for `warning`.
fn levels() -> impl TypedValueParser<Value = Level> {
    let names = Level::ALL.map(|level| {
        PossibleValue::new(level.as_str()).aliases((level == Level::Warning).then_some("warn"))
    });
    PossibleValuesParser::new(names)
        .map(|name| Level::from_name(&name.to_lowercase()).unwrap_or(Level::Warning))
}

impl ForAll for LogsArgs {
    fn is_for_all(&self) -> bool {
        self.all.all
    }

    async fn ended(&self) {
        self.follow.ended().await;
    }
}

impl Command for LogsArgs {
    fn target(&self) -> &Target {
        &self.target
    }

    fn waits(&self) -> bool {
        self.wait
    }

    fn timed_out(&self, settings: &Visit, limit: Duration) -> Result<Answer, Failure> {
        self.follow.timed_out(settings.label.as_ref(), limit)
    }

    async fn run(&self, visitor: &Visitor, settings: &Visit) -> Result<Answer, Failure> {
        if let Some(wanted) = self.level {
            let limit = settings.timeout.unwrap_or(AT_ONCE);
            check_level(visitor, wanted, self.unfiltered, limit).await?;
        }
        let wanted = Level::ALL
            .into_iter()
            .filter(|level| Some(*level) >= self.level);
        let wanted = Term::list(wanted.map(|level| Term::atom(level.as_str())));
        let job = |visitor: &Visitor| {
            let callbacks = CALLBACKS.script(visitor.runtime(), visitor.peer());
            let script = Script::new(include_bytes!("watch.etf"));
            JobBuilder::from(script.import("CallbacksFile", callbacks))
                .bind("IsUnfiltered", self.unfiltered)
                .bind("TextCode", logger::text_script())
                .bind("Wanted", wanted.clone())
        };
        let (zone, in_colour) = (TimeZone::system(), is_in_colour(&io::stdout()));
        let show = |entry: &Term, _: &StructTexts| {
            let entry = Entry::read(entry);
            if settings.json {
                entry.json(visitor.peer())
            } else {
                entry.text(&zone, in_colour)
            }
        };
        self.follow
            .run(visitor, settings, &job, &show, self.wait)
            .await
    }
}

/// Tells the user if the node discards events of the `wanted` level before our filter sees them.
async fn check_level(
    visitor: &Visitor,
    wanted: Level,
    is_unfiltered: bool,
    limit: Duration,
) -> Result<(), Failure> {
    let script = Script::new(include_bytes!("level.etf")).checking_atoms();
    let peer = visitor.peer();
    let (primary, of_handler): (Atom, Atom) = script.run(visitor.runtime(), peer, limit).await?;
    let (primary, of_handler) = (primary.as_str(), of_handler.as_str());
    let discards = |level: &str| level == "none" || Level::from_name(level) > Some(wanted);
    if discards(primary) {
        console::note(format_args!(
            "the log level of {peer} is {primary}, so it discards {wanted} events; \
             Logger.put_module_level/2 or logger:set_module_level/2 changes that for one module"
        ));
    } else if discards(of_handler) && !is_unfiltered {
        console::note(format_args!(
            "the log handler of {peer} has filters, and its level is {of_handler}, so only \
             --unfiltered shows {wanted} events"
        ));
    }
    Ok(())
}
