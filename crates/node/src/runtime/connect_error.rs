//! Why a visitor has no connection. The errors of calls contain it, so it lies below them.

use std::time::Duration;

use beamlink_wire::host::LocateError;
use beamlink_wire::via::ViaError;

use super::DialError;

/// An error returned by [`connect`](crate::connect).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// The name, the cookie or the certificates are missing, ambiguous or invalid.
    #[error("{0}")]
    Settings(String),
    /// No node runs on the host that `.` could mean, or whose cookie could be read. Contains the
    /// name of the host, and after a colon what runs there.
    #[error("{}", LocateError::NoNode(.0.clone()))]
    NoNode(String),
    /// The command given to [`Connect::via`](crate::node::Connect::via) failed.
    #[error(transparent)]
    Via(#[from] ViaError),
    /// The node could not be reached, or refused the connection.
    #[error(transparent)]
    Dial(#[from] DialError),
    /// The time limit of a call has passed while its visitor was reconnecting.
    #[error("no connection within {0:?}")]
    Timeout(Duration),
}
