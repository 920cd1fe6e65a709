//! A store of three members, and a hidden node that has opened it.

use std::time::{Duration, Instant};

use beamlink::epmd::EpmdMode;
use beamlink::eventstore::{AppendError, Expected, NewEvent, Store};
use beamlink::{Cookie, Node};
use interop::{Epmd, EventStore, Missing};

pub(crate) const COOKIE: &str = "events";
/// Ten times and more what a step takes.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);

pub(crate) struct Ground {
    pub(crate) store: Store,
    pub(crate) node: Node,
    pub(crate) tokio: tokio::runtime::Runtime,
    pub(crate) cluster: EventStore,
    pub(crate) epmd: Epmd,
}

impl Ground {
    fn new() -> Result<Ground, Missing> {
        let epmd = Epmd::start(interop::tcp(), None)?;
        let cluster = EventStore::start(COOKIE, epmd.port())?;
        let tokio = tokio::runtime::Runtime::new().unwrap();
        let (node, store) = tokio.block_on(open("rust", epmd.port(), cluster.members[0].name()));
        Ok(Ground {
            store,
            node,
            tokio,
            cluster,
            epmd,
        })
    }

    #[track_caller]
    pub(crate) fn run<T>(&self, future: impl Future<Output = T>) -> T {
        let limited = async { tokio::time::timeout(2 * LIMIT, future).await };
        self.tokio.block_on(limited).expect("it ends in time")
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
pub(crate) fn on_ground(name: &str, checks: &[fn(&mut Ground)]) {
    match Ground::new() {
        Ok(mut ground) => checks.iter().for_each(|check| check(&mut ground)),
        Err(missing) => interop::skip(name, &missing),
    }
}
