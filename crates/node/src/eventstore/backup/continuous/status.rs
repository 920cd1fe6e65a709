//! Says how far the backup of a store is, and warns of what its user must do.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use beamlink_wire::shell::quoted;

use super::files::LOST;
use super::older::Lacking;
use crate::{NodeName, log};

/// The shortest time between two warnings of a backup that does not work. Its errors vary.
const BETWEEN_WARNINGS: Duration = Duration::from_secs(60);

/// The state of a store's continuous backup.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BackupStatus {
    /// The name of the store. It is empty while no store is selected or found.
    pub store: String,
    /// How long ago the backup last had all records of the store; `None` until the first copy is
    /// complete.
    pub age: Option<Duration>,
    /// The number of saved events that the store has lost; `None` if that is unknown.
    pub missing_events: Option<u64>,
    /// The files that have those events. [`Backup::restore`](crate::eventstore::Backup::restore)
    /// stores them again.
    pub lost_files: Vec<PathBuf>,
    /// The number of saved events that the store has overwritten, and does not have in a conflict
    /// stream; `None` if that is unknown. Writers that race each other cause this.
    pub overwritten_events: Option<u64>,
    /// A human-readable description of what keeps the backup from working now.
    pub error: Option<String>,
    /// The directory, the store, a node and the flags of a command, as shell words.
    #[doc(hidden)]
    pub arguments: String,
}

impl BackupStatus {
    /// Says what to do about the missing events, if there are any.
    #[doc(hidden)]
    pub fn loss_advice(&self) -> Option<String> {
        let named = |path: &PathBuf| {
            let mark = path.with_extension(LOST);
            let mark = mark.file_name().unwrap_or_default().display();
            format!("{} with its mark {mark}", path.display())
        };
        let files = Vec::from_iter(self.lost_files.iter().map(named)).join(", and ");
        (self.missing_events > Some(0)).then(|| {
            format!(
                "they are in {files}. Stop the writes, and run `beamlink events restore {}`. If \
                 the store was emptied on purpose, move those files away instead",
                self.arguments
            )
        })
    }

    /// Says what to do about the overwritten events, if there are any.
    #[doc(hidden)]
    pub fn overwrite_advice(&self) -> Option<String> {
        // Name no import after an erasure. It would let late events keep the names of their
        // streams.
        let command = match self.missing_events {
            Some(0) => format!("`beamlink events import {} --keep-both`", self.arguments),
            _ => "a restore".to_owned(),
        };
        (self.overwritten_events > Some(0))
            .then(|| format!("{command} stores them in conflict streams"))
    }
}

/// Returns [`BackupStatus::arguments`]. `flags` has a space before each word.
pub(super) fn command_arguments(
    directory: &Path,
    store: &str,
    node: Option<&NodeName>,
    flags: &str,
) -> String {
    let (directory, store) = (quoted(&directory.to_string_lossy()), quoted(store));
    let node = node.map(|node| format!(" --node {}", quoted(node.as_str())));
    format!(
        "{directory} --store {store}{}{flags}",
        node.unwrap_or_default()
    )
}

/// What the thread of a store has reported last.
#[derive(Debug)]
pub(super) struct Progress {
    pub(super) saved_at: Option<Instant>,
    lacking: Lacking,
    pub(super) arguments: String,
    error: Option<String>,
    /// The error that was logged last, and when. It is `None` while the backup works.
    warning: Option<(String, Instant)>,
}

impl Default for Progress {
    fn default() -> Progress {
        Progress {
            saved_at: None,
            lacking: Lacking::default(),
            arguments: String::new(),
            error: Some("no connected node has shown the store yet".to_owned()),
            warning: None,
        }
    }
}

impl Progress {
    pub(super) fn status(&self, store: &str) -> BackupStatus {
        BackupStatus {
            store: store.to_owned(),
            age: self.saved_at.map(|saved_at| saved_at.elapsed()),
            missing_events: self.lacking.missing,
            lost_files: self.lacking.files.clone(),
            overwritten_events: self.lacking.overwritten,
            error: self.error.clone(),
            arguments: self.arguments.clone(),
        }
    }

    /// Notes why the backup does not work, or that it works, and logs a change.
    pub(super) fn note_error(&mut self, store: &str, error: Option<String>) {
        match (&error, &self.warning) {
            (None, None) => {}
            (None, Some(_)) => {
                log!(info, "the backup of {store} works again");
                self.warning = None;
            }
            (Some(error), Some((last, at))) if error == last || at.elapsed() < BETWEEN_WARNINGS => {
            }
            (Some(error), _) => {
                log!(warn, "the backup of {store} waits: {error}");
                self.warning = Some((error.clone(), Instant::now()));
            }
        }
        self.error = error;
    }

    /// Notes what the store lacks, and warns when it begins to lack events.
    pub(super) fn note_lacking(&mut self, store: &str, lacking: Lacking) {
        let before = std::mem::replace(&mut self.lacking, lacking);
        let new = |now: Option<u64>, before: Option<u64>| now.filter(|_| before <= Some(0));
        let status = self.status(store);
        if let Some(count) = new(status.missing_events, before.missing)
            && let Some(advice) = status.loss_advice()
        {
            log!(
                warn,
                "{store} lacks {count} events that its backup has: {advice}"
            );
        }
        if let Some(count) = new(status.overwritten_events, before.overwritten)
            && let Some(advice) = status.overwrite_advice()
        {
            log!(
                warn,
                "{store} has overwritten {count} of the events that its backup has: {advice}"
            );
        }
    }
}
