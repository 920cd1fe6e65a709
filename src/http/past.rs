//! Follows what happens in the cluster: for the history, and to know which nodes are gone for good.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use beamlink::NodeName;
use beamlink::cluster::{DownReason, Event, NodeState, NodeView, Overview, RefusalKind};
use beamlink::doctor::{Finding, KnownStore, Loss, PeerAnswers, Severity, Subject, Survey};
use beamlink::doctor::{erased_stores, findings, judgements};
use beamlink::eventstore::BackupDirectory;
use beamlink::node::Observer;

use super::View;
use super::backup::losses;
use super::history::{Entry, Found, History};
use super::known_stores::known_stores;
use super::members::{Members, StoreMembers};
use crate::lock::Lock;

/// How often the node looks for findings by itself while nobody else looks.
const PERIOD: Duration = Duration::from_secs(10);
/// A node whose heartbeat is older gives no sign of life.
const SILENT: Duration = Duration::from_secs(20);

/// A task that follows the events of a node. Clones share what it knows.
#[derive(Debug, Clone)]
pub(super) struct Past {
    observer: Observer,
    backup: Option<BackupDirectory>,
    known: Arc<Mutex<Known>>,
    /// When the task started, on the monotonic clock and on the system clock. The pair converts an
    /// `Instant` to a time since 1970.
    begun: (Instant, SystemTime),
}

#[derive(Debug)]
struct Known {
    history: History,
    members: Members,
    stores: StoreMembers,
}

/// The cluster without the nodes that have left it, as after scaling down.
#[derive(Debug)]
pub(super) struct Remaining {
    pub(super) findings: Vec<Finding>,
    /// The former members that were left out.
    pub(super) left: Vec<NodeName>,
}

impl Past {
    /// Starts the task. It must be called inside a tokio runtime, with which the task ends.
    pub(super) fn start(view: &View) -> Past {
        let known = Known {
            history: History::new(Instant::now()),
            members: Members::default(),
            stores: StoreMembers::default(),
        };
        let past = Past {
            observer: view.observer.clone(),
            backup: view.backup.clone(),
            known: Arc::new(Mutex::new(known)),
            begun: (Instant::now(), SystemTime::now()),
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
        self.note_backups();
        if self.lock().history.is_watched(Instant::now()) {
            return;
        }
        if let Some(mut overview) = self.observer.overview().await {
            let nobody = PeerAnswers::default();
            self.remove_gone(&mut overview, &nobody);
            let survey = Survey::from_inside(&self.observer, &nobody, &overview);
            let found = findings(&survey).iter().map(found).collect();
            // Collect the names whose findings may count as solved. Without the peers' answers,
            // only a connection shows that. A finding can be about a host, so add the hosts of the
            // connected nodes, and our own host if any node is connected.
            let members = self.observer.members();
            let own = [self.observer.name().host()].into_iter();
            let mut connected = Vec::from_iter(own.filter(|_| !members.is_empty()));
            connected.extend(members.iter().flat_map(|node| [node.as_str(), node.host()]));
            let history = &mut self.lock().history;
            history.note_own(Instant::now(), found, &connected);
        }
    }

    /// Notes the stores that have all events of the backup.
    fn note_backups(&self) {
        let statuses = self.backup.iter().flat_map(BackupDirectory::status);
        for complete in statuses.filter(|status| status.missing_events == Some(0)) {
            self.lock().stores.note_complete(&complete.store);
        }
    }

    /// Returns the stores that have lost events, by the backup or by the `answers` of the peers.
    pub(super) fn losses(&self, answers: Option<&PeerAnswers>) -> Vec<Loss> {
        self.note_backups();
        let erased = answers.map_or_default(
            |PeerAnswers {
                 nodes, services, ..
             }| { erased_stores(&judgements(nodes, services), services) },
        );
        let mut losses = losses(self.backup.as_ref(), &erased);
        let stores = &self.lock().stores;
        for loss in &mut losses {
            let store = loss.store.as_str();
            loss.had_one_member = stores.had_one_member(store, erased.contains(store));
        }
        losses
    }

    /// Returns each store with the members that it should have, and with its backup.
    pub(super) fn known_stores(&self) -> Vec<KnownStore> {
        known_stores(self.backup.as_ref(), self.lock().stores.expected())
    }

    /// Returns the survey of the nodes in `overview`, with what this node knows of the stores.
    pub(super) fn survey(&self, answers: &PeerAnswers, overview: &Overview) -> Survey {
        Survey::from_inside(&self.observer, answers, overview)
            .with_own_losses(self.losses(Some(answers)))
            .with_own_stores(self.known_stores())
    }

    /// Returns the known stores of which no member has answered. If no node has answered, that
    /// includes those of the backup, because this node may have started during the outage.
    pub(super) fn silent_stores(&self, survey: &Survey) -> Vec<String> {
        if !survey.has_answering_member() {
            let known = self.known_stores().into_iter();
            return known.map(|known| known.store).collect();
        }
        let answering = || survey.nodes.iter().filter(|node| node.facts.is_some());
        let known = self.lock();
        let stores = known.stores.each();
        let silent =
            stores.filter(|(_, members)| !answering().any(|node| members.contains(&node.node)));
        silent.map(|(store, _)| store.clone()).collect()
    }

    /// Returns each known store with its last known members.
    pub(super) fn stores(&self) -> BTreeMap<String, BTreeSet<NodeName>> {
        let known = self.lock();
        let stores = known.stores.each();
        stores
            .map(|(store, members)| (store.clone(), members.clone()))
            .collect()
    }

    /// Removes visitors, and nodes that are gone for good. The members of a store stay, so that an
    /// outage keeps its steps however long it lasts. `answers` are the latest of the peers.
    pub(super) fn remove_gone(&self, overview: &mut Overview, answers: &PeerAnswers) {
        let known = self.lock();
        let gone = HashSet::<_>::from_iter(known.members.gone(Instant::now()));
        let in_stores = known.stores.all();
        retain(overview, answers, |node| {
            in_stores.contains(node) || !gone.contains(node)
        });
    }

    /// Removes the nodes that have closed their connection or never had one, as after scaling down.
    /// A node that fell silent stays, because it may be frozen or cut off. So does a member of a
    /// store, which no peer names any more once all members have died.
    pub(super) fn remove_left(&self, overview: &mut Overview, answers: &PeerAnswers) {
        let known = self.lock();
        let in_stores = known.stores.all();
        retain(overview, answers, |node| {
            in_stores.contains(node) || known.members.is_silent(node)
        });
    }

    /// Returns the findings without the nodes that have left, or `None` if none has. A node has
    /// left if it has closed its connection a while ago, gives no sign of life, and is not a member
    /// of a store.
    pub(super) fn remaining(&self, all: &Overview, answers: &PeerAnswers) -> Option<Remaining> {
        let (mut overview, now) = (all.clone(), Instant::now());
        let known = self.lock();
        let in_stores = known.stores.all();
        let refusing = all.nodes.iter().filter(|view| has_refused(view));
        let refusing = HashSet::<_>::from_iter(refusing.map(|view| &view.node));
        retain(&mut overview, answers, |node| {
            let is_awaited = in_stores.contains(node) || known.members.is_awaited(now, node);
            is_awaited || refusing.contains(node)
        });
        if overview.nodes.len() == all.nodes.len() {
            return None;
        }
        let kept = HashSet::<_>::from_iter(overview.nodes.iter().map(|view| &view.node));
        let left = all.nodes.iter().map(|view| &view.node).filter(|node| {
            node.is_of_member() && !kept.contains(node) && known.members.lost_at(node).is_some()
        });
        let left = left.cloned().collect();
        drop(known);
        let findings = findings(&self.survey(answers, &overview));
        Some(Remaining { findings, left })
    }

    /// Remembers the members of stores, given as pairs of a store and one of its members.
    pub(super) fn note_stores(&self, pairs: Vec<(String, NodeName)>) {
        self.lock().stores.note(Instant::now(), pairs);
    }

    /// Returns the members whose state is not known, because the `survey` has not asked them.
    ///
    /// A node counts as a member if a peer lists it, if `--peer` names it, if it is connected or
    /// was a moment ago, or if it is among the last known members of a store.
    pub(super) fn unexamined(&self, overview: &Overview, survey: &Survey) -> Vec<NodeName> {
        let (known, now) = (self.lock(), Instant::now());
        let members = &known.members;
        let missed = overview.nodes.iter();
        let missed = missed.filter(|view| view.named || members.was_here(now, &view.node));
        let mut nodes = survey.members();
        nodes.extend(missed.map(|view| &view.node));
        nodes.extend(known.stores.all());
        nodes.retain(|name| {
            let mut peers = survey.nodes.iter().filter(|peer| peer.node == **name);
            let was_asked = peers.any(|peer| peer.facts.is_some() || peer.reach.stopped.is_some());
            // A hidden peer is connected, and never asked.
            let is_hidden = overview.nodes.iter().any(|view| {
                let is_up = matches!(view.state, NodeState::Up { hidden: true, .. });
                is_up && view.node == **name && !self.observer.runtime().is_hidden()
            });
            name.is_of_member() && !was_asked && !is_hidden
        });
        nodes.into_iter().cloned().collect()
    }

    /// Returns since when `node` has had no connection, in milliseconds since 1970. The value stays
    /// the same until the node returns.
    pub(super) fn absent_since(&self, node: &NodeName) -> u64 {
        let (instant, time) = self.begun;
        let lost = self.lock().members.lost_at(node).unwrap_or(instant);
        let since = time.duration_since(UNIX_EPOCH).unwrap_or_default() + (lost - instant);
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }

    /// Notes what a reader sees now: findings, and the leaders of each store. Returns the last
    /// hour. `unexamined` is `None` if no member has answered.
    pub(super) fn look(
        &self,
        all: &[Finding],
        unexamined: Option<&[NodeName]>,
        leaders: BTreeMap<String, BTreeSet<String>>,
    ) -> Vec<Entry> {
        let now = Instant::now();
        let connected = self.observer.members();
        let known = &mut *self.lock();
        let found = Vec::from_iter(all.iter().map(found));
        // Close the findings about nodes that are gone for good, and about hosts that had only such
        // nodes. The members of a store are still awaited.
        let (gone, in_stores) = (known.members.gone(now), known.stores.all());
        let gone = gone.iter().filter(|node| !in_stores.contains(node));
        let mut names = BTreeSet::from_iter(gone.flat_map(|node| [node.as_str(), node.host()]));
        for node in connected.iter().chain([self.observer.name()]) {
            names.remove(node.host());
        }
        let history = &mut known.history;
        history.forget(&names, &found);
        let unexamined = unexamined.map(|nodes| Vec::from_iter(nodes.iter().map(NodeName::as_str)));
        history.look(now, found, unexamined.as_deref(), leaders);
        history.entries(now)
    }
}

/// Returns whether the last dial has reached a running node, which has refused it. A connection
/// that was only closed does not count, because a proxy does that for a node that is gone.
fn has_refused(view: &NodeView) -> bool {
    use RefusalKind::{Cookie, Flags, NotAllowed, Tls};

    let kind = view.refusal.as_ref().map(|(_, refusal)| refusal.kind);
    matches!(kind, Some(Cookie | Flags | NotAllowed | Tls))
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
        code: finding.code,
        is_fault: finding.severity == Severity::Fault,
        nodes,
    }
}
