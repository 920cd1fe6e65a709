//! A running supervisor, as the program that started it uses it.

use futures_util::future::BoxFuture;
use tokio::sync::{oneshot, watch};

use super::children::{Child, ChildCounts, ChildRef};
use super::error::SupervisorError;
use super::running::{Orders, Running};
use super::spec::ChildSpec;
use crate::runtime::{Exit, ProcessHandle};
use crate::term::{Pid, Term};

/// A handle to a running supervisor.
///
/// Clones refer to the same supervisor, and dropping them does not stop it.
///
/// Each async method waits until the supervisor has completed the request. As in OTP, a supervisor
/// handles one request at a time, so a child must not call these methods while it is starting or
/// stopping.
#[derive(Clone)]
pub struct SupervisorHandle {
    pid: Pid,
    orders: Orders,
    ended: watch::Receiver<Option<Exit>>,
}

impl SupervisorHandle {
    pub(super) fn new(process: ProcessHandle, orders: Orders) -> SupervisorHandle {
        let pid = process.pid().clone();
        let (end, ended) = watch::channel(None);
        tokio::spawn(async move { end.send_replace(Some(process.ended().await)) });
        SupervisorHandle { pid, orders, ended }
    }

    /// Returns the pid of the supervisor.
    pub fn pid(&self) -> &Pid {
        &self.pid
    }

    /// Adds a child after the existing ones, starts it, and returns its pid
    /// (`supervisor:start_child/2`).
    ///
    /// # Errors
    /// Fails if there is a child with this id, or if the child does not start.
    pub async fn start_child(&self, spec: ChildSpec) -> Result<Pid, SupervisorError> {
        self.ask(|running| Box::pin(running.start_child(spec)))
            .await?
    }

    /// Stops a child (`supervisor:terminate_child/2`). This does not trigger a restart. A temporary
    /// child is also removed from the supervisor.
    ///
    /// # Errors
    /// Fails if there is no such child.
    pub async fn terminate_child(&self, child: impl Into<ChildRef>) -> Result<(), SupervisorError> {
        let child = child.into();
        self.ask(|running| Box::pin(running.terminate_child(child)))
            .await?
    }

    /// Restarts a stopped child, and returns its new pid (`supervisor:restart_child/2`).
    ///
    /// # Errors
    /// Fails if there is no such child, if it runs, or if it does not start.
    pub async fn restart_child(&self, child: impl Into<ChildRef>) -> Result<Pid, SupervisorError> {
        let child = child.into();
        self.ask(|running| Box::pin(running.restart_child(child)))
            .await?
    }

    /// Removes a stopped child from the supervisor (`supervisor:delete_child/2`).
    ///
    /// # Errors
    /// Fails if there is no such child, or if it runs.
    pub async fn delete_child(&self, child: impl Into<ChildRef>) -> Result<(), SupervisorError> {
        let child = child.into();
        self.ask(|running| Box::pin(async { running.delete_child(child) }))
            .await?
    }

    /// Returns all children, the most recently added first (`supervisor:which_children/1`).
    ///
    /// # Errors
    /// Fails if the supervisor has ended.
    pub async fn which_children(&self) -> Result<Vec<Child>, SupervisorError> {
        self.ask(|running| Box::pin(async { running.which_children() }))
            .await
    }

    /// Returns how many children there are (`supervisor:count_children/1`).
    ///
    /// # Errors
    /// Fails if the supervisor has ended.
    pub async fn count_children(&self) -> Result<ChildCounts, SupervisorError> {
        self.ask(|running| Box::pin(async { running.count_children() }))
            .await
    }

    async fn ask<T: Send + 'static>(
        &self,
        order: impl for<'a> FnOnce(&'a mut Running) -> BoxFuture<'a, T> + Send + 'static,
    ) -> Result<T, SupervisorError> {
        let (done, result) = oneshot::channel();
        self.orders.give(|running| {
            Box::pin(async {
                // Ignore a failure to send: the caller may have stopped waiting for the result.
                let _ = done.send(order(running).await);
            })
        });
        let result = self.orders.result(result).await;
        result.ok_or(SupervisorError::NoProcess)
    }

    /// Stops the children and then the supervisor, like `Supervisor.stop/2`.
    ///
    /// Returns the supervisor's exit reason, which is `reason` unless it had already exited.
    pub async fn stop(&self, reason: Term) -> Exit {
        let stop = self.ask(|running| Box::pin(async { running.stop(reason) }));
        // Ignore an error: it means that the supervisor has already exited.
        let _ = stop.await;
        self.ended().await
    }

    /// Waits until the supervisor has ended, and returns its exit reason.
    pub async fn ended(&self) -> Exit {
        let mut ended = self.ended.clone();
        let exit = ended.wait_for(Option::is_some).await;
        // Fall back to `killed` if there is no exit reason. That happens only if the tokio runtime
        // shuts down before the supervisor exits.
        let exit = exit.ok().and_then(|exit| exit.clone());
        exit.unwrap_or_else(|| Exit::with(Term::atom("killed")))
    }
}

impl std::fmt::Debug for SupervisorHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("SupervisorHandle").field(&self.pid).finish()
    }
}
