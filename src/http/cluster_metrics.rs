//! `/metrics/cluster`: the findings of the page, for Prometheus. Unlike `/metrics`, it asks the
//! peers.
//!
//! The labels are codes and severities, and never names, so the number of series is bounded.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::extract::State;
use axum::response::Response;
use beamlink::doctor::{Code, Finding, Severity, findings};

use super::exposition::{Exposition, Kind};
use super::live::Feed;
use super::metrics::respond;
use super::past::found;
use crate::lock::Lock;

/// A node's fault is forgotten if no scrape has found it for this long. Prometheus regards a series
/// as ended after the same time.
const STALE: Duration = Duration::from_secs(5 * 60);

/// The state of the route.
#[derive(Debug, Clone)]
pub(super) struct Scrapes {
    feed: Feed,
    faults: Arc<Mutex<Faults>>,
}

/// When scrapes have found each code for each node or host.
#[derive(Debug, Default)]
struct Faults(BTreeMap<(&'static str, String), Seen>);

#[derive(Debug)]
struct Seen {
    first: Instant,
    last: Instant,
}

/// What one scrape has found. The default is a cluster that could not be examined.
#[derive(Debug, Default)]
struct Examination {
    has_answer: bool,
    /// The findings of the page.
    findings: Vec<Finding>,
    /// See [`Faults::update`].
    durations: BTreeMap<&'static str, Duration>,
}

pub(super) async fn metrics(State(scrapes): State<Scrapes>) -> Response {
    respond(&scrapes.examine().await.unwrap_or_default().exposition())
}

impl Scrapes {
    pub(super) fn new(feed: Feed) -> Scrapes {
        let faults = Arc::default();
        Scrapes { feed, faults }
    }

    /// Returns `None` if the node has stopped.
    async fn examine(&self) -> Option<Examination> {
        let Feed { poll, past, .. } = &self.feed;
        let observer = &self.feed.view.observer;
        let answers = poll.answers_once().await;
        let mut overview = observer.overview().await?;
        past.remove_gone(&mut overview, &answers.peers);
        let survey = past.survey(&answers.peers, &overview);
        // Leave the nodes that have left out of the durations, so that scaling down fires no alert.
        // Filtering the findings would not do that, because such nodes also cause findings about
        // the others: two hosts that are gone look like a partition.
        past.remove_left(&mut overview, &answers.peers);
        let remaining = findings(&past.survey(&answers.peers, &overview));
        // A gateway or an application that still answers says nothing about a store.
        let has_answer = survey.has_answering_member()
            && past.silent_stores(&survey).is_empty()
            && survey.gateways_without_store().is_empty();
        let findings = findings(&survey);
        let mut faults = self.faults.lock().unpoisoned();
        Some(Examination {
            has_answer,
            findings,
            durations: faults.update(Instant::now(), &remaining),
        })
    }
}

impl Faults {
    /// Records the faults among `findings`, and returns the longest duration for each code.
    ///
    /// A duration counts from the first finding about the same node or host, and starts again if a
    /// scrape lacks the code. Prometheus's `for` sees only the code, and would take a rolling
    /// restart for one long fault.
    fn update(&mut self, now: Instant, findings: &[Finding]) -> BTreeMap<&'static str, Duration> {
        self.0.retain(|_, seen| now - seen.last <= STALE);
        let mut durations = BTreeMap::new();
        let is_fault = |finding: &&Finding| finding.severity == Severity::Fault;
        for fault in findings.iter().filter(is_fault) {
            let code = timed_as(fault).name();
            let mut subjects = found(fault).nodes;
            if subjects.is_empty() {
                subjects.push(String::new());
            }
            for subject in subjects {
                let new = Seen {
                    first: now,
                    last: now,
                };
                let seen = self.0.entry((code, subject)).or_insert(new);
                seen.last = now;
                let longest: &mut Duration = durations.entry(code).or_default();
                *longest = (now - seen.first).max(*longest);
            }
        }
        self.0.retain(|(code, _), _| durations.contains_key(code));
        durations
    }
}

/// Returns the code under which a fault's duration counts. All shapes of a partition share one,
/// because they alternate: `global` disconnects nodes, and libcluster connects them again. A
/// stalled majority counts as a lost quorum, because the store then takes no writes either.
fn timed_as(fault: &Finding) -> Code {
    match fault.code {
        Code::MemberStalled if fault.costs_quorum() => Code::NoQuorum,
        Code::MissingEdge | Code::OverlappingPartition => Code::Partitioned,
        other => other,
    }
}

impl Examination {
    fn exposition(&self) -> Exposition {
        let mut page = Exposition::default();
        let help =
            "Whether a member of the cluster and a member of each known store have answered.";
        let name = "beamlink_cluster_examined";
        page.single(name, Kind::Gauge, help, &[], self.has_answer);
        let mut counts = BTreeMap::<_, u64>::new();
        for finding in &self.findings {
            let severity = match finding.severity {
                Severity::Fault => "fault",
                Severity::Hint => "hint",
            };
            *counts.entry((finding.code.name(), severity)).or_default() += 1;
        }
        let help = "Findings that the page shows. `beamlink explain CODE` describes them.";
        page.metric("beamlink_cluster_findings", Kind::Gauge, help);
        for ((code, severity), count) in counts {
            page.sample(&[("code", code), ("severity", severity)], count);
        }
        let help = "How long a fault has lasted. Nodes that have left the cluster do not count.";
        page.metric("beamlink_cluster_fault_seconds", Kind::Gauge, help);
        for (code, duration) in &self.durations {
            page.sample(&[("code", code)], duration.as_secs());
        }
        page
    }
}

#[cfg(test)]
mod tests {
    use beamlink::doctor::Subject;

    use super::*;

    fn finding(code: Code, nodes: &[u32]) -> Finding {
        let name = |number| format!("app{number}@host").parse().unwrap();
        let subject = Subject::Nodes(nodes.iter().map(name).collect());
        Finding::new(code, subject, "seen")
    }

    /// Scrapes at the given seconds, and returns how long a fault about the nodes has lasted then.
    fn durations(scrapes: &[(u64, &[u32])]) -> Vec<u64> {
        let (begin, mut faults) = (Instant::now(), Faults::default());
        let scrape = |(second, nodes): &(u64, &[u32])| {
            let now = begin + Duration::from_secs(*second);
            faults.update(now, &[finding(Code::MemberDown, nodes)])["member-down"].as_secs()
        };
        scrapes.iter().map(scrape).collect()
    }

    #[test]
    fn a_fault_lasts_from_its_first_finding_about_the_same_node() {
        let spreading = durations(&[(0, &[1]), (60, &[1, 2]), (120, &[1, 2]), (180, &[2])]);
        assert_eq!(spreading, [0, 60, 120, 120]);
        let rolling = durations(&[(0, &[1]), (60, &[1]), (120, &[2]), (180, &[3]), (400, &[1])]);
        assert_eq!(rolling, [0, 60, 0, 0, 0]);
        assert_eq!(durations(&[(0, &[1]), (3600, &[1])]), [0, 0]);
        assert_eq!(durations(&[(0, &[]), (60, &[])]), [0, 60]);
    }

    /// A firewall between two members fired no alert, because the code and its nodes kept changing.
    #[test]
    fn a_partition_lasts_while_its_shape_changes() {
        let (begin, mut faults) = (Instant::now(), Faults::default());
        let mut scrape = |second, code, nodes: &[u32]| {
            let now = begin + Duration::from_secs(second);
            let durations = faults.update(now, &[finding(code, nodes)]);
            durations.get("partitioned").map(Duration::as_secs)
        };
        assert_eq!(scrape(0, Code::MissingEdge, &[1, 2]), Some(0));
        assert_eq!(scrape(60, Code::Partitioned, &[1]), Some(60));
        assert_eq!(scrape(120, Code::Partitioned, &[2]), Some(120));
        assert_eq!(
            scrape(180, Code::OverlappingPartition, &[1, 2, 3]),
            Some(180)
        );
        assert_eq!(scrape(240, Code::MemberDown, &[1]), None);
        assert_eq!(scrape(300, Code::Partitioned, &[1]), Some(0));
    }

    #[test]
    fn findings_about_many_nodes_share_a_series_and_hints_are_not_faults() {
        let down = (1..=400).map(|number| finding(Code::MemberDown, &[number]));
        let findings = Vec::from_iter(down.chain([finding(Code::NearLimit, &[0])]));
        let examination = Examination {
            has_answer: true,
            durations: Faults::default().update(Instant::now(), &findings),
            findings,
        };
        let text = examination.exposition().text();
        let samples = Vec::from_iter(text.lines().filter(|line| !line.starts_with('#')));
        let expected = [
            "beamlink_cluster_examined 1",
            r#"beamlink_cluster_findings{code="member-down",severity="fault"} 400"#,
            r#"beamlink_cluster_findings{code="near-limit",severity="hint"} 1"#,
            r#"beamlink_cluster_fault_seconds{code="member-down"} 0"#,
        ];
        assert_eq!(samples, expected);
    }
}
