//! What can be called on a peer, and why a call may bring no value.

use std::time::Duration;

use crate::NodeName;
use crate::term::{Atom, DeserializeError, Exception, ExitReason, Pid, SerializeError, Term};

/// The error returned when a remote function call fails.
///
/// Exceptions are displayed in Elixir's format, such as `** (RuntimeError) …` or `** (exit) …`.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum RpcError {
    /// The function threw this value with `throw/1`.
    #[error("** (throw) {}", .0.to_elixir().as_in_shell())]
    Throw(Term),
    /// The function called `exit/1` with this reason.
    #[error("** (exit) {}", ExitReason(.0))]
    Exit(Term),
    /// The function raised this error.
    #[error("{}", Exception(.reason, .stack))]
    Error {
        /// The reason: `badarith`, an Elixir exception, ….
        reason: Term,
        /// The stack trace, in Erlang's format: `[{Module, Function, ArityOrArguments, Location}]`.
        stack: Term,
    },
    /// `undef`: there is no such function.
    #[error("{}", undefined(.module.as_str(), .function.as_str(), *.arity))]
    Undefined {
        /// The module that was called.
        module: Atom,
        /// The function that was called.
        function: Atom,
        /// How many arguments it was given.
        arity: usize,
    },
    /// An exit signal with this reason killed the process that ran the function.
    #[error("the process that ran the function was killed: {}", ExitReason(.0))]
    Signal(Term),
    /// The peer refused to start the function, with a reason such as `notsup` or `system_limit`.
    #[error("the peer did not start the function: {}{}", .0.as_str(), advice(.0))]
    NotStarted(Atom),
    /// The peer cannot run functions: it is not a BEAM, and has no RPC server (`rex`).
    #[error("{0} cannot run code: it is not a BEAM, and its rex does not answer")]
    RunsNoCode(NodeName),
    /// No result arrived within this timeout. The function may still be running on the peer.
    #[error("timeout: no answer within {0:?}")]
    Timeout(Duration),
    /// There is no connection to the peer, or it ended before the answer came.
    #[error("noconnection: {0} is not connected")]
    NoConnection(NodeName),
    /// A visitor that [reconnects](crate::node::Connect::reconnect) has no connection to this
    /// node, for this reason. Nothing has reached the node.
    #[error("the call to {0} was not sent: {1}")]
    NotSent(NodeName, Box<crate::runtime::ConnectError>),
    /// The arguments cannot be converted to terms.
    #[error("the function was not called: {0}")]
    Arguments(SerializeError),
    /// The result cannot be decoded, or does not have the expected type.
    #[error("cannot decode the answer: {0}")]
    Answer(DeserializeError),
}

/// Returns the message for a function that the peer lacks.
fn undefined(module: &str, function: &str, arity: usize) -> String {
    // Every BEAM has the function that evaluates our scripts, so name the real cause.
    if (module, function, arity) == ("erl_eval", "expr", 5) {
        return "the peer cannot evaluate code, because it is not a BEAM".to_owned();
    }
    let hint = missing_prefix(module);
    format!("undef: there is no {module}.{function}/{arity} on the peer{hint}")
}

/// Returns a hint if `module` looks like an Elixir alias, which is not the name of its module.
/// Returns an empty string otherwise.
pub fn missing_prefix(module: &str) -> String {
    if module.starts_with(char::is_uppercase) && !module.starts_with("Elixir.") {
        format!("; the name of an Elixir module is \"Elixir.{module}\"")
    } else {
        String::new()
    }
}

fn advice(reason: &Atom) -> &'static str {
    match reason.as_str() {
        "system_limit" => " (its process table is full or nearly full)",
        "atom_limit" => {
            " (the atoms of our code could fill its atom table, which would crash it: restart it \
             with a higher +t)"
        }
        _ => "",
    }
}

impl RpcError {
    /// Replaces the duration in a `Timeout` error with `limit`, the timeout that the caller has
    /// set. The call itself had less time if reconnecting used a part of it.
    pub(in crate::otp) fn with_limit(self, limit: Duration) -> RpcError {
        match self {
            RpcError::Timeout(_) => RpcError::Timeout(limit),
            error => error,
        }
    }

    /// In a word.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            RpcError::Throw(_) => "throw",
            RpcError::Exit(_) => "exit",
            RpcError::Error { .. } => "error",
            RpcError::Undefined { .. } => "undef",
            RpcError::Signal(_) => "signal",
            RpcError::NotStarted(_) => "not_started",
            RpcError::RunsNoCode(_) => "runs_no_code",
            RpcError::Timeout(_) => "timeout",
            RpcError::NoConnection(_) | RpcError::NotSent(..) => "noconnection",
            RpcError::Arguments(_) => "arguments",
            RpcError::Answer(_) => "answer",
        }
    }
}

/// Describes a remote function call: the peer, the function, its arguments and the options.
#[derive(Debug, Clone)]
#[must_use]
pub struct Request {
    pub(super) peer: NodeName,
    pub(super) module: Atom,
    pub(super) function: Atom,
    pub(super) arguments: Vec<Term>,
    pub(super) limit: Duration,
    pub(super) group_leader: Option<Pid>,
    pub(super) is_attended: bool,
    pub(super) relay: Option<NodeName>,
}

impl Request {
    /// Creates a request for `module:function(arguments…)` on `peer`, with a 5 s timeout.
    pub fn new(peer: &NodeName, module: &Atom, function: &Atom, arguments: Vec<Term>) -> Request {
        Request {
            peer: peer.clone(),
            module: module.clone(),
            function: function.clone(),
            arguments,
            limit: Duration::from_secs(5),
            group_leader: None,
            is_attended: false,
            relay: None,
        }
    }

    /// Does the same as [`Request::new`] for a function whose name is known at compile time.
    ///
    /// # Panics
    /// Panics if a name has more than 255 characters.
    pub fn of(
        peer: &NodeName,
        (module, function): (&'static str, &'static str),
        arguments: Vec<Term>,
    ) -> Request {
        let [module, function] = [module, function].map(Atom::from_static);
        Request::new(peer, &module, &function, arguments)
    }

    /// Routes a [call](super::call) through the connected node `relay`, to reach a peer that is not
    /// connected to this node.
    ///
    /// The relay connects to the peer if necessary. The function's output and logs stay on the
    /// peer.
    pub fn via(self, relay: &NodeName) -> Request {
        self.relayed_by(Some(relay))
    }

    /// Does the same as [`Request::via`] if there is a `relay`.
    pub(crate) fn relayed_by(mut self, relay: Option<&NodeName>) -> Request {
        self.relay = relay.cloned();
        self
    }

    /// Sets how long to wait for the result. The default is 5 seconds.
    pub fn timeout(mut self, limit: Duration) -> Request {
        self.limit = limit;
        self
    }

    /// Sets the group leader of the function, which is the process that receives its output. By
    /// default, the calling node's group leader is used, normally its process `user`.
    pub fn group_leader(mut self, leader: &Pid) -> Request {
        self.group_leader = Some(leader.clone());
        self
    }

    /// Lets the peer end the function once its group leader is gone. What it has started lives on.
    pub(crate) fn attended(mut self) -> Request {
        self.is_attended = true;
        self
    }
}
