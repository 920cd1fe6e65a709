//! `beamlink logs`: the log events of a node, as they happen.
//! `watch.erl` collects them there, `handler.hrl` chooses the handler that it follows, and
//! `view.hrl` decides what they show.

mod entry;

use std::cell::Cell;
use std::io;
use std::time::Duration;

use beamlink::node::Visitor;
use beamlink::otp::erpc::{RpcError, Script};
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
    /// Show only events of this level or a more severe one [default: all levels]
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
        let limit = settings.timeout.unwrap_or(AT_ONCE);
        self.check_level(visitor, limit).await;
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
        let has_warned = Cell::new(false);
        let show = |entry: &Term, _: &StructTexts| {
            let entry = Entry::read(entry);
            if entry.is_unmasked && !has_warned.replace(true) {
                console::warning(format_args!(
                    "{} logs only through handlers that this command cannot follow, so it cannot \
                     apply their masking, and may show secrets",
                    visitor.peer()
                ));
            }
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

impl LogsArgs {
    /// Tells the user if the node discards wanted events before our filter sees them.
    async fn check_level(&self, visitor: &Visitor, limit: Duration) {
        let script = Script::new(include_bytes!("level.etf")).checking_atoms();
        let peer = visitor.peer();
        let (primary, handler): (Atom, Option<(Atom, Atom, bool)>) =
            match script.run(visitor.runtime(), peer, limit).await {
                Ok(levels) => levels,
                // The peer is not a BEAM, which the job will report.
                Err(RpcError::Undefined { .. } | RpcError::RunsNoCode(_)) => return,
                // Continue without the levels. The job waits longer for a busy node, and reports
                // the error if it lasts.
                Err(_) => {
                    return console::note(format_args!(
                        "the log levels of {peer} cannot be read, so it may discard events"
                    ));
                }
            };
        let primary = match primary.as_str() {
            "all" => Some(Level::Debug),
            name => Level::from_name(name),
        };
        if let Some(wanted) = self.level
            && primary.is_none_or(|primary| primary > wanted)
        {
            console::note(format_args!(
                "the log level of {peer} is {}, so it discards {wanted} events; \
                 Logger.put_module_level/2 or logger:set_module_level/2 changes that for one \
                 module",
                primary.map_or("none", Level::as_str)
            ));
        }
        let Some((id, level, has_others)) = handler.filter(|_| !self.unfiltered) else {
            return;
        };
        let id = Term::Atom(id);
        if let Some(lowest) = primary.and(primary.max(self.level))
            && let Some(level) = Level::from_name(level.as_str())
            && level > lowest
        {
            console::note(format_args!(
                "the log handler {} of {peer} has filters, and its level is {level}, so only \
                 --unfiltered shows less severe events",
                id.to_elixir()
            ));
        }
        if has_others {
            console::note(format_args!(
                "this command shows only what the filters of the log handler {} of {peer} let \
                 through; --unfiltered shows the rest, and may show secrets",
                id.to_elixir()
            ));
        }
    }
}
