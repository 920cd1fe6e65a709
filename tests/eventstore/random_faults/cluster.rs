//! Causes the faults, lets the nodes say when the store is whole again, and follows the doctor's
//! remedies if it does not get there.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

use interop::{BeamNode, Beamlink, BeamlinkOptions, EventStore};
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use serde_json::Value;

use super::clients::{Clients, TIMEOUT, said};
use super::history::{Operation, Outcome, Streams};
use crate::eventstore::commands::BEAMLINK;
use crate::eventstore::ground::LIMIT;
use crate::eventstore::remedies::commands;
use crate::harness::lists;

/// ExESDB gets this long to repair a fault by itself.
const GRACE: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy)]
pub(super) enum Fault {
    Sigterm,
    Sigkill,
    Pause,
    Partition,
    /// The leadership moves to a follower, and the processes that serve clients there are killed.
    Crashes,
    /// No write is committed for longer than the clients wait, and then all of them are. This makes
    /// sure that each run has appends with an unknown outcome. Before that, some answers get lost.
    SlowLog,
    FullDisk,
    /// A restart, after which the member can only catch up from a snapshot.
    Snapshot,
}

pub(super) struct Cluster<'a> {
    clients: &'a Clients<'a>,
    store: EventStore,
    guest: Option<Beamlink>,
    /// When the last fault began.
    last_fault: Duration,
}

impl<'a> Cluster<'a> {
    pub(super) fn new(clients: &'a Clients<'a>, store: EventStore) -> Cluster<'a> {
        Cluster {
            clients,
            store,
            guest: None,
            last_fault: Duration::ZERO,
        }
    }

    fn count(&self) -> usize {
        self.clients.network.hosts.len() - 1
    }

    /// Evaluates an expression on a member, with the functions of the fixture.
    fn ask(&mut self, at: usize, expression: &str) -> String {
        self.store.members[at].value(&imported(expression))
    }

    fn wait(&mut self, at: usize, expression: &str) {
        self.store.members[at].wait_until(&imported(expression), "true", LIMIT);
    }

    /// Causes a fault, and takes its cause away again. Half of the faults hit the leader.
    pub(super) fn suffer(&mut self, fault: Fault, random: &mut StdRng) {
        let (count, hosts) = (self.count(), &self.clients.network.hosts);
        let leader = (0..count).find(|at| self.ask(*at, "leader?()") == "true");
        let follower = random.random_range(1..count);
        let hits_follower = random.random::<bool>() || matches!(fault, Fault::Crashes);
        let at = (leader.unwrap_or(0) + if hits_follower { follower } else { 0 }) % count;
        // The stand-in has no elections or ticks to wait for.
        let longest = if self.store.is_real() { 24_000 } else { 4000 };
        let outlasting = Duration::from_secs(TIMEOUT + 2);
        let time = match (
            fault,
            Duration::from_millis(random.random_range(0..longest)),
        ) {
            (Fault::Pause, time) if !self.store.is_real() => time / 4 + outlasting,
            (Fault::SlowLog, time) => time / 4 + outlasting,
            (_, time) => time,
        };
        let minority = (at..at + random.random_range(1..=count / 2)).map(|at| &hosts[at % count]);
        let note = format!("FAULT {fault:?} of node{at} for {time:.1?}; the leader is {leader:?}");
        self.clients.history.note(note);
        self.last_fault = self.clients.history.now();
        match fault {
            Fault::Sigterm | Fault::Sigkill | Fault::Snapshot => {
                let node = self.store.members.remove(at);
                match fault {
                    Fault::Sigkill => node.kill9(),
                    _ => node.terminate(LIMIT / 2),
                }
                match fault {
                    Fault::Snapshot => drop(self.ask(0, "force_snapshot()")),
                    _ => sleep(time / 6),
                }
                let node = self.store.boot(at, &hosts[at]).unwrap();
                self.store.members.insert(at, node);
            }
            Fault::Pause => {
                self.store.members[at].freeze();
                sleep(time);
                self.store.members[at].thaw();
            }
            Fault::Partition => {
                minority.clone().for_each(|host| host.set_apart(true));
                sleep(time);
                minority.for_each(|host| host.set_apart(false));
            }
            Fault::Crashes => {
                self.wait(at, "take_over()");
                self.wait(at, "kill_requests() > 0");
                self.ask(
                    at,
                    "Process.exit(worker(), :kill) and Process.exit(log(), :kill)",
                );
            }
            Fault::SlowLog => {
                self.lose_answers(leader.unwrap_or(0));
                (0..count).for_each(|at| drop(self.ask(at, ":sys.suspend(log())")));
                sleep(time);
                (0..count).for_each(|at| drop(self.ask(at, ":sys.resume(log())")));
            }
            Fault::FullDisk => self.fill_disk(at, GRACE / 2 + time),
        }
        self.clients.history.note("the fault is over".to_owned());
    }

    /// Lets the store commit appends whose requests have just been killed, so that the clients must
    /// find out what became of them.
    fn lose_answers(&mut self, leader: usize) {
        let members = (0..self.count()).map(|at| self.clients.member(at));
        let members = Vec::from_iter(members).join(" ");
        let logs = format!("for(node <- ~w({members})a, do: {{:ra_khepri_log_wal, node}})");
        for _ in 0..2 {
            let suspend = format!("Enum.each({logs}, &:sys.suspend/1); Process.sleep(2000)");
            let resume = format!("kill_requests(); Enum.each({logs}, &:sys.resume/1)");
            self.ask(leader, &format!("{suspend}; {resume}"));
            sleep(Duration::from_secs(1));
        }
    }

    /// Fills a disk until the doctor has named it, and then for `time` or until the store stops.
    /// ExESDB does not repair what that does to a replica, so the remedy is always followed.
    fn fill_disk(&mut self, at: usize, time: Duration) {
        let (begin, member) = (Instant::now(), self.clients.member(at));
        let is_it = |it: &Value| {
            it["code"] == "disk-full"
                && it["subject"]["node"] == member
                && it["evidence"]["replace"].is_string()
        };
        let mut named = None;
        while named.is_none() || begin.elapsed() < time && self.lacks()[at] != ":store" {
            assert!(begin.elapsed() < LIMIT, "the doctor does not name the disk");
            // ra makes a little room whenever it replaces its log.
            self.store.disks[at].fill();
            sleep(Duration::from_secs(2));
            let faults = || self.clients.doctor(at, "--only exesdb");
            named = named.or_else(|| faults().into_iter().find(is_it));
        }
        self.store.disks[at].free();
        self.run(named.unwrap()["evidence"]["replace"].as_str().unwrap());
    }

    /// Kills all members while they rejoin, and follows the rescue. One has deleted its replica,
    /// and all others but one have been removed, so none of the old replicas can lead afterwards.
    /// It adds the event `z` to the stream `last`.
    pub(super) fn lose_all_nodes(&mut self, random: &mut StdRng) {
        let (count, hosts) = (self.count(), &self.clients.network.hosts);
        let mut order = Vec::from_iter(0..count);
        order.shuffle(random);
        let empty = order[count - 1];
        self.last_fault = self.clients.history.now();
        (self.clients.history).note(format!("FAULT of all nodes, in the order {order:?}"));
        self.wait(empty, "take_over()");
        for &at in &order[..count - 2] {
            self.ask(at, ":khepri.stop(:reg_gh)");
            let gone = format!("{{:reg_gh, :{}}}", self.clients.member(at));
            let remove = format!(":ra.remove_member({{:reg_gh, node()}}, {gone})");
            self.wait(empty, &format!("elem({remove}, 0) == :ok"));
        }
        // The remaining follower dies before it has noted on its disk that this event is committed.
        let append = r#"{:ok, _} = append("last", "z")"#;
        let delete = ":ra.force_delete_server(:khepri, {:reg_gh, node()})";
        self.ask(empty, &format!("{append}; {delete}"));
        self.store.members.drain(..).for_each(BeamNode::kill9);
        let boot = |at: usize| (at, self.store.boot(at, &hosts[at]).unwrap());
        let booted = BTreeMap::from_iter(order.into_iter().map(boot));
        self.store.members.extend(booted.into_values());
        self.recover();
        let is_compared = |operation: &Operation| {
            operation
                .to_string()
                .contains("REMEDY beamlink events compare")
        };
        let operations = self.clients.history.operations();
        assert!(operations.iter().any(is_compared), "there was no rescue");
    }

    fn lacks(&mut self) -> Vec<String> {
        let count = self.count();
        Vec::from_iter((0..count).map(|at| self.ask(at, &format!("lack({count})"))))
    }

    /// Returns what ra says on each member, and the last errors there.
    fn states(&mut self) -> String {
        let states = (0..self.count()).map(|at| format!("\nnode{at}: {}", self.ask(at, "state()")));
        states.collect()
    }

    /// Waits until the store is whole, and checks what the guest and the doctor do then.
    pub(super) fn recover(&mut self) {
        let begin = Instant::now();
        loop {
            let lacks = self.lacks();
            if lacks.iter().all(|lack| lack == ":none") {
                break;
            }
            assert!(
                begin.elapsed() < 3 * LIMIT,
                "the members lack {lacks:?}: {}",
                self.states()
            );
            if begin.elapsed() > GRACE || lacks.iter().any(|lack| lack == ":store") {
                let faults = self.clients.doctor(0, "--only exesdb");
                // A fault can interrupt a node that joins. The others then lack it as a member.
                let deletes = faults.iter().any(|it| !it["evidence"]["delete"].is_null());
                let is_outside = deletes && self.lacks().iter().any(|lack| lack == ":members");
                let is_finished = faults.iter().all(|fault| self.follow(fault));
                if is_outside {
                    let outside = Outcome::Outside(self.last_fault);
                    self.clients.history.add("-", begin, outside);
                }
                if !is_finished {
                    self.finish_rescue();
                    return self.recover();
                }
            }
            sleep(Duration::from_millis(500));
        }
        self.clients.history.note("the store is whole".to_owned());
        self.check_guests();
        self.check_doctor("--only exesdb");
    }

    /// Runs the commands of a remedy as they are printed. Returns whether none has failed.
    fn follow(&mut self, fault: &Value) -> bool {
        commands(fault).into_iter().all(|command| self.run(command))
    }

    /// Follows the doctor until it finds no fault. The store can be whole before the import.
    fn finish_rescue(&mut self) {
        eprintln!("a join of the rescue has timed out");
        let begin = Instant::now();
        while let Some(first) = self.clients.doctor(0, "--only exesdb").first() {
            assert!(begin.elapsed() < 4 * LIMIT, "{first:#}{}", self.states());
            self.follow(first);
            sleep(Duration::from_secs(2));
        }
    }

    /// Returns whether the command has succeeded. Only a join may time out: ExESDB can join the
    /// kept node with a replica that is then deleted, and the next plan must repair that.
    fn run(&mut self, command: &str) -> bool {
        let output = self.clients.run(self.count(), command);
        (self.clients.history).note(format!("REMEDY {command}: {}", output.status));
        let may_time_out = command.contains("khepri_cluster.join") && !command.contains("delete");
        assert!(
            output.status.success() || may_time_out && output.status.code() == Some(16),
            "{}{}",
            said(&output),
            self.states()
        );
        output.status.success()
    }

    /// Checks that the guest of the last fault is listed, and replaces it by a new one.
    fn check_guests(&mut self) {
        if let Some(old) = self.guest.take() {
            self.wait_for_guest("the old guest");
            old.terminate();
            for at in 0..self.count() {
                self.wait(at, &format!("length(Node.list()) < {}", self.count()));
            }
        }
        let file = self.clients.directory.join(".env.cluster");
        let options = BeamlinkOptions::new(BEAMLINK)
            .on(&self.clients.network.hosts[self.count()])
            .env("HOME", "/nonexistent")
            .env("BEAMLINK_NAME", &self.clients.network.guest(self.count()))
            .args(&["--env-file", file.to_str().unwrap()]);
        self.guest = Some(Beamlink::start(options));
        self.wait_for_guest("a new guest");
    }

    fn wait_for_guest(&mut self, which: &str) {
        let (begin, guest) = (Instant::now(), self.clients.network.guest(self.count()));
        for member in &mut self.store.members {
            lists(member, &guest, LIMIT);
        }
        let note = format!("{which} is listed after {:.2?}", begin.elapsed());
        self.clients.history.note(note);
    }

    /// Follows the doctor until it finds no fault. ExESDB does not repair Swarm, so the nodes must
    /// confirm such a finding. On a loaded machine, an answer can be late for one run, but not for
    /// each.
    fn check_doctor(&mut self, flags: &str) {
        let mut doubted = 0;
        for round in 0..8 {
            let faults = self.clients.doctor(round % self.count(), flags);
            if faults.is_empty() {
                return;
            }
            let is_stuck = (0..self.count()).any(|at| self.ask(at, "swarm_stuck?()") == "true");
            match is_stuck && faults.iter().all(|it| it["code"] == "swarm-stuck") {
                true => assert!(faults.iter().all(|fault| self.follow(fault))),
                false => doubted += 1,
            }
            assert!(doubted < 3, "the store is whole, but: {faults:#?}");
        }
        panic!("the doctor's remedies do not repair Swarm");
    }

    /// Checks the guest and the doctor once more, when no node counts as starting any more.
    pub(super) fn settle(&mut self) {
        for at in 0..self.count() {
            self.wait(at, "elem(:erlang.statistics(:wall_clock), 0) > 31_000");
        }
        self.check_guests();
        self.check_doctor("");
    }

    /// Returns the events, once all replicas have the same ones.
    pub(super) fn stored(&mut self) -> Streams {
        let begin = Instant::now();
        let events = loop {
            let mut all = Vec::from_iter((0..self.count()).map(|at| self.ask(at, "events()")));
            all.dedup();
            if all.len() == 1 {
                break all.remove(0);
            }
            assert!(
                begin.elapsed() < LIMIT,
                "the replicas differ: {}",
                self.states()
            );
            sleep(Duration::from_secs(1));
        };
        let mut streams = Streams::new();
        for event in Vec::from_iter(events.trim_matches('"').split_whitespace()).chunks(3) {
            let ids: &mut Vec<_> = streams.entry(event[0].to_owned()).or_default();
            assert_eq!(event[1].parse(), Ok(ids.len()), "a gap before {event:?}");
            ids.push(event[2].to_owned());
        }
        streams
    }
}

fn imported(expression: &str) -> String {
    let modules = ["Fixture.EventStore", "Fixture.EventStore.Witness"];
    let imports = modules.map(|module| format!("import {module}, warn: false; "));
    imports.concat() + expression
}
