//! Saves and loads the state that a reader has derived from a stream.

use std::time::Duration;

use tokio::time::sleep;

use super::error::StoreError;
use super::event::Payload;
use super::records::{check_snapshot, snapshot_record, snapshot_state};
use super::store::Store;
use crate::term::Term;

/// The pauses before each check whether a write has happened, in milliseconds. After the last one, the write is sent again.
const CHECKS: [u64; 6] = [5, 20, 75, 300, 600, 2000];

impl Store {
    /// Returns a handle to the snapshots of `stream` that belong to `source`. `source` is a name of
    /// your choice for the reader or the kind of state, such as `balance`.
    pub fn snapshots<'a>(&'a self, source: &'a str, stream: &'a str) -> Snapshots<'a> {
        Snapshots {
            store: self,
            key: [source, stream],
        }
    }
}

/// The snapshots of one source and stream.
///
/// A snapshot is saved state that was computed from a stream's events. It is identified by the
/// version of the last event that it includes.
///
/// Elixir code sees a snapshot as `%{data: state, data_content_type: number}`. If a stored snapshot
/// has a different form, the whole term is loaded as the state.
///
/// ```no_run
/// # use beamlink::eventstore::{Payload, Store};
/// # async fn example(store: Store) -> Result<(), Box<dyn std::error::Error>> {
/// let snapshots = store.snapshots("balance", "account-7");
/// snapshots.save(99, &Payload::new(&4200)?).await?;
/// if let Some((version, state)) = snapshots.latest().await? {
///     let balance: i64 = state.decode()?;
///     let newer = store.read("account-7").from(version + 1).all().await?;
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Copy)]
pub struct Snapshots<'a> {
    store: &'a Store,
    key: [&'a str; 2],
}

impl Snapshots<'_> {
    /// Stores or replaces a snapshot, and waits until it can be read.
    ///
    /// # Errors
    /// Returns [`StoreError::Name`] for a name that is empty or too long. After any other error the
    /// snapshot may still be stored.
    pub async fn save(self, version: u64, state: &Payload) -> Result<(), StoreError> {
        self.set(version, Some(&snapshot_record(state))).await
    }

    /// Deletes a snapshot if it exists, and waits until it is gone.
    ///
    /// # Errors
    /// Fails as [`Snapshots::save`] does.
    pub async fn delete(self, version: u64) -> Result<(), StoreError> {
        self.set(version, None).await
    }

    /// Returns the snapshot of this version, if it exists.
    ///
    /// # Errors
    /// Fails if no leader answers in time.
    pub async fn load(self, version: u64) -> Result<Option<Payload>, StoreError> {
        let record = self
            .store
            .on_leader(|leader| async move { leader.snapshot(self.key, version).await });
        Ok(record.await?.map(snapshot_state))
    }

    /// Returns the versions that have a snapshot, in ascending order.
    ///
    /// # Errors
    /// Fails if no leader answers in time.
    pub async fn versions(self) -> Result<Vec<u64>, StoreError> {
        let versions = self
            .store
            .on_leader(|leader| async move { leader.snapshot_versions(self.key).await });
        Ok(versions.await?.into_iter().collect())
    }

    /// Returns the highest version that has a snapshot, and that snapshot.
    ///
    /// # Errors
    /// Fails if no leader answers in time.
    pub async fn latest(self) -> Result<Option<(u64, Payload)>, StoreError> {
        // Fall back to the next older version if a snapshot is gone. Another client may have
        // deleted it since the versions were listed.
        for version in self.versions().await?.into_iter().rev() {
            if let Some(state) = self.load(version).await? {
                return Ok(Some((version, state)));
            }
        }
        Ok(None)
    }

    async fn set(self, version: u64, record: Option<&Term>) -> Result<(), StoreError> {
        check_snapshot(&self.store.shared.locator.store, self.key)?;
        let written = self.store.on_leader(|leader| async move {
            let _permit = self.store.shared.appends.acquire().await;
            leader.set_snapshot(self.key, version, record).await?;
            for pause in CHECKS {
                sleep(Duration::from_millis(pause)).await;
                if leader.snapshot(self.key, version).await?.as_ref() == record {
                    return Ok(());
                }
            }
            Err(StoreError::Timeout(self.store.timeout))
        });
        written.await
    }
}
