//! What a node says about the distributed systems that run on it.

use std::collections::BTreeMap;

use super::facts::Facts;
use super::libraries;
use super::mnesia::Mnesia;
use super::peer::Peer;
use super::swarm::Swarm;
use super::tls::TlsUse;
use crate::cluster::Library;

/// What a node says about the distributed systems that run on it. Answers that are missing leave their field empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Services {
    /// Mnesia, running or stopped.
    pub mnesia: Option<Mnesia>,
    /// The number of streams in each store of ExESDB that runs there. Only a running node asks for it, every 20 seconds.
    pub streams: BTreeMap<String, u64>,
    /// Swarm, if it runs there.
    pub(crate) swarm: Option<Swarm>,
    /// Whether ExESDB's `ClusterMonitor` crashes there at each `nodeup` and `nodedown`.
    pub(crate) has_exesdb_defect: bool,
    /// Libraries that give work to guests. Only a visit asks for them: a running node warns of them itself.
    pub(crate) libraries: Vec<Library>,
    /// How it uses TLS, if it does. Only a visit asks for it.
    pub(crate) tls: Option<TlsUse>,
}

impl Services {
    /// Asks a node that is visited, for Swarm only if the stores of ExESDB are of interest.
    pub(super) async fn ask(peer: Peer<'_>, facts: &Facts, with_stores: bool) -> Services {
        let swarm = async {
            if with_stores {
                Swarm::ask(peer, facts).await
            } else {
                None
            }
        };
        let defect = async { with_stores && facts.runs_exesdb() && peer.has_exesdb_defect().await };
        let (mnesia, swarm, has_exesdb_defect, libraries, tls) = tokio::join!(
            Mnesia::ask(peer, facts),
            swarm,
            defect,
            libraries::ask(peer, facts),
            TlsUse::ask(peer, facts),
        );
        Services {
            mnesia,
            streams: BTreeMap::new(),
            swarm,
            has_exesdb_defect,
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
