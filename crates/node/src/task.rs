//! Starts tasks in boxes. tokio's `spawn` is compiled four times for each type of future, which
//! would be an eighth of this crate's code.

use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::task::{AbortHandle, JoinHandle, JoinSet};

pub(crate) fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    tokio::spawn(Box::pin(task) as BoxFuture<'static, ()>)
}

pub(crate) fn spawn_in<T: Send + 'static>(
    set: &mut JoinSet<T>,
    task: impl Future<Output = T> + Send + 'static,
) -> AbortHandle {
    set.spawn(Box::pin(task) as BoxFuture<'static, T>)
}

/// Runs `task` on `tokio`, for a caller whose thread may have no runtime and thus no timers.
/// Returns `None` if `tokio` shuts down. Dropping the future aborts the task.
pub(crate) async fn run_on<T: Send + 'static>(
    tokio: &Handle,
    task: impl Future<Output = T> + Send + 'static,
) -> Option<T> {
    let mut set = JoinSet::new();
    set.spawn_on(Box::pin(task) as BoxFuture<'static, T>, tokio);
    set.join_next().await?.ok()
}
