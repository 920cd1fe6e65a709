//! Separates the nodes of another cluster on the same network: they have another gossip secret and another cookie, and no
//! node here lists them.

use super::node::Examined;
use super::reach::Obstacle;
use crate::NodeName;
use crate::dist::HandshakeError;
use crate::heartbeats::{Key, Reason, Table};

/// Returns the nodes of this cluster, and those of others. Nodes that the user named are never of another cluster, nor are
/// those that differ only in secret or cookie: such a difference is a fault to report.
pub(super) fn separate(
    all: Vec<Examined>,
    named: &[NodeName],
    heartbeats: &Table,
) -> (Vec<Examined>, Vec<Examined>) {
    let is_known =
        |node: &NodeName| named.contains(node) || all.iter().any(|other| other.lists(node));
    // Without a node that accepts our cookie, there is no cluster here to compare with.
    let has_own = all.iter().any(|node| node.facts.is_some());
    let belongs = |node: &Examined| {
        let is_of_another = has_own
            && refuses_cookie(node)
            && !is_known(&node.node)
            && has_other_secret(node, &all, heartbeats);
        !is_of_another
    };
    let belongs: Vec<bool> = all.iter().map(belongs).collect();
    let (own, others): (Vec<_>, Vec<_>) = all
        .into_iter()
        .zip(belongs)
        .partition(|(_, belongs)| *belongs);
    let nodes = |pairs: Vec<(Examined, bool)>| pairs.into_iter().map(|(node, _)| node).collect();
    (nodes(own), nodes(others))
}

fn refuses_cookie(node: &Examined) -> bool {
    matches!(
        node.stopped(),
        Some((
            _,
            Obstacle::Handshake(HandshakeError::CookieDiffers | HandshakeError::CookieRefused)
        ))
    )
}

/// Returns whether its heartbeats cannot be decrypted with any known secret, or are plain where ours are encrypted.
fn has_other_secret(node: &Examined, all: &[Examined], heartbeats: &Table) -> bool {
    let mut gossip = all
        .iter()
        .filter_map(|node| node.facts.as_ref()?.gossip.as_ref());
    let mut rows = heartbeats.nodes().iter();
    if let Some(row) = rows.find(|row| row.node == node.node) {
        return row.key == Key::Plain && gossip.any(|gossip| gossip.secret.is_some());
    }
    let is_encrypted = |reason| matches!(reason, Reason::OtherSecret | Reason::NoSecret);
    let mut unreadable = heartbeats.unreadable().iter();
    unreadable.any(|row| is_encrypted(row.reason) && node.reach.address == Some(row.source))
}
