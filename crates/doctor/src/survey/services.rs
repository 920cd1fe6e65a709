//! What a node says about the distributed systems that run on it.

use std::collections::BTreeMap;

use super::facts::Facts;
use super::gateway::Gateway;
use super::libraries;
use super::mnesia::Mnesia;
use super::peer::Peer;
use super::swarm::Swarm;
use super::tls::TlsUse;
use crate::cluster::Library;

/// The state of the distributed services on a node, such as Mnesia and ExESDB. A field is empty if
/// the node did not report it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Services {
    /// Mnesia, running or stopped.
    pub mnesia: Option<Mnesia>,
    /// The number of streams in each ExESDB store on the node. Only
    /// [`ConnectedPeers`](crate::ConnectedPeers) collects it, every 20 seconds.
    pub streams: BTreeMap<String, u64>,
    /// Swarm, if it runs there.
    pub(crate) swarm: Option<Swarm>,
    /// The gateway of ExESDB, if it runs there and has answered.
    pub(crate) gateway: Option<Gateway>,
    /// Libraries that give work to guests. Only a visit asks for them: a running node warns of them itself.
    pub(crate) libraries: Vec<Library>,
    /// How it uses TLS, if it does. Only a visit asks for it.
    pub(crate) tls: Option<TlsUse>,
}

impl Services {
    /// Returns the stores for which the node has a gateway worker.
    pub(crate) fn workers(&self) -> &[String] {
        self.gateway.as_ref().map_or(&[], |it| &it.workers)
    }

    /// Asks a node that is visited, for Swarm only if the stores of ExESDB are of interest.
    pub(super) async fn ask(peer: Peer<'_>, facts: &Facts, with_stores: bool) -> Services {
        let of_stores = async {
            match with_stores {
                true => tokio::join!(Swarm::ask(peer, facts), Gateway::ask(peer, facts)),
                false => (None, None),
            }
        };
        let (mnesia, (swarm, gateway), libraries, tls) = tokio::join!(
            Mnesia::ask(peer, facts),
            of_stores,
            libraries::ask(peer, facts),
            TlsUse::ask(peer, facts),
        );
        Services {
            mnesia,
            streams: BTreeMap::new(),
            swarm,
            gateway,
            libraries,
            tls,
        }
    }

    /// Asks a connected peer, again and again: only for what may change at any time, and takes little to answer.
    pub(super) async fn ask_again(peer: Peer<'_>, facts: &Facts) -> Services {
        Services {
            mnesia: Mnesia::ask_running(peer, facts).await,
            ..Services::default()
        }
    }
}
