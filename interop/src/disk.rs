//! A small disk in memory, which a test can fill. It needs root.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::process::Command;

use crate::skip::{OrBroken as _, broken};

/// A file system that is unmounted when it is dropped.
#[derive(Debug)]
pub struct Disk(PathBuf);

impl Disk {
    /// Creates `directory`, and mounts an empty file system there.
    pub(crate) fn mount(directory: PathBuf) -> Disk {
        fs::create_dir(&directory).or_broken(directory.display());
        let options = ["-t", "tmpfs", "-o", "size=128m", "tmpfs"].map(OsStr::new);
        mount(options.into_iter().chain([directory.as_os_str()]));
        Disk(directory)
    }

    /// Leaves no room on it.
    pub fn fill(&self) {
        let filler = File::options()
            .create(true)
            .append(true)
            .open(self.0.join("filler"));
        let mut filler = filler.or_broken(self.0.display());
        // Write zeros until the disk is full. The copy always ends with that error, so ignore it.
        let _ = io::copy(&mut io::repeat(0), &mut filler);
    }

    /// Gives back the room that [`Disk::fill`] has taken.
    pub fn free(&self) {
        fs::remove_file(self.0.join("filler")).or_broken(self.0.display());
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Ignore a failure to unmount, because a leftover tmpfs only takes up memory.
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

/// Runs `mount`, which must succeed.
pub(crate) fn mount(arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) {
    let output = Command::new("mount").args(arguments).output();
    let output = output.or_broken("mount");
    if !output.status.success() {
        broken("mount", String::from_utf8_lossy(&output.stderr).trim());
    }
}
