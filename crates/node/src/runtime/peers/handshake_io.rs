//! Sends and receives the messages of a handshake, each within a time limit. The state machines in [`crate::dist`] say which
//! messages these are.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

use super::stream::Stream;
use crate::NodeName;
use crate::dist::HandshakeError;
use crate::tls::TlsError;

/// The longest message has a name of 255 characters in UTF-8. Later versions may append something.
const LONGEST_MESSAGE: usize = 2048;

/// Why a handshake failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{} at {}: {error}",
    peer.as_ref().map_or("an unidentified peer", NodeName::as_str),
    place(address)
)]
pub struct HandshakeFailure {
    /// The address of the other side.
    pub address: SocketAddr,
    /// The name of the other side, if it is known.
    pub peer: Option<NodeName>,
    /// What failed.
    pub error: HandshakeError,
}

/// Formats `address`. Shows only the port if the IP address is unspecified, which means that only
/// the host that `--via` reaches knows it.
fn place(address: &SocketAddr) -> String {
    match address.ip().is_unspecified() {
        true => format!("port {}", address.port()),
        false => address.to_string(),
    }
}

/// A stream of handshake messages. Their length precedes each of them, in two bytes, or in four over TLS.
#[derive(Debug)]
pub(super) struct Wire {
    stream: Stream,
    buffer: BytesMut,
    limit: Duration,
}

/// Why a message was not sent or received.
#[derive(Debug)]
pub(super) enum WireError {
    Closed,
    /// The time limit has passed.
    Silent,
    /// The peer sent something other than a handshake, which begins with these bytes.
    Garbage(Vec<u8>),
    /// The peer ended TLS. With version 1.3 it may do so after its first message.
    Tls(TlsError),
}

impl From<io::Error> for WireError {
    fn from(error: io::Error) -> WireError {
        let inner = error.into_inner();
        match inner.and_then(|error| error.downcast::<TlsError>().ok()) {
            Some(error) => WireError::Tls(*error),
            None => WireError::Closed,
        }
    }
}

impl Wire {
    pub(super) fn new(stream: Stream, limit: Duration) -> Wire {
        Wire {
            stream,
            buffer: BytesMut::with_capacity(LONGEST_MESSAGE),
            limit,
        }
    }

    pub(super) async fn send(&mut self, message: &[u8]) -> Result<(), WireError> {
        let length = u32::try_from(message.len()).map_err(|_| WireError::Closed)?;
        let length = length.to_be_bytes();
        let framed = [&length[4 - self.head()..], message].concat();
        let sent = timeout(self.limit, self.stream.write_all(&framed)).await;
        Ok(sent.map_err(|_| WireError::Silent)??)
    }

    pub(super) async fn receive(&mut self) -> Result<Bytes, WireError> {
        timeout(self.limit, self.next_message())
            .await
            .unwrap_or(Err(WireError::Silent))
    }

    async fn next_message(&mut self) -> Result<Bytes, WireError> {
        loop {
            if let Some(head) = self.buffer.get(..self.head()) {
                let byte = |length: usize, byte: &u8| length << 8 | usize::from(*byte);
                let length = head.iter().fold(0, byte);
                if length > LONGEST_MESSAGE {
                    return Err(WireError::Garbage(self.first_bytes()));
                }
                if self.buffer.len() >= self.head() + length {
                    self.buffer.advance(self.head());
                    return Ok(self.buffer.split_to(length).freeze());
                }
            }
            if self.stream.read.read_buf(&mut self.buffer).await? == 0 {
                return Err(WireError::Closed);
            }
        }
    }

    /// Returns in how many bytes the length of a message is written.
    fn head(&self) -> usize {
        if self.stream.is_secure { 4 } else { 2 }
    }

    fn first_bytes(&self) -> Vec<u8> {
        self.buffer.iter().take(16).copied().collect()
    }

    /// Returns the time limit of each message.
    pub(super) fn limit(&self) -> Duration {
        self.limit
    }

    /// Returns the address of our end.
    pub(super) fn local_ip(&self) -> Option<IpAddr> {
        Some(self.stream.write.local_addr().ok()?.ip().to_canonical())
    }

    /// Returns whether nothing has followed the last message.
    pub(super) fn is_empty(&self) -> bool {
        self.buffer.is_empty()
    }

    /// Returns the stream, and the bytes that followed the last message.
    pub(super) fn into_parts(self) -> (Stream, BytesMut) {
        (self.stream, self.buffer)
    }
}
