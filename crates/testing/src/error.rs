//! The errors and the warnings of the test harness.

use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};

use beamlink_node::otp::erpc::RpcError;
use beamlink_term::elixir::{Charlist, Keyword};
use beamlink_term::{Atom, Term, from_term};
use beamlink_wire::NodeName;

/// Why a step of a test failed. `Debug` writes the message, so that `unwrap` and `?` show it.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum TestError {
    /// The directory has no `mix.exs` that can be read.
    #[error("cannot read {}: {error}; give the directory of a mix project", .path.display())]
    NoProject {
        /// The absolute path of the file.
        path: PathBuf,
        /// The cause.
        error: io::Error,
    },
    /// A program could not be started.
    #[error("cannot run {program}: {error}; it must be installed and in PATH")]
    Spawn {
        /// Its name.
        program: &'static str,
        /// The cause.
        error: io::Error,
    },
    /// Mix could not compile or configure the project.
    #[error("mix could not compile or configure {}:\n{output}", .project.display())]
    Compile {
        /// The directory of the project.
        project: PathBuf,
        /// What mix printed.
        output: String,
    },
    /// A node exited before its application ran.
    #[error("{node} exited before its application started:\n{output}")]
    Start {
        /// The node.
        node: NodeName,
        /// What it printed.
        output: String,
    },
    /// A node, one of its applications or a service has exited, although the test did not stop it.
    #[error(
        "{node}: {what} has exited (if the test intends that, call `wait_for_exit`, or a \
         service's `status`); its log:\n{output}"
    )]
    Exited {
        /// The node.
        node: NodeName,
        /// `the node`, `the application NAME`, or `the service (STATUS)`.
        what: String,
        /// The last 500 lines of its current run.
        output: String,
    },
    /// A process of [`Beam::start_linked_child`](crate::Beam::start_linked_child) has crashed.
    #[error("{node}: the child {child} has crashed: {reason}")]
    ChildCrashed {
        /// The node.
        node: NodeName,
        /// The code of the child, and where the test has started it.
        child: String,
        /// The exit reason, as Elixir prints it.
        reason: String,
    },
    /// The settings cannot be used. The text says why.
    #[error("{0}")]
    Settings(String),
    /// Something did not happen within [`Mix::timeout`](crate::Mix::timeout) or
    /// [`Mix::start_timeout`](crate::Mix::start_timeout).
    #[error("{node}: waited {limit:?} for {what}")]
    Timeout {
        /// The node.
        node: NodeName,
        /// What the test waited for. For a wait that the test has called, it also has the file and
        /// the line of that call, and what the wait saw last.
        what: String,
        /// The time limit.
        limit: Duration,
    },
    /// A function or an expression raised, or its node did not answer.
    #[error("{node}: {error}{}", stack_of(.error))]
    Call {
        /// The node.
        node: NodeName,
        /// The cause.
        error: Box<RpcError>,
    },
    /// The step needs an answer from a node that is frozen.
    #[error("{0} is frozen: thaw it first")]
    Frozen(NodeName),
    /// The test's own node or EPMD did not start, or did not connect.
    #[error(transparent)]
    Node(Box<beamlink_node::Error>),
}

/// Formats the stacktrace of an exception with one line per entry. Returns an empty string for any
/// other error.
fn stack_of(error: &RpcError) -> String {
    let RpcError::Error { stack, .. } = error else {
        return String::new();
    };
    let line = |call: &Term| {
        let (module, function, arity, place): (Term, Atom, Term, Keyword<Place>) =
            from_term(call).ok()?;
        let arity = arity
            .as_list()
            .map_or(arity.to_string(), |it| it.len().to_string());
        let place = place
            .0
            .file
            .zip(place.0.line)
            .map(|(file, line)| format!("{file}:{line}: "));
        Some(format!(
            "\n    {}{module}.{}/{arity}",
            place.unwrap_or_default(),
            function.as_str()
        ))
    };
    stack
        .as_list()
        .unwrap_or_default()
        .iter()
        .filter_map(line)
        .collect()
}

#[derive(serde::Deserialize)]
struct Place {
    file: Option<Charlist>,
    line: Option<u32>,
}

impl TestError {
    pub(crate) fn node(error: impl Into<beamlink_node::Error>) -> TestError {
        TestError::Node(Box::new(error.into()))
    }
}

impl fmt::Debug for TestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl From<TestError> for beamlink_node::Error {
    fn from(error: TestError) -> beamlink_node::Error {
        beamlink_node::Error::Other(Box::new(error))
    }
}

/// Prints a warning that is shown even if the test passes. It writes to stderr directly, because
/// the test runner captures the output of `eprintln!`.
pub(crate) fn warn(text: &str) {
    // Write the whole line in one call, so that the warnings of parallel tests do not interleave.
    let _ = io::stderr().write_all(format!("warning: {text}\n").as_bytes());
}
