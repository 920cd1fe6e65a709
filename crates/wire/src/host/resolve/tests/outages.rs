//! Whatever is down, a command runs on the same node as before, or on none.

use super::*;
use crate::name_match::is_same;

/// The names of two machines. The command runs on the first, or has it as its far end.
const DNS: [&[&str]; 2] = [
    &[
        "127.0.0.1",
        "localhost",
        "web1",
        "web1.prod.test",
        "blue",
        "green",
    ],
    &["web2", "web1.staging.test", "10.0.0.7"],
];

/// Further names of the first machine.
const ALIASES: &[&str] = &["blue", "green"];

#[derive(Debug, Clone, PartialEq)]
struct Node {
    machine: usize,
    name: NodeName,
    epmd_port: u16,
    /// Its port, if it uses no EPMD.
    fixed_port: Option<u16>,
    /// Whether it stops, and whether its EPMD would stop too if it has no other node.
    stops: [bool; 2],
}

fn machine_of(host: &str) -> Option<usize> {
    DNS.iter()
        .position(|names| names.iter().any(|it| is_same(it, host)))
}

fn name_or_alias() -> impl Strategy<Value = String> {
    prop_oneof![
        name(),
        select(ALIASES).prop_map(|host| format!("app@{host}"))
    ]
}

fn nodes() -> impl Strategy<Value = Vec<Node>> {
    let epmd_port = select(&[DEFAULT_PORT, DEFAULT_PORT, 4370][..]);
    let ports = (epmd_port, prop::option::weighted(0.4, 9001..9003_u16));
    let node = (0..2_usize, name_or_alias(), ports, any::<[bool; 2]>());
    let node = node.prop_map(|(machine, name, (epmd_port, fixed_port), stops)| Node {
        machine,
        name: peer::parse(&name, ["web1", "web2"][machine]).unwrap().node,
        epmd_port: fixed_port.map_or(epmd_port, |_| DEFAULT_PORT),
        fixed_port,
        stops,
    });
    prop::collection::vec(node, 1..6).prop_map(|mut all| {
        let key = |node: &Node| match node.fixed_port {
            Some(port) => (node.machine, port, String::new()),
            None => (node.machine, node.epmd_port, node.name.name().to_owned()),
        };
        all.sort_by_key(key);
        all.dedup_by_key(|node| key(node));
        all
    })
}

/// Returns the node that runs the command, and whether stderr names it as an exception.
fn run(all: &[Node], is_down: bool, is_far_end: bool, given: &Given<'_>) -> Option<(Node, bool)> {
    let up = || all.iter().filter(|it| !(is_down && it.stops[0]));
    let has_epmd = |machine, port| {
        let mut nodes = all
            .iter()
            .filter(|it| (it.machine, it.epmd_port) == (machine, port));
        nodes.any(|it| it.fixed_port.is_none() && (!is_down || it.stops != [true; 2]))
    };
    let local = up()
        .filter(|it| it.machine == 0)
        .enumerate()
        .map(|(pid, it)| {
            let flags = match it.fixed_port {
                Some(port) => format!("-start_epmd false -erl_epmd_port {port}"),
                None => format!("-epmd_port {}", it.epmd_port),
            };
            running(pid, it.name.as_str(), &flags, None)
        });
    let written = peer::parse(given.node, "web1").unwrap();
    let survey = Survey {
        is_far_end,
        has_usual_epmd: has_epmd(0, DEFAULT_PORT),
        lead: match machine_of(written.node.host()) {
            Some(0) if !is_far_end && written.host.is_none() => Lead::Here,
            _ => Lead::Elsewhere,
        },
        ..web1(local.collect())
    };
    let plan = survey.resolve(given).ok()?;
    if !given.has_cookie && !plan.takes_cookie {
        return None;
    }
    let (first, second) = plan.hosts();
    let is_open = |machine| match plan.peer_port {
        Some(_) => up().any(|it| (it.machine, it.fixed_port) == (machine, plan.peer_port)),
        None => has_epmd(machine, plan.epmd_port),
    };
    let reached = machine_of(&first).filter(|machine| is_open(*machine));
    let machine = reached.or(second.filter(|it| it == LOOPBACK).and(Some(0)))?;
    let mut there = up().filter(|it| (it.machine, it.fixed_port) == (machine, plan.peer_port));
    let node = there.find(|it| {
        let is_listed = it.fixed_port.is_some() || it.epmd_port == plan.epmd_port;
        is_listed && plan.name_match().allows(&plan.node(), &it.name)
    })?;
    let hosts = [written.node.host(), node.name.host()];
    if node.fixed_port.is_some() && hosts.iter().all(|host| ALIASES.contains(host)) {
        assert_eq!(hosts[0], hosts[1], "{plan:?}");
    }

    let is_own_name = plan.machine == Machine::WrittenOrThis && reached.is_none();
    let is_unusual = !survey.has_usual_epmd && given.epmd_port.is_none() && plan.epmd_port == 4370;
    let host = written.host.as_deref().unwrap_or(written.node.host());
    assert!(is_own_name || machine_of(host) == Some(machine), "{plan:?}");
    assert!(
        is_unusual || given.epmd_port.unwrap_or(DEFAULT_PORT) == node.epmd_port,
        "{plan:?}"
    );
    Some((node.clone(), is_own_name || is_unusual))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(5000))]

    #[test]
    fn an_outage_never_leads_to_another_node(
        all in nodes(),
        (name, place) in (name_or_alias(), select(&["", "", "", "=web2", "=web1"][..])),
        epmd_port in prop::option::weighted(0.2, select(&[DEFAULT_PORT, 4370][..])),
        [is_far_end, has_cookie] in any::<[bool; 2]>(),
    ) {
        let node = name + place;
        let given = Given { node: &node, epmd_port, has_cookie, ..Given::default() };
        let [before, after] = [false, true].map(|it| run(&all, it, is_far_end, &given));
        if let (Some((before, false)), Some((after, false))) = (before, after) {
            // Without EPMD, a host can have two nodes of a name, and its own name means either.
            let has_fixed_port = before.fixed_port.or(after.fixed_port).is_some();
            prop_assert!(before == after || has_fixed_port && before.machine == after.machine);
        }
    }
}
