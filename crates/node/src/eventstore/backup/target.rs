//! A file that gets its name only when it is complete and on the disk.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use super::error::BackupError;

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
        // A symbolic link stays, and the file that it points to is replaced.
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

    /// Gives the file its name, and writes the directory to the disk.
    pub(super) fn publish(self) -> Result<(), BackupError> {
        // Unlike a rename, a link fails if somebody has created the file meanwhile. Some file
        // systems have no links.
        if self.replace || fs::hard_link(&self.temporary, &self.path).is_err() {
            if !self.replace && self.path.exists() {
                return Err(BackupError::Exists(self.path.clone()));
            }
            fs::rename(&self.temporary, &self.path).map_err(|it| unwritten(&self.path, &it))?;
        }
        let directory = self.path.with_file_name(".");
        drop(self);
        // The export is complete even if its directory cannot be opened or synchronized.
        let _ = File::open(directory).and_then(|directory| directory.sync_all());
        Ok(())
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
