//! The errors of the client.

use std::time::Duration;

use super::plan::Expected;
use crate::NodeName;
use crate::cluster::exesdb::store::{Side, StoreFault, listed};
use crate::term::{DeserializeError, SerializeError};

/// Why a request to a store failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    /// This node is connected to no other node.
    #[error("no node is connected: connect to a member of the store or to its gateway")]
    NotConnected,
    /// No connected node knows the store.
    #[error("there is no store {store:?}: the connected nodes know {known:?}")]
    NoStore {
        /// The name that was asked for.
        store: String,
        /// The stores that exist.
        known: Vec<String>,
    },
    /// The store of this name belongs to ReckonDB, which this client does not support.
    #[error("ReckonDB is not supported: the store {0:?} belongs to it, not to ExESDB 0.11")]
    Unsupported(String),
    /// The node has an unsupported version of ExESDB, or it lacks a function of ExESDB, khepri or
    /// ra that the client calls, or the function has changed. An export also returns this for a
    /// store that is not ExESDB's. Nothing was written, and a retry does not help.
    #[error(
        "this version of beamlink cannot use the store on {node} ({}): {reason}; it supports \
         ex_esdb 0.11 with khepri 0.17 to 0.20",
        if .versions.is_empty() { "versions unknown".to_owned() } else { .versions.join(", ") }
    )]
    Incompatible {
        /// The node that was asked.
        node: NodeName,
        /// The node's applications with their versions, such as `khepri 0.17.2`.
        versions: Vec<String>,
        /// A human-readable description of what is missing or has failed.
        reason: String,
    },
    /// Nodes run separate stores of this name, and none of these sides has a majority.
    #[error(
        "{}; no side has a majority, and `beamlink doctor` shows how to save them all",
        StoreFault::Split(.0.clone())
    )]
    Split(Vec<Side>),
    /// Half of the members or more do not run the store, or do not answer.
    #[error(
        "no quorum: {running} of {members} members can be reached and run the store; the others \
         may be down, or run behind a partition, so ask `beamlink doctor` before you restart any \
         node"
    )]
    NoQuorum {
        /// The number of members that answer and run the store.
        running: usize,
        /// The number of all members.
        members: usize,
    },
    /// No majority of the members confirms one leader, for example during an election.
    #[error("no majority of the members confirms a leader; run `beamlink doctor` if this lasts")]
    NoLeader,
    /// The only node that runs the store has just started. It leads a store of its own, which it
    /// deletes if it meets another node with that store.
    #[error(
        "{0} has just started, and deletes its own store if it finds that of other nodes; if it is \
         the only node, try again in 30 s"
    )]
    Starting(NodeName),
    /// A node is the only member of its store, as after a restart, and other nodes may have the
    /// store that it is going to join.
    #[error(
        "{node} is the only member of its store, and may delete it to join {}, where no store runs \
         or nobody answers; run `beamlink doctor`, and stop no node. If those nodes are gone for \
         good, open the store again",
        listed(.others)
    )]
    Alone {
        /// The only member.
        node: NodeName,
        /// The nodes that do not answer, and those that have stopped the store.
        others: Vec<NodeName>,
    },
    /// These members are [stalled](StoreFault::Stalled), and the others that answer are not a
    /// majority. Only [`Health::writable`](super::Health::writable) returns this.
    #[error(
        "no majority of the members writes its log; check the disks of {}, and stop no node",
        listed(.0)
    )]
    Stalled(Vec<NodeName>),
    /// This node of the store has no gateway worker, which snapshots and Elixir clients need, or
    /// its worker [hangs](StoreFault::WorkersHang).
    #[error("{0} has no gateway worker that works; run `beamlink doctor` if this lasts")]
    NoWorker(NodeName),
    /// No longer returned: an earlier append cannot overwrite a new one, so nothing waits for it.
    #[error("{0} has not finished an append to this stream; try again later")]
    Unfinished(NodeName),
    /// The time limit of [`Store::with_timeout`](super::Store::with_timeout) has passed.
    #[error("timeout: the store did not answer within {0:?}")]
    Timeout(Duration),
    /// A node failed to answer, or gave an answer that ExESDB 0.11 does not give.
    #[error("{node} failed: {reason}")]
    Failed {
        /// The node that was asked.
        node: NodeName,
        /// A human-readable description of the failure.
        reason: String,
    },
    /// A name is empty, or so long that it would crash the gateway worker. Nothing was sent.
    #[error("the name has {length} characters: this store allows 1 to {most}")]
    Name {
        /// Its length in characters.
        length: usize,
        /// The maximum length in characters.
        most: usize,
    },
    /// A stream has lost events that lie before a subscription's position. Either the stream is now
    /// too short, or the event just before the position has a different id.
    #[error("the stream {stream:?} {}", loss(*.length, *.position))]
    Shrunk {
        /// The stream.
        stream: String,
        /// The number of its events.
        length: u64,
        /// The version that the subscription expects next.
        position: u64,
    },
    /// An event or a snapshot does not fit into the memory limit of the `beamlink` command. The
    /// string names the record and the limit. A program that uses the library has no such limit.
    #[error("{0}")]
    TooLarge(String),
}

fn loss(length: u64, position: u64) -> String {
    const CAUSES: &str = "the store was reset, or the position belongs to another store";
    match position.checked_sub(1).filter(|last| *last < length) {
        None => format!("has {length} events, but the position is {position}: {CAUSES}"),
        Some(last) => format!(
            "has a different event at version {last} than the position recorded: a writer has \
             overwritten it, {CAUSES}"
        ),
    }
}

impl StoreError {
    /// Returns whether a repetition of the request would fail in the same way.
    pub(super) fn is_permanent(&self) -> bool {
        matches!(
            self,
            StoreError::Incompatible { .. } | StoreError::TooLarge(_)
        )
    }

    pub(super) fn failed(node: &NodeName, reason: impl ToString) -> StoreError {
        // Truncate the reason, because the exit reason of a process can contain all events of a
        // request.
        let reason = reason.to_string().chars().take(300).collect();
        let node = node.clone();
        StoreError::Failed { node, reason }
    }
}

/// Why an append was not acknowledged. Use [`AppendError::may_be_stored`] to check whether events
/// may have been stored anyway.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AppendError {
    /// The stream is not at the expected version. Nothing was stored.
    #[error("not stored: wrong version: expected {expected}, found {}; read the stream and decide again", Expected::from(*.current))]
    WrongVersion {
        /// What the caller expected.
        expected: Expected,
        /// The version of the stream; `None` if it has no events.
        current: Option<u64>,
    },
    /// The store did not take the request, for example for lack of a quorum. Nothing was stored.
    #[error("not stored: {0}")]
    NotStored(StoreError),
    /// The number of events is not between 1 and 1,000. Nothing was stored.
    #[error("not stored: an append takes 1 to 1000 events, not {0}")]
    Count(usize),
    /// This request, or an earlier one for the same events, was sent and not answered.
    /// All events, the first ones, or none may be stored, now or later.
    #[error(
        "outcome unknown, the events may be stored now or later ({cause}); append them again with the same ids, and expect {retry}"
    )]
    Unknown {
        /// The expected version to use when retrying with the same events. It ensures that none of
        /// them is stored twice.
        retry: Expected,
        /// The error that kept the client from determining the outcome.
        cause: StoreError,
    },
    /// Only the first events are stored, and another client has appended after them. This can
    /// happen if an earlier append stored the first events, or if this append was split because it
    /// exceeds 8 MiB.
    #[error(
        "only the first {stored} events are stored, and other events follow them; read the stream and decide again"
    )]
    Partial {
        /// The number of events that are stored.
        stored: usize,
    },
}

impl AppendError {
    /// Returns whether events may have been stored, or may still be stored later. `false`
    /// guarantees that the failed append has no effect.
    pub fn may_be_stored(&self) -> bool {
        matches!(self, Self::Unknown { .. } | Self::Partial { .. })
    }
}

/// Why a Rust value was not converted to or from a [`Payload`](super::Payload).
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PayloadError {
    /// The value cannot be expressed as a term.
    #[error("the value cannot be stored as a term: {0}")]
    Serialize(#[from] SerializeError),
    /// The term cannot be converted to the requested type.
    #[error("the stored term does not fit the type: {0}")]
    Deserialize(#[from] DeserializeError),
    /// The value cannot be expressed as JSON, or the JSON cannot be converted to the requested
    /// type.
    #[error("the value cannot be converted to or from JSON: {0}")]
    Json(#[from] serde_json::Error),
}
