//! What can fail between a supervised program and the node that started it.

use std::io;

use crate::NodeName;
use crate::runtime::DialError;
use crate::term::{ExitReason, Term};

/// An error of a [supervised](super::NodeBuilder::from_stdin) program. Its *parent* is the Elixir
/// node that started it. The error messages never contain the cookie.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ParentError {
    /// Stdin is a terminal, or does not begin with a complete start packet, in which the parent
    /// sends the program's settings.
    #[error(
        "no settings on stdin: let Beamlink.Server start this program from an Elixir supervisor"
    )]
    NoSettings,
    /// The start packet has a version that this library does not know.
    #[error(
        "the settings on stdin have the unknown version {0}: use the same release of beamlink in mix.exs and Cargo.toml"
    )]
    Version(u8),
    /// A part of the start packet is not valid. The string names that part.
    #[error(
        "the settings on stdin are not valid ({0}): check the options of Beamlink.Server, and use \
         the same release of beamlink in mix.exs and Cargo.toml"
    )]
    Invalid(String),
    /// The parent uses TLS, and this program was built without it.
    #[error("the parent node uses TLS: build this program with beamlink's `tls` feature")]
    NoTls,
    /// The TLS options of the parent, or their files, cannot be used.
    #[cfg(feature = "tls")]
    #[error("cannot use the TLS options of the parent node: {0}")]
    Tls(Box<crate::tls::TlsFileError>),
    /// Reading stdin or installing the SIGTERM handler failed.
    #[error("cannot watch stdin and SIGTERM: {0}")]
    Io(io::Error),
    /// Connecting to the parent failed.
    #[error("cannot connect to the parent node: {0}")]
    Dial(Box<DialError>),
    /// Stdin was closed before the node had connected to its parent.
    #[error("stdin was closed before {0} was connected: the parent must keep it open")]
    Abandoned(NodeName),
    /// The connection to the parent was lost. The program should exit, so that its supervisor can
    /// restart it.
    #[error("lost the connection to the parent node {0}")]
    Lost(NodeName),
    /// A top-level server or supervisor crashed. This applies to those that have no parent process
    /// and were started before the program reported that it was ready. The program should exit, so
    /// that its supervisor can restart it.
    #[error("the program exits because its process {name} crashed: {}", ExitReason(.reason))]
    Crashed {
        /// The registered name of the process, or the name of its type if it is not registered.
        name: String,
        /// Its exit reason.
        reason: Term,
    },
    /// The node was not built with [`NodeBuilder::from_stdin`](super::NodeBuilder::from_stdin).
    #[error("this node has no parent: build it with NodeBuilder::from_stdin")]
    NotSupervised,
}
