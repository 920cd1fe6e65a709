//! Traces the calls of one function. `trace.erl` runs on the node.

mod calls;

use std::collections::VecDeque;
use std::time::Duration;

pub use calls::{Call, Outcome, Value};

use super::error::{ProbeError, read};
use crate::NodeName;
use crate::otp::job::{Job, Report};
use crate::runtime::Runtime;
use crate::term::{Atom, Term};
use calls::Calls;

/// How long after its time the guard stops a tracer that has not stopped by itself.
const GRACE: Duration = Duration::from_secs(10);

/// The longest trace: a day.
const LONGEST: Duration = Duration::from_secs(86_400);

/// The calls of one function on a node with OTP 27 or later. Dropping this stops the trace.
///
/// It uses a trace session, so other tracers go on. The node enforces the limits. While a batch
/// of calls is unread, further ones are not traced, so the calls of a busy function have gaps.
///
/// ```no_run
/// use beamlink::probe::{ProbeError, Trace};
/// use beamlink::term::Atom;
/// use beamlink::{Node, NodeName};
///
/// async fn time_queries(node: &Node, app: &NodeName) -> Result<(), ProbeError> {
///     let [module, function] = ["Elixir.MyApp.Repo", "all"].map(Atom::from_static);
///     let mut trace = Trace::of(module, function).start(node.runtime(), app).await?;
///     while let Some(call) = trace.next().await? {
///         println!("{}: {:?} µs", call.process, call.microseconds);
///     }
///     Ok(())
/// }
/// ```
#[derive(Debug)]
pub struct Trace {
    node: NodeName,
    /// `None` once the trace is over.
    job: Option<Job>,
    calls: Calls,
    finished: VecDeque<Call>,
    /// How many calls have not finished yet.
    left: u64,
    has_dropped: bool,
}

/// The function and the limits of a [`Trace`].
#[derive(Debug, Clone)]
#[must_use]
pub struct TraceBuilder {
    module: Atom,
    function: Atom,
    arity: Option<u8>,
    count: u32,
    duration: Duration,
    with_arguments: bool,
}

impl TraceBuilder {
    /// Traces only this arity. The default is all of them.
    pub fn arity(mut self, arity: u8) -> TraceBuilder {
        self.arity = Some(arity);
        self
    }

    /// Stops after this number of calls. The default is 10.
    pub fn count(mut self, count: u32) -> TraceBuilder {
        self.count = count;
        self
    }

    /// Stops after this time, which is a day at most. The default is 30 s.
    pub fn duration(mut self, duration: Duration) -> TraceBuilder {
        self.duration = duration.min(LONGEST);
        self
    }

    /// Also reports arguments and results. The traced process copies them, without their sharing,
    /// and up to ten such copies wait on the node.
    pub fn with_arguments(mut self) -> TraceBuilder {
        self.with_arguments = true;
        self
    }

    /// Starts the trace on `node`, and waits until it is in effect.
    ///
    /// # Errors
    /// Fails with [`ProbeError::NoTraceSessions`], [`ProbeError::NotLoaded`],
    /// [`ProbeError::NoFunction`], [`ProbeError::ControlWordInUse`] or
    /// [`ProbeError::TooManyTraces`], and see [`Probe::start`](super::Probe::start).
    pub async fn start(self, runtime: &Runtime, node: &NodeName) -> Result<Trace, ProbeError> {
        let arity = self.arity.map(|arity| Term::Int(arity.into()));
        let job = Job::builder(include_str!("trace.erl"))
            .timeout(self.duration + GRACE)
            .bind("Module", self.module.clone())
            .bind("Function", self.function.clone())
            .bind("Arity", arity.unwrap_or(Term::atom("nil")))
            .bind("Count", i64::from(self.count))
            .bind("Milliseconds", self.duration.as_millis() as i64)
            .bind("WithArguments", self.with_arguments)
            .bind("LargestValue", 30_000);
        let mut job = job.start(runtime, node).await?;
        if let Report::Done(refusal) = job.next().await? {
            ProbeError::result(node, &refusal)?;
        }
        Ok(Trace {
            node: node.clone(),
            job: Some(job),
            calls: Calls::new(self.module, self.function),
            finished: VecDeque::new(),
            left: self.count.into(),
            has_dropped: false,
        })
    }
}

impl Trace {
    /// Describes a trace of `module:function`, which may be private.
    pub fn of(module: Atom, function: Atom) -> TraceBuilder {
        TraceBuilder {
            module,
            function,
            arity: None,
            count: 10,
            duration: Duration::from_secs(30),
            with_arguments: false,
        }
    }

    /// Waits until the next call has finished. Returns `None` when the trace is over, after the
    /// calls that were still running. Nothing is lost if the future is dropped.
    ///
    /// # Errors
    /// Fails if the node is gone, and with [`ProbeError::Dropped`] if this method was not called
    /// for so long that 1 MiB of events waited.
    pub async fn next(&mut self) -> Result<Option<Call>, ProbeError> {
        loop {
            if let Some(call) = self.finished.pop_front() {
                self.left = self.left.saturating_sub(1);
                return Ok(Some(call));
            }
            if self.left == 0 || self.has_dropped {
                self.stop_job().await;
            }
            if std::mem::take(&mut self.has_dropped) {
                return Err(ProbeError::Dropped(self.node.clone()));
            }
            let Some(job) = &mut self.job else {
                return Ok(None);
            };
            match job.next().await? {
                Report::Items(events) => {
                    for event in &events {
                        self.finished.extend(self.calls.take(read(event)?));
                    }
                }
                // Without all events, a return could be taken for that of another call.
                Report::Dropped(_) => self.has_dropped = true,
                Report::Done(_) => self.stop().await,
            }
        }
    }

    /// Stops the trace, and waits until the node has cleaned up. [`Trace::next`] then returns the
    /// calls that were still running.
    pub async fn stop(&mut self) {
        self.finished.extend(self.calls.unfinished());
        self.stop_job().await;
    }

    async fn stop_job(&mut self) {
        if let Some(job) = self.job.take() {
            job.stop().await;
        }
    }
}
