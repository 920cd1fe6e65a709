//! The common parts of commands that print until the user ends them: `pubsub`, `logs` and `events tail`.

mod printer;
pub(crate) mod suspend;

use std::cell::Cell;
use std::time::Duration;

use beamlink::node::Visitor;
use beamlink::otp::inspect::Inspector;
use beamlink::otp::job::{JobBuilder, Report};
use beamlink::term::{StructTexts, Term};
use futures_util::FutureExt as _;

use super::rpc::explained;
use super::{Answer, Failure, wait_for};
use crate::cli::console;
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::signals::Signals;
use printer::{Printer, Show};

/// How many reports are collected for one write, if so many have arrived. Each has up to 64 KiB,
/// unless it is a single item.
const BATCH: usize = 16;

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

    /// Runs `job`, and prints `show` of each item. If the command `waits`, it starts the job again
    /// when a lost node is back.
    pub(crate) async fn run(
        &self,
        visitor: &Visitor,
        settings: &Visit,
        job: &JobBuilder,
        show: Show<'_>,
        waits: bool,
    ) -> Result<Answer, Failure> {
        let not_started = |error| Failure::new(Exit::NotStarted, error);
        let mut signals = Signals::new().map_err(not_started)?;
        let mut suspend = suspend::requests().map_err(not_started)?;
        let mut printer = Printer::new(show, settings.json, self.begin());
        let mut later = None;
        loop {
            let visitor = later.as_ref().unwrap_or(visitor);
            let peer = visitor.peer().clone();
            tokio::select! {
                printed = print(visitor, job, settings.json, &mut printer) => match printed {
                    Err(failure) if waits && failure.exit == Exit::Lost => {}
                    printed => break printed?,
                },
                _ = signals.next() => break,
                _ = suspend.recv() => match suspend::until_continued(visitor, settings).await {
                    Ok(visitor) => {
                        later = Some(visitor);
                        continue;
                    }
                    Err(_) if waits => {}
                    Err(failure) => return Err(failure),
                },
            }
            console::note(format_args!(
                "{peer} is down; its events are missed until it is back"
            ));
            tokio::select! {
                visitor = wait_for(settings) => later = Some(visitor?),
                _ = signals.next() => break,
            }
            console::note(format_args!("{peer} is back"));
        }
        Ok(Answer::printed())
    }
}

/// Prints the items of the job until all wanted ones are printed, or nobody reads them.
async fn print(
    visitor: &Visitor,
    job: &JobBuilder,
    is_raw: bool,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let (runtime, peer) = (visitor.runtime(), visitor.peer());
    let mut job = job.start(runtime, peer).await?;
    let mut inspector = Inspector::default();
    loop {
        let mut items: Vec<Term> = Vec::new();
        let mut report = Some(job.next().await);
        let mut collected = 0;
        while let Some(Ok(Report::Items(more))) = &mut report {
            items.append(more);
            collected += 1;
            // The job passes on one report at a time.
            tokio::task::yield_now().await;
            report = (collected < BATCH)
                .then(|| job.next().now_or_never())
                .flatten();
        }
        let structs = if is_raw {
            StructTexts::default()
        } else {
            let structs = inspector.texts(runtime, peer, &items).await;
            structs.unwrap_or_else(|_| StructTexts::opaque(&items))
        };
        let missed = match report {
            Some(Ok(Report::Dropped(count))) => count,
            _ => 0,
        };
        if !printer.print(&items, &structs, missed).await {
            return Ok(());
        }
        match report {
            Some(Err(error)) => return Err(explained(visitor, error).await),
            Some(Ok(Report::Done(_))) => {
                return Err(Failure::remote(format!("{peer} has stopped")));
            }
            _ => {}
        }
    }
}
