//! Remembers the peers that keep this node out by answering its dials with `nok`.
//!
//! A peer answers `nok` while it is dialling this node itself (docs/PROTOCOL.md, 2.2). Its dial
//! usually arrives a moment later. If a firewall drops that dial, each of our heartbeats causes
//! another one, so the gossip strategy sends fewer.

use std::collections::HashMap;
use std::sync::MutexGuard;
use std::time::Duration;

use crate::NodeName;
use crate::lock::Lock;
use crate::runtime::Runtime;

/// How long a `nok` counts if nothing else is learnt of its peer. That is the longest pause between
/// two dials of a peer that keeps answering `nok`.
const REMEMBERED: Duration = Duration::from_secs(60);

/// The time of the last `nok` of each peer whose own dial has not arrived since.
#[derive(Debug, Default)]
pub(in crate::runtime) struct Noks(HashMap<NodeName, Duration>);

impl Noks {
    /// Records a `nok` of `peer`, and removes those that no longer count.
    fn note(&mut self, now: Duration, peer: &NodeName) {
        self.0.retain(|_, at| now < *at + REMEMBERED);
        self.0.insert(peer.clone(), now);
    }

    fn forget(&mut self, peer: &NodeName) {
        self.0.remove(peer);
    }

    fn has_recent(&self, now: Duration) -> bool {
        self.0.values().any(|at| now < *at + REMEMBERED)
    }
}

impl Runtime {
    /// Returns whether a peer has recently answered `nok`, and its own dial has not arrived.
    pub(crate) fn is_kept_out(&self) -> bool {
        self.noks().has_recent(self.uptime())
    }

    /// Records that `peer` has answered our dial with `nok`, unless its own dial was faster.
    pub(super) fn note_nok(&self, peer: &NodeName) {
        // Lock before the check, so that a connection which comes up now removes the new entry.
        let mut noks = self.noks();
        if !self.is_connected(peer) {
            noks.note(self.uptime(), peer);
        }
    }

    /// Forgets the `nok` of `peer`, which has reached this node or has failed in another way.
    pub(super) fn forget_nok(&self, peer: &NodeName) {
        self.noks().forget(peer);
    }

    fn noks(&self) -> MutexGuard<'_, Noks> {
        self.0.noks.lock().unpoisoned()
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;
    use crate::Cookie;
    use crate::runtime::{Listener, PeerAddress, RuntimeSettings};

    fn start(name: &str, cookie: &str) -> Runtime {
        let (runtime, _events) = Runtime::start(RuntimeSettings {
            name: name.parse().unwrap(),
            cookie: Cookie::new(cookie),
            creation: 7,
            hidden: false,
            net_ticktime: Duration::from_secs(60),
            setup_time: Duration::from_secs(60),
        });
        runtime
    }

    /// Makes `guest` dial `peer`, which answers with the handshake's `status`.
    async fn dial_with_status(guest: &Runtime, peer: &NodeName, status: &str) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = PeerAddress::Port(listener.local_addr().unwrap().port());
        let answer = async {
            let (mut socket, _) = listener.accept().await.unwrap();
            socket.read_u16().await.unwrap();
            let length = 1 + u8::try_from(status.len()).unwrap();
            let message = [&[0, length, b's'], status.as_bytes()].concat();
            socket.write_all(&message).await.unwrap();
            socket
        };
        let (dialled, _socket) = tokio::join!(guest.dial(peer, address), answer);
        assert_eq!(dialled.unwrap_err().is_nok(), status == "nok");
    }

    #[tokio::test]
    async fn a_peer_keeps_the_node_out_until_its_dial_arrives_or_it_fails_in_another_way() {
        let (guest, shop) = (
            start("ingest@127.0.0.1", "c"),
            start("shop@127.0.0.1", "other"),
        );
        let listener = Listener::bind(Some([127, 0, 0, 1].into()), 0).unwrap();
        let address = PeerAddress::Port(listener.port());
        let (_alive, ended) = tokio::sync::watch::channel(());
        listener.serve(guest.clone(), ended);
        for ending in ["refusal", "failed look-up", "wrong cookie", "connection"] {
            dial_with_status(&guest, shop.name(), "nok").await;
            assert!(guest.is_kept_out());
            match ending {
                "refusal" => dial_with_status(&guest, shop.name(), "not_allowed").await,
                "failed look-up" => drop(guest.look_up(shop.name(), PeerAddress::Unknown).await),
                "wrong cookie" => assert!(shop.dial(guest.name(), address).await.is_err()),
                _ => {
                    shop.set_cookie(guest.cookie());
                    shop.dial(guest.name(), address).await.unwrap();
                }
            }
            assert!(!guest.is_kept_out(), "{ending}");
        }
    }

    proptest! {
        /// Each step is a pause in seconds, a peer, and whether that answers `nok` or is forgotten.
        #[test]
        fn only_a_nok_of_the_last_minute_counts_and_only_until_its_peer_is_forgotten(
            steps in vec((0u64..70, 0u8..4, any::<bool>()), 1..30),
        ) {
            let (mut noks, mut now, mut history) = (Noks::default(), 0, Vec::new());
            for (pause, number, is_nok) in steps {
                now += pause;
                let peer = NodeName::new(&format!("shop@node{number}")).unwrap();
                match is_nok {
                    true => noks.note(Duration::from_secs(now), &peer),
                    false => noks.forget(&peer),
                }
                history.push((now, number, is_nok));
                let counts = |wanted| {
                    let last = history.iter().rfind(|(_, number, _)| *number == wanted);
                    last.is_some_and(|(at, _, is_nok)| *is_nok && now - at < 60)
                };
                let count = (0..4).filter(|number| counts(*number)).count();
                prop_assert_eq!(noks.has_recent(Duration::from_secs(now)), count > 0);
                prop_assert!(!is_nok || noks.0.len() == count);
            }
        }
    }
}
