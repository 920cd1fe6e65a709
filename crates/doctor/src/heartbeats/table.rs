//! Records which nodes sent heartbeats, and which datagrams cannot be read, in bounded memory.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use super::secrets::{Candidates, Key, Reading, Reason};
use crate::NodeName;
use crate::cluster::SourceView;
use crate::cluster::unresolved::docker_network;
use crate::gossip::{Malformed, Verdict, authenticated, is_of_reckon_db};

/// The highest number of rows of each kind. Addresses and names can be forged, so there must be a limit.
const MAX_ROWS: usize = 1024;

/// Where a datagram was sent: a group or broadcast address, and the port.
pub type Destination = (Ipv4Addr, u16);

/// A node whose heartbeats arrive from one address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeardNode {
    /// Where its heartbeats come from. libcluster sends from the gossip port.
    pub source: SocketAddr,
    /// Its name, according to its heartbeats.
    pub node: NodeName,
    /// How its last heartbeat was encrypted.
    pub key: Key,
    /// The addresses to which it sends heartbeats.
    pub to: BTreeSet<Destination>,
    /// How many heartbeats arrived, and when.
    pub times: Times,
}

/// The datagrams from one address that could not be decoded for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreadable {
    /// Where they come from.
    pub source: IpAddr,
    /// Why they cannot be read.
    pub reason: Reason,
    /// The length of the most recent datagram in bytes, after truncation to the receive buffer.
    pub length: usize,
    /// The addresses to which they were sent.
    pub to: BTreeSet<Destination>,
    /// How many datagrams arrived, and when.
    pub times: Times,
}

/// The count and the arrival times of a series of datagrams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Times {
    /// The number of datagrams.
    pub count: u64,
    /// When the first datagram arrived.
    pub first: Instant,
    /// When the most recent datagram arrived.
    pub last: Instant,
}

impl Times {
    fn begin(now: Instant) -> Times {
        Times {
            count: 0,
            first: now,
            last: now,
        }
    }

    fn note(&mut self, now: Instant) {
        self.count += 1;
        self.last = now;
    }

    /// Returns the mean time between datagrams, or `None` if fewer than two arrived. libcluster's
    /// mean is 2.5 s.
    pub fn interval(&self) -> Option<Duration> {
        let gaps = u32::try_from(self.count.checked_sub(1)?).unwrap_or(u32::MAX);
        self.last
            .saturating_duration_since(self.first)
            .checked_div(gaps)
    }
}

/// What a datagram changed in the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum News {
    /// A node sent its first heartbeat, or used another key or a new destination. Contains the
    /// index into [`Table::nodes`].
    Node(usize),
    /// An unreadable datagram had a new source, reason or destination. Contains the index into
    /// [`Table::unreadable`].
    Unreadable(usize),
}

/// A summary of received gossip: the nodes that sent heartbeats, and the unreadable datagrams. Each
/// list holds at most 1,024 entries.
#[derive(Clone, Debug, Default)]
pub struct Table {
    nodes: Vec<HeardNode>,
    unreadable: Vec<Unreadable>,
    unlisted: u64,
    /// The source addresses of AuthenticatedGossip heartbeats, each with the sender's node name, or
    /// with `None` if the heartbeat could not be read.
    authenticated: BTreeSet<(IpAddr, Option<NodeName>)>,
}

impl Table {
    /// Returns the id of the Docker network for each heartbeat source address that belongs to a
    /// container on this host.
    pub(crate) fn docker_networks(&self) -> BTreeMap<IpAddr, String> {
        let sources = self.nodes().iter().map(|row| row.source.ip());
        let networks = sources.filter_map(|source| Some((source, docker_network(source)?)));
        networks.collect()
    }

    /// Makes a table of what a running node has received lately: for each address only the last datagram, and only if the
    /// node ignored it.
    pub(crate) fn of_sources<'a>(sources: impl IntoIterator<Item = &'a SourceView>) -> Table {
        let mut table = Table::default();
        let now = Instant::now();
        for source in sources {
            let last = now.checked_sub(source.ago).unwrap_or(now);
            let times = Times {
                count: source.tally.of(source.last.kind()),
                first: last,
                last,
            };
            let (reason, length) = match &source.last {
                Verdict::Heartbeat(_) | Verdict::OwnEcho => continue,
                Verdict::PlainButSecret(node) => {
                    // Add only one row for each node, even if its heartbeats come from several
                    // addresses.
                    if !table.hears(node) {
                        table.nodes.push(HeardNode {
                            source: (source.address, 0).into(),
                            node: node.clone(),
                            key: Key::Plain,
                            to: BTreeSet::new(),
                            times,
                        });
                    }
                    continue;
                }
                Verdict::Undecryptable { length } => (Reason::OtherSecret, *length),
                Verdict::EncryptedButNoSecret { length } => (Reason::NoSecret, *length),
                Verdict::Malformed(fault) => {
                    let length = match fault {
                        Malformed::TooLong { length } | Malformed::NotGossip { length } => *length,
                        // The node does not record the length for other faults, so use 0 for
                        // "unknown".
                        _ => 0,
                    };
                    (Reason::Malformed(*fault), length)
                }
            };
            table.unreadable.push(Unreadable {
                source: source.address,
                reason,
                length,
                to: BTreeSet::new(),
                times,
            });
        }
        table
    }

    /// Records a datagram that `from` sent to `to`, and returns what was new about it, if anything.
    /// A ReckonDB datagram counts as a heartbeat if a secret matches, and is ignored otherwise.
    pub fn note(
        &mut self,
        candidates: &Candidates,
        from: SocketAddr,
        to: Destination,
        packet: &[u8],
        now: Instant,
    ) -> Option<News> {
        if is_of_reckon_db(packet) {
            let (node, key) = candidates.read_reckon(packet)?;
            return self.record_heartbeat(from, to, node, key, now);
        }
        let reading = candidates.read(packet);
        if authenticated::has_format(packet) && self.authenticated.len() < 2 * MAX_ROWS {
            self.authenticated.insert(match &reading {
                Reading::Heartbeat(node, _) => (from.ip(), Some(node.clone())),
                Reading::Unreadable(_) => (from.ip(), None),
            });
        }
        match reading {
            // Ignore the heartbeats of a guest's temporary hidden node, which is gone a moment
            // later.
            Reading::Heartbeat(node, _) if beamlink_wire::is_hidden_node(&node) => None,
            Reading::Heartbeat(node, key) => self.record_heartbeat(from, to, node, key, now),
            Reading::Unreadable(reason) => {
                self.record_unreadable(from.ip(), to, reason, packet.len(), now)
            }
        }
    }

    fn record_heartbeat(
        &mut self,
        source: SocketAddr,
        to: Destination,
        node: NodeName,
        key: Key,
        now: Instant,
    ) -> Option<News> {
        let known = self
            .nodes
            .iter()
            .position(|row| row.node == node && row.source.ip() == source.ip());
        let at = row_at(&mut self.nodes, known, &mut self.unlisted, || HeardNode {
            source,
            node,
            key,
            to: BTreeSet::new(),
            times: Times::begin(now),
        })?;
        let row = &mut self.nodes[at];
        row.times.note(now);
        let other_key = std::mem::replace(&mut row.key, key) != key;
        (row.to.insert(to) || other_key).then_some(News::Node(at))
    }

    fn record_unreadable(
        &mut self,
        source: IpAddr,
        to: Destination,
        reason: Reason,
        length: usize,
        now: Instant,
    ) -> Option<News> {
        let like = |row: &Unreadable| row.reason.as_str() == reason.as_str();
        let known = self
            .unreadable
            .iter()
            .position(|row| row.source == source && like(row));
        let at = row_at(&mut self.unreadable, known, &mut self.unlisted, || {
            Unreadable {
                source,
                reason,
                length,
                to: BTreeSet::new(),
                times: Times::begin(now),
            }
        })?;
        let row = &mut self.unreadable[at];
        row.times.note(now);
        row.reason = reason;
        row.length = length;
        row.to.insert(to).then_some(News::Unreadable(at))
    }

    /// Returns the nodes in the order of their first heartbeats.
    pub fn nodes(&self) -> &[HeardNode] {
        &self.nodes
    }

    /// Returns whether a heartbeat of this row was one of AuthenticatedGossip.
    pub fn is_authenticated(&self, row: &HeardNode) -> bool {
        self.authenticated
            .contains(&(row.source.ip(), Some(row.node.clone())))
    }

    /// Returns whether `source` has sent AuthenticatedGossip that none of our keys opens.
    #[doc(hidden)]
    pub fn has_unknown_key(&self, source: IpAddr) -> bool {
        self.authenticated.contains(&(source, None))
    }

    /// Returns the first row for the node `name`. There are several if heartbeats with that name
    /// come from several addresses.
    pub(crate) fn node(&self, name: &NodeName) -> Option<&HeardNode> {
        self.nodes.iter().find(|row| row.node == *name)
    }

    #[cfg(any(test, debug_assertions))]
    pub(crate) fn nodes_mut(&mut self) -> &mut [HeardNode] {
        &mut self.nodes
    }

    #[cfg(any(test, debug_assertions))]
    pub(crate) fn rename(&mut self, new: impl Fn(&NodeName) -> NodeName) {
        self.nodes
            .iter_mut()
            .for_each(|row| row.node = new(&row.node));
        let renamed = |(ip, node): &(_, Option<_>)| (*ip, node.as_ref().map(&new));
        self.authenticated = self.authenticated.iter().map(renamed).collect();
    }

    /// Returns the entries for unreadable datagrams, in order of first arrival.
    pub fn unreadable(&self) -> &[Unreadable] {
        &self.unreadable
    }

    /// Returns the number of datagrams that were not recorded because the table was full.
    pub fn unlisted(&self) -> u64 {
        self.unlisted
    }

    /// Returns whether a heartbeat of the node arrived, from any address.
    pub fn hears(&self, node: &NodeName) -> bool {
        self.nodes.iter().any(|row| row.node == *node)
    }
}

/// Returns the place of the `known` row, or that of a `new` one. If there is no room for it, counts it as `unlisted`.
fn row_at<R>(
    rows: &mut Vec<R>,
    known: Option<usize>,
    unlisted: &mut u64,
    new: impl FnOnce() -> R,
) -> Option<usize> {
    if known.is_some() {
        return known;
    }
    if rows.len() == MAX_ROWS {
        *unlisted += 1;
        return None;
    }
    rows.push(new());
    Some(rows.len() - 1)
}

#[cfg(test)]
mod tests {
    use super::super::secrets::Candidate;
    use super::*;
    use crate::GossipSecret;
    use crate::gossip::{Codec, Tally};

    const GROUP: Destination = (Ipv4Addr::new(239, 255, 0, 1), 45892);
    const OTHER: Destination = (Ipv4Addr::new(233, 252, 1, 32), 45892);

    fn from(last: u8) -> SocketAddr {
        SocketAddr::from(([172, 20, 0, last], 45892))
    }

    fn plain(name: &str) -> Vec<u8> {
        Codec::new(&name.parse().unwrap(), None).encode([0; 16])
    }

    #[test]
    fn news_is_what_is_new() {
        let candidates = Candidates::new([Candidate {
            label: "one".to_owned(),
            secret: GossipSecret::new("s"),
        }]);
        let mut table = Table::default();
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let a = plain("a@host");
        let mut note =
            |from, to, packet: &[u8], now| table.note(&candidates, from, to, packet, now);
        assert_eq!(note(from(2), GROUP, &a, at(0)), Some(News::Node(0)));
        assert_eq!(note(from(2), GROUP, &a, at(2)), None);
        assert_eq!(note(from(2), OTHER, &a, at(3)), Some(News::Node(0)));
        assert_eq!(
            note(from(3), GROUP, &a, at(3)),
            Some(News::Node(1)),
            "an other host"
        );
        assert_eq!(
            note(from(3), GROUP, b"junk", at(3)),
            Some(News::Unreadable(0))
        );
        assert_eq!(note(from(3), GROUP, b"more junk", at(4)), None);
        let secret = GossipSecret::new("s");
        let encrypted = Codec::new(&"a@host".parse().unwrap(), Some(&secret)).encode([1; 16]);
        assert_eq!(
            note(from(2), GROUP, &encrypted, at(6)),
            Some(News::Node(0)),
            "an other key"
        );
        let row = &table.nodes()[0];
        assert_eq!((row.key, row.times.count), (Key::Secret(0), 4));
        assert_eq!(row.times.interval(), Some(Duration::from_secs(2)));
        assert_eq!(table.nodes()[1].times.interval(), None);
        assert_eq!(table.unreadable()[0].length, 9);
        assert!(table.hears(&"a@host".parse().unwrap()));
    }

    #[test]
    fn a_running_node_remembers_what_it_ignored() {
        let source = |last: u8, verdict| SourceView {
            address: [172, 20, 0, last].into(),
            tally: Tally::default(),
            last: verdict,
            ago: Duration::ZERO,
        };
        let node: NodeName = "a@host".parse().unwrap();
        let table = Table::of_sources(&[
            source(2, Verdict::Heartbeat("b@host".parse().unwrap())),
            source(3, Verdict::PlainButSecret(node.clone())),
            // The same node on its second interface.
            source(4, Verdict::PlainButSecret(node.clone())),
            source(5, Verdict::Undecryptable { length: 64 }),
            source(6, Verdict::Malformed(Malformed::Json)),
        ]);
        let plain = table.nodes().iter().map(|row| (&row.node, row.key));
        assert_eq!(plain.collect::<Vec<_>>(), [(&node, Key::Plain)]);
        let unreadable = table.unreadable().iter();
        let unreadable = unreadable.map(|row| (row.reason.as_str(), row.length));
        let expected = [("other_secret", 64), ("malformed", 0)];
        assert_eq!(unreadable.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn forged_names_and_addresses_fill_a_bounded_table() {
        let candidates = Candidates::new([]);
        let mut table = Table::default();
        let now = Instant::now();
        for number in 0..2 * MAX_ROWS {
            let packet = plain(&format!("n{number}@host"));
            table.note(&candidates, from(2), GROUP, &packet, now);
            let source = Ipv4Addr::from(number as u32);
            table.note(&candidates, (source, 9).into(), GROUP, b"junk", now);
        }
        assert_eq!(table.nodes().len(), MAX_ROWS);
        assert_eq!(table.unreadable().len(), MAX_ROWS);
        assert_eq!(table.unlisted(), 2 * MAX_ROWS as u64);
    }

    #[test]
    fn only_the_temporary_hidden_nodes_of_guests_get_no_row() {
        let numbers = (0..40).map(|number| (number.to_string(), !(16..32).contains(&number)));
        for (suffix, has_row) in numbers.chain([("_beamlink".to_owned(), true)]) {
            let (packet, none) = (plain(&format!("remsh{suffix}@host")), Candidates::new([]));
            let news = Table::default().note(&none, from(2), GROUP, &packet, Instant::now());
            assert_eq!(news.is_some(), has_row, "{suffix}");
        }
    }
}
