//! The reader task of a connection: reads frames and dispatches their signals. It waits only for the stream, never for a process.

use std::cell::Cell;
use std::future::{Future, poll_fn};
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::{BufMut as _, BytesMut};
use tokio::io::AsyncReadExt;

use super::connection::{Connection, DownReason};
use super::cores;
use super::outbox::others_first;
use super::stream::ReadHalf;
use crate::dist::{Frame, FrameDecoder, FrameLimits};
use crate::runtime::Runtime;
use crate::term::count;

/// How many bytes one read takes.
const READ_SIZE: usize = 64 * 1024;
/// How many it takes if the last one was full.
const GREATER_READ_SIZE: usize = 256 * 1024;
/// How many it takes if a fragment is expected. The rest of the fragment is then read to its place in the message.
const HEAD_READ_SIZE: usize = 4 * 1024;
/// How long the reader looks for an answer before it sleeps: a few times as long as a core takes to wake.
const BUSY_WAIT: Duration = Duration::from_micros(200);
/// After how many bytes the reader lets the other tasks of its thread run.
const TURN: usize = 1024 * 1024;

thread_local! {
    /// The buffer of a connection that has nothing to read. The next one that reads takes it.
    static SPARE: Cell<BytesMut> = Cell::default();
}

/// Reads and dispatches frames until the connection ends, and returns why it did. `buffer` has the bytes that followed the
/// handshake.
pub(super) async fn read_all(
    runtime: &Runtime,
    connection: &Arc<Connection>,
    stream: &mut dyn ReadHalf,
    buffer: BytesMut,
) -> DownReason {
    let mut reader = Reader {
        runtime,
        connection,
        stream,
        buffer,
        decoder: FrameDecoder::new(connection.framing(), FrameLimits::default()),
        size: READ_SIZE,
        turn: 0,
        last_write: LastWrite::default(),
    };
    loop {
        let signals = match reader.dispatch().await {
            Ok(signals) => signals,
            Err(reason) => return reason,
        };
        if connection.closing().is_some() {
            return DownReason::Disconnected;
        }
        match reader.read(signals > 0).await {
            Ok(0) => return DownReason::Closed("the peer closed it".to_owned()),
            Ok(length) => {
                if let Err(error) = reader.note(length) {
                    return DownReason::Protocol(error);
                }
            }
            Err(error) => return DownReason::Closed(error.to_string()),
        }
    }
}

struct Reader<'a> {
    runtime: &'a Runtime,
    connection: &'a Arc<Connection>,
    stream: &'a mut dyn ReadHalf,
    /// Bytes that are not decoded yet.
    buffer: BytesMut,
    decoder: FrameDecoder,
    /// How many bytes the next read takes.
    size: usize,
    /// How many bytes were read since the other tasks of this thread ran.
    turn: usize,
    last_write: LastWrite,
}

impl Reader<'_> {
    /// Dispatches all complete frames, and writes what the processes that they wake reply. Returns the number of signals.
    async fn dispatch(&mut self) -> Result<usize, DownReason> {
        self.connection.begin_dispatch();
        let dispatched = self.dispatch_frames();
        // If several processes were woken, let them run before `end_dispatch`, so that one write
        // carries all their replies. A single process writes its reply itself.
        let woken = dispatched.as_ref().map_or(0, |(_, woken)| *woken);
        if woken > 1 || self.turn > TURN {
            self.turn = 0;
            others_first().await;
        }
        self.connection.end_dispatch();
        dispatched.map(|(signals, _)| signals)
    }

    /// Dispatches all complete frames. Returns the number of signals, and how many of them may have woken a process.
    fn dispatch_frames(&mut self) -> Result<(usize, usize), DownReason> {
        let mut completed = false;
        let (mut signals, mut woken) = (0, 0);
        loop {
            let frame = self.decoder.next(&mut self.buffer);
            let frame = frame.map_err(|error| DownReason::Protocol(error.to_string()))?;
            let Some(frame) = frame else {
                if self.buffer.len() + self.decoder.held() > self.runtime.largest_message() {
                    return Err(DownReason::MessageTooLarge);
                }
                break;
            };
            completed = true;
            if self.connection.is_down() {
                break;
            }
            if let Frame::Signal(control, payload) = frame {
                let most = self.runtime.most_terms();
                if let Some(payload) = &payload
                    && payload.len() > most
                    && count(&payload.bytes()).is_ok_and(|terms| terms > most as u64)
                {
                    return Err(DownReason::MessageTooLarge);
                }
                signals += 1;
                woken += usize::from(payload.is_some());
                self.runtime.route(self.connection, control, payload);
            }
        }
        if completed {
            self.connection.note_frame();
        }
        Ok((signals, woken))
    }

    /// Waits for more bytes, and returns their number. `awake` says that signals have just arrived, so that more may follow
    /// soon.
    async fn read(&mut self, awake: bool) -> io::Result<usize> {
        if let Some((body, missing)) = self.decoder.missing() {
            body.reserve(missing.min(GREATER_READ_SIZE));
            return self.stream.read_buf(&mut body.limit(missing)).await;
        }
        if awake && let Some(read) = self.busy_wait().await {
            return read;
        }
        let size = if self.decoder.expects_fragments() {
            HEAD_READ_SIZE
        } else {
            self.size
        };
        read(&mut *self.stream, &mut self.buffer, size).await
    }

    /// Notes that `length` bytes were read.
    fn note(&mut self, length: usize) -> Result<(), String> {
        if self.decoder.missing().is_some() {
            let arrived = self.decoder.arrived(length);
            arrived.map_err(|error| error.to_string())?;
        }
        self.connection.note_received(length);
        self.turn += length;
        self.size = if length < self.size {
            READ_SIZE
        } else {
            GREATER_READ_SIZE
        };
        Ok(())
    }

    /// Looks for more bytes without sleeping, for a short time after something was written to the peer. The answer often
    /// arrives in less time than a core needs to fall asleep and to wake. The schedulers of a BEAM do the same (`erl +sbwt`).
    ///
    /// Only one reader of a runtime does so at a time, and all other tasks of its thread run before it looks again.
    async fn busy_wait(&mut self) -> Option<io::Result<usize>> {
        let _only = OnlyOne::of(&self.runtime.0.busy)?;
        // Let the other tasks of this thread run first, with `others_first` rather than
        // `yield_now`. After `yield_now`, no other thread could take over those tasks, and one of
        // them may compute for a long time.
        others_first().await;
        while self.last_write.is_recent(self.connection) {
            match read_arrived(&mut *self.stream, &mut self.buffer) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                done => return Some(done),
            }
            tokio::task::yield_now().await;
            if !cores::are_to_spare() {
                break;
            }
        }
        None
    }
}

impl Runtime {
    /// Keeps the readers from looking for answers without sleeping, for good. Call it before the
    /// first connection is made.
    pub(crate) fn forbid_busy_wait(&self) {
        self.0.busy.store(true, Ordering::Relaxed);
    }
}

/// When something was last written to the peer, as far as the reader has noticed.
#[derive(Default)]
struct LastWrite {
    /// How many bytes had been sent then.
    sent: u64,
    at: Option<Instant>,
}

impl LastWrite {
    fn is_recent(&mut self, connection: &Connection) -> bool {
        let (_, sent) = connection.traffic();
        if self.sent != sent {
            self.sent = sent;
            self.at = Some(Instant::now());
        }
        self.at.is_some_and(|at| at.elapsed() < BUSY_WAIT)
    }
}

/// Holds a flag that only one task may hold.
struct OnlyOne<'a>(&'a AtomicBool);

impl<'a> OnlyOne<'a> {
    fn of(flag: &'a AtomicBool) -> Option<OnlyOne<'a>> {
        (!flag.swap(true, Ordering::Acquire)).then(|| OnlyOne(flag))
    }
}

impl Drop for OnlyOne<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

/// Reads what has arrived, without waiting.
fn read_arrived(stream: &mut dyn ReadHalf, buffer: &mut BytesMut) -> io::Result<usize> {
    let mut bytes = [0; 2048];
    let length = stream.try_read(&mut bytes)?;
    buffer.extend_from_slice(&bytes[..length]);
    Ok(length)
}

/// Waits for up to `size` bytes. An empty buffer gives its memory to other connections while it waits.
async fn read(stream: &mut dyn ReadHalf, buffer: &mut BytesMut, size: usize) -> io::Result<usize> {
    poll_fn(|context| {
        if buffer.is_empty() {
            let spare = SPARE.take();
            if spare.capacity() > buffer.capacity() {
                *buffer = spare;
            }
        }
        buffer.reserve(size);
        let read = pin!(stream.read_buf(&mut (&mut *buffer).limit(size))).poll(context);
        if read.is_pending() && buffer.is_empty() {
            let spare = std::mem::take(buffer);
            if spare.capacity() <= READ_SIZE {
                SPARE.set(spare);
            }
        }
        read
    })
    .await
}
