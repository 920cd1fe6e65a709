//! What a node says about Mnesia, the database of RabbitMQ, ejabberd and others.

use super::facts::Facts;
use super::peer::Peer;
use crate::NodeName;
use crate::term::Term;

/// The state of Mnesia, Erlang's distributed database, as one node reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Mnesia {
    /// Whether Mnesia is running. A stopped Mnesia still reports its members.
    pub is_running: bool,
    /// The nodes that have a part of the database, also those that are down: `db_nodes`.
    pub members: Vec<NodeName>,
    /// The members with which this node replicates, including itself: `running_db_nodes`.
    pub running: Vec<NodeName>,
}

impl Mnesia {
    /// Asks also where it is stopped. A node that never used Mnesia is not made to load its code.
    pub(super) async fn ask(peer: Peer<'_>, facts: &Facts) -> Option<Mnesia> {
        let is_loaded = async {
            let loaded = peer.get("erlang", "module_loaded", vec![Term::atom("mnesia")]);
            loaded.await == Some(Term::from(true))
        };
        if facts.is_beam() && (facts.runs("mnesia") || is_loaded.await) {
            system_info(peer).await
        } else {
            None
        }
    }

    /// Asks only where it runs, by one call.
    pub(super) async fn ask_running(peer: Peer<'_>, facts: &Facts) -> Option<Mnesia> {
        if facts.runs("mnesia") {
            system_info(peer).await
        } else {
            None
        }
    }
}

async fn system_info(peer: Peer<'_>) -> Option<Mnesia> {
    let items = ["is_running", "db_nodes", "running_db_nodes"].map(Term::atom);
    let answers = peer.map(("mnesia", "system_info"), items.to_vec()).await?;
    let [state, members, running] = answers.as_slice() else {
        return None;
    };
    let sorted = |nodes: &Term| {
        let mut nodes = NodeName::all_in(nodes);
        nodes.sort();
        nodes
    };
    Some(Mnesia {
        is_running: state.as_atom() == Some("yes"),
        members: sorted(members),
        running: sorted(running),
    })
}
