//! Tells the doctor which stores this node knows, which have lost events, and where the backup is.

use std::collections::BTreeSet;
use std::time::Duration;

use beamlink::Node;
use beamlink::doctor::{KnownStore, Loss};
use beamlink::eventstore::BackupDirectory;
use beamlink::term::{Atom, to_term};

use super::backup::losses;
use super::known_stores::known_stores;
use super::live::Feed;
use super::server::HttpServer;

/// How long the doctor's question waits for the answers of the peers. The doctor waits 4 s.
const LIMIT: Duration = Duration::from_secs(3);

/// Lets the doctor ask `node` for the stores and the losses that its `backup` or its HTTP `server`
/// knows of.
pub(crate) fn export_losses(
    node: &Node,
    backup: Option<BackupDirectory>,
    server: Option<&HttpServer>,
) {
    let feed = server.map(HttpServer::feed);
    // Register the functions directly. `Node::export_async` would start a thread for ticks, which
    // only a program that blocks needs.
    let [module, function] = <[&str; 2]>::from(KnownStore::FUNCTION).map(Atom::from_static);
    let sources = (backup.clone(), feed.clone());
    node.functions().export(&module, &function, 0, move |_, _| {
        let (backup, feed) = sources.clone();
        async move { Ok(to_term(&stores(backup, feed).await)?) }
    });
    let [module, function] = <[&str; 2]>::from(Loss::FUNCTION).map(Atom::from_static);
    node.functions().export(&module, &function, 0, move |_, _| {
        let (backup, feed) = (backup.clone(), feed.clone());
        async move { Ok(to_term(&known(backup, feed).await)?) }
    });
}

async fn stores(backup: Option<BackupDirectory>, feed: Option<Feed>) -> Vec<KnownStore> {
    let Some(Feed { poll, past, .. }) = feed else {
        return known_stores(backup.as_ref(), []);
    };
    // Ask the peers first, because the members are old if nobody has looked at the page. Without
    // an answer in time, the old ones are still the best guess.
    let _ = tokio::time::timeout(LIMIT, poll.answers_once()).await;
    past.known_stores()
}

async fn known(backup: Option<BackupDirectory>, feed: Option<Feed>) -> Vec<Loss> {
    let Some(Feed { poll, past, .. }) = feed else {
        return losses(backup.as_ref(), &BTreeSet::new());
    };
    let answers = tokio::time::timeout(LIMIT, poll.answers_once()).await.ok();
    past.losses(answers.as_ref().map(|answers| &answers.peers))
}
