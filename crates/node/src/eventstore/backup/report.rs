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
    /// The number of streams that the store does not have yet, apart from conflict streams.
    pub new_streams: u64,
    /// The number of stored streams that keep all their events, and get further ones.
    pub extended_streams: u64,
    /// The number of stored events that no file has. If there is one, the files may be those of
    /// another store, so the restore needs [`Backup::replace`](crate::eventstore::Backup::replace).
    pub unsaved_events: u64,
    /// The number of saved snapshots that are stored.
    pub restored_snapshots: u64,
    /// The number of saved snapshots that are left out, because they may describe another history,
    /// or the store has others in their places.
    pub omitted_snapshots: u64,
    /// The number of stored snapshots that are deleted, because events of their streams are
    /// replaced.
    pub deleted_snapshots: u64,
    /// Each history that loses the name of its stream, sorted by stream. If there is one, the
    /// restore needs [`Backup::replace`](crate::eventstore::Backup::replace).
    pub conflicts: Vec<StreamConflict>,
    /// The streams that get events in a conflict stream, sorted. Their projections must be rebuilt,
    /// and so must each projection of all streams.
    pub rebuild: Vec<String>,
    /// The other saved streams that have a conflict stream, sorted. An interrupted restore may have
    /// changed them, and then their projections must be rebuilt, too.
    pub earlier_conflicts: Vec<String>,
    /// The stored streams that have a gap, sorted: they lack a version before their last one. The
    /// restore leaves out these streams and their conflict streams, and fails with
    /// [`Gap`](crate::eventstore::BackupError::Gap) at its end.
    pub gaps: Vec<String>,
    /// The stored streams that an interrupted restore has half replaced, and that no saved history
    /// can finish, sorted. The restore leaves them out in the same way, and fails with
    /// [`HalfReplaced`](crate::eventstore::BackupError::HalfReplaced).
    pub half_replaced: Vec<String>,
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
    /// Why the loser cannot win, if it would otherwise.
    pub exclusion: Option<Exclusion>,
}

/// Why a history cannot get the name of its stream, whatever its length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Exclusion {
    /// An earlier restore or import has put some of its events into a conflict stream.
    SetAside,
    /// An interrupted restore has begun to replace its events.
    HalfReplaced,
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

/// The result of [`Backup::compare`](crate::eventstore::Backup::compare) and
/// [`compare_paths`](crate::eventstore::Backup::compare_paths).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Compared {
    /// The number of saved events that the store lacks, and of snapshots that a restore would
    /// create. It is the sum for all files.
    pub missing: u64,
    /// The streams of those records, sorted.
    pub streams: Vec<String>,
    /// When the newest saved event was created.
    pub newest: Option<SystemTime>,
    /// The number of further events that only a continuous backup has, because the store has
    /// overwritten them. [`keep_both`](crate::eventstore::Backup::keep_both) imports them.
    pub overwritten: u64,
    /// The number of saved snapshots that the store lacks, but that do not count as missing. A
    /// restore would leave them out, or only a continuous backup's file without a mark has them.
    pub omitted_snapshots: u64,
    /// The stored streams that have a gap, as in [`RestorePlan::gaps`].
    pub gaps: Vec<String>,
    /// The stored streams that no restore can finish, as in [`RestorePlan::half_replaced`].
    pub half_replaced: Vec<String>,
    /// The result for each file.
    pub files: Vec<ComparedFile>,
}

impl Compared {
    /// Returns whether `beamlink events compare` would succeed: nothing is missing, and no stream
    /// has a gap or is half replaced.
    pub fn is_intact(&self) -> bool {
        self.missing == 0 && self.gaps.is_empty() && self.half_replaced.is_empty()
    }
}

/// One file's part of [`Compared`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ComparedFile {
    /// The path of the file. It is empty if the caller has opened the file.
    pub path: PathBuf,
    /// The number of its events and snapshots that are missing.
    pub missing: u64,
    /// When its newest event was created.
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
