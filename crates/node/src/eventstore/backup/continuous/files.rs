//! Names, lists, creates and opens the files of one store.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File, Metadata, OpenOptions};
use std::io::{self, BufReader, ErrorKind, Seek as _};
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::eventstore::backup::conflicts::fingerprint;
use crate::eventstore::backup::error::BackupError;
use crate::eventstore::backup::format::{Encoder, FormatError, HEADER, Reader, Record};
use crate::eventstore::backup::input::Input;
use crate::eventstore::backup::table::Table;
use crate::eventstore::fetch::Limit;

/// The extension of a file with records.
pub(super) const EVENTS: &str = "events";
/// The extension of an empty file that marks the file with its number as one whose events the store
/// had lost.
pub(super) const LOST: &str = "lost";
/// The directory for the files whose events the store had lost, and has again.
const RESTORED: &str = "restored";
/// The characters that are escaped in a store's name. A peer chooses the name, which could be `..`.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'_').remove(b'-');

/// The disk of a backup. Tests replace it by one that is full at times.
pub(super) trait Disk {
    /// Makes sure that this backup holds the directory.
    fn lock(&self) -> Result<(), BackupError>;

    /// Writes `bytes` at `offset`, and waits until they are on the disk.
    fn write(&self, file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
        file.write_all_at(bytes, offset)?;
        file.sync_data()
    }

    /// Returns how long ago `file` was created; `None` if the file system does not tell.
    fn age(&self, file: &File) -> Option<Duration> {
        file.metadata().ok()?.created().ok()?.elapsed().ok()
    }
}

/// The directory `DIR/STORE`.
#[derive(Debug)]
pub(super) struct StoreDirectory {
    pub(super) path: PathBuf,
    /// The highest number that this backup has given out.
    last: u64,
}

impl StoreDirectory {
    pub(super) fn new(parent: &Path, store: &str) -> StoreDirectory {
        let name = match store {
            "" => "%".to_owned(),
            store => utf8_percent_encode(store, ESCAPED).to_string(),
        };
        StoreDirectory::at(parent.join(name))
    }

    fn at(path: PathBuf) -> StoreDirectory {
        StoreDirectory { path, last: 0 }
    }

    /// Returns the names of the stores that have files in `parent`.
    pub(super) fn stores_in(parent: &Path) -> io::Result<Vec<String>> {
        let mut stores = Vec::new();
        for entry in fs::read_dir(parent)? {
            let entry = entry?;
            let name = entry.file_name();
            let store = percent_decode_str(&name.to_string_lossy())
                .decode_utf8_lossy()
                .into_owned();
            // Skip what cannot be listed, such as `lost+found`.
            let numbers = StoreDirectory::new(parent, &store).numbers(EVENTS);
            if numbers.is_ok_and(|numbers| !numbers.is_empty()) {
                stores.push(store);
            }
        }
        Ok(stores)
    }

    pub(super) fn file(&self, number: u64, extension: &str) -> PathBuf {
        self.path.join(file_name(number, extension))
    }

    /// Returns the numbers of the entries that are named as this backup names its files.
    pub(super) fn numbers(&self, extension: &str) -> Result<BTreeSet<u64>, BackupError> {
        let entries = match fs::read_dir(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(BTreeSet::new()),
            entries => entries.map_err(BackupError::at(&self.path))?,
        };
        let mut numbers = BTreeSet::new();
        for entry in entries {
            let name = entry.map_err(BackupError::at(&self.path))?.file_name();
            let stem = name.to_str().and_then(|name| name.split('.').next());
            let number = stem.and_then(|stem| stem.parse::<u32>().ok().map(u64::from));
            numbers.extend(number.filter(|number| name == *file_name(*number, extension)));
        }
        Ok(numbers)
    }

    fn restored(&self) -> StoreDirectory {
        StoreDirectory::at(self.path.join(RESTORED))
    }

    /// Returns a number that no file has, also in `restored/`.
    fn unused_number(&self) -> Result<u64, BackupError> {
        let restored = self.restored().numbers(EVENTS)?;
        let used = [self.numbers(EVENTS)?, self.numbers(LOST)?, restored];
        Ok(used.into_iter().flatten().fold(self.last, u64::max) + 1)
    }

    /// Creates the next file, and this directory if it does not exist.
    pub(super) fn create(&mut self, disk: &impl Disk) -> Result<GrowingFile, BackupError> {
        disk.lock()?;
        create_directory(&self.path)?;
        let number = self.unused_number()?;
        let path = self.file(number, EVENTS);
        let file = private().create_new(true).open(&path);
        let file = file.map_err(BackupError::at(&path))?;
        self.last = number;
        Ok(GrowingFile {
            number,
            path,
            file,
            length: 0,
            encoder: Encoder::continuous(),
            unwritten: Vec::new(),
        })
    }

    /// Opens the largest intact file that has no mark, and returns it with its fingerprints.
    pub(super) fn reopen(
        &mut self,
        disk: &impl Disk,
        limit: Limit,
    ) -> Result<Option<(GrowingFile, Table)>, BackupError> {
        disk.lock()?;
        let unmarked = &self.numbers(EVENTS)? - &self.numbers(LOST)?;
        let sizes = unmarked.into_iter().filter_map(|number| {
            let metadata = fs::symlink_metadata(self.file(number, EVENTS)).ok()?;
            metadata.is_file().then_some((metadata.len(), number))
        });
        // Skip a file that cannot be continued. It is then an older one, and the log names it.
        let mut largest_first = BTreeSet::from_iter(sizes).into_iter().rev();
        let reopen = |(_, number)| GrowingFile::reopen(number, self.file(number, EVENTS), limit);
        let reopened = largest_first.find_map(reopen);
        self.last = reopened.as_ref().map_or(self.last, |(file, _)| file.number);
        Ok(reopened)
    }

    /// Notes on the disk that the store had lost the events of a file.
    pub(super) fn mark_as_lost(&self, number: u64) -> Result<(), BackupError> {
        let path = self.file(number, LOST);
        let created = private().create(true).open(&path);
        let synced = created.and_then(|_| sync_parent(&path));
        synced.map_err(BackupError::at(&path))
    }

    /// Moves a file to `restored/`, and returns its new path.
    pub(super) fn move_to_restored(&self, number: u64) -> Result<PathBuf, BackupError> {
        let restored = self.restored();
        create_directory(&restored.path)?;
        // Take another number if the user has copied the file out of `restored/`.
        let target = match restored.numbers(EVENTS)?.contains(&number) {
            true => restored.file(self.unused_number()?, EVENTS),
            false => restored.file(number, EVENTS),
        };
        let moved = fs::rename(self.file(number, EVENTS), &target);
        let synced = moved.and_then(|()| sync_parent(&target));
        synced.map_err(BackupError::at(&target))?;
        Ok(target)
    }

    /// Opens the files that have records. It lists them again if the backup removes one meanwhile,
    /// because a newer file has taken that one's place.
    fn open_all(&self) -> Result<Vec<(PathBuf, File)>, BackupError> {
        let mut numbers = self.numbers(EVENTS)?;
        loop {
            let opened = numbers.iter().filter_map(|number| {
                let path = self.file(*number, EVENTS);
                match File::open(&path).and_then(|file| Ok((file.metadata()?.len(), file))) {
                    Ok((length, file)) => (length > HEADER).then_some(Ok((path, file))),
                    Err(error) => Some(Err(BackupError::at(&path)(error))),
                }
            });
            let opened = opened.collect();
            match self.numbers(EVENTS)? {
                now if now == numbers => return opened,
                now => numbers = now,
            }
        }
    }
}

/// Returns whether the backup has marked the file at `path` as one whose events the store had lost.
pub(in crate::eventstore::backup) fn is_marked(path: &Path) -> bool {
    path.with_extension(LOST).is_file()
}

/// Opens the files of `store` that have records. `path` is `DIR` or `DIR/STORE`.
pub(in crate::eventstore::backup) fn open_unchecked(
    path: &Path,
    store: &str,
) -> Result<Vec<(PathBuf, File)>, BackupError> {
    let inner = StoreDirectory::new(path, store);
    // Accept only this store's own directory, because an import into another cannot be undone.
    let is_own = path
        .canonicalize()
        .is_ok_and(|path| path.file_name() == inner.path.file_name());
    let directory = match is_own && inner.numbers(EVENTS)?.is_empty() {
        true => StoreDirectory::at(path.to_owned()),
        false => inner,
    };
    match directory.open_all()? {
        files if files.is_empty() => Err(BackupError::NoFiles(directory.path)),
        files => Ok(files),
    }
}

/// Opens and checks those files. The one with most events comes first, because an import lets the
/// first file keep the names of its streams.
pub(in crate::eventstore::backup) fn open_files(
    path: &Path,
    store: &str,
    limit: Limit,
) -> Result<Vec<(PathBuf, File)>, BackupError> {
    let count = |mut file: &File| -> Result<u64, FormatError> {
        let counts = Input::open(file.try_clone()?, limit)?.check(limit)?;
        file.rewind()?;
        Ok(counts.events)
    };
    let mut files = Vec::new();
    for (path, file) in open_unchecked(path, store)? {
        match count(&file) {
            Ok(events) => files.push((events, (path, file))),
            Err(source) => return Err(BackupError::File { path, source }),
        }
    }
    files.sort_by_key(|(events, _)| Reverse(*events));
    Ok(files.into_iter().map(|(_, file)| file).collect())
}

/// A file to which the backup appends.
pub(super) struct GrowingFile {
    pub(super) number: u64,
    pub(super) path: PathBuf,
    file: File,
    /// The number of bytes that are on the disk.
    length: u64,
    encoder: Encoder,
    unwritten: Vec<u8>,
}

impl GrowingFile {
    /// Reads a file of a continuous backup, and cuts off a torn last record.
    fn reopen(number: u64, path: PathBuf, limit: Limit) -> Option<(GrowingFile, Table)> {
        let file = private().read(true).open(&path).ok()?;
        let reader = Reader::of_any_version(BufReader::new(&file), limit).ok();
        let (mut reader, mut table) = (
            reader.filter(|reader| reader.is_continuous)?,
            Table::default(),
        );
        let (length, encoder) = loop {
            let intact = (reader.offset, reader.encoder());
            let hash = |Record { key, value }: &Record, _| fingerprint(key, value);
            if table.read_next(&mut reader, hash).ok()?.is_none() {
                break intact;
            }
        };
        file.set_len(length).and_then(|()| file.sync_data()).ok()?;
        let file = GrowingFile {
            number,
            path,
            file,
            length,
            encoder,
            unwritten: Vec::new(),
        };
        Some((file, table))
    }

    /// Returns how long ago the file was begun, if that is known.
    pub(super) fn age(&self, disk: &impl Disk) -> Option<Duration> {
        disk.age(&self.file)
    }

    /// Adds an encoded record, which the next [`GrowingFile::flush`] writes.
    pub(super) fn add(&mut self, body: &[u8]) {
        self.encoder.frame(body);
    }

    /// Writes and syncs the new records. After an error, the next call writes the same bytes to the
    /// same place, so that a reader sees at most a torn last record.
    pub(super) fn flush(&mut self, disk: &impl Disk) -> Result<(), BackupError> {
        self.unwritten.extend(self.encoder.take());
        if self.unwritten.is_empty() {
            return Ok(());
        }
        let written = disk.write(&self.file, &self.unwritten, self.length);
        let synced = written.and_then(|()| match self.length {
            0 => sync_parent(&self.path),
            _ => Ok(()),
        });
        synced.map_err(BackupError::at(&self.path))?;
        self.length += std::mem::take(&mut self.unwritten).len() as u64;
        Ok(())
    }

    /// Returns whether the last [`GrowingFile::flush`] has succeeded.
    pub(super) fn is_flushed(&self) -> bool {
        self.unwritten.is_empty()
    }

    /// Returns whether the file is still at its path, with all that was written to it.
    pub(super) fn is_in_place(&self) -> Result<bool, BackupError> {
        let found = file_at(&self.path, &self.file).map_err(BackupError::at(&self.path))?;
        Ok(found.is_some_and(|found| found.len() >= self.length))
    }

    /// Returns the metadata of the file if all its records are on the disk, and nothing else is.
    pub(super) fn finished(&self) -> Option<Metadata> {
        let metadata = self.file.metadata().ok()?;
        (self.is_flushed() && metadata.len() == self.length).then_some(metadata)
    }
}

/// Returns the metadata of what is at `path`, if that is `file`.
pub(super) fn file_at(path: &Path, file: &File) -> io::Result<Option<Metadata>> {
    let found = match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        found => found?,
    };
    let open = file.metadata()?;
    Ok(((found.dev(), found.ino()) == (open.dev(), open.ino())).then_some(found))
}

/// Returns the options for writing a file that only its owner can read.
pub(super) fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true).mode(0o600);
    options
}

/// Creates a directory that only its owner can enter, unless it exists.
pub(super) fn create_directory(path: &Path) -> Result<(), BackupError> {
    if path.is_dir() {
        return Ok(());
    }
    let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
    let synced = created.and_then(|()| sync_parent(path));
    synced.map_err(BackupError::at(path))
}

/// Writes the directory entry of `path` to the disk.
fn sync_parent(path: &Path) -> io::Result<()> {
    File::open(path.with_file_name("."))?.sync_all()
}

fn file_name(number: u64, extension: &str) -> String {
    format!("{number:06}.{extension}")
}
