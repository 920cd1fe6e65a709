//! The operations of a [`Backup`] that export, and what they check besides the records.

use std::io::{self, Write};
use std::path::Path;

use tokio::task::spawn_blocking;

use super::error::BackupError;
use super::format::Counts;
use super::loss::Kept;
use super::requests::Records as _;
use super::target::Target;
use super::{Backup, export};
use crate::NodeName;
use crate::eventstore::error::StoreError;
use crate::eventstore::sides::OtherSide;
use crate::eventstore::store::Store;
use crate::term::{Term, from_term};

/// The result of [`Backup::save`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Saved {
    /// The number of exported streams, events and snapshots.
    pub counts: Counts,
    /// The file that was at the path before, if it was kept.
    pub kept: Option<Kept>,
}

impl Saved {
    /// Turns this result into an error if there is another side.
    fn unless(self, other_side: Option<OtherSide>) -> Result<Saved, BackupError> {
        match other_side {
            None => Ok(self),
            Some(other) => Err(BackupError::OtherSide {
                counts: self.counts,
                kept: self.kept,
                reason: other.to_string(),
                is_starting: matches!(other, OtherSide::Starting(_)),
            }),
        }
    }

    /// Turns this result into an error if it is the export of an `unapplied` replica.
    fn unless_unapplied(self, unapplied: Option<NodeName>) -> Result<Saved, BackupError> {
        match unapplied {
            None => Ok(self),
            Some(node) => Err(BackupError::Unapplied {
                counts: self.counts,
                kept: self.kept,
                node,
            }),
        }
    }
}

/// The part of `ra:key_metrics/1` that shows whether a replica has applied its log.
#[derive(serde::Deserialize)]
struct LogIndexes {
    last_applied: i64,
    last_index: i64,
}

impl Backup<'_> {
    /// Writes the events and snapshots that the store has now to `output`, which may block. It
    /// [warns](Backup::on_warning) of each stream that has a gap, and exports all its events.
    ///
    /// # Errors
    /// Fails if no leader answers in time, if the store is reset during the export, or if writing
    /// to `output` fails. The output then has no end record, so an import detects that it is
    /// incomplete. Fails with [`StoreError::Incompatible`] if no node that runs the store has
    /// loaded ExESDB.
    ///
    /// Fails with [`BackupError::OtherSide`], after it has written the complete export, if the
    /// store is split or a node that may run another side does not answer. Fails with
    /// [`BackupError::Unapplied`], also after it has written the export, if the chosen replica has
    /// no leader and has not applied its whole log.
    pub async fn export(self, output: impl Write + Send + 'static) -> Result<Counts, BackupError> {
        self.check_settings("export", &["replica_of", "allow_incomplete"])?;
        let unapplied = self.unapplied().await;
        let (_, counts) = self.write(output).await?;
        let saved = Saved { counts, kept: None }.unless_unapplied(unapplied)?;
        Ok(saved.unless(self.other_side().await)?.counts)
    }

    /// Returns the node of the replica to export, if that has no leader and is not known to have
    /// applied its log. Call it before the export, which misses what is applied meanwhile.
    async fn unapplied(&self) -> Option<NodeName> {
        let node = self.replica.as_ref().filter(|_| !self.allow_incomplete)?;
        let sides = self.store.last_health().sides;
        let side = sides.iter().find(|side| side.nodes.contains(node))?;
        if side.leader.is_some() {
            return None;
        }
        let locator = &self.store.shared.locator;
        let server = Term::tuple([locator.store.clone(), node.atom().clone()].map(Term::Atom));
        let (link, limit) = (&locator.link, self.store.timeout);
        let metrics = link.rpc(node, ("ra", "key_metrics"), vec![server], limit);
        let metrics = metrics.await.ok();
        let log = metrics.and_then(|metrics| from_term::<LogIndexes>(&metrics).ok());
        let is_applied = log.is_some_and(|log| log.last_index <= log.last_applied);
        (!is_applied).then(|| node.clone())
    }

    /// Looks for events that the finished export lacks. The export of a replica promises only the
    /// events of that replica.
    async fn other_side(&self) -> Option<OtherSide> {
        match self.replica {
            Some(_) => None,
            None => self.store.shared.locator.other_side().await,
        }
    }

    /// Exports to a file that only its owner can read. The file appears when it is complete and on
    /// the disk. An error, or dropping the future, leaves no partial file. After
    /// [`BackupError::OtherSide`] or [`BackupError::Unapplied`], the file is in place.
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
        let used = ["replace", "fail_on_loss", "replica_of", "allow_incomplete"];
        self.check_settings("save", &used)?;
        let (target, file) = Target::create(path.as_ref(), self.replace)?;
        let unapplied = self.unapplied().await;
        let (file, counts) = self.write(file).await?;
        let synced = spawn_blocking(move || file.sync_all()).await;
        let synced = synced.map_err(io::Error::from).flatten();
        synced.map_err(BackupError::Write)?;
        // Ask the nodes before the file gets its name, so that a caller who cancels this wait is
        // not left with a file that nobody has checked.
        let other_side = self.other_side().await;
        let kept = target
            .publish(self.store.limit(), self.fail_on_loss)
            .await?;
        let saved = Saved { counts, kept }.unless_unapplied(unapplied)?;
        saved.unless(other_side)
    }

    /// Exports to a file like [`Backup::save`], but returns only the counts. Logs a warning if the
    /// old file is kept under another name.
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

    /// Writes the export of the leader, or of the chosen replica.
    async fn write<W: Write + Send + 'static>(
        &self,
        output: W,
    ) -> Result<(W, Counts), BackupError> {
        let sides = self.store.last_health().sides;
        let runs_store = |node: &&NodeName| sides.iter().any(|side| side.nodes.contains(node));
        if let Some(node) = self.replica.as_ref().filter(|node| !runs_store(node)) {
            return Err(StoreError::failed(node, "it does not run the store").into());
        }
        let source = Store {
            replica: self.replica.clone(),
            ..self.store.clone()
        };
        let check = || source.shared.locator.check_exporting();
        export::export(&source, check, output, &self.progress, &self.warning).await
    }
}
