//! The functions that peers may call: those of [`erlang`](super::erlang), and those that were exported by name. Nothing
//! else can be reached from outside.

use std::any::type_name_of_val;
use std::collections::HashMap;
use std::error::Error;
use std::fmt;
use std::future::Future;
use std::panic::Location;
use std::pin::Pin;
use std::sync::{Arc, RwLock};
use std::time::Instant;

use futures_util::TryFutureExt as _;
use tracing::Instrument as _;
use tracing::field::Empty;

use super::{SPANS, erlang, live_dashboard, observer_backend};
use crate::lock::Lock;
use crate::runtime::{Exit, Phase, Process, catch_panic};
use crate::term::{Atom, DeserializeError, Reference, Term};

/// An exception that a function raises. The variants are Erlang's three exception classes.
#[derive(Debug, Clone, PartialEq)]
pub enum Raised {
    /// `throw(Term)`.
    Throw(Term),
    /// `exit(Reason)`.
    Exit(Term),
    /// `erlang:error(Reason)`. The caller gets a stack trace that names the exported function.
    Error(Term),
}

impl std::fmt::Display for Raised {
    /// Writes the exception as Elixir prints it, such as `** (exit) shutdown`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Raised::Throw(value) => write!(f, "** (throw) {value}"),
            Raised::Exit(reason) => write!(f, "** (exit) {}", crate::term::ExitReason(reason)),
            Raised::Error(reason) => write!(f, "{}", crate::term::Exception(reason, &Term::nil())),
        }
    }
}

impl Raised {
    /// Returns the error `badarg`, which means that an argument is invalid.
    pub fn bad_argument() -> Raised {
        Raised::Error(Term::atom("badarg"))
    }

    /// Converts a `Box<dyn Error + Send + Sync>`, the one common error type that `?` cannot
    /// convert. Write `.map_err(Raised::from_boxed)?`.
    pub fn from_boxed(error: Box<dyn Error + Send + Sync>) -> Raised {
        Raised::with_sources(&*error)
    }

    fn with_sources(error: &dyn Error) -> Raised {
        let mut text = error.to_string();
        let sources = std::iter::successors(error.source(), |&error| error.source());
        for source in sources.take(MAX_SOURCES).map(ToString::to_string) {
            // Append a source only if the text lacks it, because many errors already quote their
            // source.
            if !text.contains(&source) {
                text = format!("{text}: {source}");
            }
        }
        Raised::Error(Term::tuple([Term::atom("rust_error"), Term::from(text)]))
    }
}

/// An error can be its own source.
const MAX_SOURCES: usize = 32;

/// Raises an error, a `Box<dyn Error>`, an `anyhow::Error` or a string as `{rust_error, Text}`. The
/// text includes the sources of the error, each after a colon.
///
/// ```
/// fn stock((text,): (String,)) -> Result<u32, beamlink::otp::Raised> {
///     match text.parse()? {
///         0 => Err("sold out".into()),
///         count => Ok(count),
///     }
/// }
/// ```
impl<'a, E: Into<Box<dyn Error + 'a>>> From<E> for Raised {
    fn from(error: E) -> Raised {
        Raised::with_sources(&*error.into())
    }
}

/// Lets a process return `Result<(), Raised>`, in which `?` works on any error, also on anyhow's.
impl From<Raised> for Exit {
    fn from(raised: Raised) -> Exit {
        Exit::with(match raised {
            Raised::Throw(value) => Term::tuple([Term::atom("nocatch"), value]),
            Raised::Exit(reason) | Raised::Error(reason) => reason,
        })
    }
}

/// Why an exported function returned no value.
#[derive(Debug)]
pub(crate) enum Failure {
    Raised(Raised),
    /// An argument does not have the type that the function takes.
    Argument(DeserializeError),
}

impl From<Raised> for Failure {
    fn from(raised: Raised) -> Failure {
        Failure::Raised(raised)
    }
}

/// Modules that nodes call to find out whether a peer is a BEAM. These calls never wait for a
/// program to become ready, because two starting programs would wait for each other.
const PROBED: [&str; 5] = ["application", "code", "erl_eval", "erlang", "global"];

type Returned = Pin<Box<dyn Future<Output = Result<Term, Failure>> + Send>>;
type Body = dyn Fn(Process, Vec<Term>) -> Returned + Send + Sync;

struct Exported {
    body: Box<Body>,
    /// Where it was exported, and its name in Rust: for the stack that a caller gets.
    location: &'static Location<'static>,
    rust: &'static str,
}

/// The table of exported functions. Clones share it.
#[derive(Clone, Default)]
pub struct Functions(Arc<RwLock<HashMap<Key, Arc<Exported>>>>);

/// Module, function, arity.
type Key = (Atom, Atom, usize);

/// What came of a call.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Outcome {
    Value(Term),
    Throw(Term),
    Exit(Term),
    Error { reason: Term, stack: Term },
}

impl Outcome {
    /// Returns the result as `erpc` expects it.
    pub(super) fn tagged(self, tag: Reference) -> Term {
        let tag = Term::Ref(tag);
        match self {
            Outcome::Value(value) => Term::tuple([tag, Term::atom("return"), value]),
            Outcome::Throw(thrown) => Term::tuple([tag, Term::atom("throw"), thrown]),
            Outcome::Exit(reason) => Term::tuple([tag, Term::atom("exit"), reason]),
            Outcome::Error { reason, stack } => {
                Term::tuple([tag, Term::atom("error"), reason, stack])
            }
        }
    }

    /// In a word, where it brought no value.
    fn failure(&self) -> Option<&'static str> {
        match self {
            Outcome::Value(_) => None,
            Outcome::Throw(_) => Some("throw"),
            Outcome::Exit(_) => Some("exit"),
            Outcome::Error { reason, .. } if reason.as_atom() == Some("undef") => Some("undef"),
            Outcome::Error { .. } => Some("error"),
        }
    }
}

impl Functions {
    /// Lets peers call `body` as `module:function` with `arity` arguments. It replaces an earlier
    /// export with the same name and arity.
    #[track_caller]
    pub fn export<F>(
        &self,
        module: &Atom,
        function: &Atom,
        arity: usize,
        body: impl Fn(Process, Vec<Term>) -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = Result<Term, Raised>> + Send + 'static,
    {
        let key = [module, function].map(Atom::clone);
        let rust = type_name_of_val(&body);
        self.export_as(key, arity, rust, move |process, arguments| {
            body(process, arguments).map_err(Failure::Raised)
        });
    }

    /// The same for a `body` that calls the function whose name is `rust`.
    #[track_caller]
    pub(crate) fn export_as<F>(
        &self,
        [module, function]: [Atom; 2],
        arity: usize,
        rust: &'static str,
        body: impl Fn(Process, Vec<Term>) -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = Result<Term, Failure>> + Send + 'static,
    {
        let exported = Exported {
            rust,
            body: Box::new(move |process, arguments| Box::pin(body(process, arguments))),
            location: Location::caller(),
        };
        let mut table = self.0.write().unpoisoned();
        table.insert((module, function, arity), Arc::new(exported));
    }

    /// Removes an exported function, so that its callers get `undef`. Returns `false` if the
    /// function was not exported.
    pub fn unexport(&self, module: &Atom, function: &Atom, arity: usize) -> bool {
        let key = (module.clone(), function.clone(), arity);
        let mut table = self.0.write().unpoisoned();
        table.remove(&key).is_some()
    }

    /// Returns the module, name and arity of each exported function.
    pub fn exported(&self) -> Vec<(Atom, Atom, usize)> {
        let table = self.0.read().unpoisoned();
        table.keys().cloned().collect()
    }

    fn find(&self, key: &Key) -> Option<Arc<Exported>> {
        let table = self.0.read().unpoisoned();
        table.get(key).cloned()
    }

    /// Calls what three terms name, as `process`; anything but two atoms and a list is `badarg`.
    pub(super) async fn apply(&self, process: Process, call: [Term; 3]) -> Outcome {
        process.count_as_call();
        let [
            Term::Atom(module),
            Term::Atom(function),
            Term::List(arguments),
        ] = call
        else {
            let [module, function, arguments] = call;
            let reason = Term::atom("badarg");
            let stack = stack_of(module, function, arguments, Vec::new());
            return Outcome::Error { reason, stack };
        };
        self.call(process, module, function, arguments.into_vec())
            .await
    }

    /// Calls `module:function(arguments)` as `process`.
    pub(super) async fn call(
        &self,
        process: Process,
        module: Atom,
        function: Atom,
        arguments: Vec<Term>,
    ) -> Outcome {
        let begin = Instant::now();
        let runtime = process.runtime().clone();
        let span = tracing::debug_span!(
            target: SPANS,
            "rpc.server",
            otel.name = format!("{}:{}/{}", module.as_str(), function.as_str(), arguments.len()),
            otel.kind = "server",
            otel.status_code = Empty,
            rpc.system = "erlang",
            rpc.service = module.as_str(),
            rpc.method = function.as_str(),
            error.r#type = Empty,
            // Take the caller's node from the group leader, because a function's output goes to the
            // node that called it.
            client.address = process.group_leader().map(|leader| leader.node.as_str().to_owned()),
        );
        let outcome = self.find_and_run(process, module, function, arguments);
        let outcome = outcome.instrument(span.clone()).await;
        let failure = outcome.failure();
        if let Some(kind) = failure {
            span.record("error.type", kind);
            span.record("otel.status_code", "ERROR");
        }
        let returned = failure.is_none();
        runtime.counters().served.note(begin.elapsed(), returned);
        outcome
    }

    async fn find_and_run(
        &self,
        process: Process,
        module: Atom,
        function: Atom,
        arguments: Vec<Term>,
    ) -> Outcome {
        let key = (module, function, arguments.len());
        if let Some(exported) = self.find(&key) {
            return exported.run(process, key, arguments).await;
        }
        let (module, function, _) = key.clone();
        let runtime = process.runtime();
        let name = function.as_str();
        let answer = match module.as_str() {
            live_dashboard::MODULE => live_dashboard::call(runtime, name, &arguments).map(Ok),
            observer_backend::MODULE => observer_backend::call(runtime, name, &arguments).map(Ok),
            module => erlang::call(runtime, module, name, &arguments),
        };
        if answer.is_none() && !PROBED.contains(&module.as_str()) {
            // Wait until the program is ready, and look for the function again. A program that is
            // still starting may be about to export it.
            runtime.started().await;
            if let Some(exported) = self.find(&key) {
                return exported.run(process, key, arguments).await;
            }
        }
        // Answer Elixir's `whereis` only after that wait, because the program may export that
        // function itself.
        match answer.or_else(|| erlang::call_elixir(runtime, module.as_str(), name, &arguments)) {
            Some(Ok(value)) => Outcome::Value(value),
            failed => Outcome::Error {
                reason: Term::atom(if failed.is_some() { "badarg" } else { "undef" }),
                stack: stack_of(
                    Term::Atom(module),
                    Term::Atom(function),
                    Term::list(arguments),
                    Vec::new(),
                ),
            },
        }
    }
}

impl Exported {
    async fn run(&self, process: Process, key: Key, arguments: Vec<Term>) -> Outcome {
        if process.runtime().phase() == Phase::Stopping {
            return Outcome::Exit(Term::tuple(["shutdown", "not_started"].map(Term::atom)));
        }
        // Call `body` inside the future, so that `catch_panic` covers the call too. A synchronous
        // function runs, and may panic, before it returns its future.
        let running = async { (self.body)(process, arguments).await };
        let mut message = None;
        let raised = match catch_panic(running).await {
            Ok(Ok(value)) => return Outcome::Value(value),
            Ok(Err(Failure::Raised(raised))) => raised,
            Ok(Err(Failure::Argument(error))) => {
                // Leave the error's byte offset out of the message, because it would be relative to
                // a single argument.
                let text = Term::from(format!("{}, in {}", error.fault, error.path));
                message = Some(Term::tuple([Term::atom("message"), text]));
                Raised::bad_argument()
            }
            Err(panic) => Raised::Error(panic),
        };
        match raised {
            Raised::Throw(thrown) => Outcome::Throw(thrown),
            Raised::Exit(reason) => Outcome::Exit(reason),
            Raised::Error(reason) => {
                let (module, function, arity) = key;
                let arity = Term::from(i64::try_from(arity).unwrap_or(i64::MAX));
                let (module, function) = (Term::Atom(module), Term::Atom(function));
                let place = message.into_iter().chain(self.place()).collect();
                let stack = stack_of(module, function, arity, place);
                Outcome::Error { reason, stack }
            }
        }
    }

    /// Where its code is, as a frame of a stack says it.
    fn place(&self) -> Vec<Term> {
        let file = Term::charlist(self.location.file());
        let line = Term::from(i64::from(self.location.line()));
        vec![
            Term::tuple([Term::atom("file"), file]),
            Term::tuple([Term::atom("line"), line]),
            Term::tuple([Term::atom("rust"), Term::from(self.rust)]),
        ]
    }
}

/// `[{Module, Function, ArityOrArguments, Location}]`.
pub(super) fn stack_of(module: Term, function: Term, arguments: Term, place: Vec<Term>) -> Term {
    Term::list([Term::tuple([
        module,
        function,
        arguments,
        Term::list(place),
    ])])
}

impl fmt::Debug for Functions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.exported()).finish()
    }
}
