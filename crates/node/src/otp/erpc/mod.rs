//! Remote procedure calls (RPCs), compatible with Erlang's `erpc` module.
//!
//! An RPC runs a function in a new process on a peer, and returns its result. Most programs begin
//! with [`Node::apply`](crate::Node::apply). The protocol is described in
//! section 4.2 of `docs/PROTOCOL.md`, and implemented in OTP's `lib/kernel/src/erpc.erl`.

mod client;
mod execute;
pub(in crate::otp) mod guarded;
pub(crate) mod nodes;
mod peer_leader;
mod request;
mod rex;
mod script;
mod server;
mod uptime;

pub(in crate::otp) use client::reconnect;
pub use client::{Rpc, call, cast, multicall};
pub(in crate::otp) use execute::raised;
pub(in crate::otp) use guarded::{is_brief, parts};
pub(crate) use peer_leader::SharedLeader;
#[doc(hidden)]
pub use request::missing_prefix;
pub use request::{Request, RpcError};
#[doc(hidden)]
pub use script::{Callbacks, Script};
pub(crate) use server::Erpc;
pub use uptime::uptime;
pub(crate) use uptime::uptime_via;
