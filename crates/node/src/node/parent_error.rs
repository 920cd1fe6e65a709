//! What can fail between a supervised program and the node that started it.

use std::io;

use crate::NodeName;
use crate::runtime::DialError;
use crate::term::{ExitReason, Term};

/// Why a [supervised](super::NodeBuilder::from_stdin) program cannot work for its parent. No message contains the cookie.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ParentError {
    /// Stdin is a terminal, or does not begin with a whole start packet.
    #[error(
        "no settings on stdin: let Beamlink.Server start this program from an Elixir supervisor"
    )]
    NoSettings,
    /// The start packet has a version that this library does not know.
    #[error(
        "the settings on stdin have the unknown version {0}: use the same release of beamlink in mix.exs and Cargo.toml"
    )]
    Version(u8),
    /// A part of the start packet is not valid. The text names that part.
    #[error("the settings on stdin are not valid ({0}): check the options of Beamlink.Server")]
    Invalid(String),
    /// The parent uses TLS, and this program was built without it.
    #[error("the parent node uses TLS: build this program with beamlink's `tls` feature")]
    NoTls,
    /// The TLS options of the parent, or their files, cannot be used.
    #[cfg(feature = "tls")]
    #[error("cannot use the TLS options of the parent node: {0}")]
    Tls(Box<crate::tls::TlsFileError>),
    /// The system did not let the program read stdin or catch SIGTERM.
    #[error("cannot watch stdin and SIGTERM: {0}")]
    Io(io::Error),
    /// No connection to the parent was made.
    #[error("cannot connect to the parent node: {0}")]
    Dial(Box<DialError>),
    /// Stdin ended before the node was connected.
    #[error("stdin was closed before {0} was connected: the parent must keep it open")]
    Abandoned(NodeName),
    /// The connection to the parent ended. The program should end, so that its supervisor can start it again.
    #[error("lost the connection to the parent node {0}")]
    Lost(NodeName),
    /// A server or supervisor that has no parent, and was started before the program was ready,
    /// has crashed. The program should exit, so that its supervisor can start it again.
    #[error("the program exits because its process {name} crashed: {}", ExitReason(.reason))]
    Crashed {
        /// Its registered name, or else its type.
        name: String,
        /// Its exit reason.
        reason: Term,
    },
    /// The node was not described by [`NodeBuilder::from_stdin`](super::NodeBuilder::from_stdin).
    #[error("this node has no parent: build it with NodeBuilder::from_stdin")]
    NotSupervised,
}
