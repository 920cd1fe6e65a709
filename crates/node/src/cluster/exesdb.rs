//! What a guest knows about ExESDB 0.11, and the defect by which guests can erase a store. The
//! client for its events is in `eventstore`.
//!
//! The `ClusterMonitor` of its gateway broadcasts each `nodeup` and `nodedown` on a PubSub that
//! does not exist, and crashes. Its supervisor allows three restarts in 5 s, counted in whole
//! seconds. The fourth one restarts the system, which deletes the replica of that node.
//!
//! A guest that wants to be visible *protects* such a node as soon as it asks about it: it points
//! the monitor to a PubSub that exists. That ends when the node restarts, so the node still counts
//! as having the defect, and the following rules hold for it too.
//!
//! Guests share the budget of restarts through two processes on each such node, which exit by
//! themselves. `beamlink_turn` lives for 7 s after a guest was let in. `beamlink_guest` lives while
//! that guest is visible, and for 10 s afterwards. The supervisor's own list of restarts tells them
//! about the events of real nodes.
//!
//! There is a second danger, with or without the defect. A node that is the only member of its
//! store joins another node's store at any `nodeup`, and deletes its own replica for that.

mod admission;
pub(super) mod decision;
pub(super) mod explanation;
mod replicas;
pub mod store;
mod version;

use beamlink_wire::shell::quoted;
use serde::Deserialize;
use serde::de::DeserializeOwned;

pub(crate) use self::admission::ExEsdb;
pub use self::replicas::{LocalReplica, Replicas, is_foreign_store};
pub(super) use self::version::elects_lowest_name;
pub use self::version::is_unsupported;
use super::multicall::{Answer, LIMIT, call, multicall};
use crate::NodeName;
use crate::otp::GUEST_LIMIT;
use crate::otp::erpc::{RpcError, Script};
use crate::runtime::Runtime;
use crate::term::{Term, from_term};

/// The environment variable that fixes the defect, as a line of an env file.
pub const FIX: &str = r#"ELIXIR_ERL_OPTIONS="-phoenix_pubsub name ex_esdb_system""#;

const MONITOR: &str = "Elixir.ExESDBGater.ClusterMonitor";

/// Returns whether one of these applications is ExESDB or its gateway.
pub fn is_among(applications: &[impl AsRef<str>]) -> bool {
    let mut names = applications.iter().map(AsRef::as_ref);
    names.any(|name| matches!(name, "ex_esdb" | "ex_esdb_gater"))
}

/// Returns the shell command that has the effect of [`FIX`] on `node` and on all nodes that it
/// lists, until they restart.
pub fn fix_command(node: &NodeName) -> String {
    let fix = "Application.put_env(:phoenix_pubsub, :name, :ex_esdb_system)";
    format!("beamlink rpc {} --all '{fix}'", quoted(node.as_str()))
}

/// Returns the guests that are connected to `peer` as hidden nodes because of the defect.
pub async fn hidden_guests(runtime: &Runtime, peer: &NodeName) -> Result<Vec<NodeName>, RpcError> {
    let nodes = ("erlang", "nodes");
    let mut hidden =
        NodeName::all_in(&call(runtime, peer, nodes, vec![Term::atom("hidden")]).await?);
    hidden.retain(|node| !node.is_visitor());
    let key = GUEST_LIMIT.map(Term::atom).to_vec();
    let answers = multicall(runtime, peer, &hidden, ("application", "get_env"), key).await?;
    let is_set = |answer: &Answer| matches!(answer, Answer::Value(set) if set.as_tuple().is_some());
    let guests = hidden.into_iter().zip(answers).filter(|it| is_set(&it.1));
    Ok(guests.map(|(guest, _)| guest).collect())
}

/// The state of a `ClusterMonitor` that runs and has the defect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    /// It crashes at each `nodeup` and `nodedown`.
    Unprotected,
    /// A guest has protected it until its node restarts.
    Protected,
}

/// Returns whether the `ClusterMonitor` of `peer` runs and has the defect. It changes nothing.
pub async fn has_defect(runtime: &Runtime, peer: &NodeName) -> Result<bool, RpcError> {
    Ok(defect(runtime, peer).await?.is_some())
}

/// Returns the state of the `ClusterMonitor` of `peer` if that runs and has the defect. It changes
/// nothing.
pub async fn defect(runtime: &Runtime, peer: &NodeName) -> Result<Option<Defect>, RpcError> {
    let budgets = ask_one(runtime, peer, Action::Look).await?;
    Ok(budgets.iter().find_map(|(_, budget)| budget.defect()))
}

/// Protects `peer` and the nodes that it lists, if they have the defect. Returns those that are
/// protected, and those whose protection is still pending. A silent node is in neither list.
#[cfg(feature = "eventstore")]
pub(crate) async fn protect(
    runtime: &Runtime,
    peer: &NodeName,
) -> Result<(Vec<NodeName>, Vec<NodeName>), RpcError> {
    let nodes = admission::cluster(runtime, peer).await?;
    let gateways = Gateways::find(runtime, peer, nodes).await?;
    let (name, protects) = (runtime.name(), true);
    let action = Action::Protect(Guest { name, protects });
    let (mut protected, mut pending) = (Vec::new(), Vec::new());
    for (node, budget) in gateways.ask(&gateways.nodes, action).await? {
        if budget.is_protected {
            protected.push(node);
        } else if budget.pending_for.is_some() {
            pending.push(node);
        }
    }
    Ok((protected, pending))
}

/// Does `action` on `peer` alone, and returns its budget if it has one.
async fn ask_one(
    runtime: &Runtime,
    peer: &NodeName,
    action: Action<'_>,
) -> Result<Vec<(NodeName, Budget)>, RpcError> {
    let gateways = Gateways::find(runtime, peer, vec![peer.clone()]).await?;
    if gateways.nodes.is_empty() {
        return Ok(Vec::new());
    }
    gateways.ask(&gateways.nodes, action).await
}

/// A guest that is visible, or wants to be.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Guest<'a> {
    name: &'a NodeName,
    /// Whether it protects the nodes that it asks.
    protects: bool,
}

/// What a request does on a node with the defect.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Action<'a> {
    /// Changes nothing.
    Look,
    /// Protects the node if the guest's settings allow that. It starts neither `beamlink_turn`
    /// (the turn) nor `beamlink_guest` (the place). The next two actions also protect the node.
    Protect(Guest<'a>),
    /// Takes the turn for this guest if it is free, and with it the place if that is free.
    TakeTurn(Guest<'a>),
    /// Takes the place for this guest, which is visible already, if it is free.
    TakePlace(Guest<'a>),
}

impl Action<'_> {
    /// Returns the script that does this. Its value is an `Option<Budget>`.
    pub(crate) fn script(self) -> Script {
        let (action, guest) = match self {
            Action::Look => ("look", None),
            Action::Protect(guest) => ("look", Some(guest)),
            Action::TakeTurn(guest) => ("claim", Some(guest)),
            Action::TakePlace(guest) => ("hold", Some(guest)),
        };
        let name = guest.map(|guest| Term::Atom(guest.name.atom().clone()));
        let protector = guest.filter(|guest| guest.protects);
        let protection = protector.map(|guest| explanation::protection(guest.name, "this node"));
        let or_nil = |term: Option<Term>| term.unwrap_or(Term::atom("nil"));
        let script = Script::new(include_bytes!("exesdb/budget.etf"));
        script
            .bind("Action", Term::atom(action))
            .bind("Guest", or_nil(name))
            .bind("Protection", or_nil(protection.map(Term::from)))
    }
}

/// The restart budget of a node that has the defect, or may get it while it boots.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Budget {
    /// False while the node boots, and for a moment after each crash.
    pub(crate) is_monitor_running: bool,
    /// Whether a guest was let in within the last 7 s.
    is_turn_taken: bool,
    place: Place,
    /// Whether no node has come or gone for 6 s; `None` if the node cannot tell, as while it boots.
    is_quiet: Option<bool>,
    is_protected: bool,
    /// For how many seconds a guest's change has waited for the node's application controller.
    pending_for: Option<u64>,
}

impl Budget {
    fn defect(&self) -> Option<Defect> {
        self.is_monitor_running.then_some(match self.is_protected {
            true => Defect::Protected,
            false => Defect::Unprotected,
        })
    }
}

/// The place of the one guest that may be visible.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Place {
    Free,
    /// Its guest is about to connect, or has left a moment ago.
    Reserved,
    /// This guest is visible.
    Visible(NodeName),
}

/// The nodes that have the code of ExESDB's gateway. They are asked through one peer.
struct Gateways<'a> {
    runtime: &'a Runtime,
    peer: &'a NodeName,
    nodes: Vec<NodeName>,
    /// The nodes in `nodes` that are there only because their code server did not answer, so that
    /// they may or may not have the gateway.
    suspected: Vec<NodeName>,
    /// The other nodes that did not answer, and may be among them.
    silent: Vec<NodeName>,
}

impl<'a> Gateways<'a> {
    /// Finds them among `nodes`, which `peer` is connected to. Other nodes evaluate no script.
    ///
    /// # Errors
    /// Fails if `peer` does not answer. Any other node that does not answer is left out.
    async fn find(
        runtime: &'a Runtime,
        peer: &'a NodeName,
        nodes: Vec<NodeName>,
    ) -> Result<Gateways<'a>, RpcError> {
        let ask = |function, name| multicall(runtime, peer, &nodes, function, vec![name]);
        let (monitors, directories) = tokio::try_join!(
            ask(("erlang", "whereis"), Term::atom(MONITOR)),
            ask(("code", "lib_dir"), Term::atom("ex_esdb_gater")),
        )?;
        let (mut found, mut suspected, mut silent) = (Vec::new(), Vec::new(), Vec::new());
        for ((node, monitor), directory) in nodes.into_iter().zip(monitors).zip(directories) {
            match (monitor, directory) {
                (Answer::Timeout, _) if node == *peer => return Err(RpcError::Timeout(LIMIT)),
                (Answer::Timeout, _) => silent.push(node),
                (Answer::Value(Term::Pid(_)), _) => found.push(node),
                // Count the node as a gateway if its code server does not answer. It may be a
                // gateway that is still booting, and whose code server is busy.
                (Answer::Value(_), Answer::Timeout) => {
                    suspected.push(node.clone());
                    found.push(node);
                }
                (_, Answer::Value(path)) if path.as_tuple().is_none() => found.push(node),
                _ => {}
            }
        }
        Ok(Gateways {
            runtime,
            peer,
            nodes: found,
            suspected,
            silent,
        })
    }

    /// Does `action` on `nodes`, and returns the budgets of those with the defect, with the turn
    /// and the place as they were before it.
    ///
    /// # Errors
    /// Fails if one of the nodes does not answer.
    async fn ask(
        &self,
        nodes: &[NodeName],
        action: Action<'_>,
    ) -> Result<Vec<(NodeName, Budget)>, RpcError> {
        let budgets = self
            .evaluate::<Option<Budget>>(nodes, action.script())
            .await?
            .into_iter();
        Ok(budgets
            .filter_map(|(node, budget)| Some((node, budget?)))
            .collect())
    }

    /// Returns the stores of each node.
    ///
    /// # Errors
    /// Fails if one of the nodes does not answer.
    async fn replicas(&self) -> Result<Vec<(NodeName, Replicas)>, RpcError> {
        self.evaluate(&self.nodes, Replicas::script(false)).await
    }

    /// Returns the value of `script` on each of `nodes`, in that order.
    async fn evaluate<T: DeserializeOwned>(
        &self,
        nodes: &[NodeName],
        script: Script,
    ) -> Result<Vec<(NodeName, T)>, RpcError> {
        let (function, arguments) = (Script::FUNCTION, script.arguments());
        let answers = multicall(self.runtime, self.peer, nodes, function, arguments).await?;
        let value = |(node, answer): (&NodeName, Answer)| match answer {
            Answer::Value(it) => Ok((node.clone(), from_term(&it).map_err(RpcError::Answer)?)),
            Answer::Timeout => Err(RpcError::Timeout(LIMIT)),
            Answer::Failure(reason) => Err(RpcError::Exit(reason)),
        };
        nodes.iter().zip(answers).map(value).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_one_word_in_the_command() {
        let command = fix_command(&"a@$(b)'c".parse().unwrap());
        assert!(command.starts_with(r"beamlink rpc 'a@$(b)'\''c' --all 'App"));
    }
}
