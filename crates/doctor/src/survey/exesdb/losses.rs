//! Asks a guest which stores it knows, and whether one has lost events.
//!
//! An erased store looks like a new one, so a visit cannot tell. A running `join` can, by its
//! backup or by the events that it remembers.

use serde::{Deserialize, Serialize};

use crate::NodeName;
use crate::survey::peer::Peer;

/// A store as a guest remembers it, also while none of its members runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownStore {
    /// The name of the store.
    pub store: String,
    /// The absolute path of the guest's backup, if that follows the store.
    pub directory: Option<String>,
    /// The members that the store should have, including those that have only just left it.
    pub members: Vec<NodeName>,
}

impl KnownStore {
    /// The module and the function by which a guest returns a list of its stores.
    pub const FUNCTION: (&str, &str) = ("beamlink_join", "stores");

    /// Returns no store if the guest lacks the function, or does not answer.
    pub(in crate::survey) async fn ask(guest: Peer<'_>) -> Vec<KnownStore> {
        let (module, function) = KnownStore::FUNCTION;
        let stores = guest.value(module, function, Vec::new()).await;
        stores.unwrap_or_default()
    }
}

/// A store that has lost events, as a guest knows it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// The name of the store.
    pub store: String,
    /// The absolute path of the guest's backup, if that follows the store.
    pub directory: Option<String>,
    /// The number of saved events that the store lacks. It is 0 if the backup knows of none.
    pub missing_events: u64,
    /// Whether the guest has watched the store before the loss, and has seen only one member.
    pub had_one_member: bool,
}

impl Loss {
    /// The module and the function by which a guest returns a list of its losses.
    pub const FUNCTION: (&str, &str) = ("beamlink_join", "losses");

    /// Returns no loss if the guest lacks the function, or does not answer.
    pub(in crate::survey) async fn ask(guest: Peer<'_>) -> Vec<Loss> {
        let (module, function) = Loss::FUNCTION;
        let losses = guest.value(module, function, Vec::new()).await;
        losses.unwrap_or_default()
    }
}
