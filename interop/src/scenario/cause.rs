//! Traces each lost connection between real nodes, and each reset of a store, to its cause.
//!
//! A cause counts only if the history of the run shows it at the right nodes and at the right time.
//! All times are milliseconds of the system's clock. A lost connection can have these causes:
//!
//! - A node was stopped or killed. The connection existed at that step, and was lost soon after.
//! - A node was frozen or cut off. The fault affected these two nodes for at least half of
//!   `net_ticktime`, and the connection was lost during it or soon after.
//! - `global` prevented overlapping partitions. It logged that it disconnects these two nodes, and
//!   real nodes had a fault before. One log line explains one loss.
//! - The handshake was too slow. One of the two nodes had a tick timeout less than half of
//!   `net_ticktime` after its `nodeup`.
//!
//! "Soon" means within `net_ticktime` plus 10 s.
//!
//! The scenarios set `net_ticktime` to 4 s, so their nodes load the modules of TLS at boot, which
//! would otherwise slow the first handshake. With the default of 60 s no handshake is too slow,
//! because OTP gives it up after 7 s.

use std::collections::BTreeMap;

use super::{Kind, Step, Who};

/// The number of nodeups and nodedowns that reset a store if they happen within one window.
const EVENTS_OF_A_RESET: usize = 4;
/// The store's window is 6 s. The store reads the clock in another process than the history does,
/// so the other lengths are tried if 6 s does not reproduce its count.
const WINDOWS: [u64; 5] = [6_000, 6_100, 5_900, 6_500, 5_500];
/// The most events of one reset that guests may contribute (docs/SAFETY.md).
const EVENTS_OF_GUESTS: usize = 2;
/// How much later than `net_ticktime` a node may notice a loss. TLS alone can delay it by 5 s.
const LATE: u64 = 10_000;
/// How much later than its peer a node may record the same connection.
const SKEW: u64 = 500;
/// The reason of a nodedown after a tick timeout.
const TIMEOUT: &str = ":net_tick_timeout";
/// The end of a fault that still lasts.
const OPEN: u64 = u64::MAX;

/// A lost connection between real nodes or a reset of a store, classified by its cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Incident {
    /// A loss after a step stopped or killed the other node.
    Stopped,
    /// A loss after a step froze one of the nodes or cut the network between them.
    Separated,
    /// A loss that `global` caused after another fault of real nodes.
    Global,
    /// A tick timeout directly after a handshake that took longer than `net_ticktime`.
    SlowHandshake,
    /// A loss without a traced cause.
    UntracedLoss,
    /// A reset by four traced events of real nodes.
    ResetByRealNodes,
    /// A reset by four traced events, of which one or two were a guest's.
    ResetWithGuest,
    /// A reset without a traced cause.
    UntracedReset,
}

impl Incident {
    /// Returns whether it is a reset rather than a lost connection.
    pub fn is_reset(self) -> bool {
        self >= Incident::ResetByRealNodes
    }

    /// Returns its kind of harm, or `None` if it has a traced cause.
    pub(super) fn harm(self) -> Option<Kind> {
        match self {
            Incident::UntracedLoss => Some(Kind::Losses),
            Incident::UntracedReset => Some(Kind::Resets),
            _ => None,
        }
    }
}

/// A nodeup or a nodedown.
#[derive(Debug, Clone)]
pub(super) struct Event {
    pub(super) at: u64,
    pub(super) is_up: bool,
    /// The node that was found or lost.
    pub(super) node: String,
    pub(super) is_visible: bool,
    /// The reason of a nodedown.
    pub(super) reason: String,
}

impl Event {
    /// Parses a line of `Fixture.Probe.History.events/0`.
    pub(super) fn parse(line: &str) -> Option<Event> {
        let mut words = line.splitn(5, ' ');
        Some(Event {
            at: words.next()?.parse().ok()?,
            is_up: words.next()? == "nodeup",
            node: words.next()?.to_owned(),
            is_visible: words.next()? == "visible",
            reason: words.next()?.to_owned(),
        })
    }
}

/// The events and resets of one real node between its start and its end.
#[derive(Debug)]
pub(super) struct Record {
    pub(super) node: String,
    pub(super) events: Vec<Event>,
    pub(super) resets: usize,
}

/// A period in which a node could not reach one other node, or any.
#[derive(Debug)]
struct Fault {
    cause: Incident,
    node: String,
    other: Option<String>,
    from: u64,
    until: u64,
}

/// The faults of one run, and what its real nodes recorded.
#[derive(Debug, Default)]
pub(super) struct History {
    /// The names of the real nodes.
    members: Vec<String>,
    /// `net_ticktime`.
    ticktime: u64,
    /// The time at which the run began.
    begin: u64,
    faults: Vec<Fault>,
    /// How often `global` logged that it disconnects each pair of nodes.
    disconnects: BTreeMap<[String; 2], usize>,
    records: Vec<Record>,
}

impl History {
    pub(super) fn new(members: Vec<String>, ticktime_seconds: u32, begin: u64) -> History {
        History {
            members,
            ticktime: u64::from(ticktime_seconds) * 1_000,
            begin,
            ..History::default()
        }
    }

    /// Records the faults that a step begins or ends. The step ran from `from` to `until`.
    pub(super) fn step(
        &mut self,
        step: &Step,
        from: u64,
        until: u64,
        name: impl Fn(Who) -> String,
    ) {
        let mut add = |cause, who: Who, other: Option<Who>, until| {
            self.faults.push(Fault {
                cause,
                node: name(who),
                other: other.map(&name),
                from,
                until,
            });
        };
        match step {
            Step::Stops(who) | Step::Killed(who) => add(Incident::Stopped, *who, None, until),
            Step::Readdressed(who) => add(Incident::Separated, *who, None, until),
            Step::Freezes(who) => add(Incident::Separated, *who, None, OPEN),
            Step::Deafened(who, other) => add(Incident::Separated, *who, Some(*other), OPEN),
            Step::Unplugged(all) => {
                for who in all {
                    add(Incident::Separated, *who, None, OPEN);
                }
            }
            Step::Parted(some, others) => {
                for who in some {
                    for other in others {
                        add(Incident::Separated, *who, Some(*other), OPEN);
                    }
                }
            }
            Step::Healed => self.close(until, |fault| fault.other.is_some()),
            Step::Thaws(who) => self.close(until, |fault| fault.isolates(&name(*who))),
            Step::Plugged(all) => {
                for who in all {
                    self.close(until, |fault| fault.isolates(&name(*who)));
                }
            }
            _ => {}
        }
    }

    /// Ends the selected faults, and forgets those that were too short for a tick timeout.
    fn close(&mut self, until: u64, is_selected: impl Fn(&Fault) -> bool) {
        self.faults.retain_mut(|fault| {
            if fault.until != OPEN || !is_selected(fault) {
                return true;
            }
            fault.until = until;
            until.saturating_sub(fault.from) >= self.ticktime / 2
        });
    }

    /// Adds the record of a node, and the slow handshakes with real nodes that it shows.
    ///
    /// `net_kernel` sends ticks to a connection during its handshake, too. If that takes longer
    /// than `net_ticktime`, the connection handles all of them at once and times out. No timeout of
    /// a silent peer can follow a nodeup so soon.
    pub(super) fn record(&mut self, record: Record) {
        let mut since = BTreeMap::new();
        for event in record
            .events
            .iter()
            .filter(|it| self.members.contains(&it.node))
        {
            if let Some(from) = since.insert(&event.node, event.at)
                && event.reason == TIMEOUT
                && event.at < from + self.ticktime / 2
            {
                self.faults.push(Fault {
                    cause: Incident::SlowHandshake,
                    node: record.node.clone(),
                    other: Some(event.node.clone()),
                    from,
                    until: event.at + SKEW,
                });
            }
        }
        self.records.push(record);
    }

    /// Records a log line in which `global` names the two nodes that it disconnects.
    pub(super) fn logged(&mut self, line: &str) {
        let words = line.split_whitespace().filter(|word| word.contains('@'));
        let mut names = words.map(|word| word.trim_matches(['\'', '"', ':']));
        if let (Some(one), Some(other)) = (names.next(), names.next()) {
            *self.disconnects.entry(pair(one, other)).or_default() += 1;
        }
    }

    /// Returns each loss and each reset of the run, with a description of its events.
    pub(super) fn incidents(&self) -> Vec<(Incident, String)> {
        let mut incidents = Vec::new();
        for record in &self.records {
            let traced = self.trace(record);
            for (event, cause) in &traced {
                if !event.is_up && self.members.contains(&event.node) {
                    let text = format!("{} {}", record.node, self.describe(event));
                    incidents.push((cause.unwrap_or(Incident::UntracedLoss), text));
                }
            }
            let visible = traced.into_iter().filter(|(event, _)| event.is_visible);
            let visible: Vec<Traced<'_>> = visible.collect();
            let mut replays = WINDOWS.iter().map(|window| replay(&visible, *window));
            let matching = replays.find(|resets| resets.len() == record.resets);
            let resets = matching.unwrap_or_else(|| replay(&visible, WINDOWS[0]));
            for number in 0..record.resets {
                incidents.push(self.reset(&record.node, resets.get(number).copied()));
            }
        }
        incidents
    }

    /// Classifies a reset by the events that led to it, if there are any.
    fn reset(&self, node: &str, events: Option<&[Traced<'_>]>) -> (Incident, String) {
        let Some(events) = events else {
            let text = format!("{node} reset its store without four nodeups or nodedowns");
            return (Incident::UntracedReset, text);
        };
        let is_guest = |(event, _): &&Traced<'_>| !self.members.contains(&event.node);
        let of_guests = events.iter().filter(is_guest).count();
        let incident = match of_guests {
            _ if events.iter().any(|(_, cause)| cause.is_none()) => Incident::UntracedReset,
            0 => Incident::ResetByRealNodes,
            1..=EVENTS_OF_GUESTS => Incident::ResetWithGuest,
            _ => Incident::UntracedReset,
        };
        let events: Vec<String> = events.iter().map(|(it, _)| self.describe(it)).collect();
        let text = format!("{node} reset its store after it {}", events.join(", "));
        (incident, text)
    }

    /// Returns the cause of each event of a node.
    ///
    /// A return has the cause of the loss before it. The first arrival of a real node needs no
    /// cause. A guest that starts never has one, because it can wait until the cluster is calm.
    fn trace<'a>(&self, record: &'a Record) -> Vec<Traced<'a>> {
        let mut disconnects = self.disconnects.clone();
        let mut traced: Vec<Traced<'a>> = Vec::new();
        for event in &record.events {
            let before = traced.iter().rfind(|(it, _)| it.node == event.node);
            let cause = if event.is_up {
                let cause = before.map_or(Some(Incident::Stopped), |(_, cause)| *cause);
                let is_real = self.members.contains(&event.node);
                cause.filter(|cause| is_real || *cause != Incident::Stopped)
            } else {
                let since = before.map_or(0, |(up, _)| up.at);
                let left = disconnects.entry(pair(&record.node, &event.node));
                self.fault(&record.node, event, since)
                    .or_else(|| self.global(event, left.or_default()))
            };
            traced.push((event, cause));
        }
        traced
    }

    /// Returns the fault that hit the connection which `node` had from `since` until `lost`.
    fn fault(&self, node: &str, lost: &Event, since: u64) -> Option<Incident> {
        let hit = self.faults.iter().filter(|fault| {
            let is_between = match &fault.other {
                Some(other) => pair(&fault.node, other) == pair(node, &lost.node),
                None => fault.node == node || fault.node == lost.node,
            };
            let latest = fault.until.saturating_add(self.ticktime + LATE);
            is_between && since <= fault.until && (fault.from..=latest).contains(&lost.at)
        });
        hit.max_by_key(|fault| fault.from).map(|fault| fault.cause)
    }

    /// Attributes a loss to `global`, and uses up one of the `left` log lines about its nodes.
    ///
    /// `global` only reacts to other losses, so real nodes must have had a fault before.
    fn global(&self, lost: &Event, left: &mut usize) -> Option<Incident> {
        let is_real = |node: &String| self.members.contains(node);
        let had_fault = self.faults.iter().any(|fault| {
            fault.from <= lost.at && is_real(&fault.node) && fault.other.iter().all(is_real)
        });
        *left = left
            .checked_sub(1)
            .filter(|_| had_fault && lost.reason != TIMEOUT)?;
        Some(Incident::Global)
    }

    /// Describes an event, with its time since the beginning of the run.
    pub(super) fn describe(&self, event: &Event) -> String {
        let seconds = event.at.saturating_sub(self.begin) as f64 / 1_000.0;
        match event.is_up {
            true => format!("found {} at {seconds:.1} s", event.node),
            false => format!("lost {} at {seconds:.1} s ({})", event.node, event.reason),
        }
    }
}

impl Fault {
    /// Returns whether it separates this node from all others.
    fn isolates(&self, node: &str) -> bool {
        self.node == node && self.other.is_none()
    }
}

/// An event, and its cause if it has one.
type Traced<'a> = (&'a Event, Option<Incident>);

/// Applies the rule of `Fixture.ExESDB.Store` to the events, and returns those of each reset.
fn replay<'a, 'b>(mut events: &'a [Traced<'b>], window: u64) -> Vec<&'a [Traced<'b>]> {
    let mut resets = Vec::new();
    while let Some((four, rest)) = events.split_first_chunk::<EVENTS_OF_A_RESET>() {
        let [(first, _), .., (last, _)] = four;
        if last.at.saturating_sub(first.at) < window {
            resets.push(&four[..]);
            events = rest;
        } else {
            events = &events[1..];
        }
    }
    resets
}

/// Returns the two names in alphabetical order.
fn pair(one: &str, other: &str) -> [String; 2] {
    [one.min(other).to_owned(), one.max(other).to_owned()]
}

#[cfg(test)]
mod tests {
    use super::Incident::*;
    use super::*;
    use crate::scenario::Who::{Guest, Node};

    const DISCONNECT: &str = "[warning] 'global' at node n@1 requested disconnect from node 'n@0' \
        in order to prevent overlapping partitions";

    /// Returns the history of five real nodes with `net_ticktime` 4. Steps have a time in seconds.
    fn history(steps: &[(u64, Step)]) -> History {
        let members = (0..5).map(|number| format!("n@{number}")).collect();
        let mut history = History::new(members, 4, 0);
        for (second, step) in steps {
            history.step(step, second * 1_000, second * 1_000, |who| match who {
                Node(number) => format!("n@{number}"),
                _ => "n@g".to_owned(),
            });
        }
        history
    }

    /// Returns the incidents of node 0. The event `12-1` is the loss of node 1 after 12 s, `13+g`
    /// the arrival of the guest, and `13+h` that of a hidden node. `12!1` is a tick timeout.
    fn traced(mut history: History, events: &str, resets: usize) -> Vec<Incident> {
        let events = events.split_whitespace().map(|word| {
            let (second, node) = word.split_once(['+', '-', '!']).unwrap();
            Event {
                at: (second.parse::<f64>().unwrap() * 1_000.0) as u64,
                is_up: word.contains('+'),
                node: format!("n@{node}"),
                is_visible: node != "h",
                reason: if word.contains('!') { TIMEOUT } else { "" }.to_owned(),
            }
        });
        history.record(Record {
            node: "n@0".to_owned(),
            events: events.collect(),
            resets,
        });
        history.incidents().into_iter().map(|(it, _)| it).collect()
    }

    /// Cuts node 0 off from these nodes, from second 10 to second 20.
    fn cut_off(others: &[Who]) -> History {
        let parted = Step::Parted(others.to_vec(), vec![Node(0)]);
        history(&[(10, parted), (20, Step::Healed)])
    }

    #[test]
    fn a_kill_explains_only_the_connection_that_it_ended() {
        let killed = history(&[(10, Step::Killed(Node(1)))]);
        let found = traced(killed, "1+1 5-1 6+1 10-1 12+1 13-1", 0);
        assert_eq!(found, [UntracedLoss, Stopped, UntracedLoss]);
    }

    #[test]
    fn a_partition_explains_only_its_own_nodes_and_its_own_time() {
        let loss = |events| traced(cut_off(&[Node(1), Guest]), events, 0);
        assert_eq!(loss("1+1 15-1"), [Separated]);
        assert_eq!(loss("1+1 21-1"), [Separated]);
        assert_eq!(loss("1+1 60-1"), [UntracedLoss]);
        assert_eq!(loss("1+2 15-2"), [UntracedLoss]);
    }

    #[test]
    fn a_freeze_explains_a_loss_only_if_it_is_long_enough() {
        let frozen =
            |until| history(&[(10, Step::Freezes(Node(1))), (until, Step::Thaws(Node(1)))]);
        assert_eq!(traced(frozen(17), "1+1 15-1", 0), [Separated]);
        assert_eq!(traced(frozen(11), "1+1 11-1", 0), [UntracedLoss]);
    }

    #[test]
    fn only_a_timeout_directly_after_a_nodeup_shows_a_slow_handshake() {
        let loss = |events| traced(history(&[]), events, 0);
        assert_eq!(loss("10+1 10.2!1 11+1 16!1"), [SlowHandshake, UntracedLoss]);
        assert_eq!(loss("10+1 10.2-1"), [UntracedLoss]);
    }

    #[test]
    fn a_line_of_global_explains_one_loss_after_a_fault_of_real_nodes() {
        let after_losing = |who| {
            let mut history = cut_off(&[who]);
            history.logged(DISCONNECT);
            traced(history, "1+1 15-1 16+1 17-1", 0)
        };
        assert_eq!(after_losing(Node(2)), [Global, UntracedLoss]);
        assert_eq!(after_losing(Guest), [UntracedLoss, UntracedLoss]);
    }

    #[test]
    fn real_nodes_may_reset_a_store_by_starting_but_a_guest_may_not() {
        let reset = |events| traced(history(&[]), events, 1);
        assert_eq!(reset("1+1 1+h 2+2 2-h 3+3 4+4 20+g"), [ResetByRealNodes]);
        assert_eq!(reset("1+1 2+2 3+3 4+g"), [UntracedReset]);
        assert_eq!(reset("1+1 2+2 3+3 7.05+4"), [ResetByRealNodes]);
    }

    #[test]
    fn a_guest_may_be_one_more_node_only_if_the_fault_hit_it_too() {
        let events = "1+1 1+2 8+g 15-1 15-2 15-g 20.5+g";
        let hit = traced(cut_off(&[Node(1), Node(2), Guest]), events, 1);
        assert_eq!(hit, [Separated, Separated, ResetWithGuest]);
        let spared = traced(cut_off(&[Node(1), Node(2)]), events, 1);
        assert_eq!(spared, [Separated, Separated, UntracedReset]);
    }

    #[test]
    fn a_guest_that_starts_again_during_a_restart_has_no_excuse() {
        let killed = history(&[(10, Step::Killed(Node(1))), (10, Step::Killed(Guest))]);
        let found = traced(killed, "1+1 2+g 10-1 10-g 12+1 13+g", 1);
        assert_eq!(found, [Stopped, UntracedReset]);
    }

    #[test]
    fn a_guest_that_flaps_during_a_fault_has_no_excuse() {
        let found = traced(cut_off(&[Node(1), Guest]), "1+1 2+g 15-1 15-g 16+g 17-g", 1);
        assert_eq!(found, [Separated, UntracedReset]);
    }

    #[test]
    fn a_reset_without_its_four_events_is_untraced() {
        let found = traced(history(&[]), "1+1 2+2 3+3 4+4", 2);
        assert_eq!(found, [ResetByRealNodes, UntracedReset]);
    }
}
