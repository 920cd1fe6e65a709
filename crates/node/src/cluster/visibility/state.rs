//! Decides when a node may become visible. It is a pure state machine: the caller passes in the
//! time and what has happened, and carries out the returned [`Action`]s.
//!
//! # Phases
//! | [phase](Phase) | heartbeats name | we dial a BEAM | a BEAM that cannot be asked may connect |
//! |---|---|---|---|
//! | undecided | the hidden node | after asking it | at 10 s, or if the hidden node listens |
//! | waiting | the hidden node | after asking it | at 10 s |
//! | unasked | the hidden node, or else us | after asking it | yes |
//! | visible | us | once an answer covers it | yes |
//! | hidden | us | at once, as a hidden node | yes |
//!
//! "At 10 s" means from [`Config::free_at`] on. Unless we are hidden, such a BEAM is refused if it
//! is known or suspected to run ExESDB, or if we have met ExESDB but have no admission. It is also
//! refused if it has let our question run out of time. A question to another BEAM, unless that is
//! [silent or suspected](silence), keeps it out while we are waiting or unasked, and until 10 s
//! while we are undecided.
//!
//! A *returning* BEAM, whose [permission](permissions) has lapsed, is the exception. It may connect
//! if it cannot be asked, even if it runs ExESDB. If it had no ExESDB, it may also connect if its
//! answer is late, or if no question [has begun](State::accepts_unasked) after 300 ms.
//!
//! # Transitions
//! | from | [answer](PeerAnswer) yes | answer wait | answer hide | otherwise |
//! |---|---|---|---|---|
//! | undecided | visible | waiting | hidden | unasked, if nobody can be asked |
//! | waiting | visible | waiting | hidden | the same |
//! | unasked | visible | waiting, if we have met ExESDB | hidden | |
//! | visible | covers more nodes | visible | hidden | undecided, if the last admission ends |
//! | hidden | visible, if it reappears | hidden | hidden | |
//!
//! A time-out counts as the answer wait. Once we have met ExESDB, a peer that makes us wait for
//! 5 min makes us hide. A visible node also becomes undecided if it must ask a BEAM that it cannot
//! dial, so that this BEAM dials the hidden node. The sign of a [library](libraries) makes it
//! hidden in any phase.
//!
//! # Example
//! | time | what happens | phase |
//! |---|---|---|
//! | 0 s | the node starts, and announces `remsh16` | undecided |
//! | 0.1 s | an ExESDB node dials that, and says that a node has just left | waiting |
//! | 5 s | it admits us, for itself and the two nodes that it lists | visible |
//! | 12 s | the hidden node stops | visible |
//! | 60 s | all three connections are lost, so another guest may take the place | undecided |
//! | 75 s | the nodes are back, and another guest is visible | hidden |

mod admissions;
mod answers;
mod boots;
mod form;
mod libraries;
mod permissions;
mod questions;
mod refusals;
mod silence;

use std::collections::{HashMap, HashSet, VecDeque};
use std::time::Duration;

use tokio::time::Instant;

use self::boots::Boot;
use self::libraries::Avoided;
use self::permissions::Permission;
use crate::NodeName;
use crate::cluster::libraries::Warning;
use crate::cluster::{Event, Library, NameForm};
use crate::runtime::DialError;

/// How long this node waits for a BEAM's heartbeat if BEAMs cannot dial its hidden node. Each BEAM
/// sends a dozen in that time. If none arrives, this node announces its own name, because it could
/// not be found otherwise.
const UNHEARD: Duration = Duration::from_secs(60);
/// How long a node waits for its turn before it joins as a hidden node: enough for forty others.
pub(super) const PATIENCE: Duration = Duration::from_secs(300);
/// How long this node may take to connect after it was admitted. Peers keep its place for 10 s.
const ARRIVAL: Duration = Duration::from_secs(7);
/// How long the hidden node keeps running after this node has become visible or hidden. A BEAM that
/// is dialling the hidden node may need its whole `net_setuptime` for that.
const LATE_DIALS: Duration = Duration::from_secs(7);
/// How many senders of heartbeats are asked within [`HEARD_PERIOD`], not counting those that have
/// connected. Heartbeats are easily forged.
const MOST_HEARD: usize = 8;
const HEARD_PERIOD: Duration = Duration::from_secs(10);
/// With this many senders that were asked and never connected, the old ones are forgotten.
const MOST_REMEMBERED: usize = 256;
/// With more restricting nodes than this, those that are not connected are forgotten.
const MOST_RESTRICTING: usize = 4096;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Config {
    /// The end of the guard time after our start. From then on, our `nodeup` cannot follow the
    /// `nodedown` of our previous run too closely.
    pub(crate) free_at: Instant,
    /// Whether nobody is asked, as for a node that was started as a hidden one.
    pub(crate) is_exempt: bool,
    /// Whether this node looks for peers, so that there will be somebody to ask.
    pub(crate) seeks: bool,
    /// Whether this node becomes visible when it may, after it has had to hide.
    pub(crate) reappears: bool,
    /// Whether `join` restarts this node under another name if its name has the wrong form.
    pub(crate) is_name_open: bool,
    /// Whether this node protects the nodes that restrict guests when it asks them.
    pub(crate) protects: bool,
    /// Whether this node [avoids the libraries](libraries) that would give work to it.
    pub(crate) avoids_libraries: bool,
    /// Whether `join` restarts this node under another name if a hash ring may accept this one.
    pub(crate) renames_for_rings: bool,
    /// Whether this node [stays away](boots) from a release that may be about to start a library.
    pub(crate) waits_for_boots: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Phase {
    /// No peer has answered so far.
    Undecided,
    /// A peer has answered, and this node waits because of that.
    Waiting,
    /// No peer could be asked, so BEAMs may find this node. Those that it finds are asked first.
    Unasked,
    Visible,
    /// This node connects as a hidden node, for the reason that the event gives.
    Hidden(Event),
}

/// What a peer says about this node becoming visible.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PeerAnswer {
    /// The peer is a guest, or is made of `ei` or JInterface. It knows nothing about the cluster.
    NoBeam,
    /// Neither the peer nor any node that it lists restricts guests. The list has these nodes.
    Unrestricted(Vec<NodeName>),
    /// The cluster restricts guests, and admits this node now. The list has the peer and the nodes
    /// that it lists.
    Admitted(Vec<NodeName>),
    /// Not now, for this reason.
    Wait(String),
    /// Not for a long time, for the reason that the event gives.
    Hide(Event),
    /// The peer does not run our question.
    Refused,
    /// The [signs of libraries](libraries) forbid a visible connection, for now or for good.
    Overruled,
}

/// What the task that has asked a peer does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Finish,
    Repeat,
    /// Ask again after this time, or earlier if the connection is lost.
    Pause(Duration),
    /// Wait until [`Config::free_at`], and then try to
    /// [permit the peer without an answer](State::skip_question).
    GiveUp,
}

/// An order for the driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::cluster) enum Action {
    StartHiddenNode,
    StopHiddenNode,
    /// Tell the user why this node waits.
    Explain(String),
    /// Tell the user that this node is hidden now, or is so for another reason.
    Hide(Event),
    /// Replace the hidden connections with visible ones.
    Reconnect,
    /// Warn the user that this BEAM cannot dial us, because one of the two names is long and the
    /// other is short.
    WarnOfForm(NodeName),
    /// Dial this BEAM. We have refused its own dial because we had no answer from it, and it may
    /// never dial again.
    CallBack(NodeName),
    /// Stop counting the dial of this peer against the limit of concurrent dials, because the peer
    /// may never answer.
    FreeSlot(NodeName),
    /// Close the connection to this node, whose library gives work to us, as soon as that is safe.
    Close(NodeName),
    /// Tell the user of these libraries of this node, unless that has been done.
    Warn(NodeName, Vec<Warning>),
    /// Ask this node whether its hash ring still accepts our name.
    AskAboutRing(NodeName),
    /// Dial this node without the wait that its hash ring has caused.
    EndRefusal(NodeName),
}

/// The name under which a peer is asked. The connection is hidden in both cases.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AskAs {
    HiddenNode,
    /// For a peer that has refused the hidden node. `net_kernel:allow/1` and `erlang:set_cookie/2`
    /// can make an exception for our own name.
    OwnName,
}

#[derive(Debug)]
pub(super) struct State {
    config: Config,
    phase: Phase,
    /// The nodes to which an answer has let this node connect visibly.
    permitted: HashMap<NodeName, Permission>,
    /// The peer whose answer has made this node hide.
    objector: Option<NodeName>,
    /// When the phase began.
    since: Instant,
    /// The name under which BEAMs can dial the hidden node, or since when they cannot.
    registered: Result<NodeName, Instant>,
    stop_hidden_node_at: Option<Instant>,
    /// The peers that are being asked, including those that have told us to wait. A peer appears
    /// once for each task that asks it.
    asking: Vec<NodeName>,
    /// The peers about which a connected member is being asked, once for each such question.
    asking_about: Vec<NodeName>,
    /// The peers in `asking` that have not answered. A peer is added only while no node is known to
    /// run ExESDB.
    silent: HashSet<NodeName>,
    /// Whether a peer was found that the hidden node cannot connect to.
    has_failed: bool,
    /// The reasons to wait that the user was told.
    explained: HashSet<String>,
    /// What has kept this node from joining at the last attempt.
    obstacle: Option<String>,
    is_leaving: bool,
    /// The nodes that restrict guests. Once one is known, this node needs an admission before it
    /// connects to a peer that cannot be asked. Waiting for `free_at` is then not enough.
    restricting: HashSet<NodeName>,
    /// The nodes that have answered only a part of the question, and so may restrict guests.
    suspected: HashSet<NodeName>,
    /// The discovered peers that were asked, and when. A peer is removed once it connects, hangs
    /// up or is seen booting, so that its next heartbeat can cause a new question.
    heard: HashMap<NodeName, Instant>,
    /// The peers that have refused a hidden connection, and under which name they did that last.
    refusing: HashMap<NodeName, AskAs>,
    /// For each peer, how many times in a row it has closed the connection without an answer, or
    /// has refused to run the question.
    hang_ups: HashMap<NodeName, usize>,
    /// The errors with which discovered peers have refused the hidden node, and when. The first
    /// dial of such a peer returns the stored error instead of connecting again, because each
    /// refused connection adds a line to the peer's log.
    unreported: HashMap<NodeName, (Instant, DialError)>,
    /// Whether our name has the same form, short or long, as the names of the BEAMs. `None` until a
    /// BEAM has proven the cookie.
    form: Option<NameForm>,
    /// Whether a member with a short name (index 0) or a long name (index 1) was ever discovered or
    /// connected.
    is_form_seen: [bool; 2],
    is_form_reported: bool,
    /// The nodes to which this node does not connect, because a hash ring there accepts our name.
    avoided: HashMap<NodeName, Avoided>,
    /// The releases to which this node does not connect yet, because they still boot.
    boots: HashMap<NodeName, Boot>,
    /// The node and the library whose ring makes `join` restart this node under another name.
    renames_for: Option<(NodeName, Library)>,
    /// Whether a hash ring gives keys to the hidden node, which then stops without a delay
    /// once this node is visible or hidden.
    is_hidden_node_in_ring: bool,
    actions: VecDeque<Action>,
}

/// The methods that read the state.
impl State {
    /// Returns whether this node may connect to BEAMs, as a visible or as a hidden node.
    pub(super) fn is_decided(&self) -> bool {
        matches!(self.phase, Phase::Visible | Phase::Hidden(_))
    }

    /// Returns whether this node may connect to the BEAM `peer` without asking it.
    pub(super) fn permits(&self, peer: &NodeName) -> bool {
        self.phase_permits(peer) && !self.avoids(peer)
    }

    /// Returns whether the phase and the answers permit `peer`, even if it has a hash ring.
    fn phase_permits(&self, peer: &NodeName) -> bool {
        match self.phase {
            Phase::Visible => self.config.is_exempt || self.has_permission(peer),
            Phase::Hidden(_) => true,
            Phase::Undecided | Phase::Waiting | Phase::Unasked => false,
        }
    }

    pub(super) fn has_answer(&self) -> bool {
        self.phase != Phase::Undecided
    }

    pub(super) fn why_hidden(&self) -> Option<&Event> {
        match &self.phase {
            Phase::Hidden(reason) => Some(reason),
            _ => None,
        }
    }

    pub(super) fn why_waiting(&self) -> Option<&str> {
        self.obstacle.as_deref().filter(|_| !self.is_decided())
    }

    pub(super) fn wants_to_reappear(&self) -> bool {
        self.why_hidden().is_some() && !self.stays_hidden()
    }

    /// Returns whether this node is hidden until it stops. A library's sign is final, because its
    /// node shows none while it restarts.
    fn stays_hidden(&self) -> bool {
        let is_final = |reason| matches!(reason, &Event::HiddenByLibrary { .. });
        (self.why_hidden()).is_some_and(|reason| is_final(reason) || !self.config.reappears)
    }

    /// Returns the peer whose answer has made this node hide, which is the one to ask again. A node
    /// of another cluster would let this node become visible, and that peer would then make it hide
    /// again.
    pub(super) fn objector(&self) -> Option<&NodeName> {
        self.objector.as_ref()
    }

    pub(super) fn restricts(&self, node: &NodeName) -> bool {
        self.restricting.contains(node)
    }

    /// Returns whether `member`, which has a visible connection, may be asked about a node that it
    /// lists. A member that restricts guests may be asked even if it is not permitted: it already
    /// lists this node, so it admits this node without taking a turn.
    pub(super) fn may_answer_for_others(&self, member: &NodeName) -> bool {
        self.permits(member) || self.restricts(member)
    }

    /// Returns whether the BEAM `peer`, which dials this node, may connect.
    pub(super) fn accepts(&self, now: Instant, peer: &NodeName) -> bool {
        let (is_free, is_idle) = (now >= self.config.free_at, self.is_idle_for(peer));
        !self.is_leaving
            && match self.phase {
                _ if self.permits(peer) => true,
                _ if !self.may_skip_question(peer) => false,
                Phase::Undecided => {
                    // Accept before `free_at` if BEAMs can dial the hidden node, we are not asking
                    // this peer, and we expect no answer from another one. A BEAM that remembers
                    // our previous run would have dialled the hidden node by now.
                    let has_had_its_chance = self.registered.is_ok() && is_idle;
                    // Also accept if this node does not look for peers, because it would then never
                    // get an answer.
                    is_free || has_had_its_chance || !self.config.seeks
                }
                Phase::Visible => !self.owes_answer(peer),
                _ => (is_free || !self.config.seeks) && is_idle,
            }
    }

    /// Returns whether to ask the BEAM `peer`, which is dialling this node, if this node may become
    /// visible, before that dial is accepted or refused.
    pub(super) fn asks_caller(&self, now: Instant, peer: &NodeName) -> bool {
        // Ask a suspected peer in any phase, unless it is already being asked. Only an answer that
        // covers it ends the suspicion, and this dial may be the only occasion to ask it again.
        let is_suspected = self.suspected.contains(peer) && !self.asking.contains(peer);
        match self.phase == Phase::Visible || is_suspected {
            true => !self.is_leaving && !self.permits(peer),
            false => self.config.seeks && self.accepts(now, peer),
        }
    }

    /// Returns whether this node may connect to `peer` without an answer, if `peer` cannot be
    /// asked. It may not if `peer` is silent, or is known or suspected to restrict guests. If any
    /// other node is known to restrict guests, this node needs an admission first.
    fn may_skip_question(&self, peer: &NodeName) -> bool {
        let may_restrict =
            self.restricts(peer) || self.suspected.contains(peer) || self.is_silent(peer);
        !may_restrict && !self.avoids(peer) && (self.restricting.is_empty() || self.is_admitted())
    }

    /// Returns the name that our heartbeats may contain.
    pub(super) fn announced<'a>(&'a self, own: &'a NodeName) -> Option<&'a NodeName> {
        // Announce no name if the BEAMs have the other form of name, short or long, because they
        // log an error at each such heartbeat. Accept those errors only if we keep our name and
        // have seen a member with our form, which may need the heartbeat to find us.
        let is_useless = match self.form {
            Some(NameForm::Rename(_)) => true,
            Some(NameForm::DialOnly(_)) => !self.is_form_seen[usize::from(own.is_long())],
            Some(NameForm::Fits(_)) | None => false,
        };
        match (&self.phase, &self.registered) {
            _ if is_useless => None,
            // A ring that accepts the hidden node would take it again after each heartbeat.
            _ if self.avoids_ring_for_hidden_node() && !self.is_decided() => None,
            (Phase::Visible | Phase::Hidden(_), _) | (Phase::Unasked, Err(_)) => Some(own),
            (_, registered) => registered.as_ref().ok(),
        }
    }

    /// Returns when [`State::poll`] has something to do, if nothing happens before.
    pub(super) fn next_wakeup(&self) -> Option<Instant> {
        let phase = self.unasked_at().or(self.stop_hidden_node_at);
        phase.into_iter().chain(self.next_ring_question()).min()
    }

    /// Returns when BEAMs may find this node although no peer was asked.
    fn unasked_at(&self) -> Option<Instant> {
        let unreachable_since = *self.registered.as_ref().err()?;
        let is_unseen = matches!(self.phase, Phase::Undecided | Phase::Waiting);
        let is_alone = self.config.seeks && !self.expects_answer() && self.restricting.is_empty();
        (is_unseen && is_alone).then(|| match self.has_failed {
            true => self.config.free_at,
            false => self.config.free_at.max(unreachable_since + UNHEARD),
        })
    }
}

/// The methods that change the state.
impl State {
    pub(super) fn new(now: Instant, config: Config) -> State {
        State {
            config,
            phase: if config.is_exempt {
                Phase::Visible
            } else {
                Phase::Undecided
            },
            permitted: HashMap::new(),
            objector: None,
            since: now,
            registered: Err(now),
            stop_hidden_node_at: None,
            asking: Vec::new(),
            asking_about: Vec::new(),
            silent: HashSet::new(),
            has_failed: false,
            explained: HashSet::new(),
            obstacle: None,
            is_leaving: false,
            restricting: HashSet::new(),
            suspected: HashSet::new(),
            heard: HashMap::new(),
            refusing: HashMap::new(),
            hang_ups: HashMap::new(),
            unreported: HashMap::new(),
            form: None,
            is_form_seen: [false; 2],
            is_form_reported: false,
            avoided: HashMap::new(),
            boots: HashMap::new(),
            renames_for: None,
            is_hidden_node_in_ring: false,
            actions: VecDeque::new(),
        }
    }

    /// Lets the time pass, and returns the next order.
    pub(super) fn poll(&mut self, now: Instant) -> Option<Action> {
        if self.unasked_at().is_some_and(|at| at <= now) {
            self.heard.clear();
            self.enter(now, Phase::Unasked);
        }
        if self.stop_hidden_node_at.take_if(|at| *at <= now).is_some() {
            self.registered(now, None);
            self.actions.push_back(Action::StopHiddenNode);
        }
        self.queue_ring_questions(now);
        self.actions.pop_front()
    }

    /// Notes under which name EPMD knows the hidden node, if it does.
    pub(super) fn registered(&mut self, now: Instant, name: Option<NodeName>) {
        let since = self.registered.as_ref().err().copied();
        self.registered = name.ok_or(since.unwrap_or(now));
    }

    /// Records that discovery has found `node`, and returns whether this node must dial and ask it.
    /// We do not wait for it to dial the hidden node, because it may be unable to.
    pub(super) fn heard(&mut self, now: Instant, node: &NodeName) -> bool {
        self.is_form_seen[usize::from(node.is_long())] |= node.is_of_member();
        self.ring_heard(node);
        // Beside ExESDB, ask a new or lost node now, because that protects it. Our dial comes only
        // after a pause, in which the arrivals of other nodes could erase its replica. Leave out
        // a release whose boot we wait for, because it has no ExESDB.
        let is_unchecked = !self.has_permission(node) && !self.is_booting(now, node);
        let must_protect = self.config.protects && is_unchecked && self.is_admitted();
        let is_wanted = (!self.is_decided() || must_protect) && node.is_of_member();
        // Leave an avoided node to the questions about its ring, because that ring may give keys to
        // the hidden node at each question.
        if !is_wanted || self.avoids(node) || self.heard.contains_key(node) {
            return false;
        }
        // Count only the recent ones, because nodes with another cookie never connect, and would
        // use up the limit for good.
        let is_recent = |asked: &Instant| now < *asked + HEARD_PERIOD;
        if self.heard.values().filter(|asked| is_recent(asked)).count() >= MOST_HEARD {
            return false;
        }
        if self.heard.len() >= MOST_REMEMBERED {
            self.heard.retain(|_, asked| is_recent(asked));
        }
        self.heard.insert(node.clone(), now);
        true
    }

    /// Notes that a peer could not be asked.
    pub(super) fn dial_failed(&mut self, error: &DialError) {
        self.has_failed = true;
        if self.phase != Phase::Waiting {
            self.obstacle = Some(error.to_string());
        }
    }

    /// Queues a dial to `peer`, whose own dial we have refused.
    pub(super) fn call_back(&mut self, peer: &NodeName) {
        self.actions.push_back(Action::CallBack(peer.clone()));
    }

    /// Returns whether the BEAM `peer`, which has dialled this node, may connect after the attempt
    /// to ask it. If it may not, queues a dial to it. `can_listen` says whether BEAMs can dial a
    /// hidden node.
    pub(super) fn decide_on_caller(
        &mut self,
        now: Instant,
        peer: &NodeName,
        can_listen: bool,
    ) -> bool {
        if self.avoids(peer) {
            return false;
        }
        // Refuse a peer that has not answered our open question in time, unless another answer
        // permits it. Such a peer may run ExESDB.
        let is_late = self.owes_answer(peer);
        // Do not add the peer to `permitted` here: `connected` does that once the connection is up.
        // The peer may have stopped meanwhile, and after a restart it may be able to answer.
        if self.accepts(now, peer) && (!is_late || self.permits(peer)) {
            return true;
        }
        // Accept a returning peer that cannot be asked, as behind a firewall. It may never dial
        // again, so it is protected and checked only after it has connected. Refuse it while our
        // question is open, unless it keeps hanging up. A crash also looks like a hang-up.
        let may_answer = self.asking.contains(peer) && !self.hangs_up(peer);
        if self.has_lapsed(peer) && !may_answer && !self.is_leaving {
            return true;
        }
        self.call_back(peer);
        // Become undecided again if this peer must be asked and we cannot dial it. It must then
        // dial the hidden node, which only an undecided node announces. Do so only after we have
        // been visible for `ARRIVAL`, so that the other peers have time for their dials.
        let needs_hidden_node = !self.may_skip_question(peer) && self.is_idle_for(peer);
        let is_visible = self.phase == Phase::Visible;
        if is_visible && needs_hidden_node && can_listen && now > self.since + ARRIVAL {
            self.enter(now, Phase::Undecided);
        }
        false
    }

    /// Permits `peer`, to which a visible connection has come up, if this node is visible. The peer
    /// already lists this node, so it is too late to ask it.
    pub(super) fn connected(&mut self, now: Instant, peer: &NodeName) {
        self.heard.remove(peer);
        self.boots.remove(peer);
        if self.phase == Phase::Visible && !self.permits(peer) {
            self.permit(now, vec![peer.clone()]);
        }
    }

    /// Permits `peer`, which cannot be asked, unless the rules forbid that. Returns whether this
    /// node may connect to it now.
    pub(super) fn skip_question(&mut self, now: Instant, peer: &NodeName) -> bool {
        if !self.permits(peer) && self.may_skip_question(peer) {
            self.permit(now, vec![peer.clone()]);
        }
        self.permits(peer)
    }

    /// Notes nodes that restrict guests.
    pub(super) fn restrict(
        &mut self,
        nodes: &[NodeName],
        is_connected: impl Fn(&NodeName) -> bool,
    ) {
        if self.restricting.len() > MOST_RESTRICTING {
            self.restricting.retain(&is_connected);
        }
        for node in nodes.iter().filter(|_| !self.config.is_exempt) {
            // If we learn only now that a node restricts guests, withdraw its permission unless it
            // is connected. The answer that permitted it did not know of the restriction, and must
            // not count as an admission.
            if self.restricting.insert(node.clone()) && !is_connected(node) {
                self.permitted.remove(node);
            }
        }
    }

    /// Notes that this node stops. It makes and accepts no new connections.
    pub(super) fn leave(&mut self) {
        self.is_leaving = true;
    }

    /// Changes the phase, and queues the actions that the change needs.
    fn enter(&mut self, now: Instant, phase: Phase) {
        match (&self.phase, &phase) {
            (before, next) if before == next => return,
            (_, Phase::Hidden(reason)) => self.actions.push_back(Action::Hide(reason.clone())),
            (Phase::Hidden(_), _) => self.actions.push_back(Action::Reconnect),
            (Phase::Visible, _) => self.actions.push_back(Action::StartHiddenNode),
            _ => {}
        }
        if phase != Phase::Visible {
            self.permitted.clear();
        }
        (self.phase, self.since) = (phase, now);
        let stay = match self.is_hidden_node_in_ring {
            true => Duration::ZERO,
            false => LATE_DIALS,
        };
        self.stop_hidden_node_at = self.is_decided().then(|| now + stay);
    }
}

#[cfg(test)]
mod tests;
