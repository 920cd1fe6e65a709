//! Encodes and decodes exports and the files of a continuous backup. `docs/BACKUP.md` describes
//! both formats.

use std::fmt;
use std::io::{self, Read};

use bytes::Bytes;
use flate2::Crc;

use crate::eventstore::fetch::{Limit, excess, terms_in};
use crate::eventstore::records::as_map;
use crate::term::{Decoder, Fault, Term, skip};

/// A conversion of the encoding changes the first byte, and one of the line ends the last three.
const SIGNATURE: &[u8] = b"\x89beamlink events\r\n\n";
/// The version of an export.
const EXPORT: u32 = 1;
/// The version of a file of a continuous backup.
const CONTINUOUS: u32 = 2;
/// The size of the signature and the version, in bytes.
pub(super) const HEADER: u64 = SIGNATURE.len() as u64 + 4;
/// The limit for one encoded record, in bytes.
pub(super) const LARGEST: u32 = 256 << 20;

/// The number of streams, events and snapshots in an export.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// The number of streams.
    pub streams: u64,
    /// The number of events in all streams.
    pub events: u64,
    /// The number of snapshots.
    pub snapshots: u64,
}

impl Counts {
    pub(super) fn records(&self) -> u64 {
        self.events + self.snapshots
    }

    fn end_record(&self) -> Term {
        let counts = [self.streams, self.events, self.snapshots].map(integer);
        Term::tuple([Term::atom("end")].into_iter().chain(counts))
    }
}

/// Why bytes are not a complete export, or why a record cannot be exported.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum FormatError {
    /// The input cannot be read.
    #[error("cannot read the export: {0}")]
    Read(#[from] io::Error),
    /// The input does not begin with the signature bytes that identify an export.
    #[error("this is not an export of `beamlink events export`; unpack it if it is compressed")]
    NotAnExport,
    /// The export was converted as if it were text, which changed its line endings or encoding.
    #[error(
        "the export is binary, but it was converted as text (line endings or encoding); export \
         and copy it without `docker -t`, `ssh -t` or PowerShell's `>`"
    )]
    Converted,
    /// The export has a version that this release does not know.
    #[error("the export has format version {0}, not 1 or 2; import it with a newer beamlink")]
    Version(u32),
    /// The input is a file of a continuous backup, which cannot be read in one pass.
    #[error("this is a file of a continuous backup, which can be imported only as a regular file")]
    Continuous,
    /// The input ends before the end record.
    #[error("the export is incomplete: it ends after {length} bytes, before its end record")]
    Incomplete {
        /// The number of bytes in the input.
        length: u64,
    },
    /// The input is corrupt.
    #[error("the export is damaged at byte {offset}: {reason}; use another copy")]
    Damaged {
        /// The byte offset at which the damaged record begins.
        offset: u64,
        /// A human-readable description of the damage.
        reason: &'static str,
    },
    /// An event or a snapshot is too large for the format. The string names it.
    #[error("{0} is larger than 256 MiB, which an export cannot hold")]
    TooLarge(String),
    /// A record of the input does not fit into the memory limit of the `beamlink` command. The
    /// string names the record and the limit. A program that uses the library has no such limit.
    #[error("{0}")]
    OverLimit(String),
}

/// The place of a record in a store. Each name is a binary or an atom. Keys sort in the order of
/// an export.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub struct Key {
    /// The source of a snapshot; `None` for an event.
    pub source: Option<Term>,
    pub stream: Term,
    pub version: u64,
}

impl Key {
    pub(super) fn event(stream: &Term, version: u64) -> Key {
        Key {
            source: None,
            stream: stream.clone(),
            version,
        }
    }

    /// Returns whether this is the event directly after `previous`, in the same stream.
    pub fn continues(&self, previous: &Key) -> bool {
        self.source.is_none()
            && previous.source.is_none()
            && self.stream == previous.stream
            && self.version.checked_sub(1) == Some(previous.version)
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (stream, version) = (self.stream.to_elixir(), self.version);
        match self.source.as_ref().map(Term::to_elixir) {
            None => write!(f, "event {version} of stream {stream}"),
            Some(source) => write!(f, "snapshot {version} of stream {stream} (source {source})"),
        }
    }
}

/// An event or a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct Record {
    pub key: Key,
    /// The term that the store holds.
    pub value: Term,
}

impl Record {
    /// Returns the bytes of the record, without its size and its checksum.
    pub(super) fn encode(&self) -> Result<Bytes, FormatError> {
        let body = self.to_term().to_external().ok();
        let body = body.filter(|body| body.len() <= LARGEST as usize);
        body.ok_or_else(|| FormatError::TooLarge(self.key.to_string()))
    }

    /// Reads what [`Record::encode`] has returned.
    pub(super) fn decode(body: Vec<u8>) -> Option<Record> {
        Record::from_term(&uncompressed(body)?)
    }

    fn to_term(&self) -> Term {
        let tag = self.key.source.as_ref().map_or("event", |_| "snapshot");
        let head = [Term::atom(tag)].into_iter().chain(self.key.source.clone());
        let (stream, version) = (self.key.stream.clone(), integer(self.key.version));
        Term::tuple(head.chain([stream, version, self.value.clone()]))
    }

    fn from_term(term: &Term) -> Option<Record> {
        let (tag, rest) = term.as_tuple()?.split_first()?;
        let (source, [stream, version, value]) = rest.split_last_chunk()?;
        let source = match (tag.as_atom()?, source) {
            ("event", []) => None,
            ("snapshot", [source]) if is_name(source) => Some(source.clone()),
            _ => return None,
        };
        let version = match version {
            Term::Big(version) => version.try_into().ok()?,
            version => version.as_int()?.try_into().ok()?,
        };
        let key = Key {
            source,
            stream: is_name(stream).then(|| stream.clone())?,
            version,
        };
        let value = value.clone();
        Some(Record { key, value })
    }
}

/// Returns the time at which an event was created, in microseconds since 1970.
pub(super) fn created(event: &Term) -> Option<i64> {
    as_map(event)?.get_atom("created_epoch")?.as_int()
}

/// Returns whether `term` is an atom or a binary. khepri would treat any other term in a path as a
/// condition, which can match any entry.
pub(super) fn is_name(term: &Term) -> bool {
    matches!(term, Term::Atom(_) | Term::Binary(_))
}

pub(super) fn integer(number: u64) -> Term {
    Term::integer(number.into())
}

/// Counts the record at `key`, which follows the one at `previous`.
fn count(counts: &mut Counts, previous: &mut Option<Key>, key: &Key) {
    let previous = previous.replace(key.clone());
    let is_first = previous.is_none_or(|previous| previous.stream != key.stream);
    counts.streams += u64::from(key.source.is_none() && is_first);
    counts.events += u64::from(key.source.is_none());
    counts.snapshots += u64::from(key.source.is_some());
}

/// Encodes an export piece by piece. The caller adds the records in the order of their keys.
#[doc(hidden)]
pub struct Encoder {
    bytes: Vec<u8>,
    crc: Crc,
    previous: Option<Key>,
    pub counts: Counts,
}

impl Encoder {
    #[expect(clippy::new_without_default, reason = "public only for the fuzzer")]
    pub fn new() -> Encoder {
        Encoder::of_version(EXPORT)
    }

    /// Begins a file of a continuous backup, which has its records in any order, and no end record.
    pub fn continuous() -> Encoder {
        Encoder::of_version(CONTINUOUS)
    }

    fn of_version(version: u32) -> Encoder {
        Encoder {
            bytes: [SIGNATURE, &version.to_be_bytes()].concat(),
            crc: Crc::new(),
            previous: None,
            counts: Counts::default(),
        }
    }

    pub fn add(&mut self, record: &Record) -> Result<(), FormatError> {
        self.frame(&record.encode()?);
        count(&mut self.counts, &mut self.previous, &record.key);
        Ok(())
    }

    pub fn frame(&mut self, body: &[u8]) {
        self.crc.update(body);
        self.bytes.extend((body.len() as u32).to_be_bytes());
        self.bytes.extend(body);
        self.bytes.extend(self.crc.sum().to_be_bytes());
    }

    /// Returns the bytes that were encoded since the last call.
    pub fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }

    /// Adds the end record, and returns the remaining bytes.
    pub fn finish(mut self) -> Vec<u8> {
        // A tuple of an atom and three integers can always be encoded.
        self.frame(&self.counts.end_record().to_external().unwrap_or_default());
        self.bytes
    }
}

/// Decodes an export. It returns a record only if the input is intact up to that record's end.
#[doc(hidden)]
pub struct Reader<R> {
    input: R,
    crc: Crc,
    previous: Option<Key>,
    /// The number of bytes that were read.
    pub offset: u64,
    /// The number of terms that were read.
    pub(super) terms: u64,
    limit: Limit,
    pub counts: Counts,
    /// Whether the input is a file of a continuous backup.
    pub(super) is_continuous: bool,
}

impl<R: Read> Reader<R> {
    /// Reads the header.
    pub fn new(input: R) -> Result<Reader<R>, FormatError> {
        Reader::within(input, Limit::NONE)
    }

    /// Reads the header of an export. The reader refuses a record that exceeds `limit`.
    pub(in crate::eventstore) fn within(input: R, limit: Limit) -> Result<Reader<R>, FormatError> {
        match Reader::of_any_version(input, limit)? {
            reader if reader.is_continuous => Err(FormatError::Continuous),
            reader => Ok(reader),
        }
    }

    /// Reads the header of an export, or of a file of a continuous backup.
    pub(super) fn of_any_version(input: R, limit: Limit) -> Result<Reader<R>, FormatError> {
        let mut reader = Reader {
            is_continuous: false,
            limit,
            terms: 0,
            input,
            crc: Crc::new(),
            previous: None,
            offset: 0,
            counts: Counts::default(),
        };
        let mut head = reader.up_to(SIGNATURE.len() as u32)?;
        if !SIGNATURE.starts_with(&head) {
            head.extend(reader.up_to(32)?);
            // Remove zero bytes, so that the signature is also found if the export was converted to
            // UTF-16, which has a zero beside each letter.
            head.retain(|byte| *byte != 0);
            if String::from_utf8_lossy(&head).contains("beamlink events") {
                return Err(FormatError::Converted);
            }
            return Err(FormatError::NotAnExport);
        }
        match reader.number()? {
            EXPORT => {}
            CONTINUOUS => reader.is_continuous = true,
            version => return Err(FormatError::Version(version)),
        }
        Ok(reader)
    }

    /// Returns the next record of an export, or `None` after the end record. It must not be called
    /// again then.
    #[expect(clippy::should_implement_trait, reason = "public only for the fuzzer")]
    pub fn next(&mut self) -> Result<Option<Record>, FormatError> {
        let offset = self.offset;
        let damaged = |reason| FormatError::Damaged { offset, reason };
        let term = self.term()?;
        if term == self.counts.end_record() {
            return match self.up_to(1)?[..] {
                [] => Ok(None),
                _ => Err(damaged("more bytes follow the end record")),
            };
        }
        let record = Record::from_term(&term).ok_or_else(|| {
            damaged("it is not an event, a snapshot, or an end record with the right counts")
        })?;
        if self.previous.as_ref() >= Some(&record.key) {
            return Err(damaged("the record is out of order"));
        }
        count(&mut self.counts, &mut self.previous, &record.key);
        Ok(Some(record))
    }

    /// Returns the next record of a continuous backup, or `None` at the end of the input or at a
    /// torn last record. It must not be called again then.
    pub(super) fn next_appended(&mut self) -> Result<Option<Record>, FormatError> {
        let (offset, reason) = (self.offset, "it is not an event or a snapshot");
        match self.term() {
            Err(FormatError::Incomplete { .. }) => Ok(None),
            term => match Record::from_term(&term?) {
                None => Err(FormatError::Damaged { offset, reason }),
                record => Ok(record),
            },
        }
    }

    /// Returns an encoder for the records that follow those which were read.
    pub(super) fn encoder(&self) -> Encoder {
        let mut crc = Crc::new();
        crc.combine(&self.crc);
        Encoder {
            bytes: Vec::new(),
            crc,
            previous: None,
            counts: self.counts,
        }
    }

    /// Reads one record with its size and its checksum, and decodes it.
    fn term(&mut self) -> Result<Term, FormatError> {
        let offset = self.offset;
        let damaged = |reason| FormatError::Damaged { offset, reason };
        let size = self.number()?;
        if size > LARGEST {
            return Err(damaged("the record is larger than 256 MiB"));
        }
        // Read a record that exceeds the limit piece by piece, and check its checksum before
        // reporting its size. The size field itself may be what is damaged.
        let piece = u32::try_from(self.limit.bytes).unwrap_or(u32::MAX).max(1);
        let (mut body, mut has_right_size) = (Vec::new(), true);
        let end = self.offset + u64::from(size);
        for start in (0..size).step_by(piece as usize) {
            let wanted = piece.min(size - start);
            body = self.up_to(wanted)?;
            self.crc.update(&body);
            has_right_size &= start > 0 || !self.is_continuous || begins_term(&body, size);
            // Stop at the first end of the input, because a running backup may append the rest.
            if body.len() < wanted as usize {
                break;
            }
        }
        let length = self.offset;
        let checksum = match length < end {
            true => Err(FormatError::Incomplete { length }),
            false => self.number(),
        };
        match checksum {
            // Do not take this for a torn record. Its size is damaged, and reaches past the end of
            // the input, so intact records may follow.
            Err(FormatError::Incomplete { .. }) if !has_right_size => {
                return Err(damaged("the size is wrong"));
            }
            Err(error) => return Err(error),
            Ok(checksum) if checksum == self.crc.sum() && size > 0 => {}
            // Take zeros at the end for a torn record. After a power failure, some file systems
            // show them in place of the bytes that were not synced.
            Ok(0) if self.is_continuous && has_right_size && self.has_only_zeros_left()? => {
                return Err(FormatError::Incomplete { length });
            }
            Ok(_) => return Err(damaged("the checksum is wrong")),
        }
        let terms = terms_in(&body);
        for (size, limit, unit) in [
            (size as usize, self.limit.bytes, "bytes"),
            (terms, self.limit.terms, "terms"),
        ] {
            if size > limit {
                let record = format!("the record at byte {offset}");
                return Err(FormatError::OverLimit(excess(&record, size, limit, unit)));
            }
        }
        self.terms += terms as u64;
        uncompressed(body).ok_or_else(|| damaged("the record is not an uncompressed term"))
    }

    fn has_only_zeros_left(&mut self) -> io::Result<bool> {
        loop {
            match self.up_to(1 << 16)? {
                bytes if bytes.iter().any(|byte| *byte != 0) => return Ok(false),
                bytes if bytes.is_empty() => return Ok(true),
                _ => {}
            }
        }
    }

    /// Reads `size` bytes, or fewer at the end of the input.
    fn up_to(&mut self, size: u32) -> io::Result<Vec<u8>> {
        // Reserve at most 64 KiB in advance, so that a damaged size field cannot allocate much more
        // memory than the input has.
        let mut bytes = Vec::with_capacity(size.min(1 << 16) as usize);
        let mut limited = self.input.by_ref().take(size.into());
        self.offset += limited.read_to_end(&mut bytes)? as u64;
        Ok(bytes)
    }

    fn number(&mut self) -> Result<u32, FormatError> {
        let bytes = self.up_to(4)?.try_into();
        let length = self.offset;
        let bytes = bytes.map_err(|_| FormatError::Incomplete { length })?;
        Ok(u32::from_be_bytes(bytes))
    }
}

/// Decodes exactly one term, which must not be compressed.
fn uncompressed(body: Vec<u8>) -> Option<Term> {
    let mut decoder = Decoder::new(body.into());
    let term = decoder.versioned_up_to(0).ok();
    term.filter(|_| decoder.remaining().is_empty())
}

/// Returns whether `bytes`, without the zeros at their end, can be the beginning of an encoded term
/// of `size` bytes.
fn begins_term(bytes: &[u8], size: u32) -> bool {
    let Some(last) = bytes.iter().rposition(|byte| *byte != 0) else {
        return true;
    };
    match skip(&bytes[1..=last]) {
        Ok(length) => length + 1 == size as usize,
        Err(error) => matches!(error.fault, Fault::Truncated | Fault::Length(_)),
    }
}
