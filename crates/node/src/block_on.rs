//! Runs a future from synchronous code.

use std::io;

use tokio::runtime::Builder;

/// Runs `future` in a new tokio runtime. It does not wait for that runtime's blocking threads
/// afterwards, because one may be held by stdin, or by a resolver that does not answer.
///
/// # Errors
/// Fails if the system refuses the threads or file descriptors of a runtime.
pub fn block_on<T>(runtime: &mut Builder, future: impl Future<Output = T>) -> io::Result<T> {
    let runtime = runtime.enable_all().build()?;
    let value = runtime.block_on(future);
    runtime.shutdown_background();
    Ok(value)
}
