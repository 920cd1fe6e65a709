//! The common parts of commands that print until the user ends them: `pubsub`, `logs` and `events tail`.

mod printer;
pub(crate) mod suspend;

use std::cell::{Cell, RefCell};
use std::collections::HashSet;
use std::pin::pin;
use std::time::Duration;

use beamlink::NodeName;
use beamlink::node::Visitor;
use beamlink::otp::chardata;
use beamlink::otp::erpc::Callbacks;
use beamlink::otp::inspect::Inspector;
use beamlink::otp::job::{Job, JobBuilder, Report};
use beamlink::term::{StructTexts, Term};
use futures_util::FutureExt as _;
use tokio::sync::SetOnce;

use super::rpc::explained;
use super::silence::{self, Listener};
use super::{Answer, Failure, leave, wait_for, with_cause};
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::signals::Signals;
use crate::cli::{console, foreign};
use printer::{Printer, Show};

/// How many reports are collected for one write, if so many have arrived. Each has up to 64 KiB,
/// unless it is a single item.
const BATCH: usize = 16;

/// How long a job may take to start before the user is told.
const SLOW_START: Duration = Duration::from_secs(5);

/// The compiled Erlang module that `logs` loads on a node. `pubsub` loads the same module, because
/// it needs one of its functions.
pub(crate) const CALLBACKS: Callbacks = Callbacks {
    source: include_bytes!("../../logs/callbacks.etf"),
    otp25: include_bytes!("../../logs/callbacks.otp25.etf"),
    otp28: include_bytes!("../../logs/callbacks.otp28.etf"),
};

/// When such a command ends by itself.
#[derive(clap::Args)]
pub(crate) struct Follow {
    /// Exit after printing N
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// The labels of the nodes that the command has begun to follow.
    #[arg(skip)]
    followed: RefCell<HashSet<Option<NodeName>>>,
    /// How many items all nodes together have printed.
    #[arg(skip)]
    printed: Cell<u64>,
    /// The labels of the nodes that are silent.
    #[arg(skip)]
    silent: RefCell<HashSet<Option<NodeName>>>,
    #[arg(skip)]
    ended: SetOnce<()>,
}

impl Follow {
    /// Notes that the command has begun to follow, and returns how many items it should print. `None` means all.
    pub(crate) fn begin(&self, label: Option<&NodeName>) -> Option<u64> {
        self.followed.borrow_mut().insert(label.cloned());
        self.count
    }

    /// Waits until the command has stopped following a node, which ends it for all nodes.
    pub(crate) async fn ended(&self) {
        self.ended.wait().await;
    }

    /// Returns the result of a command whose time is over. Without `--count`, the time limit is the end that the user wants.
    pub(crate) fn timed_out(
        &self,
        label: Option<&NodeName>,
        limit: Duration,
    ) -> Result<Answer, Failure> {
        match self.count {
            // Fail if the node is silent when the time is over, because its last events may be
            // missing.
            _ if self.silent.borrow().contains(&label.cloned()) => Err(Failure::timeout(limit)),
            None if self.followed.borrow().contains(&label.cloned()) => Ok(Answer::printed()),
            _ => Err(Failure::timeout(limit)),
        }
    }

    /// Runs `job` on the node, and prints each item that it sends, formatted by `show`. The first
    /// item is not printed, because it only says that the job is ready.
    ///
    /// If the job returns a warning, it is started again. If the connection is lost and `waits` is
    /// true, it is started again when the node is back. `job` is called for each connection,
    /// because the node may come back with another release.
    pub(crate) async fn run(
        &self,
        visitor: &Visitor,
        settings: &Visit,
        job: &dyn Fn(&Visitor) -> JobBuilder,
        show: Show<'_>,
        waits: bool,
    ) -> Result<Answer, Failure> {
        let not_started = |error| Failure::new(Exit::NotStarted, error);
        let mut signals = Signals::new().map_err(not_started)?;
        let mut suspend = suspend::requests().map_err(not_started)?;
        let label = settings.label.as_ref();
        let mut printer = Printer::new(show, settings.json, label, self.count, &self.printed);
        let mut later = None;
        loop {
            let visitor = later.as_ref().unwrap_or(visitor);
            let (peer, job) = (visitor.peer().clone(), job(visitor));
            tokio::select! {
                printed = self.print(visitor, &job, settings, &mut printer) => match printed {
                    Err(failure) if waits && failure.exit == Exit::Lost => {}
                    printed => break printed.map_err(|failure| with_cause(failure, visitor))?,
                },
                () = self.watch(visitor, label) => {}
                _ = signals.next() => break,
                () = self.ended() => {
                    printer.is_written().await;
                    break;
                }
                _ = suspend.recv() => tokio::select! {
                    continued = suspend::until_continued(visitor, settings) => match continued {
                        Ok(visitor) => {
                            later = Some(visitor);
                            continue;
                        }
                        Err(_) if waits => {}
                        Err(failure) => return Err(failure),
                    },
                    _ = signals.next() => break,
                },
            }
            console::note(format_args!(
                "{peer} or the way to it is down; its events are missed until it is back"
            ));
            tokio::select! {
                visitor = wait_for(settings) => later = Some(visitor?),
                _ = signals.next() => break,
                () = self.ended() => break,
            }
            console::note(format_args!("{peer} is back"));
        }
        // End the command for all nodes. `set` fails if the task of another node has done so
        // already.
        let _ = self.ended.set(());
        leave(later.as_ref(), settings).await;
        Ok(Answer::printed())
    }

    /// Tells the user while the node does not answer, because that looks like having no events. It
    /// never returns.
    async fn watch(&self, visitor: &Visitor, label: Option<&NodeName>) {
        let peer = visitor.peer();
        let mut listener = Listener::of(peer);
        self.silent.borrow_mut().remove(&label.cloned());
        loop {
            if listener.next().await {
                self.silent.borrow_mut().insert(label.cloned());
                let warning = silence::warning(peer);
                console::warning(format_args!("{warning}; its events are delayed"));
            } else {
                self.silent.borrow_mut().remove(&label.cloned());
                console::note(format_args!("{peer} answers again"));
            }
        }
    }

    /// Prints until all wanted items are printed, or nobody reads them.
    async fn print(
        &self,
        visitor: &Visitor,
        job: &JobBuilder,
        settings: &Visit,
        printer: &mut Printer<'_>,
    ) -> Result<(), Failure> {
        loop {
            let job = start(visitor, job).await?;
            self.begin(settings.label.as_ref());
            match print(visitor, job, settings.json, printer).await? {
                Some(why) => console::warning(foreign::labelled(settings.label.as_ref(), &why)),
                None => return Ok(()),
            }
        }
    }
}

/// Starts the job and waits until it is ready. Tells the user if that takes long.
async fn start(visitor: &Visitor, job: &JobBuilder) -> Result<Job, Failure> {
    let peer = visitor.peer();
    let mut starting = pin!(async {
        let mut job = job.start(visitor.runtime(), peer).await?;
        job.next().await.map(|_ready| job)
    });
    let started = match tokio::time::timeout(SLOW_START, &mut starting).await {
        Ok(started) => started,
        Err(_) if silence::is_silent(peer) => starting.await,
        Err(_) => {
            console::note(format_args!(
                "waiting for {peer}: it is overloaded, or its logger or code_server is stuck"
            ));
            starting.await
        }
    };
    match started {
        Ok(job) => Ok(job),
        Err(error) => Err(explained(visitor, error).await),
    }
}

/// Prints the items of the job. Returns its warning if it has finished while more are wanted.
async fn print(
    visitor: &Visitor,
    mut job: Job,
    is_raw: bool,
    printer: &mut Printer<'_>,
) -> Result<Option<String>, Failure> {
    let (runtime, peer) = (visitor.runtime(), visitor.peer());
    let mut inspector = Inspector::default();
    loop {
        let mut items: Vec<Term> = Vec::new();
        let mut report = Some(job.next().await);
        let mut collected = 0;
        while let Some(Ok(Report::Items(more))) = &mut report {
            items.append(more);
            collected += 1;
            // Yield, so that the job's task can deliver the next report before we poll for it. Its
            // channel holds only one report at a time.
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
            return Ok(None);
        }
        match report {
            Some(Err(error)) => return Err(explained(visitor, error).await),
            Some(Ok(Report::Done(warning))) => {
                return Ok(Some(chardata::unicode(&warning).unwrap_or_default()));
            }
            _ => {}
        }
    }
}
