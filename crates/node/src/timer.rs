//! Waits for moments that may not come.

use tokio::time::{Instant, sleep_until};

/// Waits until `moment`, and for ever if there is none.
pub(crate) async fn until(moment: Option<Instant>) {
    match moment {
        Some(moment) => sleep_until(moment).await,
        None => std::future::pending().await,
    }
}

/// Returns the moment `time` from now. A time that is too long for the clock is cut to a year.
pub(crate) fn after(time: std::time::Duration) -> Instant {
    Instant::now() + time.min(std::time::Duration::from_secs(365 * 24 * 3600))
}
