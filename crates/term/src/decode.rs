//! Decodes whole terms, with or without the version byte, compressed or not.

use std::io::Read;

use bytes::Bytes;

use super::cursor::Cursor;
use super::reading::Reading;
use super::skip::count;
use super::{DecodeError, Fault, Term, tag};

/// The factor by which a compressed term may expand by default, whatever it contains. Deflate can
/// reach a factor of about 1,000.
const INFLATED_PER_BYTE: usize = 64;

/// The memory, in bytes, that a compressed term may use by default if it expands by more than
/// `INFLATED_PER_BYTE`. Both the expanded bytes and the terms that are decoded from them count.
const INFLATED: usize = 64 << 20;

/// Decodes exactly one term from `bytes`, which must begin with the version byte (131).
///
/// A compressed term may always expand to 64 times its size. If it expands further, it is accepted
/// only if it needs at most 64 MiB of memory. That is enough for a binary of about that size, or a
/// list of 1.6 million numbers. Use [`Decoder::versioned_up_to`] to set another limit.
///
/// # Errors
/// See [`DecodeError`].
///
/// ```
/// use beamlink::term::{Term, decode};
/// let term = decode(vec![131, 104, 2, 97, 1, 106].into()).unwrap();
/// assert_eq!(term, Term::tuple([Term::from(1), Term::nil()]));
/// ```
pub fn decode(bytes: Bytes) -> Result<Term, DecodeError> {
    let mut decoder = Decoder::new(bytes);
    let term = decoder.versioned()?;
    if decoder.remaining().is_empty() {
        Ok(term)
    } else {
        Err(DecodeError {
            offset: decoder.position(),
            fault: Fault::Trailing,
        })
    }
}

/// Decodes consecutive terms from a buffer. Decoded binaries share the buffer's memory.
///
/// Decoding uses less than 64 bytes of memory per byte of input. Compressed terms are accepted only
/// after a version byte, and have a separate limit: see [`decode`].
#[derive(Debug, Clone)]
pub struct Decoder {
    bytes: Bytes,
    at: usize,
}

impl Decoder {
    /// Creates a decoder that starts at the beginning of `bytes`.
    pub fn new(bytes: Bytes) -> Decoder {
        Decoder { bytes, at: 0 }
    }

    /// Returns the number of bytes consumed so far.
    pub fn position(&self) -> usize {
        self.at
    }

    /// Returns the bytes that have not been consumed yet.
    pub fn remaining(&self) -> Bytes {
        self.bytes.slice(self.at..)
    }

    /// Decodes the next term, which must begin with the version byte (131).
    ///
    /// # Errors
    /// Returns a [`DecodeError`] and consumes nothing if the term is invalid or expands too far.
    pub fn versioned(&mut self) -> Result<Term, DecodeError> {
        let mut cursor = Cursor::new(&self.bytes, self.at);
        if cursor.u8()? != tag::VERSION {
            return Err(cursor.fault_at(self.at, Fault::Version));
        }
        match cursor.rest().first() {
            Some(&tag::COMPRESSED) => self.compressed(None),
            _ => self.term_at(self.at + 1),
        }
    }

    /// Like [`Decoder::versioned`], but a compressed term may expand to at most `inflated` bytes.
    /// The decoded term may use up to 64 bytes of memory per expanded byte.
    ///
    /// # Errors
    /// Returns a [`DecodeError`] and consumes nothing if the term is invalid or expands too far.
    pub fn versioned_up_to(&mut self, inflated: usize) -> Result<Term, DecodeError> {
        match self.bytes.get(self.at..) {
            Some([tag::VERSION, tag::COMPRESSED, ..]) => self.compressed(Some(inflated)),
            _ => self.versioned(),
        }
    }

    /// Decodes the next term, which must not have a version byte.
    ///
    /// # Errors
    /// Returns a [`DecodeError`] and consumes nothing if the term is invalid.
    pub fn term(&mut self) -> Result<Term, DecodeError> {
        self.term_at(self.at)
    }

    fn term_at(&mut self, at: usize) -> Result<Term, DecodeError> {
        let mut reading = Reading::new(&self.bytes, at);
        let term = reading.term()?;
        self.at = reading.position();
        Ok(term)
    }

    /// Decodes a compressed term: the bytes 131 and 80, the uncompressed size, and a zlib stream.
    fn compressed(&mut self, limit: Option<usize>) -> Result<Term, DecodeError> {
        let mut cursor = Cursor::new(&self.bytes, self.at);
        cursor.pass(2)?;
        let size = cursor.u32()? as usize;
        let fault = cursor.fault(Fault::Compressed);
        let stream = cursor.rest();
        let too_large = cursor.fault(Fault::Inflated(size as u64));
        let certain = stream.len().saturating_mul(INFLATED_PER_BYTE);
        if size > limit.unwrap_or(certain.max(INFLATED)) {
            return Err(too_large);
        }
        let mut inflated = Vec::new();
        let mut zlib = flate2::read::ZlibDecoder::new(stream);
        let read = zlib
            .by_ref()
            .take(size as u64 + 1)
            .read_to_end(&mut inflated);
        if read.ok() != Some(size) {
            return Err(fault);
        }
        let used = zlib.total_in() as usize;
        if limit.is_none() && size > certain {
            let terms = count(&inflated).map_err(|_| fault.clone())? as usize;
            if size + terms * size_of::<Term>() > INFLATED {
                return Err(too_large);
            }
        }
        let mut inner = Decoder::new(inflated.into());
        let term = inner.term().map_err(|_| fault.clone())?;
        if !inner.remaining().is_empty() {
            return Err(fault);
        }
        self.at = cursor.position() + used;
        Ok(term)
    }
}
