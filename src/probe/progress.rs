//! What an inspection has learnt so far, for a node that is too slow to finish it.

use tokio::sync::watch::Receiver;

use super::diagnose::{diagnose, finding};
use super::measurements::Measurements;
use super::sample::{Sample, Vitals};
use super::{Gap, Inspection, Load, Probe, Problem};

/// How far [`Probe::examine`] has come.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Progress {
    /// What the node has sent, in words, and the inspection that this gives. One of its findings
    /// says what is missing.
    pub partial: Option<(&'static str, Inspection)>,
    /// The number of requests that the node has answered.
    pub answers: u32,
}

impl Probe {
    /// Returns the progress of the running inspection, which stays readable if that fails or is
    /// dropped.
    #[doc(hidden)]
    pub fn progress(&self) -> Receiver<Progress> {
        self.progress.subscribe()
    }

    pub(super) fn note_totals(&self, vitals: Vitals) {
        self.note("its totals", "processes, tables, peers and errors", || {
            let sample = Sample {
                vitals,
                ..Sample::default()
            };
            let mut inspection = self.unjudged(&sample);
            inspection.load.account.gaps.clear();
            inspection
        });
    }

    pub(super) fn note_first(&self, sample: &Sample) {
        let missing = "errors, calls, supervisors and current rates";
        self.note("the first sample", missing, || {
            let mut inspection = self.unjudged(sample);
            // Remove the gaps that are marked as failed. Those parts need a second sample, so they
            // are only missing so far.
            inspection.load.account.gaps.retain(|gap| !gap.has_failed);
            inspection
        });
    }

    pub(super) fn note_both(&self, seen: &Measurements) {
        self.note("both samples", "calls and supervisors", || {
            let mut inspection = diagnose(self.node.as_str(), seen);
            inspection.load.account.inventory = None;
            inspection
        });
    }

    /// Returns an inspection without findings, built from a single sample. Its rates are averages
    /// since the start of the node.
    fn unjudged(&self, sample: &Sample) -> Inspection {
        Inspection {
            findings: Vec::new(),
            observations: Vec::new(),
            load: Load::between(self.node.as_str(), &Sample::default(), sample),
        }
    }

    fn note(&self, sent: &'static str, missing: &str, make: impl FnOnce() -> Inspection) {
        if self.progress.is_closed() {
            return;
        }
        let gap = Gap {
            part: missing.to_owned(),
            reason: format!("the node has sent only {sent} in time"),
            has_failed: true,
        };
        let mut inspection = make();
        inspection.load.account.gaps.push(gap.clone());
        let problem = finding(self.node.as_str(), Problem::NotExamined { gap });
        inspection.findings.insert(0, problem);
        let partial = Some((sent, inspection));
        self.progress.send_modify(|it| it.partial = partial);
    }
}
