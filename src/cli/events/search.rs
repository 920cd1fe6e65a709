//! Finds a node of the store if the settings name none.

use std::mem::replace;

use beamlink::eventstore::{Store, StoreError};
use beamlink::node::Visitor;
use tokio::time::Instant;

use super::sides;
use crate::cli::exit::Exit;
use crate::cli::settings::{Events, Visit};
use crate::cli::visit::search::{self, Choice};
use crate::cli::visit::{Failure, arrive};
use crate::cli::{console, foreign};

/// The result of opening the store, if the search has done that. The command does not open it
/// again, because a member that hangs would delay it twice.
type Opened = Option<Result<Store, StoreError>>;

/// Connects to the node that the user has named. If there is none, it connects to `ex_esdb` on this
/// host, or else to the first node of the cluster that knows the store. If peers are given, either
/// must be in their cluster. Otherwise the node of this host must not have another gossip secret.
/// Returns the connection and the settings that were used for it. The last value says whether the
/// node is our own guess: it is not named, not `ex_esdb` on this host, and not the only peer.
pub(super) async fn connect(settings: &Events) -> Result<(Visitor, Visit, Opened, bool), Failure> {
    let begun = Instant::now();
    let mut failure = match arrive(&settings.visit).await {
        Ok(visitor) => return Ok((visitor, settings.visit.settled(), None, false)),
        Err(failure) => failure,
    };
    let Some(search) = &settings.search else {
        return Err(failure);
    };
    let is_absent = [Exit::Unresolved, Exit::EpmdDown, Exit::NameUnknown].contains(&failure.exit);
    // The attempt above has failed with `Usage` if this host's node is of another cluster.
    let is_foreign = failure.exit == Exit::Usage;
    if is_absent || is_foreign || !settings.visit.peers.is_empty() {
        let (search, base) = search.as_ref().map_err(Failure::usage)?;
        let check = async |visitor: &Visitor| choice(visitor, settings.store.as_ref()).await;
        // Say at once that the node has another secret, because the user may have meant it.
        if is_foreign && settings.visit.peers.is_empty() {
            console::note(foreign::line(&failure.message));
        }
        // Keep the message about a refused node, because it may be the last member that runs. Take
        // it out of `failure`, which the search may return, so that the error has it only once.
        let refusal = is_foreign.then(|| {
            let refusal = replace(&mut failure.message, "found no other node".to_owned());
            format!("; {refusal}")
        });
        match search::first(search, base, failure, begun, check).await {
            Ok((visitor, visit, opened)) => {
                let is_only_peer =
                    matches!(&search.peers[..], [only] if only.to_string() == visit.node_argument);
                return Ok((visitor, visit, opened, !is_only_peer));
            }
            Err(last) => failure = last,
        }
        failure.message.extend(refusal);
    }
    failure.message += "; specify a member or a gateway of the store with --node";
    Err(failure)
}

/// Fails unless the visited node knows the store. A store of one member that would join others is
/// the last choice, because its node may only be cut off from them.
async fn choice(visitor: &Visitor, store: Option<&String>) -> Result<Choice<Opened>, Failure> {
    let names = Store::names(visitor).await.unwrap_or_default();
    let peer = visitor.peer();
    match store {
        _ if names.is_empty() => Err(Failure::remote(format!(
            "found no ExESDB store through {peer}"
        ))),
        Some(store) if !names.contains(store) => Err(Failure::remote(format!(
            "there is no store {store:?}: {peer} knows of {names:?}"
        ))),
        _ => {
            let store = Store::open_at_once(visitor, store.unwrap_or(&names[0])).await;
            match store.as_ref().ok().and_then(sides::lone_member) {
                // Open this store again later, because it may meet the others during the search.
                Some(_) => Ok(Choice::Last(None)),
                None => Ok(Choice::Good(Some(store))),
            }
        }
    }
}
