//! The limits of the membership. The defaults follow from docs/EXESDB.md, section 2.

use std::time::Duration;

use super::backoff::Backoff;

/// The delays and limits that decide when a node dials its peers.
///
/// Set the fields that you need, fill in the rest with `..Default::default()`, and pass the result
/// to [`NodeBuilder::membership`](crate::node::NodeBuilder::membership) or
/// [`Membership::new`](super::Membership::new).
///
/// A duration of zero disables that wait. The [module documentation](crate::cluster) explains the
/// rules and the terms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MembershipConfig {
    /// How long a peer must have shown signs of life before it is dialled. The default is 3 s.
    ///
    /// This gives libcluster nodes time to connect on their own after this node's first heartbeat,
    /// and gives a booting peer time to start Swarm. It does not apply to a lost peer that is known
    /// to run neither ExESDB nor Swarm.
    pub grace: Duration,
    /// The maximum random delay that is added to a dial, so that nodes that receive the same
    /// heartbeat do not all dial its sender at once. The default is 1 s. After the grace period,
    /// the delay is at most 1 s even if this value is larger.
    pub spread: Duration,
    /// How long a sign of life stays valid: a heartbeat, a report by a peer, or a successful EPMD
    /// lookup. The default is 20 s, four times libcluster's longest heartbeat interval.
    pub expiry: Duration,
    /// The minimum time between losing a peer and dialling it again. It does not apply to a peer
    /// that is known to run neither ExESDB nor Swarm. The default is 10 s.
    pub guard: Duration,
    /// How long a connection must last to reset the backoff for its peer. The default is 60 s.
    pub stable: Duration,
    /// How long the node keeps looking for a visible peer after losing it, even if no other peer
    /// reports it. A BEAM does not reconnect on its own. The default is 1 hour.
    pub remember: Duration,
    /// The time after the start during which the node neither dials nor sends heartbeats. Set it if
    /// a node of the same name has just stopped, because a restart causes a `nodedown` and a
    /// `nodeup` on every peer. The default is zero.
    pub quiet_start: Duration,
    /// The delays between attempts after a temporary failure. The default is 1 s to 60 s. They do
    /// not grow while a configured peer is absent, or a lost one that a strategy still lists. For
    /// another listed node that is absent, they grow only to 5 s.
    pub retry: Backoff,
    /// The delays between attempts after a failure that logs an error each time, such as a wrong
    /// cookie. They also apply to strangers that were not found. The default is 30 s to 10 min.
    ///
    /// They grow only for strangers. Any other node is tried again after at most one and a half
    /// times the shortest delay, or as soon as a peer or a strategy newly lists it. A stranger
    /// whose host name does not resolve is looked up again after at most 5 s, while it is heard.
    pub quiet_retry: Backoff,
    /// The maximum number of concurrent dials and EPMD lookups. The default is 8.
    ///
    /// Some are reserved, so that nodes that do not answer never delay a healthy one. With a limit
    /// below 6, there are too few for that.
    pub dials: usize,
    /// The maximum number of remembered nodes that are not connected, configured or listed by a
    /// strategy. The default is 1,024.
    pub candidates: usize,
    /// The maximum number of strangers remembered from one address. The default is 64.
    ///
    /// A stranger is a node whose heartbeat was heard, but that was never connected, configured or
    /// listed by a peer.
    pub per_source: usize,
    /// The minimum average interval between dials of strangers. The default is 250 ms.
    pub stranger_every: Duration,
    /// The maximum number of strangers dialled in one burst. The default is 16.
    ///
    /// Events about failed connections with strangers have the same burst limit, and an average
    /// interval of eight times `stranger_every`.
    pub stranger_burst: u32,
    /// The minimum time before the same kind of connection failure is reported again for a node.
    /// The default is 10 min.
    pub repeat_refused: Duration,
}

impl Default for MembershipConfig {
    fn default() -> MembershipConfig {
        let seconds = Duration::from_secs;
        MembershipConfig {
            grace: seconds(3),
            spread: seconds(1),
            expiry: seconds(20),
            guard: seconds(10),
            stable: seconds(60),
            remember: seconds(3600),
            quiet_start: Duration::ZERO,
            retry: Backoff::new(seconds(1), seconds(60)),
            quiet_retry: Backoff::new(seconds(30), seconds(600)),
            dials: 8,
            candidates: 1024,
            per_source: 64,
            stranger_every: Duration::from_millis(250),
            stranger_burst: 16,
            repeat_refused: seconds(600),
        }
    }
}

/// What a node does if it would be the second visible beamlink node, or *guest*, in a cluster that
/// tolerates only one.
///
/// The limit applies if the cluster runs ExESDB with a defect that erases the store when visible
/// nodes join or leave in quick succession. `docs/SAFETY.md` describes it.
///
/// ```
/// use beamlink::cluster::AtGuestLimit;
///
/// let builder = beamlink::Node::builder("zz_maint_app@host");
/// let builder = builder.at_guest_limit(AtGuestLimit::HideUntilFree);
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum AtGuestLimit {
    /// Works as a hidden node until it stops.
    #[default]
    Hide,
    /// Works as a hidden node until the other guest has left or the defect is fixed. Then it closes
    /// its connections and connects again as a visible node, which breaks links and running calls.
    HideUntilFree,
    /// Becomes visible anyway, 7 s after the guest before it. Guests that stop together can then
    /// erase the store.
    StayVisible,
}
