//! Asks a node for its own view of its stores. The client, the doctor and a guest all ask this way.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::store::{ReplicaState, STARTING, View};
use crate::NodeName;
use crate::otp::erpc::Script;
use crate::term::{Atom, Term};

/// The stores that one node runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Replicas {
    /// The seconds since the node started.
    pub uptime: u64,
    /// Whether it has loaded the application `ex_esdb`, which it need not have started.
    pub has_exesdb: bool,
    /// Its copy of each store.
    pub stores: Vec<LocalReplica>,
}

/// A node's own view of a store that it runs.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct LocalReplica {
    /// The id of the store.
    pub id: Atom,
    /// The pid of ra's server. A replica that is deleted or restarted gets another one.
    pub server: Term,
    /// The number of streams, if it was asked for and the store has answered.
    pub streams: Option<u64>,
    /// The members, including those that are down.
    pub members: BTreeSet<NodeName>,
    /// The leader, which may be down.
    pub leader: Option<NodeName>,
    /// See [`View::may_join`].
    pub may_join: bool,
    /// See [`View::is_starting`].
    pub is_starting: Option<bool>,
}

impl Replicas {
    /// Returns the script whose value is the list of the stores that run on the node.
    #[doc(hidden)]
    pub fn store_ids() -> Script {
        Script::new(include_bytes!("store_ids.etf"))
    }

    /// Returns the script whose value is the `Replicas` of the node that evaluates it.
    pub fn script(count_streams: bool) -> Script {
        Script::new(include_bytes!("replicas.etf"))
            .import("StoreIds", Replicas::store_ids())
            .bind("CountStreams", count_streams)
            .bind("Starting", STARTING.as_secs().cast_signed())
    }

    /// Returns the node's copy of the store `id`, if it runs that store.
    pub fn get(&self, id: &str) -> Option<&LocalReplica> {
        self.stores.iter().find(|store| store.id.as_str() == id)
    }

    /// Returns whether ExESDB's `db_type` is `single` on this node, so that it never joins another
    /// store. That is known only if the node is the only member of the store `id`.
    pub fn is_single(&self, id: &str) -> bool {
        let own = self.get(id).filter(|_| self.has_exesdb);
        own.is_some_and(|own| own.members.len() == 1 && !own.may_join)
    }

    /// Returns the node's view of the store `id`, without its gateway worker.
    pub fn view(&self, id: &str) -> View {
        let Some(own) = self.get(id) else {
            return View {
                replica: ReplicaState::Stopped,
                is_starting: Some(self.uptime < STARTING.as_secs()),
                ..View::UNKNOWN
            };
        };
        View {
            replica: ReplicaState::Running {
                leader: own.leader.clone(),
                members: own.members.clone(),
            },
            has_worker: None,
            is_starting: own.is_starting,
            may_join: own.may_join,
            has_events: own.streams > Some(0),
        }
    }
}

/// Returns whether the store `id` is *foreign*: one of `nodes` runs it, and none that runs it has
/// loaded ExESDB. Such a store belongs to another application that uses khepri.
pub fn is_foreign_store<'a>(id: &str, nodes: impl IntoIterator<Item = &'a Replicas>) -> bool {
    let mut running = nodes
        .into_iter()
        .filter(|node| node.get(id).is_some())
        .peekable();
    running.peek().is_some() && running.all(|node| !node.has_exesdb)
}
