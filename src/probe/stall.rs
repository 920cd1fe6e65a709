//! Notices that a node cannot run the probe, because native code holds its schedulers.

use std::time::Duration;

use serde::Deserialize;

use super::sample::{Group, Sample, Vitals};
use super::{error, script};
use crate::NodeName;
use crate::otp::job::JobBuilder;
use crate::runtime::Runtime;

/// How long an answer may take before the schedulers are checked, and the time between two checks.
const PATIENCE: Duration = Duration::from_secs(3);

/// What `script/pulse.erl` returns.
#[derive(Debug, Deserialize)]
pub(super) struct Stall {
    vitals: Vitals,
    /// Whether the dirty CPU schedulers are held, rather than a normal one.
    pub(super) is_dirty: bool,
    processes: Vec<Group>,
}

impl Stall {
    pub(super) fn to_sample(&self) -> Sample {
        Sample {
            vitals: self.vitals.clone(),
            running: self.processes.clone(),
            is_stalled: true,
            ..Sample::default()
        }
    }
}

/// Returns `None` if the schedulers work, and also if the node does not tell.
pub(super) async fn check(runtime: &Runtime, node: &NodeName) -> Option<Stall> {
    let files: [(_, &[u8]); 3] = [
        ("CommonFile", include_bytes!("script/common.etf")),
        ("StacksFile", include_bytes!("script/stacks.etf")),
        ("VitalsFile", include_bytes!("script/vitals.etf")),
    ];
    let script = script(&files, include_bytes!("script/pulse.etf"));
    let job = JobBuilder::from(script).timeout(2 * PATIENCE);
    let value = job.run(runtime, node).await.ok()?;
    error::read::<Option<Stall>>(&value).ok()?
}

/// Waits until the schedulers are stuck.
pub(super) async fn watch(runtime: &Runtime, node: &NodeName) -> Stall {
    loop {
        tokio::time::sleep(PATIENCE).await;
        if let Some(stall) = check(runtime, node).await {
            return stall;
        }
    }
}
