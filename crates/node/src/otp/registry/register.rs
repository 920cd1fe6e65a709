//! Registers processes of this node with `global`, and keeps them registered (`lib/kernel/src/global.erl`).
//!
//! Every member monitors the process, and dials this node for that. A member that cannot do so does
//! not get the name, and nobody reports it. A member whose connection to this node breaks forgets
//! the name, and the others keep it. Nothing in `global` fixes that. So this node connects to all
//! members before it registers a process, and asks each of them that comes back.

use std::collections::HashSet;

use futures_util::future::join_all;

use super::keeper::Keeper;
use super::{Known, LIMIT, Registry, RegistryError, ServerName, is_no_member};
use crate::NodeName;
use crate::log;
use crate::otp::erpc::{self, Request};
use crate::runtime::{Destination, Process, SpawnOptions};
use crate::term::{Atom, Pid, Term};

impl Registry<'_> {
    /// Registers `pid` under `name`.
    ///
    /// With `global`, all nodes can then reach the local process `pid` as `{:global, name}`, until
    /// it exits or [`unregister`](Registry::unregister) is called. Registering connects this node
    /// with all members of `global`.
    ///
    /// A process can have only one global name. If another process takes the name while this node
    /// is disconnected from some members, one of the two processes is killed. A frozen member
    /// delays the registration. OTP behaves the same way in both cases.
    ///
    /// Most modules for `{:via, module, name}` register only processes of their own node.
    ///
    /// # Errors
    /// Fails if another process has the name, or if no node answers.
    pub async fn register(
        &self,
        name: impl Into<ServerName>,
        pid: &Pid,
    ) -> Result<(), RegistryError> {
        let name = name.into().term()?;
        if let Some(peer) = &self.peer {
            return match self.add(peer, &name, pid).await? {
                true => Ok(()),
                false => Err(RegistryError::Taken(self.whole(name))),
            };
        }
        let runtime = self.from.runtime;
        self.await_member().await;
        let cluster = self.cluster().await.unwrap_or_default();
        join_all(cluster.iter().map(|node| runtime.seek(node))).await;
        let mut members = self.members().into_iter();
        let is_free = loop {
            let member = members.next().ok_or(RegistryError::NoMember)?;
            match self.add(&member, &name, pid).await {
                Err(error) if is_no_member(&error) => {}
                answer => break answer?,
            }
        };
        if !is_free && self.find(&name).await?.as_ref() != Some(pid) {
            let whole = self.whole(name.clone());
            return Err(match self.find(&name).await? {
                Some(_) => RegistryError::Taken(whole),
                None => RegistryError::Refused(whole),
            });
        }
        let members = self.members();
        let known = join_all(members.iter().map(|member| self.inform(member, &name, pid))).await;
        let settled = members.into_iter().zip(known);
        let settled = settled.filter(|(_, known)| *known == Known::Settled);
        let informed = settled.map(|(member, _)| member).collect();
        self.dismiss_keeper(&name);
        let (keeper, pid) = (keeper_of(&name), pid.clone());
        let keep =
            async move |process: Process| Keeper::new(process, name, pid, informed).keep().await;
        let process = runtime.spawn(SpawnOptions::default(), keep);
        if let Some(keeper) = keeper {
            runtime.take_name(&keeper, &process, true);
        }
        Ok(())
    }

    /// Removes the registration of `name`. Does nothing if the name is not registered.
    ///
    /// # Errors
    /// Fails if no node answers. The name may then still be registered.
    pub async fn unregister(&self, name: impl Into<ServerName>) -> Result<(), RegistryError> {
        let name = name.into().term()?;
        let peer = match &self.peer {
            Some(peer) => Some(peer.clone()),
            // A member that has lost the name would do nothing, so find one that knows it.
            None => {
                self.await_member().await;
                let holder = self.holder(self.members(), &name).await;
                // Stop the keeper unless the members have failed to answer. In that case the name
                // stays registered, so the keeper is still needed.
                if matches!(holder, Ok(_) | Err(RegistryError::NoMember)) {
                    self.dismiss_keeper(&name);
                }
                holder?.map(|(member, _)| member)
            }
        };
        if let Some(peer) = peer {
            self.ask(&peer, "unregister_name", vec![name]).await?;
        }
        Ok(())
    }

    /// Ends the process that keeps the name, if there is one.
    fn dismiss_keeper(&self, name: &Term) {
        if let Some(keeper) = keeper_of(name) {
            let (to, message) = (Destination::Name(keeper), Term::atom("unregister"));
            self.from.runtime.answer(&self.from.pid, &to, message);
        }
    }

    /// Lets `peer` register the process. Returns whether it did.
    async fn add(&self, peer: &NodeName, name: &Term, pid: &Pid) -> Result<bool, erpc::RpcError> {
        let arguments = vec![name.clone(), Term::Pid(pid.clone())];
        let answer = self.ask(peer, "register_name", arguments).await?;
        Ok(answer.as_atom() == Some("yes"))
    }

    /// Returns the members and the visible nodes that they are connected to, or `None` if no member
    /// answers. It asks one member of each cluster, because this node may be connected to several.
    pub(super) async fn cluster(&self) -> Option<Vec<NodeName>> {
        let (module, function) = (Atom::from_static("erlang"), Atom::from_static("nodes"));
        let mut cluster = HashSet::new();
        for member in self.members() {
            // Skip a node that is already listed, and one that does not answer
            // `global:whereis_name/1`, such as a guest. A guest would answer `erlang:nodes/0`, but
            // may know only a part of the cluster.
            if cluster.contains(&member) || self.at(&member, &Term::nil()).await.is_err() {
                continue;
            }
            let request = Request::new(&member, &module, &function, vec![]).timeout(LIMIT);
            if let Ok(nodes) = erpc::call(&self.from, request).await {
                cluster.extend(NodeName::all_in(&nodes));
                cluster.insert(member);
            }
        }
        cluster.remove(self.from.runtime.name());
        (!cluster.is_empty()).then(|| Vec::from_iter(cluster))
    }

    /// Tells `member` the name, unless it knows it.
    pub(super) async fn inform(&self, member: &NodeName, name: &Term, pid: &Pid) -> Known {
        let mut known = self.at(member, name).await;
        if known == Ok(None) {
            known = match self.add(member, name, pid).await {
                Ok(true) => return Known::Settled,
                // The member has refused the name, so ask it who holds it. Another process may have
                // registered it first.
                Ok(false) => self.at(member, name).await,
                Err(error) => Err(error),
            };
        }
        match known {
            Ok(Some(holder)) if holder == *pid => Known::Settled,
            Ok(Some(_)) => Known::Taken,
            Ok(None) => {
                let name = self.whole(name.clone());
                log!(
                    warn, %member, name = %name.to_elixir(),
                    "the node refuses this global name, which one of our processes holds"
                );
                Known::Settled
            }
            // The node is a guest, or has disconnected again, so there is nothing to tell it.
            Err(error) if is_no_member(&error) => Known::Settled,
            Err(_) => Known::NoAnswer,
        }
    }
}

/// The local name of the process that keeps a global name. `None` if it would be too long: then only the end of the process whose name
/// it is ends the keeper.
fn keeper_of(name: &Term) -> Option<Atom> {
    Atom::new(&format!("global:{}", name.to_erlang())).ok()
}
