//! Why a node did not start.

use std::net::SocketAddr;
use std::path::PathBuf;

use super::parent_error::ParentError;
use crate::epmd::EpmdError;
use crate::gossip::GossipError;
use crate::{NodeName, NodeNameError};

/// Why a node did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The name is not a valid node name.
    #[error(transparent)]
    Name(#[from] NodeNameError),
    /// A setting cannot be used, such as a variable or a file of
    /// [`Node::from_env_file`](super::Node::from_env_file).
    #[error("{0}")]
    Settings(String),
    /// No cookie was given.
    #[error("no cookie was given: use the cluster's cookie (RELEASE_COOKIE)")]
    NoCookie,
    /// The node cannot listen on the port for connections from peers.
    #[error("cannot listen for peers on {address}: {error}; choose another --dist-port")]
    Listen {
        /// The address that the node tried to bind.
        address: SocketAddr,
        /// The underlying I/O error.
        error: std::io::Error,
    },
    /// The node's name could not be registered with EPMD.
    #[error(transparent)]
    Epmd(#[from] EpmdError),
    /// Another node already has this name, at an address to which the name's host resolves.
    #[error("name taken: {name} runs at {address}, which is not this node; choose another --name")]
    NameElsewhere {
        /// The name that is already in use.
        name: NodeName,
        /// The address on which the other node listens.
        address: SocketAddr,
    },
    /// The gossip socket cannot be opened.
    #[error(transparent)]
    Gossip(#[from] GossipError),
    /// The directory that keeps the node's state between runs cannot be used.
    #[error("{}: {error}; give another --state-dir, or none", folder.display())]
    StateFolder {
        /// The path of the directory.
        folder: PathBuf,
        /// The underlying I/O error.
        error: std::io::Error,
    },
    /// The TLS settings have no certificate. The node needs one to accept connections.
    #[error(
        "TLS needs a certificate, because other nodes dial this one: give --tls-cert and --tls-key"
    )]
    NoCertificate,
    /// EPMD is turned off and no fixed port is set, so peers could not find this node's port.
    #[error("without EPMD the port must be fixed: give --dist-port")]
    NoPort,
    /// A supervised node did not reach its parent.
    #[error(transparent)]
    Parent(#[from] ParentError),
}
