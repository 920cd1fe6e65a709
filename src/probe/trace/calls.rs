//! Pairs the trace events of calls and returns.

use std::collections::HashMap;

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
    /// The function and the line that it returns to. `None` if that is the end of the process.
    pub caller: Option<String>,
    /// `None` unless they were [asked for](super::TraceBuilder::with_arguments).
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
    /// It has this many bytes, and only 30 kB are sent.
    TooLarge(u64),
}

/// How a [`Call`] ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Outcome {
    /// It returned, or raised an exception that was caught. Only a trace with arguments tells more.
    Finished,
    /// It returned this value.
    Returned(Value),
    /// It raised an exception of this class (`error`, `exit` or `throw`) and with this reason.
    Raised(Atom, Value),
    /// Its process exited first.
    Exited,
    /// It was still running when the trace stopped.
    Running,
}

/// What `trace.erl` sends. The number is a time in microseconds.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Event {
    /// Also has the registered name, the arity, the arguments and the stack.
    Call(Pid, i64, Term, u8, Option<Vec<Value>>, Vec<Frame>),
    /// A call that is not reported, but whose return may follow.
    Surplus(Pid, bool, Vec<Frame>),
    ReturnTo(Pid, i64),
    ReturnFrom(Pid, i64, Value),
    ExceptionFrom(Pid, i64, Atom, Value),
    Exit(Pid),
}

#[derive(Debug)]
struct Open {
    /// `None` for a surplus call.
    call: Option<Call>,
    stack: Vec<Frame>,
    /// Whether one `return_to` ends both this call and the one before it.
    is_tail_call: bool,
}

/// The calls that each process is in, the innermost last.
#[derive(Debug)]
pub(super) struct Calls {
    module: Atom,
    function: Atom,
    open: HashMap<Pid, Vec<Open>>,
}

impl Calls {
    pub(super) fn new(module: Atom, function: Atom) -> Calls {
        let open = HashMap::new();
        Calls {
            module,
            function,
            open,
        }
    }

    /// Returns the calls that `event` ends.
    pub(super) fn take(&mut self, event: Event) -> Vec<Call> {
        match event {
            Event::Call(pid, time, registered, arity, arguments, stack) => {
                let registered = registered
                    .as_atom()
                    .filter(|it| *it != "nil")
                    .map(|_| &registered);
                let [module, function] = [&self.module, &self.function].map(|it| it.clone().into());
                let call = Call {
                    time,
                    process: process_ref(&pid.clone().into(), registered),
                    function: name(&Term::tuple([module, function, Term::Int(arity.into())])),
                    caller: stack.first().map(frame),
                    arguments,
                    microseconds: None,
                    outcome: Outcome::Running,
                };
                let has_own_return = call.arguments.is_some();
                self.begin(pid, Some(call), has_own_return, stack)
            }
            Event::Surplus(pid, has_own_return, stack) => {
                self.begin(pid, None, has_own_return, stack)
            }
            Event::ReturnTo(pid, time) => self.end(&pid, time, &Outcome::Finished),
            Event::ReturnFrom(pid, time, value) => self.end(&pid, time, &Outcome::Returned(value)),
            Event::ExceptionFrom(pid, time, class, reason) => {
                self.end(&pid, time, &Outcome::Raised(class, reason))
            }
            Event::Exit(pid) => {
                let open = self.open.remove(&pid).into_iter().flatten().rev();
                let outcome = |call| Call {
                    outcome: Outcome::Exited,
                    ..call
                };
                open.filter_map(|open| open.call).map(outcome).collect()
            }
        }
    }

    /// Removes the calls that have not ended, and returns them, the oldest first.
    pub(super) fn unfinished(&mut self) -> Vec<Call> {
        let open = self.open.drain().flat_map(|(_, open)| open);
        let mut calls: Vec<Call> = open.filter_map(|open| open.call).collect();
        calls.sort_by_key(|call| call.time);
        calls
    }

    fn begin(
        &mut self,
        pid: Pid,
        call: Option<Call>,
        has_own_return: bool,
        stack: Vec<Frame>,
    ) -> Vec<Call> {
        // A tail call leaves the stack as it is. So does recursion, whose frames are merged.
        let caller = stack.first().and_then(|(function, _)| function.as_tuple());
        let is_recursion = matches!(caller, Some([Term::Atom(module), Term::Atom(function), _])
            if *module == self.module && *function == self.function);
        let open = self.open.entry(pid).or_default();
        let has_same_stack = open.last().is_some_and(|outer| outer.stack == stack);
        open.push(Open {
            call,
            stack,
            is_tail_call: has_same_stack && !is_recursion && !has_own_return,
        });
        Vec::new()
    }

    fn end(&mut self, pid: &Pid, time: i64, outcome: &Outcome) -> Vec<Call> {
        let mut ended = Vec::new();
        while let Some(open) = self.open.get_mut(pid).and_then(Vec::pop) {
            ended.extend(open.call.map(|call| Call {
                microseconds: u64::try_from(time.saturating_sub(call.time)).ok(),
                outcome: outcome.clone(),
                ..call
            }));
            if !open.is_tail_call {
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

    /// Returns the durations for events a microsecond apart: `r` returns, `x` exits, and any other
    /// letter is a call from the function of that name. The traced function is `f`.
    fn durations(events: &str) -> Vec<Option<u64>> {
        let mut calls = Calls::new(Atom::from_static("m"), Atom::from_static("f"));
        let event = |(time, letter)| match letter {
            'r' => Event::ReturnTo(pid("a@h", 1), time),
            'x' => Event::Exit(pid("a@h", 1)),
            caller => {
                let stack = vec![(
                    Term::parse_erlang(&format!("{{m,{caller},0}}")).unwrap(),
                    None,
                )];
                Event::Call(pid("a@h", 1), time, Term::nil(), 0, None, stack)
            }
        };
        let events = (0..).zip(events.chars()).map(event);
        let ended = events.flat_map(|event| calls.take(event));
        ended.map(|call| call.microseconds).collect()
    }

    #[test]
    fn one_return_ends_a_chain_of_tail_calls_but_one_step_of_a_recursion() {
        assert_eq!(durations("arar"), [1, 1].map(Some));
        assert_eq!(durations("aaar"), [1, 2, 3].map(Some));
        assert_eq!(durations("affrrr"), [1, 3, 5].map(Some));
        assert_eq!(durations("abrx"), [Some(1), None]);
        assert_eq!(durations("rx"), []);
    }
}
