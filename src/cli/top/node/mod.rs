//! `beamlink top NODE`: the load of any BEAM, which `sampler.erl` measures there during a visit.

mod load;
mod sample;
#[cfg(test)]
mod tests;
mod text;
mod view;

use std::io::{self, IsTerminal};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use beamlink::node::Visitor;
use beamlink::otp::job::{Job, Report};
use beamlink::term::{Term, from_term};
use serde_json::json;
use tokio::sync::oneshot;

use super::{SHORTEST_DELAY, ending, screen};
use crate::cli::settings::Visit;
use crate::cli::visit::{Answer, Command, Failure, Target};
use load::Load;
use sample::Sample;
use view::View;

/// How many processes the node reports for each order.
const MOST: i64 = 50;
/// The least time between two samples for each process of the node. It bounds the share of a scheduler that the sampler takes.
const MICROSECONDS_PER_PROCESS: u64 = 100;

pub(super) struct TopNode {
    pub(super) target: Target,
    pub(super) delay: Duration,
}

impl Command for TopNode {
    fn target(&self) -> &Target {
        &self.target
    }

    async fn run(&self, visitor: &Visitor, settings: &Visit) -> Result<Answer, Failure> {
        let mut sampler = Sampler::start(visitor).await?;
        if settings.json || !io::stdout().is_terminal() {
            let load = sampler.load_after(self.delay).await?;
            return Ok(Answer::new(text::report(&load), json!(load)));
        }
        let mut terminal = Terminal::open(View::new(sampler.load_after(SHORTEST_DELAY).await?));
        loop {
            let delay = self.delay.max(sampler.least_delay());
            tokio::select! {
                // If the screen takes no more, `closed` says why.
                load = sampler.load_after(delay) => drop(terminal.loads.send(load?)),
                closed = &mut terminal.closed => {
                    return closed.unwrap_or(Ok(())).map(|()| Answer::printed());
                }
            }
        }
    }
}

struct Sampler<'a> {
    node: &'a str,
    job: Job,
    last: Sample,
}

impl Sampler<'_> {
    async fn start(visitor: &Visitor) -> Result<Sampler<'_>, Failure> {
        let job = Job::builder(include_str!("sampler.erl")).bind("Most", MOST);
        let mut job = job.start(visitor.runtime(), visitor.peer()).await?;
        let node = visitor.peer().as_str();
        let last = sample(node, &mut job).await?;
        Ok(Sampler { node, job, last })
    }

    /// Waits for `delay`, and returns what the node did since the last sample.
    async fn load_after(&mut self, delay: Duration) -> Result<Load, Failure> {
        tokio::time::sleep(delay).await;
        self.job.send(Term::atom("sample"));
        let now = sample(self.node, &mut self.job).await?;
        let before = std::mem::replace(&mut self.last, now);
        Ok(Load::between(self.node, &before, &self.last))
    }

    fn least_delay(&self) -> Duration {
        let [(processes, _), ..] = self.last.counts;
        Duration::from_micros(processes.saturating_mul(MICROSECONDS_PER_PROCESS))
    }
}

async fn sample(node: &str, job: &mut Job) -> Result<Sample, Failure> {
    let Report::Items(mut samples) = job.next().await? else {
        return Err(Failure::remote(format!("{node} has stopped measuring")));
    };
    from_term(&samples.pop().unwrap_or_else(Term::nil))
        .map_err(|error| Failure::remote(format!("cannot read the figures of {node}: {error}")))
}

/// The thread that draws, so that ticks go on while the terminal blocks. Dropping this restores the terminal.
struct Terminal {
    loads: mpsc::Sender<Load>,
    closed: oneshot::Receiver<Result<(), Failure>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Terminal {
    fn open(view: View) -> Terminal {
        let (loads, answers) = mpsc::channel();
        let (close, closed) = oneshot::channel();
        let stop = ending::watch();
        let stopped = stop.clone();
        let show = move || drop(close.send(screen::show(view, &answers, &stopped)));
        Terminal {
            loads,
            closed,
            stop,
            thread: Some(thread::spawn(show)),
        }
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        // After a panic, ratatui has restored the terminal.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
