//! Measures a cluster after its steps: which nodes list each other, how long calls take, and what the nodes have logged.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::cause::{Event, Record};
use super::ground::Ground;
use super::{Figure, HEALED, Incident, Outcome, Who};
use crate::beam::BeamNode;
use crate::skip::broken;

/// A guest may cause one nodeup and one nodedown within this time, in ms: ten seconds, less the time that the news takes to arrive.
const WINDOW: u64 = 9_900;
/// The time limit of a question of the probe (`Fixture.Probe`), in µs.
pub(super) const HANG: u64 = 10_000_000;
/// How often a node asks each question. The median counts.
const ROUNDS: usize = 5;
/// Separates the entries of an answer.
const MARK: &str = "|~|";

impl Ground<'_> {
    /// Waits until all running nodes list each other.
    pub(super) fn whole(&mut self, name: &'static str) {
        let begin = Instant::now();
        let here = |who: Who| !self.away.contains(&who);
        let mut present: Vec<(Option<usize>, String, bool)> = Vec::new();
        for (at, peer) in self.peers.iter().enumerate() {
            let is_here = self.nodes[at].is_some() && here(Who::Node(at)) && !peer.stranger;
            if is_here {
                present.push((Some(at), self.scenario.name_of(peer), peer.hidden));
            }
        }
        for (number, who) in Who::guests().enumerate() {
            if self.is_here(number) && here(who) {
                present.push((None, self.scenario.guest(number), false));
            }
        }
        for (at, own, own_hidden) in &present {
            let Some(node) = at.and_then(|at| self.nodes[at].as_mut()) else {
                continue;
            };
            let listed = |hidden: bool| {
                let others = present.iter().filter(|(_, name, _)| name != own);
                // Expect another node in `Node.list(:hidden)` if either node is hidden, because a
                // hidden node lists all others as hidden.
                let others =
                    others.filter(|(_, _, is_hidden)| (*is_hidden || *own_hidden) == hidden);
                let mut names: Vec<String> =
                    others.map(|(_, name, _)| format!("{name:?}")).collect();
                names.sort();
                names.join(", ")
            };
            let expected = format!("{{[{}], [{}]}}", listed(false), listed(true));
            node.wait_until(
                "known = fn nodes -> nodes |> Enum.map(&to_string/1) |> Enum.reject(&(&1 =~ ~r/stranger@|^remsh/)) |> Enum.sort() end; \
                 {known.(Node.list()), known.(Node.list(:hidden))}",
                &expected,
                HEALED,
            );
        }
        self.outcome.whole.push((name, begin.elapsed()));
    }

    /// Asks only one node, and only once. If a question hangs, the fault may be over before a second one is asked.
    pub(super) fn asked_meanwhile(&mut self, name: &'static str) {
        let spared = self.spared();
        let here = |at: usize| !self.away.contains(&Who::Node(at)) && !self.peers[at].stranger;
        let mut nodes = self.nodes.iter_mut().enumerate();
        let node = nodes.find_map(|(at, node)| node.as_mut().filter(|_| here(at)));
        let told = node.map(|node| probe(node, 1, &spared)).unwrap_or_default();
        let each = told.iter().filter(|(what, _)| *what != "together");
        let longest = each.map(|(_, micros)| *micros).max().unwrap_or(0);
        let longest = Duration::from_micros(longest);
        self.outcome.meanwhile.push((name, longest));
    }

    /// Counts how often real nodes have lost the guest. The limit is zero.
    pub(super) fn kept(&mut self) {
        if !self.is_here(0) {
            return;
        }
        let members = self.nodes.iter_mut().zip(&self.peers);
        let members = members.filter(|(_, peer)| !peer.stranger);
        let nodes = members.filter_map(|(node, _)| node.as_mut());
        let events = nodes.flat_map(events);
        let lost = events.filter(|it| is_of_guest(it) && !it.is_up).count();
        self.outcome.figures.push(Figure {
            what: "losses of the guest".to_owned(),
            shown: lost.to_string(),
            beyond: lost > 0,
        });
    }

    /// Adds the counts and the log of a node to the outcome.
    pub(super) fn collect(&mut self, at: usize, node: &mut BeamNode) {
        if self.peers[at].stranger {
            let lines = node.value("length(Fixture.Log.entries())");
            self.outcome.by_strangers += lines.parse::<usize>().unwrap_or(0);
            return;
        }
        let own = node.name().to_owned();
        let resets = node.ask("elem(Fixture.ExESDB.Store.state(), 1)");
        let Some(resets) = resets.ok().and_then(|resets| resets.parse().ok()) else {
            let text = format!("the store of {own} did not answer, so it counts as reset");
            self.outcome.incidents.push((Incident::UntracedReset, text));
            return;
        };
        let events = events(node);
        let of_guests: Vec<&Event> = events.iter().filter(|it| is_of_guest(it)).collect();
        let flaps = flaps(&of_guests);
        if flaps > self.outcome.flaps {
            let described = of_guests.iter().map(|event| self.history.describe(event));
            self.outcome.flaps = flaps;
            self.outcome.flapping = format!("{own} {}", Vec::from_iter(described).join(", "));
        }
        self.history.record(Record {
            node: own,
            events,
            resets,
        });
        let blamed = entries(
            node,
            "for {by, what, nodes} <- Fixture.Partitions.told(), Enum.any?([by, hd(nodes)], &(to_string(&1) =~ ~r/^zz_maint/)), \
             do: \"#{by}: #{what} #{Enum.join(nodes, \" \")}\"",
        );
        self.outcome.blamed.extend(blamed);
        for line in entries(node, "Fixture.Log.entries()") {
            // Pass `global`'s warnings about disconnected nodes to the history instead of the
            // compared log, because the lost connections are already counted from the events above.
            if line.contains("prevent overlapping partitions") {
                self.history.logged(&line);
                continue;
            }
            // Skip lines about the probe, because its unanswered questions already show in its
            // times. If the scenario makes nodes lose each other at random, also skip lines about
            // failed connection attempts, because their number is random too.
            if line.contains("Fixture.Probe")
                || self.scenario.losses_are_random && is_about_link(&line)
            {
                continue;
            }
            if is_about_guest(&line) {
                self.outcome.about_guest += 1;
            } else {
                self.outcome.log.push(line);
            }
        }
        // Check that the stand-in for Swarm's tracker is not stuck: if it is, this call fails the
        // run. The tracker can get stuck because it waits for a new node's answer without a time
        // limit.
        node.value("{_, _} = Fixture.ExESDB.Tracker.ring()");
    }

    /// Returns the questions that the probe leaves out.
    fn spared(&self) -> String {
        let pg = if self.is_mixed() {
            "pg_join_leave "
        } else {
            ""
        };
        pg.to_owned() + self.scenario.spared.unwrap_or("")
    }

    /// Runs the probe on all nodes. If it is called several times, the best time of each question counts.
    pub(super) fn asks(&mut self) {
        let spared = self.spared();
        let mut worst: BTreeMap<String, u64> = BTreeMap::new();
        for (node, peer) in self.nodes.iter_mut().zip(&self.peers) {
            let member = node.as_mut().filter(|_| !peer.stranger);
            for (what, micros) in member
                .map(|node| probe(node, ROUNDS, &spared))
                .into_iter()
                .flatten()
            {
                let known = worst.entry(what).or_default();
                *known = micros.max(*known);
            }
        }
        for (what, micros) in worst {
            let best = self.outcome.probe.entry(what).or_insert(micros);
            *best = micros.min(*best);
        }
    }

    /// Collects the results of all nodes, even if the run was given up, and ends the run.
    pub(super) fn finish(mut self) -> Outcome {
        for at in 0..self.nodes.len() {
            if let Some(mut node) = self.nodes[at].take() {
                // Resume the node so that it can answer, because the run may have been given up
                // while the node was frozen.
                node.thaw();
                self.attempt(|ground| ground.collect(at, &mut node));
                self.nodes[at] = Some(node);
            }
        }
        for number in 0..self.guests.len() {
            self.note_end(number);
        }
        self.outcome.incidents.extend(self.history.incidents());
        std::mem::take(&mut self.outcome)
    }
}

/// Returns the nodeups and nodedowns that a node has seen.
fn events(node: &mut BeamNode) -> Vec<Event> {
    let lines = entries(node, "Fixture.Probe.History.events()");
    let parse = |line: &String| Event::parse(line).unwrap_or_else(|| broken("an event", line));
    lines.iter().map(parse).collect()
}

/// Returns whether a visible guest came or went. A guest that waits as a hidden node harms nobody.
fn is_of_guest(event: &Event) -> bool {
    event.is_visible && event.node.starts_with("zz_maint")
}

/// Evaluates an Elixir expression that returns a list of strings.
fn entries(node: &mut BeamNode, list: &str) -> Vec<String> {
    let joined = node.value(&format!("Enum.join(({list}), \"{MARK}\")"));
    let joined = joined.trim_matches('"');
    let entries = joined.split(MARK).filter(|entry| !entry.is_empty());
    entries.map(str::to_owned).collect()
}

/// Returns whether the line is about the guest, and one that OTP logs about any node that is silent (`dist_util:con_loop/2`) or
/// refused (`dist_util`, `net_kernel`), or libcluster about any node that it cannot connect to.
fn is_about_guest(line: &str) -> bool {
    let said = [
        "not responding",
        "onnection attempt",
        "unable to connect",
        "ookie",
        "Can not start",
    ];
    names_guest(line) && said.iter().any(|said| line.contains(said))
}

/// Returns whether libcluster or `global` reports that it cannot reach a real node.
fn is_about_link(line: &str) -> bool {
    let said = ["unable to connect to", "failed to connect to"];
    !names_guest(line) && said.iter().any(|said| line.contains(said))
}

/// Returns whether the line names the guest, or the hidden node by which it asks before it becomes visible.
fn names_guest(line: &str) -> bool {
    line.contains("zz_maint") || line.contains("remsh")
}

/// Returns the most nodeups, or nodedowns, of one guest within [`WINDOW`].
fn flaps(events: &[&Event]) -> usize {
    let mut times: BTreeMap<(bool, &str), Vec<u64>> = BTreeMap::new();
    for event in events {
        let key = (event.is_up, event.node.as_str());
        times.entry(key).or_default().push(event.at);
    }
    let within = |times: &Vec<u64>| {
        let counts = times.iter().map(|from| {
            let window = times
                .iter()
                .filter(|at| **at >= *from && at.abs_diff(*from) < WINDOW);
            window.count()
        });
        counts.max().unwrap_or(0)
    };
    times.values().map(within).max().unwrap_or(0)
}

/// Runs the probe on a node, and returns the time of each question in µs.
fn probe(node: &mut BeamNode, rounds: usize, spared: &str) -> BTreeMap<String, u64> {
    let figures = node.value(&format!(
        "Fixture.Probe.all({rounds}, ~w({spared})a) |> Enum.map_join(\" \", fn {{k, v}} -> \"#{{k}}=#{{v}}\" end)"
    ));
    let figures = figures.trim_matches('"').split(' ').map(|figure| {
        let (name, micros) = figure.split_once('=').unwrap_or((figure, ""));
        // A question that got no answer has no number, so count it with the time limit, `HANG`.
        (name.to_owned(), micros.parse().unwrap_or(HANG))
    });
    figures.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comings_and_goings_are_counted_apart_and_within_a_window() {
        let flaps = |lines: &[&str]| {
            let parse = |line| Event::parse(&format!("{line} visible nil")).unwrap();
            let events: Vec<Event> = lines.iter().map(parse).collect();
            flaps(&Vec::from_iter(&events))
        };
        let far = [
            "0 nodeup zz",
            "150 nodedown zz",
            "11000 nodeup zz",
            "11100 nodedown zz",
        ];
        assert_eq!(flaps(&far), 1);
        let near = [
            "0 nodeup zz",
            "150 nodedown zz",
            "8000 nodeup zz",
            "8001 nodeup other",
        ];
        assert_eq!(flaps(&near), 2);
        assert_eq!(flaps(&[]), 0);
    }

    #[test]
    fn a_link_is_one_between_real_nodes() {
        let of =
            |node: &str| format!("[warning] [libcluster:fixture] unable to connect to :{node}");
        assert!(is_about_link(&of("ex_esdb@node3")));
        assert!(!is_about_link(&of("zz_maint_beamlink@rust0")));
        assert!(is_about_guest(&of("zz_maint_beamlink@rust0")));
        assert!(is_about_guest(&of("remsh16@rust0")));
        assert!(!is_about_link(&of("remsh16@rust0")));
        assert!(!is_about_guest(&of("ex_esdb@node3")));
    }
}
