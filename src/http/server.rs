//! Accepts HTTP connections within limits, and routes their requests.

use std::convert::Infallible;
use std::io;
use std::net::{SocketAddr, TcpListener as StdListener};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use beamlink::throttle::Throttle;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio_io_timeout::TimeoutStream;
use tower::ServiceExt as _;

use super::live::{self, Feed};
use super::own_host::OwnHost;
use super::slots::{Slot, Slots};
use super::{Limits, View, cluster_metrics, health, metrics, page};

/// A server in a thread of its own. Dropping it ends the server.
#[derive(Debug)]
pub(crate) struct HttpServer {
    address: SocketAddr,
    feed: Feed,
    /// Dropping it ends the thread.
    ended: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl HttpServer {
    /// Serves `view` to clients of `listener`.
    ///
    /// # Errors
    /// If the system cannot start a thread.
    pub(crate) fn start(
        listener: StdListener,
        limits: Limits,
        view: View,
    ) -> io::Result<HttpServer> {
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let feed = {
            let _context = runtime.enter();
            Feed::start(view)
        };
        let routes = routes(feed.clone());
        let (ended, end) = oneshot::channel();
        let serve = move || {
            runtime.block_on(async {
                tokio::select! {
                    error = accept_all(listener, routes, limits) => {
                        tracing::error!("the HTTP server has stopped: {error}");
                    }
                    _ = end => {}
                }
            });
            // Shut down without waiting for open connections. This cuts off any response that is
            // still being sent.
            runtime.shutdown_background();
        };
        let thread = std::thread::Builder::new()
            .name("http".to_owned())
            .spawn(serve)?;
        Ok(HttpServer {
            address,
            feed,
            ended: Some(ended),
            thread: Some(thread),
        })
    }

    /// Returns the address on which it listens.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(super) fn feed(&self) -> Feed {
        self.feed.clone()
    }
}

impl Drop for HttpServer {
    fn drop(&mut self) {
        self.ended.take();
        if let Some(thread) = self.thread.take() {
            // Ignore a panic of the thread, because the panic hook has already reported it.
            let _ = thread.join();
        }
    }
}

fn routes(feed: Feed) -> Router {
    let view = feed.view.clone();
    let scrapes = Router::new()
        .route("/metrics/cluster", get(cluster_metrics::metrics))
        .with_state(cluster_metrics::Scrapes::new(feed.clone()));
    let live = Router::new()
        .route("/api/cluster", get(live::cluster))
        .route("/api/events", get(live::events))
        .with_state(feed);
    Router::new()
        .route("/livez", get(health::livez))
        .route("/readyz", get(health::readyz))
        .route("/health", get(health::readyz))
        .route("/metrics", get(metrics::metrics))
        .with_state(view)
        .merge(live)
        .merge(scrapes)
        .route("/", get(page::page))
}

/// Accepts connections. Returns only if the socket cannot be used.
async fn accept_all(listener: StdListener, routes: Router, limits: Limits) -> io::Error {
    let listener = match TcpListener::from_std(listener) {
        Ok(listener) => listener,
        Err(error) => return error,
    };
    let own_host = listener.local_addr().ok().and_then(OwnHost::of);
    let site = Site {
        routes,
        own_host: own_host.map(Arc::new),
    };
    let slots = Slots::new(limits.connections);
    let warnings = Throttle::new();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => slots.take(|slot| {
                tokio::spawn(serve(stream, site.clone(), slot, limits)).abort_handle()
            }),
            Err(error) => {
                if let Some(withheld) = warnings.pass() {
                    tracing::warn!(%error, withheld, "cannot accept an HTTP connection");
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
        // Yield, so that the new connection's task can read a request that has already arrived.
        // Otherwise a burst of later connections could evict it first.
        tokio::task::yield_now().await;
    }
}

/// Serves one connection until it ends.
async fn serve(stream: TcpStream, site: Site, slot: Slot, limits: Limits) {
    let mut stream = TimeoutStream::new(stream);
    stream.set_write_timeout(Some(limits.stalled));
    let stream = Box::pin(stream);
    let slot = Arc::new(slot);
    let service = service_fn(move |mut request: hyper::Request<Incoming>| {
        slot.progress();
        request.extensions_mut().insert(slot.clone());
        answer(site.clone(), request)
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(limits.request)
        .max_buf_size(limits.head)
        .serve_connection(TokioIo::new(stream), service);
    if let Err(error) = connection.await {
        tracing::debug!(%error, "an HTTP connection closed");
    }
}

/// The pages, and the names under which they may be requested.
#[derive(Clone)]
struct Site {
    routes: Router,
    /// `None` for any name.
    own_host: Option<Arc<OwnHost>>,
}

impl Site {
    /// Returns whether a web page of another site may be asking for the cluster. Health checks and metrics are not protected,
    /// because programs ask for them under any name.
    fn must_refuse(&self, request: &hyper::Request<Incoming>) -> bool {
        let path = request.uri().path();
        let is_private = path == "/" || path.starts_with("/api/");
        let own_host = self.own_host.as_ref().filter(|_| is_private);
        own_host.is_some_and(|own| !own.is_asked(request.uri(), request.headers()))
    }
}

const OTHER_HOST: &str = "this server listens on loopback and shows its cluster only under names of this host: use localhost, \
    or let a proxy send \"Host: localhost\"\n";

async fn answer(site: Site, request: hyper::Request<Incoming>) -> Result<Response, Infallible> {
    // Reject a request that has a body, and close its connection. No route accepts a body.
    let has_body = request.headers().contains_key(header::TRANSFER_ENCODING)
        || request
            .headers()
            .get(header::CONTENT_LENGTH)
            .is_some_and(|length| length != "0");
    let mut response = match has_body {
        true => StatusCode::PAYLOAD_TOO_LARGE.into_response(),
        false if site.must_refuse(&request) => {
            (StatusCode::MISDIRECTED_REQUEST, OTHER_HOST).into_response()
        }
        false => match site
            .routes
            .oneshot(Request::from(request.map(axum::body::Body::new)))
            .await
        {
            Ok(response) => response,
            Err(never) => match never {},
        },
    };
    let headers = response.headers_mut();
    headers
        .entry(header::CACHE_CONTROL)
        .or_insert(HeaderValue::from_static("no-store"));
    headers.insert(
        header::X_CONTENT_TYPE_OPTIONS,
        HeaderValue::from_static("nosniff"),
    );
    if has_body {
        headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(response)
}
