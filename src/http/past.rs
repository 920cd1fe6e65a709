//! Follows what happens in the cluster: for the history, and to know which nodes are gone for good.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use beamlink::NodeName;
use beamlink::cluster::{DownReason, Event, NodeState, NodeView, Overview};
use beamlink::doctor::{Finding, PeerAnswers, Subject, Survey, findings};
use beamlink::node::Observer;

use super::history::{Entry, Found, History};
use super::members::Members;
use crate::lock::Lock;

/// How often the node looks for findings by itself while nobody else looks.
const PERIOD: Duration = Duration::from_secs(10);
/// A node whose heartbeat is older gives no sign of life.
const SILENT: Duration = Duration::from_secs(20);

/// A task that follows the events of a node. Clones share what it knows.
#[derive(Debug, Clone)]
pub(super) struct Past {
    observer: Observer,
    known: Arc<Mutex<Known>>,
}

#[derive(Debug)]
struct Known {
    history: History,
    members: Members,
}

impl Past {
    /// Starts the task. It must be called inside a tokio runtime, with which the task ends.
    pub(super) fn start(observer: Observer) -> Past {
        let known = Known {
            history: History::new(Instant::now()),
            members: Members::default(),
        };
        let past = Past {
            observer,
            known: Arc::new(Mutex::new(known)),
        };
        tokio::spawn(past.clone().run());
        past
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unpoisoned()
    }

    async fn run(self) {
        let mut events = self.observer.events();
        let mut period = tokio::time::interval(PERIOD);
        loop {
            tokio::select! {
                event = events.recv() => match event {
                    Some(event) => self.note(event),
                    None => return,
                },
                _ = period.tick() => self.find().await,
            }
        }
    }

    fn note(&self, event: Event) {
        let now = Instant::now();
        // Hidden peers are left out of the history. If this node is hidden itself, all its
        // connections are hidden, so leave out only shells and one-shot commands in that case.
        let hides = self.observer.runtime().is_hidden();
        let known = &mut *self.lock();
        match event {
            Event::Up { node, hidden, .. } => {
                let is_hidden = hidden && (!hides || node.is_visitor());
                if known.members.joined(now, &node, is_hidden) && !is_hidden {
                    known.history.joined(now, node.as_str());
                }
            }
            Event::Down {
                node,
                hidden,
                reason,
            } => {
                known.members.lost(now, &node);
                if reason == DownReason::NetTickTimeout {
                    known.members.fell_silent(&node);
                }
                if !hidden || (hides && !node.is_visitor()) {
                    known.history.lost(now, node.as_str(), reason.to_string());
                }
            }
            _ => {}
        }
    }

    /// Notes what is wrong, as far as the node knows without its peers.
    async fn find(&self) {
        if self.lock().history.is_watched(Instant::now()) {
            return;
        }
        if let Some(mut overview) = self.observer.overview().await {
            let nobody = PeerAnswers::default();
            self.remove_gone(&mut overview, &nobody);
            let survey = Survey::from_inside(&self.observer, &nobody, &overview);
            let found = findings(&survey).iter().map(found).collect();
            self.lock().history.note_own(Instant::now(), found);
        }
    }

    /// Removes visitors, and nodes that are gone for good. `answers` are the latest of the peers.
    pub(super) fn remove_gone(&self, overview: &mut Overview, answers: &PeerAnswers) {
        let gone: HashSet<NodeName> = self
            .lock()
            .members
            .gone(Instant::now())
            .into_iter()
            .collect();
        retain(overview, answers, |node| !gone.contains(node));
    }

    /// Removes the nodes that have closed their connection or never had one, as after scaling down.
    /// A node that fell silent stays, because it may be frozen or cut off.
    pub(super) fn remove_left(&self, overview: &mut Overview, answers: &PeerAnswers) {
        let members = &self.lock().members;
        retain(overview, answers, |node| members.is_silent(node));
    }

    /// Notes what a reader sees now: findings, and the leaders of each store. Returns the last hour.
    pub(super) fn look(
        &self,
        all: &[Finding],
        leaders: BTreeMap<String, BTreeSet<String>>,
    ) -> Vec<Entry> {
        let now = Instant::now();
        let history = &mut self.lock().history;
        history.look(now, all.iter().map(found).collect(), leaders);
        history.entries(now)
    }
}

/// Keeps the nodes that are connected. Of the others, it keeps those that `is_missed` accepts, that
/// were given as peers, that a peer lists, or whose heartbeats arrive, but no visitors.
fn retain(overview: &mut Overview, answers: &PeerAnswers, is_missed: impl Fn(&NodeName) -> bool) {
    let answered = answers.nodes.iter().filter_map(|peer| peer.facts.as_ref());
    let listed: HashSet<&NodeName> = answered.flat_map(|facts| &facts.nodes).collect();
    let now = overview.now;
    let lives = |view: &NodeView| {
        let heard = view.heard.map(|(at, _)| now.saturating_sub(at));
        view.named || listed.contains(&view.node) || heard.is_some_and(|ago| ago < SILENT)
    };
    overview.nodes.retain(|view| {
        matches!(view.state, NodeState::Up { .. })
            || (!view.node.is_visitor() && (is_missed(&view.node) || lives(view)))
    });
}

/// Returns the code of `finding`, and the names in its subject.
pub(super) fn found(finding: &Finding) -> Found {
    let nodes = match &finding.subject {
        Subject::Node(node) => vec![node.to_string()],
        Subject::Nodes(nodes) => nodes.iter().map(NodeName::to_string).collect(),
        Subject::Host(host) => vec![host.clone()],
    };
    Found {
        code: finding.code.name().to_owned(),
        nodes,
    }
}
