//! Libraries on a node that give work to guests.

use super::facts::Facts;
use super::peer::Peer;
use crate::cluster::{LibrariesInUse, Library};
use crate::term::Term;

/// Asks a BEAM for its registered names, from which the libraries in use are known.
pub(super) async fn ask(peer: Peer<'_>, facts: &Facts) -> Vec<Library> {
    if !facts.is_beam() {
        return Vec::new();
    }
    let registered = peer.get("erlang", "registered", vec![]).await;
    let registered = registered.unwrap_or_else(Term::nil);
    let names = registered.as_list().unwrap_or_default().iter();
    let names: Vec<&str> = names.filter_map(Term::as_atom).collect();
    let applications: Vec<&str> = facts.applications.iter().map(String::as_str).collect();
    let in_use = LibrariesInUse::of(&applications, &names);
    in_use
        .confirmed(peer.runtime(), peer.node())
        .await
        .libraries
}
