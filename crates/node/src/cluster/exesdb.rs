//! Finds the defect of ExESDB 0.11 by which guests can erase a store.
//!
//! The `ClusterMonitor` of its gateway broadcasts each `nodeup` and `nodedown` on a PubSub that
//! does not exist, and crashes. Its supervisor allows three restarts in 5 s, counted in whole
//! seconds. The fourth one restarts the system, which deletes the replica of that node.
//!
//! Guests share this budget through two processes on each such node, which exit by themselves.
//! `beamlink_turn` lives for 7 s after a guest was let in. `beamlink_guest` lives while that guest
//! is visible, and for 10 s afterwards. The supervisor's own list of restarts tells them about the
//! events of real nodes.
//!
//! There is a second danger, with or without the defect. A node that is the only member of its
//! store joins another node's store at any `nodeup`, and deletes its own replica for that.

pub mod store;

use std::time::Duration;

use beamlink_wire::shell::quoted;
use serde::Deserialize;

use crate::NodeName;
use crate::otp::erpc::{self, Request, RpcError};
use crate::otp::{GUEST_LIMIT, script};
use crate::runtime::Runtime;
use crate::term::{Atom, Term, from_term};

/// The environment variable that fixes the defect, as a line of an env file.
pub const FIX: &str = r#"ELIXIR_ERL_OPTIONS="-phoenix_pubsub name ex_esdb_system""#;

const MONITOR: &str = "Elixir.ExESDBGater.ClusterMonitor";
pub(crate) const BUDGET: &str = include_str!("exesdb/budget.erl");
const REPLICAS: &str = include_str!("exesdb/replicas.erl");

/// How long a node may take to answer the peer that asks it for us, in milliseconds.
const SECOND_HAND_MS: i64 = 1_000;
/// How long a peer may take to answer.
pub(super) const LIMIT: Duration = Duration::from_secs(2);

/// Returns the shell command that has the effect of [`FIX`] on `node` and on all nodes that it
/// lists, until they restart.
pub fn fix_command(node: &NodeName) -> String {
    let fix = "Application.put_env(:phoenix_pubsub, :name, :ex_esdb_system)";
    format!("beamlink rpc {} --all '{fix}'", quoted(node.as_str()))
}

/// Returns the guests that are connected to `peer` as hidden nodes because of the defect.
pub async fn hidden_guests(runtime: &Runtime, peer: &NodeName) -> Result<Vec<NodeName>, RpcError> {
    let hidden = call(
        runtime,
        peer,
        ("erlang", "nodes"),
        vec![Term::atom("hidden")],
    )
    .await?;
    let mut hidden = NodeName::all_in(&hidden);
    hidden.retain(|node| !node.is_visitor());
    let key = GUEST_LIMIT.map(Term::atom).to_vec();
    let answers = multicall(runtime, peer, &hidden, ("application", "get_env"), key).await?;
    let is_set = |answer: &Answer| matches!(answer, Answer::Value(set) if set.as_tuple().is_some());
    let guests = hidden.into_iter().zip(answers).filter(|it| is_set(&it.1));
    Ok(guests.map(|(guest, _)| guest).collect())
}

/// Returns whether the `ClusterMonitor` of `peer` runs and has the defect. It changes nothing.
pub async fn has_defect(runtime: &Runtime, peer: &NodeName) -> Result<bool, RpcError> {
    ask_one(runtime, peer, Action::Look).await
}

/// Does `action` on `peer` alone, and returns what [`has_defect`] does.
pub(super) async fn ask_one(
    runtime: &Runtime,
    peer: &NodeName,
    action: Action<'_>,
) -> Result<bool, RpcError> {
    let Some(gateways) = Gateways::find(runtime, peer, vec![peer.clone()]).await? else {
        return Ok(false);
    };
    let budgets = gateways.ask(&gateways.nodes, action).await?;
    Ok(budgets.iter().any(|(_, budget)| budget.is_monitor_running))
}

/// What a request does on a node with the defect.
#[derive(Debug, Clone, Copy)]
pub(super) enum Action<'a> {
    /// Changes nothing.
    Look,
    /// Takes the turn for this guest if it is free, and with it the place if that is free.
    Claim(&'a NodeName),
    /// Takes the place for this guest, which is visible already, if it is free.
    Hold(&'a NodeName),
}

/// The restart budget of a node that has the defect, or may get it while it boots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Budget {
    /// False while the node boots, and for a moment after each crash.
    pub(crate) is_monitor_running: bool,
    /// Whether a guest was let in within the last 7 s.
    pub(super) is_turn_taken: bool,
    pub(super) place: Place,
    /// Whether no node has come or gone for 6 s; `None` if the node cannot tell, as while it boots.
    pub(super) is_quiet: Option<bool>,
}

/// The place of the one guest that may be visible.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Place {
    Free,
    /// Its guest is about to connect, or has left a moment ago.
    Reserved,
    /// This guest is visible.
    Taken(NodeName),
}

/// The stores that a node runs.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Replicas {
    /// The seconds since the node started.
    pub(super) uptime: u64,
    pub(super) stores: Vec<Term>,
    /// The stores that have no other member.
    pub(super) alone: Vec<Term>,
}

/// The nodes that have the code of ExESDB's gateway. They are asked through one peer.
pub(super) struct Gateways<'a> {
    runtime: &'a Runtime,
    peer: &'a NodeName,
    script: Term,
    pub(super) nodes: Vec<NodeName>,
    /// Whether another node did not answer, and may be one of them.
    pub(super) is_incomplete: bool,
}

impl<'a> Gateways<'a> {
    /// Finds them among `nodes`, which `peer` is connected to. Other nodes evaluate no script.
    ///
    /// # Errors
    /// Fails if `peer` does not answer. Any other node that does not answer is left out.
    pub(super) async fn find(
        runtime: &'a Runtime,
        peer: &'a NodeName,
        nodes: Vec<NodeName>,
    ) -> Result<Option<Gateways<'a>>, RpcError> {
        let ask = |function, name| multicall(runtime, peer, &nodes, function, vec![name]);
        let (monitors, directories) = tokio::try_join!(
            ask(("erlang", "whereis"), Term::atom(MONITOR)),
            ask(("code", "lib_dir"), Term::atom("ex_esdb_gater")),
        )?;
        let (mut found, mut is_incomplete) = (Vec::new(), false);
        for ((node, monitor), directory) in nodes.into_iter().zip(monitors).zip(directories) {
            match (monitor, directory) {
                (Answer::Timeout, _) if node == *peer => return Err(RpcError::Timeout(LIMIT)),
                (Answer::Timeout, _) => is_incomplete = true,
                (Answer::Value(Term::Pid(_)), _) => found.push(node),
                // The code server of a booting node may be busy.
                (Answer::Value(_), Answer::Timeout) => found.push(node),
                (_, Answer::Value(path)) if path.as_tuple().is_none() => found.push(node),
                _ => {}
            }
        }
        if found.is_empty() {
            return Ok(None);
        }
        Ok(Some(Gateways {
            runtime,
            peer,
            script: script::parse(runtime, peer, BUDGET, LIMIT).await?,
            nodes: found,
            is_incomplete,
        }))
    }

    /// Does `action` on `nodes`, and returns the budgets of those with the defect as they were
    /// before it.
    ///
    /// # Errors
    /// Fails if one of the nodes does not answer.
    pub(super) async fn ask(
        &self,
        nodes: &[NodeName],
        action: Action<'_>,
    ) -> Result<Vec<(NodeName, Budget)>, RpcError> {
        let (action, guest) = match action {
            Action::Look => ("look", self.runtime.name()),
            Action::Claim(guest) => ("claim", guest),
            Action::Hold(guest) => ("hold", guest),
        };
        let guest = Term::Atom(guest.atom().clone());
        let bindings = script::bindings([("Action", Term::atom(action)), ("Guest", guest)]);
        let results = self.evaluate(nodes, self.script.clone(), bindings).await?;
        let results = nodes.iter().cloned().zip(results);
        let budgets = results.filter_map(|(node, result)| Some((node, budget(&result)?)));
        Ok(budgets.collect())
    }

    /// Returns the stores of each node.
    ///
    /// # Errors
    /// Fails if one of the nodes does not answer.
    pub(super) async fn replicas(&self) -> Result<Vec<(NodeName, Replicas)>, RpcError> {
        let script = script::parse(self.runtime, self.peer, REPLICAS, LIMIT).await?;
        let results = self.evaluate(&self.nodes, script, Term::nil()).await?;
        let read = |(node, result): (&NodeName, Term)| match from_term(&result) {
            Ok(replicas) => Ok((node.clone(), replicas)),
            Err(_) => Err(RpcError::Exit(result)),
        };
        self.nodes.iter().zip(results).map(read).collect()
    }

    /// Returns the value of `script` on each of `nodes`, in that order.
    async fn evaluate(
        &self,
        nodes: &[NodeName],
        script: Term,
        bindings: Term,
    ) -> Result<Vec<Term>, RpcError> {
        // Unlike `exprs/2`, `exprs/4` does not lint the script each time.
        let none = Term::atom("none");
        let arguments = vec![script, bindings, none.clone(), none];
        let evaluate = ("erl_eval", "exprs");
        let answers = multicall(self.runtime, self.peer, nodes, evaluate, arguments).await?;
        let value = |answer| match answer {
            Answer::Value(answer) => Ok(script::value(&answer)),
            Answer::Timeout => Err(RpcError::Timeout(LIMIT)),
            Answer::Failure(reason) => Err(RpcError::Exit(reason)),
        };
        answers.into_iter().map(value).collect()
    }
}

/// Reads the result of the script; `None` if the node is free of the defect.
pub(crate) fn budget(result: &Term) -> Option<Budget> {
    let [is_monitor_running, is_turn_taken, place, is_quiet] = result.as_tuple()? else {
        return None;
    };
    let guest = place.as_tuple().and_then(|parts| parts.get(1)?.as_atom());
    Some(Budget {
        is_monitor_running: *is_monitor_running == Term::from(true),
        is_turn_taken: *is_turn_taken == Term::from(true),
        place: match guest.and_then(|guest| guest.parse().ok()) {
            Some(guest) => Place::Taken(guest),
            None if place.as_atom() == Some("free") => Place::Free,
            None => Place::Reserved,
        },
        is_quiet: is_quiet.as_atom().and_then(|atom| atom.parse().ok()),
    })
}

/// The result of a call on one node.
enum Answer {
    Value(Term),
    /// The node did not answer in time, or was lost.
    Timeout,
    Failure(Term),
}

/// Lets `peer` call a function on all `nodes` at once, and returns their answers in that order.
async fn multicall(
    runtime: &Runtime,
    peer: &NodeName,
    nodes: &[NodeName],
    (module, function): (&'static str, &'static str),
    arguments: Vec<Term>,
) -> Result<Vec<Answer>, RpcError> {
    let arguments = vec![
        Term::list(nodes.iter().map(|node| Term::Atom(node.atom().clone()))),
        Term::atom(module),
        Term::atom(function),
        Term::list(arguments),
        Term::from(SECOND_HAND_MS),
    ];
    let answers = call(runtime, peer, ("erpc", "multicall"), arguments).await?;
    let is_of_erpc = |reason: &Term| {
        let tag = reason.as_tuple().and_then(|parts| parts.first()?.as_atom());
        tag == Some("erpc")
    };
    let answer = |answer: &Term| match answer.as_tuple() {
        Some([tag, value]) if tag.as_atom() == Some("ok") => Answer::Value(value.clone()),
        Some([_, reason]) if is_of_erpc(reason) => Answer::Timeout,
        _ => Answer::Failure(answer.clone()),
    };
    match answers.as_list() {
        Some(list) if list.len() == nodes.len() => Ok(list.iter().map(answer).collect()),
        _ => Err(RpcError::Exit(answers)),
    }
}

/// Calls a function on `peer`, within [`LIMIT`].
pub(super) async fn call(
    runtime: &Runtime,
    peer: &NodeName,
    (module, function): (&'static str, &'static str),
    arguments: Vec<Term>,
) -> Result<Term, RpcError> {
    let (module, function) = (Atom::from_static(module), Atom::from_static(function));
    let request = Request::new(peer, &module, &function, arguments).timeout(LIMIT);
    erpc::call(runtime, request).await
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
