//! I/O: listens to ReckonDB's gossip for a moment, and notes the nodes that take part in it.

use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use tokio::time::timeout;

use crate::heartbeats::GossipSockets;
use crate::{GossipSecret, NodeName};
use beamlink_node::discovery::{Reckon, ReckonDatagram, millis};

/// The highest number of nodes that are noted. Names and addresses can be forged, so there must be a limit.
const MOST: usize = 1024;

/// What arrived.
#[derive(Debug, Default)]
pub(crate) struct ReckonAnswers {
    /// The secret of this host.
    secret: Option<GossipSecret>,
    /// Each node with its last datagram.
    pub(crate) nodes: Vec<ReckonNode>,
}

/// A node that gossips, or somebody who uses its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ReckonNode {
    pub(crate) node: NodeName,
    pub(crate) address: IpAddr,
    pub(crate) says: Says,
}

/// How a node announces itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Says {
    /// In the format of reckon-db 5.1 and later.
    Signed {
        /// Whether it has our secret. `None` if we have none.
        fits: Option<bool>,
        /// How many milliseconds its clock is ahead of that of this host.
        ahead: i64,
    },
    /// In the older format, which contains the secret.
    InClear {
        /// Whether the secret is ours.
        is_ours: bool,
    },
}

impl ReckonAnswers {
    /// Every node sends a datagram each five seconds. In this time one arrives from all.
    pub(crate) const LISTEN: Duration = Duration::from_millis(5_200);

    pub(crate) fn new(secret: Option<GossipSecret>) -> ReckonAnswers {
        ReckonAnswers {
            secret,
            nodes: Vec::new(),
        }
    }

    /// Listens for `time`, and sends nothing. `ours` are the settings of this host. Without them it listens at the default
    /// address, and cannot say whose secret differs.
    pub(crate) async fn ask(ours: Option<&Reckon>, time: Duration) -> ReckonAnswers {
        let mut answers = ReckonAnswers::new(ours.map(|ours| ours.secret().clone()));
        let mut sockets = GossipSockets::open(&ours.map(Reckon::group).unwrap_or_default());
        let listening = async {
            while let Some(datagram) = sockets.next().await {
                answers.note(datagram.from.ip(), &datagram.bytes, SystemTime::now());
            }
        };
        // Listen until the time is up. `listening` finishes earlier only if no socket is open.
        let _ = timeout(time, listening).await;
        answers
    }

    /// Notes a datagram that arrived at the time `now`. Ignores those that are not ReckonDB's.
    pub(crate) fn note(&mut self, address: IpAddr, packet: &[u8], now: SystemTime) {
        let (node, says) = match ReckonDatagram::read(packet) {
            Some(ReckonDatagram::Signed(signed)) => {
                let says = Says::Signed {
                    fits: self.secret.as_ref().map(|secret| signed.fits(secret)),
                    ahead: signed.time.saturating_sub(millis(now)),
                };
                (signed.node, says)
            }
            Some(ReckonDatagram::InClear { node, secret }) => {
                let is_ours = self.secret.as_ref() == Some(&secret);
                (node, Says::InClear { is_ours })
            }
            None => return,
        };
        let is_same = |known: &&mut ReckonNode| known.node == node && known.address == address;
        if let Some(known) = self.nodes.iter_mut().find(is_same) {
            known.says = says;
        } else if self.nodes.len() < MOST {
            self.nodes.push(ReckonNode {
                node,
                address,
                says,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;
    use std::thread;

    use interop::{Bridge, Missing, skip};

    use super::*;
    use crate::gossip::EXESDB_GROUP;
    use beamlink_node::discovery::ReckonCodec;

    #[test]
    fn forged_names_fill_a_bounded_list() {
        let mut codec = ReckonCodec::new(GossipSecret::new("s"));
        let mut answers = ReckonAnswers::new(None);
        let now = SystemTime::now();
        for number in 0..MOST + 10 {
            let node = format!("n{number}@host").parse().unwrap();
            answers.note([10, 0, 0, 2].into(), &codec.encode(&node, now), now);
        }
        assert_eq!(answers.nodes.len(), MOST);
    }

    #[test]
    #[ignore = "system"]
    fn a_host_is_heard() {
        if let Err(missing) = hears_a_host() {
            skip("a_host_is_heard", &missing);
        }
    }

    fn hears_a_host() -> Result<(), Missing> {
        let (_bridge, hosts) = Bridge::new(&["node0", "rust0"])?;
        let secret = GossipSecret::new("s");
        let node: NodeName = "a@node0".parse().unwrap();
        let send = || {
            let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
            for _ in 0..10 {
                let packet = ReckonCodec::new(secret.clone()).encode(&node, SystemTime::now());
                socket.send_to(&packet, (EXESDB_GROUP, 45_892)).unwrap();
                thread::sleep(Duration::from_millis(100));
            }
        };
        let ask = || {
            let runtime = tokio::runtime::Runtime::new().unwrap();
            let ours = Reckon::new(secret.clone());
            runtime.block_on(ReckonAnswers::ask(Some(&ours), Duration::from_secs(1)))
        };
        let answers = thread::scope(|scope| {
            let sending = scope.spawn(|| hosts[0].inside(send));
            let answers = hosts[1].inside(ask);
            sending.join().unwrap().and(answers)
        })?;
        let [heard] = &*answers.nodes else {
            panic!("{answers:?}");
        };
        assert_eq!(heard.node, node);
        assert_eq!(heard.address.to_string(), hosts[0].address());
        let Says::Signed { fits, ahead } = heard.says else {
            panic!("{heard:?}");
        };
        assert!(fits == Some(true) && ahead.abs() < 500, "{heard:?}");
        Ok(())
    }
}
