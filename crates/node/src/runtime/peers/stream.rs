//! The stream of bytes to a peer. Only this file and `secure.rs`, which encrypts, know that a TCP socket carries it.
//!
//! A stream has two halves, because several tasks write to a peer while one task reads ([`super::outbox`] says which task
//! may write, and when).

use std::fmt;
use std::future::poll_fn;
use std::io::{self, IoSlice, Read as _};
use std::net::{Shutdown, SocketAddr};
use std::task::{Context, Poll};

use socket2::SockRef;
use tokio::io::AsyncRead;
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};

use crate::dist::FRAGMENT_SIZE;
use crate::log;

/// Bytes that the kernel takes from us ahead of what it may send: two fragments.
#[cfg(any(target_os = "linux", target_os = "android"))]
const UNSENT: u32 = 128 * 1024;

/// The half that one task reads.
pub(super) trait ReadHalf: AsyncRead + Unpin + Send + fmt::Debug {
    /// Reads what has arrived, even if tokio has not noticed it yet. Fails with `WouldBlock` if nothing has.
    fn try_read(&mut self, bytes: &mut [u8]) -> io::Result<usize>;
}

/// The half that several tasks write to, one after the other.
pub(super) trait WriteHalf: Send + Sync + fmt::Debug {
    /// Writes as many bytes of `pieces` as can be sent at once, and returns their number. Fails with `WouldBlock` if there is
    /// no room for any.
    fn try_write(&self, pieces: &[IoSlice<'_>]) -> io::Result<usize>;

    /// Returns `Ready` once there may be room again. Only one task waits for this at a time.
    fn poll_writable(&self, context: &mut Context<'_>) -> Poll<io::Result<()>>;

    /// Tells the peer that nothing more will be written. The peer can still write.
    fn shutdown(&self) -> io::Result<()>;

    /// Returns the address of our end.
    fn local_addr(&self) -> io::Result<SocketAddr>;

    /// Returns how large the fragments of a signal should be.
    fn fragment_size(&self) -> usize {
        FRAGMENT_SIZE
    }

    /// Returns how soon the stream must be replaced.
    fn wear(&self) -> Wear {
        Wear::None
    }
}

/// How soon a stream must be replaced by a new one, because its keys are used up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Wear {
    None,
    /// In the next quiet moment.
    #[cfg_attr(
        not(any(test, feature = "tls")),
        expect(dead_code, reason = "only TLS wears")
    )]
    Soon,
    Now,
}

/// Both halves of an open stream.
#[derive(Debug)]
pub struct Stream {
    pub(super) read: Box<dyn ReadHalf>,
    pub(super) write: Box<dyn WriteHalf>,
    /// Whether it is encrypted. The messages of the handshake then have other lengths.
    pub(super) is_secure: bool,
}

impl Stream {
    /// Writes all of `bytes`: for the handshake, during which no other task writes.
    pub(super) async fn write_all(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            match self.write.try_write(&[IoSlice::new(bytes)]) {
                Ok(count) => bytes = bytes.get(count..).unwrap_or_default(),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    poll_fn(|context| self.write.poll_writable(context)).await?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Sets the options of a socket that carries distribution.
pub(super) fn tune(socket: &TcpStream) {
    // Set TCP_NODELAY, or each reply would wait for the peer's delayed acknowledgement
    // (docs/PROTOCOL.md, 2.1).
    if let Err(error) = socket.set_nodelay(true) {
        log!(debug, %error, "TCP_NODELAY cannot be set");
    }
    // Limit the unsent bytes in the kernel, because a small signal cannot overtake them. By
    // default, the kernel holds up to 4 MiB.
    #[cfg(any(target_os = "linux", target_os = "android"))]
    if let Err(error) = SockRef::from(socket).set_tcp_notsent_lowat(UNSENT) {
        log!(debug, %error, "TCP_NOTSENT_LOWAT cannot be set");
    }
}

impl From<TcpStream> for Stream {
    fn from(socket: TcpStream) -> Stream {
        tune(&socket);
        let (read, write) = socket.into_split();
        Stream {
            read: Box::new(read),
            write: Box::new(write),
            is_secure: false,
        }
    }
}

impl ReadHalf for OwnedReadHalf {
    fn try_read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        (&*SockRef::from(self.as_ref())).read(bytes)
    }
}

impl WriteHalf for OwnedWriteHalf {
    fn try_write(&self, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        match pieces {
            [one] => OwnedWriteHalf::try_write(self, one),
            many => self.try_write_vectored(many),
        }
    }

    fn poll_writable(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.as_ref().poll_write_ready(context)
    }

    fn shutdown(&self) -> io::Result<()> {
        SockRef::from(self.as_ref()).shutdown(Shutdown::Write)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        OwnedWriteHalf::local_addr(self)
    }
}
