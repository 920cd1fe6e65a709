//! `erpc`: functions on peers, and what a peer reaches when it spawns something here (docs/PROTOCOL.md, 4.2;
//! `lib/kernel/src/erpc.erl`).

mod client;
mod execute;
pub(in crate::otp) mod guarded;
pub(crate) mod nodes;
mod request;
mod rex;
mod script;
mod server;
mod uptime;

pub use client::{Rpc, call, cast, multicall};
pub(in crate::otp) use execute::raised;
pub(in crate::otp) use guarded::{is_brief, parts};
pub use request::{Request, RpcError};
#[doc(hidden)]
pub use script::Script;
pub(crate) use server::Erpc;
pub use uptime::uptime;
