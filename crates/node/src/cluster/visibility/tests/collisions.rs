//! The hidden node before a peer that answers `nok`, because its own dial does not get through.

use std::sync::atomic::Ordering;

use beamlink_wire::HIDDEN_NODE_NUMBERS;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use super::{COOKIE, Ground, LIMIT, runtime};
use crate::NodeName;
use crate::runtime::{PeerAddress, Runtime};

impl Ground {
    /// Starts a peer whose name sorts after that of each hidden node.
    async fn shop() -> Ground {
        Ground::named("shop@localhost", COOKIE, 1).await
    }

    fn hidden_name(&self) -> NodeName {
        let hidden = self.visibility.hidden_node.borrow().clone().unwrap();
        hidden.runtime().name().clone()
    }

    fn other_names(&self) -> Vec<NodeName> {
        let name = |number| format!("remsh{number}@localhost").parse().unwrap();
        let names = HIDDEN_NODE_NUMBERS.map(name);
        names.filter(|name| *name != self.hidden_name()).collect()
    }

    /// Lets the peer dial `name` at a port that never answers, until the result is dropped.
    async fn hang_in_dial(&self, name: NodeName) -> TcpStream {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = PeerAddress::Port(listener.local_addr().unwrap().port());
        let beam = self.beam.clone();
        tokio::spawn(async move { beam.dial(&name, port).await });
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.read_u8().await.unwrap();
        stream
    }

    /// Connects the hidden node of another guest to the peer.
    async fn connect_other_guest(&self, name: &NodeName) -> Runtime {
        let other = runtime(name.as_str(), COOKIE);
        other.dial(self.beam.name(), self.at).await.unwrap();
        while !self.beam.is_connected(name) {
            tokio::task::yield_now().await;
        }
        other
    }
}

/// Of the other 15 names, the peer is dialling some, other guests are connected under some, and
/// exactly one is free.
#[tokio::test]
async fn the_peer_is_asked_under_the_only_free_name_and_no_other_guest_is_disconnected() {
    for (free, dialled) in [(0, 0), (14, 0), (3, 7), (11, 14)] {
        let ground = Ground::shop().await;
        let mut names = ground.other_names();
        let free = names.remove(free);
        let mut dials = vec![ground.hang_in_dial(ground.hidden_name()).await];
        for name in names.drain(..dialled) {
            dials.push(ground.hang_in_dial(name).await);
        }
        let mut guests = Vec::new();
        for name in &names {
            guests.push(ground.connect_other_guest(name).await);
        }
        ground.expect_admission().await;
        assert_eq!(*ground.answers.caller.lock().unwrap(), free.as_str());
        for guest in guests {
            assert!(guest.is_connected(ground.beam.name()), "{}", guest.name());
        }
    }
}

#[tokio::test]
async fn the_dial_fails_with_nok_if_no_name_is_free() {
    let ground = Ground::shop().await;
    let _dial = ground.hang_in_dial(ground.hidden_name()).await;
    let mut guests = Vec::new();
    for name in ground.other_names() {
        guests.push(ground.connect_other_guest(&name).await);
    }
    assert!(ground.permit().await.unwrap_err().is_nok());
    assert!(!ground.visibility.state.borrow().is_decided());
    assert_eq!(ground.beam.peers().len(), guests.len());
}

#[tokio::test]
async fn a_guest_that_asks_under_another_name_waits_for_its_turn() {
    let ground = Ground::shop().await;
    let _dial = ground.hang_in_dial(ground.hidden_name()).await;
    ground.answers.is_taken.store(true, Ordering::SeqCst);
    let is_waiting = ground.visibility.wait_for(|state| state.has_answer());
    tokio::select! {
        result = ground.permit() => panic!("{result:?}"),
        waited = timeout(LIMIT, is_waiting) => waited.unwrap(),
    }
    assert!(!ground.visibility.state.borrow().is_decided());
}
