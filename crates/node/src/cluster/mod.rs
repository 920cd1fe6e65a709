//! Cluster events, and the rules that decide when a node connects to its peers.
//!
//! Most programs need only [`Event`], which [`Node::events`](crate::Node::events) yields. The rest
//! of this page explains how a node joins, and why it sometimes waits. It gives the default times
//! and limits, many of which [`MembershipConfig`] can change.
//!
//! # How a node joins
//! A BEAM's `Node.list()` is the list of its visible connections, so to join a cluster is to be
//! connected to each of its nodes.
//!
//! 1. This node listens on a TCP port, and registers its name and that port with EPMD.
//! 2. It announces its name in heartbeats, as libcluster's Gossip does.
//! 3. A BEAM that hears the name asks EPMD for the port, and connects. If it does not, this node
//!    [connects to the BEAM](#when-a-node-is-dialled).
//! 4. In the handshake, both prove the cookie and offer the flag `PUBLISHED`, which means visible.
//! 5. The BEAM lists this node and reports `nodeup`, and this node reports [`Event::Up`].
//!
//! One check comes [before these steps](#before-the-node-becomes-visible).
//!
//! # Terms
//! - To *dial* a node is to open a connection to it.
//! - A *guest* is a beamlink node that has joined a cluster of BEAMs.
//! - A *heartbeat* is a UDP packet in which a node announces its name; see
//!   [`gossip`](crate::gossip).
//! - A *configured* peer is one that the program has added, for example with
//!   [`NodeBuilder::peer`](crate::node::NodeBuilder::peer).
//! - A *stranger* is a node known only from its own claims, such as heartbeats, which anybody can
//!   forge.
//! - The *driver* does the I/O for the state machine at the core of this module. It reports
//!   heartbeats and connections, and carries out the requested dials. Every [`Node`](crate::Node)
//!   runs a driver.
//!
//! # Before the node becomes visible
//! A peer receives a `nodeup` whenever a visible node connects, and a `nodedown` whenever it
//! disconnects. The event store ExESDB has a defect: four of these events within 6 s make a node
//! erase its store.
//!
//! So a visible node first asks a BEAM whether it is safe to join. Until then, it neither sends
//! heartbeats nor dials BEAMs under its own name. It asks through a temporary hidden node on the
//! same host, whose name is one of `remsh16` to `remsh31`. The BEAM checks whether any node that it
//! lists has the ExESDB defect, or is still booting and may turn out to have it.
//! - If no node is affected, this node becomes visible immediately.
//! - Otherwise only one guest may be visible at a time, and any other
//!   [joins as a hidden node](AtGuestLimit). After the visible guest leaves, the next one waits for
//!   at least 10 s. Before the visible guest joins or [stops](crate::Node::stop_within), it waits
//!   until no node has joined or left for 6 s. It also
//!   [protects](crate::node::NodeBuilder::protect_exesdb) each affected node as soon as it asks,
//!   and then asks each new or lost node at its first heartbeat.
//! - If the BEAM refuses the request or closes hidden connections, this node waits for the
//!   [`guard`](MembershipConfig::guard) time of 10 s. That time counts from its start, or from the
//!   end of its previous run if a
//!   [state directory](crate::node::NodeBuilder::state_folder) has recorded that.
//! - If the peer does not answer, it may run ExESDB. This node does not dial it under its own name,
//!   unless EPMD says that the peer is not a BEAM. It asks again at pauses that grow to a minute,
//!   and connects to other peers meanwhile. Only if it has met ExESDB does it hide after 5 min.
//!
//! The BEAM also checks those nodes for [libraries](Library) that would give work to this node,
//! which then [hides or stays away](crate::node::NodeBuilder::visible).
//!
//! An answer counts only for the BEAM that gave it and for the nodes that it lists. Before this
//! node connects to any other BEAM, it asks a connected node that lists that BEAM, or else the BEAM
//! itself. It also asks again whenever it loses its last visible connection to a cluster's ExESDB,
//! and before it reconnects to a lost node, which may have restarted. If such a node had no ExESDB
//! and dials first, it waits only 300 ms for that question to begin.
//!
//! The node asks configured peers and the first peers whose heartbeats it receives. Its own
//! heartbeats announce the temporary hidden node, so that libcluster nodes connect to that node and
//! can be asked, too. With a fixed port or without EPMD, the heartbeats contain no name. If a peer
//! refuses the temporary node, this node asks over a hidden connection under its own name. A node
//! that is alone stays in this state, but other guests can still find it.
//!
//! In the meantime, the node refuses connections from BEAMs if a peer's answer requires it to wait.
//! It accepts them if it could not ask any peer within 2 s. If BEAMs cannot reach the temporary
//! hidden node, it accepts them only after the guard time.
//!
//! If its heartbeats contain no name and it cannot ask any of the nodes that it hears, the node
//! starts to announce its name after the guard time. If it receives no heartbeats at all, it does
//! so after a minute. It still asks each peer before dialling it.
//!
//! While no member is connected or heard, heartbeats with a name are at least 8 s apart. A node
//! whose dials a firewall drops spends 7 s on each of them.
//!
//! # When a node is dialled
//! This node dials a peer that has shown signs of life for the whole
//! [`grace`](MembershipConfig::grace) period of 3 s, unless the peer has connected by then. It
//! waits because libcluster nodes connect on their own when they receive a heartbeat, and because a
//! booting peer must not be dialled before it has started Swarm, a library that ExESDB uses. The
//! latest sign of life must be less than a second old, because the peer may have crashed since.
//! There are three kinds:
//! - *Heard*: a heartbeat of the peer arrived. Look-ups follow it, because a peer that is stuck in
//!   a dial sends no second one. A heartbeat is easy to forge, so it causes at most one visible
//!   dial, besides the question above, and a flood causes few. The peer is forgotten after 20 s
//!   without a sign of life.
//! - *Known*: a connected node lists the peer. Erlang's `global` does not connect a guest to the
//!   rest of the cluster, so the guest dials every node itself.
//! - *Found*: the peer is registered with its EPMD. This node looks up peers that are configured,
//!   that a [strategy](crate::discovery) such as DNS lists, or that it has heard. Because a BEAM
//!   does not reconnect on its own, it also looks up those that were connected within the last
//!   hour. It stops looking up a peer that all strategies have removed from their lists.
//!
//! The first dial of a configured peer is immediate. The grace period starts again after a lost
//! connection, and after an attempt that did not reach the peer. A lost peer that runs neither
//! ExESDB nor Swarm gets none. Before a program first [acts on all nodes](crate::Node::joined), it
//! asks a member how long each listed node has run, and dials those that have booted at once.
//!
//! # Guarantees
//! - The state machine never closes a visible connection. Other parts of the node can, for example
//!   when TLS 1.2 keys are almost used up, or at the limits that `docs/OPERATIONS.md` lists.
//! - After a connection is lost, the peer is not dialled for at least the
//!   [`guard`](MembershipConfig::guard) time of 10 s. The exception is a peer that runs neither
//!   ExESDB nor Swarm, which is dialled after a second or two. If its connections keep closing
//!   early, the delay grows to a minute.
//! - This node causes at most one `nodeup`, and three events in total, on a peer in any 10 s. For
//!   that, it also pauses its heartbeats after a short connection.
//!   Inbound connections are accepted, because they are the peer's decision. The guarantee
//!   therefore does *not* cover dials by a peer's own code, a heartbeat that is in transit when a
//!   connection is lost, or a quick restart of a node that only accepts connections and does not
//!   look for peers.
//! - A failed attempt is retried after at least 1 s. The minimum is 30 s for failures that log an
//!   error on every attempt: a wrong cookie, missing flags, a node that is not allowed, a name that
//!   is taken, a TLS mismatch, or a peer that is not an Erlang node. A new cookie ends that wait,
//!   and so does a peer or a strategy that newly lists the node. It is at most 45 s, except for
//!   strangers.
//! - At most 8 dials run concurrently, besides those that wait for a peer which has proven the
//!   cookie and does not answer. Strangers get fewer than half of these slots, and are dialled at
//!   most 4 times a second after a burst of 16 dials. A peer that is configured or shows signs of
//!   life never waits for the slot of one that is only listed or remembered.
//! - A stranger whose host name does not resolve is looked up every 5 s while it is heard. All such
//!   strangers together get two look-ups a second, and only slots that other peers do not need.
//! - This node remembers at most 1,024 peers that are not connected, configured or listed by a
//!   strategy. Of these, at most 64 are strangers from the same address, or from the same /64 in
//!   IPv6. Forged heartbeats can evict strangers, but never a node that is or was connected, is
//!   listed by a peer, or is configured.

mod backoff;
mod candidates;
mod config;
mod demand;
mod driver;
mod event;
#[doc(hidden)]
pub mod exesdb;
mod failure;
mod joining;
mod libraries;
mod membership;
mod mesh;
mod multicall;
mod name_form;
#[doc(hidden)]
pub mod notice;
mod outage;
mod overview;
mod pace;
mod queue;
mod record;
mod shared;
mod snapshot;
#[cfg(test)]
mod tests;
#[doc(hidden)]
pub mod unresolved;
mod visibility;

#[doc(hidden)]
pub use backoff::Backoff;
pub use config::{AtGuestLimit, MembershipConfig};
#[doc(hidden)]
pub use event::Action;
pub use event::{Direction, DownReason, Event, Refusal, RefusalKind};
pub use libraries::Library;
#[doc(hidden)]
pub use libraries::{LoadedLibraries, ROUTER_EFFECT, ROUTER_REMEDY, Ring, Signs};
pub use membership::Counters;
#[doc(hidden)]
pub use membership::Membership;
pub use outage::Outage;
pub use overview::{Overview, SourceView};
pub use shared::{Events, MemberEvent, MemberEvents};
pub use snapshot::{NodeState, NodeView};

pub(crate) use demand::Demand;
pub(crate) use driver::{Driver, DriverSettings};
pub(crate) use joining::Joining;
pub(crate) use libraries::ring_safe_name;
pub(crate) use name_form::{NameForm, is_beam};
pub(crate) use overview::Request;
#[doc(hidden)]
pub use shared::Advice;
pub(crate) use shared::Shared;
pub(crate) use visibility::{Config as VisibilityConfig, ListenAt, Visibility};
