//! A supervisor that is still to be started.

use std::time::Duration;

use tokio::sync::oneshot;

use super::children::Children;
use super::error::{ChildError, SupervisorError};
use super::handle::SupervisorHandle;
use super::running::{Orders, Running};
use super::spec::ChildSpec;
use super::strategy::{AutoShutdown, Intensity, Strategy};
use crate::runtime::{Exit, Process, ProcessHandle, Runtime, SpawnOptions};
use crate::term::{Atom, Pid, Term};

/// A builder for a supervisor. See the [module](super) for an example.
#[derive(Debug, Clone)]
#[must_use]
pub struct Supervisor {
    name: Option<Atom>,
    parent: Option<Pid>,
    strategy: Strategy,
    auto_shutdown: AutoShutdown,
    intensity: usize,
    period: Duration,
    children: Vec<ChildSpec>,
}

impl Default for Supervisor {
    fn default() -> Supervisor {
        Supervisor::new()
    }
}

impl Supervisor {
    /// Creates a supervisor without children. Like Elixir's, it gives up at the fourth restart
    /// within five seconds.
    pub fn new() -> Supervisor {
        Supervisor {
            name: None,
            parent: None,
            strategy: Strategy::default(),
            auto_shutdown: AutoShutdown::default(),
            intensity: 3,
            period: Duration::from_secs(5),
            children: Vec::new(),
        }
    }

    /// Sets the name under which the supervisor is registered on this node.
    pub fn name(mut self, name: Atom) -> Supervisor {
        self.name = Some(name);
        self
    }

    /// Links the supervisor to `parent`, so that it exits when the parent does. As in OTP, other
    /// processes can stop it only with `kill`, [`ProcessHandle::exit`] or `sys:terminate/2`.
    pub fn parent(mut self, parent: Pid) -> Supervisor {
        self.parent = Some(parent);
        self
    }

    /// Sets which children are restarted when one exits. The default is [`Strategy::OneForOne`].
    pub fn strategy(mut self, strategy: Strategy) -> Supervisor {
        self.strategy = strategy;
        self
    }

    /// Sets whether the supervisor stops when its [significant](ChildSpec::significant) children
    /// exit. The default is [`AutoShutdown::Never`].
    pub fn auto_shutdown(mut self, auto_shutdown: AutoShutdown) -> Supervisor {
        self.auto_shutdown = auto_shutdown;
        self
    }

    /// Sets the restart limit: the supervisor exits if more than `restarts` restarts are needed
    /// within `period`. The default is 3 restarts in 5 seconds.
    pub fn intensity(mut self, restarts: usize, period: Duration) -> Supervisor {
        self.intensity = restarts;
        self.period = period;
        self
    }

    /// Adds a child. Children start in the order in which they were added, and stop in reverse
    /// order.
    pub fn child(mut self, child: ChildSpec) -> Supervisor {
        self.children.push(child);
        self
    }

    /// Starts the supervisor and its children.
    ///
    /// If the [restart limit](Supervisor::intensity) is exceeded later, the supervisor logs an
    /// error and exits with the reason `shutdown`.
    ///
    /// # Errors
    /// Fails if a child does not start, if two children have the same id, or if the name is taken.
    pub async fn start(self, runtime: &Runtime) -> Result<ProcessHandle, ChildError> {
        Ok(self.launch(runtime).await?.0)
    }

    /// Like [`Supervisor::start`], but returns a handle that can also start and stop children.
    ///
    /// # Errors
    /// Fails if a child does not start, if two children have the same id, or if the name is taken.
    pub async fn start_handle(self, runtime: &Runtime) -> Result<SupervisorHandle, ChildError> {
        let (process, orders) = self.launch(runtime).await?;
        Ok(SupervisorHandle::new(process, orders))
    }

    async fn launch(self, runtime: &Runtime) -> Result<(ProcessHandle, Orders), ChildError> {
        let options = SpawnOptions {
            trap_exit: true,
            ..SpawnOptions::default()
        };
        let (started, starting) = oneshot::channel();
        let handle = runtime.spawn_handle(options, |process| self.run(process, started));
        match starting.await {
            Ok(orders) => Ok((handle, orders?)),
            // The supervisor was killed before it could report its start, so return its exit
            // reason.
            Err(_) => Err(ChildError {
                child: Atom::from_static("supervisor"),
                reason: handle.ended().await.reason().clone(),
            }),
        }
    }

    async fn run(
        self,
        process: Process,
        started: oneshot::Sender<Result<Orders, ChildError>>,
    ) -> Exit {
        if let Some(parent) = &self.parent {
            process.link(parent);
        }
        let (runtime, pid) = (process.runtime().clone(), process.pid().clone());
        let (name, is_root) = (self.name.clone(), self.parent.is_none());
        let error = match self.begin(process).await {
            Ok(mut running) => {
                if is_root {
                    let name = name.as_ref().map_or("Supervisor", Atom::as_str);
                    running.process().become_root(name);
                }
                // Ignore a failure to send: the process that started the supervisor may have
                // exited.
                let _ = started.send(Ok(running.orders()));
                return running.run().await;
            }
            Err(error) => error,
        };
        let exit = Exit::with(error.reason.clone());
        // Unregister the name before reporting the error, so that the caller can start the
        // supervisor again at once.
        runtime.drop_names(name.as_slice(), &pid);
        let _ = started.send(Err(error));
        exit
    }

    async fn begin(self, process: Process) -> Result<Running, ChildError> {
        if let Some(name) = &self.name {
            process.register(name).map_err(|error| ChildError {
                child: name.clone(),
                reason: Term::from(error.to_string()),
            })?;
        }
        let intensity = Intensity::new(self.intensity, self.period);
        let mut children = Children::new(self.strategy, self.auto_shutdown, intensity);
        for spec in self.children {
            let child = spec.id.clone();
            children.add(spec).map_err(|error| {
                let reason = match error {
                    SupervisorError::AlreadyPresent => Term::tuple([
                        Term::atom("duplicate_child_name"),
                        Term::Atom(child.clone()),
                    ]),
                    error => error.reason(),
                };
                ChildError { child, reason }
            })?;
        }
        let mut running = Running::new(process, self.parent, children);
        running.start().await?;
        Ok(running)
    }
}

impl ChildSpec {
    /// Describes a child that is itself a supervisor.
    ///
    /// `make` is called at every start and restart. The parent of the new supervisor is set to the
    /// supervisor that starts it.
    pub fn supervisor(
        id: Atom,
        make: impl Fn() -> Supervisor + Send + Sync + 'static,
    ) -> ChildSpec {
        let mut spec = ChildSpec::new(id, move |runtime, parent| {
            let supervisor = make().parent(parent);
            Box::pin(async move {
                let started = supervisor.start(&runtime).await;
                let handle = started.map_err(|error| Term::from(error.to_string()))?;
                Ok(handle.pid().clone())
            })
        });
        spec.is_supervisor = true;
        spec.shutdown = Duration::MAX;
        spec
    }
}
