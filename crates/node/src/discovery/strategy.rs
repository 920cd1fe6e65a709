//! The trait that all strategies implement.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use super::Reporter;

/// A way to find the nodes of a cluster. See the [module](super) for an example.
///
/// The implementing type holds the strategy's settings. The node runs the strategy once when it
/// starts, and cancels it when it stops.
pub trait Strategy: Send + 'static {
    /// Returns a short description of the strategy for logs, such as `dns app.internal`.
    fn name(&self) -> String;

    /// Looks for nodes and reports them. The future is dropped when the node stops. If it completes
    /// earlier, the nodes that it has listed stay listed.
    fn run(self, reporter: Reporter) -> impl Future<Output = ()> + Send;
}

/// A strategy that runs.
pub(crate) type Running = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A strategy that is ready to be started, whatever its type.
pub struct Prepared {
    pub(crate) name: String,
    start: Box<dyn FnOnce(Reporter) -> Running + Send>,
}

impl Prepared {
    pub(crate) fn new(strategy: impl Strategy) -> Prepared {
        Prepared {
            name: strategy.name(),
            start: Box::new(|reporter| Box::pin(strategy.run(reporter))),
        }
    }

    pub(crate) fn start(self, reporter: Reporter) -> Running {
        (self.start)(reporter)
    }
}

/// A strategy among the settings of a node, from which any number of nodes can be started.
#[derive(Clone)]
#[doc(hidden)]
pub struct Wanted(Arc<dyn Fn() -> Prepared + Send + Sync>);

impl Wanted {
    pub fn new(strategy: impl Strategy + Clone + Sync) -> Wanted {
        Wanted(Arc::new(move || Prepared::new(strategy.clone())))
    }

    pub(crate) fn prepare(&self) -> Prepared {
        (self.0)()
    }
}

impl fmt::Debug for Wanted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.prepare().name)
    }
}
