//! The scout: a hidden node beside a visible one, which asks peers while the visible one is not to be seen.
//!
//! No monitor of visible nodes hears of a hidden node, and libraries that watch hidden nodes too ignore names that begin
//! with `remsh`. Where the scout is registered with EPMD, it is also the node that our heartbeats name, so that libcluster
//! nodes dial it.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Mutex;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::watch;

use crate::NodeName;
use crate::epmd::{NodeEntry, NodeType, RegisterError, Registration, register};
use crate::lock::Lock;
use crate::log;
use crate::otp;
use crate::runtime::{Listener, PeerEvent, Runtime, RuntimeSettings};

/// Names of scouts: `remsh16` to `remsh31`. One-shot commands use those below.
const NUMBERS: std::ops::Range<u32> = 16..32;
/// How long EPMD may take to register it.
const LIMIT: Duration = Duration::from_secs(1);

/// Where a scout can be dialled.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ScoutAddress {
    /// The port of the EPMD of this host.
    pub(crate) epmd_port: u16,
    /// The address on which connections are taken; all addresses unless set.
    pub(crate) address: Option<IpAddr>,
}

pub(super) struct Scout {
    runtime: Runtime,
    opened: Option<Opened>,
}

/// What lets BEAMs dial the scout.
struct Opened {
    epmd: SocketAddr,
    port: u16,
    registration: Mutex<Option<Registration>>,
    /// Ends the listener.
    _alive: watch::Sender<()>,
}

impl Scout {
    /// Starts a scout for `node`, and tells what happens to its connections. Says as well whether it can be dialled, which
    /// it cannot without a door, or where EPMD does not register it.
    pub(super) async fn start(
        node: &Runtime,
        door: Option<ScoutAddress>,
    ) -> (Scout, UnboundedReceiver<PeerEvent>, bool) {
        let opened = match door {
            Some(door) => open(door).await,
            None => None,
        };
        let number = opened.as_ref().map(|(number, ..)| *number);
        let number = number.unwrap_or_else(|| rand::random_range(NUMBERS));
        let settings = node.settings();
        let (runtime, events) = node.start_beside(RuntimeSettings {
            name: name(number, node.name()),
            creation: rand::random_range(4..=u32::MAX),
            hidden: true,
            ..settings.clone()
        });
        if let Err(error) = otp::install(&runtime, &otp::Functions::default()) {
            unreachable!("a new runtime has no names yet: {error}");
        }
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
        let is_open = opened.is_some();
        (Scout { runtime, opened }, events, is_open)
    }

    /// Registers its name with the EPMD that has taken the place of the one which had it. Returns whether BEAMs can dial the
    /// scout then.
    pub(super) async fn register_again(&self) -> bool {
        let Some(opened) = &self.opened else {
            return false;
        };
        let set = |registration| {
            let held = opened.registration.lock();
            *held.unpoisoned() = registration;
        };
        set(None);
        let entry = NodeEntry::new(self.runtime.name().name(), opened.port, NodeType::Hidden);
        match register(opened.epmd, entry, LIMIT).await {
            Ok(registration) => {
                set(Some(registration));
                true
            }
            Err(error) => {
                log!(debug, %error, "BEAMs can no longer dial the hidden scout node");
                false
            }
        }
    }

    pub(super) fn runtime(&self) -> &Runtime {
        &self.runtime
    }
}

impl Drop for Scout {
    fn drop(&mut self) {
        self.runtime.stop();
    }
}

/// Whether a hidden node of this name is a scout, which comes to ask and goes.
pub(crate) fn is_scout(node: &NodeName) -> bool {
    let number = node.name().strip_prefix("remsh");
    number.is_some_and(|number| number.parse().is_ok_and(|number| NUMBERS.contains(&number)))
}

fn name(number: u32, beside: &NodeName) -> NodeName {
    let name = format!("remsh{number}@{}", beside.host());
    // Only a name that is too long already becomes too long by this.
    NodeName::new(&name).unwrap_or_else(|_| beside.clone())
}

/// A listener, and the first name that is free at EPMD.
async fn open(door: ScoutAddress) -> Option<(u32, Listener, Registration)> {
    let listener = Listener::bind(door.address, 0).ok()?;
    let epmd = SocketAddr::from((Ipv4Addr::LOCALHOST, door.epmd_port));
    for number in NUMBERS {
        let entry = NodeEntry::new(&format!("remsh{number}"), listener.port(), NodeType::Hidden);
        match register(epmd, entry, LIMIT).await {
            Ok(registration) => return Some((number, listener, registration)),
            Err(RegisterError::NameTaken { .. }) => {}
            Err(error) => {
                log!(debug, %error, "BEAMs cannot dial the hidden scout node");
                return None;
            }
        }
    }
    None
}
