//! Exports a whole store, and imports it again. `docs/BACKUP.md` is the manual.

mod error;
mod export;
pub(super) mod format;
mod import;
mod loss;
mod requests;
mod target;
#[cfg(test)]
mod tests;

use std::fmt;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

use tokio::task::spawn_blocking;

pub use error::BackupError;
pub use format::{Counts, FormatError};
pub use import::Imported;
pub use target::Kept;

use super::fetch::Limit;
use super::store::Store;
use target::Target;

impl Store {
    /// Prepares an export or an import of all streams and snapshots.
    pub fn backup(&self) -> Backup<'_> {
        Backup {
            store: self,
            replace: false,
            fail_on_loss: false,
            progress: Box::new(|_, _| {}),
        }
    }

    fn limit(&self) -> Limit {
        Limit::of(&self.shared.locator.link)
    }
}

/// The result of [`Backup::save`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Saved {
    /// The size of the export.
    pub counts: Counts,
    /// The file that was at the path before, if it was kept.
    pub kept: Option<Kept>,
}

/// Exports or imports the exact records of a store. The time limit of the [`Store`] applies to each
/// request, not to the whole work.
///
/// ```no_run
/// # use beamlink::eventstore::Store;
/// # async fn example(old: Store, new: Store) -> Result<(), Box<dyn std::error::Error>> {
/// let counts = old.backup().export_file("reg_gh.events").await?;
/// println!("{} events in {} streams", counts.events, counts.streams);
///
/// let backup = new.backup().on_progress(|done, total| println!("{done} of {total:?}"));
/// let imported = backup.import_file(std::fs::File::open("reg_gh.events")?).await?;
/// println!("{} events were missing", imported.stored_events);
/// # Ok(())
/// # }
/// ```
#[must_use = "nothing is exported or imported yet"]
pub struct Backup<'a> {
    store: &'a Store,
    replace: bool,
    fail_on_loss: bool,
    progress: Box<dyn Fn(u64, Option<u64>) + Send + Sync + 'a>,
}

impl<'a> Backup<'a> {
    /// Lets [`Backup::save`] and [`Backup::export_file`] replace an existing file, once the new
    /// export is complete. The old file is [kept](Kept) under another name unless it is empty, or
    /// is an intact export whose events are all in the new one.
    pub fn replace(self, replace: bool) -> Backup<'a> {
        Backup { replace, ..self }
    }

    /// Fails with [`BackupError::Loss`] where [`Backup::replace`] would keep the old file under
    /// another name. The old file then stays in its place, and the new export is discarded.
    pub fn fail_on_loss(self, fail_on_loss: bool) -> Backup<'a> {
        Backup {
            fail_on_loss,
            ..self
        }
    }

    /// Calls `report` from time to time, with the number of events and snapshots that are done,
    /// and with their total if it is known.
    pub fn on_progress(self, report: impl Fn(u64, Option<u64>) + Send + Sync + 'a) -> Backup<'a> {
        let progress = Box::new(report);
        Backup { progress, ..self }
    }

    /// Writes the events and snapshots that the store has now to `output`, which may block.
    ///
    /// # Errors
    /// Fails if no leader answers in time, if the store is reset meanwhile, or if `output` fails.
    /// The output then has no end record, so an import does not take it for complete.
    pub async fn export(self, output: impl Write + Send + 'static) -> Result<Counts, BackupError> {
        let (_, counts) = export::export(self.store, output, &self.progress).await?;
        Ok(counts)
    }

    /// Exports to a file that only its owner can read. The file appears when it is complete and on
    /// the disk. An error, or dropping the future, leaves no partial file.
    ///
    /// ```no_run
    /// # use beamlink::eventstore::{BackupError, Store};
    /// # async fn example(store: Store) -> Result<(), BackupError> {
    /// let saved = store.backup().replace(true).save("reg_gh.events").await?;
    /// if let Some(kept) = saved.kept {
    ///     eprintln!("the old file is now {}: {}", kept.path.display(), kept.reason);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails as [`Backup::export`] does, and with [`BackupError::Exists`] or [`BackupError::Loss`].
    pub async fn save(self, path: impl AsRef<Path>) -> Result<Saved, BackupError> {
        let (target, file) = Target::create(path.as_ref(), self.replace)?;
        let (file, counts) = export::export(self.store, file, &self.progress).await?;
        let synced = spawn_blocking(move || file.sync_all()).await;
        let synced = synced.map_err(io::Error::from).flatten();
        synced.map_err(BackupError::Write)?;
        let kept = target
            .publish(self.store.limit(), self.fail_on_loss)
            .await?;
        Ok(Saved { counts, kept })
    }

    /// Does what [`Backup::save`] does, but logs a warning if it keeps the old file.
    ///
    /// # Errors
    /// Fails as [`Backup::save`] does.
    pub async fn export_file(self, path: impl AsRef<Path>) -> Result<Counts, BackupError> {
        let Saved { counts, kept } = self.save(path).await?;
        if let Some(Kept { path, reason }) = kept {
            crate::log!(warn, "kept the old file as {}: {reason}", path.display());
        }
        Ok(counts)
    }

    /// Stores the records of `input` that the store does not have, as they arrive. `input` may
    /// block. An import never overwrites a record and never leaves a gap in a stream, so repeating
    /// it after an interruption completes it.
    ///
    /// # Errors
    /// Returns [`BackupError::Format`] for incomplete or damaged input, after it has stored the
    /// intact records before that place. Returns [`BackupError::Conflict`] if the store has other
    /// records. Fails if no leader answers in time, or if the store is reset meanwhile.
    pub async fn import(self, input: impl Read + Send + 'static) -> Result<Imported, BackupError> {
        import::import(self.store, input, |done| (self.progress)(done, None)).await
    }

    /// Checks the whole of a regular file, and then imports it. Another kind of file, such as a
    /// pipe, is imported as it arrives.
    ///
    /// # Errors
    /// Fails as [`Backup::import`] does, but stores nothing of a regular file that is not intact.
    pub async fn import_file(self, file: File) -> Result<Imported, BackupError> {
        let limit = self.store.limit();
        let checked = spawn_blocking(move || import::check(file, limit)).await;
        let (file, counts) = checked.map_err(|error| FormatError::Read(error.into()))??;
        let total = counts.map(|counts| counts.records());
        import::import(self.store, file, |done| (self.progress)(done, total)).await
    }
}

impl fmt::Debug for Backup<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backup")
            .field("store", &self.store.name())
            .field("replace", &self.replace)
            .field("fail_on_loss", &self.fail_on_loss)
            .finish_non_exhaustive()
    }
}
