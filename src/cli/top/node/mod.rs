//! `beamlink top NODE`: the load of any BEAM, or with `--all` of a cluster.

#[cfg(test)]
mod tests;
mod text;
mod view;

use std::cell::{OnceCell, RefCell};
use std::collections::HashMap;
use std::convert::Infallible;
use std::io::{self, IsTerminal};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use beamlink::NodeName;
use beamlink::node::Visitor;
use beamlink::probe::{Load, Probe, ProbeError};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::Instant;

use super::{SHORTEST_DELAY, ending, screen};
use crate::cli::exit::Exit;
use crate::cli::inspect::noting_silence;
use crate::cli::settings::Visit;
use crate::cli::visit::all::ForAll;
use crate::cli::visit::silence::{self, Listener};
use crate::cli::visit::{Answer, Command, Failure, Target, with_cause};
use view::{Opened, Sample, Update, View};

/// The least time between two samples for each process of the node. It bounds the share of a
/// scheduler that the probe takes.
const MICROSECONDS_PER_PROCESS: u64 = 100;

const STOPPED: &str = "timeout: the node stopped responding";

pub(super) struct TopNode {
    target: Target,
    delay: Duration,
    is_for_all: bool,
    /// Set once the settings say that there is a screen.
    has_screen: AtomicBool,
    /// It is opened for the first update.
    terminal: OnceCell<Terminal>,
    /// The latest sample of each node, which the screen shows, by the node's label.
    samples: RefCell<HashMap<Option<NodeName>, Sample>>,
    /// Set when the screen is closed, with the reason if that was a failure.
    closed: watch::Sender<Option<Option<String>>>,
}

impl TopNode {
    pub(super) fn new(target: Target, delay: Duration, is_for_all: bool) -> TopNode {
        TopNode {
            target,
            delay,
            is_for_all,
            has_screen: AtomicBool::new(false),
            terminal: OnceCell::new(),
            samples: RefCell::default(),
            closed: watch::Sender::new(None),
        }
    }

    fn terminal(&self) -> &Terminal {
        let open = || Terminal::open(self.is_for_all, self.closed.clone());
        self.terminal.get_or_init(open)
    }

    /// Sends the screen the load of a node and the process that is open, again and again.
    async fn measure(
        &self,
        probe: &mut Probe,
        mut load: Load,
        label: &Option<NodeName>,
    ) -> Result<Infallible, Failure> {
        let terminal = self.terminal();
        let mut opened = terminal.opened.clone();
        loop {
            let least = load
                .process_table
                .count
                .saturating_mul(MICROSECONDS_PER_PROCESS);
            let delay = self.delay.max(Duration::from_micros(least));
            let (node, next) = (load.node.clone(), Instant::now() + delay);
            let sample = Sample {
                load,
                time: TimeZone::system().to_datetime(Timestamp::now()),
                overdue: (next + delay + Duration::from_secs(3)).into_std(),
            };
            terminal.update(Update::Sample(Box::new(sample.clone())));
            self.samples.borrow_mut().insert(label.clone(), sample);
            opened.mark_changed();
            while let Ok(Ok(())) = tokio::time::timeout_at(next, opened.changed()).await {
                let wanted = opened.borrow_and_update().clone();
                if let Some(wanted) = wanted.filter(|wanted| wanted.node == node) {
                    let info = match probe.process(wanted.pid.as_str()).await {
                        Err(ProbeError::NoProcess(_)) => None,
                        Err(ProbeError::Stalled(_)) => break,
                        info => Some(Box::new(info?)),
                    };
                    terminal.update(Update::Process(wanted, info));
                }
            }
            load = probe
                .load(next.saturating_duration_since(Instant::now()))
                .await?;
        }
    }

    /// Tells the screen whenever `node` falls silent or answers again.
    async fn show_silence(&self, node: &NodeName, mut listener: Listener) -> Infallible {
        loop {
            let update = Update::Silence(node.to_string(), listener.next().await);
            self.terminal().update(update);
        }
    }

    fn is_outdated(&self, node: &NodeName, settings: &Visit) -> bool {
        let samples = self.samples.borrow();
        let sample = samples.get(&settings.label);
        silence::is_silent(node)
            || sample.is_some_and(|sample| sample.overdue < Instant::now().into_std())
    }

    /// Adds a report of the node's last sample to `failure`. If the node was killed for lack of
    /// memory, this report is the only thing that shows which process was large.
    fn with_last_sample(&self, mut failure: Failure, settings: &Visit) -> Result<Answer, Failure> {
        let Some(Sample { load, time, .. }) = self.samples.borrow_mut().remove(&settings.label)
        else {
            return Err(failure);
        };
        let (date, time) = (time.date(), time.time());
        failure.message += &format!("; the last sample is from {date} {time:.0}");
        Ok(Answer::new(text::last_report(&load), Value::Null).despite(failure))
    }
}

impl Command for TopNode {
    fn target(&self) -> &Target {
        &self.target
    }

    fn timed_out(&self, settings: &Visit, limit: Duration) -> Result<Answer, Failure> {
        self.with_last_sample(Failure::timeout(limit), settings)
    }

    async fn run(&self, visitor: &Visitor, settings: &Visit) -> Result<Answer, Failure> {
        let has_screen = !settings.json && io::stdout().is_terminal();
        self.has_screen.store(has_screen, Ordering::Relaxed);
        let first = async {
            let mut probe = Probe::start(visitor.runtime(), visitor.peer()).await?;
            let delay = if has_screen {
                SHORTEST_DELAY
            } else {
                self.delay
            };
            Ok::<_, ProbeError>((probe.load(delay).await?, probe))
        };
        // With `--all` on a screen, create the listener early, because it turns off the warnings
        // about a silent node. The task of another node may already have opened the screen, and a
        // printed warning would garble it.
        let peer = visitor.peer();
        let listener = (has_screen && self.is_for_all).then(|| Listener::of(peer));
        let (load, mut probe) = match listener {
            Some(_) => tokio::select! {
                first = first => first?,
                () = self.ended() => return Err(Failure::new(Exit::Timeout, STOPPED)),
            },
            None => noting_silence(visitor, first).await?,
        };
        if !has_screen {
            return Ok(Answer::new(text::report(&load), json!(load)));
        }
        let listener = listener.unwrap_or_else(|| Listener::of(peer));
        let failure = tokio::select! {
            Err(failure) = self.measure(&mut probe, load, &settings.label) => {
                with_cause(failure, visitor)
            }
            never = self.show_silence(peer, listener) => match never {},
            () = self.ended() => match self.closed.borrow().clone().flatten() {
                Some(message) => return Err(Failure::new(Exit::NotStarted, message)),
                None if self.is_for_all && self.is_outdated(peer, settings) => {
                    Failure::new(Exit::Timeout, STOPPED)
                }
                None => return Ok(Answer::printed()),
            },
        };
        self.with_last_sample(failure, settings)
    }
}

impl ForAll for TopNode {
    fn is_for_all(&self) -> bool {
        self.is_for_all
    }

    async fn ended(&self) {
        // Ignore the result: `wait_for` fails only if the sender is dropped, and `self` owns it.
        let _ = self.closed.subscribe().wait_for(Option::is_some).await;
    }

    fn show(&self, node: &NodeName, why: &str) -> bool {
        let has_screen = self.has_screen.load(Ordering::Relaxed);
        if has_screen {
            let update = Update::Failed(node.to_string(), why.to_owned());
            self.terminal().update(update);
        }
        has_screen
    }
}

/// The thread that draws, so that ticks go on while the terminal blocks. Dropping this restores the
/// terminal.
struct Terminal {
    updates: mpsc::Sender<Update>,
    opened: watch::Receiver<Option<Opened>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Terminal {
    fn open(is_for_all: bool, closed: watch::Sender<Option<Option<String>>>) -> Terminal {
        let (updates, answers) = mpsc::channel();
        let (open, opened) = watch::channel(None);
        let stop = ending::watch();
        let stopped = stop.clone();
        let show = move || {
            let shown = screen::show(View::new(is_for_all, open), &answers, &stopped);
            closed.send_replace(Some(shown.err().map(|failure| failure.message)));
        };
        Terminal {
            updates,
            opened,
            stop,
            thread: Some(thread::spawn(show)),
        }
    }

    fn update(&self, update: Update) {
        // Sending fails only if the drawing thread has ended. Ignore that, because the thread
        // reports its end through `closed`.
        let _ = self.updates.send(update);
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        // Wait until the drawing thread has restored the terminal. Ignore a panic in that thread,
        // because ratatui's panic hook has then restored it.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
