//! `erpc`: functions on peers, and what a peer reaches when it spawns something here (docs/PROTOCOL.md, 4.2;
//! `lib/kernel/src/erpc.erl`).

mod attended;
mod client;
mod execute;
mod request;
mod rex;
mod server;
mod uptime;

pub(super) use attended::forms;
pub(in crate::otp) use attended::{is_brief, parts};
pub use client::{Rpc, call, cast, multicall};
pub(in crate::otp) use execute::raised;
pub use request::{Request, RpcError};
pub(crate) use server::Erpc;
#[doc(hidden)]
pub use uptime::uptime;
