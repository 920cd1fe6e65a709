//! How a stream begins: as it is, or with TLS.

use std::time::Duration;

use tokio::net::TcpStream;

#[cfg(feature = "tls")]
use super::secure;
use super::stream::Stream;
use crate::dist::HandshakeError;
use crate::tls::Tls;

impl Stream {
    /// Begins with TLS on a socket that leads to a node on `host`, if there is `tls`. That may take as long as `limit`.
    pub(crate) async fn dialled(
        socket: TcpStream,
        tls: Option<&Tls>,
        host: &str,
        limit: Duration,
    ) -> Result<Stream, HandshakeError> {
        match tls {
            None => Ok(Stream::from(socket)),
            #[cfg(feature = "tls")]
            Some(tls) => secure::dial(tls, host, socket, limit)
                .await
                .map_err(HandshakeError::NoTls),
            #[cfg(not(feature = "tls"))]
            Some(tls) => {
                let _ = (host, limit);
                match *tls {}
            }
        }
    }

    /// Does the same on a socket that another node has opened.
    pub(super) async fn accepted(
        socket: TcpStream,
        tls: Option<&Tls>,
        limit: Duration,
    ) -> Result<Stream, HandshakeError> {
        match tls {
            None => Ok(Stream::from(socket)),
            #[cfg(feature = "tls")]
            Some(tls) => secure::accept(tls, socket, limit)
                .await
                .map_err(HandshakeError::NoTls),
            #[cfg(not(feature = "tls"))]
            Some(tls) => {
                let _ = limit;
                match *tls {}
            }
        }
    }
}
