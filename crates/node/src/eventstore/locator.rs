//! Finds the members of a store and its leader, and remembers them.
//!
//! A *survey* asks each node that may run the store for its own view of it. A *stranger* is a
//! visible node of the cluster that has answered that it does not run the store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::future::join_all;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use tracing::Instrument as _;

use super::error::StoreError;
use super::exesdb::{self, AT_ONCE, ReplicaClient};
use super::health::Health;
use super::known::{Known, Leader, StoreViews};
use super::link::Link;
use super::sides::OtherSide;
use super::view::Answer;
use crate::NodeName;
use crate::cluster::exesdb::is_foreign_store;
use crate::cluster::exesdb::store::too_many_guests;
use crate::lock::Lock;
use crate::log;
use crate::term::Atom;

/// The pause before a failed request is repeated, and the shortest time between two searches for the leader.
pub(super) const PAUSE: Duration = Duration::from_millis(200);

/// How long a confirmation of the leader stays valid. Within this time, an append or the read of a
/// further page needs no new confirmation.
const RECENT: Duration = Duration::from_millis(100);

/// How long a survey waits for nodes that nobody names as members, if it has found a store of
/// several members already. A frozen application node must not hold up each command.
const BRIEFLY: Duration = Duration::from_millis(500);

/// While a read has no answer, the other members are asked for their leader after each such pause.
/// All reads share these questions.
const RECHECK: Duration = Duration::from_secs(1);

/// Where a store was seen.
#[derive(Debug, Default)]
pub(super) struct Sighting {
    /// The peers that know the store.
    peers: BTreeSet<NodeName>,
    /// The nodes that seem to run it.
    nodes: BTreeSet<NodeName>,
    /// It is `false` if only ReckonDB runs a store of this name.
    pub(super) is_exesdb: bool,
}

/// Asks all peers for their stores. Fails if it finds none while a peer does not answer.
pub(super) async fn discover(link: &Link) -> Result<BTreeMap<Atom, Sighting>, StoreError> {
    link.runtime().try_reconnect().await;
    let peers = link.peers();
    let mut failure = peers.is_empty().then_some(StoreError::NotConnected);
    let answers = join_all(peers.iter().map(|peer| exesdb::stores(link, peer))).await;
    let mut stores = BTreeMap::<Atom, Sighting>::new();
    for (peer, answer) in peers.iter().zip(answers) {
        failure = failure.or(answer.as_ref().err().cloned());
        for host in answer.unwrap_or_default() {
            let sighting = stores.entry(host.store).or_default();
            sighting.peers.insert(peer.clone());
            sighting.nodes.insert(host.node);
            sighting.is_exesdb |= host.is_exesdb;
        }
    }
    failure
        .filter(|_| stores.is_empty())
        .map_or(Ok(stores), Err)
}

type Answers = BTreeMap<NodeName, Answer>;

#[derive(Debug)]
pub(super) struct Locator {
    pub(super) link: Link,
    pub(super) store: Atom,
    state: Mutex<State>,
    /// When the last search for the leader ended. The lock is held during a search, so that tasks
    /// which need the leader at the same time share one search.
    search: Arc<tokio::sync::Mutex<Option<Instant>>>,
    /// When the last round of questions for a waiting read ended. The lock is held during a round.
    recheck: Arc<tokio::sync::Mutex<Option<Instant>>>,
    /// Held by the one task that runs a confirmation, and the search after its failure.
    confirming: Arc<tokio::sync::Mutex<()>>,
    /// Tells our tasks when the last clone of the `Store` is gone. The clones share the only
    /// receiver, so the channel closes then.
    pub(super) stores: watch::Sender<()>,
}

#[derive(Debug, Default)]
struct State {
    known: Known,
    /// What the nodes said in the last survey.
    answers: Answers,
    /// The current leader, if one is known. A failed confirmation clears it until the next survey.
    leader: Option<Leader>,
    /// The leader that was confirmed last, and when.
    confirmed: Option<(Leader, Instant)>,
}

impl Locator {
    pub(super) fn new(link: Link, store: Atom) -> Locator {
        Locator {
            link,
            store,
            state: Mutex::default(),
            search: Arc::default(),
            recheck: Arc::default(),
            confirming: Arc::default(),
            stores: watch::Sender::new(()),
        }
    }

    fn node(&self, node: &NodeName, limit: Duration) -> ReplicaClient {
        ReplicaClient {
            link: self.link.clone(),
            store: self.store.clone(),
            node: node.clone(),
            limit,
            server: None,
        }
    }

    fn replica_of(&self, leader: &Leader, limit: Duration) -> ReplicaClient {
        ReplicaClient {
            server: Some(leader.server.clone()),
            ..self.node(&leader.node, limit)
        }
    }

    /// Returns the replica that the last survey found on `node`.
    pub(super) fn replica(&self, node: &NodeName, limit: Duration) -> Option<ReplicaClient> {
        Some(ReplicaClient {
            server: Some(self.state.lock().unpoisoned().known.server(node)?),
            ..self.node(node, limit)
        })
    }

    /// Finds the nodes that run the store, judges it by their views, and begins to connect to them.
    pub(super) async fn survey(&self) -> Health {
        self.survey_within(BRIEFLY).await
    }

    /// Surveys the store. Nodes that nobody names as members get at least `patience` to answer.
    async fn survey_within(&self, patience: Duration) -> Health {
        let (survey, answers) = Box::pin(self.ask_all(patience)).await;
        let mut state = self.state.lock().unpoisoned();
        let before = state.known.health().faults;
        let health = state.known.update(survey);
        let leader = state.known.leader().ok();
        if state.leader != leader {
            (state.leader, state.confirmed) = (leader, None);
        }
        state.answers = answers;
        drop(state);
        for member in &health.members {
            // Connect to the members that run the store. If none does, connect to all members,
            // because our connections to all of them may have been lost.
            if member.running || health.sides.is_empty() {
                self.link.seek(&member.node);
            }
        }
        for fault in &health.faults {
            if fault.endangers_events() && !before.contains(fault) {
                log!(warn, "{}: {fault}", self.store.as_str());
            }
        }
        health
    }

    /// Asks every node that may run the store: the known members, the nodes that Swarm names, the
    /// members that those name, and all their visible nodes. The last group is needed because a
    /// node that is booting or split off may be named neither as a worker nor as a member.
    async fn ask_all(&self, patience: Duration) -> (StoreViews, Answers) {
        let store = self.store.as_str();
        let mut asked = self.state.lock().unpoisoned().known.members.clone();
        // Look for the store and ask the known members at the same time. A member that does not
        // answer delays both, and the delays would otherwise add up.
        let (stores, mut answers) = tokio::join!(discover(&self.link), self.ask(&asked));
        let sighting = stores.unwrap_or_default().remove(&self.store);
        let sighting = sighting.unwrap_or_default();
        // Keep the old relays if no peer knows the store at the moment. They can still pass
        // requests on to the members.
        if !sighting.peers.is_empty() {
            self.link.set_relays(sighting.peers.into_iter().collect());
        }
        let mut named = sighting.nodes;
        let (mut listed, mut strangers) = (BTreeSet::new(), BTreeSet::new());
        loop {
            let replicas = answers.values().filter_map(|it| it.replicas.get(store));
            named.extend(replicas.clone().flat_map(|it| it.members.iter().cloned()));
            if named.is_subset(&asked) {
                let is_several = replicas.clone().any(|it| it.members.len() > 1);
                let limit = if is_several { patience } else { AT_ONCE };
                let visible = answers.values().flat_map(Answer::visible);
                let visible = visible.filter(|node| !crate::is_of_guest(node.name()));
                let mut new = Vec::from_iter(visible);
                new.retain(|node| listed.insert(node.clone()) && !asked.contains(node));
                let questions = new
                    .iter()
                    .map(async |it| self.node(it, limit).is_running().await);
                for (answer, node) in join_all(questions).await.into_iter().zip(new) {
                    match answer {
                        Ok(true) => named.insert(node),
                        Ok(false) => strangers.insert(node),
                        Err(_) => continue,
                    };
                }
            }
            if named.is_subset(&asked) {
                break;
            }
            answers.extend(self.ask(&(&named - &asked)).await);
            asked.extend(named.clone());
        }
        let mut survey = StoreViews {
            suspects: &listed - &strangers,
            asked,
            ..StoreViews::default()
        };
        for (node, answer) in &answers {
            survey.views.insert(node.clone(), answer.view(store));
            let own = answer.replicas.get(store);
            survey
                .servers
                .extend(own.map(|own| (node.clone(), own.server.clone())));
            if own.is_some_and(|own| own.streams == Some(0)) {
                survey.empty.insert(node.clone());
            }
        }
        (survey, answers)
    }

    /// Returns the result of the last survey.
    pub(super) fn last_health(&self) -> Health {
        self.state.lock().unpoisoned().known.health()
    }

    /// Surveys the store. It also confirms the leader as an append does, and checks whether a
    /// member is stalled, a worker hangs, or too many guests are visible.
    pub(super) async fn health(&self) -> Health {
        let mut health = self.survey_within(AT_ONCE).await;
        let confirmation = async {
            let leader = health.leader.as_ref()?;
            let confirmed = self.node(leader, AT_ONCE).confirm_leader().await;
            self.check_writing(leader).and(confirmed).err()
        };
        let running = health.sides.iter().flat_map(|side| &side.nodes);
        let has_leader = health.leader.is_some();
        let checks = running.map(|node| async move {
            let replica = self.node(node, AT_ONCE);
            let is_overdue = async { Ok(has_leader && replica.is_worker_overdue().await?) };
            let answers = tokio::try_join!(replica.is_stalled(), Box::pin(is_overdue));
            let (is_stalled, is_overdue) = answers.ok().unzip();
            let overdue = (is_overdue == Some(true)).then(|| node.clone());
            ((node.clone(), is_stalled), overdue)
        });
        let (refusal, checks) = tokio::join!(confirmation, join_all(checks));
        let (logs, overdue): (_, Vec<_>) = checks.into_iter().unzip();
        health.refusal = refusal.or(health.refusal);
        health.note_logs(logs);
        health.note_workers(overdue.into_iter().flatten().collect());
        let answers = self.state.lock().unpoisoned().answers.clone();
        let guests = answers.iter().map(|(node, answer)| async move {
            let guests = answer.guests();
            // Two or more guests are safe only if the node confirms that it lacks the defect. A
            // node that does not answer counts as having it.
            let is_safe =
                guests.len() < 2 || self.node(node, AT_ONCE).has_defect().await == Ok(false);
            if is_safe { Vec::new() } else { guests }
        });
        let guests = join_all(guests).await;
        health
            .faults
            .extend(too_many_guests(guests.iter().flatten()));
        health
    }

    /// Surveys the store, and returns why events may exist outside of the side that was used last.
    pub(super) async fn other_side(&self) -> Option<OtherSide> {
        let before = self.last_health();
        self.survey_within(AT_ONCE).await;
        let known = &self.state.lock().unpoisoned().known;
        OtherSide::find(before.sides.first(), known.last_survey(), &known.health())
    }

    /// Fails if the leader, or without one any node, lacks a function that every request needs.
    pub(super) fn check_opening(&self) -> Result<(), StoreError> {
        let state = self.state.lock().unpoisoned();
        let counts = |node: &NodeName| state.leader.as_ref().is_none_or(|it| it.node == *node);
        let mut answers = state.answers.iter().filter(|(node, _)| counts(node));
        answers.try_for_each(|(node, answer)| answer.check_opening(node))
    }

    /// Fails if `node` lacks a function that a write needs.
    pub(super) fn check_writing(&self, node: &NodeName) -> Result<(), StoreError> {
        let state = self.state.lock().unpoisoned();
        let answer = state.answers.get(node);
        answer.map_or(Ok(()), |answer| answer.check_writing(node))
    }

    /// Fails if the last survey has shown that the store belongs to an application other than
    /// ExESDB. An export would lack its data, and still look complete.
    pub(super) fn check_exporting(&self) -> Result<(), StoreError> {
        const REASON: &str = "no node that runs it has loaded the application ex_esdb, so an \
            export would lack its data (use the tools of the store's application)";
        let (store, state) = (self.store.as_str(), self.state.lock().unpoisoned());
        let mut answers = state.answers.iter();
        let replicas = state.answers.values().map(|answer| &answer.replicas);
        match answers.find(|(_, answer)| answer.replicas.get(store).is_some()) {
            Some((node, answer)) if is_foreign_store(store, replicas) => {
                Err(answer.incompatible(node, REASON.to_owned()))
            }
            _ => Ok(()),
        }
    }

    /// Returns the answers of those nodes that give one.
    async fn ask(&self, nodes: &BTreeSet<NodeName>) -> Answers {
        let answers = nodes.iter().map(|node| async {
            let answer = self.node(node, AT_ONCE).view().await.ok()?;
            Some((node.clone(), answer))
        });
        join_all(answers).await.into_iter().flatten().collect()
    }

    /// Returns the leader, after a majority has confirmed it. `limit` is for the reads and writes that follow.
    ///
    /// Each call makes its own confirmation. One of them at a time runs in a task, so that a silent
    /// leader is given up even if all callers are cancelled before their confirmations time out.
    pub(super) async fn leader(
        self: &Arc<Self>,
        limit: Duration,
    ) -> Result<ReplicaClient, StoreError> {
        let leader = self.known_or_found_leader().await?;
        let Ok(confirming) = self.confirming.clone().try_lock_owned() else {
            return self.confirm(leader, limit).await;
        };
        let (locator, (sender, confirmed)) = (self.clone(), oneshot::channel());
        self.spawn(Box::pin(async move {
            let result = locator.confirm(leader, limit).await;
            // After a success, release the lock before the caller wakes, so that its next
            // confirmation can have it.
            let confirming = result.is_err().then_some(confirming);
            // Ignore a failed send, which means that the caller was cancelled.
            let _ = sender.send(result);
            if confirming.is_some() {
                // Search after the same pause as a caller that still waits, so that both share it.
                sleep(PAUSE).await;
                let _ = locator.known_or_found_leader().await;
            }
        }));
        // The task sends nothing if the node's tokio runtime has shut down.
        confirmed.await.unwrap_or(Err(StoreError::NotConnected))
    }

    async fn confirm(&self, leader: Leader, limit: Duration) -> Result<ReplicaClient, StoreError> {
        let replica = self.replica_of(&leader, limit);
        let members = replica.confirm_leader().await;
        let mut state = self.state.lock().unpoisoned();
        // Forget the leader if the confirmation failed or the number of members has changed, so
        // that the next request begins with a survey.
        if members != Ok(leader.members) {
            state.leader.take_if(|known| *known == leader);
        }
        state.confirmed = members.is_ok().then(|| (leader, Instant::now()));
        members.map(|_| replica)
    }

    /// Waits for `read`, which was sent to `leader`, but fails if a search finds another leader
    /// meanwhile. A leader that goes silent would otherwise hold the read until its time limit.
    pub(super) async fn unless_replaced<T>(
        self: &Arc<Self>,
        leader: &ReplicaClient,
        read: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let replaced = async {
            loop {
                sleep(RECHECK).await;
                if Box::pin(self.is_replaced(&leader.node)).await {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            result = read => result,
            () = replaced => Err(StoreError::NoLeader),
        }
    }

    /// Returns whether the store has elected another leader than `node`.
    ///
    /// It asks the members only if no other read has done so within [`RECHECK`]. Questions for each
    /// read would slow all reads down, and so cause even more questions. The round runs in a task,
    /// so the other reads get its result even if this one finishes or is cancelled.
    async fn is_replaced(self: &Arc<Self>, node: &NodeName) -> bool {
        let mut recheck = self.recheck.clone().lock_owned().await;
        if recheck.is_none_or(|at| at.elapsed() >= RECHECK) {
            let (locator, node) = (self.clone(), node.clone());
            let round = self.spawn(Box::pin(async move {
                locator.search_if_replaced(&node).await;
                *recheck = Some(Instant::now());
            }));
            // Ignore a failed task. The last survey still names the old leader, so the read
            // keeps waiting.
            let _ = round.await;
        }
        let found = self.state.lock().unpoisoned().known.leader();
        found.is_ok_and(|found| found.node != *node)
    }

    /// Asks the members besides `node` for their leader. If one names another leader, this forgets
    /// `node` as the leader, and lets a search decide.
    async fn search_if_replaced(self: &Arc<Self>, node: &NodeName) {
        let mut others = self.state.lock().unpoisoned().known.members.clone();
        others.remove(node);
        let answers = self.ask(&others).await;
        let mut leaders = answers
            .values()
            .filter_map(|answer| answer.replicas.get(self.store.as_str())?.leader.as_ref());
        // Search only if a member names another leader. On a slow link, the answers wait behind the
        // read, so a search would record a healthy store as one without a leader.
        if leaders.all(|leader| leader == node) {
            return;
        }
        let is_old = |known: &mut Leader| known.node == *node;
        self.state.lock().unpoisoned().leader.take_if(is_old);
        // Ignore the result, because each read looks the leader up in the last survey.
        let _ = self.known_or_found_leader().await;
    }

    /// Returns the leader if it was confirmed a moment ago. What it reads may be out of date.
    pub(super) fn recent_leader(&self, limit: Duration) -> Option<ReplicaClient> {
        let state = self.state.lock().unpoisoned();
        let (leader, at) = state.confirmed.as_ref()?;
        (at.elapsed() < RECENT).then(|| self.replica_of(leader, limit))
    }

    /// Notes that a majority has committed a write through `leader`, which also confirms it.
    pub(super) fn renew(&self, leader: &ReplicaClient) {
        let confirmed = &mut self.state.lock().unpoisoned().confirmed;
        if let Some((_, at)) = confirmed.as_mut().filter(|(it, _)| it.node == leader.node) {
            *at = Instant::now();
        }
    }

    /// Returns the node that was the leader last, without a request.
    pub(super) fn last_leader(&self) -> Option<ReplicaClient> {
        let state = self.state.lock().unpoisoned();
        Some(self.node(&state.leader.as_ref()?.node, AT_ONCE))
    }

    /// Returns the known leader, or else searches for one. The search runs in a task, so it goes on
    /// if the caller is cancelled.
    async fn known_or_found_leader(self: &Arc<Self>) -> Result<Leader, StoreError> {
        if let Some(leader) = self.state.lock().unpoisoned().leader.clone() {
            return Ok(leader);
        }
        let mut search = self.search.clone().lock_owned().await;
        if search.is_none_or(|at| at.elapsed() >= PAUSE) {
            let locator = self.clone();
            let survey = self.spawn(Box::pin(async move {
                locator.survey().await;
                *search = Some(Instant::now());
            }));
            survey.await.map_err(|_| StoreError::NotConnected)?;
        }
        if self.link.peers().is_empty() {
            return Err(StoreError::NotConnected);
        }
        self.state.lock().unpoisoned().known.leader()
    }

    /// Runs `task` until it finishes, or the last clone of the `Store` is dropped.
    fn spawn(&self, task: BoxFuture<'static, ()>) -> JoinHandle<()> {
        let stores = self.stores.clone();
        let task = async move {
            tokio::select! {
                () = stores.closed() => {}
                () = task => {}
            }
        };
        self.link.runtime().tokio().spawn(task.in_current_span())
    }
}
