//! The specification of a child: how it is started and ended, and when it is started again.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use crate::otp::gen_server::{self, GenServer, ServerOptions};
use crate::runtime::{Exit, Process, Runtime, SpawnOptions, is_orderly};
use crate::term::{Atom, Pid, Term};

/// Determines whether a child is restarted when it exits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Restart {
    /// The child is always restarted.
    #[default]
    Permanent,
    /// The child is restarted unless its exit reason is `normal`, `shutdown` or `{shutdown, _}`.
    Transient,
    /// The child is never restarted.
    Temporary,
}

impl Restart {
    pub(super) fn applies(self, reason: &Term) -> bool {
        match self {
            Restart::Permanent => true,
            Restart::Transient => !is_orderly(reason),
            Restart::Temporary => false,
        }
    }
}

pub(super) type Starting = Pin<Box<dyn Future<Output = Result<Pid, Term>> + Send>>;
type Start = dyn Fn(Runtime, Pid) -> Starting + Send + Sync;

/// Describes how a child is started, and when it is restarted.
#[derive(Clone)]
pub struct ChildSpec {
    pub(super) id: Atom,
    pub(super) restart: Restart,
    pub(super) shutdown: Duration,
    pub(super) significant: bool,
    pub(super) is_supervisor: bool,
    start: Arc<Start>,
}

impl ChildSpec {
    /// Describes a child that runs a [`GenServer`].
    ///
    /// `make` creates the server at every start and restart. `options.parent` is replaced by the
    /// pid of the supervisor.
    pub fn server<S: GenServer>(
        id: Atom,
        options: ServerOptions,
        make: impl Fn() -> S + Send + Sync + 'static,
    ) -> ChildSpec {
        ChildSpec::new(id, move |runtime, parent| {
            let (server, mut options) = (make(), options.clone());
            options.parent = Some(parent);
            Box::pin(async move {
                let started = gen_server::start(&runtime, server, options).await;
                let handle = started.map_err(|error| Term::from(error.to_string()))?;
                Ok(handle.pid().clone())
            })
        })
    }

    /// Describes a child process that runs `body`. The closure is called at every start and
    /// restart.
    pub fn process<F, E>(
        id: Atom,
        options: SpawnOptions,
        body: impl Fn(Process) -> F + Send + Sync + 'static,
    ) -> ChildSpec
    where
        F: Future<Output = E> + Send + 'static,
        E: Into<Exit>,
    {
        let body = Arc::new(body);
        ChildSpec::new(id, move |runtime, parent| {
            let body = body.clone();
            let pid = runtime.spawn(options, move |process| {
                process.link(&parent);
                body(process)
            });
            Box::pin(async move { Ok(pid) })
        })
    }

    /// `start` gets the pid of the supervisor, and must link the child to it.
    pub(super) fn new(
        id: Atom,
        start: impl Fn(Runtime, Pid) -> Starting + Send + Sync + 'static,
    ) -> ChildSpec {
        ChildSpec {
            id,
            restart: Restart::default(),
            shutdown: Duration::from_secs(5),
            significant: false,
            is_supervisor: false,
            start: Arc::new(start),
        }
    }

    /// Sets when the child is restarted. The default is [`Restart::Permanent`].
    #[must_use]
    pub fn restart(mut self, restart: Restart) -> ChildSpec {
        self.restart = restart;
        self
    }

    /// Sets how long the supervisor waits for the child to stop before it kills the child.
    ///
    /// The default is 5 seconds, or no limit if the child is a supervisor. With a duration of zero,
    /// the child is killed immediately (`brutal_kill`).
    #[must_use]
    pub fn shutdown(mut self, time: Duration) -> ChildSpec {
        self.shutdown = time;
        self
    }

    /// Sets whether the exit of this child can stop its supervisor; see
    /// [`AutoShutdown`](super::AutoShutdown). The default is `false`. A significant child must not
    /// be [`Restart::Permanent`].
    #[must_use]
    pub fn significant(mut self, significant: bool) -> ChildSpec {
        self.significant = significant;
        self
    }

    pub(super) fn start(&self, runtime: Runtime, parent: Pid) -> Starting {
        (self.start)(runtime, parent)
    }
}

impl fmt::Debug for ChildSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChildSpec")
            .field("id", &self.id)
            .field("restart", &self.restart)
            .finish_non_exhaustive()
    }
}
