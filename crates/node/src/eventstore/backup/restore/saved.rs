//! Indexes a file of either format, so that its records can be compared and read in any order.

use std::fs::File;
use std::io::{BufReader, Seek as _};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use crate::eventstore::backup::conflicts::fingerprint;
use crate::eventstore::backup::continuous::is_marked;
use crate::eventstore::backup::format::{FormatError, Reader, Record, created};
use crate::eventstore::backup::input::body_at;
use crate::eventstore::backup::table::Table;
use crate::eventstore::backup::writer::Size;
use crate::eventstore::fetch::Limit;

/// An intact export, or an intact file of a continuous backup.
pub(in crate::eventstore::backup) struct SavedFile {
    pub(super) path: PathBuf,
    file: File,
    /// The position of the header.
    start: u64,
    pub(in crate::eventstore::backup) fingerprints: Table,
    /// The offsets of the same records.
    pub(super) offsets: Table,
    /// The time of the newest event, in microseconds since 1970.
    pub(super) newest: Option<i64>,
    /// Whether it is a file of a continuous backup, and has no mark of a loss.
    pub(super) follows_store: bool,
}

impl SavedFile {
    /// Reads and checks `file` from its position on. `path` names it, and leads to its mark.
    pub(in crate::eventstore::backup) fn read(
        path: PathBuf,
        mut file: File,
        limit: Limit,
    ) -> Result<SavedFile, FormatError> {
        let start = file.stream_position()?;
        let mut reader = Reader::of_any_version(BufReader::new(&file), limit)?;
        let (mut fingerprints, mut offsets) = (Table::default(), Table::default());
        let mut newest = None;
        while let Some(Record { key, value }) = offsets.read_next(&mut reader, |_, at| at)? {
            fingerprints.insert(&key, fingerprint(&key, &value));
            newest = newest.max(created(&value).filter(|_| key.source.is_none()));
        }
        let tables = [&mut fingerprints, &mut offsets].into_iter();
        let streams = tables.flat_map(|table| table.streams.values_mut());
        streams.for_each(Vec::shrink_to_fit);
        Ok(SavedFile {
            follows_store: reader.is_continuous && !is_marked(&path),
            path,
            file,
            start,
            fingerprints,
            offsets,
            newest,
        })
    }

    /// Returns the record at one of the `offsets`, and its size.
    pub(super) fn record(&self, offset: u64) -> Result<(Record, Size), FormatError> {
        let read_at = |bytes: &mut [u8], at| self.file.read_exact_at(bytes, self.start + at);
        let body = body_at(read_at, offset)?;
        let size = Size::of(&body);
        let reason = "the file has changed while it was read";
        let record = Record::decode(body).ok_or(FormatError::Damaged { offset, reason })?;
        Ok((record, size))
    }
}
