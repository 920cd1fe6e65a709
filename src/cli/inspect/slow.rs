//! Tells the user how far the inspection of a slow node has come.

use std::time::{Duration, Instant};

use beamlink::NodeName;
use beamlink::probe::Progress;
use tokio::sync::watch::Receiver;

use crate::cli::console;

/// The time between two progress notes. The first note comes after this time plus twice the
/// inspection's interval.
const PERIOD: Duration = Duration::from_secs(10);

/// Prints a note now and then, once the inspection is overdue.
pub(super) async fn note_progress(
    node: &NodeName,
    progress: Receiver<Progress>,
    interval: Duration,
) -> ! {
    let begin = Instant::now();
    tokio::time::sleep(interval.saturating_mul(2)).await;
    loop {
        tokio::time::sleep(PERIOD).await;
        let (sent, answers) = {
            let progress = progress.borrow();
            let sent = progress.partial.as_ref().map_or("nothing", |it| it.0);
            (sent, progress.answers)
        };
        console::note(format_args!(
            "{node} is slow: after {} s it has sent {sent}, and answered {answers} requests. \
             Still waiting",
            begin.elapsed().as_secs()
        ));
    }
}
