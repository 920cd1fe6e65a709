//! The HTTP client: one request on each connection, without redirects or proxies. The caller adds
//! TLS and a time limit.

use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1;
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use crate::resolve::lookup_host;

/// Why there is no connection.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The host has no address.
    #[error(transparent)]
    Unresolved(io::Error),
    /// No address accepted the connection. The error is that of the last one.
    #[error(transparent)]
    Unreachable(io::Error),
}

/// Connects to the first address of `host` that accepts. An IPv6 address may be in brackets.
pub async fn connect(host: &str, port: u16) -> Result<TcpStream, ConnectError> {
    let addresses = lookup_host(host.trim_matches(['[', ']']), port).await;
    let addresses = addresses.map_err(ConnectError::Unresolved)?;
    let stream = TcpStream::connect(&addresses[..]).await;
    stream.map_err(ConnectError::Unreachable)
}

/// A connection, with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// How much of a response's body is read.
#[derive(Debug, Clone, Copy)]
pub enum ReadBody {
    /// The caller needs only the status.
    Nothing,
    /// The whole body, if it has at most this many bytes.
    UpTo(usize),
}

/// What a server answered.
#[derive(Debug)]
pub struct Response {
    /// The status.
    pub status: StatusCode,
    /// The body; `None` if it is too long or was not wanted.
    pub body: Option<Vec<u8>>,
}

/// Sends `request`, and returns the response.
// The stream and the future are boxed, so that hyper's client is compiled only once.
pub fn send(
    stream: Box<dyn Stream>,
    request: Request<Vec<u8>>,
    read: ReadBody,
) -> BoxFuture<'static, hyper::Result<Response>> {
    Box::pin(async move {
        let stream = TokioIo::new(WriteFirst {
            stream,
            has_written: false,
        });
        let (mut sender, connection) = http1::Builder::new()
            // Tolerate invalid and numerous headers, because health endpoints are often written by
            // hand.
            .ignore_invalid_headers_in_responses(true)
            .max_headers(1000)
            .handshake(stream)
            .await?;
        let mut response = pin!(async {
            let response = sender
                .send_request(request.map(Full::<Bytes>::from))
                .await?;
            let status = response.status();
            let body = match read {
                ReadBody::Nothing => None,
                ReadBody::UpTo(limit) => whole(response.into_body(), limit).await?,
            };
            Ok(Response { status, body })
        });
        tokio::select! {
            biased;
            response = &mut response => response,
            // If the connection finishes first, it has already passed the response or its error to
            // `response`. Take the result from there.
            _ = connection => response.await,
        }
    })
}

async fn whole(mut body: hyper::body::Incoming, limit: usize) -> hyper::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let data = frame?.into_data().unwrap_or_default();
        if bytes.len() + data.len() > limit {
            return Ok(None);
        }
        bytes.extend_from_slice(&data);
    }
    Ok(Some(bytes))
}

/// Reads nothing until the request has begun. hyper refuses a response that arrives earlier, as
/// that of a health endpoint made with `nc -l` can.
struct WriteFirst {
    stream: Box<dyn Stream>,
    has_written: bool,
}

impl AsyncRead for WriteFirst {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.has_written {
            // No waker needs to be stored here. The same task reads and writes, and `poll_write`
            // wakes it at the first write.
            return Poll::Pending;
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for WriteFirst {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if !std::mem::replace(&mut self.has_written, true) {
            context.waker().wake_by_ref();
        }
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncWriteExt as _, duplex};

    use super::*;

    /// The server has answered before the request is sent, and keeps the connection open.
    async fn answered(answer: &str, read: ReadBody) -> Response {
        let (client, mut server) = duplex(1024);
        server.write_all(answer.as_bytes()).await.unwrap();
        let request = Request::new(Vec::new());
        send(Box::new(client), request, read).await.unwrap()
    }

    #[tokio::test]
    async fn a_body_is_read_up_to_its_limit() {
        let answer =
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\n\r\n";
        let whole = answered(answer, ReadBody::UpTo(3)).await;
        assert_eq!(whole.body.unwrap(), b"abc");
        assert_eq!(answered(answer, ReadBody::UpTo(2)).await.body, None);
    }

    #[tokio::test]
    async fn a_malformed_header_is_ignored() {
        let answer = "HTTP/1.1 200 OK\r\nno colon\r\nA b : c\r\nContent-Length: 2\r\n\r\nok";
        assert_eq!(
            answered(answer, ReadBody::UpTo(2)).await.body.unwrap(),
            b"ok"
        );
    }

    #[tokio::test]
    async fn a_status_does_not_wait_for_the_body() {
        let answer = "HTTP/1.1 202 Accepted\r\nContent-Length: 9\r\n\r\n";
        assert_eq!(answered(answer, ReadBody::Nothing).await.status, 202);
    }
}
