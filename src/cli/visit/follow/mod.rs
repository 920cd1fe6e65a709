//! The common parts of commands that print until the user ends them: `pubsub`, `logs` and `events tail`.

mod printer;
pub(crate) mod suspend;

use std::cell::Cell;
use std::time::Duration;

use beamlink::node::Visitor;
use beamlink::otp::erpc::RpcError;
use beamlink::term::Term;

use super::script::{Relay, Relayed, Script};
use super::{Answer, Failure};
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::signals::Signals;
use printer::Printer;

/// When such a command ends by itself.
#[derive(clap::Args)]
pub(crate) struct Follow {
    /// End after printing so many
    #[arg(short, long, value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
    #[arg(skip)]
    is_following: Cell<bool>,
}

impl Follow {
    /// Notes that the command has begun to follow, and returns how many items it should print. `None` means all.
    pub(crate) fn begin(&self) -> Option<u64> {
        self.is_following.set(true);
        self.count
    }

    /// Returns the result of a command whose time is over. Without `--count`, the time limit is the end that the user wants.
    pub(crate) fn timed_out(&self, limit: Duration) -> Result<Answer, Failure> {
        match self.count {
            None if self.is_following.get() => Ok(Answer::printed()),
            _ => Err(Failure::timeout(limit)),
        }
    }

    /// Runs `script`, and prints `show` of each message. `show` must escape what a terminal would act on.
    ///
    /// A batch is a list of `[Message]`, and of numbers of dropped messages. A script that cannot keep up returns `[Dropped]` or
    /// is killed by its `max_heap_size`, and is started again.
    pub(crate) async fn run(
        &self,
        visitor: &Visitor,
        settings: &Visit,
        script: &Script,
        show: &dyn Fn(&Term) -> String,
    ) -> Result<Answer, Failure> {
        let not_started = |error| Failure::new(Exit::NotStarted, error);
        let mut signals = Signals::new().map_err(not_started)?;
        let mut suspend = suspend::requests().map_err(not_started)?;
        let mut printer = Printer::new(show, settings.json, self.begin());
        let mut later = None;
        loop {
            let visitor = later.as_ref().unwrap_or(visitor);
            tokio::select! {
                printed = print(visitor, script, &mut printer) => break printed?,
                _ = signals.next() => break,
                _ = suspend.recv() => {}
            }
            later = Some(suspend::until_continued(visitor, settings).await?);
        }
        Ok(Answer::printed())
    }
}

/// Prints batches until all wanted messages are printed, or nobody reads them.
async fn print(
    visitor: &Visitor,
    script: &Script,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let mut relay = Relay::new(visitor, script.clone());
    loop {
        let (batch, has_ended) = match relay.next().await {
            Ok(Relayed::Batch(batch)) => (batch, false),
            Ok(Relayed::Ended(dropped)) => (dropped, true),
            Err(RpcError::Signal(reason)) if reason.as_atom() == Some("killed") => {
                (Term::list([Term::from(1)]), true)
            }
            Err(error) => return Err(error.into()),
        };
        if !printer.print(&batch).await {
            return Ok(());
        }
        if has_ended {
            relay = Relay::new(visitor, script.clone());
        }
    }
}
