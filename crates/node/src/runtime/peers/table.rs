//! The connection table: at most one connection for each peer, and which attempt survives if both sides dial.
//!
//! The table does no I/O: it decides, and the tasks that have the streams act.
//!
//! The rules are those of `net_kernel` (`accept_pending` in `lib/kernel/src/net_kernel.erl`, `mark_pending` in
//! `dist_util.erl`), with one difference for safety: no connection or attempt ends before the cookie of the other one was
//! verified. Otherwise anyone could end a connection by using the name of its peer.
//! - A peer may say that its old connection is dead (`alive` → `true`). The new one replaces it only after the digest was checked.
//! - If our own attempt must give way, it continues until the other one is authenticated. A real peer refuses it by `nok`.
//!
//! If two beamlink nodes dial each other, the one with the greater name decides: the attempt of the other is either
//! authenticated before its own one reaches the other, or refused. So on neither side does one connection replace another.

use std::collections::HashMap;

use crate::NodeName;

/// Identifies an attempt, and later its connection. An attempt that begins later has a greater id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct AttemptId(pub(crate) u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// We are looking for the address of the peer, which knows nothing of this attempt yet.
    Reaching,
    /// We dialled the peer, and the handshake begins.
    Dialled,
    /// The peer dialled us.
    Accepted,
    /// The peer dialled us while it was connected, or while another attempt was running. This attempt replaces the other one
    /// when it is authenticated, unless a newer one is up by then.
    Replacing,
    /// The peer dialled us, but our own attempt takes precedence.
    Overtaken,
}

#[derive(Debug)]
struct Attempt {
    id: AttemptId,
    kind: Kind,
    /// The peer has proven that it knows the cookie, and may already use this connection.
    authenticated: bool,
}

/// The connection to one peer, and the attempts to make one.
#[derive(Debug, Default)]
struct Entry {
    up: Option<AttemptId>,
    attempts: Vec<Attempt>,
}

impl Entry {
    fn has(&self, kinds: &[Kind]) -> bool {
        let mut attempts = self.attempts.iter();
        attempts.any(|attempt| kinds.contains(&attempt.kind))
    }

    fn begin(&mut self, id: AttemptId, kind: Kind) {
        let authenticated = false;
        self.attempts.push(Attempt {
            id,
            kind,
            authenticated,
        });
    }

    /// Returns whether the peer is connected, or an attempt is authenticated.
    fn stands(&self) -> bool {
        let mut attempts = self.attempts.iter();
        self.up.is_some() || attempts.any(|attempt| attempt.authenticated)
    }

    fn dialling(&self) -> bool {
        self.has(&[Kind::Reaching, Kind::Dialled])
    }
}

/// Whether we may begin a new attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DialVerdict {
    /// It may, under this id.
    Go(AttemptId),
    /// The peer is connected already.
    AlreadyUp,
    /// We are dialling it already.
    UnderWay,
}

/// What our attempt must do once it has reached the peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReachVerdict {
    /// Begin the handshake.
    Go,
    /// Wait: the peer dials us.
    PeerDials,
    /// Give up: the peer is connected by now.
    AlreadyUp,
}

/// What the acceptor answers to `send_name`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AcceptVerdict {
    /// `ok`.
    Ok(AttemptId),
    /// `ok_simultaneous`: we dial the peer, too, but its name is greater, so its attempt takes precedence.
    OkSimultaneous(AttemptId),
    /// `nok`: we dial the peer, too, and our name is greater, so our attempt takes precedence.
    Nok,
    /// `alive`: the peer is connected. Continue under this id only if the peer says that the connection is dead.
    Alive(AttemptId),
}

/// What becomes of an attempt after its handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UpVerdict {
    /// It is the connection now.
    Up,
    /// It is the connection now. Close this one, which it replaces.
    Replaced(AttemptId),
    /// Another attempt has become the connection, and remains so. The caller must close this
    /// attempt.
    Lost,
}

#[derive(Debug)]
#[doc(hidden)]
pub struct ConnectionTable {
    own: NodeName,
    entries: HashMap<NodeName, Entry>,
    next: u64,
}

impl ConnectionTable {
    pub(crate) fn new(own: NodeName) -> ConnectionTable {
        ConnectionTable {
            own,
            entries: HashMap::new(),
            next: 1,
        }
    }

    /// Begins our attempt to connect to `peer`, unless it is connected or we are dialling it already.
    pub(crate) fn dial(&mut self, peer: &NodeName) -> DialVerdict {
        let id = AttemptId(self.next);
        let entry = self.entries.entry(peer.clone()).or_default();
        if entry.up.is_some() {
            return DialVerdict::AlreadyUp;
        }
        if entry.dialling() {
            return DialVerdict::UnderWay;
        }
        self.next += 1;
        entry.begin(id, Kind::Reaching);
        DialVerdict::Go(id)
    }

    /// Decides what our attempt `id` does now that it has reached the peer. If `patient` is true, it lets an attempt of the peer
    /// finish first. Otherwise the greater name takes precedence.
    pub(crate) fn reached(
        &mut self,
        peer: &NodeName,
        id: AttemptId,
        patient: bool,
    ) -> ReachVerdict {
        let goes_first = self.own > *peer;
        let Some(entry) = self.entries.get_mut(peer).filter(|entry| !entry.stands()) else {
            return ReachVerdict::AlreadyUp;
        };
        if patient && entry.has(&[Kind::Accepted, Kind::Replacing]) {
            return ReachVerdict::PeerDials;
        }
        for attempt in &mut entry.attempts {
            if attempt.id == id {
                attempt.kind = Kind::Dialled;
            } else if goes_first {
                attempt.kind = Kind::Overtaken;
            }
        }
        ReachVerdict::Go
    }

    /// Begins an attempt of `peer`, which dials us, and returns our answer to it.
    pub(crate) fn accept(&mut self, peer: &NodeName) -> AcceptVerdict {
        let id = AttemptId(self.next);
        let entry = self.entries.entry(peer.clone()).or_default();
        let (kind, verdict) = if entry.up.is_some() {
            (Kind::Replacing, AcceptVerdict::Alive(id))
        } else if !entry.has(&[Kind::Dialled]) {
            // If the peer already has an attempt here, let the new one replace it. A peer that
            // dials again has given up its earlier attempt, even if we have not noticed that yet.
            let again = entry.has(&[Kind::Accepted, Kind::Replacing]);
            let kind = if again {
                Kind::Replacing
            } else {
                Kind::Accepted
            };
            (kind, AcceptVerdict::Ok(id))
        } else if self.own > *peer {
            return AcceptVerdict::Nok;
        } else {
            (Kind::Replacing, AcceptVerdict::OkSimultaneous(id))
        };
        self.next += 1;
        entry.begin(id, kind);
        verdict
    }

    /// Notes that the peer has proven on its attempt `id` that it knows the cookie. It will use that connection as soon as it
    /// has our last message. Returns false if another attempt takes precedence.
    pub(crate) fn authenticated(&mut self, peer: &NodeName, id: AttemptId) -> bool {
        let Some(entry) = self.entries.get_mut(peer) else {
            return false;
        };
        let is_up = entry.up.is_some();
        let Some(attempt) = entry.attempts.iter_mut().find(|attempt| attempt.id == id) else {
            return false;
        };
        attempt.authenticated = match attempt.kind {
            Kind::Overtaken => false,
            Kind::Replacing => true,
            Kind::Accepted | Kind::Reaching | Kind::Dialled => !is_up,
        };
        attempt.authenticated
    }

    /// Makes the attempt `id` the connection, now that both sides are authenticated.
    pub(crate) fn up(&mut self, peer: &NodeName, id: AttemptId) -> UpVerdict {
        let Some(entry) = self.entries.get_mut(peer) else {
            return UpVerdict::Lost;
        };
        let Some(at) = entry.attempts.iter().position(|attempt| attempt.id == id) else {
            return UpVerdict::Lost;
        };
        let kind = entry.attempts.swap_remove(at).kind;
        match entry.up {
            None => {
                entry.up = Some(id);
                UpVerdict::Up
            }
            // Only a newer attempt replaces the connection. An older one was given up by the peer,
            // and is late because its task was delayed.
            Some(old) if kind == Kind::Replacing && old < id => {
                entry.up = Some(id);
                UpVerdict::Replaced(old)
            }
            Some(_) => UpVerdict::Lost,
        }
    }

    /// Removes the attempt or connection `id`, which has ended.
    pub(crate) fn ended(&mut self, peer: &NodeName, id: AttemptId) {
        let Some(entry) = self.entries.get_mut(peer) else {
            return;
        };
        entry.attempts.retain(|attempt| attempt.id != id);
        if entry.up == Some(id) {
            entry.up = None;
        }
        if entry.up.is_none() && entry.attempts.is_empty() {
            self.entries.remove(peer);
        }
    }

    /// Returns whether `peer` is connected, or we are dialling it. Then the peer may give up its own attempt, as a BEAM
    /// does if ours takes precedence, and that is not a failure.
    pub(crate) fn is_up_or_dialled(&self, peer: &NodeName) -> bool {
        let entry = self.entries.get(peer);
        entry.is_some_and(|entry| entry.up.is_some() || entry.dialling())
    }

    /// Returns whether `peer` is connected, or an attempt is authenticated.
    pub(crate) fn is_up(&self, peer: &NodeName) -> bool {
        self.entries.get(peer).is_some_and(Entry::stands)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn name(text: &str) -> NodeName {
        text.parse().unwrap()
    }

    fn table() -> ConnectionTable {
        ConnectionTable::new(name("m@host"))
    }

    fn dialled(table: &mut ConnectionTable, peer: &NodeName) -> AttemptId {
        match table.dial(peer) {
            DialVerdict::Go(id) => {
                assert_eq!(table.reached(peer, id, true), ReachVerdict::Go);
                id
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_attempt_of_the_greater_name_survives() {
        let mut table = table();
        let (less, greater) = (name("a@host"), name("z@host"));
        dialled(&mut table, &less);
        let ours = dialled(&mut table, &greater);
        assert_eq!(table.accept(&less), AcceptVerdict::Nok);
        let AcceptVerdict::OkSimultaneous(theirs) = table.accept(&greater) else {
            panic!("the greater name wins");
        };
        assert_eq!(table.up(&greater, theirs), UpVerdict::Up);
        assert_eq!(table.up(&greater, ours), UpVerdict::Lost);
    }

    #[test]
    fn a_peer_whose_address_we_look_for_may_connect() {
        let mut table = table();
        let less = name("a@host");
        let DialVerdict::Go(ours) = table.dial(&less) else {
            panic!("there is no other attempt");
        };
        assert_eq!(table.dial(&less), DialVerdict::UnderWay);
        let AcceptVerdict::Ok(theirs) = table.accept(&less) else {
            panic!("it knows nothing of our attempt");
        };
        assert_eq!(table.up(&less, theirs), UpVerdict::Up);
        assert_eq!(table.reached(&less, ours, true), ReachVerdict::AlreadyUp);
    }

    /// The first attempt, which the peer has given up, may still be authenticated here.
    #[test]
    fn the_second_attempt_of_a_peer_replaces_its_first() {
        let mut table = table();
        let peer = name("a@host");
        let [AcceptVerdict::Ok(first), AcceptVerdict::Ok(second)] =
            [table.accept(&peer), table.accept(&peer)]
        else {
            panic!("we dial nobody");
        };
        assert_eq!(table.up(&peer, first), UpVerdict::Up);
        assert_eq!(table.up(&peer, second), UpVerdict::Replaced(first));
    }

    fn accepted(table: &mut ConnectionTable, peer: &NodeName) -> AttemptId {
        match table.accept(peer) {
            AcceptVerdict::Ok(id) => id,
            other => panic!("{other:?}"),
        }
    }

    fn looked_for(table: &mut ConnectionTable, peer: &NodeName) -> AttemptId {
        match table.dial(peer) {
            DialVerdict::Go(id) => id,
            other => panic!("{other:?}"),
        }
    }

    /// The last message of an attempt may still arrive after the peer has given it up for ours.
    #[test]
    fn an_attempt_that_the_peer_gave_up_for_ours_does_not_win() {
        let mut table = table();
        let peer = name("a@host");
        let theirs = accepted(&mut table, &peer);
        let ours = looked_for(&mut table, &peer);
        assert_eq!(table.reached(&peer, ours, true), ReachVerdict::PeerDials);
        assert_eq!(table.reached(&peer, ours, false), ReachVerdict::Go);
        assert!(!table.authenticated(&peer, theirs));
        assert_eq!(table.up(&peer, ours), UpVerdict::Up);
        assert!(!table.authenticated(&peer, theirs));
        table.ended(&peer, theirs);
        assert!(table.is_up(&peer));
    }

    /// The peer uses the connection as soon as it has our last message, so no other attempt may win from then on.
    #[test]
    fn an_authenticated_attempt_counts_as_a_connection() {
        let mut table = table();
        let peer = name("a@host");
        let theirs = accepted(&mut table, &peer);
        let ours = looked_for(&mut table, &peer);
        assert!(!table.is_up(&peer));
        assert!(table.authenticated(&peer, theirs));
        assert!(table.is_up(&peer));
        assert_eq!(table.reached(&peer, ours, false), ReachVerdict::AlreadyUp);
        assert_eq!(table.up(&peer, theirs), UpVerdict::Up);
    }

    /// The node with the smaller name dials first. The other one has waited long enough, and dials before the first is
    /// authenticated.
    #[test]
    fn both_sides_choose_the_same_of_two_attempts() {
        let (less, greater) = (name("a@host"), name("z@host"));
        let [mut at_less, mut at_greater] =
            [&less, &greater].map(|own| ConnectionTable::new(own.clone()));
        let first = dialled(&mut at_less, &greater);
        let first_there = accepted(&mut at_greater, &less);
        let second = looked_for(&mut at_greater, &less);
        assert_eq!(at_greater.reached(&less, second, false), ReachVerdict::Go);
        let AcceptVerdict::OkSimultaneous(second_there) = at_less.accept(&greater) else {
            panic!("the greater name goes first");
        };
        assert!(!at_greater.authenticated(&less, first_there));
        at_less.ended(&greater, first);
        assert!(at_less.authenticated(&greater, second_there));
        assert_eq!(at_less.up(&greater, second_there), UpVerdict::Up);
        assert_eq!(at_greater.up(&less, second), UpVerdict::Up);
    }

    #[test]
    fn a_connection_is_replaced_only_by_an_authenticated_one() {
        let mut table = table();
        let peer = name("a@host");
        let first = dialled(&mut table, &peer);
        assert_eq!(table.up(&peer, first), UpVerdict::Up);
        let AcceptVerdict::Alive(impostor) = table.accept(&peer) else {
            panic!("it is alive");
        };
        table.ended(&peer, impostor);
        assert!(table.is_up(&peer));
        assert_eq!(table.dial(&peer), DialVerdict::AlreadyUp);
        let AcceptVerdict::Alive(again) = table.accept(&peer) else {
            panic!("it is alive");
        };
        assert_eq!(table.up(&peer, again), UpVerdict::Replaced(first));
        table.ended(&peer, first);
        assert!(table.is_up(&peer));
        table.ended(&peer, again);
        assert!(!table.is_up(&peer));
    }

    #[test]
    fn the_old_end_may_close_before_the_new_one_is_up() {
        let mut table = table();
        let peer = name("a@host");
        let first = dialled(&mut table, &peer);
        table.up(&peer, first);
        let AcceptVerdict::Alive(again) = table.accept(&peer) else {
            panic!("it is alive");
        };
        table.ended(&peer, first);
        assert!(!table.is_up(&peer));
        assert_eq!(table.up(&peer, again), UpVerdict::Up);
    }

    #[test]
    fn a_peer_is_up_or_dialled_from_our_attempt_on() {
        let mut table = table();
        let peer = name("a@host");
        assert!(!table.is_up_or_dialled(&peer));
        let AcceptVerdict::Ok(theirs) = table.accept(&peer) else {
            panic!("nobody else is there");
        };
        table.ended(&peer, theirs);
        assert!(!table.is_up_or_dialled(&peer));
        let ours = dialled(&mut table, &peer);
        assert!(table.is_up_or_dialled(&peer));
        table.up(&peer, ours);
        assert!(table.is_up_or_dialled(&peer));
    }

    #[test]
    fn a_stranger_with_the_name_of_a_peer_does_not_hinder_our_attempt() {
        let mut table = table();
        let peer = name("z@host");
        let ours = dialled(&mut table, &peer);
        let AcceptVerdict::OkSimultaneous(stranger) = table.accept(&peer) else {
            panic!("its name is greater");
        };
        assert_eq!(table.up(&peer, ours), UpVerdict::Up);
        table.ended(&peer, stranger);
        assert!(table.is_up(&peer));
    }

    proptest! {
        /// A peer connects and closes several times, and keeps its last connection. The task of
        /// each attempt may be delayed, both after its last message and before it sees the end.
        #[test]
        fn the_last_connection_of_a_peer_stays_in_any_order_of_the_tasks(
            delays in prop::collection::vec((0..8_usize, 0..8_usize), 1..6),
        ) {
            #[derive(PartialEq, Eq, PartialOrd, Ord)]
            enum Step { Handshake, Up, Ended }

            let mut steps = Vec::new();
            for (attempt, (until_up, until_ended)) in delays.iter().enumerate() {
                let up = attempt + until_up;
                steps.extend([(attempt, Step::Handshake, attempt), (up, Step::Up, attempt)]);
                if attempt + 1 < delays.len() {
                    steps.push((up + until_ended, Step::Ended, attempt));
                }
            }
            steps.sort();
            let (mut table, peer, mut ids) = (table(), name("a@host"), Vec::new());
            for (_, step, attempt) in steps {
                match step {
                    Step::Handshake => {
                        let verdict = table.accept(&peer);
                        let (AcceptVerdict::Ok(id) | AcceptVerdict::Alive(id)) = verdict else {
                            panic!("we dial nobody, but answer {verdict:?}");
                        };
                        prop_assert!(table.authenticated(&peer, id));
                        ids.push(id);
                    }
                    Step::Up => _ = table.up(&peer, ids[attempt]),
                    Step::Ended => table.ended(&peer, ids[attempt]),
                }
            }
            let up = table.entries.get(&peer).and_then(|entry| entry.up);
            prop_assert_eq!(up, ids.last().copied());
        }
    }
}
