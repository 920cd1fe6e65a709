//! The clients that use the store during the faults, and write down what they are told.

use std::path::Path;
use std::process::Output;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::sleep;
use std::time::{Duration, Instant};

use beamlink::eventstore::{Expected, Position, Reader, Selection, Store};
use beamlink::term::Term;
use beamlink::{Cookie, Node};
use futures_util::future::join_all;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use super::history::{Append, History, Outcome, SUBSCRIBER, Streams};
use crate::eventstore::commands::BEAMLINK;
use crate::eventstore::ground::events;
use crate::harness::{COOKIE, Network};

/// The time limit of a request. Some faults last longer, and some do not.
pub(super) const TIMEOUT: u64 = 6;
/// The stream `long` has this many events, so that an export takes several pages of 500.
pub(super) const LONG: usize = 520;

/// What all clients share. The last host of the network has no member.
pub(super) struct Clients<'a> {
    pub(super) network: &'a Network,
    pub(super) history: &'a History,
    /// The directory of `.env.cluster`, and of all files that commands write.
    pub(super) directory: &'a Path,
    pub(super) seed: u64,
    /// The longest pause between two commands of a client, in milliseconds.
    pub(super) pause: u64,
    pub(super) is_running: AtomicBool,
}

pub(super) fn said(output: &Output) -> String {
    let stderr = String::from_utf8_lossy(&output.stderr);
    format!("{}: {}", output.status, stderr.trim())
}

/// Returns whether a command has panicked, or was ended by a signal.
fn has_crashed(output: &Output) -> bool {
    output.status.code().is_none_or(|code| code > 100)
}

fn json_lines(output: &Output) -> impl Iterator<Item = Value> + '_ {
    let values = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
    values.map(Result::unwrap)
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

impl Clients<'_> {
    pub(super) fn member(&self, at: usize) -> String {
        format!("ex_esdb@{}", self.network.hosts[at].host())
    }

    /// Runs a command line on the host `at`, as a user would paste it.
    pub(super) fn run(&self, at: usize, line: &str) -> Output {
        let script = format!("beamlink() {{ \"$0\" \"$@\"; }}; {line}");
        // Lower the priority during the faults, because on a busy machine the clients would keep a
        // node from booting. The checks after the faults keep the usual priority, because `tail`
        // would otherwise not catch up there.
        let niceness = if self.is_running.load(Relaxed) {
            "10"
        } else {
            "0"
        };
        let mut shell = self.network.hosts[at].command("nice");
        shell.args(["-n", niceness, "sh", "-c", &script, BEAMLINK]);
        shell.env("BEAMLINK_ENV_FILE", ".env.cluster");
        shell.current_dir(self.directory).output().unwrap()
    }

    /// Runs `beamlink events` through the member `at`, on its host.
    fn events(&self, at: usize, words: &str) -> Output {
        self.events_within(TIMEOUT, at, words)
    }

    fn events_within(&self, seconds: u64, at: usize, words: &str) -> Output {
        let flags = format!("--node {} --timeout {seconds}", self.member(at));
        self.run(at, &format!("beamlink events {words} {flags}"))
    }

    fn random(&self, client: usize) -> StdRng {
        StdRng::seed_from_u64(self.seed * 100 + client as u64)
    }

    /// Returns the numbers of a client's operations, until the run ends.
    fn rounds(&self) -> impl Iterator<Item = usize> {
        (0..).take_while(|_| self.is_running.load(Relaxed))
    }

    /// Returns an append to one of three streams. Every third one expects a version.
    fn next_append(&self, ids: Vec<String>, random: &mut StdRng) -> Append {
        let stream = format!("s{}", random.random_range(0..3));
        let length = (random.random_ratio(1, 3)).then(|| self.history.length(&stream));
        Append {
            stream,
            ids,
            length,
        }
    }

    /// Appends, reads and exports through the member `at`.
    pub(super) fn commands(&self, at: usize) {
        let (client, mut random) = (format!("command{at}"), self.random(at));
        for round in self.rounds() {
            sleep(Duration::from_millis(random.random_range(0..self.pause)));
            let append = self.next_append(vec![format!("c{at}-{round}")], &mut random);
            let begin = Instant::now();
            let outcome = match random.random_range(0..12) {
                0 => self.export(TIMEOUT, at),
                1 | 2 => self.read(TIMEOUT, at, append.stream),
                _ => self.append(at, append),
            };
            self.history.add(&client, begin, outcome);
        }
    }

    /// Appends the stream `long`.
    pub(super) fn fill(&self) {
        let ids = Vec::from_iter((0..LONG).map(|number| format!("l{number}")));
        let line = |id| format!("{{\"type\": \"t\", \"data\": 1, \"id\": \"{id}\"}}\n");
        let lines = String::from_iter(ids.iter().map(line));
        std::fs::write(self.directory.join("long"), lines).unwrap();
        let (begin, node) = (Instant::now(), self.member(0));
        let output = self.run(
            0,
            &format!("beamlink events append long --node {node} <long"),
        );
        assert!(output.status.success(), "{}", said(&output));
        let append = Append {
            stream: "long".to_owned(),
            ids,
            length: Some(0),
        };
        (self.history).add("-", begin, Outcome::Acknowledged(append, LONG - 1));
    }

    /// Reads and exports through the member `at` of a whole store. Both must succeed, so they get
    /// enough time for a busy machine.
    pub(super) fn read_at_the_end(&self, at: usize) {
        let (begin, seconds) = (Instant::now(), 10 * TIMEOUT);
        let read = self.read(seconds, at, "s0".to_owned());
        for outcome in [read, self.export(seconds, at)] {
            assert!(matches!(outcome, Outcome::Read(..)), "{outcome:?}");
            self.history.add(&format!("command{at}"), begin, outcome);
        }
    }

    fn append(&self, at: usize, append: Append) -> Outcome {
        let expected = match append.length {
            None => "any".to_owned(),
            Some(0) => "none".to_owned(),
            Some(length) => (length - 1).to_string(),
        };
        let (stream, id) = (&append.stream, &append.ids[0]);
        let words = format!("append {stream} t 1 --id {id} --expect {expected} --json");
        let output = self.events(at, &words);
        let answer = json_lines(&output).next().unwrap_or_default();
        match (output.status.code(), answer["value"]["version"].as_u64()) {
            (Some(0), version) => Outcome::Acknowledged(append, version.unwrap() as usize),
            (Some(16), _) => Outcome::Unknown(append),
            _ if has_crashed(&output) => Outcome::Wrong(said(&output)),
            _ => Outcome::Refused(append, format!("{} {answer}", said(&output))),
        }
    }

    fn read(&self, seconds: u64, at: usize, stream: String) -> Outcome {
        let output = self.events_within(seconds, at, &format!("read {stream} --json"));
        if !output.status.success() {
            return Outcome::Note(format!("read: {}", said(&output)));
        }
        let ids = json_lines(&output).map(|event| text(&event["id"]));
        Outcome::Read(Some(stream.clone()), [(stream, ids.collect())].into())
    }

    fn export(&self, seconds: u64, at: usize) -> Outcome {
        let output = self.events_within(seconds, at, "export -");
        if !output.status.success() {
            return Outcome::Note(format!("export: {}", said(&output)));
        }
        let text = |term: &Term| String::from_utf8(term.as_binary().unwrap().to_vec()).unwrap();
        let (mut reader, mut streams) = (Reader::new(&*output.stdout).unwrap(), Streams::new());
        while let Some(record) = reader.next().unwrap() {
            let Term::Map(event) = &record.value else {
                return Outcome::Wrong(format!("the export has {record:?}"));
            };
            let ids = streams.entry(text(&record.key.stream)).or_default();
            ids.push(text(event.get_atom("event_id").unwrap()));
        }
        Outcome::Read(None, streams)
    }

    /// Follows all streams through the member `at`, and starts again whenever `tail` exits.
    pub(super) fn tail(&self, at: usize) {
        for _ in self.rounds() {
            self.tail_once(at);
            sleep(Duration::from_millis(500));
        }
    }

    /// Runs `tail` until its time is up, and returns whether it had printed all events by then.
    pub(super) fn tail_once(&self, at: usize) -> bool {
        let (client, begin) = (format!("tail{at}"), Instant::now());
        let words = format!("tail --from-start --position {client} --json");
        let output = self.events(at, &words);
        let events = json_lines(&output).filter_map(|event| {
            let version = event["version"].as_u64()? as usize;
            Some((text(&event["stream"]), version, text(&event["id"])))
        });
        (self.history).add(&client, begin, Outcome::Followed(events.collect()));
        let all = said(&output) + &String::from_utf8_lossy(&output.stdout);
        if all.contains("the store was reset") {
            (self.history).add(&client, begin, Outcome::Wrong(said(&output)));
        }
        output.status.success()
    }

    /// Returns the faults that the doctor finds from the host `at`.
    pub(super) fn doctor(&self, at: usize, flags: &str) -> Vec<Value> {
        let (begin, node) = (Instant::now(), self.member(at));
        let output = self.run(at, &format!("beamlink doctor {node} {flags} --json"));
        let report = json_lines(&output).next().unwrap_or_default();
        let mut faults = report["findings"].as_array().cloned().unwrap_or_default();
        let shown = faults
            .iter()
            .map(|it| format!("{}: {}", it["code"], it["seen"]));
        let shown = format!("{}: {}", output.status, Vec::from_iter(shown).join("; "));
        faults.retain(|it| it["severity"] == "fault");
        let outcome = match faults.iter().any(|it| !it["evidence"]["delete"].is_null()) {
            _ if report.is_null() => Outcome::Wrong(said(&output)),
            true => Outcome::Deletion(format!("the doctor would delete a replica: {shown}")),
            false => Outcome::Note(shown),
        };
        self.history.add(&format!("doctor{at}"), begin, outcome);
        faults
    }

    /// Asks the doctor through one member after the other.
    pub(super) fn doctors(&self) {
        for round in self.rounds() {
            self.doctor(round % (self.network.hosts.len() - 1), "--only exesdb");
            sleep(Duration::from_millis(2 * self.pause));
        }
    }

    /// Appends and reads by two `Store`s that stay open, and do not take turns with each other.
    /// A third one has a subscription.
    pub(super) fn open_stores(&self) {
        let clients = async {
            let builder = Node::builder("remsh_store@guest").cookie(Cookie::new(COOKIE));
            let builder = builder.peer(self.member(0).parse().unwrap()).hidden(true);
            let node = builder.start().await.unwrap();
            let clients = (0..3).map(async |client| {
                let store = Store::open(&node, "reg_gh").await.unwrap();
                let store = store.with_timeout(Duration::from_secs(TIMEOUT));
                match client {
                    2 => self.subscribe(&store).await,
                    _ => self.use_store(&store, client).await,
                }
            });
            join_all(clients).await;
            node.stop().await;
        };
        let host = self.network.hosts.last().unwrap();
        let run = || {
            let mut tokio = tokio::runtime::Builder::new_current_thread();
            tokio.enable_all().build().unwrap().block_on(clients);
        };
        host.inside_with_names(run).unwrap();
    }

    /// Follows all streams during the whole run. A `tail` may be between two of its runs when the
    /// leader changes.
    async fn subscribe(&self, store: &Store) {
        let mut subscription = store.subscribe(Selection::all(), Position::default());
        let (begin, mut events) = (Instant::now(), Vec::new());
        for _ in self.rounds() {
            let next = tokio::time::timeout(Duration::from_secs(TIMEOUT), subscription.next());
            if let Ok(Ok(event)) = next.await {
                events.push((event.stream, event.version as usize, event.id));
            }
        }
        assert!(events.len() > LONG, "the subscription has stopped");
        (self.history).add(SUBSCRIBER, begin, Outcome::Followed(events));
    }

    async fn use_store(&self, store: &Store, number: usize) {
        let (client, mut random) = (format!("store{number}"), self.random(10 + number));
        for round in self.rounds() {
            // Most pauses are so short that the client relies on its last confirmation.
            let pause = if round % 4 == 0 { 1500 } else { 50 };
            tokio::time::sleep(Duration::from_millis(random.random_range(0..pause))).await;
            let ids = (0..random.random_range(1..=2)).map(|at| format!("o{number}-{round}-{at}"));
            let append = self.next_append(ids.collect(), &mut random);
            let (stream, begin) = (append.stream.clone(), Instant::now());
            let outcome = if round % 20 == 1 {
                match store.read(&stream).all().await {
                    Ok(events) => {
                        let ids = events.into_iter().map(|event| event.id).collect();
                        Outcome::Read(Some(stream.clone()), [(stream, ids)].into())
                    }
                    Err(error) => Outcome::Note(format!("read: {error}")),
                }
            } else {
                let version = |length: usize| (length as u64).checked_sub(1).into();
                let expected = append.length.map_or(Expected::Any, version);
                let events = events(&append.ids.join(" "));
                match store.append(&stream, expected, events).await {
                    Ok(version) => Outcome::Acknowledged(append, version as usize),
                    Err(error) if error.may_be_stored() => Outcome::Unknown(append),
                    Err(error) => Outcome::Refused(append, error.to_string()),
                }
            };
            self.history.add(&client, begin, outcome);
        }
    }
}
