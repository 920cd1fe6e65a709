//! The errors of an export and of an import.

use std::io;
use std::path::PathBuf;

use super::format::FormatError;
use crate::eventstore::error::StoreError;

/// Why an export or an import is not complete.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// A request to the store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The input is not a complete export, or a record is too large to be exported.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// The export cannot be written.
    #[error("cannot write the export: {0}")]
    Write(#[source] io::Error),
    /// The file to export to already exists.
    #[error("{} already exists", .0.display())]
    Exists(PathBuf),
    /// The existing file was not replaced, because it may contain events that the new export lacks
    /// and [`Backup::fail_on_loss`](super::Backup::fail_on_loss) is set.
    #[error("{} was not replaced: {reason}", .path.display())]
    Loss {
        /// The file, which is unchanged.
        path: PathBuf,
        /// A human-readable description of what could have been lost.
        reason: String,
    },
    /// A record that the store had is gone or has changed. The string names it.
    #[error(
        "{0} is missing from the store or has changed, probably because the store was reset in \
         the meantime; run `beamlink doctor`, then try again"
    )]
    Reset(String),
    /// Some events or snapshots in the export differ from those that the store has at the same
    /// versions. The import skipped these snapshots, and each such stream from its first difference
    /// on. It stored everything else.
    #[error(
        "the store differs from the export in {count} of its streams and snapshots, first in \
         {first}; these are not overwritten or continued, and all others are imported"
    )]
    Conflict {
        /// The number of streams and snapshots that differ.
        count: u64,
        /// A human-readable description of the first event or snapshot that differs.
        first: String,
    },
}
