//! The errors of an export, an import and a continuous backup.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::format::{Counts, FormatError};
use super::gaps;
use super::loss::Kept;
use super::report::RestorePlan;
use crate::NodeName;
use crate::eventstore::error::StoreError;

/// Why an export, an import, a restore or a continuous backup is not complete.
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
    /// Another side of the store has events that the export lacks, or may have some. The export of
    /// the larger side is complete, and its file is in place.
    #[error("the export may lack events: {reason}. {}", advice(.kept.as_ref(), *.is_starting))]
    #[non_exhaustive]
    OtherSide {
        /// The number of exported streams, events and snapshots.
        counts: Counts,
        /// The file that was at the path before, if it was kept.
        kept: Option<Kept>,
        /// A human-readable description of the nodes that may have other events.
        reason: String,
        /// Whether all those nodes have just started, so that they may soon join the store.
        is_starting: bool,
    },
    /// The exported replica has no leader, and its log has entries that it has not applied, or did
    /// not say whether it has. The file is in place, but lacks the events of those entries. See
    /// [`Backup::allow_incomplete`](super::Backup::allow_incomplete).
    #[error(
        "the export may lack events: the replica on {node} has no leader, and has not applied its \
         whole log. Keep the export{}, stop no node, and run `beamlink doctor`",
        old_file(.kept.as_ref())
    )]
    #[non_exhaustive]
    Unapplied {
        /// The number of exported streams, events and snapshots.
        counts: Counts,
        /// The file that was at the path before, if it was kept.
        kept: Option<Kept>,
        /// The node of the replica.
        node: NodeName,
    },
    /// A record that the store had is gone or has changed. The string names the record.
    #[error(
        "{0} is missing from the store or has changed, probably because the store was reset in \
         the meantime; run `beamlink doctor`, then try again"
    )]
    Reset(String),
    /// Some events or snapshots in the export differ from those that the store has at the same
    /// versions, or the store or the export has a gap before them. The import skipped these
    /// snapshots, and each such stream from its first difference on. It stored everything else.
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
    /// A restore has waited in vain, and has changed no record.
    #[error("nothing was restored after {} s of waiting: {reason}", .waited.as_secs())]
    #[non_exhaustive]
    NotReady {
        /// The limit of [`Backup::wait`](super::Backup::wait).
        waited: Duration,
        /// A human-readable description of the last reason to wait.
        reason: String,
    },
    /// A restore has changed no record, because a history would lose the name of its stream, or the
    /// store has events that no file has. Check this plan, and repeat the restore with
    /// [`Backup::replace`](super::Backup::replace).
    #[error(
        "nothing was restored, because {}; check the plan, and repeat the restore with \
         `replace(true)`",
        doubt(.0)
    )]
    NeedsReplace(Box<RestorePlan>),
    /// The store still lacks saved records, because it has changed meanwhile. Nothing is lost.
    #[error(
        "the store still lacks {left} of the saved records, because it was written or reset \
         meanwhile; stop all writes, and keep them off until you have repeated the same command"
    )]
    #[non_exhaustive]
    Unfinished {
        /// The number of those events and snapshots.
        left: u64,
        /// What was planned. Any part of it may have been done.
        plan: Box<RestorePlan>,
    },
    /// A restore or an import has done all that this plan says, but has left out the streams in its
    /// [`gaps`](RestorePlan::gaps).
    #[error("streams with a gap were not restored: {:?}. {}", .0.gaps, gaps::ADVICE)]
    Gap(Box<RestorePlan>),
    /// A restore or an import has done all that this plan says, but has left out its
    /// [`half_replaced`](RestorePlan::half_replaced) streams.
    #[error(
        "streams that an interrupted restore has half replaced were not restored: {:?}. Keep the \
         writes off, and see \"An interrupted restore\" in docs/BACKUP.md",
        .0.half_replaced
    )]
    HalfReplaced(Box<RestorePlan>),
    /// A restore or a comparison was given no path.
    #[error("no path was given; name an export, or the directory of a continuous backup")]
    NoPaths,
    /// A setting of the [`Backup`](super::Backup) is not at its default, and the operation would
    /// ignore it. Nothing was done.
    #[error("`{operation}` would ignore the setting `{setting}`; remove that setting")]
    #[non_exhaustive]
    UnusedSetting {
        /// The name of the method that has failed.
        operation: &'static str,
        /// The name of the method that has changed the setting.
        setting: &'static str,
    },
    /// A directory or a file of a continuous backup cannot be read or written.
    #[error("cannot use {}: {source}", .path.display())]
    Directory {
        /// The directory or the file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// Another continuous backup holds this directory.
    #[error("another backup uses {}; stop it, or choose another directory", .0.display())]
    Locked(PathBuf),
    /// This directory of a store does not exist, or its files have no records.
    #[error("{} has no saved events; check the directory and the store's name", .0.display())]
    NoFiles(PathBuf),
    /// A file of a restore, or in the directory of a continuous backup, is damaged or unreadable.
    #[error("{}: {source}", .path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        source: FormatError,
    },
}

impl BackupError {
    /// Returns a function that names `path` in an error of the operating system.
    pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> BackupError + '_ {
        |source| BackupError::Directory {
            path: path.to_owned(),
            source,
        }
    }
}

/// Says why `plan` needs the caller's consent.
fn doubt(plan: &RestorePlan) -> String {
    const NAMED: usize = 10;
    let mut streams = Vec::from_iter(plan.conflicts.iter().map(|conflict| &conflict.stream));
    streams.dedup();
    let others = streams.split_off(NAMED.min(streams.len())).len();
    let histories = format!("the store and the files have different histories of {streams:?}");
    match (streams.len(), others) {
        (0, _) => "the store has events that no file has".to_owned(),
        (_, 0) => histories,
        (_, others) => format!("{histories} and {others} more"),
    }
}

/// Returns the words that add a `kept` file to the advice to keep an export.
fn old_file(kept: Option<&Kept>) -> String {
    let old = kept.map(|Kept { path, reason }| {
        format!(
            ", and the old file, which is now {} ({reason})",
            path.display()
        )
    });
    old.unwrap_or_default()
}

/// Says what to do after [`BackupError::OtherSide`].
fn advice(kept: Option<&Kept>, is_starting: bool) -> String {
    let next = match is_starting {
        true => {
            "Stop no node. Stop the writes as section 6 of docs/EXESDB.md says, wait 30 s, and \
             repeat the export"
        }
        false => "Stop no node, and run `beamlink doctor`, whose commands save every side",
    };
    let old = old_file(kept);
    format!("The export of this side is complete: keep it{old}. {next}")
}
