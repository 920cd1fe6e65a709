//! Decides what becomes of the files to which the backup no longer appends.
//!
//! A file is deleted once the complete current file has all its events. Those that were overwritten
//! are first carried over to it. A file is *lost* if the store has shown a sign of an erasure. A
//! lost file is never deleted: it moves to `restored/` once its events are back. A file that cannot
//! be read stays where it is.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata};
use std::io::{self, BufReader, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::comparison::{Comparison, overwritten};
use super::copier::Copier;
use super::files::{EVENTS, LOST, StoreDirectory};
use crate::eventstore::backup::conflicts::fingerprint;
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{FormatError, Reader, Record};
use crate::eventstore::backup::table::Table;
use crate::eventstore::fetch::Limit;
use crate::log;

/// The most records and bytes of one step of reading. New events wait for a step.
const STEP: (usize, u64) = (1000, 4 << 20);
/// How long a lost file stays for its snapshots after its events are back. An import stores them
/// last, and may have to be repeated. But the application may also have deleted them since.
const WAIT_FOR_SNAPSHOTS: Duration = Duration::from_secs(3600);

/// What changes when somebody replaces a file, writes to it, or corrects its mode.
#[derive(Debug, PartialEq, Eq)]
struct Identity {
    inode: (u64, u64),
    length: u64,
    changed: (i64, i64),
}

impl Identity {
    fn of(metadata: &Metadata) -> Identity {
        Identity {
            inode: (metadata.dev(), metadata.ino()),
            length: metadata.len(),
            changed: (metadata.ctime(), metadata.ctime_nsec()),
        }
    }

    /// Returns the identity of the regular file at `path`. A link is not a file of the backup.
    fn at(path: &Path) -> Result<Option<Identity>, BackupError> {
        match fs::symlink_metadata(path) {
            Ok(found) => Ok(found.is_file().then(|| Identity::of(&found))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(BackupError::at(path)(error)),
        }
    }
}

/// What the store lacks of the saved events. Each count is `None` while it is unknown.
#[derive(Debug, Clone, Default)]
pub(super) struct Lacking {
    /// The number of events that it has lost.
    pub(super) missing: Option<u64>,
    /// The number of events in whose places it has written others.
    pub(super) overwritten: Option<u64>,
    /// The files that have the lost events.
    pub(super) files: Vec<PathBuf>,
}

enum Reading {
    NotBegun,
    Begun(Box<Reader<BufReader<File>>>),
    Done,
    /// Only the records before an error were read.
    Failed,
}

impl Reading {
    fn is_finished(&self) -> bool {
        matches!(self, Reading::Done | Reading::Failed)
    }

    /// Calls `next` for the next records of the file at `path`, until that returns `false`.
    fn step(
        &mut self,
        path: &Path,
        limit: Limit,
        mut next: impl FnMut(&mut Reader<BufReader<File>>) -> Result<bool, FormatError>,
    ) {
        let mut read = |before| {
            let mut reader = match before {
                Reading::Begun(reader) => reader,
                _ => match Reader::of_any_version(BufReader::new(File::open(path)?), limit) {
                    Ok(reader) if reader.is_continuous => Box::new(reader),
                    Ok(_) => Err(io::Error::other("it was not written by `--backup`"))?,
                    // The backup was stopped before it had written the header.
                    Err(FormatError::Incomplete { .. }) => return Ok(Reading::Done),
                    Err(error) => return Err(error),
                },
            };
            let end = reader.offset + STEP.1;
            for _ in 0..STEP.0 {
                if !next(&mut reader)? {
                    return Ok(Reading::Done);
                }
                if reader.offset > end {
                    break;
                }
            }
            Ok(Reading::Begun(reader))
        };
        *self = read(std::mem::replace(self, Reading::Failed)).unwrap_or_else(|error| {
            let path = path.display();
            log!(
                warn,
                "{path}: {error}. The backup keeps the file, and `restore` refuses it"
            );
            Reading::Failed
        });
    }
}

struct OlderFile {
    identity: Identity,
    reading: Reading,
    /// The second reading, which finds the overwritten events that the current file lacks.
    carrying: Reading,
    /// The fingerprints of the events that were read.
    table: Table,
    is_lost: bool,
    /// The result of the last comparison with the current file.
    comparison: Option<Comparison>,
    /// Since when the store has had all its events again.
    back_since: Option<Instant>,
}

impl OlderFile {
    fn new(identity: Identity, is_lost: bool) -> OlderFile {
        OlderFile {
            identity,
            reading: Reading::NotBegun,
            carrying: Reading::Done,
            table: Table::default(),
            is_lost,
            comparison: None,
            back_since: None,
        }
    }
}

/// The files of a store besides the current and the daily one, by their numbers.
pub(super) struct OlderFiles {
    files: BTreeMap<u64, OlderFile>,
    limit: Limit,
    /// Whether a file or the store has changed since the last comparison.
    pub(super) is_outdated: bool,
    /// Whether the last comparison has covered all files.
    pub(super) are_compared: bool,
    pub(super) lacking: Lacking,
}

impl OlderFiles {
    pub(super) fn new(limit: Limit) -> OlderFiles {
        OlderFiles {
            files: BTreeMap::new(),
            limit,
            is_outdated: true,
            are_compared: false,
            lacking: Lacking::default(),
        }
    }

    /// Returns the fingerprints of each file, as far as it was read.
    pub(super) fn tables(&self) -> impl Iterator<Item = &Table> {
        self.files.values().map(|file| &file.table)
    }

    /// Takes over a file to which the backup has appended until now.
    pub(super) fn add(&mut self, copier: Copier, is_lost: bool) {
        // Skip a file that differs from what the copier has added. `refresh` finds and reads it.
        if let Some(metadata) = copier.file.finished() {
            let file = OlderFile {
                reading: Reading::Done,
                table: copier.table,
                ..OlderFile::new(Identity::of(&metadata), is_lost)
            };
            self.files.insert(copier.file.number, file);
        }
        self.is_outdated = true;
    }

    /// Notices the files that were added, changed or moved away, and keeps the marks of the lost
    /// ones on the disk. `growing` has the numbers of the files to which the backup appends.
    pub(super) fn refresh(
        &mut self,
        directory: &StoreDirectory,
        growing: &[u64],
    ) -> Result<(), BackupError> {
        let (numbers, marked) = (directory.numbers(EVENTS)?, directory.numbers(LOST)?);
        let mut found = BTreeMap::new();
        for &number in numbers.iter().filter(|number| !growing.contains(number)) {
            let identity = Identity::at(&directory.file(number, EVENTS))?;
            found.extend(identity.map(|identity| (number, identity)));
        }
        let before = self.files.len();
        self.files.retain(|number, _| found.contains_key(number));
        self.is_outdated |= self.files.len() < before;
        for (number, identity) in found {
            let known = self.files.get(&number);
            if known.is_none_or(|known| known.identity != identity) {
                let is_lost = marked.contains(&number) || known.is_some_and(|known| known.is_lost);
                self.files.insert(number, OlderFile::new(identity, is_lost));
            }
        }
        for &number in marked.difference(&numbers) {
            let path = directory.file(number, LOST);
            fs::remove_file(&path).map_err(BackupError::at(&path))?;
        }
        let lost = self.files.iter().filter(|(_, file)| file.is_lost);
        lost.filter(|(number, _)| !marked.contains(number))
            .try_for_each(|(number, _)| directory.mark_as_lost(*number))
    }

    /// Reads a part of the first file that is not read yet. Returns `false` if there is none.
    pub(super) fn read_step(&mut self, directory: &StoreDirectory) -> bool {
        let mut files = self.files.iter_mut();
        let Some((number, file)) = files.find(|(_, file)| !file.reading.is_finished()) else {
            return false;
        };
        let hash = |Record { key, value }: &Record, _| fingerprint(key, value);
        let path = directory.file(*number, EVENTS);
        file.reading.step(&path, self.limit, |reader| {
            Ok(file.table.read_next(reader, hash)?.is_some())
        });
        self.is_outdated |= file.reading.is_finished();
        true
    }

    /// Reads a part of the first file that has overwritten events to carry over, and hands those to
    /// `current`. Returns `false` if there is no such file.
    pub(super) fn carry_step(&mut self, directory: &StoreDirectory, current: &mut Copier) -> bool {
        let mut files = self.files.iter_mut();
        let Some((number, file)) = files.find(|(_, file)| !file.carrying.is_finished()) else {
            return false;
        };
        let wanted = file
            .comparison
            .as_ref()
            .map(|comparison| &comparison.overwritten);
        let is_wanted = |Record { key, value }: &Record| {
            wanted.is_some_and(|wanted| wanted.contains(&fingerprint(key, value)))
        };
        let path = directory.file(*number, EVENTS);
        file.carrying.step(&path, self.limit, |reader| {
            let record = reader.next_appended()?;
            record
                .iter()
                .filter(|record| is_wanted(record))
                .for_each(|record| current.carry(record));
            Ok(record.is_some())
        });
        true
    }

    /// Compares the files that are read with `current`, which must be complete and on the disk.
    pub(super) fn compare(&mut self, directory: &StoreDirectory, current: &Table, now: Instant) {
        if !std::mem::take(&mut self.is_outdated) {
            return;
        }
        let (mut counted, mut missing, mut is_known) = (Vec::new(), 0, true);
        let (mut overwritten, mut files) = (BTreeSet::from_iter(overwritten(current)), Vec::new());
        for (number, file) in &mut self.files {
            is_known &= matches!(file.reading, Reading::Done);
            if !file.reading.is_finished() {
                continue;
            }
            let comparison = Comparison::of(&file.table, current, &counted);
            // Judge a file without events by its snapshots, because no other file may have them.
            let lost_snapshots = comparison.lacks_snapshots && file.table.streams.is_empty();
            file.is_lost |= comparison.shows_loss || lost_snapshots;
            let is_back = comparison.missing == 0;
            file.back_since = is_back.then(|| file.back_since.unwrap_or(now));
            if is_back
                && !comparison.overwritten.is_empty()
                && matches!(
                    (&file.reading, &file.carrying),
                    (Reading::Done, Reading::Done)
                )
            {
                file.carrying = Reading::NotBegun;
            }
            files.extend((!is_back).then(|| directory.file(*number, EVENTS)));
            missing += comparison.newly_missing;
            overwritten.extend(&comparison.overwritten);
            file.comparison = Some(comparison);
            counted.push(&file.table);
        }
        self.are_compared = counted.len() == self.files.len();
        let known = |count| (is_known || count > 0).then_some(count);
        self.lacking = Lacking {
            missing: known(missing),
            overwritten: known(overwritten.len() as u64),
            files,
        };
    }

    /// Deletes or moves the files that the last comparison has found in `current`.
    pub(super) fn remove_finished(
        &mut self,
        directory: &StoreDirectory,
        current: &Copier,
        now: Instant,
    ) -> Result<(), BackupError> {
        let finished = self.files.iter().filter(|(_, file)| {
            let (Reading::Done, Some(comparison), Some(since)) =
                (&file.reading, &file.comparison, file.back_since)
            else {
                return false;
            };
            let waits = file.is_lost && comparison.lacks_snapshots;
            comparison.overwritten.is_empty() && (!waits || now >= since + WAIT_FOR_SNAPSHOTS)
        });
        for number in Vec::from_iter(finished.map(|(number, _)| *number)) {
            let (file, path) = (&self.files[&number], directory.file(number, EVENTS));
            // Look at both files once more, because the user may have just moved one.
            if !current.file.is_in_place()? || Identity::at(&path)?.as_ref() != Some(&file.identity)
            {
                continue;
            }
            if file.is_lost {
                let moved = directory.move_to_restored(number)?;
                let (path, moved) = (path.display(), moved.display());
                log!(
                    info,
                    "the store has the events of {path} again: it is now {moved}"
                );
            } else {
                fs::remove_file(&path).map_err(BackupError::at(&path))?;
            }
            self.files.remove(&number);
        }
        Ok(())
    }
}
