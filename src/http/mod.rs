//! The HTTP server of a node: health, metrics, and a page that shows the cluster.
//!
//! It runs in a thread of its own, so that clients cannot delay the ticks and answers of the node. It is read-only, and no
//! answer contains a secret.

mod backup;
mod cluster;
mod cluster_metrics;
mod cluster_view;
mod exposition;
mod health;
mod history;
mod known_stores;
mod live;
mod losses;
mod members;
mod metrics;
mod own_host;
mod page;
mod past;
mod poll;
mod server;
mod short;
mod slots;
mod verdict;

use std::time::Duration;

use beamlink::eventstore::BackupDirectory;
use beamlink::node::Observer;
use rustix::process::{Resource, getrlimit};

pub(crate) use cluster_view::{ClusterView, Edge, Node, State};
#[cfg(feature = "otel")]
pub(crate) use exposition::{Kind, Metric, Value};
pub(crate) use history::{Entry, EntryKind};
pub(crate) use losses::export_losses;
#[cfg(feature = "otel")]
pub(crate) use metrics::read as read_metrics;
pub(crate) use server::HttpServer;
pub(crate) use short::shorten;

/// Limits for clients.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    /// Connections at a time. One more ends the connection that has made no progress for longest.
    pub(crate) connections: usize,
    /// The time for a whole request head. It begins with the connection, or with the last answer.
    pub(crate) request: Duration,
    /// The time in which the client must take some bytes of an answer.
    pub(crate) stalled: Duration,
    /// The highest number of bytes in a request head.
    pub(crate) head: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        // Let HTTP clients use at most an eighth of the file descriptors, because the connections
        // to peers and EPMD need descriptors too.
        let files = getrlimit(Resource::Nofile).current;
        let share = files.map_or(usize::MAX, |files| {
            usize::try_from(files / 8).unwrap_or(usize::MAX)
        });
        Limits {
            connections: share.min(256),
            request: Duration::from_secs(10),
            stalled: Duration::from_secs(10),
            head: 8 * 1024,
        }
    }
}

/// The node that the server shows.
#[derive(Debug, Clone)]
pub(crate) struct View {
    pub(crate) observer: Observer,
    /// The node is ready if so many peers are up.
    pub(crate) wanted: usize,
    /// The directory of `--backup`.
    pub(crate) backup: Option<BackupDirectory>,
    /// The flags that a command needs to reach the same nodes. They contain no secret.
    pub(crate) command_flags: String,
    /// Whether the cookie came from `--cookie`, which `command_flags` leaves out.
    pub(crate) has_cookie_flag: bool,
}
