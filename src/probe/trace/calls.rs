//! Pairs the trace events of calls and returns.

use std::collections::HashMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::probe::name::{Frame, ProcessRef, frame, name, process_ref};
use crate::term::{Atom, Pid, Term};

/// One call of a traced function.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Call {
    /// When it began, by the clock of the node, in microseconds since 1970.
    pub time: i64,
    /// The process that made it.
    pub process: ProcessRef,
    /// The function with its arity.
    pub function: String,
    /// The function and line that the call returns to, or `None` if the process exits when the call
    /// returns.
    pub caller: Option<String>,
    /// The arguments, or `None` unless they were [requested](super::TraceBuilder::with_arguments).
    pub arguments: Option<Vec<Value>>,
    /// How long it took. `None` if it did not return.
    pub microseconds: Option<u64>,
    /// How it ended.
    pub outcome: Outcome,
}

/// An argument or a result.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Value {
    /// The term.
    Term(Term),
    /// The size in bytes of a value that was omitted, because it exceeds the limit of 30 kB. It is
    /// 4,000,000 for each value that has more elements than that.
    TooLarge(u64),
}

/// How a [`Call`] ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Outcome {
    /// The call returned, or raised an exception that was caught. To find out which, trace [with
    /// arguments](super::TraceBuilder::with_arguments).
    Finished,
    /// It returned this value.
    Returned(Value),
    /// It raised an exception of this class (`error`, `exit` or `throw`) and with this reason.
    Raised(Atom, Value),
    /// The process exited before the call returned.
    Exited,
    /// It was still running when the trace stopped.
    Running,
}

/// What `trace.erl` sends. An `i64` is a time in microseconds, and a function is `{M, F, Arity}`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Event {
    /// Also has the registered name, the function, the arguments and the stack.
    Call(Pid, i64, Term, Term, Option<Vec<Value>>, Vec<Frame>),
    /// A call of this function that is not reported, but whose return may follow.
    Surplus(Pid, Term, Vec<Frame>),
    /// The process continues in this function, after a return or a caught exception.
    ReturnTo(Pid, i64, Term),
    ReturnFrom(Pid, i64, Option<Value>),
    ExceptionFrom(Pid, i64, Atom, Value),
    Exit(Pid, i64),
    /// How many calls were left out so far, and whether the number is exact.
    Missed(u64, bool),
    Stopped(i64),
}

/// Which of the traced calls are reported.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Filter {
    pub(super) only_exceptions: bool,
    pub(super) least_duration: Duration,
}

impl Filter {
    /// Returns whether `call` is reported, if it has run until `time`.
    fn accepts(self, call: &Call, time: i64) -> bool {
        let micros = u64::try_from(time.saturating_sub(call.time)).unwrap_or(0);
        Duration::from_micros(micros) >= self.least_duration
            && (!self.only_exceptions || matches!(call.outcome, Outcome::Raised(..)))
    }
}

/// Reports how complete a [`Trace`](super::Trace) is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Coverage {
    /// How many calls were traced, including those that were not reported because of their
    /// duration or outcome.
    pub traced: u64,
    /// How many calls were left out, because they came faster than the node traces them. Calls
    /// after the last wanted one do not count.
    pub missed: u64,
    /// Whether `missed` is only a lower bound, as it is with a process or an argument pattern.
    pub may_miss_more: bool,
    /// Why the trace ended before it reached its count or its duration.
    pub cut: Option<Cut>,
}

/// Why a [`Trace`](super::Trace) ended early.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Cut {
    /// This module was reloaded or deleted, which removes its trace patterns.
    Reloaded(Atom),
    /// The one traced process exited.
    ProcessExited,
    /// A trace that filters by exception or duration has reached its limit of traced calls. See
    /// [`TraceBuilder`](super::TraceBuilder).
    TooManyCalls,
    /// The future of [`Trace::stop`](super::Trace::stop) was dropped, so the last calls are
    /// unknown.
    Abandoned,
}

#[derive(Debug)]
struct Open {
    /// `None` for a surplus call.
    call: Option<Call>,
    function: Term,
    stack: Vec<Frame>,
    /// Whether one `return_to` ends both this call and the one before it.
    is_tail_call: bool,
}

impl Open {
    fn returns_to(&self, function: &Term) -> bool {
        self.stack.first().is_some_and(|(it, _)| it == function)
    }
}

/// The calls that each process is in, the innermost last.
#[derive(Debug, Default)]
pub(super) struct Calls {
    pub(super) coverage: Coverage,
    filter: Filter,
    open: HashMap<Pid, Vec<Open>>,
    /// The latest time that the node has told.
    now: i64,
}

impl Calls {
    pub(super) fn new(filter: Filter) -> Calls {
        Calls {
            filter,
            ..Calls::default()
        }
    }

    /// Returns the calls that `event` ends, and that the filter accepts.
    pub(super) fn take(&mut self, event: Event) -> Vec<Call> {
        let (time, ended, outcome) = match event {
            Event::Call(pid, time, registered, function, arguments, stack) => {
                let registered = registered
                    .as_atom()
                    .filter(|it| *it != "nil")
                    .map(|_| &registered);
                let call = Call {
                    time,
                    process: process_ref(&pid.clone().into(), registered),
                    function: name(&function),
                    caller: stack.first().map(frame),
                    arguments,
                    microseconds: None,
                    outcome: Outcome::Running,
                };
                self.coverage.traced += 1;
                self.begin(pid, Some(call), function, stack);
                (time, Vec::new(), Outcome::Running)
            }
            Event::Surplus(pid, function, stack) => {
                self.begin(pid, None, function, stack);
                return Vec::new();
            }
            Event::ReturnTo(pid, time, to) => (time, self.unwind(&pid, &to), Outcome::Finished),
            Event::ReturnFrom(pid, time, value) => {
                let outcome = value.map_or(Outcome::Finished, Outcome::Returned);
                (time, self.innermost(&pid), outcome)
            }
            Event::ExceptionFrom(pid, time, class, reason) => {
                (time, self.innermost(&pid), Outcome::Raised(class, reason))
            }
            Event::Exit(pid, time) => {
                let open = self.open.remove(&pid).into_iter().flatten().rev();
                (time, open.collect(), Outcome::Exited)
            }
            Event::Missed(missed, is_exact) => {
                self.coverage.missed = missed;
                self.coverage.may_miss_more = !is_exact;
                return Vec::new();
            }
            Event::Stopped(time) => (time, Vec::new(), Outcome::Running),
        };
        self.now = self.now.max(time);
        let end = |call: Call| Call {
            microseconds: u64::try_from(time.saturating_sub(call.time))
                .ok()
                .filter(|_| outcome != Outcome::Exited),
            outcome: outcome.clone(),
            ..call
        };
        let ended = ended.into_iter().filter_map(|open| open.call).map(end);
        ended
            .filter(|call| self.filter.accepts(call, time))
            .collect()
    }

    /// Removes the calls that have not ended, and returns them, the oldest first.
    pub(super) fn unfinished(&mut self) -> Vec<Call> {
        let open = self.open.drain().flat_map(|(_, open)| open);
        let mut calls: Vec<Call> = open.filter_map(|open| open.call).collect();
        calls.retain(|call| self.filter.accepts(call, self.now));
        calls.sort_by_key(|call| call.time);
        calls
    }

    fn begin(&mut self, pid: Pid, call: Option<Call>, function: Term, stack: Vec<Frame>) {
        let open = self.open.entry(pid).or_default();
        // A call is a tail call if its stack equals that of the enclosing call. Exclude recursion,
        // which also leaves the stack unchanged, because the VM merges repeated frames.
        let is_tail_call = open.last().is_some_and(|outer| {
            let is_recursion = outer.function == function && outer.returns_to(&function);
            outer.stack == stack && !is_recursion
        });
        open.push(Open {
            call,
            function,
            stack,
            is_tail_call,
        });
    }

    fn innermost(&mut self, pid: &Pid) -> Vec<Open> {
        Vec::from_iter(self.open.get_mut(pid).and_then(Vec::pop))
    }

    /// Removes the calls that are over when the process continues in the function `to`.
    fn unwind(&mut self, pid: &Pid, to: &Term) -> Vec<Open> {
        let mut ended = Vec::new();
        let Some(open) = self.open.get_mut(pid) else {
            return ended;
        };
        while let Some(inner) = open.pop() {
            // Continue with the enclosing call if the inner one was a tail call, or if an exception
            // has passed through both. An exception ends all calls up to the function that catches
            // it.
            let is_passed = |outer: &Open| outer.stack.iter().any(|(it, _)| it == to);
            let goes_on =
                inner.is_tail_call || !inner.returns_to(to) && open.last().is_some_and(is_passed);
            ended.push(inner);
            if !goes_on {
                break;
            }
        }
        ended
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::name::tests::pid;

    /// Returns the durations for events a microsecond apart. `f<ba` is a call of `f` from `b`,
    /// which `a` has called. `>a` continues in `a`, `x` exits, and `.` stops the trace.
    fn durations(filter: Filter, events: &str) -> Vec<Option<u64>> {
        let mut calls = Calls::new(filter);
        let function = |name: char| Term::parse_erlang(&format!("{{m,{name},0}}")).unwrap();
        let event = |(time, word): (i64, &str)| match word.chars().collect::<Vec<_>>()[..] {
            ['>', to] => Event::ReturnTo(pid("a@h", 1), time, function(to)),
            ['x'] => Event::Exit(pid("a@h", 1), time),
            [called, '<', ref callers @ ..] => {
                let stack = callers.iter().map(|it| (function(*it), None)).collect();
                Event::Call(
                    pid("a@h", 1),
                    time,
                    Term::nil(),
                    function(called),
                    None,
                    stack,
                )
            }
            _ => Event::Stopped(time),
        };
        let events = (0..).zip(events.split(' ')).map(event);
        let mut ended: Vec<Call> = events.flat_map(|event| calls.take(event)).collect();
        ended.extend(calls.unfinished());
        ended.iter().map(|call| call.microseconds).collect()
    }

    #[test]
    fn one_return_ends_a_chain_of_tail_calls_but_one_step_of_a_recursion() {
        let all = |events| durations(Filter::default(), events);
        assert_eq!(all("f<a >a f<a >a"), [1, 1].map(Some));
        assert_eq!(all("f<a f<a g<a >a"), [1, 2, 3].map(Some));
        assert_eq!(all("f<a f<fa f<fa >f >f >a"), [1, 3, 5].map(Some));
        assert_eq!(all("f<a f<fa g<fa >f >a"), [1, 2, 4].map(Some));
        assert_eq!(all("f<a f<ba >b x"), [Some(1), None]);
        assert_eq!(all(">a x"), []);
    }

    #[test]
    fn an_exception_ends_the_calls_up_to_the_function_that_catches_it() {
        let events = "f<a g<fa h<gfa >f >a";
        assert_eq!(durations(Filter::default(), events), [1, 2, 4].map(Some));
    }

    #[test]
    fn a_least_duration_also_applies_to_calls_that_did_not_return() {
        let filter = Filter {
            least_duration: Duration::from_micros(2),
            ..Filter::default()
        };
        assert_eq!(durations(filter, "f<a g<fa >f >a"), [Some(3)]);
        assert_eq!(durations(filter, "f<a g<fa x"), [None]);
        assert_eq!(durations(filter, "f<a g<fa ."), [None]);
    }
}
