//! Finds a node of the store if the settings name none. The search sends no heartbeat and visits
//! nodes as a hidden one, so no node learns a name that it would dial.

use std::collections::HashSet;
use std::time::Duration;

use beamlink::doctor::discovery::{Candidate, Candidates, HeardNode, Key, Listening, News};
use beamlink::eventstore::Store;
use beamlink::gossip::Gossip;
use beamlink::node::Visitor;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, timeout_at};

use crate::cli::console;
use crate::cli::exit::Exit;
use crate::cli::settings::{Events, Peer, Search, Visit};
use crate::cli::visit::{Failure, arrive};

/// libcluster sends a heartbeat at least every 5 s.
const LISTEN: Duration = Duration::from_secs(6);
/// Anybody can send heartbeats, so the number of visits needs a limit.
const MOST_NODES: usize = 64;

/// Connects to the node that is given, to `ex_esdb` on this host, or to the first peer or sender of
/// heartbeats that knows the store. Returns the settings of that visit, too.
pub(super) async fn connect(settings: &Events) -> Result<(Visitor, Visit), Failure> {
    let mut failure = match arrive(&settings.visit).await {
        Ok(visitor) => return Ok((visitor, settings.visit.clone())),
        Err(failure) => failure,
    };
    let Some(search) = &settings.search else {
        return Err(failure);
    };
    if [Exit::Unresolved, Exit::EpmdDown, Exit::NameUnknown].contains(&failure.exit) {
        match among_others(settings, search.as_ref().map_err(Failure::usage)?, failure).await {
            Ok(found) => return Ok(found),
            Err(last) => failure = last,
        }
    }
    failure.message += "; specify a member or a gateway of the store with --node";
    Err(failure)
}

/// Visits all nodes at the same time, so that a silent one delays nothing. `absent` says why this
/// host has no node.
async fn among_others(
    settings: &Events,
    search: &Search,
    mut absent: Failure,
) -> Result<(Visitor, Visit), Failure> {
    search.warnings.iter().for_each(console::warning);
    let visit = |peer| with_store(search.visit(&settings.visit, peer), &settings.store);
    let mut visits: FuturesUnordered<_> = search.peers.iter().cloned().map(visit).collect();
    let mut tried: HashSet<_> = search.peers.iter().map(|peer| peer.node.clone()).collect();
    let mut listening = search.gossip.as_ref().map(listen);
    let (end, mut is_listening) = (Instant::now() + LISTEN, listening.is_some());
    let mut failure: Option<Failure> = None;
    loop {
        tokio::select! {
            Some(visited) = visits.next() => match visited {
                Ok(found) => return Ok(found),
                // That a node has no store is the least likely cause.
                Err(last) if failure.is_some() && last.exit == Exit::Remote => {}
                Err(last) => failure = Some(last),
            },
            heard = timeout_at(end, next(&mut listening, search)), if is_listening => match heard {
                Ok(Some(peer)) if tried.len() < MOST_NODES && tried.insert(peer.node.clone()) => {
                    visits.push(visit(peer));
                }
                Ok(Some(_)) => {}
                Ok(None) | Err(_) => is_listening = false,
            },
            else => break,
        }
    }
    if listening.is_some() {
        absent.message += "; no heartbeat from the configured cluster arrived either \
            (run `beamlink doctor` to find out why)";
    }
    Err(failure.unwrap_or(absent))
}

async fn with_store(visit: Visit, store: &Option<String>) -> Result<(Visitor, Visit), Failure> {
    let visitor = arrive(&visit).await?;
    let names = Store::names(&visitor).await.unwrap_or_default();
    let peer = visitor.peer();
    match store {
        _ if names.is_empty() => Err(Failure::remote(format!(
            "found no ExESDB store through {peer}"
        ))),
        Some(store) if !names.contains(store) => Err(Failure::remote(format!(
            "there is no store {store:?}: {peer} knows of {names:?}"
        ))),
        _ => Ok((visitor, visit)),
    }
}

fn listen(gossip: &Gossip) -> Listening {
    let secrets = gossip.secret.iter().chain(&gossip.old_secret);
    let candidates = secrets.map(|secret| Candidate {
        label: String::new(),
        secret: secret.clone(),
    });
    Listening::begin(gossip, Candidates::new(candidates))
}

/// Waits for a node of the cluster that sends heartbeats. Returns `None` if no socket is open.
async fn next(listening: &mut Option<Listening>, search: &Search) -> Option<Peer> {
    let (listening, gossip) = (listening.as_mut()?, search.gossip.as_ref()?);
    loop {
        if let News::Node(row) = listening.next().await?
            && let Some(heard) = listening.table().nodes().get(row)
            && is_of_cluster(heard, gossip, search)
        {
            let (node, port, host) = (heard.node.clone(), None, None);
            return Some(Peer { node, port, host });
        }
    }
}

/// Returns whether `join` would accept the heartbeats. The sockets also hear other clusters, whose
/// stores must not get our events.
fn is_of_cluster(heard: &HeardNode, gossip: &Gossip, search: &Search) -> bool {
    let takes_plain = gossip.secret.iter().all(|it| it.expose().is_empty());
    (takes_plain || heard.key != Key::Plain)
        && heard.to.iter().any(|(address, port)| {
            *port == gossip.port && (!address.is_multicast() || search.groups.contains(address))
        })
}
