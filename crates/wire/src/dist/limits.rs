//! How large frames and signals may be, and why a frame ends its connection.

use super::control::ControlError;
use crate::term::DecodeError;

/// A signal larger than this is sent in fragments, as `ERTS_DIST_FRAGMENT_SIZE` says.
pub const FRAGMENT_SIZE: usize = 64 * 1024;

/// What a peer may make us hold.
#[derive(Debug, Clone, Copy)]
pub struct FrameLimits {
    /// The longest frame, in bytes.
    pub frame: usize,
    /// All fragments of unfinished signals together, in bytes.
    pub fragments: usize,
    /// Unfinished signals.
    pub sequences: usize,
}

impl Default for FrameLimits {
    fn default() -> FrameLimits {
        FrameLimits {
            frame: 512 * 1024 * 1024,
            fragments: 1024 * 1024 * 1024,
            sequences: 4096,
        }
    }
}

/// Why a connection must end. `offset` counts from the begin of the frame's payload.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// Longer than we take.
    #[error("a frame of {0} bytes exceeds the size limit")]
    TooLong(usize),
    /// Not the form that was negotiated.
    #[error("a frame begins with {0:02x?}, which is not the form that was negotiated")]
    Form(Vec<u8>),
    /// The control message cannot be decoded.
    #[error("the control message cannot be decoded: {0}")]
    Term(#[from] DecodeError),
    /// The control message has no meaning.
    #[error(transparent)]
    Control(#[from] ControlError),
    /// The control message must be followed by a term, or must not.
    #[error("a control message has an unexpected payload, or lacks a required one")]
    Payload,
    /// A fragment that does not continue what came before.
    #[error("fragment {fragment} of sequence {sequence} is out of order, unknown or duplicated")]
    Fragment {
        /// The signal that it belongs to.
        sequence: u64,
        /// Its number, which counts down to 1.
        fragment: u64,
    },
    /// More unfinished signals than we hold.
    #[error("too many or too large fragmented signals are incomplete")]
    TooMuch,
}
