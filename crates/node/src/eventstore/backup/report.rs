//! What a restore and a comparison tell their caller.

use std::fmt;
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::NodeName;
use crate::cluster::exesdb::FIX;
use crate::cluster::exesdb::store::listed;
use crate::eventstore::records::utf8;
use crate::term::Term;

/// What [`Backup::restore`](crate::eventstore::Backup::restore) has done, or would do.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RestorePlan {
    /// The number of saved events that get their places in their own streams.
    pub restored_events: u64,
    /// The number of saved events that go to conflict streams instead.
    pub set_aside_events: u64,
    /// The number of stored events that leave their streams for conflict streams.
    pub moved_events: u64,
    /// The number of saved snapshots that are stored, under any name.
    pub restored_snapshots: u64,
    /// The number of stored snapshots that follow their events to a conflict stream.
    pub moved_snapshots: u64,
    /// Each history that loses the name of its stream, sorted by stream. If there is one, the
    /// restore needs [`Backup::replace`](crate::eventstore::Backup::replace).
    pub conflicts: Vec<StreamConflict>,
    /// The streams that get events in a conflict stream, sorted. Their projections must be rebuilt,
    /// and so must each projection of all streams.
    pub rebuild: Vec<String>,
    /// The other saved streams that have a conflict stream, sorted. An interrupted restore may have
    /// changed them, and then their projections must be rebuilt, too.
    pub earlier_conflicts: Vec<String>,
    /// The streams in which the restore has found a gap, sorted: the store lacks a version before
    /// their last one. The restore leaves out these streams and their conflict streams, and fails
    /// with [`Gap`](crate::eventstore::BackupError::Gap) at its end.
    pub gaps: Vec<String>,
}

/// Two histories of one stream that differ.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamConflict {
    /// The name of the stream.
    pub stream: String,
    /// The history that gets or keeps the name.
    pub winner: History,
    /// The history whose other events go to a conflict stream.
    pub loser: History,
    /// Whether the loser would have won, but would replace more than one Raft command may hold:
    /// 1,000 events or 8 MiB.
    pub is_too_large: bool,
}

/// The events that the store or a file has in one stream.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct History {
    /// The file that has them; `None` for the store.
    pub file: Option<PathBuf>,
    /// The number of events.
    pub length: u64,
    /// When the first event was created that the other history does not have in that place.
    pub first_time: Option<SystemTime>,
}

/// What a restore begins to do. Its `Display` is a message for the user.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum RestoreStage {
    /// These nodes are protected from ExESDB's defect, until they restart.
    Protected(Vec<NodeName>),
    /// The restore waits. The string is a human-readable reason.
    Waiting(String),
    /// It reads the store, to plan or to check its result.
    Comparing,
    /// It writes to the store.
    Writing,
}

impl fmt::Display for RestoreStage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RestoreStage::Protected(nodes) => write!(
                f,
                "protected {} from ExESDB's defect, by setting :phoenix_pubsub, :name. That lasts \
                 after this command, until the node restarts; the lasting fix is {FIX}",
                listed(nodes)
            ),
            RestoreStage::Waiting(reason) => write!(f, "waiting: {reason}"),
            RestoreStage::Comparing => f.write_str("comparing the store with the files"),
            RestoreStage::Writing => f.write_str("writing to the store"),
        }
    }
}

/// The result of [`Backup::compare`](crate::eventstore::Backup::compare).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Compared {
    /// The number of the file's events and snapshots that the store lacks.
    pub missing: u64,
    /// The streams of those records, sorted.
    pub streams: Vec<String>,
    /// When the newest event of the file was created.
    pub newest: Option<SystemTime>,
}

/// Returns the name of a stream for people. A name that is not a string is written as in Elixir.
pub(super) fn shown(stream: &Term) -> String {
    utf8(stream).map_or_else(|| stream.to_elixir().to_string(), str::to_owned)
}

/// Converts microseconds since 1970.
pub(super) fn time(micros: i64) -> Option<SystemTime> {
    UNIX_EPOCH.checked_add(Duration::from_micros(micros.try_into().ok()?))
}
