//! The settings of a node that joins a cluster, and the builder that they describe.

use std::net::{IpAddr, Ipv4Addr};
use std::num::NonZeroU16;
use std::path::PathBuf;
use std::time::Duration;

use super::discover::Discover;
use super::error::SettingsError;
use super::name::OwnHosts;
use super::peer::Peer;
use super::resolve::{self, Resolver};
use super::table;
use crate::cluster::AtGuestLimit;
use crate::cluster::notice::Wording;
use crate::discovery::{Reckon, Wanted};
use crate::epmd::EpmdMode;
use crate::gossip::Gossip;
use crate::node::NodeBuilder;
use crate::tls::Tls;
use crate::{Cookie, Node, NodeName};

/// The checked settings of a node.
#[derive(Debug, Clone)]
pub struct NodeSettings {
    pub name: NodeName,
    pub cookie: Cookie,
    pub hidden: bool,
    pub visible: bool,
    pub force_visible: bool,
    pub protects_exesdb: bool,
    pub net_ticktime: Duration,
    /// `None` to neither send heartbeats nor listen for them.
    pub gossip: Option<Gossip>,
    pub is_gossip_authenticated: bool,
    /// Further addresses for heartbeats, besides the one in `gossip`.
    pub gossip_also_at: Vec<Ipv4Addr>,
    pub peers: Vec<Peer>,
    /// Further ways to look for nodes.
    pub discover: Vec<Discover>,
    /// `None` to ignore the gossip of ReckonDB.
    pub reckon: Option<Reckon>,
    /// Set if the host in `name` is a guess, which should follow the nodes that are found.
    pub own_hosts: Option<OwnHosts>,
    pub epmd: EpmdMode,
    pub epmd_port: u16,
    /// All addresses if it is empty.
    pub epmd_addresses: Vec<IpAddr>,
    /// `None` for any free port.
    pub dist_port: Option<u16>,
    /// The port on which all peers listen; `None` to ask EPMD.
    pub peer_port: Option<u16>,
    /// `None` for all addresses.
    pub dist_addr: Option<IpAddr>,
    /// `None` for plain distribution.
    pub tls: Option<Tls>,
    pub state_dir: Option<PathBuf>,
    /// Folders to use if `state_dir` cannot be used. `None` if the user has named it: then that is an error.
    pub state_dir_instead: Option<Vec<PathBuf>>,
    pub wording: Wording,
}

impl NodeSettings {
    /// Finds the effective values. If there is no cookie, it is empty, and the reason is returned
    /// as well, so that it does not hide what else is wrong.
    pub fn read(
        from: &mut Resolver<'_>,
    ) -> Result<(NodeSettings, Option<SettingsError>), SettingsError> {
        let peers = from.peers()?;
        let peer_port = from.peer_port()?;
        let (discover, reckon) = from.discover(peer_port)?;
        let (name, own_hosts) = from.name(&peers, &discover)?;
        let hidden = from.with_default(&table::HIDDEN, resolve::switch)?;
        let visible = from.with_default(&table::VISIBLE, resolve::switch)?;
        let force_visible = from.with_default(&table::FORCE_VISIBLE, resolve::switch)?;
        let protects_exesdb = !from.with_default(&table::NO_PROTECT_EXESDB, resolve::switch)?;
        let net_ticktime =
            from.with_default(&table::NET_TICKTIME, resolve::parsed::<NonZeroU16>)?;
        let gossip = if from.with_default(&table::NO_GOSSIP, resolve::switch)? {
            None
        } else {
            Some(from.gossip()?)
        };
        let is_gossip_authenticated = match &gossip {
            Some(gossip) => from.is_gossip_authenticated(gossip)?,
            None => false,
        };
        let epmd = from.with_default(&table::EPMD, resolve::epmd_mode)?;
        let epmd_port = from.with_default(&table::EPMD_PORT, resolve::port)?;
        let epmd_addresses = from.epmd_addresses()?;
        let dist_port = from.optional(&table::DIST_PORT, resolve::port)?;
        let knows_port = |peer: &Peer| peer.port.or(peer_port).is_some();
        let finds_ports = discover.is_empty() || peer_port.is_some();
        let ports_fixed = dist_port.is_some() && peers.iter().all(knows_port) && finds_ports;
        if epmd == EpmdMode::None && !ports_fixed {
            return Err(SettingsError::FixedPorts {
                origin: from.origin(&table::EPMD),
            });
        }
        let dist_addr = from.optional(&table::DIST_ADDR, resolve::parsed)?;
        let (state_dir, state_dir_instead) = from.state_dir()?;
        let tls = from.tls(None, false)?;
        let (cookie, no_cookie) = match from.cookie() {
            Ok(cookie) => (cookie, None),
            Err(error) => {
                from.report.unset(&table::COOKIE);
                (Cookie::new(""), Some(error))
            }
        };
        let cookie_origin = from.report.origin(&table::COOKIE);
        let wording = Wording {
            cookie_origin: cookie_origin.map_or_else(String::new, |origin| origin.to_string()),
            secret_origin: from.origin(&table::SECRET).to_string(),
            is_gossip_authenticated,
            command_flags: from.sources.flags.for_command(),
            is_env_from_stdin: from.sources.flags.env_file == Some("/dev/stdin".into()),
            expects_exesdb: super::exesdb::is_configured(&from.sources),
        };
        let settings = NodeSettings {
            name,
            cookie,
            hidden,
            visible,
            force_visible,
            protects_exesdb,
            net_ticktime: Duration::from_secs(net_ticktime.get().into()),
            gossip,
            is_gossip_authenticated,
            gossip_also_at: std::mem::take(&mut from.gossip_also_at),
            peers,
            discover,
            reckon,
            own_hosts,
            epmd,
            epmd_port,
            epmd_addresses,
            dist_port,
            peer_port,
            dist_addr,
            tls,
            state_dir,
            state_dir_instead,
            wording,
        };
        Ok((settings, no_cookie))
    }

    /// Returns the strategies that list nodes.
    pub fn strategies(&self) -> Vec<Wanted> {
        self.discover
            .iter()
            .filter_map(Discover::strategy)
            .collect()
    }

    /// Returns a builder for the node.
    pub fn builder(&self) -> NodeBuilder {
        let at_guest_limit = match self.force_visible {
            true => AtGuestLimit::StayVisible,
            false => AtGuestLimit::HideUntilFree,
        };
        let mut builder = Node::builder(self.name.as_str())
            .cookie(self.cookie.clone())
            .epmd(self.epmd)
            .epmd_port(self.epmd_port)
            .epmd_addresses(self.epmd_addresses.clone())
            .dist_port(self.dist_port.unwrap_or(0))
            .hidden(self.hidden)
            .visible(self.visible)
            .at_guest_limit(at_guest_limit)
            .protect_exesdb(self.protects_exesdb)
            .net_ticktime(self.net_ticktime);
        if let Some(port) = self.peer_port {
            builder = builder.peer_port(port);
        }
        if let Some(gossip) = &self.gossip {
            builder = builder.gossip(gossip.clone());
        }
        for address in &self.gossip_also_at {
            builder = builder.gossip_also_at(*address);
        }
        builder.is_gossip_authenticated = self.is_gossip_authenticated;
        builder.tls = self.tls.clone();
        if let Some(address) = self.dist_addr {
            builder = builder.dist_address(address);
        }
        for peer in &self.peers {
            let node = peer.node.clone();
            builder = match (&peer.host, peer.port) {
                (Some(host), Some(port)) => builder.peer_behind(node, host, port),
                (None, Some(port)) => builder.peer_at(node, port),
                (_, None) => builder.peer(node),
            };
        }
        builder.strategies.extend(self.strategies());
        if let Some(reckon) = &self.reckon {
            builder = builder.discover(reckon.clone());
        }
        builder.wording = self.wording.clone();
        builder.state_folder = self.state_dir.clone();
        builder.state_folders_instead = self.state_dir_instead.clone();
        builder
    }
}
