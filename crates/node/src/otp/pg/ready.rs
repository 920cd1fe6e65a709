//! Waits until the scopes of the peers and ours have exchanged their members.

use futures_util::future::join_all;
use tokio::time::timeout;

use super::{Groups, Handle, JoinError};
use crate::dist::Flags;
use crate::lock::Lock;
use crate::otp::kept::{TURN_LIMIT, await_turn};
use crate::runtime::{Line, Runtime};
use crate::term::Atom;

impl Groups {
    /// Waits until this node and all connected nodes have exchanged their group members.
    ///
    /// [`Node::serve_parent`](crate::Node::serve_parent) does this automatically. The
    /// [module](super) has an example.
    ///
    /// # Errors
    /// Returns [`JoinError::Unconfirmed`] if a node does not answer within 5 s, or if a visitor
    /// that [reconnects](crate::node::Connect::reconnect) cannot reach its node. The local
    /// processes remain in their groups.
    pub async fn ready(&self) -> Result<(), JoinError> {
        self.synchronize().await.map_err(JoinError::Unconfirmed)
    }

    /// Does the same as [`Groups::ready`], and returns the node that did not answer.
    pub(in crate::otp) async fn synchronize(&self) -> Result<(), Atom> {
        let runtime = &self.0.core.runtime;
        let lasting = runtime.lasting_line(TURN_LIMIT).await?;
        let peers = runtime.peers();
        let expected = runtime.listed_except(&peers).into_iter();
        let members = expected.filter(|(_, state)| state.is_member);
        let mut nodes: Vec<Atom> = members.map(|(node, _)| node).collect();
        for peer in peers {
            // A C node has no scope, and no monitors that would say so.
            let is_asked = !peer.hidden || runtime.is_hidden();
            if is_asked && peer.flags.contains(Flags::SPAWN) {
                nodes.push(peer.name.atom().clone());
            }
        }
        let answers = join_all(nodes.iter().map(|node| self.exchange(node))).await;
        answers.into_iter().collect::<Result<(), Atom>>()?;
        match lasting {
            // Other nodes may leave meanwhile, but a visitor has only this one.
            Some((node, line)) if !line.is_up() => return Err(node),
            // A node that boots may start its scope later, so the next broadcast must ask again.
            Some((node, line)) if self.0.core.lock().scope.knows_scope_of(&node) => {
                *self.0.exchanged.lock().unpoisoned() = Some(line);
            }
            _ => {}
        }
        Ok(())
    }

    /// Lets a visitor that reconnects learn the members by its present connection, unless it has.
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
            // A scope that starts later does not ask a hidden node, and our next question may be
            // many seconds away.
            self.0.core.update(|state| state.scope.ask_if_unknown(node));
        }
        // We send `discover`, the peer answers and asks back, we answer, and the peer reads that.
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
