//! Finds out whether a file has events that a new export lacks.

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use super::format::{FormatError, Reader};
use crate::eventstore::fetch::Limit;

/// A file that an export has renamed, because replacing it could have destroyed events.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Kept {
    /// The file's new path: the old path followed by `.kept-1`, or by the next unused number.
    pub path: PathBuf,
    /// A human-readable explanation of why the file was kept.
    pub reason: String,
}

/// Says why `old` must not be lost when `new` takes its place. Returns `None` if `old` is empty, or
/// is an intact export whose events are all in `new`.
pub(super) fn loss(old: &Path, new: &Path, limit: Limit) -> Option<String> {
    if old.metadata().is_ok_and(|old| old.len() == 0) {
        return None;
    }
    let unknown = |error| {
        Some(format!(
            "it cannot be compared with the new export ({error})"
        ))
    };
    missing(old, new, limit).unwrap_or_else(unknown)
}

/// Describes the events of `old` that `new` lacks. Counts alone would not show them if the store
/// has grown since a reset. Snapshots are ignored, because applications replace and delete them.
fn missing(old: &Path, new: &Path, limit: Limit) -> Result<Option<String>, FormatError> {
    let open = |path| Reader::within(BufReader::new(File::open(path)?), limit);
    let (mut old, mut new) = (open(old)?, open(new)?);
    let (mut count, mut first, mut other) = (0_u64, None, new.next()?);
    while let Some(record) = old.next()? {
        if record.key.source.is_some() {
            continue;
        }
        // Advance in the new export up to this key. One pass is enough, because both files are
        // sorted by key.
        while other.as_ref().is_some_and(|other| other.key < record.key) {
            other = new.next()?;
        }
        if other.as_ref() != Some(&record) {
            count += 1;
            first.get_or_insert(record.key);
        }
    }
    let all = old.counts.events;
    Ok(first
        .map(|first| format!("the new export lacks {count} of its {all} events, first {first}")))
}
