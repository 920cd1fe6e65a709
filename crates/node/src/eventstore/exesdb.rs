//! The requests to ExESDB 0.11, and to khepri and ra, in which it keeps its data.
//!
//! Reads do not use the gateway worker. It reports a failed read as an empty stream, drops events that it cannot fetch, and leaves
//! a process with a global name behind for each stream that was read. Appends do not use it
//! either: it waits for one commit at a time, and its writer checks the version and then overwrites
//! whatever has been stored since.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::error::StoreError;
use super::event::NewEvent;
use super::link::{Link, Route, millis, tagged};
use super::records::{as_map, event, map, new_event, utf8};
use crate::NodeName;
use crate::cluster::exesdb::Replicas;
use crate::otp::erpc::{RpcError, Script};
use crate::term::{Atom, Pid, Term, from_term};

/// The time limit for an answer that a healthy node gives at once.
pub(super) const AT_ONCE: Duration = Duration::from_secs(2);

/// The number of atoms that the client's other scripts add to a node with ExESDB. The first script,
/// `stores.erl`, checks that the node's atom table has room for them.
const ATOMS_OF_LATER_SCRIPTS: i64 = 70;
/// How many of those atoms the scripts for reads and writes add. These scripts do not check for
/// room in the atom table themselves, because the check takes time.
const ATOMS_OF_REQUESTS: i64 = 25;

/// A node that seems to run a store.
#[derive(Deserialize)]
pub(super) struct Host {
    pub(super) store: Atom,
    pub(super) node: NodeName,
    /// It is `false` for ReckonDB, which also keeps its stores in khepri.
    pub(super) is_exesdb: bool,
}

/// Returns the stores that `peer` knows, each with the nodes that seem to run it. The request contains no name of a store, because
/// the node would keep the atom of a misspelt one forever.
pub(super) async fn stores(link: &Link, peer: &NodeName) -> Result<Vec<Host>, StoreError> {
    let script = Script::new(include_bytes!("stores.etf"));
    let script = script.import("StoreIds", Replicas::store_ids());
    let script = script.leaving_atoms(ATOMS_OF_LATER_SCRIPTS);
    match script.run(link.runtime(), peer, AT_ONCE).await {
        // A peer that cannot evaluate the script is not a BEAM, so it has no stores.
        Err(RpcError::Undefined { .. } | RpcError::Error { .. }) => Ok(Vec::new()),
        hosts => hosts.map_err(|error| StoreError::failed(peer, error)),
    }
}

/// The result of `append.erl` and `append_one.erl`.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Appended {
    /// The result of khepri's write, and the pid of the store's ra server after it.
    Written(Term, Term),
    Refused(Term),
}

/// A store on one of its nodes.
#[derive(Debug, Clone)]
pub(super) struct ReplicaClient {
    pub(super) link: Link,
    pub(super) store: Atom,
    pub(super) node: NodeName,
    /// The time limit for a read or a write.
    pub(super) limit: Duration,
    /// The pid of the ra server that must still run the store, or else a request fails. With
    /// `None`, a request accepts whichever server runs on the node.
    pub(super) server: Option<Term>,
}

impl ReplicaClient {
    fn id(&self) -> Term {
        Term::Atom(self.store.clone())
    }

    pub(super) fn unexpected(&self, answer: &Term) -> StoreError {
        StoreError::failed(
            &self.node,
            format_args!("it answered {}", answer.to_elixir().without_captures()),
        )
    }

    /// Runs a script on the node within the time limit. The script also gets the variables `Store`
    /// and `Timeout` (in milliseconds).
    pub(super) async fn evaluate<T: DeserializeOwned>(
        &self,
        script: Script,
    ) -> Result<T, StoreError> {
        self.run(&self.route().await?, script).await
    }

    /// Runs a script like `evaluate`, on a node where it may be our first. It fails if the node's
    /// atom table lacks room for the atoms of this script and of later reads and writes.
    pub(super) async fn evaluate_first<T: DeserializeOwned>(
        &self,
        script: Script,
    ) -> Result<T, StoreError> {
        let script = self.with_variables(script).leaving_atoms(ATOMS_OF_REQUESTS);
        self.evaluate(script).await
    }

    fn with_variables(&self, script: Script) -> Script {
        let script = script.bind("Store", self.id());
        script.bind("Timeout", millis(self.limit))
    }

    async fn route(&self) -> Result<Route<'_>, StoreError> {
        Box::pin(self.link.route(&self.node, self.limit)).await
    }

    async fn run<T: DeserializeOwned>(
        &self,
        route: &Route<'_>,
        script: Script,
    ) -> Result<T, StoreError> {
        let mut script = self.with_variables(script);
        if let Some(server) = &self.server {
            let check = Script::new(include_bytes!("same_server.etf"));
            script = check
                .bind("Surveyed", server.clone())
                .import("Result", script);
        }
        let answer = route.call(script.request(&self.node)).await?;
        let answer = match (&self.server, tagged(&answer, "ok")) {
            (None, _) => &answer,
            (Some(_), Some([result])) => result,
            (Some(_), _) => return Err(self.replaced()),
        };
        from_term(answer).map_err(|error| {
            let reason = format_args!("it does not answer as ExESDB 0.11 does: {error}");
            StoreError::failed(&self.node, reason)
        })
    }

    fn replaced(&self) -> StoreError {
        StoreError::failed(&self.node, "its replica was stopped or replaced meanwhile")
    }

    /// Returns a clone that does not check whether the node still runs the same ra server. That
    /// saves a tenth of the time of a small request.
    pub(super) fn unchecked(&self) -> ReplicaClient {
        ReplicaClient {
            server: None,
            ..self.clone()
        }
    }

    /// Returns a clone with another time limit.
    pub(super) fn within(&self, limit: Duration) -> ReplicaClient {
        ReplicaClient {
            limit,
            ..self.clone()
        }
    }

    /// Returns the gateway worker of this node.
    async fn worker(&self) -> Result<Pid, StoreError> {
        let script = Script::new(include_bytes!("workers.etf"));
        let workers: Vec<Pid> = self.within(AT_ONCE).evaluate(script).await?;
        let worker = workers.into_iter().max();
        worker.ok_or_else(|| StoreError::NoWorker(self.node.clone()))
    }

    /// Checks that a majority follows this node now, and that the node has applied all acknowledged
    /// writes. Returns the number of members.
    pub(super) async fn confirm_leader(&self) -> Result<usize, StoreError> {
        let script = Script::new(include_bytes!("confirm.etf"));
        match self.within(AT_ONCE).evaluate(script).await? {
            Ok(0) => Err(StoreError::NoLeader),
            Ok(members) => Ok(members),
            Err(reason) => Err(self.refused("ra:consistent_query/3", &reason).await),
        }
    }

    /// Returns a property of each entry that matches `path`, by the last part of its path.
    async fn entries(
        &self,
        path: Term,
        property: &'static str,
    ) -> Result<Vec<(String, Term)>, StoreError> {
        let options = map([
            ("props_to_return", Term::list([Term::atom(property)])),
            ("timeout", millis(self.limit)),
        ]);
        let answer: Term = if self.server.is_some() {
            let script = Script::new(include_bytes!("entries.etf")).bind("Path", path);
            self.evaluate(script.bind("Options", options)).await?
        } else {
            let (function, arguments) =
                (("khepri_adv", "get_many"), vec![self.id(), path, options]);
            self.link
                .rpc(&self.node, function, arguments, self.limit)
                .await?
        };
        let Some([Term::Map(entries)]) = tagged(&answer, "ok") else {
            return Err(self.unexpected(&answer));
        };
        let key = if property == "payload" {
            "data"
        } else {
            property
        };
        let entries = entries.iter().filter_map(|(path, properties)| {
            let name = utf8(path.as_list()?.last()?)?;
            Some((name.to_owned(), as_map(properties)?.get_atom(key)?.clone()))
        });
        Ok(entries.collect())
    }

    /// Returns the number of events in one stream, or in each stream.
    pub(super) async fn lengths(
        &self,
        stream: Option<&str>,
    ) -> Result<BTreeMap<String, u64>, StoreError> {
        let path = Term::list([
            Term::atom("streams"),
            stream.map_or_else(wildcard, Term::from),
        ]);
        let entries = self.entries(path, "child_list_length").await?.into_iter();
        let lengths =
            entries.filter_map(|(name, length)| Some((name, length.as_int()?.try_into().ok()?)));
        Ok(lengths.collect())
    }

    /// Returns the number of events in `stream`.
    pub(super) async fn length(&self, stream: &str) -> Result<u64, StoreError> {
        Ok(self
            .lengths(Some(stream))
            .await?
            .remove(stream)
            .unwrap_or(0))
    }

    /// Returns the id of the event at each stream and version; `None` where there is no event.
    pub(super) async fn ids(
        &self,
        places: &[(&str, u64)],
    ) -> Result<Vec<Option<String>>, StoreError> {
        if places.is_empty() {
            return Ok(Vec::new());
        }
        let paths = places.iter().map(|&(stream, at)| event_path(stream, at));
        let script = Script::new(include_bytes!("ids.etf")).bind("Paths", Term::list(paths));
        let records: Vec<Term> = self.evaluate(script).await?;
        let ids = places.iter().zip(&records);
        let ids = ids.map(|(&(stream, at), record)| Some(event(stream, at, record)?.id));
        Ok(ids.collect())
    }

    /// Appends events if the stream has exactly `length` events, and returns whether it had.
    ///
    /// It calls `note_sent(true)` just before the request leaves, and `note_sent(false)` if the
    /// node refuses it. Between the two, the events may be stored, now or later, whatever is
    /// returned.
    pub(super) async fn append(
        &self,
        stream: &str,
        length: u64,
        events: &[NewEvent],
        mut note_sent: impl FnMut(bool),
    ) -> Result<bool, StoreError> {
        let script = if let [event] = events {
            Script::new(include_bytes!("append_one.etf"))
                .bind("Event", new_event(event))
                .bind("Version", Term::integer(length.into()))
        } else {
            let events = events.iter().zip(length..).map(|(event, at)| {
                Term::tuple([Term::integer(at.into()), event_key(at), new_event(event)])
            });
            Script::new(include_bytes!("append.etf")).bind("Events", Term::list(events))
        };
        let script = script
            .bind("Stream", stream)
            .bind("Path", next_event_path(stream, length));
        let route = self.route().await?;
        note_sent(true);
        let stream = Term::list([Term::atom("streams"), stream.into()]);
        match self.unchecked().run(&route, script).await? {
            Appended::Written(_, server) if self.server.as_ref() != Some(&server) => {
                Err(self.replaced())
            }
            Appended::Written(result, _) if result.as_atom() == Some("ok") => Ok(true),
            Appended::Written(result, _) if failed_at(&result) == Some(&stream) => Ok(false),
            Appended::Written(result, _) => Err(self.unexpected(&result)),
            Appended::Refused(reason) => {
                note_sent(false);
                let function = "ExESDB.StreamsHelper.to_event_record/5";
                Err(self.refused(function, &reason).await)
            }
        }
    }

    /// Waits until the store pushes any event, but no longer than `time`.
    pub(super) async fn wait_for_push(&self, time: Duration) -> Result<(), StoreError> {
        let topic = format!("{}:$all", self.store.as_str());
        let script = Script::new(include_bytes!("push.etf"));
        let script = script.bind("Topic", topic).bind("Wait", millis(time));
        self.within(time + AT_ONCE)
            .evaluate::<Atom>(script)
            .await
            .map(drop)
    }

    /// Returns the versions for which snapshots exist.
    pub(super) async fn snapshot_versions(
        &self,
        key: [&str; 2],
    ) -> Result<BTreeSet<u64>, StoreError> {
        let entries = self
            .entries(snapshot_path(key, wildcard()), "child_list_length")
            .await?;
        Ok(entries
            .iter()
            .filter_map(|(name, _)| name.parse().ok())
            .collect())
    }

    pub(super) async fn snapshot(
        &self,
        key: [&str; 2],
        version: u64,
    ) -> Result<Option<Term>, StoreError> {
        let path = snapshot_path(key, format!("{version:010}").into());
        Ok(self
            .entries(path, "payload")
            .await?
            .pop()
            .map(|(_, record)| record))
    }

    /// Asks the worker to store a snapshot, or to delete it if there is no `record`. The worker does not answer.
    pub(super) async fn set_snapshot(
        &self,
        [source, stream]: [&str; 2],
        version: u64,
        record: Option<&Term>,
    ) -> Result<(), StoreError> {
        let tag = record.map_or("delete_snapshot", |_| "record_snapshot");
        let request = [
            Term::atom(tag),
            self.id(),
            source.into(),
            stream.into(),
            Term::integer(version.into()),
        ];
        let request = Term::tuple(request.into_iter().chain(record.cloned()));
        let arguments = vec![Term::Pid(self.worker().await?), request];
        self.link
            .rpc(&self.node, ("gen_server", "cast"), arguments, self.limit)
            .await
            .map(drop)
    }
}

fn event_key(version: u64) -> Term {
    format!("{version:06}").into()
}

pub(super) fn event_path(stream: &str, version: u64) -> Term {
    Term::list([Term::atom("streams"), stream.into(), event_key(version)])
}

/// Returns the path of a new event. khepri writes there only if the stream has `length` events.
fn next_event_path(stream: &str, length: u64) -> Term {
    let condition = |name, value| Term::tuple([Term::atom(name), value]);
    let missing = condition("if_node_exists", Term::atom("false"));
    let mut fits = condition("if_child_list_length", Term::integer(length.into()));
    if length == 0 {
        fits = condition("if_any", Term::list([fits, missing.clone()]));
    }
    Term::list([
        Term::atom("streams"),
        condition("if_all", Term::list([stream.into(), fits])),
        condition("if_all", Term::list([event_key(length), missing])),
    ])
}

/// Returns the path whose condition was not met, from `{error, {khepri, Reason, Details}}`.
fn failed_at(result: &Term) -> Option<&Term> {
    let details = tagged(tagged(result, "error")?.first()?, "khepri")?.last()?;
    as_map(details)?.get_atom("node_path")
}

fn snapshot_path([source, stream]: [&str; 2], version: Term) -> Term {
    Term::list([
        Term::atom("snapshots"),
        source.into(),
        stream.into(),
        version,
    ])
}

/// Returns khepri's `*`.
fn wildcard() -> Term {
    Term::tuple(["if_name_matches", "any", "undefined"].map(Term::atom))
}
