//! The faults that a test can cause between two nodes.

use std::num::NonZeroU64;
use std::time::Duration;

use beamlink_node::Node;
use beamlink_wire::NodeName;
use tokio::sync::watch;

use super::Network;
use super::relay::Faults;

/// One end of a [`Link`]. It converts from an index, a `&Node` and a `&Service`.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum LinkEnd {
    /// The node of the project with this index, and the programs that it supervises.
    Index(usize),
    /// The node with this name.
    Name(NodeName),
}

impl From<usize> for LinkEnd {
    fn from(index: usize) -> LinkEnd {
        LinkEnd::Index(index)
    }
}

impl From<&Node> for LinkEnd {
    fn from(node: &Node) -> LinkEnd {
        LinkEnd::Name(node.name().clone())
    }
}

/// The network between two nodes, which [`Cluster::link`](crate::Cluster::link) returns.
///
/// A fault applies to open and to later connections, also after a restart. It stays until
/// [`Link::restore`] or [`Cluster::heal`](crate::Cluster::heal).
///
/// ```no_run
/// # fn example(cluster: &beamlink::testing::Cluster) {
/// cluster.link(0, 1).delay(std::time::Duration::from_millis(40)).limit_rate(1_000_000);
/// cluster.link(2, 0).one_way().hold();
/// # }
/// ```
#[derive(Debug, Clone)]
#[must_use = "a link has no fault until one of its methods is called"]
pub struct Link(Vec<watch::Sender<Faults>>);

impl Link {
    /// Returns `None` unless these are two different hosts.
    pub(crate) fn between(network: &Network, from: &str, to: &str) -> Option<Link> {
        let mut state = network.state();
        let exists = from != to && [from, to].iter().all(|end| state.hosts.contains_key(*end));
        let directions = [(from, to), (to, from)].map(|(from, to)| state.faults(from, to).clone());
        exists.then(|| Link(directions.into()))
    }

    /// Selects only what the first node sends to the second.
    pub fn one_way(mut self) -> Link {
        self.0.truncate(1);
        self
    }

    /// Lets nothing through, and closes nothing. The nodes notice that only after `net_ticktime`.
    /// What they send arrives when the link is restored, if their connection still stands.
    pub fn hold(&self) -> &Link {
        self.change(|faults| faults.is_held = true)
    }

    /// Delays each direction by `delay`, so a round trip takes twice as long.
    pub fn delay(&self, delay: Duration) -> &Link {
        self.change(|faults| faults.delay = delay)
    }

    /// Limits each direction of each connection to this many bytes per second. 0 holds the link.
    pub fn limit_rate(&self, bytes_per_second: u64) -> &Link {
        match NonZeroU64::new(bytes_per_second) {
            None => self.hold(),
            rate => self.change(|faults| faults.rate = rate),
        }
    }

    /// Removes the faults. It does not connect nodes that have lost their connection.
    pub fn restore(&self) -> &Link {
        self.change(|faults| *faults = Faults::default())
    }

    fn change(&self, change: impl Fn(&mut Faults)) -> &Link {
        self.0.iter().for_each(|faults| faults.send_modify(&change));
        self
    }
}
