//! What commands leave behind on a node: nothing.

use std::time::Duration;

use beamlink::Cookie;
use beamlink::runtime::{PeerAddress, Runtime, RuntimeSettings};

use crate::visit::ground::{COOKIE, PEER, Target, with_each, with_each_named};

/// Each of them once; the node may load code for it.
const ROUND: &[&[&str]] = &[
    &["ping", PEER],
    &["rpc", PEER, "Node.list(:connected)"],
    &["rpc", PEER, "--erlang", "node()"],
    &["apply", PEER, "Enum", "sum", "[[1, 2, 3]]"],
    &["call", PEER, "counter", ":inc"],
    &["cast", PEER, "counter", ":inc"],
    &["send", PEER, "echo", ":hello"],
    &["nodes", PEER, "--all"],
    &["rpc", PEER, "IO.puts(:out)"],
    &["apply", PEER, "-a", "erlang nodes [[hidden]]"],
];

#[test]
#[ignore = "long"]
fn a_thousand_commands_burn_no_atom_and_are_no_nodeup() {
    with_each(|ground| {
        let round = |ground: &Target| {
            for words in ROUND {
                let said = ground.command(words, "");
                assert_eq!(said.status, Some(0), "{words:?}: {said:?}");
            }
        };
        ground.beam.value(
            "spawn(fn -> Process.register(self(), :monitor); :net_kernel.monitor_nodes(true); \
             receive do :never -> :ok end end); :ok",
        );
        // The node keeps the atoms of the 16 names that visits have, some of which may come up late.
        ground
            .beam
            .value(r#"for n <- 0..15, do: :"remsh#{n}@localhost""#);
        for _ in 0..5 {
            round(ground);
        }
        let atoms = "(for _ <- 1..2, do: :erlang.system_info(:atom_count)) |> List.last()";
        let before: i64 = ground.beam.value(atoms).parse().unwrap();
        for _ in 0..100 {
            round(ground);
        }
        let heard = "Process.info(Process.whereis(:monitor), :messages)";
        assert_eq!(ground.beam.value(heard), "{:messages, []}");
        let after: i64 = ground.beam.value(atoms).parse().unwrap();
        assert!(
            (after - before).abs() <= 5,
            "{before} atoms before, {after} after"
        );
        assert_eq!(ground.beam.value("Node.list(:connected)"), "[]");
        assert_eq!(ground.beam.log(), "[]");
    });
}

/// Libraries that watch hidden nodes exclude these names: Cachex, libring and Swarm by `~r/^remsh.*$/`.
fn is_a_name_of_visits(node: &str) -> bool {
    let number = node
        .strip_prefix("remsh")
        .and_then(|rest| rest.strip_suffix("@localhost"));
    number
        .and_then(|number| number.parse().ok())
        .is_some_and(|number: u8| number < 16)
}

#[test]
fn visits_have_one_of_sixteen_names() {
    // The visits of other tests would claim some of the names, if their node had the same name.
    const PEER: &str = "busy@localhost";
    with_each_named(PEER, |ground| {
        let shared = &*ground;
        // More than one at a time: two handshakes under one name make the node log an error.
        std::thread::scope(|scope| {
            for _ in 0..6 {
                scope.spawn(|| {
                    for _ in 0..10 {
                        shared.expect(&["apply", PEER, "-a", "erlang node"], ":busy@localhost\n");
                    }
                });
            }
        });
        // The record of the fixture has hidden nodes too.
        let names =
            "(for {_, :nodeup, node, _} <- Fixture.Nodes.events(), do: node) |> Enum.join(\" \")";
        let names = ground.beam.value(names);
        let names: Vec<&str> = names.trim_matches('"').split(' ').collect();
        assert_eq!(names.len(), 60, "{names:?}");
        assert!(
            names.iter().all(|name| is_a_name_of_visits(name)),
            "{names:?}"
        );
        assert_eq!(ground.beam.log(), "[]");
    });
}

/// Nodes of others that have the names of visits, as a remote shell has.
#[test]
fn a_visit_leaves_the_names_of_others_alone() {
    // The visits of this host claim a name for the name of a node, so no other test may have it.
    const PEER: &str = "crowded@localhost";
    with_each_named(PEER, |ground| {
        let tokio = tokio::runtime::Runtime::new().unwrap();
        let epmd = PeerAddress::Epmd(ground.epmd.port());
        let connected = |number: u32| {
            tokio.block_on(async {
                let (runtime, events) = Runtime::start(RuntimeSettings {
                    name: format!("remsh{number}@localhost").parse().unwrap(),
                    cookie: Cookie::new(COOKIE),
                    creation: 1000 + number,
                    hidden: true,
                    net_ticktime: Duration::from_secs(60),
                    setup_time: Duration::from_secs(7),
                });
                runtime.dial(&PEER.parse().unwrap(), epmd).await.unwrap();
                (runtime, events)
            })
        };
        let ask = ["apply", PEER, "-a", "erlang nodes [hidden]", "-o", "json"];
        let names = |ground: &Target| -> Vec<String> {
            let said = ground.command(&ask, "");
            assert_eq!(said.status, Some(0), "{said:?}");
            serde_json::from_str(&said.stdout).unwrap()
        };
        let mut others: Vec<_> = (0..15).map(connected).collect();
        let seen = names(ground);
        assert!(
            seen.len() == 16 && seen.contains(&"remsh15@localhost".to_owned()),
            "{seen:?}"
        );
        others.push(connected(15));
        let seen = names(ground);
        assert!(
            seen.len() == 17 && seen.contains(&"remsh32@localhost".to_owned()),
            "{seen:?}"
        );
        let kept = others
            .iter()
            .filter(|(runtime, _)| runtime.peers().len() == 1)
            .count();
        assert_eq!(kept, 16);
        assert_eq!(ground.beam.log(), "[]");
    });
}
