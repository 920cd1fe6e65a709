//! Clients and servers that are compatible with Elixir's `GenServer` and Erlang's `gen_server`.
//!
//! A GenServer is a process that owns some state and handles one request at a time. A *call* waits
//! for a reply, and a *cast* does not. Implement [`GenServer`] to write a server, and use
//! [`Node::call_server`](crate::Node::call_server) to call one.
//!
//! The protocol is described in section 4.1 of `docs/PROTOCOL.md`, and implemented in OTP's
//! `lib/stdlib/src/gen.erl` and `gen_server.erl`.

mod client;
mod from_fn;
mod message;
mod serve;
mod server;
mod service;
mod sys;
#[cfg(test)]
mod tests;
mod typed;

pub use client::{CallError, call, cast, multi_call};
pub(crate) use client::{GenCast, labelled};
pub use from_fn::from_fn;
pub(crate) use message::sent;
pub use message::{Call, Message};
pub use serve::start;
pub use server::{Answer, Context, GenServer, Info, ReplyTo, ServerOptions, StartError};
pub(crate) use service::{Asked, answer_system, next, next_sized};
pub(crate) use sys::{Effect, System, asks_for_state, tell_state};
pub(crate) use typed::call_typed;
