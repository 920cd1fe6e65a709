//! A stream over TLS.
//!
//! Both halves share the state of TLS behind a lock, which is held only while bytes are encrypted or decrypted, and while the
//! socket takes or gives what it can at once.
//!
//! The socket may not take all of an encrypted record. The rest stays in the state of TLS, and no more is encrypted before it is
//! gone. The reader sends it, because it is always polled; a writer that waits for room does so too. tokio wakes only the task
//! that was the last to wait for room in the socket, so a task that has sent the rest wakes the other one.
//!
//! The *wear* of a stream is how close its TLS 1.2 keys are to the number of records that they may
//! encrypt. A stream *lends* its empty read buffer to the other streams of its thread, and
//! *borrows* one when it reads.

use std::cell::Cell;
use std::future::poll_fn;
use std::io::{self, BufRead as _, IoSlice, Read as _, Write};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::{Buf as _, BufMut as _, BytesMut};
use rustls::{Connection, SupportedCipherSuite};
use socket2::SockRef;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::stream::{ReadHalf, Stream, Wear, WriteHalf, tune};
use crate::lock::Lock;
use crate::tls::{CertificateRequest, Tls, TlsError};

/// How many encrypted bytes one read takes.
const READ_SIZE: usize = 64 * 1024;
/// How many bytes a record carries at most (RFC 8446, 5.1).
const RECORD: usize = 16 * 1024;
/// The size of the head of a fragment (docs/PROTOCOL.md, 3.1).
const FRAGMENT_HEAD: usize = 23;

thread_local! {
    /// The buffer of a stream that has nothing to decrypt. The next one that reads takes it.
    static SPARE: Cell<BytesMut> = Cell::default();
}

/// Begins TLS with a node on `host` that we have dialled.
pub(super) async fn dial(
    tls: &Tls,
    host: &str,
    socket: TcpStream,
    limit: Duration,
) -> Result<Stream, TlsError> {
    let (connection, request) = tls.dial(host)?;
    establish(
        connection,
        Some(request),
        socket,
        limit,
        tls.renegotiate_at(),
    )
    .await
}

/// Begins TLS with a node that has dialled us.
pub(super) async fn accept(
    tls: &Tls,
    socket: TcpStream,
    limit: Duration,
) -> Result<Stream, TlsError> {
    establish(tls.accept()?, None, socket, limit, tls.renegotiate_at()).await
}

async fn establish(
    connection: Connection,
    request: Option<Arc<CertificateRequest>>,
    socket: TcpStream,
    limit: Duration,
    renegotiate_at: u64,
) -> Result<Stream, TlsError> {
    tune(&socket);
    let (is_dial, begin) = (request.is_some(), std::time::Instant::now());
    let mut read = SecureRead::new(connection, request, socket, renegotiate_at);
    let agreed = timeout(limit, poll_fn(|context| read.poll_agree(context))).await;
    // If the node that we dialled closes the socket after more than half of `limit`, report that as
    // a timeout. A node without TLS waits as long as we do, so either side may give up first.
    let is_late = is_dial && begin.elapsed() > limit / 2;
    match agreed {
        Ok(Err(TlsError::Closed)) if is_late => return Err(TlsError::Silent(limit)),
        agreed => agreed.unwrap_or(Err(TlsError::Silent(limit)))?,
    };
    Ok(Stream {
        write: Box::new(SecureWrite(read.shared.clone())),
        read: Box::new(read),
        is_secure: true,
    })
}

/// What both halves share.
#[derive(Debug)]
struct Shared {
    socket: TcpStream,
    state: Mutex<State>,
    renegotiate_at: u64,
}

#[derive(Debug)]
struct State {
    tls: Connection,
    /// Set if we have dialled.
    request: Option<Arc<CertificateRequest>>,
    /// The reader, if it waits.
    reader: Option<Waker>,
    /// A writer that waits for room.
    writer: Option<Waker>,
    /// How many records with data have arrived.
    received: u64,
    /// How many records with data were sent, or a few more.
    sent: u64,
}

/// What there is to read.
#[derive(Debug, PartialEq, Eq)]
enum Plain {
    Some,
    None,
    /// The peer has ended the stream.
    End,
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unpoisoned()
    }

    /// Sends what is encrypted, and returns `Ready` once that is done.
    fn poll_flush(&self, context: &mut Context<'_>, is_writer: bool) -> Poll<io::Result<()>> {
        loop {
            {
                let mut state = self.state();
                if state.flush(&self.socket)? {
                    if let Some(writer) = state.writer.take()
                        && !is_writer
                    {
                        writer.wake();
                    }
                    return Poll::Ready(Ok(()));
                }
                if is_writer {
                    state.writer = Some(context.waker().clone());
                }
            }
            ready!(self.socket.poll_write_ready(context))?;
        }
    }
}

impl State {
    /// Sends what is encrypted, as far as the socket takes it. Returns whether that is all.
    fn flush(&mut self, socket: &TcpStream) -> io::Result<bool> {
        while self.tls.wants_write() {
            match self.tls.write_tls(&mut Socket(socket)) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    /// Sends what is encrypted, and leaves the rest to the reader.
    fn flush_or_wake_reader(&mut self, socket: &TcpStream) -> io::Result<()> {
        if !self.flush(socket)?
            && let Some(reader) = self.reader.take()
        {
            reader.wake();
        }
        Ok(())
    }

    /// Decrypts the beginning of `arrived`.
    fn decrypt(&mut self, arrived: &mut BytesMut, socket: &TcpStream) -> Result<(), TlsError> {
        let taken = self.tls.read_tls(&mut &arrived[..]);
        let taken = taken.map_err(|error| TlsError::Other(error.to_string()))?;
        if taken == 0 {
            // The peer has closed the TLS session, so discard all bytes that follow.
            arrived.clear();
            return Ok(());
        }
        arrived.advance(taken);
        let processed = self.tls.process_new_packets();
        processed.map(drop).map_err(|error| {
            // Try to send the TLS alert that tells the peer the reason. It is lost if the socket
            // does not take it at once.
            let _ = self.flush(socket);
            match &self.request {
                Some(request) => request.explain((&error).into()),
                None => (&error).into(),
            }
        })
    }

    /// Moves decrypted bytes to `buffer`, as many as it has room for.
    fn take(&mut self, buffer: &mut ReadBuf<'_>) -> Plain {
        let mut found = Plain::None;
        while buffer.remaining() > 0 {
            let mut reader = self.tls.reader();
            let Ok(record) = reader.fill_buf() else {
                break;
            };
            if record.is_empty() {
                return if found == Plain::None {
                    Plain::End
                } else {
                    found
                };
            }
            let count = record.len().min(buffer.remaining());
            let is_record_finished = count == record.len();
            if is_record_finished {
                self.received += 1;
            }
            buffer.put_slice(&record[..count]);
            reader.consume(count);
            found = Plain::Some;
        }
        found
    }
}

/// The half that one task reads.
#[derive(Debug)]
struct SecureRead {
    shared: Arc<Shared>,
    /// What has arrived and is not decrypted yet.
    arrived: BytesMut,
    /// Why nothing more can be decrypted. What came before it is read first.
    fault: Option<TlsError>,
}

impl SecureRead {
    fn new(
        tls: Connection,
        request: Option<Arc<CertificateRequest>>,
        socket: TcpStream,
        renegotiate_at: u64,
    ) -> SecureRead {
        let state = State {
            tls,
            request,
            reader: None,
            writer: None,
            received: 0,
            sent: 0,
        };
        SecureRead {
            shared: Arc::new(Shared {
                socket,
                state: Mutex::new(state),
                renegotiate_at,
            }),
            arrived: BytesMut::new(),
            fault: None,
        }
    }

    /// Returns `Ready` once both sides have agreed on their keys.
    fn poll_agree(&mut self, context: &mut Context<'_>) -> Poll<Result<(), TlsError>> {
        loop {
            let broken = |error: io::Error| TlsError::Other(error.to_string());
            let is_sent = self.shared.poll_flush(context, false).map_err(broken)?;
            let is_agreed = !self.shared.state().tls.is_handshaking();
            if is_agreed {
                ready!(is_sent);
                return Poll::Ready(Ok(()));
            }
            if self.arrived.is_empty() {
                match ready!(self.poll_arrive(context)) {
                    Ok(0) | Err(_) => return Poll::Ready(Err(TlsError::Closed)),
                    Ok(_) => {}
                }
            }
            let mut state = self.shared.state();
            state.decrypt(&mut self.arrived, &self.shared.socket)?;
        }
    }

    /// Decrypts what has arrived, and moves it to `buffer`.
    fn take(&mut self, buffer: &mut ReadBuf<'_>) -> io::Result<Plain> {
        let mut state = self.shared.state();
        let mut found = Plain::None;
        let mut is_used = false;
        loop {
            match state.take(buffer) {
                Plain::Some => found = Plain::Some,
                Plain::None => {}
                Plain::End => {
                    self.arrived.clear();
                    if found == Plain::None {
                        found = Plain::End;
                    }
                    break;
                }
            }
            if found == Plain::None
                && let Some(fault) = self.fault.take()
            {
                return Err(io::Error::new(io::ErrorKind::InvalidData, fault));
            }
            if self.arrived.is_empty() || buffer.remaining() == 0 {
                break;
            }
            is_used = true;
            if let Err(fault) = state.decrypt(&mut self.arrived, &self.shared.socket) {
                self.arrived.clear();
                self.fault = Some(fault);
            }
        }
        drop(state);
        if is_used {
            self.lend();
        }
        Ok(found)
    }

    /// Waits for more encrypted bytes, and returns their number.
    fn poll_arrive(&mut self, context: &mut Context<'_>) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.shared.socket.poll_read_ready(context))?;
            self.borrow();
            let mut room = (&mut self.arrived).limit(READ_SIZE);
            match self.shared.socket.try_read_buf(&mut room) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.lend(),
                read => return Poll::Ready(read),
            }
        }
    }

    /// Makes room for a read.
    fn borrow(&mut self) {
        if self.arrived.is_empty() {
            let spare = SPARE.take();
            if spare.capacity() > self.arrived.capacity() {
                self.arrived = spare;
            }
        }
        self.arrived.reserve(READ_SIZE);
    }

    /// Gives the memory of an empty buffer to other streams.
    fn lend(&mut self) {
        if self.arrived.is_empty() {
            let mut spare = std::mem::take(&mut self.arrived);
            // This `reserve` allocates nothing. It only reclaims the space of the bytes that were
            // already decrypted.
            spare.reserve(READ_SIZE);
            SPARE.set(spare);
        }
    }
}

impl AsyncRead for SecureRead {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        loop {
            if this.take(buffer)? != Plain::None {
                return Poll::Ready(Ok(()));
            }
            // Store the waker before flushing. A writer that cannot send all of a record after this
            // point then wakes this task, which sends the rest.
            this.shared.state().reader = Some(context.waker().clone());
            if let Poll::Ready(Err(error)) = this.shared.poll_flush(context, false) {
                return Poll::Ready(Err(error));
            }
            if ready!(this.poll_arrive(context))? == 0 {
                return Poll::Ready(Ok(()));
            }
        }
    }
}

impl ReadHalf for SecureRead {
    fn try_read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let mut buffer = ReadBuf::new(bytes);
        loop {
            if self.take(&mut buffer)? != Plain::None {
                return Ok(buffer.filled().len());
            }
            let mut arrived = [0; 2048];
            let count = (&*SockRef::from(&self.shared.socket)).read(&mut arrived)?;
            if count == 0 {
                return Ok(0);
            }
            self.borrow();
            self.arrived.extend_from_slice(&arrived[..count]);
        }
    }
}

/// The half that several tasks write to.
#[derive(Debug)]
struct SecureWrite(Arc<Shared>);

impl WriteHalf for SecureWrite {
    fn try_write(&self, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        let socket = &self.0.socket;
        let mut state = self.0.state();
        if !state.flush(socket)? {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let count = state.tls.writer().write_vectored(pieces)?;
        state.sent += count.div_ceil(RECORD) as u64;
        state.flush_or_wake_reader(socket)?;
        Ok(count)
    }

    fn poll_writable(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.poll_flush(context, true)
    }

    /// Sends no FIN, because that would make a BEAM's writes fail (docs/PROTOCOL.md, 2.6).
    fn shutdown(&self) -> io::Result<()> {
        let mut state = self.0.state();
        state.tls.send_close_notify();
        state.flush_or_wake_reader(&self.0.socket)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.socket.local_addr()
    }

    /// With its head, a fragment fits into four records. That saves the peer an almost empty fifth one.
    fn fragment_size(&self) -> usize {
        4 * RECORD - FRAGMENT_HEAD
    }

    fn wear(&self) -> Wear {
        let state = self.0.state();
        let Some(SupportedCipherSuite::Tls12(suite)) = state.tls.negotiated_cipher_suite() else {
            return Wear::None;
        };
        // Check the sent records against the cipher's limit too, because rustls closes the
        // connection when it reaches that limit.
        let sent_at_most = suite.common.confidentiality_limit;
        wear(state.received, self.0.renegotiate_at).max(wear(state.sent, sent_at_most))
    }
}

/// Returns how soon a stream must be replaced that has used `records` of the `allowed` ones.
fn wear(records: u64, allowed: u64) -> Wear {
    if records >= allowed / 16 * 15 {
        Wear::Now
    } else if records >= allowed / 4 * 3 {
        Wear::Soon
    } else {
        Wear::None
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        let state = self.state.get_mut().unpoisoned();
        state.tls.send_close_notify();
        // Ignore a failure to send `close_notify`: the peer also notices that the socket closes.
        let _ = state.flush(&self.socket);
    }
}

/// Writes to the socket what it takes at once.
struct Socket<'a>(&'a TcpStream);

impl Write for Socket<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dist::fragments_of;

    #[test]
    fn a_fragment_fills_four_records() {
        let frame = vec![0; 100_000].into();
        let (head, body) = fragments_of(4 * RECORD - FRAGMENT_HEAD, [frame], 1)
            .next()
            .unwrap();
        assert_eq!(head.len() + body.concat().len(), 4 * RECORD);
    }

    #[test]
    fn a_stream_is_replaced_before_its_keys_are_used_up() {
        assert_eq!(wear(0, 1600), Wear::None);
        assert_eq!(wear(1199, 1600), Wear::None);
        assert_eq!(wear(1200, 1600), Wear::Soon);
        assert_eq!(wear(1500, 1600), Wear::Now);
        assert_eq!(wear(u64::MAX - 1, u64::MAX), Wear::Now);
    }
}
