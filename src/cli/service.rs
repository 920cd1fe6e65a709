//! What systemd hears of a node or an EPMD (`Type=notify`, sd_notify(3)): that it is ready, how it stands, and that it
//! lives. Where nothing like systemd started it, nobody hears anything.

use std::time::Duration;

use beamlink::node::Observer;
use sd_notify::NotifyState;

/// If the loop that sends ticks has stopped for longer than this, the watchdog may restart the process.
const STUCK: Duration = Duration::from_secs(5);

/// Tells what becomes of the node, until it is dropped.
pub(super) async fn tell(observer: Observer) {
    ready();
    let mut count = observer.count();
    // Notify the watchdog three times per time limit. sd_watchdog_enabled(3) advises twice, and the
    // shorter interval leaves room for a late notification.
    let feeding = sd_notify::watchdog_enabled().map(|limit| limit / 3);
    let mut feed = tokio::time::interval(feeding.unwrap_or(Duration::from_secs(3600)));
    let mut told = None;
    loop {
        let now = *count.borrow_and_update();
        if told.replace(now) != Some(now) {
            let peers = if now == 1 { "peer is" } else { "peers are" };
            said(&[NotifyState::Status(&format!("{now} {peers} up"))]);
        }
        tokio::select! {
            _ = feed.tick() => {
                if feeding.is_some() && observer.since_tick() < STUCK {
                    said(&[NotifyState::Watchdog]);
                }
            }
            Ok(()) = count.changed() => {}
        }
    }
}

pub(super) fn ready() {
    said(&[NotifyState::Ready]);
}

pub(super) fn stopping() {
    said(&[NotifyState::Stopping]);
}

fn said(state: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(state) {
        tracing::debug!(%error, "cannot notify the service manager");
    }
}
