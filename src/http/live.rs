//! `/api/cluster` returns the cluster once, `/api/events` whenever it changes, as server-sent events.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use tokio::sync::{Notify, watch};

use super::View;
use super::cluster::look;
use super::past::Past;
use super::poll::Poll;
use super::slots::Slot;

/// The time between two events if no node comes or goes.
const PERIOD: Duration = Duration::from_secs(2);
/// The shortest time between two events.
const PAUSE: Duration = Duration::from_millis(250);

/// A task that describes the cluster for all clients.
#[derive(Debug, Clone)]
pub(super) struct Feed {
    pub(super) view: View,
    pub(super) poll: Poll,
    pub(super) past: Past,
    latest: watch::Sender<Bytes>,
    wake: Arc<Notify>,
}

impl Feed {
    /// Starts the task. It must be called inside a tokio runtime, with which the task ends.
    pub(super) fn start(view: View) -> Feed {
        let past = Past::start(&view);
        let feed = Feed {
            poll: Poll::start(view.observer.clone(), past.clone()),
            past,
            view,
            latest: watch::Sender::default(),
            wake: Arc::default(),
        };
        tokio::spawn(feed.clone().run());
        feed
    }

    async fn run(self) {
        let mut changes = self.view.observer.count();
        loop {
            if self.latest.receiver_count() == 0 {
                self.wake.notified().await;
            }
            changes.mark_unchanged();
            if let Some(json) = self.json().await {
                self.latest.send_replace(json);
            }
            tokio::time::sleep(PAUSE).await;
            tokio::select! {
                () = tokio::time::sleep(PERIOD - PAUSE) => {}
                _ = changes.changed() => {}
                () = self.wake.notified() => {}
            }
        }
    }

    async fn json(&self) -> Option<Bytes> {
        let cluster = look(&self.view, &self.poll, &self.past).await?;
        Some(serde_json::to_vec(&cluster).ok()?.into())
    }
}

/// `/api/cluster`.
pub(super) async fn cluster(State(feed): State<Feed>) -> Response {
    match feed.json().await {
        Some(json) => ([(header::CONTENT_TYPE, "application/json")], json).into_response(),
        None => (StatusCode::SERVICE_UNAVAILABLE, "the node has stopped\n").into_response(),
    }
}

/// `/api/events`: an event `cluster` for each view.
pub(super) async fn events(
    State(feed): State<Feed>,
    Extension(slot): Extension<Arc<Slot>>,
) -> Response {
    let mut latest = feed.latest.subscribe();
    latest.mark_unchanged();
    feed.wake.notify_one();
    let events = stream::unfold((latest, slot), async |(mut latest, slot)| {
        latest.changed().await.ok()?;
        // The stream is polled again only after the client has accepted the earlier events. Record
        // that as progress, so that this connection is not the first to be closed at the limit.
        slot.progress();
        let json = latest.borrow_and_update().clone();
        let event = [&b"event: cluster\ndata: "[..], &json, b"\n\n"].concat();
        Some((Ok::<_, Infallible>(Bytes::from(event)), (latest, slot)))
    });
    let headers = [(header::CONTENT_TYPE, "text/event-stream")];
    (headers, Body::from_stream(events)).into_response()
}
