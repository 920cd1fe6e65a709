//! `global`: we are not a member of it, and say so in the way that lets all nodes continue.
//!
//! Each peer opens with `init_connect`, and `global:sync/0` would wait for us forever. One `in_sync` cast puts us into the
//! `synced` list of the peer and ends that. We never enter its `known` list, so it sends no locks, names or partition
//! messages (docs/PROTOCOL.md, 5.2; `lib/kernel/src/global.erl`, `handle_cast({in_sync, …})`). Nothing else is ever sent to
//! a `global_name_server`, least of all `lost_connection`, which it believes from anyone.

use super::gen_server::{Asked, next};
use crate::NodeName;
use crate::runtime::{Destination, Process};
use crate::term::Term;

pub(super) async fn run(mut process: Process) {
    loop {
        let Asked::Cast(request) = next(&mut process).await else {
            continue;
        };
        let Some(peer) = initiator(&request) else {
            continue;
        };
        let own = Term::Atom(process.runtime().name().atom().clone());
        let in_sync = Term::tuple([Term::atom("in_sync"), own, Term::from(true)]);
        let cast = Term::tuple([Term::atom("$gen_cast"), in_sync]);
        let to = Destination::from(("global_name_server", &peer));
        process.runtime().answer(process.pid(), &to, cast);
    }
}

/// The node of `{init_connect, {Version, Tag}, Node, InitMessage}`.
fn initiator(request: &Term) -> Option<NodeName> {
    match request.as_tuple()? {
        [head, _version, node, _message] if head.as_atom() == Some("init_connect") => {
            NodeName::new(node.as_atom()?).ok()
        }
        _ => None,
    }
}
