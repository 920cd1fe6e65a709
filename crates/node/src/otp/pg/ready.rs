//! Waits until the scopes of the peers and ours have exchanged their members.

use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use tokio::time::{timeout, timeout_at};

use super::{Groups, Handle, JoinError};
use crate::dist::Flags;
use crate::lock::Lock;
use crate::otp::kept::{TURN_LIMIT, await_turn};
use crate::runtime::{Line, Need, Runtime};
use crate::term::Atom;
use crate::timer::after;

impl Groups {
    /// Waits until this node has [joined](crate::Node::joined), and has exchanged its group members
    /// with all connected nodes. It also returns `Ok` if no member of the cluster has come.
    ///
    /// [`Node::serve_parent`](crate::Node::serve_parent) does this automatically. The
    /// [module](super) has an example.
    ///
    /// # Errors
    /// Returns [`JoinError::Unconfirmed`] if a node does not answer within 5 s, or if a visitor
    /// that [reconnects](crate::node::Connect::reconnect) cannot reach its node. The local
    /// processes remain in their groups.
    pub async fn ready(&self) -> Result<(), JoinError> {
        // Ignore a failure, because the scope also exchanges its members with later nodes.
        let _ = self.0.core.runtime.joined(Need::Cluster).await;
        self.synchronize().await.map_err(JoinError::Unconfirmed)
    }

    /// Exchanges the members with each node whose members are still unknown, for the first
    /// broadcast. It leaves out a node that does not answer, as later broadcasts do.
    pub(super) async fn learn_members(&self) {
        let mut nodes = self.nodes_to_ask();
        nodes.retain(|node| !self.0.core.lock().scope.knows_members_of(node));
        // Let all callers share one deadline. Otherwise a frozen node would stall each broadcast of
        // a caller that cancels it earlier.
        let end = self.0.first_exchange_ends.get_or_init(|| after(TURN_LIMIT));
        let exchanges = join_all(nodes.iter().map(|node| self.exchange(node)));
        let _ = timeout_at(*end, exchanges).await;
        self.0.has_exchanged.store(true, Ordering::Release);
    }

    /// Returns the nodes that may run this scope.
    fn nodes_to_ask(&self) -> Vec<Atom> {
        let runtime = &self.0.core.runtime;
        let peers = runtime.peers();
        let expected = runtime.listed_except(&peers).into_iter();
        let members = expected.filter(|(_, state)| state.is_member);
        let mut nodes: Vec<Atom> = members.map(|(node, _)| node).collect();
        for peer in peers {
            // Skip hidden peers, unless this node is hidden itself. Also skip peers without
            // `SPAWN`, such as C nodes: they have no scope, and no monitors that would report its
            // absence.
            let is_asked = !peer.hidden || runtime.is_hidden();
            if is_asked && peer.flags.contains(Flags::SPAWN) {
                nodes.push(peer.name.atom().clone());
            }
        }
        nodes
    }

    /// Exchanges the members with all connected nodes, and returns a node that did not answer.
    pub(in crate::otp) async fn synchronize(&self) -> Result<(), Atom> {
        let runtime = &self.0.core.runtime;
        let lasting = runtime.lasting_line(TURN_LIMIT).await?;
        let (has_joined, nodes) = (runtime.has_joined(), self.nodes_to_ask());
        let answers = join_all(nodes.iter().map(|node| self.exchange(node))).await;
        self.0.has_exchanged.fetch_or(has_joined, Ordering::Release);
        answers.into_iter().collect::<Result<(), Atom>>()?;
        match lasting {
            // Fail if a visitor has lost its connection during the exchange, because it has no
            // other peer. For any other node, it is not an error if a peer leaves.
            Some((node, line)) if !line.is_up() => return Err(node),
            // Record the exchange only if the peer's scope has answered. A node that is booting may
            // start its scope later, so otherwise the next broadcast must ask again.
            Some((node, line)) if self.0.core.lock().scope.knows_scope_of(&node) => {
                *self.0.exchanged.lock().unpoisoned() = Some(line);
            }
            _ => {}
        }
        Ok(())
    }

    /// Exchanges the members with the peer again if this is a visitor that reconnects, unless it
    /// has already done so over its current connection. Does nothing on any other node.
    pub(super) async fn restore(&self) -> Result<(), Atom> {
        let is_current = self
            .0
            .exchanged
            .lock()
            .unpoisoned()
            .as_ref()
            .is_some_and(Line::is_up);
        match self.0.core.runtime.reconnects() && !is_current {
            true => Box::pin(self.synchronize()).await,
            false => Ok(()),
        }
    }

    async fn exchange(&self, node: &Atom) -> Result<(), Atom> {
        let runtime = &self.0.core.runtime;
        let _ = timeout(TURN_LIMIT, runtime.await_expected(node)).await;
        if runtime.expectation(node).is_some() {
            return Err(node.clone());
        }
        if runtime.is_hidden() {
            // Send `discover` at once if the peer's scope has not answered yet. A scope that
            // started after our last attempt does not contact a hidden node, and our next regular
            // attempt may be many seconds away.
            self.0.core.update(|state| state.scope.ask_if_unknown(node));
        }
        // Wait for each of the four steps of the exchange, by letting the two scopes handle their
        // mailboxes in turn: we send `discover`, the peer answers and sends its own `discover`, we
        // answer, and the peer reads our answer.
        let own = runtime.name().atom();
        for side in [own, node, own, node] {
            await_turn(runtime, self.scope(), side).await?;
        }
        Ok(())
    }
}

/// Does the same as [`Groups::ready`] for all scopes, and returns a node that did not answer.
pub(crate) async fn all_ready(runtime: &Runtime) -> Result<(), Atom> {
    for scope in runtime.shared_names::<Handle>() {
        if let Ok(groups) = Groups::start(runtime, &scope) {
            groups.synchronize().await?;
        }
    }
    Ok(())
}
