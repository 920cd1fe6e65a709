//! Runs functions that block their thread, so that they do not delay the tasks of the node.

use std::num::NonZero;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::spawn_blocking;

use super::direct::Invocation;
use super::functions::{Failure, Raised};
use crate::runtime::Process;
use crate::term::Term;

/// How often a running function's caller is checked.
const CHECK: Duration = Duration::from_millis(20);

pub(crate) static CORES: LazyLock<usize> =
    LazyLock::new(|| available_parallelism().map_or(1, NonZero::get));
/// All blocking functions of the program share the cores.
static THREADS: LazyLock<Arc<Semaphore>> = LazyLock::new(|| Arc::new(Semaphore::new(*CORES)));

type Returned = Result<Term, Failure>;

/// Tells a [blocking function](crate::Node::export_blocking) that nobody waits for its result.
///
/// The default is never cancelled. Use it in unit tests.
#[derive(Debug, Clone, Default)]
pub struct Cancel(Arc<AtomicBool>);

impl Cancel {
    /// Returns whether the caller has exited, timed out or lost its connection, or this node has
    /// stopped. It only reads a flag.
    pub fn is_cancelled(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Like [`Cancel::is_cancelled`], but returns a `Result` for use with `?`.
    ///
    /// # Errors
    /// Returns the exit reason `cancelled` if the call was cancelled.
    pub fn check(&self) -> Result<(), Raised> {
        match self.is_cancelled() {
            true => Err(cancelled()),
            false => Ok(()),
        }
    }
}

fn cancelled() -> Raised {
    Raised::Exit(Term::atom("cancelled"))
}

/// Cancels the function however its process exits.
struct CancelOnDrop(Cancel);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.0.store(true, Ordering::Relaxed);
    }
}

/// Runs `body` on a thread once a core is free, unless the caller of `process` is gone by then.
pub(crate) async fn run(
    mut process: Process,
    body: impl FnOnce(&Cancel) -> Returned + Send + 'static,
) -> Returned {
    let invocation = Invocation::current();
    if let Some(invocation) = &invocation {
        process.monitor((&invocation.caller).into());
    }
    let mut is_gone = || match &invocation {
        Some(invocation) => invocation.is_over(&mut process),
        None => process.is_abandoned(),
    };
    let permit = THREADS.clone().acquire_owned().await.ok();
    let guard = CancelOnDrop(Cancel::default());
    let cancel = guard.0.clone();
    let running = on_thread(permit, move || body(&cancel));
    tokio::pin!(running);
    while !is_gone() {
        if let Ok(returned) = tokio::time::timeout(CHECK, &mut running).await {
            return returned;
        }
    }
    Err(cancelled().into())
}

/// The thread keeps the permit, because it runs on when this future is dropped.
async fn on_thread(
    permit: Option<OwnedSemaphorePermit>,
    body: impl FnOnce() -> Returned + Send + 'static,
) -> Returned {
    let thread = spawn_blocking(move || {
        let _permit = permit;
        body()
    });
    match thread.await.map_err(|error| error.try_into_panic()) {
        Ok(returned) => returned,
        Err(Ok(panic)) => resume_unwind(panic),
        Err(Err(_)) => Err(cancelled().into()),
    }
}

/// A function that may block, so each call runs on a thread of tokio's blocking pool.
pub(crate) struct Pooled {
    body: Box<dyn Fn(Vec<Term>) -> Returned + Send + Sync>,
    /// Its own limit, so that it never waits for other functions.
    threads: Arc<Semaphore>,
}

impl Pooled {
    pub(crate) fn new(
        limit: usize,
        body: impl Fn(Vec<Term>) -> Returned + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Pooled {
            body: Box::new(body),
            threads: Arc::new(Semaphore::new(limit.clamp(1, Semaphore::MAX_PERMITS))),
        })
    }

    pub(crate) async fn call(self: Arc<Self>, arguments: Vec<Term>) -> Returned {
        let permit = self.threads.clone().acquire_owned().await.ok();
        let deadline = Invocation::current().and_then(|call| call.deadline);
        if deadline.is_some_and(|end| end.into_std() <= Instant::now()) {
            return Err(cancelled().into());
        }
        on_thread(permit, move || (self.body)(arguments)).await
    }
}
