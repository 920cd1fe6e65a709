//! Everything that a node is asked about itself, apart from its gossip settings and its stores.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;
use serde::de::IgnoredAny;

use super::cookie_source::CookieSource;
use super::environment::Environment;
use super::facts::{Facts, Interface, Limits};
use super::gaps::{Cause, Gaps, Topic};
use super::gossip::{self, Authenticated, GossipProcess, Strategy};
use super::node::Other;
use super::peer::{Known, Peer, Questions, Unknown};
use super::secrets;
use super::terms::{address, field, ok, text};
use crate::NodeName;
use crate::otp::erpc::Script;
use crate::term::{Atom, Term};

/// How long a node waits at most for the answers of its peers.
const PING: Duration = Duration::from_secs(2);

/// The time limit for a simple follow-up question to a node that has left another one unanswered.
const AGAIN: Duration = Duration::from_millis(1_500);

/// Returns the nodes that it lists: `Node.list()`.
pub(super) async fn visible_nodes(peer: Peer<'_>) -> Known<Vec<NodeName>> {
    let visible = peer.get("erlang", "nodes", vec![Term::atom("visible")]);
    let mut listed = NodeName::all_in(&visible.await.ok_or(Unknown)?);
    listed.sort();
    Ok(listed)
}

/// Makes the node ping its peers, and returns those that answer. `Node.list()` is not enough,
/// because a silent peer stays in it for a minute.
pub(super) async fn answering_nodes(peer: Peer<'_>, facts: &Facts) -> Option<Vec<NodeName>> {
    if !facts.is_beam() || facts.nodes.is_empty() {
        return None;
    }
    let ping = peer.limit().min(PING);
    let script = Script::new(include_bytes!("answering.etf"));
    let script = script.bind("Limit", i64::try_from(ping.as_millis()).ok()?);
    let answering = peer.with_limit(ping + peer.limit()).run(script).await;
    Some(NodeName::all_in(&answering.ok()?))
}

/// Returns what hardly changes while a node runs: its runtime, its applications, and the settings of its kernel.
///
/// Each question that waits for another process of the node, or for a file, is in a group of its
/// own, so that it cannot take the other answers with it.
pub(super) async fn identity(peer: Peer<'_>) -> Known<(Facts, Gaps)> {
    let [of_runtime, of_applications, of_ticks]: [Questions; 3] = Default::default();
    let ticks = of_ticks.to(peer);
    let (facts, applications, ticktime) = tokio::join!(
        of_runtime.result(runtime(of_runtime.to(peer))),
        of_applications.result(applications(of_applications.to(peer))),
        of_ticks.result(ticks.get("net_kernel", "get_net_ticktime", vec![])),
    );
    let (mut facts, mut gaps) = (facts?, Gaps::default());
    let ticktime = gaps.fill(Topic::Connections, ticktime);
    facts.net_ticktime = ticktime.as_ref().and_then(seconds);
    facts.applications = match applications {
        Ok(applications) => applications,
        Err(Unknown) => {
            gaps.0.insert(Topic::Applications, Cause::NoAnswer);
            applications_with_processes(peer).await?
        }
    };
    Ok((facts, gaps))
}

async fn runtime(peer: Peer<'_>) -> Facts {
    let (machine, otp, uptime, overlap, connect_all, connect_all_flag) = tokio::join!(
        peer.system_text("machine"),
        peer.system_text("otp_release"),
        peer.uptime(),
        peer.kernel("prevent_overlapping_partitions"),
        peer.kernel("connect_all"),
        peer.flag("connect_all"),
    );
    Facts {
        machine,
        otp,
        uptime,
        prevent_overlapping_partitions: overlap.as_ref().and_then(text),
        connect_all: connect_all.as_ref().and_then(text).or(connect_all_flag),
        ..Facts::default()
    }
}

async fn applications(peer: Peer<'_>) -> Vec<String> {
    let list = peer
        .value("application", "which_applications", vec![])
        .await;
    let list: Vec<(Atom, IgnoredAny, IgnoredAny)> = list.unwrap_or_default();
    list.iter()
        .map(|(name, ..)| name.as_str().to_owned())
        .collect()
}

/// Returns the applications that have an application master, by reading the ETS table of the
/// application controller. This is the fallback for `which_applications`, which the controller does
/// not answer while an application is stopping. Even then, the remedies must know whether the node
/// runs a store.
async fn applications_with_processes(peer: Peer<'_>) -> Known<Vec<String>> {
    let key = Term::tuple(["application_master", "$1"].map(Term::atom));
    let arguments = vec![Term::atom("ac_tab"), Term::tuple([key, Term::atom("_")])];
    let peer = peer.with_limit(peer.limit().min(AGAIN));
    let rows: Option<Vec<Vec<Atom>>> = peer.value("ets", "match", arguments).await;
    let names = rows.ok_or(Unknown)?.into_iter().flatten();
    Ok(names.map(|name| name.as_str().to_owned()).collect())
}

/// Asks for everything at the same time. Fails only if the node does not run the simplest calls.
pub(crate) async fn all_facts(peer: Peer<'_>) -> Known<(Facts, Gaps, Option<Authenticated>)> {
    let nodes = visible_nodes(peer).await?;
    let [of_setup, of_peers, of_file, of_limits, of_gossip]: [Questions; 5] = Default::default();
    let (identity, setup, connections, cookie_file, limits, process, cookie, secret) = tokio::join!(
        identity(peer),
        of_setup.result(setup(of_setup.to(peer))),
        of_peers.result(of_peers.to(peer).get("net_kernel", "nodes_info", vec![])),
        of_file.result(cookie_file(of_file.to(peer))),
        of_limits.result(Limits::ask(of_limits.to(peer))),
        of_gossip.result(gossip::processes(of_gossip.to(peer))),
        Box::pin(secrets::own_cookie(peer)),
        Box::pin(Environment::ask_secret(peer)),
    );
    let ((identity, mut gaps), setup) = (identity?, setup?);
    // Record a missing cookie or secret as a gap only for a BEAM. Other nodes, such as beamlink,
    // evaluate no script, so these two questions always fail there.
    let (cookie, secret) = match identity.is_beam() {
        true => (
            gaps.fill(Topic::Cookie, cookie),
            gaps.fill(Topic::SecretVariable, secret),
        ),
        false => (None, None),
    };
    let connections = gaps.fill(Topic::Connections, connections).and_then(ok);
    let mut facts = Facts {
        nodes,
        connections: connections.map(|list| peers(&list)).unwrap_or_default(),
        proto_dist: setup.proto_dist,
        hidden: setup.hidden,
        cookie,
        elixir: setup.elixir.filter(|_| identity.runs("elixir")),
        environment: setup.environment.with_secret(secret),
        interfaces: setup.interfaces,
        cookie_file: gaps.fill(Topic::CookieFile, cookie_file),
        limits: gaps.fill(Topic::Limits, limits),
        ..identity
    };
    let (process, authenticated) = gaps.fill(Topic::Gossip, flattened(process)).unzip();
    if !gaps.0.is_empty() {
        // Some answers are missing, so check that the node still answers at all, and fail if it
        // does not. The node or the network may have stopped between two answers.
        visible_nodes(peer.with_limit(AGAIN)).await?;
    }
    facts.gossips = process
        .as_ref()
        .map(|process| !matches!(process, GossipProcess::None));
    let settings = gossip_settings(peer, process, &facts, &gaps).await;
    // If the question for the gossip settings has failed, also treat it as unknown whether the node
    // gossips, so that its heartbeats are judged like those of a node that was not examined.
    if settings.is_err() && facts.gossips == Some(true) {
        facts.gossips = None;
    }
    facts.gossip = gaps.fill(Topic::Gossip, settings);
    Ok((facts, gaps, authenticated.flatten()))
}

/// Merges two layers of errors into one `Cause`: the timeout of a group of questions, and the
/// failure of a question that `secrets` has asked.
fn flattened<T>(result: Known<Result<T, Cause>>) -> Result<T, Cause> {
    result?
}

async fn gossip_settings(
    peer: Peer<'_>,
    process: Option<GossipProcess>,
    facts: &Facts,
    gaps: &Gaps,
) -> Result<Option<Strategy>, Cause> {
    let socket = match process {
        Some(GossipProcess::Runs(strategy)) => return Ok(Some(strategy)),
        Some(GossipProcess::Busy(socket)) => Some(socket),
        _ if facts.runs("libcluster") => None,
        _ => return Ok(None),
    };
    let mut strategy = Box::pin(gossip::of_libcluster(peer)).await?;
    if strategy.is_none() {
        // Fail if the value of the secret's variable is unknown. Settings that are built from the
        // environment would otherwise claim that the node has no secret.
        if let Some(cause) = gaps.0.get(&Topic::SecretVariable) {
            return Err(*cause);
        }
        strategy = gossip::of_exesdb(&facts.environment);
    }
    Ok(strategy.map(|strategy| Strategy { socket, ..strategy }))
}

/// Returns the node's start flags, environment variables, Elixir version and network interfaces.
async fn setup(peer: Peer<'_>) -> Facts {
    let version = vec![Term::atom("elixir"), Term::atom("vsn")];
    let (proto_dist, hidden, elixir, environment, interfaces) = tokio::join!(
        peer.flag("proto_dist"),
        peer.get("init", "get_argument", vec![Term::atom("hidden")]),
        peer.get("application", "get_key", version),
        Environment::ask(peer),
        interfaces(peer),
    );
    Facts {
        proto_dist,
        // The answer is `{ok, [[]]}` if the node was started with `-hidden`, and otherwise `error`.
        hidden: hidden.and_then(ok).is_some(),
        elixir: elixir.and_then(ok).as_ref().and_then(text),
        environment,
        interfaces,
        ..Facts::default()
    }
}

/// Returns the cookie and the address that a node uses for each of the others. Notes in `gaps`
/// whether a cookie is unknown.
pub(crate) async fn views_of_others(
    peer: Peer<'_>,
    names: &[NodeName],
    gaps: &mut Gaps,
) -> Vec<Other> {
    let others = Vec::from_iter(names.iter().filter(|name| *name != peer.node()));
    let addresses = others.iter().map(|name| async {
        let host = name.host().trim_matches(['[', ']']);
        let arguments = vec![Term::charlist(host), Term::atom("inet")];
        let resolved = peer.get("inet", "getaddr", arguments).await;
        resolved.and_then(ok).as_ref().and_then(address)
    });
    let (addresses, cookies) = tokio::join!(join_all(addresses), secrets::cookies(peer, &others));
    // Clear the gap that an earlier call may have recorded. The survey asks again when it finds
    // further nodes, and only the last answer counts.
    gaps.0.remove(&Topic::PeerCookies);
    let answers = others.into_iter().zip(addresses).zip(cookies);
    let views = answers.map(|((name, address), cookie)| Other {
        node: name.clone(),
        address,
        cookie: gaps.fill(Topic::PeerCookies, cookie),
    });
    views.collect()
}

/// Reads `60` or `{ongoing_change_to, 60}`.
fn seconds(term: &Term) -> Option<i64> {
    let last = term.as_tuple().and_then(<[Term]>::last);
    last.unwrap_or(term).as_int()
}

/// Reads `net_kernel:nodes_info/0`: `[{Node, [{address, {net_address, {Ip, Port}, Host, tcp, inet}}, …]}]`.
fn peers(list: &Term) -> Vec<(NodeName, IpAddr)> {
    let peer = |pair: &Term| {
        let [name, info] = pair.as_tuple()? else {
            return None;
        };
        let socket = field(info, "address")?.as_tuple()?.get(1)?;
        let ip = socket.as_tuple()?.first()?;
        Some((NodeName::new(name.as_atom()?).ok()?, address(ip)?))
    };
    let list = list.as_list().unwrap_or_default();
    list.iter().filter_map(peer).collect()
}

/// Returns the file from which the node would read its cookie if it got none (`auth:init_cookie/0`).
async fn cookie_file(peer: Peer<'_>) -> Option<CookieSource> {
    let place = format!("{}/.erlang.cookie", peer.flag("home").await?);
    let arguments = vec![Term::charlist(&place)];
    let info = ok(peer.get("file", "read_file_info", arguments).await?)?;
    // Read `mode` from `#file_info{size, type, access, atime, mtime, ctime, mode, …}`. Keep only
    // the permission bits, because the higher bits hold the type of the file.
    let mode = u32::try_from(info.as_tuple()?.get(7)?.as_int()?).ok()? & 0o7777;
    Some(CookieSource {
        place,
        cookie: None,
        mode: Some(mode),
    })
}

impl Limits {
    pub(super) async fn ask(peer: Peer<'_>) -> Limits {
        let (atoms, atom_limit, processes, process_limit, ports, port_limit, schedulers) = tokio::join!(
            peer.system_info("atom_count"),
            peer.system_info("atom_limit"),
            peer.system_info("process_count"),
            peer.system_info("process_limit"),
            peer.system_info("port_count"),
            peer.system_info("port_limit"),
            peer.system_info("schedulers_online"),
        );
        let (run_queue, memory) = tokio::join!(
            peer.value("erlang", "statistics", vec![Term::atom("run_queue")]),
            peer.value("erlang", "memory", vec![Term::atom("total")]),
        );
        Limits {
            atoms,
            atom_limit,
            processes,
            process_limit,
            ports,
            port_limit,
            run_queue,
            schedulers,
            memory,
        }
    }
}

async fn interfaces(peer: Peer<'_>) -> Vec<Interface> {
    let list = peer.get("inet", "getifaddrs", vec![]).await.and_then(ok);
    let list = list.unwrap_or_else(Term::nil);
    let entries = list.as_list().unwrap_or_default();
    entries.iter().filter_map(interface).collect()
}

/// Reads `{"eth0", [{flags, [up, …]}, {addr, {…}}, {netmask, {…}}, {broadaddr, {…}}, {addr, …}, …]}`.
fn interface(entry: &Term) -> Option<Interface> {
    let [name, options] = entry.as_tuple()? else {
        return None;
    };
    let flags = field(options, "flags").and_then(Term::as_list);
    let all = |key| {
        let pairs = options.as_list().unwrap_or_default().iter();
        let found = pairs.filter_map(|pair| match pair.as_tuple()? {
            [name, value] if name.as_atom() == Some(key) => address(value),
            _ => None,
        });
        found.collect()
    };
    Some(Interface {
        name: text(name)?,
        flags: flags.unwrap_or_default().iter().filter_map(text).collect(),
        addresses: all("addr"),
        netmasks: all("netmask"),
        broadcasts: all("broadaddr"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_inet_says_of_an_interface() {
        let entry = "{\"eth0\",[{flags,[up,broadcast,running,multicast]},{addr,{172,20,0,3}},{netmask,{255,255,0,0}},\
            {broadaddr,{172,20,255,255}},{addr,{65152,0,0,0,0,0,0,1}},{netmask,{65535,65535,65535,65535,0,0,0,0}},{hwaddr,[2,0]}]}";
        let found = interface(&Term::parse_erlang(entry).unwrap()).unwrap();
        assert_eq!(found.name, "eth0");
        assert_eq!(found.addresses[0], IpAddr::from([172, 20, 0, 3]));
        assert_eq!(found.netmasks[0], IpAddr::from([255, 255, 0, 0]));
        assert_eq!(found.broadcasts, [IpAddr::from([172, 20, 255, 255])]);
        assert!(found.flags.contains(&"broadcast".to_owned()));
    }

    #[test]
    fn what_net_kernel_says_of_its_peers() {
        let list = "[{'a@h',[{owner,x},{address,{net_address,{{172,20,0,4},40112},\"h\",tcp,inet}}]},{'b@h',[{address,undefined}]}]";
        let found = peers(&Term::parse_erlang(list).unwrap());
        assert_eq!(found, [("a@h".parse().unwrap(), [172, 20, 0, 4].into())]);
        assert_eq!(
            seconds(&Term::parse_erlang("{ongoing_change_to,8}").unwrap()),
            Some(8)
        );
    }
}
