//! Lets imports and restores write to the model, while other things happen between their requests.

use std::cell::RefCell;
use std::fs::{self, File};
use std::path::PathBuf;

use super::World;
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::export::export;
use crate::eventstore::backup::format::{Key, Record};
use crate::eventstore::backup::gaps::Gaps;
use crate::eventstore::backup::import::Imported;
use crate::eventstore::backup::paths::Swap;
use crate::eventstore::backup::report::{Compared, RestorePlan};
use crate::eventstore::backup::requests::{Created, Listing, Obstacle, Records};
use crate::eventstore::backup::restore::{self, SavedFile};
use crate::eventstore::error::StoreError;
use crate::eventstore::fetch::Limit;
use crate::term::Term;

/// Runs before each request, and returns whether the command is still alive.
type Between<'a> = &'a mut dyn FnMut(&mut World) -> bool;

struct Client<'a>(RefCell<(&'a mut World, Between<'a>)>);

impl Client<'_> {
    fn request<T>(&self, request: impl FnOnce(&mut World) -> T) -> Result<T, StoreError> {
        let (world, between) = &mut *self.0.borrow_mut();
        between(world).ok_or(StoreError::NotConnected)?;
        Ok(request(world))
    }
}

impl Records for Client<'_> {
    fn limit(&self) -> Limit {
        Limit::NONE
    }

    fn most_swaps(&self) -> usize {
        self.0.borrow().0.cluster.most_swaps
    }

    async fn gaps(&self, _: Option<&Term>) -> Result<Gaps, StoreError> {
        self.request(|world| world.cluster.gaps())
    }

    async fn list(&self) -> Result<Listing, StoreError> {
        self.request(|world| world.cluster.listing())
    }

    async fn fetch(&self, keys: &[Key]) -> Result<Vec<Option<Term>>, StoreError> {
        self.request(|world| keys.iter().map(|key| world.cluster.value(key)).collect())
    }

    async fn revisions(&self, keys: &[Key]) -> Result<Vec<u64>, StoreError> {
        self.request(|world| keys.iter().map(|key| world.cluster.revision(key)).collect())
    }

    async fn create(&self, records: &[Record]) -> Result<Created, StoreError> {
        assert!(records.len() <= 250);
        self.request(|World { cluster, .. }| {
            let (mut created, mut failed) = (Created::default(), None);
            for (index, record @ Record { key, value }) in records.iter().enumerate() {
                let is_next = key.source.is_some()
                    || failed != Some(&key.stream) && cluster.length(&key.stream) == key.version;
                let obstacle = match cluster.value(key) {
                    Some(stored) if stored == *value => continue,
                    Some(_) => Obstacle::Differs,
                    None if !is_next => Obstacle::Missing,
                    None => {
                        cluster.put(record);
                        created.count += 1;
                        continue;
                    }
                };
                created.left.push((index, obstacle));
                failed = Some(&key.stream);
            }
            created
        })
    }

    async fn replace(
        &self,
        copies: &[Record],
        swaps: &[Swap],
        length: u64,
    ) -> Result<bool, StoreError> {
        assert!(copies.len() <= swaps.len() + 1 && swaps.len() <= self.most_swaps());
        self.request(|World { cluster, .. }| {
            let is_unchanged = |swap: &Swap| {
                let key = &swap.new.key;
                cluster.revision(key) == swap.revision && cluster.length(&key.stream) == length
            };
            let is_next = |copy: &Record| cluster.length(&copy.key.stream) == copy.key.version;
            let is_met = swaps.iter().all(is_unchanged) && copies.first().is_none_or(is_next);
            let records = copies.iter().chain(swaps.iter().map(|swap| &swap.new));
            records
                .filter(|_| is_met)
                .for_each(|record| cluster.put(record));
            is_met
        })
    }

    async fn delete(&self, snapshots: &[(Key, u64)]) -> Result<(), StoreError> {
        self.request(|World { cluster, .. }| {
            for (key, revision) in snapshots {
                if cluster.revision(key) == *revision {
                    cluster.delete(key);
                }
            }
        })
    }

    async fn compact(&self) {
        let _ = self.request(|world| world.cluster.compactions += 1);
    }
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().build();
    runtime.unwrap().block_on(future)
}

impl World {
    /// Exports the store to a new file.
    pub(super) fn export(&mut self) -> PathBuf {
        let (bytes, _) = self.export_with(&mut |_| true).unwrap();
        let count = fs::read_dir(&self.parent).unwrap().count();
        let path = self.parent.path().join(format!("export-{count}"));
        fs::write(&path, bytes).unwrap();
        path
    }

    /// Returns an export, and its warnings.
    pub(super) fn export_with(
        &mut self,
        between: Between<'_>,
    ) -> Result<(Vec<u8>, Vec<String>), BackupError> {
        let (client, warnings) = (Client(RefCell::new((self, between))), RefCell::new(vec![]));
        let warn = |message: &str| warnings.borrow_mut().push(message.to_owned());
        let (bytes, _) = block_on(export(&client, || Ok(()), Vec::new(), |_, _| {}, warn))?;
        Ok((bytes, warnings.into_inner()))
    }

    pub(super) fn restore_with(
        &mut self,
        paths: &[PathBuf],
        may_replace: bool,
        between: Between<'_>,
    ) -> Result<RestorePlan, BackupError> {
        let files = restore::read_files(paths, "s", Limit::NONE)?;
        let client = Client(RefCell::new((self, between)));
        block_on(restore::restore(
            &client,
            files,
            may_replace,
            |_| {},
            |_, _| {},
        ))
    }

    pub(super) fn keep_both(
        &mut self,
        file: File,
        between: Between<'_>,
    ) -> Result<Imported, BackupError> {
        let client = Client(RefCell::new((self, between)));
        let file = SavedFile::read(PathBuf::new(), file, Limit::NONE).unwrap();
        block_on(restore::keep_both(&client, file, |_, _| {}))
    }

    pub(super) fn compare(&mut self, paths: &[PathBuf]) -> Compared {
        let files = restore::read_files(paths, "s", Limit::NONE).unwrap();
        let between = &mut |_: &mut World| true;
        let client = Client(RefCell::new((self, between as Between<'_>)));
        block_on(restore::compare(&client, files, |_, _| {})).unwrap()
    }
}
