//! One inspection after the other, with the spikes between them.

use std::time::Duration;

use tokio::sync::mpsc::Sender;

use super::finding::{Finding, Inspection};
use super::{Probe, ProbeError};

/// The pause after an inspection is this long for each process of the node. An inspection costs the
/// node about 20 µs per process, so the pause keeps the cost below 5% of one core.
const PAUSE_FOR_A_PROCESS: Duration = Duration::from_micros(500);

/// The minimum pause after an inspection. Even a small node needs one, because a part of the cost
/// does not depend on the number of processes.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);

/// What [`Probe::watch`] reports.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Update {
    /// An inspection is complete. Its observations lack the spikes, which were sent at once.
    Inspection(Box<Inspection>),
    /// The VM has just reported a [`Problem::Spike`](super::Problem::Spike).
    Spike(Box<Finding>),
}

impl Probe {
    /// Repeats [`Probe::examine`], and sends each result to `updates`, until that is closed.
    ///
    /// Between two inspections it pauses for a second, or for 0.5 s for each 1,000 processes if
    /// that is longer. Spikes are sent as they happen, and are dropped while `updates` is full.
    ///
    /// ```no_run
    /// use std::time::Duration;
    /// use beamlink::probe::{Probe, ProbeError, Update};
    ///
    /// async fn print_spikes(mut probe: Probe) -> Result<(), ProbeError> {
    ///     let (sender, mut updates) = tokio::sync::mpsc::channel(100);
    ///     tokio::spawn(async move {
    ///         while let Some(update) = updates.recv().await {
    ///             if let Update::Spike(spike) = update {
    ///                 println!("{:?}", spike.problem);
    ///             }
    ///         }
    ///     });
    ///     probe.watch(Duration::from_secs(3), sender).await
    /// }
    /// ```
    ///
    /// # Errors
    /// See [`Probe`].
    pub async fn watch(
        &mut self,
        interval: Duration,
        updates: Sender<Update>,
    ) -> Result<(), ProbeError> {
        self.updates = Some(updates.downgrade());
        loop {
            let inspection = self.examine(interval).await?;
            let count = u32::try_from(inspection.load.process_table.count).unwrap_or(u32::MAX);
            let update = Update::Inspection(Box::new(inspection));
            if updates.send(update).await.is_err() {
                return Ok(());
            }
            self.pause(SHORTEST_PAUSE.max(PAUSE_FOR_A_PROCESS * count))
                .await?;
        }
    }
}
