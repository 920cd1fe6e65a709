//! Why a probe or a trace has no answer.

use super::name::name;
use crate::NodeName;
use crate::otp::erpc::{RpcError, missing_prefix};
use crate::term::{Atom, Term, from_term};

/// The warning that follows each advice to restart a node which has loaded ExESDB.
#[doc(hidden)]
pub const EXESDB_RESTART: &str = "An ExESDB node deletes its replica when it stops, so first \
    take the precautions in section 6 of docs/EXESDB.md";

/// The error returned by a [`Probe`](super::Probe) or a [`Trace`](super::Trace).
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProbeError {
    /// The node did not run the code, did not answer in time, or is gone.
    #[error("{}", describe(.0))]
    Rpc(RpcError),
    /// The process does not exist, or has exited.
    #[error("noproc: {0} has no such process")]
    NoProcess(NodeName),
    /// The process runs on another node, which did not answer within a second.
    #[error("the process runs on a node that does not answer {0}")]
    Silent(NodeName),
    /// Native code holds the node's schedulers, so that the probe cannot run.
    #[error("native code holds the schedulers of {0}: inspect the whole node to see which")]
    Stalled(NodeName),
    /// The probe needs a module that the node has not loaded yet, and has waited for it for over
    /// six seconds.
    #[error(
        "the probe waits for {server} on {node} to load a module, as each process does that needs \
         a new one. {server} is {status} in {function}; unread messages: {messages}"
    )]
    #[non_exhaustive]
    Loading {
        /// The node.
        node: NodeName,
        /// The name of the process that was asked for the module.
        server: String,
        /// The status of that process, such as `waiting` or `suspended`.
        status: String,
        /// The function in which it is.
        function: String,
        /// The number of messages in its mailbox.
        messages: u64,
    },
    /// The probe's own atoms could fill the node's atom table, which would crash the node.
    #[error(
        "{node} has {count} of at most {limit} atoms, and crashes when they run out. The probe \
         would add more, so it was not started: restart the node with a higher +t{}",
        if *.has_exesdb { format!(". {EXESDB_RESTART}") } else { String::new() }
    )]
    #[non_exhaustive]
    AtomLimit {
        /// The node.
        node: NodeName,
        /// The number of its atoms.
        count: u64,
        /// The most that it can have.
        limit: u64,
        /// Whether it has loaded ExESDB.
        #[doc(hidden)]
        has_exesdb: bool,
    },
    /// The process runs on this other node, and only a probe on that node can answer.
    #[error("the process runs on {}: inspect that node instead", .0.as_str())]
    Elsewhere(Atom),
    /// The process or the value has at least this many bytes, which is too many to copy.
    #[error("{0} bytes or more are too many to copy: a process may have 8 MB, and a value 1 MB")]
    TooLarge(u64),
    /// The process has a `max_heap_size`, which measuring its state could exceed.
    #[error("measuring the state could exceed the max_heap_size of the process, and kill it")]
    HeapLimit,
    /// The process is busy, or is not a GenServer or `gen_statem`, so its state cannot be read.
    #[error(
        "only a GenServer or gen_statem that is idle for a moment can tell its state. Before \
         OTP 28, an Agent that hibernates is not recognized as one"
    )]
    Busy,
    /// The node is too old for tracing, which needs the trace sessions of OTP 27. The string is its
    /// OTP release.
    #[error("{0} runs OTP {1}, but tracing needs the trace sessions of OTP 27 or later")]
    NoTraceSessions(NodeName, String),
    /// The module is not loaded.
    #[error("{0} has not loaded the module: check the name, or load it with code:ensure_loaded/1")]
    NotLoaded(NodeName),
    /// The module is not loaded, and its name looks like an Elixir alias without `Elixir.`.
    #[error("{0} has not loaded the module{hint}", hint = missing_prefix(.1.as_str()))]
    NoPrefix(NodeName, Atom),
    /// The module is loaded, but has no function of this name and arity.
    #[error("{0} has no such function")]
    NoFunction(NodeName),
    /// The node refused the argument patterns.
    #[error("{0} cannot match arguments with this pattern: a map key must not be _")]
    BadPattern(NodeName),
    /// One of several functions cannot be traced.
    #[error("{name}: {error}")]
    OfFunction {
        /// The function, or its module if that is not loaded.
        name: String,
        /// Why it cannot be traced.
        error: Box<ProbeError>,
    },
    /// Another tracer uses the trace control word, of which a node has only one.
    #[error("the trace control word of {0} is not 0, so another tracer uses it: stop that tracer")]
    ControlWordInUse(NodeName),
    /// Four traces already run on the node.
    #[error("four traces already run on {0}: stop one of them")]
    TooManyTraces(NodeName),
    /// The node dropped an answer or trace events, because they were too large or not read in time.
    #[error("{0} has dropped data that was too large or was not read in time")]
    Dropped(NodeName),
}

/// Returns the message for `error`. A kill gets its own text, because the usual message of
/// `RpcError::Signal` would read as if a process of the application had died.
fn describe(error: &RpcError) -> String {
    match error {
        RpcError::Signal(reason) if reason.as_atom() == Some("killed") => {
            "beamlink's own process on the node was killed, probably at its heap limit".to_owned()
        }
        error => error.to_string(),
    }
}

impl From<RpcError> for ProbeError {
    fn from(error: RpcError) -> ProbeError {
        ProbeError::Rpc(error)
    }
}

/// What the scripts throw.
#[derive(serde::Deserialize)]
#[serde(rename_all = "snake_case")]
enum Reason {
    NoProcess,
    Silent,
    Elsewhere(Atom),
    TooLarge(u64),
    HeapLimit,
    Busy,
    OldRelease(String),
    NotLoaded(Term),
    NoFunction(Term, Term, Option<u32>),
    BadPattern(Term),
    WordInUse,
    TooMany,
}

impl ProbeError {
    /// Reads `{ok, Value}` or `{error, Reason}`.
    pub(super) fn result(node: &NodeName, result: &Term) -> Result<Term, ProbeError> {
        let (tag, value): (Atom, Term) = read(result)?;
        if tag.as_str() == "ok" {
            return Ok(value);
        }
        let node = node.clone();
        let named = |name, error| ProbeError::OfFunction {
            name,
            error: Box::new(error),
        };
        Err(match read(&value)? {
            Reason::NoProcess => ProbeError::NoProcess(node),
            Reason::Silent => ProbeError::Silent(node),
            Reason::Elsewhere(other) => ProbeError::Elsewhere(other),
            Reason::TooLarge(bytes) => ProbeError::TooLarge(bytes),
            Reason::HeapLimit => ProbeError::HeapLimit,
            Reason::Busy => ProbeError::Busy,
            Reason::OldRelease(release) => ProbeError::NoTraceSessions(node, release),
            Reason::NotLoaded(Term::Atom(module))
                if !missing_prefix(module.as_str()).is_empty() =>
            {
                named(
                    module.as_str().to_owned(),
                    ProbeError::NoPrefix(node, module),
                )
            }
            Reason::NotLoaded(module) => named(name(&module), ProbeError::NotLoaded(node)),
            Reason::NoFunction(module, function, arity) => {
                let number = Term::Int(arity.unwrap_or(0).into());
                let mut text = name(&Term::tuple([module, function, number]));
                if arity.is_none() {
                    text.truncate(text.rfind('/').unwrap_or(text.len()));
                }
                named(text, ProbeError::NoFunction(node))
            }
            Reason::BadPattern(function) => named(name(&function), ProbeError::BadPattern(node)),
            Reason::WordInUse => ProbeError::ControlWordInUse(node),
            Reason::TooMany => ProbeError::TooManyTraces(node),
        })
    }
}

impl From<ProbeError> for crate::Error {
    fn from(error: ProbeError) -> crate::Error {
        match error {
            ProbeError::Rpc(error) => error.into(),
            error => crate::Error::Other(Box::new(error)),
        }
    }
}

pub(super) fn read<T: serde::de::DeserializeOwned>(term: &Term) -> Result<T, ProbeError> {
    from_term(term).map_err(|error| RpcError::Answer(error).into())
}
