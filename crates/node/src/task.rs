//! Starts tasks in boxes. tokio's `spawn` is compiled four times for each type of future, which
//! would be an eighth of this crate's code.

use futures_util::future::BoxFuture;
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
