//! Asks one node about a store, and whether it has the functions that the client calls.

use serde::Deserialize;

use super::error::StoreError;
use super::exesdb::{AT_ONCE, ReplicaClient};
use crate::NodeName;
use crate::cluster::exesdb::store::logs::{Log, LogWatch};
use crate::cluster::exesdb::store::workers::{Wait, WorkerWatch};
use crate::cluster::exesdb::{Action, Budget, Replicas, is_unsupported, store};
use crate::otp::erpc::Script;
use crate::term::Term;

/// A module, a function and its arity.
type Mfa = (&'static str, &'static str, i64);

/// The functions without which the client can do nothing. Most are not part of a stable interface.
const OPENING: &[Mfa] = &[
    ("khepri_cluster", "get_store_ids", 0),
    ("khepri_adv", "get_many", 3),
    ("ra", "consistent_query", 3),
    ("ra_leaderboard", "lookup_leader", 1),
    ("ra_leaderboard", "lookup_members", 1),
];

/// The further functions that a write needs. A store that lacks one can still be exported.
const WRITING: &[Mfa] = &[
    ("Elixir.ExESDB.StreamsHelper", "to_event_record", 5),
    ("khepri", "get", 3),
    ("khepri", "put", 4),
    ("khepri", "transaction", 5),
    ("khepri_tx", "exists", 1),
    ("khepri_tx", "get", 1),
    ("khepri_tx", "put", 2),
];

/// The result of `view.erl`.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Answer {
    pub(super) replicas: Replicas,
    has_worker: bool,
    /// It may contain names that are not valid for us.
    visible: Term,
    missing: Vec<String>,
    versions: Vec<String>,
}

impl Answer {
    pub(super) fn view(&self, store: &str) -> store::View {
        store::View {
            has_worker: Some(self.has_worker),
            ..self.replicas.view(store)
        }
    }

    /// Returns the visible nodes whose names are those of guests.
    pub(super) fn guests(&self) -> Vec<NodeName> {
        let mut visible = self.visible();
        visible.retain(|node| crate::is_of_guest(node.name()));
        visible
    }

    pub(super) fn visible(&self) -> Vec<NodeName> {
        NodeName::all_in(&self.visible)
    }

    /// Fails if `node`, which gave this answer, has an unsupported version of ExESDB, or lacks a
    /// function that every request needs.
    pub(super) fn check_opening(&self, node: &NodeName) -> Result<(), StoreError> {
        let mut versions = self.versions.iter();
        let version = versions.find_map(|it| it.strip_prefix("ex_esdb "));
        if version.is_some_and(is_unsupported) {
            let reason = "the store was not examined, because of its version of ExESDB";
            return Err(self.incompatible(node, reason.to_owned()));
        }
        let is_missing = |(module, function, arity): &Mfa| {
            self.missing
                .contains(&format!("{module}:{function}/{arity}"))
        };
        match OPENING.iter().any(is_missing) {
            true => self.check_writing(node),
            false => Ok(()),
        }
    }

    /// Fails if `node`, which gave this answer, lacks any function that the client calls.
    pub(super) fn check_writing(&self, node: &NodeName) -> Result<(), StoreError> {
        match self.missing.join(", ") {
            missing if missing.is_empty() => Ok(()),
            missing => Err(self.incompatible(node, format!("it lacks {missing}"))),
        }
    }

    pub(super) fn incompatible(&self, node: &NodeName, reason: String) -> StoreError {
        StoreError::Incompatible {
            node: node.clone(),
            versions: self.versions.clone(),
            reason,
        }
    }
}

impl ReplicaClient {
    /// Returns what the node says about the store and about itself.
    pub(super) async fn view(&self) -> Result<Answer, StoreError> {
        let functions = OPENING.iter().chain(WRITING);
        let functions = functions.map(|&(module, function, arity)| {
            Term::tuple([Term::atom(module), Term::atom(function), arity.into()])
        });
        let script = Script::new(include_bytes!("view.etf"));
        let script = script.bind("Functions", Term::list(functions));
        let script = script.import("Replicas", Replicas::script(true));
        self.within(AT_ONCE).evaluate_first(script).await
    }

    /// Returns whether the node, which may be of any kind, runs the store.
    pub(super) async fn is_running(&self) -> Result<bool, StoreError> {
        let (function, item) = (("erlang", "system_info"), vec![Term::atom("machine")]);
        let machine = self.link.rpc(&self.node, function, item, self.limit);
        if machine.await? != Term::charlist("BEAM") {
            return Ok(false);
        }
        let replicas: Replicas = self.evaluate_first(Replicas::script(false)).await?;
        Ok(replicas.get(self.store.as_str()).is_some())
    }

    /// Returns whether the node's replica is stalled. Takes up to 5 s if it has unwritten entries.
    pub(super) async fn is_stalled(&self) -> Result<bool, StoreError> {
        let ask = || async {
            let mut logs: Vec<Log> = self.evaluate_first(Log::script()).await?;
            logs.retain(|log| log.is_of(&self.store));
            Ok(logs)
        };
        let watch = LogWatch::default().ask(ask()).await?.decide(ask).await?;
        Ok(watch.stalled().next().is_some())
    }

    /// Returns whether the node's gateway worker has waited too long for ra. Takes up to 5 s if it
    /// is waiting.
    pub(super) async fn is_worker_overdue(&self) -> Result<bool, StoreError> {
        let ask = || async {
            let mut waits: Vec<Wait> = self.evaluate_first(Wait::script()).await?;
            waits.retain(|wait| wait.is_of(&self.store));
            Ok(waits)
        };
        let watch = WorkerWatch::default().ask(ask()).await?.decide(ask).await?;
        Ok(watch.is_overdue(self.store.as_str()))
    }

    /// Returns the error for a node on which `function` has raised `reason`.
    pub(super) async fn refused(&self, function: &str, reason: &Term) -> StoreError {
        let reason = reason.to_elixir().without_captures().to_string();
        let reason = format!("{function} failed with {reason:.200}");
        match self.view().await {
            Ok(answer) => answer.incompatible(&self.node, reason),
            Err(error) => error,
        }
    }

    /// Returns whether the node has the defect that limits the number of visible guests.
    pub(super) async fn has_defect(&self) -> Result<bool, StoreError> {
        let script = Action::Look.script();
        let budget: Option<Budget> = self.within(AT_ONCE).evaluate(script).await?;
        Ok(budget.is_some_and(|budget| budget.is_monitor_running))
    }
}
