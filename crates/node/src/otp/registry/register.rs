//! Registers processes of this node with `global`, and keeps them registered (`lib/kernel/src/global.erl`).
//!
//! Every member monitors the process, and dials this node for that. A member that cannot do so does not get the name, and nobody
//! reports it. A member whose connection to this node breaks forgets the name, and the others keep it. Nothing in `global` mends
//! that. So this node connects to all members before it registers a process, and asks each of them that comes back.

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::join_all;

use super::{LIMIT, Registry, RegistryError, ServerName};
use crate::NodeName;
use crate::log;
use crate::otp::erpc::{self, Request};
use crate::otp::gen_server::Message;
use crate::otp::kept;
use crate::runtime::{Destination, NodeKinds, Process, Received, SpawnOptions};
use crate::term::{Atom, Pid, Term};

/// How long a node that has just connected may take to learn the names from the other members.
const SETTLED: Duration = Duration::from_secs(1);

impl Registry<'_> {
    /// Registers `pid` under `name`. With `global`, it then is a process of this node that all nodes reach by `{:global, name}`, until it
    /// ends or [`unregister`](Registry::unregister) is called. This node connects to all members for that, and they to it.
    ///
    /// A process can have only one global name. If two parts of a cluster that meet again both have the name, `global` kills one of the
    /// processes. Most modules for `{:via, module, name}` register only processes of their own node.
    ///
    /// # Errors
    /// Fails if another process has the name, or if no node answers.
    pub async fn register(
        &self,
        name: impl Into<ServerName>,
        pid: &Pid,
    ) -> Result<(), RegistryError> {
        let name = name.into().0;
        if let Some(peer) = &self.peer {
            return match self.add(peer, &name, pid).await? {
                true => Ok(()),
                false => Err(RegistryError::Taken(self.whole(name))),
            };
        }
        self.meet_all().await;
        let mut members = self.members().into_iter();
        let is_free = loop {
            let member = members.next().ok_or(RegistryError::NoMember)?;
            match self.add(&member, &name, pid).await {
                Err(error) if super::is_no_member(&error) => {}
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
        join_all(members.iter().map(|member| self.mend(member, &name, pid))).await;
        self.dismiss_keeper(&name);
        let (keeper, pid) = (keeper_of(&name), pid.clone());
        let runtime = self.from.runtime;
        let keep = async move |process: Process| Keeper::new(process, name, pid).keep().await;
        let process = runtime.spawn(SpawnOptions::default(), keep);
        if let Some(keeper) = keeper {
            runtime.take_name(&keeper, &process, true);
        }
        Ok(())
    }

    /// Gives `name` up. Nothing happens if nobody has it.
    ///
    /// # Errors
    /// Fails if no node answers.
    pub async fn unregister(&self, name: impl Into<ServerName>) -> Result<(), RegistryError> {
        let name = name.into().0;
        let mut peers = Vec::from_iter(self.peer.clone());
        if self.peer.is_none() {
            self.dismiss_keeper(&name);
            // A member that has lost the name would do nothing.
            let members = self.members();
            let known = members.iter().map(|member| self.at(member, &name));
            let known = join_all(known).await;
            let known = members.into_iter().zip(known);
            peers = known
                .filter(|(_, known)| matches!(known, Ok(Some(_))))
                .map(|(member, _)| member)
                .take(1)
                .collect();
        }
        for peer in &peers {
            self.ask(peer, "unregister_name", vec![name.clone()])
                .await?;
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

    /// Connects to all nodes that a member is connected to.
    async fn meet_all(&self) {
        let (module, function) = (Atom::from_static("erlang"), Atom::from_static("nodes"));
        let runtime = self.from.runtime;
        for member in self.members() {
            let request = Request::new(&member, &module, &function, vec![]).timeout(LIMIT);
            if let Ok(nodes) = erpc::call(&self.from, request).await {
                let nodes = NodeName::all_in(&nodes);
                let others = nodes.iter().filter(|node| *node != runtime.name());
                join_all(others.map(|node| runtime.seek(node))).await;
                return;
            }
        }
    }

    /// Makes sure that `member` knows the name. Returns false if it belongs to another process there.
    async fn mend(&self, member: &NodeName, name: &Term, pid: &Pid) -> bool {
        match self.at(member, name).await {
            Ok(Some(other)) => return other == *pid,
            Ok(None) => {}
            // It is a guest, or is lost again.
            Err(_) => return true,
        }
        let added = self.add(member, name, pid).await;
        if added != Ok(true) {
            let name = self.whole(name.clone());
            log!(warn, %member, name = %name.to_elixir(), "the node does not know this global name, which one of our processes has");
        }
        true
    }
}

/// The local name of the process that keeps a global name. `None` if it would be too long: then only the end of the process whose name
/// it is ends the keeper.
fn keeper_of(name: &Term) -> Option<Atom> {
    Atom::new(&format!("global:{}", name.to_erlang())).ok()
}

/// Keeps one global name until its process ends.
struct Keeper {
    process: Process,
    name: Term,
    pid: Pid,
    /// Nodes that have connected, and were not asked since.
    joined: HashSet<NodeName>,
    /// Nodes whose connection has ended since they knew the name.
    lost: HashSet<Atom>,
}

impl Keeper {
    fn new(process: Process, name: Term, pid: Pid) -> Keeper {
        process.monitor_nodes(Some(NodeKinds::All));
        process.monitor(pid.clone().into());
        Keeper {
            process,
            name,
            pid,
            joined: HashSet::new(),
            lost: HashSet::new(),
        }
    }

    async fn keep(mut self) {
        loop {
            let received = self.process.receive().await;
            if !self.take(received) {
                return;
            }
            if self.joined.is_empty() {
                continue;
            }
            tokio::time::sleep(SETTLED).await;
            while let Some(received) = self.process.try_receive() {
                if !self.take(received) {
                    return;
                }
            }
            if !self.mend().await {
                return;
            }
            while let Some(received) = self.process.try_receive() {
                if !self.take(received) {
                    return self.give_up().await;
                }
            }
        }
    }

    /// Gives the name up once more: [`Keeper::mend`] may have registered it after somebody gave it up.
    async fn give_up(&self) {
        let registry = self.process.global();
        for member in registry.members() {
            if registry.at(&member, &self.name).await == Ok(Some(self.pid.clone())) {
                let name = vec![self.name.clone()];
                // If this fails, the member is lost, and has forgotten the name.
                let _ = registry.ask(&member, "unregister_name", name).await;
                return;
            }
        }
    }

    /// Returns false if the name is not to be kept any longer.
    fn take(&mut self, received: Received) -> bool {
        match received {
            Received::NodeUp { node, .. } => {
                self.joined.extend(NodeName::new(node.as_str()));
            }
            Received::NodeDown { node, .. } => {
                self.joined.retain(|joined| *joined.atom() != node);
                self.lost.insert(node);
            }
            // The process has ended.
            Received::Down { .. } => return false,
            Received::Message(body) => match Message::of(body.clone()) {
                Message::System(call, request) => {
                    kept::answer_system(&self.process, call, request);
                }
                // The name was given up.
                _ => return body.term().ok() != Some(Term::atom("unregister")),
            },
            _ => {}
        }
        true
    }

    /// Registers the process again on the nodes that have joined and do not know it. Returns false if the name belongs to another
    /// process, or if somebody has unregistered it.
    async fn mend(&mut self) -> bool {
        let joined: Vec<NodeName> = self.joined.drain().collect();
        let registry = self.process.global();
        let members = registry.members();
        // A node that was connected all the time knows whether the name was given up.
        let is_witness =
            |member: &&NodeName| !joined.contains(member) && !self.lost.contains(member.atom());
        for witness in members.iter().filter(is_witness) {
            match registry.at(witness, &self.name).await {
                Ok(Some(_)) => break,
                Ok(None) => return false,
                // It is a guest, or was lost just now.
                Err(_) => {}
            }
        }
        let joined = joined.iter().filter(|node| members.contains(node));
        for node in joined {
            if !registry.mend(node, &self.name, &self.pid).await {
                let name = registry.whole(self.name.clone());
                log!(warn, %node, name = %name.to_elixir(), "another process has this global name now, and no longer ours");
                return false;
            }
            self.lost.remove(node.atom());
        }
        true
    }
}
