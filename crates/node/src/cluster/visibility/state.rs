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
//! dial, so that this BEAM dials the hidden node.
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
mod form;
mod refusals;
mod silence;

use std::collections::{HashMap, HashSet, VecDeque};
use std::time::Duration;

use tokio::time::Instant;

use crate::NodeName;
use crate::cluster::{Event, NameForm};
use crate::runtime::DialError;

/// How long a node whose hidden node cannot be dialled waits for a BEAM's heartbeat. Each BEAM
/// sends a dozen in that time, so the node then announces its own name to be found at all.
const UNHEARD: Duration = Duration::from_secs(60);
/// How long a node waits for its turn before it joins as a hidden node: enough for forty others.
pub(super) const PATIENCE: Duration = Duration::from_secs(300);
/// How long this node may take to connect after it was admitted. Peers keep its place for 10 s.
const ARRIVAL: Duration = Duration::from_secs(7);
/// How long the hidden node stays after the decision. A BEAM may take its `net_setuptime` to dial.
const LATE_DIALS: Duration = Duration::from_secs(7);
/// How many senders of heartbeats are asked. Heartbeats are easily forged.
const MOST_HEARD: usize = 8;
/// With more restricting nodes than this, those that are not connected are forgotten.
const MOST_RESTRICTING: usize = 4096;
/// With more permitted nodes than this, all are forgotten, and are asked again.
const MOST_PERMITTED: usize = 16_384;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Config {
    /// From this time on, our `nodeup` cannot follow the `nodedown` of our last run too closely.
    pub(crate) free_at: Instant,
    /// Whether nobody is asked, as for a node that was started as a hidden one.
    pub(crate) is_exempt: bool,
    /// Whether this node looks for peers, so that there will be somebody to ask.
    pub(crate) seeks: bool,
    /// Whether this node becomes visible when it may, after it has had to hide.
    pub(crate) reappears: bool,
    /// Whether `join` restarts this node under another name if its name has the wrong form.
    pub(crate) is_name_open: bool,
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
    /// None of these nodes, the peer and those that it lists, restricts guests.
    Unrestricted(Vec<NodeName>),
    /// Some of these nodes restrict guests, and they expect this one now.
    Admitted(Vec<NodeName>),
    /// Not now, for this reason.
    Wait(String),
    /// Not for a long time, for the reason that the event gives.
    Hide(Event),
    /// The peer does not run our question.
    Refused,
}

/// What the task that has asked a peer does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Finish,
    Repeat,
    /// Ask again after this time, or as soon as the connection is lost.
    Pause(Duration),
    /// Wait until [`Config::free_at`], and then [do without an answer](State::skip_question).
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
    /// Tell the user that this BEAM cannot dial us, because its name has the other form.
    WarnOfForm(NodeName),
    /// Dial this BEAM. Its own dial was refused because it had not been asked, and may be its last.
    CallBack(NodeName),
    /// Give the slot of this peer's dial to others, because the peer may never answer.
    FreeSlot(NodeName),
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
    /// The nodes to which this one may be visible, each with the time of the answer that says so.
    /// An answer covers only one cluster, so the nodes with the same time belong together.
    permitted: HashMap<NodeName, Instant>,
    /// The peer whose answer has made this node hide.
    objector: Option<NodeName>,
    /// When the phase began.
    since: Instant,
    /// The name under which BEAMs can dial the hidden node, or since when they cannot.
    registered: Result<NodeName, Instant>,
    stop_hidden_node_at: Option<Instant>,
    /// The peers that are being asked, or whose answer makes us wait, once for each task.
    asking: Vec<NodeName>,
    /// Those of them that have not answered, while this node has met no ExESDB.
    silent: HashSet<NodeName>,
    /// Whether a peer was found that the hidden node cannot connect to.
    has_failed: bool,
    is_explained: bool,
    /// What has kept this node from joining at the last attempt.
    obstacle: Option<String>,
    is_leaving: bool,
    /// The nodes that restrict guests. Once one is known, waiting no longer gives permission.
    restricting: HashSet<NodeName>,
    /// The nodes that have answered only a part of the question, and so may restrict guests.
    suspected: HashSet<NodeName>,
    heard: HashSet<NodeName>,
    /// The peers that have refused the hidden node.
    refusing: HashSet<NodeName>,
    /// How often in a row each peer has hung up without an answer, or has not run the question.
    hang_ups: HashMap<NodeName, usize>,
    /// The refusals of heard peers. The first dial of such a peer reports its refusal instead of
    /// repeating it, because each one costs the peer a line in its log.
    unreported: HashMap<NodeName, (Instant, DialError)>,
    /// `None` until a BEAM has proven the cookie.
    form: Option<NameForm>,
    /// For short and for long names, whether a member with that form was ever heard or met.
    is_form_seen: [bool; 2],
    is_form_reported: bool,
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
        match self.phase {
            Phase::Visible => self.config.is_exempt || self.permitted.contains_key(peer),
            Phase::Hidden(_) => true,
            Phase::Undecided | Phase::Waiting | Phase::Unasked => false,
        }
    }

    pub(super) fn has_answer(&self) -> bool {
        self.phase != Phase::Undecided
    }

    pub(super) fn is_asking(&self) -> bool {
        !self.asking.is_empty()
    }

    /// Returns whether a question to `peer` is open, and `peer` has not hung up on it.
    pub(super) fn owes_answer(&self, peer: &NodeName) -> bool {
        self.asking.contains(peer) && !self.hang_ups.contains_key(peer)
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
        self.config.reappears && self.why_hidden().is_some()
    }

    /// Returns the peer that a hidden node should ask again. A node of another cluster would let
    /// it become visible, and this one would then make it hide again.
    pub(super) fn objector(&self) -> Option<&NodeName> {
        self.objector.as_ref()
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.is_leaving
    }

    pub(super) fn restricts(&self, node: &NodeName) -> bool {
        self.restricting.contains(node)
    }

    /// Returns whether `member`, which has a visible connection, may be asked about a node that it
    /// lists. One that restricts guests admits this node without a turn, because it lists it.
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
                    // A BEAM that remembers us would have dialled the hidden node by now.
                    let has_had_its_chance = self.registered.is_ok() && is_idle;
                    // A node that seeks nobody would never get an answer.
                    is_free || has_had_its_chance || !self.config.seeks
                }
                Phase::Visible => !self.owes_answer(peer),
                _ => (is_free || !self.config.seeks) && is_idle,
            }
    }

    /// Returns whether the BEAM `peer`, which dials this node, is asked before the decision.
    pub(super) fn asks_caller(&self, now: Instant, peer: &NodeName) -> bool {
        // Only an answer ends a suspicion, and nothing else may ever ask this peer again.
        let is_suspected = self.suspected.contains(peer) && !self.asking.contains(peer);
        match self.phase == Phase::Visible || is_suspected {
            true => !self.is_leaving && !self.permits(peer),
            false => self.config.seeks && self.accepts(now, peer),
        }
    }

    /// Returns whether this node may connect to `peer` if that cannot be asked. Once it has met a
    /// node that restricts guests, it needs an admission for that.
    fn may_skip_question(&self, peer: &NodeName) -> bool {
        let may_restrict =
            self.restricts(peer) || self.suspected.contains(peer) || self.is_silent(peer);
        !may_restrict && (self.restricting.is_empty() || self.is_admitted())
    }

    /// Returns the name that our heartbeats may contain.
    pub(super) fn announced<'a>(&'a self, own: &'a NodeName) -> Option<&'a NodeName> {
        // A BEAM logs an error at each heartbeat that names a node of the other form. That is the
        // smaller harm if a member of our own form may need the heartbeat to find us.
        let is_useless = match self.form {
            Some(NameForm::Rename(_)) => true,
            Some(NameForm::DialOnly(_)) => !self.is_form_seen[usize::from(own.is_long())],
            Some(NameForm::Fits(_)) | None => false,
        };
        match (&self.phase, &self.registered) {
            _ if is_useless => None,
            (Phase::Visible | Phase::Hidden(_), _) | (Phase::Unasked, Err(_)) => Some(own),
            (_, registered) => registered.as_ref().ok(),
        }
    }

    /// Returns when [`State::poll`] has something to do, if nothing happens before.
    pub(super) fn next_wakeup(&self) -> Option<Instant> {
        self.unasked_at().or(self.stop_hidden_node_at)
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
            silent: HashSet::new(),
            has_failed: false,
            is_explained: false,
            obstacle: None,
            is_leaving: false,
            restricting: HashSet::new(),
            suspected: HashSet::new(),
            heard: HashSet::new(),
            refusing: HashSet::new(),
            hang_ups: HashMap::new(),
            unreported: HashMap::new(),
            form: None,
            is_form_seen: [false; 2],
            is_form_reported: false,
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
        self.actions.pop_front()
    }

    /// Notes under which name EPMD knows the hidden node, if it does.
    pub(super) fn registered(&mut self, now: Instant, name: Option<NodeName>) {
        let since = self.registered.as_ref().err().copied();
        self.registered = name.ok_or(since.unwrap_or(now));
    }

    /// Notes a heartbeat. Returns whether its sender must be asked. We do not wait for it to dial
    /// the hidden node, because it may be unable to.
    pub(super) fn heard(&mut self, node: &NodeName) -> bool {
        self.is_form_seen[usize::from(node.is_long())] |= node.is_of_member();
        let is_wanted = !self.is_decided() && node.is_of_member();
        is_wanted && self.heard.len() < MOST_HEARD && self.heard.insert(node.clone())
    }

    pub(super) fn begin_asking(&mut self, peer: &NodeName) {
        self.asking.push(peer.clone());
    }

    pub(super) fn end_asking(&mut self, peer: &NodeName) {
        if let Some(at) = self.asking.iter().position(|asked| asked == peer) {
            self.asking.swap_remove(at);
        }
        self.silent.retain(|silent| self.asking.contains(silent));
    }

    /// Notes that a peer could not be asked.
    pub(super) fn dial_failed(&mut self, error: &DialError) {
        self.has_failed = true;
        if self.phase != Phase::Waiting {
            self.obstacle = Some(error.to_string());
        }
    }

    /// Notes that the dial of `peer` is refused, because the question was not answered in time.
    pub(super) fn call_back(&mut self, peer: &NodeName) {
        self.actions.push_back(Action::CallBack(peer.clone()));
    }

    /// Decides about the BEAM `peer`, which has dialled this node, after the attempt to ask it.
    /// `can_listen` says whether BEAMs can dial a hidden node.
    pub(super) fn decide_on_caller(
        &mut self,
        now: Instant,
        peer: &NodeName,
        can_listen: bool,
    ) -> bool {
        // A peer that lets us ask and has not answered in time may run ExESDB.
        let is_late = self.owes_answer(peer);
        // Only its connection permits the peer. It may have stopped, and its next run may answer.
        if self.accepts(now, peer) && (!is_late || self.permits(peer)) {
            return true;
        }
        self.call_back(peer);
        // This peer must be asked, and we cannot dial it. So it must dial the hidden node, which
        // only an undecided node announces. The other peers get some seconds for their dials first.
        let needs_hidden_node = !self.may_skip_question(peer) && self.is_idle_for(peer);
        let is_visible = self.phase == Phase::Visible;
        if is_visible && needs_hidden_node && can_listen && now > self.since + ARRIVAL {
            self.enter(now, Phase::Undecided);
        }
        false
    }

    /// Notes that `peer` lists this node, so that asking it would come too late.
    pub(super) fn connected(&mut self, now: Instant, peer: &NodeName) {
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
            // An earlier answer did not know that, so it must not pass for an admission.
            if self.restricting.insert(node.clone()) && !is_connected(node) {
                self.permitted.remove(node);
            }
        }
    }

    /// Notes the answer of `peer`, which was first asked at `begun`.
    pub(super) fn answered(
        &mut self,
        now: Instant,
        begun: Instant,
        peer: &NodeName,
        answer: PeerAnswer,
    ) -> Next {
        self.hang_ups.remove(peer);
        let was_silent = self.silent.remove(peer);
        let is_hidden = self.why_hidden().is_some();
        if is_hidden && !self.config.reappears {
            return Next::Finish;
        }
        let next = match answer {
            PeerAnswer::NoBeam => return Next::Finish,
            // A peer may only have lost the nodes that restrict guests.
            PeerAnswer::Unrestricted(_) if is_hidden && !self.restricting.is_empty() => {
                self.objector.take_if(|objector| objector == peer);
                return Next::Finish;
            }
            PeerAnswer::Unrestricted(nodes) => {
                self.permit(now, nodes);
                return Next::Finish;
            }
            PeerAnswer::Admitted(nodes) => {
                self.admit(now, nodes);
                return Next::Finish;
            }
            PeerAnswer::Hide(reason) if is_hidden || !self.permits(peer) => {
                return self.hide(now, peer, reason);
            }
            // A peer that is permitted already is asked only for the sake of others.
            PeerAnswer::Hide(_) => return Next::Finish,
            _ if self.permits(peer) => return Next::Finish,
            // This peer will never answer. Unless ExESDB was seen, it is enough to wait until our
            // last run is long enough ago.
            PeerAnswer::Refused if self.may_skip_question(peer) => {
                self.hung_up(peer);
                Next::GiveUp
            }
            // Only ExESDB says "wait", so this peer has not answered, and is no reason to hide.
            PeerAnswer::Wait(reason) if self.restricting.is_empty() => {
                if !was_silent {
                    self.actions.push_back(Action::Explain(reason.clone()));
                }
                self.obstacle = Some(reason);
                return self.bear_silence(now, begun, peer);
            }
            PeerAnswer::Refused if self.restricting.is_empty() => {
                return self.bear_silence(now, begun, peer);
            }
            _ if now >= begun + PATIENCE => {
                return self.hide(now, peer, Event::Hidden { guest: None });
            }
            PeerAnswer::Wait(reason) => {
                if !std::mem::replace(&mut self.is_explained, true) {
                    self.actions.push_back(Action::Explain(reason.clone()));
                }
                self.obstacle = Some(reason);
                Next::Repeat
            }
            PeerAnswer::Refused => Next::Repeat,
        };
        // One cluster that makes this node wait takes nothing from what another has permitted.
        if self.phase != Phase::Visible {
            self.enter(now, Phase::Waiting);
        }
        next
    }

    /// Notes that this node stops. It makes and accepts no new connections.
    pub(super) fn leave(&mut self) {
        self.is_leaving = true;
    }

    /// Makes this node visible to `nodes`. Nothing else does.
    fn permit(&mut self, now: Instant, nodes: Vec<NodeName>) {
        self.enter(now, Phase::Visible);
        if self.permitted.len() > MOST_PERMITTED {
            self.permitted.clear();
        }
        for node in nodes {
            self.permitted.entry(node).or_insert(now);
        }
    }

    fn hide(&mut self, now: Instant, objector: &NodeName, reason: Event) -> Next {
        self.objector = Some(objector.clone());
        self.enter(now, Phase::Hidden(reason));
        Next::Finish
    }

    /// Changes the phase, and orders the actions that the change needs.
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
        self.stop_hidden_node_at = self.is_decided().then(|| now + LATE_DIALS);
    }
}

#[cfg(test)]
mod tests;
