//! How large frames and signals may be, and why a frame ends its connection.

use super::control::ControlError;
use crate::term::DecodeError;

/// The size in bytes above which a signal is fragmented. It equals OTP's `ERTS_DIST_FRAGMENT_SIZE`.
pub const FRAGMENT_SIZE: usize = 64 * 1024;

/// Limits on the data that is buffered for one peer.
#[derive(Debug, Clone, Copy)]
pub struct FrameLimits {
    /// The maximum length of a frame, in bytes. Defaults to 512 MiB.
    pub frame: usize,
    /// The maximum total size of incomplete fragmented signals, in bytes. Defaults to 1 GiB.
    pub fragments: usize,
    /// The maximum number of incomplete fragmented signals. Defaults to 4,096.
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

/// An error in a received frame, after which the connection must be closed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The frame exceeds [`FrameLimits::frame`]. Contains its length in bytes.
    #[error("a frame of {0} bytes exceeds the size limit")]
    TooLong(usize),
    /// The frame does not have the negotiated format. Contains its first bytes.
    #[error("a frame begins with {0:02x?}, which is not the form that was negotiated")]
    Form(Vec<u8>),
    /// The control message cannot be decoded. The error's `offset` excludes the frame's header.
    #[error("the control message cannot be decoded: {0}")]
    Term(#[from] DecodeError),
    /// The term is not a valid control message.
    #[error(transparent)]
    Control(#[from] ControlError),
    /// The control message lacks a required payload, or has an unexpected one.
    #[error("a control message has an unexpected payload, or lacks a required one")]
    Payload,
    /// A fragment is out of order, is a duplicate, or belongs to an unknown signal.
    #[error("fragment {fragment} of sequence {sequence} is out of order, unknown or duplicated")]
    Fragment {
        /// The sequence ID of the fragmented signal.
        sequence: u64,
        /// The fragment's number. Fragments count down to 1.
        fragment: u64,
    },
    /// The incomplete signals exceed [`FrameLimits::fragments`] or [`FrameLimits::sequences`].
    #[error("too many or too large fragmented signals are incomplete")]
    TooMuch,
}
