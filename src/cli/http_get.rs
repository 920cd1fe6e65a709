//! I/O: one HTTP GET, for commands that ask a node's own HTTP server.

use std::error::Error as _;
use std::io;
use std::time::Duration;

use beamlink_node::block_on;
use beamlink_node::http_client::{self, ConnectError, ReadBody};
use hyper::{Request, Version, header};
use tokio::runtime::Builder;
use tokio::time::timeout;

/// The longest answer that is read.
const MAX_ANSWER: usize = 4 * 1024 * 1024;

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HttpGetError {
    /// It is no `http://host[:port][/path]`.
    #[error(
        "{0:?} is not a URL such as http://127.0.0.1:4000/health; https and passwords are not \
         supported"
    )]
    Url(String),
    /// The host has no address.
    #[error("cannot resolve {host}: {error}")]
    Unresolved { host: String, error: io::Error },
    /// Nobody takes the connection.
    #[error("cannot connect to {host}: {error}")]
    Connect { host: String, error: io::Error },
    /// The connection ended, or nothing came in time.
    #[error("{host} does not answer: {error}")]
    Silent { host: String, error: io::Error },
    /// It speaks something else.
    #[error("{host} does not speak HTTP")]
    NotHttp { host: String },
    /// It is longer than we read.
    #[error("the response from {host} is larger than 4 MiB")]
    TooLong { host: String },
}

/// What a server answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) body: String,
}

/// Gets `url` within `limit`: the address in time, and no redirects, proxies or TLS.
///
/// # Errors
/// See [`HttpGetError`]. A status other than 200 is none.
pub(crate) async fn get(url: &str, limit: Duration) -> Result<Answer, HttpGetError> {
    let unusable = || HttpGetError::Url(url.to_owned());
    let (name, port, path) = split(url).ok_or_else(unusable)?;
    let host = format!("{name}:{port}");
    // Percent-encode quotes, angle brackets and backticks in the path, as browsers do. hyper would
    // refuse them.
    let escape = |path: String, it: char| path.replace(it, &format!("%{:X}", u32::from(it)));
    let request = Request::get("\"<>`".chars().fold(path.to_owned(), escape))
        .version(Version::HTTP_10)
        .header(header::HOST, &host)
        .header(header::CONNECTION, "close");
    let request = request.body(Vec::new()).map_err(|_| unusable())?;
    let begin = std::time::Instant::now();
    let stream = match timeout(limit, http_client::connect(name, port)).await {
        Ok(Ok(stream)) => Box::new(stream),
        Ok(Err(ConnectError::Unresolved(error))) => {
            return Err(HttpGetError::Unresolved { host, error });
        }
        Ok(Err(ConnectError::Unreachable(error))) => {
            return Err(HttpGetError::Connect { host, error });
        }
        Err(_) => {
            let error = io::Error::new(io::ErrorKind::TimedOut, "connection timed out");
            return Err(HttpGetError::Connect { host, error });
        }
    };
    let response = http_client::send(stream, request, ReadBody::UpTo(MAX_ANSWER));
    let response = match timeout(limit.saturating_sub(begin.elapsed()), response).await {
        Ok(Ok(response)) => response,
        Ok(Err(error)) => return Err(failure(&error, host)),
        Err(_) => {
            let error = io::ErrorKind::TimedOut.into();
            return Err(HttpGetError::Silent { host, error });
        }
    };
    let body = response.body.ok_or(HttpGetError::TooLong { host })?;
    Ok(Answer {
        status: response.status.as_u16(),
        body: String::from_utf8_lossy(&body).into_owned(),
    })
}

/// Runs [`get`] in a runtime of its own, on the calling thread.
pub(crate) fn get_blocking(url: &str, limit: Duration) -> Result<Answer, HttpGetError> {
    block_on(&mut Builder::new_current_thread(), get(url, limit)).map_err(|error| {
        let host = url.to_owned();
        HttpGetError::Connect { host, error }
    })?
}

/// Tells a connection that failed from a server that speaks another protocol.
fn failure(error: &hyper::Error, host: String) -> HttpGetError {
    match error.source().and_then(|it| it.downcast_ref::<io::Error>()) {
        Some(error) => {
            let error = io::Error::new(error.kind(), error.to_string());
            HttpGetError::Silent { host, error }
        }
        None => HttpGetError::NotHttp { host },
    }
}

/// Returns host, port and path; the port is 80 unless given.
pub(super) fn split(url: &str) -> Option<(&str, u16, &str)> {
    let rest = url.strip_prefix("http://")?;
    let (host, path) = match rest.find('/') {
        Some(at) => rest.split_at(at),
        None => (rest, "/"),
    };
    let usable = |text: &str| text.bytes().all(|byte| byte.is_ascii_graphic());
    if host.is_empty() || host.contains('@') || !usable(host) || !usable(path) {
        return None;
    }
    // Search for the port only after any `]`, because an IPv6 address such as `[::1]` contains
    // colons.
    let behind = host.rsplit_once(']').map_or(host, |(_, behind)| behind);
    match behind.split_once(':') {
        Some((_, port)) => Some((host.rsplit_once(':')?.0, port.parse().ok()?, path)),
        None => Some((host, 80, path)),
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn urls() {
        let split = |url| split(url).map(|(host, port, path)| format!("{host}:{port} {path}"));
        assert_eq!(split("http://a:4000/health").unwrap(), "a:4000 /health");
        assert_eq!(split("http://a").unwrap(), "a:80 /");
        assert_eq!(split("http://[::1]/x?y").unwrap(), "[::1]:80 /x?y");
        assert_eq!(split("http://[::1]:4/").unwrap(), "[::1]:4 /");
        for bad in [
            "",
            "a:4000",
            "https://a/",
            "http:///x",
            "http://u@a/",
            "http://u:p/w@a/",
            "http://a/ b",
        ] {
            assert_eq!(split(bad), None, "{bad}");
        }
    }

    /// Asks a server that reads the request, writes `answer`, and closes the connection.
    fn answered(answer: String) -> Result<Answer, HttpGetError> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            let (stream, _) = listener.accept().unwrap();
            let mut lines = BufReader::new(&stream).lines();
            lines.find(|line| line.as_ref().unwrap().is_empty());
            let _ = (&stream).write_all(answer.as_bytes());
        });
        get_blocking(&url, Duration::from_secs(60))
    }

    #[test]
    fn answers() {
        let answer = "HTTP/1.1 503 Service Unavailable\r\nA: b\r\n\r\nbody";
        let answer = answered(answer.to_owned()).unwrap();
        assert_eq!((answer.status, &*answer.body), (503, "body"));
        for bad in [
            "",
            "HTTP/1.1 200 OK\r\n",
            "SSH-2.0\r\n\r\n",
            "HTTP/1.1 x\r\n\r\n",
        ] {
            let error = answered(bad.to_owned()).unwrap_err();
            assert!(matches!(error, HttpGetError::NotHttp { .. }), "{bad}");
        }
        let long = format!("HTTP/1.0 200 OK\r\n\r\n{}", "x".repeat(MAX_ANSWER + 1));
        assert!(matches!(answered(long), Err(HttpGetError::TooLong { .. })));
    }

    #[test]
    fn a_server_that_accepts_and_says_nothing_is_silent() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let host = listener.local_addr().unwrap();
        let error = get_blocking(&format!("http://{host}"), Duration::from_secs(1)).unwrap_err();
        let expected = format!("{host} does not answer: timed out");
        assert_eq!(error.to_string(), expected);
    }
}
