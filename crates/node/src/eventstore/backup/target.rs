//! A file that gets its name only when it is complete and on the disk, and that destroys no events.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::error::BackupError;
use super::loss::{Kept, loss};
use crate::eventstore::fetch::Limit;

/// How long an export waits for the lock of its directory. Another export holds it for an instant,
/// but the `flock` command of a scheduled job may hold it until this export has finished.
const LOCK_WAIT: Duration = Duration::from_secs(2);

/// Dropping it removes the temporary file.
#[derive(Debug)]
pub(super) struct Target {
    path: PathBuf,
    temporary: PathBuf,
    replace: bool,
}

impl Target {
    /// Creates a temporary file beside `path`, which only its owner can read.
    pub(super) fn create(path: &Path, replace: bool) -> Result<(Target, File), BackupError> {
        // Resolve symbolic links, so that the export replaces the file that a link points to, and
        // keeps the link.
        let real = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        match fs::symlink_metadata(&real) {
            Ok(found) if !found.is_file() => {
                let error = io::Error::other("it is not a regular file");
                return Err(unwritten(path, &error));
            }
            Ok(_) if !replace => return Err(BackupError::Exists(path.to_owned())),
            Err(error) if error.kind() != ErrorKind::NotFound => {
                return Err(unwritten(path, &error));
            }
            _ => {}
        }
        let name = format!("beamlink-export-{:08x}.partial", rand::random::<u32>());
        let temporary = real.with_file_name(name);
        let mut options = OpenOptions::new();
        let file = options.write(true).create_new(true).mode(0o600);
        let file = file.open(&temporary).map_err(|it| unwritten(path, &it))?;
        let target = Target {
            path: real,
            temporary,
            replace,
        };
        Ok((target, file))
    }

    /// Gives the file its name, and writes the directory to the disk. An old file that may have
    /// other events is kept under another name, or stays in its place if `fail_on_loss` is set.
    pub(super) async fn publish(
        self,
        limit: Limit,
        fail_on_loss: bool,
    ) -> Result<Option<Kept>, BackupError> {
        let directory = File::open(self.path.with_file_name("."));
        let current = || identity(&self.path).map_err(|error| unwritten(&self.path, &error));
        let kept = loop {
            let old = current()?;
            if old.is_some() && !self.replace {
                return Err(BackupError::Exists(self.path.clone()));
            }
            // Keep the old file open, so that no new file can reuse its inode. The second call of
            // `current` below relies on that.
            let _open = File::open(&self.path);
            let (path, new) = (self.path.clone(), self.temporary.clone());
            let reason = spawn_blocking(move || old.and_then(|_| loss(&path, &new, limit))).await;
            let reason = reason.map_err(|error| BackupError::Write(error.into()))?;
            if let Ok(directory) = &directory {
                lock(directory).await;
            }
            // Go on only if the path still has the file that was compared. Otherwise another export
            // has published its file meanwhile, and the loop compares with that one.
            if current()? == old {
                break self.take_place(old.is_some(), reason, fail_on_loss)?;
            }
            let _ = directory.as_ref().map(File::unlock);
        };
        drop(self);
        // Ignore errors: the export is complete even if its directory cannot be opened or
        // synchronized.
        let _ = directory.and_then(|directory| directory.unlock().and(directory.sync_all()));
        Ok(kept)
    }

    /// Moves the file to its path. `loss` says why the file that `exists` there must be kept.
    fn take_place(
        &self,
        exists: bool,
        loss: Option<String>,
        fail_on_loss: bool,
    ) -> Result<Option<Kept>, BackupError> {
        let (path, failed) = (self.path.clone(), |error| unwritten(&self.path, &error));
        let kept = match loss {
            Some(reason) if fail_on_loss => return Err(BackupError::Loss { path, reason }),
            Some(reason) => {
                let path = keep(&path).map_err(failed)?;
                Some(Kept { path, reason })
            }
            None => None,
        };
        let moved = if exists {
            fs::rename(&self.temporary, &path)
        } else {
            add_name(&self.temporary, &path)
        };
        match moved {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                Err(BackupError::Exists(path))
            }
            moved => moved.map(|()| kept).map_err(failed),
        }
    }
}

/// Returns the device and the inode of the file at `path`, if there is one. Fails if that is
/// unknown, because the caller would overwrite a file that it takes for absent.
pub(super) fn identity(path: &Path) -> io::Result<Option<(u64, u64)>> {
    match fs::symlink_metadata(path) {
        Ok(found) => Ok(Some((found.dev(), found.ino()))),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Locks `directory` until it is closed. Goes on without the lock if the file system has none.
async fn lock(directory: &File) {
    let locked = async {
        while matches!(directory.try_lock(), Err(TryLockError::WouldBlock)) {
            sleep(Duration::from_millis(5)).await;
        }
    };
    let _ = timeout(LOCK_WAIT, locked).await;
}

/// Gives the file at `path` the first free name of `PATH.kept-1`, `PATH.kept-2` and so on.
fn keep(path: &Path) -> io::Result<PathBuf> {
    let mut number = 0_u64;
    loop {
        number += 1;
        let kept = path.with_added_extension(format!("kept-{number}"));
        match add_name(path, &kept) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            added => return added.map(|()| kept),
        }
    }
}

/// Gives `file` another name, and fails if that exists. Unlike a rename, a link checks this
/// atomically. On a file system without links, the file loses its old name.
fn add_name(file: &Path, name: &Path) -> io::Result<()> {
    match fs::hard_link(file, name) {
        Err(_) if identity(name)?.is_some() => Err(ErrorKind::AlreadyExists.into()),
        Err(_) => fs::rename(file, name),
        linked => linked,
    }
}

impl Drop for Target {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.temporary);
    }
}

fn unwritten(path: &Path, error: &io::Error) -> BackupError {
    let message = format!("{}: {error}", path.display());
    BackupError::Write(io::Error::new(error.kind(), message))
}
