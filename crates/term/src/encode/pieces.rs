//! An output buffer that keeps large binaries beside the encoded bytes instead of copying them.

use std::mem;

use bytes::{Bytes, BytesMut};

use super::Out;

/// The size in bytes from which a binary is shared instead of copied. Copying a smaller one costs
/// less than handling a separate piece.
const LARGE: usize = 16 * 1024;

/// The maximum number of bytes that `append` copies at once, which keeps glibc from using
/// `rep movsb`. glibc uses that instruction from a threshold of 2 to 8 KiB. On AMD's Zen 3 it is
/// about twenty times slower if the destination is up to 63 bytes after the source (modulo the page
/// size), as happens when the bytes follow a short header.
const STRIDE: usize = 2 * 1024 - 1;

/// Appends `bytes` to `out`. A long slice is copied in chunks, which is faster on some CPUs.
pub fn append(out: &mut BytesMut, bytes: &[u8]) {
    if bytes.len() <= STRIDE {
        return out.extend_from_slice(bytes);
    }
    out.reserve(bytes.len());
    for stride in bytes.chunks(STRIDE) {
        out.extend_from_slice(stride);
    }
}

/// An output buffer for encoded terms that shares large binaries instead of copying them.
#[derive(Debug, Default)]
pub struct Pieces {
    buffer: BytesMut,
    /// The shared binaries, each with the offset in `buffer` at which it belongs.
    shared: Vec<(usize, Bytes)>,
    /// Whether large binaries are also copied into `buffer`, so that none is shared.
    copies: bool,
}

impl Pieces {
    /// Calls `write` with a `Pieces` that appends all output to `out` and shares no binaries.
    #[doc(hidden)]
    pub fn whole<T>(out: &mut BytesMut, write: impl FnOnce(&mut Pieces) -> T) -> T {
        let mut pieces = Pieces {
            buffer: mem::take(out),
            shared: Vec::new(),
            copies: true,
        };
        let written = write(&mut pieces);
        *out = pieces.buffer;
        written
    }

    /// Returns the buffer to append to. It holds all output so far, except the shared binaries.
    pub fn buffer(&mut self) -> &mut BytesMut {
        &mut self.buffer
    }

    /// Returns the number of bytes written, including the shared binaries.
    #[allow(clippy::len_without_is_empty, reason = "nobody asks")]
    pub fn len(&self) -> usize {
        let shared: usize = self.shared.iter().map(|(_, bytes)| bytes.len()).sum();
        self.buffer.len() + shared
    }

    /// Removes all output, but keeps the buffer's capacity.
    pub fn clear(&mut self) {
        self.buffer.clear();
        self.shared.clear();
    }

    /// Shortens the buffer to `length` bytes, and drops the shared binaries that came after that.
    #[doc(hidden)]
    pub fn truncate(&mut self, length: usize) {
        self.buffer.truncate(length);
        self.shared.retain(|(at, _)| *at <= length);
    }

    /// Removes all output, and returns its pieces in order.
    #[doc(hidden)]
    pub fn take(&mut self) -> Vec<Bytes> {
        let mut rest = mem::take(&mut self.buffer).freeze();
        let mut parts = Vec::with_capacity(2 * self.shared.len() + 1);
        let mut behind = 0;
        for (at, bytes) in self.shared.drain(..) {
            parts.push(rest.split_to(at - behind));
            parts.push(bytes);
            behind = at;
        }
        parts.push(rest);
        parts
    }
}

impl Out for Pieces {
    fn buffer(&mut self) -> &mut BytesMut {
        &mut self.buffer
    }

    fn binary(&mut self, bytes: &Bytes) {
        if bytes.len() < LARGE || self.copies {
            append(&mut self.buffer, bytes)
        } else {
            self.shared.push((self.buffer.len(), bytes.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Term;

    #[test]
    fn pieces_are_what_one_piece_would_be() {
        let large = |fill| Term::Binary(vec![fill; LARGE].into());
        let small = Term::from("small");
        let term = Term::tuple([large(1), small.clone(), Term::list([large(2), small])]);
        let mut whole = BytesMut::new();
        term.encode(&mut whole).unwrap();
        let mut pieces = Pieces::default();
        pieces.buffer().extend_from_slice(b"before");
        term.encode_into(&mut pieces).unwrap();
        assert_eq!(pieces.len(), 6 + whole.len());
        let parts = pieces.take();
        assert_eq!(parts.len(), 5);
        assert_eq!(parts.concat(), [b"before", &whole[..]].concat());
        assert_eq!((pieces.len(), pieces.take().concat()), (0, vec![]));
    }
}
