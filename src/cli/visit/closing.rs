//! Closes the visits over TLS before the command exits.
//!
//! If the process just exited, a node that is sending would notice it five seconds late
//! (docs/PROTOCOL.md, 2.6). Without TLS it notices at once, so the command does not wait.

use std::sync::Mutex;

use beamlink::runtime::Runtime;
use futures_util::FutureExt as _;

use crate::lock::Lock;

static VISITS: Mutex<Vec<Runtime>> = Mutex::new(Vec::new());

/// Adds the runtime of a visit to those that [`close_all`] closes.
pub(super) fn register(runtime: &Runtime) {
    let mut visits = VISITS.lock().unpoisoned();
    visits.retain(|visit| visit.sockets_closed().now_or_never().is_none());
    visits.push(runtime.clone());
}

/// Closes the registered visits, and waits for their peers for up to a second.
pub(super) async fn close_all() {
    let visits = std::mem::take(&mut *VISITS.lock().unpoisoned());
    visits.iter().for_each(Runtime::stop);
    for visit in visits {
        visit.sockets_closed().await;
    }
}
