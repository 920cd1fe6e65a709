//! Keeps a copy of a store in a directory, and adds each new event to it.
//!
//! Each store has a thread of its own (`thread.rs`), so that a disk which hangs stops nothing else.
//! The thread runs the rounds of a `Follower`.

mod comparison;
mod copier;
mod correction;
mod files;
mod follower;
mod leader;
mod lock;
mod older;
mod rereads;
mod status;
#[cfg(test)]
mod tests;
mod thread;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

pub(super) use files::{is_marked, open_files, open_unchecked};
pub use status::BackupStatus;

use super::error::BackupError;
use super::requests::Records as _;
use crate::eventstore::error::StoreError;
use crate::eventstore::store::{LocalNode, Store};
use crate::lock::Lock as _;
use crate::{log, on_thread};
use files::{Disk as _, StoreDirectory};
use leader::StoreLeader;
use lock::{DirectoryLock, check_writing};
use status::Progress;

/// How long [`BackupDirectory::open`] waits for the disk.
const OPENING: Duration = Duration::from_secs(5);
/// The pause between two searches for a store that is expected, or for a first one.
const SEARCH: Duration = Duration::from_secs(1);
/// The pause between two searches for further stores, and for a larger side of a store.
const SURVEY: Duration = Duration::from_secs(10);

/// The directory of a continuous backup. No other backup can use it while a clone exists.
///
/// ```no_run
/// use beamlink::eventstore::{BackupDirectory, BackupError, Store};
///
/// # async fn example(store: Store) -> Result<(), BackupError> {
/// let directory = BackupDirectory::open("/var/backups/ex_esdb").await?;
/// let watched = directory.clone();
/// tokio::spawn(async move { store.backup().follow(&directory).await });
/// for status in watched.status() {
///     println!("{}: {:?} old, {:?} missing", status.store, status.age, status.missing_events);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
pub struct BackupDirectory {
    lock: DirectoryLock,
    /// The stores that had files when the directory was opened.
    earlier: Vec<String>,
    /// The flags of the commands in warnings.
    flags: String,
    stores: Arc<Mutex<BTreeMap<String, Arc<Entry>>>>,
}

/// The backup of one store.
#[derive(Debug, Default)]
struct Entry {
    progress: Mutex<Progress>,
    /// The store's thread holds this, so that no second one writes to the same directory.
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl BackupDirectory {
    /// Creates the directory if it does not exist, and locks it.
    ///
    /// # Errors
    /// Fails with [`BackupError::Locked`], or with [`BackupError::Directory`] if the directory may
    /// not be written. A disk that is full, fails or hangs causes only a warning, within 5 s. The
    /// backup then begins once the disk works.
    pub async fn open(path: impl AsRef<Path>) -> Result<BackupDirectory, BackupError> {
        let path = path.as_ref();
        let lock = DirectoryLock::new(&std::path::absolute(path).map_err(BackupError::at(path))?);
        let own = lock.clone();
        let opened = match timeout(OPENING, on_thread(move || prepare(&own))).await {
            Ok(opened) => opened.map_err(BackupError::at(path)).flatten(),
            Err(_) => Err(BackupError::at(path)(ErrorKind::TimedOut.into())),
        };
        let earlier = match opened {
            Ok(earlier) => earlier,
            Err(error) if is_mistake(&error) => return Err(error),
            Err(error) => {
                log!(warn, "the backup waits for its disk: {error}");
                Vec::new()
            }
        };
        Ok(BackupDirectory {
            lock,
            earlier,
            flags: String::new(),
            stores: Arc::default(),
        })
    }

    /// Adds flags to the commands in warnings, as shell words with a space before each.
    #[doc(hidden)]
    #[must_use]
    pub fn with_command_flags(self, flags: String) -> BackupDirectory {
        BackupDirectory { flags, ..self }
    }

    /// Returns the absolute path of the directory.
    #[doc(hidden)]
    pub fn path(&self) -> &Path {
        &self.lock.path
    }

    /// Returns the state of each store's backup, sorted by name. It asks neither a node nor the
    /// disk. Without any store, it returns one status that has no name and no age.
    pub fn status(&self) -> Vec<BackupStatus> {
        let stores = self.stores.lock().unpoisoned();
        let all = stores
            .iter()
            .map(|(store, entry)| entry.progress.lock().unpoisoned().status(store));
        match stores.is_empty() {
            true => vec![Progress::default().status("")],
            false => all.collect(),
        }
    }

    /// Waits for the store `selected`, or else for all stores of ExESDB that the peers of `node`
    /// know, and [follows](super::Backup::follow) each until the future is dropped.
    ///
    /// Without a selection, a store that has files from an earlier run is expected, too, so it has
    /// a [status](BackupDirectory::status) before it is found.
    pub async fn follow_stores(&self, node: &impl LocalNode, selected: Option<&str>) -> Infallible {
        match selected {
            Some(store) => drop(self.entry(store)),
            None => self
                .earlier
                .iter()
                .for_each(|store| drop(self.entry(store))),
        }
        let (mut followed, mut tasks) = (BTreeSet::new(), JoinSet::new());
        while selected.is_none() || followed.is_empty() {
            let names = match selected {
                Some(store) => vec![store.to_owned()],
                None => Box::pin(Store::names(node)).await.unwrap_or_default(),
            };
            for name in names {
                if !followed.contains(&name)
                    && let Some(store) = self.open_store(node, &name, selected.is_some()).await
                {
                    let directory = self.clone();
                    tasks.spawn(async move { directory.follow(store).await });
                    followed.insert(name);
                }
            }
            let is_waiting = |status: &BackupStatus| !followed.contains(&status.store);
            let is_waiting = self.status().iter().any(is_waiting);
            sleep(if is_waiting { SEARCH } else { SURVEY }).await;
        }
        std::future::pending().await
    }

    /// Opens a store. One that is not selected is left out if it belongs to another application, or
    /// if only a gateway's worker has its name.
    async fn open_store(
        &self,
        node: &impl LocalNode,
        name: &str,
        is_selected: bool,
    ) -> Option<Store> {
        let is_of_exesdb = |store: &Store| {
            !store.last_health().sides.is_empty() && store.shared.locator.check_exporting().is_ok()
        };
        match Box::pin(Store::open_at_once(node, name)).await {
            Ok(store) => (is_selected || is_of_exesdb(&store)).then_some(store),
            Err(error) => {
                if is_selected || matches!(error, StoreError::Incompatible { .. }) {
                    let entry = self.entry(name);
                    let error = Some(error.to_string());
                    entry.progress.lock().unpoisoned().note_error(name, error);
                }
                None
            }
        }
    }

    fn entry(&self, store: &str) -> Arc<Entry> {
        let mut stores = self.stores.lock().unpoisoned();
        stores.entry(store.to_owned()).or_default().clone()
    }

    /// Runs the thread of `store`, which stops when this future is dropped.
    pub(super) async fn follow(&self, store: Store) -> Infallible {
        let entry = self.entry(store.name());
        loop {
            let turn = entry.turn.clone().lock_owned().await;
            let (leader, listener) = StoreLeader::new(&store);
            let (lock, own, name) = (self.lock.clone(), entry.clone(), store.name().to_owned());
            let (limit, flags) = (store.limit(), self.flags.clone());
            let rounds = on_thread(move || {
                thread::run(&name, leader, lock, limit, &flags, &own.progress);
                drop(turn);
            });
            tokio::select! {
                never = Box::pin(listener.run()) => match never {},
                never = Box::pin(survey(&store)) => match never {},
                result = rounds => {
                    let error = result.err().map(|error| error.to_string());
                    entry.progress.lock().unpoisoned().note_error(store.name(), error);
                }
            }
            sleep(SEARCH).await;
        }
    }
}

/// Surveys the store from time to time. A leader does not tell that a larger side has appeared.
async fn survey(store: &Store) -> Infallible {
    loop {
        sleep(SURVEY).await;
        store.shared.locator.survey().await;
    }
}

/// Locks the directory, checks that it may be written, and returns the stores that have files.
fn prepare(lock: &DirectoryLock) -> Result<Vec<String>, BackupError> {
    lock.lock()?;
    check_writing(&lock.path)?;
    let stores = StoreDirectory::stores_in(&lock.path).map_err(BackupError::at(&lock.path))?;
    for store in &stores {
        check_writing(&StoreDirectory::new(&lock.path, store).path)?;
    }
    Ok(stores)
}

/// Returns whether the user has named a directory that cannot work, whatever the disk does.
fn is_mistake(error: &BackupError) -> bool {
    let BackupError::Directory { source, .. } = error else {
        return true;
    };
    matches!(
        source.kind(),
        ErrorKind::AlreadyExists
            | ErrorKind::InvalidFilename
            | ErrorKind::InvalidInput
            | ErrorKind::IsADirectory
            | ErrorKind::NotADirectory
            | ErrorKind::NotFound
            | ErrorKind::PermissionDenied
            | ErrorKind::ReadOnlyFilesystem
            | ErrorKind::Unsupported
    )
}
