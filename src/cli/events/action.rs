//! Opens the store for a command.

use std::pin::pin;
use std::time::Duration;

use beamlink::eventstore::{Store, StoreError};
use beamlink::node::Visitor;

use super::{search, sides};
use crate::cli::exit::Exit;
use crate::cli::settings::{Events, Visit};
use crate::cli::visit::{self, Answer, Failure};
use crate::cli::{console, foreign, limits};

/// What a command does with an open store. The methods are those of [`visit::Command`].
pub(super) trait Action {
    fn check(&mut self) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns whether the command reads or writes the store that the majority of the nodes runs.
    fn uses_leader(&self) -> bool {
        true
    }

    /// Returns whether the command writes events.
    fn acts(&self) -> bool {
        false
    }

    /// Returns whether the command refuses a lone node that the user has not chosen. Such a node
    /// may only be cut off from the others, and deletes its events when it meets them.
    fn refuses_lone_node(&self) -> bool {
        self.acts()
    }

    /// Returns whether the command saves the store in a file.
    fn exports(&self) -> bool {
        false
    }

    /// Returns whether the result depends on the node, so that the user must choose it.
    fn needs_named_node(&self) -> bool {
        false
    }

    /// Finishes the command's output after `--timeout` has passed. The connection is closed by
    /// then, and `timed_out` is called next.
    async fn wind_up(&self) {}

    fn timed_out(&self, limit: Duration) -> Result<Answer, Failure> {
        Err(Failure::timeout(limit))
    }

    async fn run(
        &self,
        store: Store,
        visitor: &Visitor,
        settings: &Visit,
    ) -> Result<Answer, Failure>;
}

/// Finds a node, opens the store, runs `action`, and prints its result.
pub(super) fn run(mut action: impl Action, settings: &Events) -> Exit {
    let as_json = settings.visit.json;
    visit::begin(&settings.visit);
    if let Err(failure) = action.check() {
        return visit::tell(Err(failure), as_json);
    }
    let deadline = visit::Deadline::from_now(&settings.visit);
    let answer = async {
        let mut visitor = None;
        let answer = deadline
            .run(on_store(&action, settings, &mut visitor))
            .await;
        visit::leave(visitor.as_ref(), &settings.visit).await;
        if answer.is_err() {
            action.wind_up().await;
        }
        answer.unwrap_or_else(|limit| action.timed_out(limit))
    };
    visit::in_tokio(as_json, pin!(answer))
}

async fn on_store(
    action: &impl Action,
    settings: &Events,
    connected: &mut Option<Visitor>,
) -> Result<Answer, Failure> {
    if action.needs_named_node() && settings.search.is_some() {
        return Err(Failure::usage(
            "specify the node of the replica with --node",
        ));
    }
    let (visitor, visit, opened, is_guess) = search::connect(settings).await?;
    let visitor = &*connected.insert(visitor);
    let name = match &settings.store {
        Some(name) => name.clone(),
        None => only_store(visitor).await?,
    };
    let mut store = match opened {
        Some(opened) => opened?,
        None => Store::open_at_once(visitor, &name).await?,
    };
    if let Err(StoreError::Starting(node)) = store.last_health().writable()
        && action.uses_leader()
    {
        let note = format!("{node} has just started: waiting for it to meet other nodes");
        console::note(foreign::line(&note));
        // Without `--timeout`, wait here: `Store::open` waits for a node that has just started.
        // With `--timeout`, leave the waiting to the request, which then fails with an error that
        // names the cause.
        if visit.timeout.is_none() {
            store = Store::open(visitor, &name).await?;
        }
    }
    if let Some(limit) = visit.timeout {
        // Give the store 3/4 of `--timeout`, so that it times out before the command does. Its
        // error names the cause, and that of the command does not.
        store = store.with_timeout(limit * 3 / 4);
    }
    if action.uses_leader() {
        sides::check(&store, visitor.peer(), settings.search.is_none())?;
    }
    if is_guess && action.refuses_lone_node() {
        sides::refuse_lone(&store, &visit.node_argument, settings.cookie_flag)?;
    }
    if action.acts() || action.exports() {
        sides::note_lone(&store, (!action.uses_leader()).then(|| visitor.peer()));
    }
    let result = action.run(store, visitor, &visit).await;
    result.map_err(|failure| match failure.exit {
        Exit::Lost => visit::with_cause(failure, visitor),
        _ => failure,
    })
}

async fn only_store(visitor: &Visitor) -> Result<String, Failure> {
    let peer = visitor.peer();
    match &Store::names(visitor).await?[..] {
        [name] => Ok(name.clone()),
        [] => Err(Failure::remote(format!(
            "found no ExESDB store through {peer}: specify a member or a gateway with --node"
        ))),
        names => Err(Failure::usage(format!(
            "{peer} knows of several stores, {names:?}: choose one with --store"
        ))),
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Failure {
        match error {
            StoreError::NotConnected => Failure::new(
                Exit::Lost,
                "connection lost; specify another member with --node",
            ),
            StoreError::Timeout(_) => Failure::new(Exit::Timeout, error),
            StoreError::TooLarge(_) => Failure::remote(format!("{error}{}", limits::advice())),
            _ => Failure::remote(error),
        }
    }
}
