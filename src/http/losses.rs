//! Tells the doctor which stores have lost events, and where their backup is.

use std::collections::BTreeSet;
use std::time::Duration;

use beamlink::Node;
use beamlink::doctor::Loss;
use beamlink::eventstore::BackupDirectory;
use beamlink::term::{Atom, to_term};

use super::backup::losses;
use super::live::Feed;
use super::server::HttpServer;

/// How long the doctor's question waits for the answers of the peers. The doctor waits 4 s.
const LIMIT: Duration = Duration::from_secs(3);

/// Lets the doctor ask `node` for the losses that its `backup` or its HTTP `server` knows of.
pub(crate) fn export_losses(
    node: &Node,
    backup: Option<BackupDirectory>,
    server: Option<&HttpServer>,
) {
    let feed = server.map(HttpServer::feed);
    let [module, function] = <[&str; 2]>::from(Loss::FUNCTION).map(Atom::from_static);
    // Register the function directly. `Node::export_async` would start a thread for ticks, which
    // only a program that blocks needs.
    node.functions().export(&module, &function, 0, move |_, _| {
        let (backup, feed) = (backup.clone(), feed.clone());
        async move { Ok(to_term(&known(backup, feed).await)?) }
    });
}

async fn known(backup: Option<BackupDirectory>, feed: Option<Feed>) -> Vec<Loss> {
    let Some(Feed { poll, past, .. }) = feed else {
        return losses(backup.as_ref(), &BTreeSet::new());
    };
    let answers = tokio::time::timeout(LIMIT, poll.answers_once()).await.ok();
    past.losses(answers.as_ref().map(|answers| &answers.peers))
}
