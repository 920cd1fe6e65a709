//! The thread of a cluster. It keeps running while a test blocks, and after a test's runtime ends.

use std::io;

use tokio::runtime::{Builder, Handle, Runtime};

use crate::error::TestError;

/// Stops when it is dropped.
#[derive(Debug)]
pub(crate) struct Thread {
    runtime: Option<Runtime>,
    pub(crate) tokio: Handle,
}

impl Thread {
    pub(crate) fn start() -> io::Result<Thread> {
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(1).thread_name("beamlink-cluster");
        let runtime = builder.enable_all().build()?;
        Ok(Thread {
            tokio: runtime.handle().clone(),
            runtime: Some(runtime),
        })
    }
}

impl Drop for Thread {
    fn drop(&mut self) {
        // Shut the runtime down in the background. The cluster is usually dropped in async code,
        // where Tokio panics if a runtime is simply dropped.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Runs `future`, and the tasks that it spawns, on a cluster's thread.
pub(crate) async fn run<T: Send + 'static, E: Into<beamlink_node::Error> + Send + 'static>(
    tokio: &Handle,
    future: impl Future<Output = Result<T, E>> + Send + 'static,
) -> Result<T, TestError> {
    let joined = tokio.spawn(future).await.map_err(io::Error::from);
    joined.map_err(TestError::node)?.map_err(TestError::node)
}
