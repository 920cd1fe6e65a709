//! The requests to ExESDB 0.11, and to khepri and ra, in which it keeps its data.
//!
//! Reads do not use the gateway worker. It reports a failed read as an empty stream, drops events that it cannot fetch, and leaves
//! a process with a global name behind for each stream that was read.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use super::error::StoreError;
use super::event::{Event, NewEvent};
use super::health::View;
use super::link::{Function, Link, Variables, millis, tagged};
use super::records::{Reply, as_map, event, map, new_event, reply, utf8};
use crate::NodeName;
use crate::otp::erpc::RpcError;
use crate::term::{Atom, Export, Pid, Term};

/// The time limit for an answer that a healthy node gives at once.
pub(super) const AT_ONCE: Duration = Duration::from_secs(2);

const STORES: &str = include_str!("stores.erl");
const WORKERS: &str = include_str!("workers.erl");
const PUSH: &str = include_str!("push.erl");

const STORE_IDS: Function = ("khepri_cluster", "get_store_ids");

/// Returns the stores that `peer` knows, each with the nodes that seem to run it. The request contains no name of a store, because
/// the node would keep the atom of a misspelt one forever.
pub(super) async fn stores(
    link: &Link,
    peer: &NodeName,
) -> Result<Vec<(Atom, NodeName)>, StoreError> {
    let answer = match link.evaluate_direct(peer, STORES, AT_ONCE).await {
        Ok(answer) => answer,
        // The peer is not a BEAM.
        Err(RpcError::Undefined { .. } | RpcError::Error { .. }) => Term::nil(),
        Err(error) => return Err(StoreError::failed(peer, error)),
    };
    let stores = answer.as_list().unwrap_or_default().iter();
    let stores = stores.filter_map(|store| match store.as_tuple()? {
        [Term::Atom(id), node] => Some((id.clone(), node.as_atom()?.parse().ok()?)),
        _ => None,
    });
    Ok(stores.collect())
}

/// A store on one of its nodes.
#[derive(Debug, Clone)]
pub(super) struct Replica {
    pub(super) link: Link,
    pub(super) store: Atom,
    pub(super) node: NodeName,
    /// The time limit for a read or a write.
    pub(super) limit: Duration,
}

impl Replica {
    fn id(&self) -> Term {
        Term::Atom(self.store.clone())
    }

    pub(super) fn unexpected(&self, answer: &Term) -> StoreError {
        StoreError::failed(
            &self.node,
            format_args!("it answered {}", answer.to_elixir()),
        )
    }

    async fn ask(&self, function: Function, arguments: Vec<Term>) -> Result<Term, StoreError> {
        self.link
            .rpc(&self.node, function, arguments, AT_ONCE)
            .await
    }

    /// Lets the node evaluate Erlang expressions within the time limit, and returns the value of
    /// the last one. The script also gets the variables `Store` and `Timeout` (in milliseconds).
    pub(super) async fn evaluate(
        &self,
        script: &'static str,
        mut variables: Variables,
    ) -> Result<Term, StoreError> {
        variables.extend([("Store", self.id()), ("Timeout", millis(self.limit))]);
        let Replica { link, node, .. } = self;
        link.evaluate(node, script, variables, self.limit).await
    }

    /// Returns a clone with another time limit.
    fn within(&self, limit: Duration) -> Replica {
        Replica {
            limit,
            ..self.clone()
        }
    }

    /// Returns what the node says about the store; `None` if it does not run it.
    pub(super) async fn view(&self) -> Result<Option<View>, StoreError> {
        let ids = self.ask(STORE_IDS, vec![]).await?;
        if !ids.as_list().unwrap_or_default().contains(&self.id()) {
            return Ok(None);
        }
        let (leader, members, worker) = tokio::join!(
            self.ask(("ra_leaderboard", "lookup_leader"), vec![self.id()]),
            self.ask(("ra_leaderboard", "lookup_members"), vec![self.id()]),
            self.worker(),
        );
        Ok(Some(View {
            leader: node_of(&leader?),
            members: members?
                .as_list()
                .unwrap_or_default()
                .iter()
                .filter_map(node_of)
                .collect(),
            has_worker: worker.is_ok(),
        }))
    }

    /// Returns the gateway worker of this node. All clients choose the same one if there are several.
    pub(super) async fn worker(&self) -> Result<Pid, StoreError> {
        let answer = self.within(AT_ONCE).evaluate(WORKERS, vec![]).await?;
        let workers = answer.as_list().unwrap_or_default().iter();
        let workers = workers.filter_map(|worker| match worker {
            Term::Pid(pid) => Some(pid),
            _ => None,
        });
        let worker = workers.max().cloned();
        worker.ok_or_else(|| StoreError::NoWorker(self.node.clone()))
    }

    /// Checks that a majority follows this node now, and that the node has applied all acknowledged writes. A new leader that has
    /// not would give a version to a second event.
    pub(super) async fn confirm_leader(&self) -> Result<(), StoreError> {
        let server = Term::tuple([self.id(), Term::Atom(self.node.atom().clone())]);
        let arguments = vec![
            server.clone(),
            export(("erlang", "is_tuple"), 1),
            millis(AT_ONCE),
        ];
        let answer = self.ask(("ra", "consistent_query"), arguments).await?;
        match tagged(&answer, "ok") {
            Some([_, leader]) if *leader == server => Ok(()),
            _ => Err(StoreError::NoLeader),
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
        let arguments = vec![self.id(), path, options];
        let answer = self
            .link
            .rpc(
                &self.node,
                ("khepri_adv", "get_many"),
                arguments,
                self.limit,
            )
            .await?;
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

    /// Returns the events of these versions, and fails if one is missing.
    pub(super) async fn events(
        &self,
        stream: &str,
        versions: Range<u64>,
    ) -> Result<Vec<Event>, StoreError> {
        if versions.is_empty() {
            return Ok(Vec::new());
        }
        let repeated = |term: Term| Term::list(versions.clone().map(|_| term.clone()));
        let path = |version| {
            Term::list([
                Term::atom("streams"),
                stream.into(),
                format!("{version:06}").into(),
            ])
        };
        // One query for each event lets the writes of others pass between them.
        let arguments = vec![
            export(("khepri", "get"), 3),
            repeated(self.id()),
            Term::list(versions.clone().map(path)),
            repeated(map([("timeout", millis(self.limit))])),
        ];
        let answer = self
            .link
            .rpc(&self.node, ("lists", "zipwith3"), arguments, self.limit)
            .await?;
        let mut records = answer.as_list().unwrap_or_default().iter();
        let events = versions.map(|version| {
            let record = records.next().unwrap_or(&answer);
            event(stream, version, record).ok_or_else(|| self.unexpected(record))
        });
        events.collect()
    }

    /// Appends events if the stream has exactly `length` events. After an error they may be stored.
    pub(super) async fn append(
        &self,
        worker: &Pid,
        stream: &str,
        length: u64,
        events: &[NewEvent],
    ) -> Result<Reply, StoreError> {
        let version = Term::integer((i128::from(length) - 1).into());
        let events = Term::list(events.iter().map(new_event));
        let request = [
            Term::atom("append_events"),
            self.id(),
            stream.into(),
            version,
            events,
        ];
        self.write(worker, Term::tuple(request)).await
    }

    /// Waits until this node has finished all earlier appends to `stream`. An append of no events queues behind them, both at the
    /// worker and at the writer of the stream, which goes on if the worker is killed.
    pub(super) async fn drain(&self, stream: &str) -> Result<(), StoreError> {
        let request = [
            Term::atom("append_events"),
            self.id(),
            stream.into(),
            Term::nil(),
        ];
        match self
            .write(&self.worker().await?, Term::tuple(request))
            .await?
        {
            Reply::Stored | Reply::WrongVersion => Ok(()),
            Reply::NoWorker => Err(StoreError::NoWorker(self.node.clone())),
        }
    }

    async fn write(&self, worker: &Pid, request: Term) -> Result<Reply, StoreError> {
        match self
            .link
            .call(&self.node, worker, request, self.limit)
            .await?
        {
            Some(answer) => reply(&answer).ok_or_else(|| self.unexpected(&answer)),
            None => Ok(Reply::NoWorker),
        }
    }

    /// Waits until the store pushes any event, but no longer than `time`.
    pub(super) async fn wait_for_push(&self, time: Duration) -> Result<(), StoreError> {
        let topic = format!("{}:$all", self.store.as_str());
        let variables = vec![("Topic", topic.into()), ("Wait", millis(time))];
        let patient = self.within(time + AT_ONCE);
        patient.evaluate(PUSH, variables).await.map(drop)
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

fn snapshot_path([source, stream]: [&str; 2], version: Term) -> Term {
    Term::list([
        Term::atom("snapshots"),
        source.into(),
        stream.into(),
        version,
    ])
}

/// Returns the node of a server of ra, `{Name, Node}`.
fn node_of(server: &Term) -> Option<NodeName> {
    server.as_tuple()?.get(1)?.as_atom()?.parse().ok()
}

/// Returns khepri's `*`.
fn wildcard() -> Term {
    Term::tuple(["if_name_matches", "any", "undefined"].map(Term::atom))
}

fn export((module, function): Function, arity: u8) -> Term {
    let (module, function) = (Atom::from_static(module), Atom::from_static(function));
    Term::Export(Box::new(Export {
        module,
        function,
        arity,
    }))
}
