//! The services of this node: the registered processes that peers expect of every member of a cluster.
//!
//! A peer can end any process of this node by `exit(Pid, kill)`. What keeps the services is therefore a task and no
//! process. It starts a service again as soon as it has ended, as the supervisors of a BEAM's `kernel` do.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use super::logger;
use crate::runtime::{NameError, Overflow, Process, Runtime, SpawnOptions};
use crate::task;
use crate::term::{Atom, Pid};
use crate::throttle::log_throttled;

/// The names of the services.
const NAMES: [&str; 5] = [
    "net_kernel",
    "rex",
    "user",
    logger::NAME,
    "global_name_server",
];

/// More restarts than this within [`PERIOD`] are delayed by [`PAUSE`] each, so that a peer that ends a service again and
/// again costs little.
const AT_ONCE: usize = 10;
const PERIOD: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_secs(1);

type Serving = Pin<Box<dyn Future<Output = ()> + Send>>;

/// One of them.
pub(super) struct Service {
    name: &'static str,
    /// Whether monitors of its name find it.
    shown: bool,
    body: Arc<dyn Fn(Process) -> Serving + Send + Sync>,
}

impl Service {
    pub(super) fn new<F>(
        name: &'static str,
        body: impl Fn(Process) -> F + Send + Sync + 'static,
    ) -> Service
    where
        F: Future<Output = ()> + Send + 'static,
    {
        Service {
            name,
            shown: true,
            body: Arc::new(move |process| Box::pin(body(process))),
        }
    }

    /// Monitors of its name get `noproc`.
    pub(super) fn unmonitored(self) -> Service {
        Service {
            shown: false,
            ..self
        }
    }

    /// Starts it, and keeps it for as long as the node runs.
    ///
    /// # Errors
    /// When its name is registered already.
    pub(super) fn start(self, runtime: &Runtime) -> Result<(), NameError> {
        let (pid, ended) = self.spawn(runtime);
        let name = Atom::from_static(self.name);
        if self.shown {
            runtime.register(&name, &pid)?
        } else {
            runtime.register_unmonitored(&name, &pid)?
        }
        task::spawn(self.keep(runtime.clone(), ended));
        Ok(())
    }

    /// Starts its process, and returns what resolves as soon as that serves no more.
    fn spawn(&self, runtime: &Runtime) -> (Pid, oneshot::Receiver<()>) {
        let (alive, ended) = oneshot::channel::<()>();
        let body = self.body.clone();
        let pid = runtime.spawn(options(), move |process| {
            let serving = body(process);
            async move {
                let _alive = alive;
                serving.await;
            }
        });
        runtime.mark_as_internal(&pid);
        (pid, ended)
    }

    async fn keep(self, runtime: Runtime, mut ended: oneshot::Receiver<()>) {
        let mut restarts = VecDeque::new();
        loop {
            // Wait until the service exits. Nothing is ever sent on this channel: the wait ends
            // when the process drops the sender.
            let _ = ended.await;
            if runtime.is_stopped() {
                return;
            }
            log_throttled!(warn, service = self.name, "a service exited; restarting it");
            restarts.push_back(Instant::now());
            while restarts.front().is_some_and(|at| at.elapsed() > PERIOD) {
                restarts.pop_front();
            }
            if restarts.len() > AT_ONCE {
                tokio::time::sleep(PAUSE).await;
            }
            let pid;
            (pid, ended) = self.spawn(&runtime);
            runtime.take_name(&Atom::from_static(self.name), &pid, self.shown);
            // If the node has stopped, stop it once more, so that the new process exits too. The
            // first stop may have happened before the process existed.
            if runtime.is_stopped() {
                runtime.stop();
            }
        }
    }
}

/// The names of the services that do not run at this moment.
pub(crate) fn missing(runtime: &Runtime) -> Vec<&'static str> {
    let runs = |name: &'static str| {
        let pid = runtime.whereis(&Atom::from_static(name));
        pid.is_some_and(|pid| runtime.is_alive(&pid))
    };
    NAMES.into_iter().filter(|name| !runs(name)).collect()
}

/// A service outlives a flood: what does not fit is refused. It outlives exit signals too, except `kill`.
fn options() -> SpawnOptions {
    let mut options = SpawnOptions::default();
    options.mailbox.overflow = Overflow::DropNewest;
    options.trap_exit = true;
    options
}
