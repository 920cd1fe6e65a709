//! The low-level Erlang distribution protocol: handshake, frames and control messages.
//!
//! A connection begins with a handshake between an [`Initiator`] and an [`Acceptor`]. The nodes
//! then exchange *signals*, such as messages, links and exits, in length-prefixed frames. A signal
//! consists of a [`Control`] message and an optional [`Payload`].
//!
//! This module does no I/O: it converts between bytes and events. `beamlink::runtime` owns the
//! sockets.

mod assembly;
mod control;
mod flags;
mod frame;
mod handshake;
mod limits;
mod liveness;
#[cfg(test)]
mod tests;
mod towards;

pub use control::{Control, ControlError, Spawn, Spawned, Target};
pub use flags::Flags;
#[doc(hidden)]
pub use frame::fragments_of;
pub use frame::{
    Frame, FrameDecoder, Framing, Payload, TICK, encode_frame, encode_in_pieces, fragments,
};
pub use handshake::{
    AcceptProgress, Acceptor, Connected, Decision, HandshakeError, Hello, InitiateProgress,
    Initiator, Local, Stage,
};
pub use limits::{FRAGMENT_SIZE, FrameError, FrameLimits};
pub use liveness::{Liveness, LivenessClock};
#[doc(hidden)]
pub use towards::Outgoing;
