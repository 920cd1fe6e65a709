//! The frames that one vectored write carries.

use std::collections::VecDeque;
use std::io::IoSlice;

use bytes::{Buf, Bytes};

/// A part of what is written. Small frames are copied into one buffer; the bodies of large ones are shared, not copied.
#[derive(Debug)]
pub(super) enum Piece {
    Small(Vec<u8>),
    Body(Bytes),
}

impl Piece {
    fn bytes(&self) -> &[u8] {
        match self {
            Piece::Small(bytes) => bytes,
            Piece::Body(bytes) => bytes,
        }
    }
}

/// Frames that are being written. [`Buf::advance`] removes what is written.
#[derive(Debug)]
pub(crate) struct Batch {
    pub(super) pieces: VecDeque<Piece>,
    /// How many bytes of the first piece are written.
    offset: usize,
    /// A buffer of small frames that are written. It can be filled again.
    pub(super) spent: Option<Vec<u8>>,
}

impl Batch {
    pub(super) fn new(pieces: VecDeque<Piece>) -> Batch {
        Batch {
            pieces,
            offset: 0,
            spent: None,
        }
    }
}

impl Buf for Batch {
    fn remaining(&self) -> usize {
        let total: usize = self.pieces.iter().map(|piece| piece.bytes().len()).sum();
        total - self.offset
    }

    fn chunk(&self) -> &[u8] {
        self.pieces
            .front()
            .and_then(|piece| piece.bytes().get(self.offset..))
            .unwrap_or_default()
    }

    fn chunks_vectored<'a>(&'a self, slices: &mut [IoSlice<'a>]) -> usize {
        let mut offset = self.offset;
        let mut filled = 0;
        for (slice, piece) in slices.iter_mut().zip(&self.pieces) {
            *slice = IoSlice::new(piece.bytes().get(offset..).unwrap_or_default());
            offset = 0;
            filled += 1;
        }
        filled
    }

    fn advance(&mut self, count: usize) {
        self.offset += count;
        while let Some(first) = self.pieces.front() {
            let length = first.bytes().len();
            if self.offset < length {
                return;
            }
            self.offset -= length;
            if let Some(Piece::Small(buffer)) = self.pieces.pop_front() {
                self.spent = Some(buffer);
            }
        }
    }
}
