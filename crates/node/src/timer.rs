//! Waits for moments that may not come.

use tokio::time::{Instant, sleep_until};

/// Waits until `moment`, and for ever if there is none.
pub(crate) async fn until(moment: Option<Instant>) {
    match moment {
        Some(moment) => sleep_until(moment).await,
        None => std::future::pending().await,
    }
}
