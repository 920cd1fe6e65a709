//! Runs the rounds of one store's backup by the clock.

use std::io::ErrorKind;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::files::StoreDirectory;
use super::follower::Follower;
use super::leader::{Leader as _, StoreLeader};
use super::lock::DirectoryLock;
use super::status::{Progress, command_arguments};
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::error::StoreError;
use crate::eventstore::fetch::Limit;
use crate::lock::Lock as _;

/// The time from the beginning of one round to that of the next.
const ROUND: Duration = Duration::from_millis(250);
/// The same after a failed round, which may have asked all nodes for their leader.
const AFTER_FAILURE: Duration = Duration::from_millis(500);

/// Follows the store until its listener is dropped.
pub(super) fn run(
    store: &str,
    mut leader: StoreLeader,
    lock: DirectoryLock,
    limit: Limit,
    flags: &str,
    progress: &Mutex<Progress>,
) {
    let (directory, parent) = (StoreDirectory::new(&lock.path, store), lock.path.clone());
    let mut follower = Follower::new(lock, directory, limit, Instant::now());
    loop {
        let begin = Instant::now();
        let copied = follower.round(&mut leader, begin);
        if leader.is_stopped() {
            return;
        }
        let next = match copied {
            Ok(true) => begin,
            Ok(false) => begin + ROUND,
            Err(_) => {
                // Stop listening, because the listing after the failure finds the same events.
                leader.pushed(false);
                begin + AFTER_FAILURE
            }
        };
        let mut tidied = follower.tidy(begin);
        while matches!(tidied, Ok(true)) && Instant::now() < next {
            tidied = follower.tidy(begin);
        }
        let error = copied.and(tidied).err().map(|error| described(&error));
        let mut progress = progress.lock().unpoisoned();
        progress.note_error(store, error.or(follower.obstacle().map(str::to_owned)));
        progress.arguments = command_arguments(&parent, store, leader.node(), flags);
        progress.note_lacking(store, follower.lacking());
        progress.saved_at = follower.saved_at;
        drop(progress);
        std::thread::sleep(next.saturating_duration_since(Instant::now()));
    }
}

/// Returns the error of a round, with what to do about it.
fn described(error: &BackupError) -> String {
    let advice = match error {
        BackupError::Directory { source, .. } if source.kind() == ErrorKind::StorageFull => {
            "; make room, as by moving the directory `restored` to another disk"
        }
        BackupError::Store(StoreError::TooLarge(_)) => "; raise the memory limit of beamlink",
        _ => "",
    };
    format!("{error}{advice}")
}
