//! A low-level client and server for the Erlang Port Mapper Daemon (EPMD), which maps the node
//! names of a host to ports.
//!
//! [`lookup`], [`names`] and [`register`] send requests to EPMD. [`EpmdServer`] implements EPMD for
//! hosts without Erlang. [`EpmdKeeper`] keeps a node registered, even if EPMD restarts. Each
//! registration gets a *creation*, a number that distinguishes runs of a node with the same name.
//!
//! The [protocol](https://www.erlang.org/doc/apps/erts/erl_dist_protocol.html#epmd-protocol) is
//! described in the ERTS User's Guide. The behaviour follows OTP's `erts/epmd/src/epmd_srv.c` and
//! `lib/kernel/src/erl_epmd.erl`.

mod client;
mod codec;
mod keeper;
mod registry;
mod reply;
mod server;
mod service;
mod slots;

pub use client::{
    AskError, LookupError, RegisterError, Registration, TIME_LIMIT, lookup, names, register,
};
pub use codec::{
    CodecError, CodecFault, MAX_EXTRA, MAX_NAME, MAX_REQUEST, NodeEntry, NodeType, Request,
};
pub use keeper::{EpmdError, EpmdKeeper, EpmdMode, EpmdSettings, EpmdState, UnknownMode};
pub use registry::{NameInUse, Registry};
pub use reply::{AliveReply, NamesReply, PortReply};
pub use server::{EpmdServer, ServeError, ServerSettings};
pub use service::{Answer, Asker, Refusal, answer};

/// The port that EPMD listens on unless `ERL_EPMD_PORT` says otherwise.
pub const DEFAULT_PORT: u16 = 4369;
