//! `gen_server`: calls, casts and replies, from both sides (docs/PROTOCOL.md, 4.1; `lib/stdlib/src/gen.erl`,
//! `lib/stdlib/src/gen_server.erl`).

mod client;
mod message;
mod serve;
mod server;
mod service;
mod sys;
#[cfg(test)]
mod tests;
mod typed;

pub(crate) use client::labelled;
pub use client::{CallError, call, cast, multi_call};
pub(crate) use message::sent;
pub use message::{Call, Message};
pub use serve::start;
/// Another name of [`ReplyTo`]. It hides the trait `From` of the prelude where it is imported.
pub use server::ReplyTo as From;
pub use server::{Answer, Context, GenServer, Info, ReplyTo, ServerOptions, StartError};
pub(crate) use service::{Asked, answer_system, next, next_sized};
pub(crate) use sys::{Effect, System, asks_for_state, tell_state};
pub(crate) use typed::call_typed;
