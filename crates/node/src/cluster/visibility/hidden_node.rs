//! The temporary hidden node, through which a node asks BEAMs whether it may become visible.
//!
//! A hidden connection causes no `nodeup` for those who monitor visible nodes. Libraries that also
//! watch hidden nodes ignore names that begin with `remsh`. If the hidden node is registered with
//! EPMD, our heartbeats contain its name, so that libcluster nodes dial it.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Mutex;
use std::time::Duration;

use beamlink_wire::HIDDEN_NODE_NUMBERS as NUMBERS;
use rand::seq::SliceRandom as _;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::watch;

use super::state::AskAs;
use crate::NodeName;
use crate::epmd::{NodeEntry, NodeType, RegisterError, Registration, register};
use crate::lock::Lock;
use crate::log;
use crate::otp;
use crate::runtime::{Listener, PeerEvent, Runtime, RuntimeSettings};

/// How long EPMD may take to register it.
const LIMIT: Duration = Duration::from_secs(1);

/// Where the hidden node can be dialled.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ListenAt {
    /// The port of the EPMD of this host.
    pub(crate) epmd_port: u16,
    /// The address on which connections are taken; all addresses unless set.
    pub(crate) address: Option<IpAddr>,
}

pub(super) struct HiddenNode {
    runtime: Runtime,
    opened: Option<Opened>,
}

/// What lets BEAMs dial the hidden node.
struct Opened {
    epmd: SocketAddr,
    port: u16,
    registration: Mutex<Option<Registration>>,
    /// Stops the listener when it is dropped.
    _alive: watch::Sender<()>,
}

impl HiddenNode {
    /// Starts the hidden node of `node`. Also returns its connection events.
    pub(super) async fn start(
        node: &Runtime,
        listen_at: Option<ListenAt>,
    ) -> (HiddenNode, UnboundedReceiver<PeerEvent>) {
        let opened = match listen_at {
            Some(listen_at) => open(listen_at).await,
            None => None,
        };
        let number = opened.as_ref().map(|(number, ..)| *number);
        let number = number.unwrap_or_else(|| rand::random_range(NUMBERS));
        let (runtime, events) = start_runtime(node, name(number, node.name()));
        let opened = opened.map(|(_, listener, registration)| {
            let (alive, ended) = watch::channel(());
            let port = listener.port();
            listener.serve(runtime.clone(), ended);
            Opened {
                epmd: registration.epmd(),
                port,
                registration: Mutex::new(Some(registration)),
                _alive: alive,
            }
        });
        (HiddenNode { runtime, opened }, events)
    }

    /// Starts a hidden node for `node` that opens no port, and so can only dial.
    pub(super) fn dialling(node: &Runtime, ask_as: AskAs) -> HiddenNode {
        let name = match ask_as {
            AskAs::HiddenNode => name(rand::random_range(NUMBERS), node.name()),
            AskAs::OwnName => node.name().clone(),
        };
        HiddenNode::dialling_as(node, name)
    }

    /// Starts a hidden node for `node` under `name`. It opens no port, and so can only dial.
    pub(super) fn dialling_as(node: &Runtime, name: NodeName) -> HiddenNode {
        let (runtime, _events) = start_runtime(node, name);
        let opened = None;
        HiddenNode { runtime, opened }
    }

    /// Returns the names `remsh16` to `remsh31` of this host, except that of this hidden node, in
    /// the order in which to try them.
    pub(super) fn other_names(&self) -> Vec<NodeName> {
        // The order is random, so that guests which start together choose different names. The
        // upper half comes first, because guests register and announce the lowest free numbers,
        // which peers may be dialling. The key below is `false`, and so lower, for the upper half.
        let mut numbers = Vec::from_iter(NUMBERS);
        numbers.shuffle(&mut rand::rng());
        numbers.sort_by_key(|number| *number < NUMBERS.start.midpoint(NUMBERS.end));
        let own = self.runtime.name();
        let names = numbers.into_iter().map(|number| name(number, own));
        names.filter(|name| name != own).collect()
    }

    /// Returns its name if EPMD has it, so that BEAMs can dial it.
    pub(super) fn registered_name(&self) -> Option<NodeName> {
        let registration = self.opened.as_ref()?.registration.lock().unpoisoned();
        registration.as_ref().map(|_| self.runtime.name().clone())
    }

    /// Registers its name with the EPMD that has taken the place of the one which had it.
    pub(super) async fn register_again(&self) {
        let Some(opened) = &self.opened else {
            return;
        };
        *opened.registration.lock().unpoisoned() = None;
        let entry = NodeEntry::new(self.runtime.name().name(), opened.port, NodeType::Hidden);
        match register(opened.epmd, entry, LIMIT).await {
            Ok(registration) => *opened.registration.lock().unpoisoned() = Some(registration),
            Err(error) => log!(debug, %error, "BEAMs can no longer dial the hidden node"),
        }
    }

    pub(super) fn runtime(&self) -> &Runtime {
        &self.runtime
    }
}

impl Drop for HiddenNode {
    fn drop(&mut self) {
        self.runtime.stop();
    }
}

fn start_runtime(node: &Runtime, name: NodeName) -> (Runtime, UnboundedReceiver<PeerEvent>) {
    let (runtime, events) = node.start_beside(RuntimeSettings {
        name,
        creation: rand::random_range(4..=u32::MAX),
        hidden: true,
        ..node.settings().clone()
    });
    if let Err(error) = otp::install(&runtime, &otp::Functions::default()) {
        unreachable!("a new runtime has no names yet: {error}");
    }
    (runtime, events)
}

fn name(number: u32, beside: &NodeName) -> NodeName {
    let name = format!("remsh{number}@{}", beside.host());
    // Fall back to the node's own name. That happens only if the host name is so long that `remsh`
    // and the number do not fit into a node name.
    NodeName::new(&name).unwrap_or_else(|_| beside.clone())
}

/// Opens a listener, and registers it with EPMD under the first free number.
async fn open(listen_at: ListenAt) -> Option<(u32, Listener, Registration)> {
    let listener = Listener::bind(listen_at.address, 0).ok()?;
    let epmd = SocketAddr::from((Ipv4Addr::LOCALHOST, listen_at.epmd_port));
    for number in NUMBERS {
        let entry = NodeEntry::new(&format!("remsh{number}"), listener.port(), NodeType::Hidden);
        match register(epmd, entry, LIMIT).await {
            Ok(registration) => return Some((number, listener, registration)),
            Err(RegisterError::NameTaken { .. }) => {}
            Err(error) => {
                log!(debug, %error, "BEAMs cannot dial the hidden node");
                return None;
            }
        }
    }
    None
}
