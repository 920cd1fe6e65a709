//! The processes and functions that a BEAM expects on each node of its cluster, one file for each OTP module.
//!
//! These are processes on the [runtime](crate::runtime). What is not here is answered by the runtime itself:
//! monitors of absent names by `noproc`, links to absent pids by `noproc`, UNLINK_ID by its acknowledgement.
//! Messages to names that nobody registered (`aten_sink`, `pg` scopes that were not started, `Elixir.Swarm.Tracker`) are dropped
//! undecoded, as a BEAM does.

mod arguments;
pub(crate) mod blocking;
pub mod chardata;
pub(crate) mod direct;
mod erlang;
pub mod erpc;
pub mod eval;
mod functions;
pub mod gen_server;
mod global;
mod inbox;
#[doc(hidden)]
pub mod inspect;
pub mod job;
mod kept;
mod live_dashboard;
pub mod logger;
mod net_kernel;
mod observer_backend;
pub mod pg;
pub mod pubsub;
pub mod registry;
mod rpc;
mod services;
pub(crate) mod stream;
pub mod supervisor;
pub mod user;

use std::sync::Arc;

pub use arguments::{FromArguments, IntoArguments};
pub use blocking::Cancel;
pub(crate) use erlang::GUEST_LIMIT;
pub(crate) use functions::Failure;
pub use functions::{Functions, Raised};

use crate::runtime::{NameError, Runtime};
use services::Service;
pub(crate) use services::missing as missing_services;

/// Starts all of them on `runtime`; peers may call the functions of the table.
///
/// # Errors
/// When one of the names is registered already.
pub fn install(runtime: &Runtime, functions: &Functions) -> Result<(), NameError> {
    runtime.serve_spawns(Arc::new(erpc::Erpc(functions.clone())));
    let functions = functions.clone();
    Service::new("net_kernel", net_kernel::run).start(runtime)?;
    Service::new("rex", move |process| rpc::run(process, functions.clone())).start(runtime)?;
    Service::new("user", user::run).start(runtime)?;
    Service::new(logger::NAME, logger::run).start(runtime)?;
    Service::new("global_name_server", global::run)
        .unmonitored()
        .start(runtime)
}

/// The target of the spans (crate `tracing`, level DEBUG) of functions that are called: `rpc.client` of a peer's, `rpc.server` of
/// ours. Their fields are those of OpenTelemetry's conventions for rpc; no argument or value is among them.
pub const SPANS: &str = "beamlink::rpc";

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::Cookie;
    use crate::runtime::RuntimeSettings;

    /// A node without a cluster.
    pub(super) fn runtime() -> Runtime {
        let (runtime, _events) = Runtime::start(RuntimeSettings {
            name: "a@localhost".parse().unwrap(),
            cookie: Cookie::new("c"),
            creation: 7,
            hidden: false,
            net_ticktime: Duration::from_secs(4),
            setup_time: Duration::from_secs(7),
        });
        runtime
    }

    /// The parts of a node must not keep each other alive.
    #[tokio::test]
    async fn a_node_that_was_stopped_leaves_nothing_behind() {
        let runtime = runtime();
        install(&runtime, &Functions::default()).unwrap();
        assert_eq!(runtime.process_count(), 5);
        runtime.stop();
        let freed = async {
            while runtime.holders() > 1 {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(10), freed)
            .await
            .unwrap();
        assert_eq!(runtime.process_count(), 0);
    }
}
