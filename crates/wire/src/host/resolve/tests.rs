use proptest::prelude::*;
use proptest::sample::select;

use super::*;

mod corrections;
mod outages;

const HOSTS: &[&str] = &[
    "",
    "@web1",
    "@WEB1",
    "@web2",
    "@localhost",
    "@web1.prod.test",
    "@web1.staging.test",
    "@127.0.0.1",
    "@10.0.0.7",
];

fn name() -> impl Strategy<Value = String> {
    let alive = select(&["app", "app", "app", "db"][..]);
    (alive, select(HOSTS)).prop_map(|(alive, host)| format!("{alive}{host}"))
}

fn running(pid: usize, name: &str, flags: &str, user: Option<&str>) -> Running {
    let words = flags.split(' ').map(str::to_owned).collect();
    let mut beam = Beam::new(format!("/proc/{pid}").into(), words);
    beam.other_user = user.map(str::to_owned);
    let port = beam.flags.epmd_port();
    Running::new(name, Some(beam), port)
}

fn web1(nodes: Vec<Running>) -> Survey {
    Survey {
        name: "web1".to_owned(),
        nodes,
        ..Survey::default()
    }
}

fn survey() -> impl Strategy<Value = Survey> {
    let flags = [
        "",
        "",
        "-epmd_port 4370",
        "-start_epmd false -erl_epmd_port 6789",
    ];
    let node = (
        name(),
        select(flags.to_vec()),
        prop::option::weighted(0.2, Just("shop")),
    );
    (prop::collection::vec(node, 0..4), any::<[bool; 2]>()).prop_map(
        |(nodes, [is_far_end, has_usual_epmd])| {
            let mut all: Vec<Running> = Vec::new();
            for (name, flags, user) in nodes {
                let node = running(all.len(), &name, flags, user);
                // Two nodes of a host cannot have the same name.
                let full = |node: &Running| peer::parse(&node.name.to_lowercase(), "web1");
                let is_same = |other: &Running| full(other) == full(&node);
                if !all.iter().any(is_same) {
                    all.push(node);
                }
            }
            Survey {
                is_far_end,
                has_usual_epmd,
                ..web1(all)
            }
        },
    )
}

#[derive(Debug)]
struct Input {
    node: String,
    settings_of: Option<String>,
    rest: Given<'static>,
}

impl Input {
    fn given(&self) -> Given<'_> {
        Given {
            node: &self.node,
            settings_of: self.settings_of.as_deref(),
            ..self.rest
        }
    }
}

fn input() -> impl Strategy<Value = Input> {
    let place = select(&["", "", "", "=9000", "=10.0.0.9:9000"][..]);
    let node =
        prop_oneof![1 => Just(".".to_owned()), 5 => (name(), place).prop_map(|(a, b)| a + b)];
    let sometimes = |ports: &'static [u16]| prop::option::weighted(0.2, select(ports));
    let ports = (sometimes(&[4369, 4370]), sometimes(&[7000]));
    let settings_of = prop::option::weighted(0.1, name());
    (node, settings_of, ports, any::<[bool; 2]>()).prop_map(
        |(node, settings_of, (epmd_port, peer_port), [is_flag, has_cookie])| Input {
            node,
            settings_of,
            rest: Given {
                epmd_port,
                asks_epmd: is_flag && epmd_port.is_some(),
                peer_port,
                has_cookie,
                ..Given::default()
            },
        },
    )
}

/// Returns the names of all hosts that may answer.
fn accepted(plan: &Plan) -> Vec<NodeName> {
    let names = HOSTS
        .iter()
        .filter_map(|it| format!("{}{it}", plan.node().name()).parse().ok());
    names
        .filter(|name| plan.name_match().allows(&plan.node(), name))
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn what_the_user_gave_wins(survey in survey(), input in input()) {
        let given = input.given();
        let Ok(plan) = survey.resolve(&given) else { return Ok(()) };
        prop_assert!(given.epmd_port.is_none_or(|port| port == plan.epmd_port));
        prop_assert!(given.peer_port.is_none() || given.peer_port == plan.peer_port);
        prop_assert!(!given.asks_epmd || given.peer_port == plan.peer_port);
        prop_assert!(!given.has_cookie || !plan.takes_cookie);
        if let Ok(peer) = peer::parse(given.node, "web1") {
            prop_assert_eq!(plan.peer.port, peer.port);
            prop_assert!(plan.node().name() == peer.node.name());
            if let Some(host) = peer.host {
                prop_assert_eq!(plan.hosts(), (host, None));
                let mut others = accepted(&plan).into_iter().filter(|it| *it != peer.node);
                let has_domain = |name: &NodeName| name.host().ends_with(".test");
                prop_assert!(!has_domain(&peer.node) || !others.any(|it| has_domain(&it)));
            }
        }
    }

    #[test]
    fn a_cookie_that_was_found_goes_only_to_its_node(survey in survey(), input in input()) {
        let Ok(plan) = survey.resolve(&input.given()) else { return Ok(()) };
        let Some(owner) = plan.model.as_ref().filter(|_| plan.takes_cookie) else { return Ok(()) };
        prop_assert!(owner.is_readable());
        // With --settings-of and --via, the user has chosen the node that lends its cookie.
        if input.settings_of.is_none() && !survey.is_far_end {
            prop_assert_eq!(owner.alive_name(), plan.peer.node.name());
            prop_assert!(plan.machine == Machine::This || owner.is_called(&plan.peer.node));
        }
    }

    /// Such a command has the node's own name, the same flags, and those of [`Survey::flags`].
    #[test]
    fn a_printed_command_resolves_to_the_same_route(survey in survey(), input in input()) {
        let given = input.given();
        let Ok(plan) = survey.resolve(&given) else { return Ok(()) };
        // One flag cannot say both which of two namesakes is meant and that loopback goes first.
        let namesakes = survey.nodes.iter().filter(|it| it.alive_name() == plan.peer.node.name());
        let is_plain = given.settings_of.is_none() || namesakes.count() < 2;
        if !is_plain || plan.local.is_none() || plan.local != plan.model {
            return Ok(());
        }
        let own = plan.node();
        let node = if plan.text.contains(['@', '=']) { &plan.text } else { own.as_str() };
        let flags = survey.flags(&plan, &given, plan.takes_cookie);
        let flag = |name| flags.iter().find_map(|it| it.strip_prefix(name));
        let settings_of = flag("--settings-of=");
        let epmd_port = flag("--epmd-port=").map(|it| it.parse().unwrap()).or(given.epmd_port);
        let again = survey.resolve(&Given { node, settings_of, epmd_port, ..given }).unwrap();
        let ports = |it: &Plan| (it.peer.port.or(it.peer_port), it.epmd_port);
        let parts = |it: &Plan| (it.node(), it.hosts().0, it.model.clone(), ports(it));
        prop_assert_eq!(parts(&again), parts(&plan));
        prop_assert_eq!(again.takes_cookie, plan.takes_cookie);
    }

    #[test]
    fn each_name_that_is_listed_leads_to_its_node(survey in survey()) {
        for node in &survey.nodes {
            let epmd_port = Some(node.epmd_port).filter(|port| *port != DEFAULT_PORT);
            let given = Given { node: &node.name, epmd_port, ..Given::default() };
            let plan = survey.resolve(&given).unwrap();
            prop_assert_eq!(plan.local.as_ref(), Some(node));
        }
    }
}

#[test]
fn a_short_name_is_not_completed_if_two_nodes_fit() {
    let nodes = ["app@web1.prod.test", "app@web1.staging.test"]
        .iter()
        .enumerate();
    let survey = web1(
        nodes
            .map(|(pid, name)| running(pid, name, "", None))
            .collect(),
    );
    for node in ["app", "app@web1"] {
        let error = survey.resolve(&Given {
            node,
            ..Given::default()
        });
        assert!(matches!(error, Err(LocateError::Several(..))), "{error:?}");
    }
}

#[test]
fn the_node_of_another_user_needs_a_cookie_or_that_user() {
    let mut survey = web1(vec![running(1, "app", "", Some("shop"))]);
    let dot = |survey: &Survey, has_cookie| {
        survey.resolve(&Given {
            node: ".",
            has_cookie,
            ..Given::default()
        })
    };
    assert_eq!(dot(&survey, true).unwrap().text, "app");
    for (command, remedy) in [
        (Some(""), "use --via 'sudo -n -u shop'"),
        (Some("ssh db1"), "use --via 'ssh db1 sudo -n -u shop'"),
        (None, "append `sudo -n -u shop` to the via command"),
    ] {
        survey.command = command.map(str::to_owned);
        let error = dot(&survey, false).unwrap_err().to_string();
        assert!(
            error.ends_with(&format!("app runs as the user shop, so {remedy}")),
            "{error}"
        );
    }
}

#[test]
fn a_copied_port_requires_the_written_name_unless_that_stands_for_this_host() {
    let without_epmd = "-start_epmd false -erl_epmd_port 6789";
    let survey = web1(vec![running(1, "app@10.0.0.7", without_epmd, None)]);
    let required = |node, peer_port| {
        let given = Given {
            node,
            settings_of: Some("app"),
            peer_port,
            ..Given::default()
        };
        survey
            .resolve(&given)
            .unwrap()
            .required_name
            .map(|name| name.to_string())
    };
    for node in [
        "app@web2",
        "app@10.0.0.8",
        "app@127.0.0.2",
        "app@web1.staging.test",
    ] {
        assert_eq!(required(node, None).as_deref(), Some(node));
        assert_eq!(required(node, Some(6789)), None, "{node}");
    }
    for node in [
        ".",
        "app",
        "app=web2",
        "app@localhost",
        "app@127.0.0.1",
        "app@WEB1",
        "app@web2=6789",
    ] {
        assert_eq!(required(node, None), None, "{node}");
    }
}
