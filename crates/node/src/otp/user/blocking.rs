//! Functions of the caller that may block.

use std::future::Future;
use std::panic::resume_unwind;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::task::{JoinError, JoinHandle};

type Function<A, R> = Box<dyn FnMut(A) -> R + Send>;

/// A function that may block, because nobody reads what it writes for example. Each call runs on a thread of its own, so that
/// the connection to the peer lives on.
pub(super) struct Blocking<A, R>(Option<Function<A, R>>);

impl<A: Send + 'static, R: Send + 'static> Blocking<A, R> {
    pub(super) fn new(function: impl FnMut(A) -> R + Send + 'static) -> Blocking<A, R> {
        Blocking(Some(Box::new(function)))
    }

    /// Calls the function. Returns `None` if tokio ends, and panics if the function does.
    pub(super) async fn call(&mut self, argument: A) -> Option<R> {
        let mut function = self.0.take()?;
        let running = tokio::task::spawn_blocking(move || {
            let result = function(argument);
            (function, result)
        });
        match Running(running).await {
            Ok((function, result)) => {
                self.0 = Some(function);
                Some(result)
            }
            Err(error) => match error.try_into_panic() {
                Ok(panic) => resume_unwind(panic),
                Err(_) => None,
            },
        }
    }
}

/// A call that does not begin any more once its process has ended.
struct Running<T>(JoinHandle<T>);

impl<T> Future for Running<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context)
    }
}

impl<T> Drop for Running<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
