//! Frames of the connected phase: four bytes of length, then a signal, a part of one, or nothing (a tick).
//!
//! Which form they have was settled by the flags ([`Framing`]): the pass-through form `p`, or the distribution
//! header, without an atom cache, that comes with FRAGMENTS (docs/PROTOCOL.md, 3.1; `erts/emulator/beam/dist.c`).

use std::collections::VecDeque;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::assembly::{Assembly, Head, Progress};
use super::control::Control;
use super::flags::Flags;
use super::limits::{FRAGMENT_SIZE, FrameError, FrameLimits};
use crate::term::{
    DecodeError, Decoder, Encode, EncodeError, Pieces, SerializeError, Term, append,
};

/// An encoded tick: an empty frame that tells the peer that this node is alive.
pub const TICK: [u8; 4] = [0; 4];

const VERSION: u8 = 131;
const PASS_THROUGH: u8 = b'p';
const HEADER: u8 = b'D';
const FIRST_FRAGMENT: u8 = b'E';
const NEXT_FRAGMENT: u8 = b'F';

/// The frame format of a connection. It is the same in both directions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Framing {
    /// A frame begins with the byte `p`, and each term has a version byte.
    PassThrough,
    /// A frame begins with the header `131, 'D', 0`, and terms have no version byte. Large signals
    /// are split into fragments.
    Header,
}

impl Framing {
    /// Returns the format that the negotiated `flags` require.
    pub fn of(flags: Flags) -> Framing {
        if flags.contains(Flags::FRAGMENTS) {
            Framing::Header
        } else {
            Framing::PassThrough
        }
    }
}

/// The encoded term that follows a control message, such as a message or an exit reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Payload {
    bytes: Bytes,
    versioned: bool,
}

impl From<Bytes> for Payload {
    /// Wraps an encoded term that has no version byte.
    fn from(bytes: Bytes) -> Payload {
        Payload {
            bytes,
            versioned: false,
        }
    }
}

impl Payload {
    /// Returns the length in bytes.
    #[allow(clippy::len_without_is_empty, reason = "no term is empty")]
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Decodes the payload.
    ///
    /// # Errors
    /// Fails if the payload is not a valid term. Only this message is lost; the connection remains
    /// usable.
    pub fn decode(self) -> Result<Term, DecodeError> {
        let mut decoder = Decoder::new(self.bytes);
        if self.versioned {
            decoder.versioned()
        } else {
            decoder.term()
        }
    }

    /// Encodes `value` as a payload.
    ///
    /// # Errors
    /// Fails if `value` cannot be represented as a term.
    pub fn of(value: &dyn Encode) -> Result<Payload, SerializeError> {
        let mut bytes = BytesMut::new();
        value.encode_to(&mut bytes)?;
        Ok(Payload {
            bytes: bytes.freeze(),
            versioned: false,
        })
    }

    /// Returns the encoded term, without the version byte.
    pub fn bytes(&self) -> Bytes {
        if self.versioned {
            // Skip the first byte without checking it. It is the version byte, or else the payload
            // is not a valid term anyway.
            self.bytes.slice(1.min(self.bytes.len())..)
        } else {
            self.bytes.clone()
        }
    }

    /// Copies the payload into its own allocation if it has at most `limit` bytes, so that it does
    /// not keep a larger receive buffer alive. Returns a longer payload unchanged.
    pub fn compact(self, limit: usize) -> Payload {
        if self.bytes.len() <= limit {
            Payload {
                bytes: Bytes::copy_from_slice(&self.bytes),
                ..self
            }
        } else {
            self
        }
    }
}

/// A decoded frame.
#[derive(Debug, Clone, PartialEq)]
pub enum Frame {
    /// An empty frame, which shows that the peer is alive.
    Tick,
    /// A fragment of a signal that is still incomplete. It also shows that the peer is alive.
    Part,
    /// A complete signal: its control message, and its payload if it has one.
    Signal(Control, Option<Payload>),
}

/// Splits received bytes into frames, and reassembles fragmented signals.
#[derive(Debug)]
pub struct FrameDecoder {
    framing: Framing,
    limits: FrameLimits,
    assembly: Assembly,
}

impl FrameDecoder {
    /// Creates a decoder for a connection that has just completed its handshake.
    pub fn new(framing: Framing, limits: FrameLimits) -> FrameDecoder {
        FrameDecoder {
            framing,
            limits,
            assembly: Assembly::new(limits),
        }
    }

    /// Removes the next frame from the front of `buffer` and decodes it. Returns `None` if more
    /// bytes are needed.
    ///
    /// # Errors
    /// See [`FrameError`]. The caller must close the connection.
    pub fn next(&mut self, buffer: &mut BytesMut) -> Result<Option<Frame>, FrameError> {
        if let Some((bytes, missing)) = self.assembly.missing() {
            let part = buffer.split_to(missing.min(buffer.len()));
            append(bytes, &part);
            self.assembly.arrived(part.len())?;
        }
        match self.assembly.completed()? {
            Progress::None => {}
            Progress::Waits => return Ok(None),
            Progress::Complete(whole) => return part_or_signal(whole).map(Some),
        }
        let Some(head) = buffer.first_chunk::<4>() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes(*head) as usize;
        if length > self.limits.frame {
            return Err(FrameError::TooLong(length));
        }
        if buffer.len() < 4 + length {
            self.begin_part(length, buffer)?;
            return Ok(None);
        }
        buffer.advance(4);
        if length == 0 {
            return Ok(Some(Frame::Tick));
        }
        let frame = buffer.split_to(length).freeze();
        self.frame(frame).map(Some)
    }

    /// Returns the reassembly buffer and the number of bytes that may be appended to it, if a
    /// fragment has arrived only in part.
    ///
    /// Reading directly into this buffer, instead of the one for [`FrameDecoder::next`], avoids
    /// copying most of a large signal. Call [`FrameDecoder::arrived`] afterwards.
    pub fn missing(&mut self) -> Option<(&mut BytesMut, usize)> {
        self.assembly.missing()
    }

    /// Records that `length` bytes were appended to the buffer from [`FrameDecoder::missing`].
    ///
    /// # Errors
    /// See [`FrameError`]. The caller must close the connection.
    pub fn arrived(&mut self, length: usize) -> Result<(), FrameError> {
        self.assembly.arrived(length)
    }

    /// Returns the number of bytes buffered for incomplete signals.
    pub fn held(&self) -> usize {
        self.assembly.held()
    }

    /// Returns whether more fragments are expected. If so, the caller can avoid a copy by reading
    /// only the next header, and the rest through [`FrameDecoder::missing`].
    pub fn expects_fragments(&self) -> bool {
        self.assembly.is_waiting()
    }

    /// Takes off what has come of a frame of `length` bytes, if it is a fragment and much of it is missing.
    fn begin_part(&mut self, length: usize, buffer: &mut BytesMut) -> Result<(), FrameError> {
        const BEFORE: usize = 4 + 2 + Head::LENGTH;
        let Some(mut head) = buffer.get(4..BEFORE.min(4 + length)) else {
            return Ok(());
        };
        if self.framing != Framing::Header
            || !head.starts_with(&[VERSION, NEXT_FRAGMENT])
            || head.len() < 2 + Head::LENGTH
        {
            return Ok(());
        }
        head.advance(2);
        let head = Head::take(&mut head);
        let part = buffer.get(BEFORE..).unwrap_or_default();
        let left = length + 4 - buffer.len();
        if self.assembly.go_on_in_part(head, part, left)? {
            buffer.clear();
        }
        Ok(())
    }

    fn frame(&mut self, mut frame: Bytes) -> Result<Frame, FrameError> {
        match (self.framing, frame.as_ref()) {
            (Framing::PassThrough, [PASS_THROUGH, ..]) => {
                frame.advance(1);
                signal(frame, true)
            }
            (Framing::Header, [VERSION, HEADER, 0, ..]) => {
                frame.advance(3);
                signal(frame, false)
            }
            (Framing::Header, [VERSION, FIRST_FRAGMENT, rest @ ..])
                if rest.len() > Head::LENGTH =>
            {
                frame.advance(2);
                let head = Head::take(&mut frame);
                if frame.get_u8() != 0 {
                    return Err(FrameError::Form(vec![VERSION, FIRST_FRAGMENT]));
                }
                if head.fragment == 1 && !self.assembly.has(head) {
                    return signal(frame, false);
                }
                self.assembly.begin(head, &frame)?;
                Ok(Frame::Part)
            }
            (Framing::Header, [VERSION, NEXT_FRAGMENT, rest @ ..])
                if rest.len() >= Head::LENGTH =>
            {
                frame.advance(2);
                let head = Head::take(&mut frame);
                part_or_signal(self.assembly.go_on(head, &frame)?)
            }
            (_, other) => Err(FrameError::Form(other.iter().take(4).copied().collect())),
        }
    }
}

/// What a fragment makes.
fn part_or_signal(whole: Option<Bytes>) -> Result<Frame, FrameError> {
    match whole {
        Some(whole) => signal(whole, false),
        None => Ok(Frame::Part),
    }
}

/// Control message and payload.
fn signal(bytes: Bytes, versioned: bool) -> Result<Frame, FrameError> {
    let (control, rest) = match Control::at_once(&bytes) {
        Some((control, length)) if !versioned => (control, bytes.slice(length..)),
        _ => {
            let mut decoder = Decoder::new(bytes);
            let control = if versioned {
                decoder.versioned()?
            } else {
                decoder.term()?
            };
            (Control::from_term(&control)?, decoder.remaining())
        }
    };
    let payload = (!rest.is_empty()).then_some(Payload {
        bytes: rest,
        versioned,
    });
    if control.has_payload() != payload.is_some() {
        return Err(FrameError::Payload);
    }
    Ok(Frame::Signal(control, payload))
}

/// Appends a signal to `out` as a single frame, without fragmenting it.
///
/// # Errors
/// Fails if a term cannot be encoded, or if the frame's length does not fit in 32 bits. On error,
/// `out` is left unchanged.
pub fn encode_frame(
    framing: Framing,
    control: &Control,
    payload: Option<&dyn Encode>,
    out: &mut BytesMut,
) -> Result<(), SerializeError> {
    Pieces::whole(out, |pieces| {
        encode_in_pieces(framing, control, payload, pieces)
    })
}

/// Like [`encode_frame`], but may share large binaries with `out` instead of copying them.
///
/// # Errors
/// See [`encode_frame`].
pub fn encode_in_pieces(
    framing: Framing,
    control: &Control,
    payload: Option<&dyn Encode>,
    out: &mut Pieces,
) -> Result<(), SerializeError> {
    let (start, before) = (out.buffer().len(), out.len());
    let written = write_frame(framing, control, payload, out);
    let length = out.len() - before - 4;
    let written = written.and_then(|()| match u32::try_from(length) {
        Ok(length) => Ok(length),
        Err(_) => Err(SerializeError::Length(EncodeError {
            what: "a signal",
            length,
        })),
    });
    match written {
        Ok(length) => {
            out.buffer()[start..start + 4].copy_from_slice(&length.to_be_bytes());
            Ok(())
        }
        Err(error) => {
            out.truncate(start);
            Err(error)
        }
    }
}

fn write_frame(
    framing: Framing,
    control: &Control,
    payload: Option<&dyn Encode>,
    pieces: &mut Pieces,
) -> Result<(), SerializeError> {
    let out = pieces.buffer();
    out.put_u32(0);
    match framing {
        Framing::PassThrough => out.put_slice(&[PASS_THROUGH, VERSION]),
        Framing::Header => out.put_slice(&[VERSION, HEADER, 0]),
    }
    control.encode(out)?;
    let Some(payload) = payload else {
        return Ok(());
    };
    if framing == Framing::PassThrough {
        out.put_u8(VERSION);
    }
    payload.encode_in_pieces(pieces)
}

/// Splits a frame into fragments whose bodies have at most [`FRAGMENT_SIZE`] bytes.
///
/// Yields the header and the body of each fragment. The bodies share the frame's memory.
///
/// `frame` must be one complete frame in the format [`Framing::Header`], in any number of chunks.
/// Its control message must fit in the first fragment. `sequence` must be unique among the signals
/// that are being sent on the connection.
pub fn fragments(
    frame: impl IntoIterator<Item = Bytes>,
    sequence: u64,
) -> impl Iterator<Item = (Vec<u8>, Vec<Bytes>)> {
    fragments_of(FRAGMENT_SIZE, frame, sequence)
}

/// Does the same with fragments of `size` bytes, which must not be 0.
pub fn fragments_of(
    size: usize,
    frame: impl IntoIterator<Item = Bytes>,
    sequence: u64,
) -> impl Iterator<Item = (Vec<u8>, Vec<Bytes>)> {
    let mut rest: VecDeque<Bytes> = frame.into_iter().collect();
    let mut left: usize = rest.iter().map(Bytes::len).sum();
    let length_and_form = left.min(4 + 3);
    take(&mut rest, length_and_form);
    left -= length_and_form;
    let mut number = left.div_ceil(size) as u64;
    let mut first = true;
    std::iter::from_fn(move || {
        if left == 0 {
            return None;
        }
        let length = left.min(size);
        let body = take(&mut rest, length);
        left -= length;
        let kind = if first { FIRST_FRAGMENT } else { NEXT_FRAGMENT };
        let mut head = vec![0; 4];
        head.extend([VERSION, kind]);
        head.extend(sequence.to_be_bytes());
        head.extend(number.to_be_bytes());
        if first {
            head.push(0);
        }
        let length = (head.len() - 4 + length) as u32;
        head[..4].copy_from_slice(&length.to_be_bytes());
        number -= 1;
        first = false;
        Some((head, body))
    })
}

/// Takes `length` bytes, of those that are there, off the front.
fn take(rest: &mut VecDeque<Bytes>, mut length: usize) -> Vec<Bytes> {
    let mut taken = Vec::with_capacity(2);
    while length > 0
        && let Some(front) = rest.front_mut()
    {
        let part = front.split_to(front.len().min(length));
        if front.is_empty() {
            rest.pop_front();
        }
        length -= part.len();
        if !part.is_empty() {
            taken.push(part);
        }
    }
    taken
}
