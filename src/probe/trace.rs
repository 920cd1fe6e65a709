//! Traces the calls of functions. `trace.erl` runs on the node.

mod calls;

use std::collections::VecDeque;
use std::time::Duration;

pub use calls::{Call, Coverage, Cut, Outcome, Value};

use super::error::{ProbeError, read};
use crate::NodeName;
use crate::otp::erpc::{RpcError, Script};
use crate::otp::job::{Job, JobBuilder, Report};
use crate::runtime::{Item, Runtime};
use crate::term::{Atom, Term};
use calls::{Calls, Filter};

/// How long after its time the guard stops a tracer that has not stopped by itself.
const GRACE: Duration = Duration::from_secs(10);

/// The longest trace: a day.
const LONGEST: Duration = Duration::from_secs(86_400);

/// How many calls a search for exceptions or slow calls traces at most. Each call that has not
/// returned takes memory, on the node and here.
const MOST_SEARCHED: u32 = 100_000;

/// Stands for any function, or any arguments.
const ANY: &str = "_";

/// A running trace of function calls on a node with OTP 27 or later. Dropping it stops the trace.
///
/// The trace has its own trace session, so other tracers keep working. The node enforces the
/// limits. Tracing pauses while a batch of calls is unread, so some calls of a busy function are
/// missed. [`Trace::coverage`] counts them.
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
///     println!("{} calls were left out", trace.coverage().missed);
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
    /// How many calls are still to be returned.
    left: u64,
    /// The most calls to trace, if only some of them are returned.
    most_searched: Option<u32>,
    /// Returned after the calls that finished before it.
    error: Option<ProbeError>,
}

/// A builder that sets the functions, filters and limits of a [`Trace`].
///
/// The node applies the argument and process filters before it traces a call, so they can find a
/// rare call of a busy function. The exception and duration filters apply after a call was traced.
/// With either of those, the trace stops after 100,000 traced calls, or after
/// [`count`](TraceBuilder::count) calls if that is higher.
#[derive(Debug, Clone)]
#[must_use]
pub struct TraceBuilder {
    /// Module, function and argument patterns. It is never empty.
    functions: Vec<(Atom, Atom, Option<Vec<Term>>)>,
    process: Option<Item>,
    filter: Filter,
    count: u32,
    duration: Duration,
    with_arguments: bool,
}

impl TraceBuilder {
    /// Also traces `module:function`. See [`Trace::of`].
    pub fn and(mut self, module: Atom, function: Atom) -> TraceBuilder {
        self.functions.push((module, function, None));
        self
    }

    /// Restricts the most recently added function to calls with `arity` arguments. By default, all
    /// arities are traced.
    pub fn arity(self, arity: u8) -> TraceBuilder {
        self.matching(vec![Term::atom(ANY); arity.into()])
    }

    /// Restricts the most recently added function to calls whose arguments match `patterns`.
    ///
    /// Give one pattern for each argument. This replaces an earlier [arity](TraceBuilder::arity).
    /// Both settings are ignored when a whole module is traced.
    ///
    /// The patterns are the head of an Erlang match specification: the atom `_` matches any term,
    /// atoms such as `$1` are variables, and a map matches any map that contains its entries.
    pub fn matching(mut self, patterns: Vec<Term>) -> TraceBuilder {
        if let Some((_, function, arguments)) = self.functions.last_mut()
            && function.as_str() != ANY
        {
            *arguments = Some(patterns);
        }
        self
    }

    /// Traces only the calls that this process makes, and stops when it exits.
    pub fn process(mut self, process: impl Into<Item>) -> TraceBuilder {
        self.process = Some(process.into());
        self
    }

    /// Reports only calls that raise an exception. The traced process then copies the result of
    /// each traced call, as it does [with arguments](TraceBuilder::with_arguments).
    pub fn only_exceptions(mut self) -> TraceBuilder {
        self.filter.only_exceptions = true;
        self
    }

    /// Reports only calls that take this time or longer, including those that never return.
    pub fn least_duration(mut self, duration: Duration) -> TraceBuilder {
        self.filter.least_duration = duration;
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

    /// Also reports arguments and results.
    ///
    /// The traced process copies these values, and up to ten copies can be queued on the node. A
    /// copy can be larger than the original, because shared subterms are duplicated.
    pub fn with_arguments(mut self) -> TraceBuilder {
        self.with_arguments = true;
        self
    }

    /// Starts the trace on `node`, and waits until it is in effect.
    ///
    /// # Errors
    /// Fails with [`ProbeError::NotLoaded`], [`ProbeError::NoPrefix`], [`ProbeError::NoFunction`],
    /// [`ProbeError::BadPattern`], [`ProbeError::NoTraceSessions`], [`ProbeError::NoProcess`],
    /// [`ProbeError::Elsewhere`], [`ProbeError::ControlWordInUse`] or
    /// [`ProbeError::TooManyTraces`], and see [`Probe::start`](super::Probe::start). In a trace of
    /// several functions, the first four come inside [`ProbeError::OfFunction`].
    pub async fn start(self, runtime: &Runtime, node: &NodeName) -> Result<Trace, ProbeError> {
        let is_single = self.functions.len() == 1;
        let wanted = self.functions.into_iter().map(|(module, function, head)| {
            let head = head.map_or(Term::atom(ANY), Term::list);
            Term::tuple([module.into(), function.into(), head])
        });
        let process = match self.process {
            Some(Item::Pid(pid)) => pid.into(),
            Some(Item::Name(name, node)) => Term::tuple([name.into(), node.into()]),
            None => Term::atom("all"),
        };
        let is_search = self.filter != Filter::default();
        let most_searched = is_search.then_some(self.count.max(MOST_SEARCHED));
        let with_outcomes = self.with_arguments || self.filter.only_exceptions;
        let script = Script::new(include_bytes!("trace.etf"));
        let callbacks = super::CALLBACKS.script(runtime, node);
        let job = JobBuilder::from(script.import("CallbacksFile", callbacks))
            .timeout(self.duration + GRACE)
            .bind("Wanted", Term::list(wanted))
            .bind("Process", process)
            .bind("Count", i64::from(most_searched.unwrap_or(self.count)))
            .bind("Milliseconds", self.duration.as_millis() as i64)
            .bind("WithArguments", self.with_arguments)
            .bind("WithOutcomes", with_outcomes)
            .bind("LargestValue", 30_000);
        let mut job = job.start(runtime, node).await?;
        if let Report::Done(refusal) = job.next().await? {
            ProbeError::result(node, &refusal).map_err(|error| match error {
                ProbeError::OfFunction { error, .. } if is_single => *error,
                error => error,
            })?;
        }
        Ok(Trace {
            node: node.clone(),
            job: Some(job),
            calls: Calls::new(self.filter),
            finished: VecDeque::new(),
            left: self.count.into(),
            most_searched,
            error: None,
        })
    }
}

impl Trace {
    /// Creates a builder for tracing `module:function`, which may be a private function.
    ///
    /// The function name `_` selects all functions of the module, except `module_info`, `__info__`
    /// and `__struct__`.
    pub fn of(module: Atom, function: Atom) -> TraceBuilder {
        TraceBuilder {
            functions: vec![(module, function, None)],
            process: None,
            filter: Filter::default(),
            count: 10,
            duration: Duration::from_secs(30),
            with_arguments: false,
        }
    }

    /// Waits for the next traced call to finish, and returns it.
    ///
    /// When the trace is over, this method returns the calls that were still running, and then
    /// `None`. Nothing is lost if the future is dropped.
    ///
    /// # Errors
    /// Fails if the node is gone, and with [`ProbeError::Dropped`] if this method was not called
    /// for so long that 1 MiB of events waited.
    pub async fn next(&mut self) -> Result<Option<Call>, ProbeError> {
        while self.left > 0 {
            if let Some(call) = self.finished.pop_front() {
                self.left -= 1;
                return Ok(Some(call));
            }
            if self.error.is_some() {
                self.left = 0;
            } else if let Some(job) = &mut self.job {
                let report = job.next().await;
                if !self.take(report) {
                    self.stop_job().await;
                }
            } else {
                self.finished.extend(self.calls.unfinished());
                self.left = self.left.min(self.finished.len() as u64);
            }
        }
        self.stop_job().await;
        self.error.take().map_or(Ok(None), Err)
    }

    /// Returns how many calls were traced and left out, and why the trace ended early. The value
    /// is complete once [`Trace::next`] has returned `None`.
    pub fn coverage(&self) -> &Coverage {
        &self.calls.coverage
    }

    /// Stops the trace, and waits until the node has sent its last events and cleaned up.
    /// [`Trace::next`] then returns the unread calls, and those that were still running.
    /// Dropping the future also stops the trace, with [`Cut::Abandoned`].
    pub async fn stop(&mut self) {
        let Some(mut job) = self.job.take() else {
            return;
        };
        self.calls.coverage.cut = Some(Cut::Abandoned);
        job.send(Term::atom("done"));
        while self.take(job.next().await) {}
        self.calls.coverage.cut.take_if(|it| *it == Cut::Abandoned);
        job.stop().await;
    }

    /// Handles a report, and returns whether the trace goes on.
    fn take(&mut self, report: Result<Report, RpcError>) -> bool {
        self.read(report).unwrap_or_else(|error| {
            self.error = Some(error);
            false
        })
    }

    fn read(&mut self, report: Result<Report, RpcError>) -> Result<bool, ProbeError> {
        self.calls.coverage.cut = match report? {
            Report::Items(events) => {
                for event in &events {
                    self.finished.extend(self.calls.take(read(event)?));
                }
                let traced = self.calls.coverage.traced;
                if self.most_searched.is_none_or(|most| traced < most.into()) {
                    return Ok(true);
                }
                Some(Cut::TooManyCalls)
            }
            // Fail if the node has dropped events. With events missing, a return could be paired
            // with the wrong call.
            Report::Dropped(_) => return Err(ProbeError::Dropped(self.node.clone())),
            Report::Done(result) => read(&ProbeError::result(&self.node, &result)?)?,
        };
        Ok(false)
    }

    async fn stop_job(&mut self) {
        if let Some(job) = self.job.take() {
            job.stop().await;
        }
    }
}
