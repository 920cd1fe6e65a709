//! Decides which nodes without a connection are still missed.
//!
//! The membership remembers a lost node for an hour, because it may return. A node whose name changes with each deployment does
//! not, and a command such as `ping` was never a member.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

use beamlink::NodeName;

/// A new node of the same application that comes within this time of a loss takes the place of the lost node.
const REPLACED: Duration = Duration::from_secs(5 * 60);
/// After this time, a node that gives no sign of life and that no peer lists is gone.
const FORGOTTEN: Duration = Duration::from_secs(10 * 60);
/// How long the verdict waits for a finding about a lost node. The finding needs a failed dial,
/// which starts up to 10 s after the loss, and takes up to 7 s. With the refresh of the page, the
/// verdict is unknown for at most 20 s.
const UNJUDGED: Duration = Duration::from_secs(17);
/// Nodes that were lost longer ago are not remembered, and not more than so many.
const REMEMBERED: Duration = Duration::from_secs(3600);
const MOST: usize = 1024;

#[derive(Debug, Clone, Copy)]
struct Member {
    /// When it was first connected.
    came: Instant,
    /// When its connection was lost, if it is not connected now.
    lost: Option<Instant>,
    /// Whether it was lost because it fell silent.
    is_silent: bool,
    is_hidden: bool,
}

/// The nodes that are or were connected.
#[derive(Debug, Default)]
pub(super) struct Members(HashMap<NodeName, Member>);

impl Members {
    /// Returns false if the node was connected already.
    pub(super) fn joined(&mut self, now: Instant, node: &NodeName, is_hidden: bool) -> bool {
        let new = Member {
            came: now,
            lost: Some(now),
            is_silent: false,
            is_hidden,
        };
        let member = self.0.entry(node.clone()).or_insert(new);
        (member.is_hidden, member.is_silent) = (is_hidden, false);
        member.lost.take().is_some()
    }

    pub(super) fn lost(&mut self, now: Instant, node: &NodeName) {
        if let Some(member) = self.0.get_mut(node) {
            member.lost = Some(now);
        }
        let age = |member: &Member| now.saturating_duration_since(member.lost.unwrap_or(now));
        self.0.retain(|_, member| age(member) <= REMEMBERED);
        if self.0.len() > MOST {
            let lost = self.0.iter().filter(|(_, member)| member.lost.is_some());
            let oldest = lost.max_by_key(|(_, member)| age(member));
            let oldest = oldest.map(|(node, _)| node.clone());
            oldest.and_then(|node| self.0.remove(&node));
        }
    }

    /// Notes that the lost `node` did not close its connection, but fell silent.
    pub(super) fn fell_silent(&mut self, node: &NodeName) {
        if let Some(member) = self.0.get_mut(node) {
            member.is_silent = true;
        }
    }

    /// Returns whether `node` fell silent, and has not been connected since.
    pub(super) fn is_silent(&self, node: &NodeName) -> bool {
        self.0.get(node).is_some_and(|member| member.is_silent)
    }

    /// Returns when the connection to `node` was lost, if it had one and has none now.
    pub(super) fn lost_at(&self, node: &NodeName) -> Option<Instant> {
        self.0.get(node)?.lost
    }

    /// Returns whether `node` is connected, or was lost less than [`UNJUDGED`] ago. Returns false
    /// for a hidden peer.
    pub(super) fn was_here(&self, now: Instant, node: &NodeName) -> bool {
        let is_recent = |lost| now.saturating_duration_since(lost) < UNJUDGED;
        let member = self.0.get(node).filter(|member| !member.is_hidden);
        member.is_some_and(|member| member.lost.is_none_or(is_recent))
    }

    /// Returns whether `node` may be in trouble, rather than have left on purpose: it fell silent,
    /// or was lost only a moment ago.
    pub(super) fn is_awaited(&self, now: Instant, node: &NodeName) -> bool {
        self.is_silent(node) || self.was_here(now, node)
    }

    /// Returns the nodes that were lost and have a successor: a new node of the same application for each.
    fn replaced(&self) -> Vec<&NodeName> {
        let mut lost: Vec<(Instant, &NodeName)> = Vec::new();
        let mut new: Vec<(&NodeName, Instant)> = Vec::new();
        for (node, member) in self.0.iter().filter(|(_, member)| !member.is_hidden) {
            match member.lost {
                Some(at) => lost.push((at, node)),
                None => new.push((node, member.came)),
            }
        }
        lost.sort();
        new.sort_by_key(|(_, came)| *came);
        lost.retain(|(at, node)| {
            let came = self.0[*node].came;
            let successor = new.iter().position(|(other, since)| {
                let apart = at.max(since).duration_since(*at.min(since));
                // A successor must have joined well after the lost node did. Nodes that joined at
                // about the same time belong to one deployment, and do not replace each other.
                let is_later = since.saturating_duration_since(came) > REPLACED;
                is_later && apart <= REPLACED && application(other) == application(node)
            });
            successor.map(|at| new.remove(at)).is_some()
        });
        lost.into_iter().map(|(_, node)| node).collect()
    }

    /// Returns the nodes that are gone for good, unless a peer lists them or they give another sign of life.
    pub(super) fn gone(&self, now: Instant) -> Vec<NodeName> {
        let is_old = |at: Instant| now.saturating_duration_since(at) > FORGOTTEN;
        let old = self.0.iter().filter(|(_, member)| {
            let is_lost = member.lost.is_some();
            is_lost && (member.is_hidden || member.lost.is_some_and(is_old))
        });
        let old = old.map(|(node, _)| node);
        old.chain(self.replaced()).cloned().collect()
    }
}

/// The last known members of each store. They stay known after all of them have died, when no node
/// can name them any more.
#[derive(Debug, Default)]
pub(super) struct StoreMembers(BTreeMap<String, KnownStore>);

#[derive(Debug, Default)]
struct KnownStore {
    members: BTreeSet<NodeName>,
    /// The members when the store last had several, and when they were last seen. A smaller set
    /// replaces them only after [`FORGOTTEN`], because members that stop together leave one by one.
    several: Option<(BTreeSet<NodeName>, Instant)>,
    /// Whether two different nodes have ever been members, at the same time or not.
    was_shared: bool,
    /// Whether it has been seen with all events of the backup.
    was_complete: bool,
}

impl StoreMembers {
    /// Replaces the members of each store that occurs in `pairs`. Other stores keep theirs.
    pub(super) fn note(&mut self, now: Instant, pairs: Vec<(String, NodeName)>) {
        let mut stores = BTreeMap::<_, BTreeSet<_>>::new();
        for (store, member) in pairs {
            stores.entry(store).or_default().insert(member);
        }
        for (store, members) in stores {
            if self.0.len() < MOST || self.0.contains_key(&store) {
                let known = self.0.entry(store).or_default();
                known.was_shared |= known.members.union(&members).count() > 1;
                let is_outdated = known.several.as_ref().is_none_or(|(several, seen)| {
                    !members.is_subset(several)
                        || members == *several
                        || now.saturating_duration_since(*seen) > FORGOTTEN
                });
                if members.len() > 1 && is_outdated {
                    known.several = Some((members.clone(), now));
                }
                known.members = members;
            }
        }
    }

    /// Notes that `store` has all events of the backup now.
    pub(super) fn note_complete(&mut self, store: &str) {
        if let Some(known) = self.0.get_mut(store) {
            known.was_complete = true;
        }
    }

    /// Returns whether `store` is known to have had one member before it lost events. A single
    /// member afterwards may only be the first that has returned. `has_remembered_events` is
    /// true if this node has seen events in the store, and so has watched it before the loss.
    pub(super) fn had_one_member(&self, store: &str, has_remembered_events: bool) -> bool {
        let known = self.0.get(store).filter(|known| !known.was_shared);
        known.is_some_and(|known| known.was_complete || has_remembered_events)
    }

    /// Returns each store with its members.
    pub(super) fn each(&self) -> impl Iterator<Item = (&String, &BTreeSet<NodeName>)> {
        self.0.iter().map(|(store, known)| (store, &known.members))
    }

    /// Returns each store with the members that it should have. A store that had several at once
    /// never counts as one with a single member.
    pub(super) fn expected(&self) -> impl Iterator<Item = (&String, &BTreeSet<NodeName>)> {
        self.0.iter().map(|(store, known)| match &known.several {
            Some((several, _)) => (store, several),
            None => (store, &known.members),
        })
    }

    /// Returns the members of all stores.
    pub(super) fn all(&self) -> BTreeSet<&NodeName> {
        self.each().flat_map(|(_, members)| members).collect()
    }
}

/// Returns the name without what distinguishes the nodes of one application: a number, or the hash of a deployment.
fn application(node: &NodeName) -> &str {
    let name = node.name();
    let Some(digit) = name.find(|c: char| c.is_ascii_digit()) else {
        return name;
    };
    let is_separator = |c: char| matches!(c, '-' | '_');
    let word = name[digit..].split(is_separator).next().unwrap_or_default();
    let end = if word.contains(|c: char| c.is_ascii_alphabetic()) {
        name[..digit].rfind(is_separator).unwrap_or(digit)
    } else {
        digit
    };
    name[..end].trim_end_matches(is_separator)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str) -> NodeName {
        name.parse().unwrap()
    }

    /// `name+minute` comes and `name-minute` is lost; returns the nodes that are gone at that minute.
    fn gone(minute: u64, history: &str) -> Vec<String> {
        let start = Instant::now();
        let at = |minute: u64| start + Duration::from_secs(60 * minute);
        let mut members = Members::default();
        for word in history.split_whitespace() {
            let (name, minute) = word.split_once(['+', '-']).unwrap();
            let (node, now) = (node(&format!("{name}@h")), at(minute.parse().unwrap()));
            if word.contains('+') {
                members.joined(now, &node, false);
            } else {
                members.lost(now, &node);
            }
        }
        let mut gone: Vec<String> = members
            .gone(at(minute))
            .iter()
            .map(|node| node.name().to_owned())
            .collect();
        gone.sort();
        gone
    }

    #[test]
    fn a_deployment_replaces_its_nodes() {
        assert_eq!(gone(32, "app1+0 app2+0 app3+30 app1-31"), ["app1"]);
        assert_eq!(gone(32, "app1+0 app2+0 app1-30 app2-30 app3+31"), ["app1"]);
        assert_eq!(gone(32, "app1+0 app1-30 web1+31"), [""; 0]);
    }

    #[test]
    fn a_node_that_crashed_is_missed() {
        assert_eq!(gone(9, "app1+0 app2+0 app3+1 app1-8"), [""; 0]);
        assert_eq!(gone(60, "app1+0 app2+20 app1-59"), [""; 0]);
        assert_eq!(gone(60, "app1+0 app2+59 app1-58 app1+60"), [""; 0]);
        assert_eq!(gone(60, "app1+0 app1-49"), ["app1"]);
    }

    #[test]
    fn a_lost_node_is_awaited_for_less_than_twenty_seconds() {
        let (mut members, now, app) = (Members::default(), Instant::now(), node("app@h"));
        assert!(!members.was_here(now, &app));
        members.joined(now, &app, false);
        members.lost(now, &app);
        let was_here = |seconds| members.was_here(now + Duration::from_secs(seconds), &app);
        assert_eq!([0, 13, 18].map(was_here), [true, true, false]);
    }

    #[test]
    fn only_a_node_that_fell_silent_is_awaited_for_longer() {
        let (mut members, now) = (Members::default(), Instant::now());
        let nodes = [node("closed@h"), node("silent@h")];
        for node in &nodes {
            members.joined(now, node, false);
            members.lost(now, node);
        }
        members.fell_silent(&nodes[1]);
        let awaited = |at| nodes.each_ref().map(|node| members.is_awaited(at, node));
        assert_eq!(awaited(now), [true, true]);
        assert_eq!(awaited(now + UNJUDGED), [false, true]);
    }

    #[test]
    fn a_store_keeps_its_members_until_a_node_names_others() {
        let mut stores = StoreMembers::default();
        let mut note = |pairs: &[(&str, &str)]| {
            let pair = |(store, member): &(&str, &str)| ((*store).to_owned(), node(member));
            stores.note(Instant::now(), pairs.iter().map(pair).collect());
            Vec::from_iter(stores.all().into_iter().map(NodeName::name)).join(" ")
        };
        assert_eq!(note(&[("s", "a@h"), ("s", "b@h"), ("t", "c@h")]), "a b c");
        assert_eq!(note(&[]), "a b c");
        assert_eq!(note(&[("s", "d@h")]), "c d");
    }

    #[test]
    fn a_store_had_one_member_only_if_it_was_seen_before_the_loss_and_never_with_another() {
        let had_one = |history: &str, has_remembered_events| {
            let mut stores = StoreMembers::default();
            for word in history.split(' ') {
                let pair = |letter| ("s".to_owned(), node(&format!("{letter}@h")));
                match word {
                    "complete" => stores.note_complete("s"),
                    members => stores.note(Instant::now(), members.chars().map(pair).collect()),
                }
            }
            stores.had_one_member("s", has_remembered_events)
        };
        assert!(had_one("a a", true) && had_one("a complete a", false));
        assert!(!had_one("a", false) && !had_one("complete a", false));
        assert!(!had_one("abc complete a", true) && !had_one("a complete b", true));
    }

    #[test]
    fn a_store_expects_the_members_that_have_just_left_and_never_only_its_last_one() {
        // Each word has the members, and the minute at which they are seen.
        for (history, expected) in [
            ("abc:0 ab:1 a:2", "abc"),
            ("abc:0 abc:60 ab:61", "abc"),
            ("abc:0 a:1 a:600", "abc"),
            ("abc:0 ab:1 ab:12 a:13", "ab"),
            ("abc:0 abd:1", "abd"),
            ("a:0 b:1", "b"),
        ] {
            let (mut stores, start) = (StoreMembers::default(), Instant::now());
            for word in history.split(' ') {
                let (members, minute) = word.split_once(':').unwrap();
                let now = start + Duration::from_mins(minute.parse().unwrap());
                let pair = |letter| ("s".to_owned(), node(&format!("{letter}@h")));
                stores.note(now, members.chars().map(pair).collect());
            }
            let members = stores.expected().flat_map(|(_, members)| members);
            assert_eq!(String::from_iter(members.map(NodeName::name)), expected);
        }
    }

    #[test]
    fn hidden_nodes_are_not_missed() {
        let (mut members, now) = (Members::default(), Instant::now());
        let (hidden, seen) = (node("observer@h"), node("app@h"));
        assert!(members.joined(now, &hidden, true) && members.joined(now, &seen, false));
        assert!(!members.joined(now, &seen, false));
        assert_eq!(members.gone(now), []);
        members.lost(now, &hidden);
        members.lost(now, &seen);
        assert_eq!(members.gone(now), [hidden]);
    }

    #[test]
    fn names_of_one_application() {
        for (name, expected) in [
            ("app", "app"),
            ("ex_esdb1", "ex_esdb"),
            ("payments_worker_16", "payments_worker"),
            ("app-7d9f8b6c5-x2x4z", "app"),
            ("my-app-f7d9f8b6c5-x2x4z", "my-app"),
            ("7d9f", ""),
        ] {
            assert_eq!(application(&node(&format!("{name}@h"))), expected);
        }
    }

    #[test]
    fn it_is_bounded() {
        let (mut members, now) = (Members::default(), Instant::now());
        for at in 0..2 * MOST {
            let node = node(&format!("n{at}@h"));
            members.joined(now, &node, true);
            members.lost(now, &node);
        }
        assert_eq!(members.0.len(), MOST);
    }
}
