//! Exports a whole store or copies it continuously, and imports it again. `docs/BACKUP.md` is the
//! manual.

mod conflicts;
mod continuous;
mod error;
mod export;
pub(super) mod format;
mod gaps;
mod import;
pub(super) mod input;
mod loss;
mod paths;
mod report;
mod requests;
mod restore;
mod save;
mod table;
mod target;
#[cfg(test)]
mod tests;
mod writer;

use std::convert::Infallible;
use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

pub use continuous::{BackupDirectory, BackupStatus};
pub use error::BackupError;
pub use format::{Counts, FormatError};
pub use import::Imported;
pub use loss::Kept;
pub use report::{
    Compared, ComparedFile, Exclusion, History, RestorePlan, RestoreStage, StreamConflict,
};
pub use save::Saved;

use super::store::Store;
use crate::NodeName;
use input::{Input, read_blocking};
use requests::Records as _;
use restore::{SavedFile, Wait};

/// The default of [`Backup::wait`].
const WAIT: Duration = Duration::from_secs(120);

impl Store {
    /// Prepares an export, an import, a restore or a continuous backup of all streams and
    /// snapshots.
    pub fn backup(&self) -> Backup<'_> {
        Backup {
            store: self,
            replace: false,
            fail_on_loss: false,
            replica: None,
            allow_incomplete: false,
            keep_both: false,
            wait: Wait {
                limit: WAIT,
                protects: true,
                is_alone: false,
            },
            progress: Box::new(|_, _| {}),
            stage: None,
            warning: Box::new(|message| crate::log!(warn, "{message}")),
        }
    }
}

/// Exports or imports the events and snapshots of a store, exactly as they are stored. The time
/// limit of the [`Store`] applies to each request, not to the whole operation.
///
/// An operation fails with [`BackupError::UnusedSetting`] if it would ignore a setting that is not
/// at its default. That does not apply to callbacks, or to [`Backup::follow`].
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
    replica: Option<NodeName>,
    allow_incomplete: bool,
    keep_both: bool,
    wait: Wait,
    progress: Box<dyn Fn(u64, Option<u64>) + Send + Sync + 'a>,
    stage: Option<Box<dyn Fn(RestoreStage) + Send + Sync + 'a>>,
    warning: Box<dyn Fn(&str) + Send + Sync + 'a>,
}

impl<'a> Backup<'a> {
    /// Lets [`Backup::save`] and [`Backup::export_file`] replace an existing file, once the new
    /// export is complete. The old file is [kept](Kept) under another name unless it is empty, or
    /// is an intact export whose events are all in the new one.
    ///
    /// It also lets [`Backup::restore`] move a history to a conflict stream, and write to a store
    /// that has events which no file has.
    pub fn replace(self, replace: bool) -> Backup<'a> {
        Backup { replace, ..self }
    }

    /// Sets whether to fail with [`BackupError::Loss`] in the cases where [`Backup::replace`] would
    /// keep the old file under another name. The old file then stays in place, and the new export
    /// is discarded.
    pub fn fail_on_loss(self, fail_on_loss: bool) -> Backup<'a> {
        Backup {
            fail_on_loss,
            ..self
        }
    }

    /// Exports the replica on `node` instead of the leader's. This works on any side of a split
    /// store, and even without a leader. The replica of a follower may lack the newest events.
    ///
    /// ```no_run
    /// # use beamlink::eventstore::{BackupError, Store};
    /// # async fn example(store: Store) -> Result<(), BackupError> {
    /// for side in store.health().await.sides {
    ///     let node = side.leader.as_ref().unwrap_or(&side.nodes[0]);
    ///     store.backup().replica_of(node).save(format!("{node}.events")).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn replica_of(self, node: &NodeName) -> Backup<'a> {
        let replica = Some(node.clone());
        Backup { replica, ..self }
    }

    /// Lets the export of a [replica](Backup::replica_of) succeed although it has no leader, and
    /// its log has entries that it has not applied. The export lacks their events, so do not delete
    /// that replica. By default, it fails with [`BackupError::Unapplied`].
    ///
    /// ```no_run
    /// # use beamlink::{NodeName, eventstore::{BackupError, Store}};
    /// # async fn example(store: Store, node: NodeName) -> Result<(), BackupError> {
    /// let backup = store.backup().replica_of(&node).allow_incomplete(true);
    /// backup.save("survivor.events").await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn allow_incomplete(self, allow_incomplete: bool) -> Backup<'a> {
        Backup {
            allow_incomplete,
            ..self
        }
    }

    /// Lets [`Backup::import_file`] store the events that do not fit into the store's stream.
    ///
    /// The stream stays as it is. Each saved event that is neither there nor in one of its conflict
    /// streams is appended to `STREAM.conflict-N`, with a new number. That includes the events
    /// which a continuous backup has kept after they were overwritten, and those after a gap. It
    /// leaves out the snapshots of such streams. The input must be a regular file.
    ///
    /// The import fails at its end with [`BackupError::Gap`] or [`BackupError::HalfReplaced`] if it
    /// had to leave out a stream.
    pub fn keep_both(self, keep_both: bool) -> Backup<'a> {
        Backup { keep_both, ..self }
    }

    /// Fails if a setting is neither among those that `operation` uses, nor at its default.
    fn check_settings(&self, operation: &'static str, used: &[&str]) -> Result<(), BackupError> {
        let settings = [
            ("replace", self.replace),
            ("fail_on_loss", self.fail_on_loss),
            ("replica_of", self.replica.is_some()),
            ("allow_incomplete", self.allow_incomplete),
            ("keep_both", self.keep_both),
            ("wait", self.wait.limit != WAIT),
            ("alone", self.wait.is_alone),
            ("protect_exesdb", !self.wait.protects),
        ];
        // Only the export of a replica can be incomplete.
        let is_used =
            |name| used.contains(&name) && (name != "allow_incomplete" || self.replica.is_some());
        let mut settings = settings.into_iter();
        match settings.find(|(name, is_set)| *is_set && !is_used(*name)) {
            Some((setting, _)) => Err(BackupError::UnusedSetting { operation, setting }),
            None => Ok(()),
        }
    }

    /// Calls `report` with a human-readable message if an export finds a stream with a gap. By
    /// default, that is logged.
    pub fn on_warning(self, report: impl Fn(&str) + Send + Sync + 'a) -> Backup<'a> {
        let warning = Box::new(report);
        Backup { warning, ..self }
    }

    /// Calls `report` from time to time, with the number of events and snapshots that are done,
    /// and with their total if it is known.
    pub fn on_progress(self, report: impl Fn(u64, Option<u64>) + Send + Sync + 'a) -> Backup<'a> {
        let progress = Box::new(report);
        Backup { progress, ..self }
    }

    /// Keeps a copy of the store in `directory` until the future is dropped, as
    /// `beamlink join --backup` does. It ignores the other settings of this `Backup`.
    ///
    /// It never fails: it waits for a store or a disk that does not work, and
    /// [`BackupDirectory::status`] says why. A second call for the same store and directory waits
    /// until the first one has stopped. See [`BackupDirectory`] for an example.
    pub async fn follow(self, directory: &BackupDirectory) -> Infallible {
        directory.follow(self.store.clone()).await
    }

    /// Opens this store's files in the directory of a continuous backup, which may be running.
    /// Returns them in the order in which to import them: the one with most events first. `path`
    /// may also be this store's own directory inside it.
    ///
    /// ```no_run
    /// # use beamlink::eventstore::{BackupError, Store};
    /// # async fn example(store: Store) -> Result<(), BackupError> {
    /// for (path, file) in store.backup().open_files("/var/backups/ex_esdb").await? {
    ///     match store.backup().keep_both(true).import_file(file).await {
    ///         Ok(imported) => println!("{} events were missing", imported.stored_events),
    ///         // Go on, because a gap in one stream fails the import of every file.
    ///         Err(error) => eprintln!("{}: {error}", path.display()),
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails with [`BackupError::NoFiles`], [`BackupError::Directory`] or [`BackupError::File`].
    pub async fn open_files(
        self,
        path: impl AsRef<Path>,
    ) -> Result<Vec<(PathBuf, File)>, BackupError> {
        self.check_settings("open_files", &[])?;
        let (path, store) = (path.as_ref().to_owned(), self.store.name().to_owned());
        let limit = self.store.limit();
        read_blocking(move || continuous::open_files(&path, &store, limit)).await
    }

    /// Gives the store the events and snapshots of `paths` back, as `beamlink events restore` does.
    /// Each path is an export, or a file or the directory of a continuous backup.
    ///
    /// It checks the files, [protects](Backup::protect_exesdb) the nodes, and [waits](Backup::wait)
    /// for the store. The longest history of each stream then gets its name, and each other event
    /// goes to `STREAM.conflict-N`. After an error or a cancellation, keep the writes off until you
    /// have repeated it with the same paths, because a stream can be half replaced.
    ///
    /// ```no_run
    /// # use beamlink::eventstore::{BackupError, Store};
    /// # async fn example(store: Store) -> Result<(), BackupError> {
    /// let paths = ["/var/backups/ex_esdb"];
    /// let plan = match store.backup().restore(paths).await {
    ///     Err(BackupError::NeedsReplace(plan)) if plan.moved_events < 100 => {
    ///         store.backup().replace(true).restore(paths).await?
    ///     }
    ///     result => result?,
    /// };
    /// println!("rebuild the projections of {:?}", plan.rebuild);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Changes no record if it fails with [`BackupError::File`], [`BackupError::Directory`],
    /// [`BackupError::NoFiles`], [`BackupError::NoPaths`], [`BackupError::NotReady`] or
    /// [`BackupError::NeedsReplace`]. Fails with [`BackupError::Unfinished`] if the store has
    /// changed meanwhile, with [`BackupError::Gap`] or [`BackupError::HalfReplaced`] if it had to
    /// leave out a stream, and with [`BackupError::Store`] if no leader answers in time.
    pub async fn restore(
        self,
        paths: impl IntoIterator<Item: AsRef<Path>>,
    ) -> Result<RestorePlan, BackupError> {
        self.check_settings("restore", &["replace", "wait", "alone", "protect_exesdb"])?;
        let files = self.read_files(paths).await?;
        let report = |stage| match (&self.stage, stage) {
            (Some(report), stage) => report(stage),
            (None, stage @ RestoreStage::Protected(_)) => crate::log!(warn, "{stage}"),
            (None, stage) => crate::log!(info, "{stage}"),
        };
        Box::pin(self.wait.run(self.store, &report)).await?;
        restore::restore(self.store, files, self.replace, report, &self.progress).await
    }

    async fn read_files(
        &self,
        paths: impl IntoIterator<Item: AsRef<Path>>,
    ) -> Result<Vec<SavedFile>, BackupError> {
        let paths = Vec::from_iter(paths.into_iter().map(|path| path.as_ref().to_owned()));
        let (name, limit) = (self.store.name().to_owned(), self.store.limit());
        read_blocking(move || restore::read_files(&paths, &name, limit)).await
    }

    /// Sets how long [`Backup::restore`] waits until the store has one writable side, no node is
    /// starting, and no stream has grown for 10 s. The default is 120 s.
    pub fn wait(mut self, limit: Duration) -> Backup<'a> {
        self.wait.limit = limit;
        self
    }

    /// Lets [`Backup::restore`] write to a store of one member that would join others. By default
    /// it waits for a second one, because such a node deletes its events when it meets another.
    pub fn alone(mut self, alone: bool) -> Backup<'a> {
        self.wait.is_alone = alone;
        self
    }

    /// Sets whether [`Backup::restore`] protects the nodes from ExESDB's defect, as a guest does.
    /// It does by default, and the protection lasts until a node restarts.
    pub fn protect_exesdb(mut self, protect: bool) -> Backup<'a> {
        self.wait.protects = protect;
        self
    }

    /// Calls `report` when [`Backup::restore`] begins something new. By default, that is logged.
    pub fn on_stage(self, report: impl Fn(RestoreStage) + Send + Sync + 'a) -> Backup<'a> {
        Backup {
            stage: Some(Box::new(report)),
            ..self
        }
    }

    /// Reads an export from `input`, and stores the events and snapshots that the store lacks as
    /// they arrive. Reading from `input` may block.
    ///
    /// An import never overwrites a record and never leaves a gap in a stream, so you can complete
    /// an interrupted import by running it again.
    ///
    /// # Errors
    /// Returns [`BackupError::Format`] for incomplete or damaged input, after storing the intact
    /// records before the damage. Returns [`BackupError::Conflict`] if records in the store differ
    /// from those in the export. Also fails if no leader answers in time, or if the store is reset
    /// during the import.
    pub async fn import(self, input: impl Read + Send + 'static) -> Result<Imported, BackupError> {
        self.check_settings("import", &[])?;
        let progress = |done| (self.progress)(done, None);
        import::import(self.store, input, progress).await
    }

    /// Checks the whole of a regular file, and then imports it. That may be an export, or a file of
    /// a continuous backup. An export in another kind of file, such as a pipe, is imported as it
    /// arrives.
    ///
    /// # Errors
    /// Fails as [`Backup::import`] does, but stores nothing of a regular file that is not intact.
    pub async fn import_file(self, file: File) -> Result<Imported, BackupError> {
        self.check_settings("import_file", &["keep_both"])?;
        if !file.metadata().map_err(FormatError::Read)?.is_file() {
            if self.keep_both {
                let reason = "`keep_both` reads it twice, so it must be a regular file";
                return Err(FormatError::Read(io::Error::other(reason)).into());
            }
            return self.import(file).await;
        }
        let limit = self.store.limit();
        if self.keep_both {
            let file = read_blocking(move || SavedFile::read(PathBuf::new(), file, limit)).await?;
            return restore::keep_both(self.store, file, &self.progress).await;
        }
        let checked = read_blocking(move || {
            let input = Input::open(file, limit)?;
            input.check(limit).map(|counts| (input, counts))
        });
        let (input, counts) = checked.await?;
        let progress = |done| (self.progress)(done, Some(counts.records()));
        import::import(self.store, input.read()?, progress).await
    }

    /// Returns what the store lacks of a regular file. It changes nothing. An event counts as
    /// present if it is in its own stream, or in a [conflict stream](Backup::keep_both) of that. A
    /// snapshot is missing only if a restore would create it from an export.
    ///
    /// ```no_run
    /// # use beamlink::eventstore::Store;
    /// # async fn example(store: Store) -> Result<(), Box<dyn std::error::Error>> {
    /// let compared = store.backup().compare(std::fs::File::open("reg_gh.events")?).await?;
    /// println!("{} records are missing from {:?}", compared.missing, compared.streams);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails if the file is neither a complete export nor an intact file of a continuous backup, or
    /// if no leader answers in time.
    pub async fn compare(self, file: File) -> Result<Compared, BackupError> {
        self.check_settings("compare", &[])?;
        let limit = self.store.limit();
        let file = read_blocking(move || SavedFile::read(PathBuf::new(), file, limit)).await?;
        restore::compare(self.store, vec![file], &self.progress).await
    }

    /// Compares the store with all `paths` together, as `beamlink events compare` does. They are
    /// those of [`Backup::restore`], and the result [is intact](Compared::is_intact) after that has
    /// succeeded. Unlike [`Backup::compare`], it sees whether a continuous backup's file has the
    /// mark of a loss. The lost snapshots of such a file then count as missing.
    ///
    /// ```no_run
    /// # use beamlink::eventstore::{BackupError, Store};
    /// # async fn example(store: Store) -> Result<(), BackupError> {
    /// let compared = store.backup().compare_paths(["/var/backups/ex_esdb"]).await?;
    /// println!("the writes may start: {}", compared.is_intact());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails with [`BackupError::File`], [`BackupError::Directory`], [`BackupError::NoFiles`] or
    /// [`BackupError::NoPaths`], or if no leader answers in time.
    pub async fn compare_paths(
        self,
        paths: impl IntoIterator<Item: AsRef<Path>>,
    ) -> Result<Compared, BackupError> {
        self.check_settings("compare_paths", &[])?;
        let files = self.read_files(paths).await?;
        restore::compare(self.store, files, &self.progress).await
    }
}

impl fmt::Debug for Backup<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backup")
            .field("store", &self.store.name())
            .field("replace", &self.replace)
            .field("fail_on_loss", &self.fail_on_loss)
            .field("replica", &self.replica)
            .field("keep_both", &self.keep_both)
            .field("wait", &self.wait)
            .finish_non_exhaustive()
    }
}
