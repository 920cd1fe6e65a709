//! The network of a cluster: its EPMD, and the relays on which a test causes faults.
//!
//! Each node is a *host*, together with the programs that it starts. A host reaches EPMD on a port
//! of its own, so EPMD knows who asks, even under TLS. It answers with the port of a relay between
//! the two hosts.

mod epmd;
mod link;
mod relay;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use beamlink_wire::epmd::NodeEntry;
use beamlink_wire::lock::Lock;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::watch;

pub use link::{Link, LinkEnd};
use relay::Faults;

/// The host of the test's own node, whose connections pass no relay.
pub(crate) const TEST: &str = "";

/// Clones share the network. It stops with its runtime.
#[derive(Debug, Clone)]
pub(crate) struct Network {
    state: Arc<Mutex<State>>,
    tokio: Handle,
}

#[derive(Debug, Default)]
struct State {
    /// By the name of their node.
    hosts: BTreeMap<String, Host>,
    /// Where EPMD listens.
    sockets: BTreeSet<(Ipv4Addr, u16)>,
    /// The sockets that reserve each host's EPMD port on all addresses. They do not listen.
    reserved: Vec<TcpSocket>,
    /// The registered nodes with their hosts, by address and name.
    nodes: BTreeMap<(Ipv4Addr, String), (String, NodeEntry)>,
    /// The port of each relay, by the two hosts and the port that it leads to.
    relays: BTreeMap<(String, String, u16), u16>,
    /// By the sending and the receiving host.
    faults: BTreeMap<(String, String), watch::Sender<Faults>>,
}

#[derive(Debug, Clone)]
struct Host {
    name: String,
    address: Ipv4Addr,
    epmd_port: u16,
}

impl State {
    fn faults(&mut self, from: &str, to: &str) -> &watch::Sender<Faults> {
        self.faults.entry((from.into(), to.into())).or_default()
    }
}

impl Network {
    pub(crate) fn new(tokio: Handle) -> Network {
        let state = Arc::default();
        Network { state, tokio }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unpoisoned()
    }

    /// Adds a host unless it exists, and returns its port of EPMD.
    pub(crate) fn host(&self, name: &str, address: Ipv4Addr) -> io::Result<u16> {
        let State {
            hosts,
            sockets,
            reserved,
            ..
        } = &mut *self.state();
        if let Some(host) = hosts.get(name) {
            return Ok(host.epmd_port);
        }
        let serve = |name: &str, address, port| {
            let (network, name) = (self.clone(), name.to_owned());
            self.listen(address, port, move |client| {
                epmd::serve(network.clone(), name.clone(), address, client)
            })
        };
        // Choose a port that is free on all addresses, and keep it bound. A later host may need it
        // on an address where another test would otherwise have taken it. `SO_REUSEADDR` lets our
        // listeners bind the same port.
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv4Addr::UNSPECIFIED, 0).into())?;
        let epmd_port = socket.local_addr()?.port();
        reserved.push(socket);
        // Serve this host's EPMD port on 127.0.0.1, where its node registers. A node looks a peer
        // up at the peer's address, so the loop below also serves each host's port on the addresses
        // of the other hosts.
        serve(name, Ipv4Addr::LOCALHOST, epmd_port)?;
        sockets.insert((Ipv4Addr::LOCALHOST, epmd_port));
        let new = Host {
            name: name.to_owned(),
            address,
            epmd_port,
        };
        for old in hosts.values().chain([&new]) {
            for (host, address) in [(old, new.address), (&new, old.address)] {
                if !sockets.contains(&(address, host.epmd_port)) {
                    serve(&host.name, address, host.epmd_port)?;
                    sockets.insert((address, host.epmd_port));
                }
            }
        }
        hosts.insert(name.to_owned(), new);
        Ok(epmd_port)
    }

    /// Returns the names before the `@` of the nodes that run on `host`.
    pub(crate) fn nodes_of(&self, host: &str) -> Vec<String> {
        let state = self.state();
        let own = state.nodes.values().filter(|(owner, _)| owner == host);
        own.map(|(_, entry)| entry.name.clone()).collect()
    }

    /// Returns whether a link between these hosts is held in either direction.
    pub(crate) fn is_held(&self, one: &str, other: &str) -> bool {
        let is_held = |from, to| self.state().faults(from, to).borrow().is_held;
        is_held(one, other) || is_held(other, one)
    }

    /// Removes the faults of all links.
    pub(crate) fn restore(&self) {
        for faults in self.state().faults.values() {
            faults.send_replace(Faults::default());
        }
    }

    /// Returns the port on which the host `from` reaches `target` of the host `to`.
    fn route(&self, from: &str, to: &str, target: SocketAddrV4) -> io::Result<u16> {
        if from == to || from == TEST || to == TEST {
            return Ok(target.port());
        }
        let mut state = self.state();
        let key = (from.to_owned(), to.to_owned(), target.port());
        if let Some(port) = state.relays.get(&key) {
            return Ok(*port);
        }
        let faults = [(from, to), (to, from)].map(|(from, to)| state.faults(from, to).subscribe());
        let serve = move |client| relay::serve(client, target, faults.clone());
        let port = self.listen(*target.ip(), 0, serve)?;
        state.relays.insert(key, port);
        Ok(port)
    }

    /// Serves each connection in a task of its own, and returns the port.
    fn listen<F: Future<Output = Option<()>> + Send + 'static>(
        &self,
        address: Ipv4Addr,
        port: u16,
        serve: impl Fn(TcpStream) -> F + Send + 'static,
    ) -> io::Result<u16> {
        let listener = std::net::TcpListener::bind((address, port))?;
        listener.set_nonblocking(true)?;
        let port = listener.local_addr()?.port();
        let _entered = self.tokio.enter();
        let listener = TcpListener::from_std(listener)?;
        self.tokio.spawn(async move {
            loop {
                match listener.accept().await {
                    Ok((client, _)) => drop(tokio::spawn(serve(client))),
                    // Pause and try again. `accept` fails if the process has run out of file
                    // descriptors, and another test may soon close some.
                    Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
                }
            }
        });
        Ok(port)
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    /// One start in a hundred once failed, because another test had the port on 127.0.0.2.
    #[test]
    fn the_port_of_epmd_is_free_on_the_addresses_of_later_hosts() {
        let second = Ipv4Addr::new(127, 0, 0, 2);
        let take_port = || std::net::TcpListener::bind((second, 0)).unwrap();
        for _ in 0..200 {
            let mut tokio = tokio::runtime::Builder::new_current_thread();
            let tokio = tokio.enable_io().build().unwrap();
            let network = Network::new(tokio.handle().clone());
            let _before = Vec::from_iter(std::iter::repeat_with(take_port).take(200));
            let port = network.host("a", Ipv4Addr::LOCALHOST).unwrap();
            let _after = Vec::from_iter(std::iter::repeat_with(take_port).take(200));
            network.host("b", second).unwrap();
            let elsewhere = std::net::TcpStream::connect((Ipv4Addr::new(127, 0, 0, 3), port));
            assert!(elsewhere.is_err(), "it listens on all addresses");
        }
    }
}
