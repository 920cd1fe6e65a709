//! Opens the store for a command.

use std::time::Duration;

use beamlink::eventstore::{Store, StoreError};
use beamlink::node::Visitor;

use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::visit::{Answer, Command, Failure, Target};

/// What a command does with an open store. The methods are those of [`Command`].
pub(super) trait Action {
    fn check(&mut self) -> Result<(), Failure> {
        Ok(())
    }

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

pub(super) struct OnStore<A> {
    pub(super) target: Target,
    pub(super) store: Option<String>,
    pub(super) action: A,
}

impl<A: Action> Command for OnStore<A> {
    fn target(&self) -> &Target {
        &self.target
    }

    fn check(&mut self) -> Result<(), Failure> {
        self.action.check()
    }

    fn timed_out(&self, limit: Duration) -> Result<Answer, Failure> {
        self.action.timed_out(limit)
    }

    async fn run(&self, visitor: &Visitor, settings: &Visit) -> Result<Answer, Failure> {
        let mut store = match &self.store {
            Some(name) => Store::open(visitor, name).await?,
            None => Store::open(visitor, &only_store(visitor).await?).await?,
        };
        if let Some(limit) = settings.timeout {
            // The store gives up first, because its error names the cause.
            store = store.with_timeout(limit * 3 / 4);
        }
        self.action.run(store, visitor, settings).await
    }
}

async fn only_store(visitor: &Visitor) -> Result<String, Failure> {
    let peer = visitor.peer();
    match &Store::names(visitor).await?[..] {
        [name] => Ok(name.clone()),
        [] => Err(Failure::remote(format!(
            "{peer} knows no store of ExESDB: name a member or a gateway by --node"
        ))),
        names => Err(Failure::usage(format!(
            "{peer} knows the stores {names:?}: choose one by --store"
        ))),
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Failure {
        match error {
            StoreError::NotConnected => Failure::new(
                Exit::Lost,
                "connection lost: the node has gone; name another member by --node",
            ),
            StoreError::Timeout(_) => Failure::new(Exit::Timeout, error),
            _ => Failure::remote(error),
        }
    }
}
