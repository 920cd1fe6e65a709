//! Whatever is down, a command runs on the same node as before, or on none.

use super::*;
use crate::name_match::is_same;

/// The names of two machines. The command runs on the first, or has it as its far end.
const DNS: [&[&str]; 2] = [
    &["127.0.0.1", "localhost", "web1", "web1.prod.test"],
    &["web2", "web1.staging.test", "10.0.0.7"],
];

#[derive(Debug, Clone, PartialEq)]
struct Node {
    machine: usize,
    name: NodeName,
    epmd_port: u16,
    /// Whether it stops, and whether its EPMD would stop too if it has no other node.
    stops: [bool; 2],
}

fn machine_of(host: &str) -> Option<usize> {
    (DNS.iter()).position(|names| names.iter().any(|it| is_same(it, host)))
}

fn nodes() -> impl Strategy<Value = Vec<Node>> {
    let port = select(&[DEFAULT_PORT, DEFAULT_PORT, 4370][..]);
    let node = (0..2_usize, name(), port, any::<[bool; 2]>());
    let node = node.prop_map(|(machine, name, epmd_port, stops)| Node {
        machine,
        name: peer::parse(&name, ["web1", "web2"][machine]).unwrap().node,
        epmd_port,
        stops,
    });
    prop::collection::vec(node, 1..6).prop_map(|mut all| {
        let key = |it: &Node| (it.machine, it.epmd_port, it.name.name().to_owned());
        all.sort_by_key(key);
        all.dedup_by_key(|it| key(it));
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
        nodes.any(|it| !is_down || it.stops != [true; 2])
    };
    let local = up()
        .filter(|it| it.machine == 0)
        .enumerate()
        .map(|(pid, it)| {
            running(
                pid,
                it.name.as_str(),
                &format!("-epmd_port {}", it.epmd_port),
                None,
            )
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
    let with_epmd = |host: &str| machine_of(host).filter(|it| has_epmd(*it, plan.epmd_port));
    let machine = with_epmd(&first).or(second.filter(|it| it == LOOPBACK).and(Some(0)))?;
    let mut there = up().filter(|it| (it.machine, it.epmd_port) == (machine, plan.epmd_port));
    let node = there.find(|it| plan.name_match().allows(&plan.node(), &it.name))?;

    let is_own_name = plan.machine == Machine::WrittenOrThis && with_epmd(&first).is_none();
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
        (name, place) in (name(), select(&["", "", "", "=web2", "=web1"][..])),
        epmd_port in prop::option::weighted(0.2, select(&[DEFAULT_PORT, 4370][..])),
        [is_far_end, has_cookie] in any::<[bool; 2]>(),
    ) {
        let node = name + place;
        let given = Given { node: &node, epmd_port, has_cookie, ..Given::default() };
        let [before, after] = [false, true].map(|it| run(&all, it, is_far_end, &given));
        if let (Some((before, false)), Some((after, false))) = (before, after) {
            prop_assert_eq!(before, after);
        }
    }
}
