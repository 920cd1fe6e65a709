//! Bitstrings whose length is not a whole number of bytes.

use std::cmp::Ordering;

use bytes::{Bytes, BytesMut};

/// A bitstring whose length is not a multiple of eight bits.
///
/// Only the 1 to 7 highest bits of the last byte belong to the bitstring. The others are 0.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Bits {
    bytes: Bytes,
    last: u8,
}

impl Bits {
    /// Creates a bitstring from `bytes`, using only the `last` highest bits of the final byte.
    ///
    /// Returns `None` if `bytes` is empty or `last` is not in `1..=7`.
    pub fn new(bytes: Bytes, last: u8) -> Option<Bits> {
        if !(1..=7).contains(&last) {
            return None;
        }
        let (end, _) = bytes.split_last()?;
        let mask = 0xffu8 << (8 - last);
        if end & !mask == 0 {
            return Some(Bits { bytes, last });
        }
        let masked = end & mask;
        let mut own = BytesMut::from(bytes);
        if let Some(end) = own.last_mut() {
            *end = masked;
        }
        let bytes = own.freeze();
        Some(Bits { bytes, last })
    }

    /// The bytes that hold the bits.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the number of bits that are used in the last byte, from 1 to 7.
    pub fn bits_in_last(&self) -> u8 {
        self.last
    }

    /// Returns the length in bits.
    pub fn bit_length(&self) -> usize {
        (self.bytes.len() - 1) * 8 + usize::from(self.last)
    }
}

/// Compares two bitstrings bit by bit. Each is given as its bytes and its length in bits, and the
/// unused bits of its last byte are 0. If one is a prefix of the other, the shorter is less.
pub(super) fn compare(one: (&[u8], usize), other: (&[u8], usize)) -> Ordering {
    let ((one, one_bits), (other, other_bits)) = (one, other);
    let common = one_bits.min(other_bits);
    let whole = common / 8;
    let mask = !(0xffu8 >> (common % 8));
    let last = |bytes: &[u8]| bytes.get(whole).copied().unwrap_or(0) & mask;
    one.get(..whole)
        .cmp(&other.get(..whole))
        .then_with(|| last(one).cmp(&last(other)))
        .then(one_bits.cmp(&other_bits))
}
