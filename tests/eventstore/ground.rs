//! A store of three members, and a hidden node that has opened it.

use std::time::{Duration, Instant};

use beamlink::epmd::EpmdMode;
use beamlink::eventstore::{AppendError, Expected, NewEvent, Store};
use beamlink::{Cookie, Node};
use interop::{EventStore, Missing, Otp};

use crate::harness::{Loopback, extends};

pub(crate) const COOKIE: &str = "events";
/// Ten times and more what a step takes.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);

pub(crate) struct OpenStore {
    pub(crate) store: Store,
    pub(crate) node: Node,
    pub(crate) cluster: EventStore,
    pub(crate) host: Loopback,
}
extends!(OpenStore, host: Loopback);

impl OpenStore {
    fn new() -> Result<OpenStore, Missing> {
        let host = Loopback::new(&Otp::chosen()?, COOKIE, 2 * LIMIT)?;
        let cluster = EventStore::start(COOKIE, host.epmd.port())?;
        interop::used(if cluster.is_real() {
            "the real ExESDB"
        } else {
            "our stand-in for ExESDB"
        });
        let (node, store) = host.run(open("rust", host.epmd.port(), cluster.members[0].name()));
        Ok(OpenStore {
            store,
            node,
            cluster,
            host,
        })
    }

    /// Evaluates an expression on a member, with the functions of `Fixture.EventStore`.
    #[track_caller]
    pub(crate) fn ask(&mut self, member: usize, expression: &str) -> String {
        self.cluster.members[member].value(&imported(expression))
    }

    /// Waits until an expression is true on a member.
    #[track_caller]
    pub(crate) fn wait(&mut self, member: usize, expression: &str) {
        self.cluster.members[member].wait_until(&imported(expression), "true", LIMIT);
    }

    /// Returns the index of the leader, once it has a worker.
    pub(crate) fn leader(&mut self) -> usize {
        let mut members = (0..self.cluster.members.len()).cycle();
        eventually(|| {
            members
                .next()
                .filter(|at| self.ask(*at, "leader?() and worker() != nil") == "true")
        })
    }

    /// Appends events with these ids.
    pub(crate) fn append(
        &self,
        stream: &str,
        expected: Expected,
        ids: &str,
    ) -> Result<u64, AppendError> {
        self.run(self.store.append(stream, expected, events(ids)))
    }

    /// Returns the ids in a stream, as Elixir code reads them.
    pub(crate) fn ids(&mut self, stream: &str) -> String {
        let leader = self.leader();
        let ids = format!("Enum.map_join(read({stream:?}), \" \", & &1.event_id)");
        self.ask(leader, &ids).trim_matches('"').to_owned()
    }
}

fn imported(expression: &str) -> String {
    format!("import Fixture.EventStore, warn: false; {expression}")
}

/// Starts a hidden node that is given one peer.
pub(crate) async fn start(name: &str, epmd_port: u16, peer: &str) -> Node {
    let builder = Node::builder(&format!("remsh_{name}@localhost"))
        .cookie(Cookie::new(COOKIE))
        .epmd(EpmdMode::External)
        .epmd_port(epmd_port)
        .dist_address([127, 0, 0, 1].into())
        .peer(peer.parse().unwrap())
        .hidden(true);
    builder.start().await.unwrap()
}

/// Starts such a node, and opens the store.
pub(crate) async fn open(name: &str, epmd_port: u16, peer: &str) -> (Node, Store) {
    let node = start(name, epmd_port, peer).await;
    // The store has to wait for the connection, although the node is named as visitors are.
    let store = Store::open(&node, "reg_gh").await.unwrap();
    (node, store.with_timeout(LIMIT))
}

/// Returns an event for each word, which is its id and its type.
pub(crate) fn events(ids: &str) -> Vec<NewEvent> {
    let events = ids.split_whitespace().map(|id| {
        let mut event = NewEvent::new(id, &1).unwrap();
        id.clone_into(&mut event.id);
        event
    });
    events.collect()
}

#[track_caller]
pub(crate) fn eventually<T>(mut value: impl FnMut() -> Option<T>) -> T {
    let begin = Instant::now();
    loop {
        if let Some(value) = value() {
            return value;
        }
        assert!(begin.elapsed() < 3 * LIMIT, "it did not happen");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Runs the checks on one cluster, or reports that the test is skipped.
pub(crate) fn on_ground(checks: &[fn(&mut OpenStore)]) {
    match OpenStore::new() {
        Ok(mut ground) => checks.iter().for_each(|check| check(&mut ground)),
        Err(missing) => missing.skip(),
    }
}
