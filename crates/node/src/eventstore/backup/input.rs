//! Indexes a regular file of either format, and reads it as an export, any number of times.

use std::fs::File;
use std::io::{self, BufReader, Cursor, Read, Seek as _, SeekFrom};
use std::os::unix::fs::FileExt as _;

use tokio::task::spawn_blocking;

use super::conflicts::{Families, is_conflict};
use super::format::{Counts, Encoder, FormatError, LARGEST, Reader, Record};
use super::table::Table;
use crate::eventstore::fetch::Limit;

/// An export, or a file of a continuous backup.
pub(super) struct Input {
    file: File,
    /// The position of the header.
    start: u64,
    /// It is `None` for an export, which is sorted already.
    index: Option<Index>,
}

impl Input {
    /// Reads the header at the file's position, and indexes a file of a continuous backup.
    pub(super) fn open(mut file: File, limit: Limit) -> Result<Input, FormatError> {
        let start = file.stream_position()?;
        let reader = Reader::of_any_version(BufReader::new(&file), limit)?;
        let index = reader.is_continuous.then(|| Index::of(reader, |_| {}));
        let mut index = index.transpose()?;
        // Leave out the snapshots of streams that have a conflict stream. The file keeps a snapshot
        // that a restore has deleted, beside the history that has replaced its own.
        if let Some(Index { offsets }) = &mut index {
            let doubtful = Families::of(offsets.streams.keys().filter(|name| is_conflict(name)));
            offsets.snapshots.retain(|key, _| !doubtful.own(key));
        }
        Ok(Input { file, start, index })
    }

    /// Checks that the whole file is intact, and returns its counts.
    pub(super) fn check(&self, limit: Limit) -> Result<Counts, FormatError> {
        if let Some(index) = &self.index {
            return Ok(index.offsets.counts());
        }
        let mut reader = Reader::within(BufReader::new(self.read()?), limit)?;
        while reader.next()?.is_some() {}
        Ok(reader.counts)
    }

    /// Returns the bytes of an export with the file's records.
    pub(super) fn read(&self) -> Result<Box<dyn Read + Send>, FormatError> {
        let (mut file, start) = (self.file.try_clone()?, self.start);
        let Some(index) = &self.index else {
            file.seek(SeekFrom::Start(start))?;
            return Ok(Box::new(file));
        };
        let read_at = move |bytes: &mut [u8], offset| file.read_exact_at(bytes, start + offset);
        Ok(Box::new(index.export(read_at)))
    }
}

/// The offset of each record in a file of either format.
#[doc(hidden)]
pub struct Index {
    pub(super) offsets: Table,
}

impl Index {
    /// Reads a whole file. This is public only for the fuzzer.
    pub fn read(input: impl Read) -> Result<Index, FormatError> {
        Index::of(Reader::of_any_version(input, Limit::NONE)?, |_| {})
    }

    /// Reads and checks all records, and shows each to `visit`.
    pub(super) fn of(
        mut reader: Reader<impl Read>,
        mut visit: impl FnMut(Record),
    ) -> Result<Index, FormatError> {
        let mut offsets = Table::default();
        while let Some(record) = offsets.read_next(&mut reader, |_, offset| offset)? {
            visit(record);
        }
        offsets.shrink_to_fit();
        Ok(Index { offsets })
    }

    /// Returns the bytes of an export, without the superseded events. `read_at` fills a buffer from
    /// an offset of the indexed file.
    pub fn export<F>(&self, read_at: F) -> impl Read + use<F>
    where
        F: Fn(&mut [u8], u64) -> io::Result<()>,
    {
        let mut encoder = Encoder::new();
        encoder.counts = self.offsets.counts();
        let events = self.offsets.streams.values().flatten();
        let offsets = events.chain(self.offsets.snapshots.values()).copied();
        Sorted {
            offsets: Vec::from_iter(offsets).into_iter(),
            read_at,
            encoder: Some(encoder),
            encoded: Cursor::default(),
        }
    }
}

/// Encodes an export record by record, while it is read.
struct Sorted<F> {
    offsets: std::vec::IntoIter<u64>,
    read_at: F,
    /// It is `None` after the end record.
    encoder: Option<Encoder>,
    encoded: Cursor<Vec<u8>>,
}

impl<F: Fn(&mut [u8], u64) -> io::Result<()>> Sorted<F> {
    /// Returns the next record or the end record, and then no bytes.
    fn encode_next(&mut self) -> io::Result<Vec<u8>> {
        let (Some(encoder), Some(offset)) = (&mut self.encoder, self.offsets.next()) else {
            return Ok(self.encoder.take().map(Encoder::finish).unwrap_or_default());
        };
        encoder.frame(&body_at(&self.read_at, offset)?);
        Ok(encoder.take())
    }
}

impl<F: Fn(&mut [u8], u64) -> io::Result<()>> Read for Sorted<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.encoded.position() == self.encoded.get_ref().len() as u64 {
            self.encoded = Cursor::new(self.encode_next()?);
        }
        self.encoded.read(buffer)
    }
}

/// Returns the encoded record at `offset`. It does not check the record again, because neither an
/// export nor a backup changes what it has written.
pub(super) fn body_at(
    read_at: impl Fn(&mut [u8], u64) -> io::Result<()>,
    offset: u64,
) -> io::Result<Vec<u8>> {
    let mut size = [0; 4];
    read_at(&mut size, offset)?;
    let mut body = vec![0; u32::from_be_bytes(size).min(LARGEST) as usize];
    read_at(&mut body, offset + 4)?;
    Ok(body)
}

/// Begins to read files on a thread that may block, and returns the result when that has finished.
pub(super) fn read_blocking<T, E>(
    read: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> impl Future<Output = Result<T, E>>
where
    T: Send + 'static,
    E: From<FormatError> + Send + 'static,
{
    let reading = spawn_blocking(read);
    async {
        reading
            .await
            .map_err(|error| FormatError::Read(error.into()))?
    }
}
