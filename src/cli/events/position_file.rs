//! The file of `events tail --position`: a [`Position`] as JSON.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, ErrorKind, Write as _};
use std::path::Path;

use beamlink::eventstore::Position;

use crate::cli::exit::Exit;
use crate::cli::visit::Failure;

/// Returns `None` if the file does not exist.
pub(super) fn load(path: &Path) -> Result<Option<Position>, Failure> {
    let read = || {
        // Accept only a regular file, because `save` renames a new file to this path, which would
        // replace a device or a symbolic link.
        if !fs::symlink_metadata(path)?.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        let mut file = BufReader::new(File::open(path)?);
        if file.fill_buf()?.starts_with("\u{feff}".as_bytes()) {
            file.seek_relative(3)?;
        }
        Ok(serde_json::from_reader(file)?)
    };
    match read() {
        Ok(position) => Ok(Some(position)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Failure::usage(format!(
            "{} is not a position file of `events tail`: {error}; specify another file",
            path.display()
        ))),
    }
}

/// Replaces the file in one step.
pub(super) fn save(path: &Path, position: &Position) -> Result<(), Failure> {
    let temporary = path.with_added_extension(format!("{:08x}.partial", rand::random::<u32>()));
    let write = || {
        let mut file = File::create_new(&temporary)?;
        file.write_all(&serde_json::to_vec(position)?)?;
        file.sync_all()?;
        fs::rename(&temporary, path)
    };
    write().map_err(|error| {
        let _ = fs::remove_file(&temporary);
        let message = format!("cannot write the position to {}: {error}", path.display());
        Failure::new(Exit::Unwritten, message)
    })
}
