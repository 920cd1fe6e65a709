//! Rust counterparts of modules in OTP, Erlang's standard library.
//!
//! Use [`erpc`] to call functions on other nodes, [`gen_server`] to write and call servers, and
//! [`supervisor`] to restart them. [`pg`], [`pubsub`] and [`registry`] reach processes across the
//! cluster.
//!
//! This module also provides the system processes that a BEAM expects on every node of its cluster.
//! They run on the [runtime](crate::runtime), which handles the remaining signals as a BEAM does.
//! It answers a monitor of an unknown name or a link to an unknown pid with `noproc`, and
//! acknowledges unlink requests. It drops messages to unregistered names without decoding them,
//! such as those to `aten_sink`, `Elixir.Swarm.Tracker` or a `pg` scope that was not started.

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
#[doc(hidden)]
pub mod io_device;
#[doc(hidden)]
pub mod io_request;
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

/// Starts the system processes that a BEAM expects, and allows peers to call `functions`.
///
/// The processes are `net_kernel`, `rex`, `user`, `logger_proxy` and `global_name_server`. A
/// [`Node`](crate::Node) starts them automatically.
///
/// # Errors
/// Fails if one of these names is already registered.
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

/// The `tracing` target of the spans for RPCs, which have the level `DEBUG`.
///
/// An outgoing call has a span named `rpc.client`, and an incoming call one named `rpc.server`.
/// Their fields follow OpenTelemetry's RPC conventions, and contain no arguments or results.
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
