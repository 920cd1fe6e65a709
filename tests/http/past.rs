//! What a node knows of the last hour, although nobody looked.

use std::time::Duration;

use serde_json::Value;

use crate::harness::{COOKIE, ENCRYPTED, LIMIT, Network, lists, on_ground, ready};
use crate::http::client::{PORT, wait_cluster};

fn has_node(cluster: &Value, begin: &str) -> bool {
    let nodes = cluster["nodes"].as_array().unwrap();
    let name = |node: &Value| node["name"].as_str().unwrap().starts_with(begin);
    nodes.iter().any(name)
}

/// The entry about `node`, if there is one.
fn entry<'a>(cluster: &'a Value, kind: &str, node: &str) -> Option<&'a Value> {
    let mut history = cluster["history"].as_array().unwrap().iter();
    let has_node = |entry: &Value| {
        entry["nodes"]
            .as_array()
            .unwrap()
            .iter()
            .any(|name| name == node)
    };
    history.find(|entry| entry["kind"] == kind && has_node(entry))
}

#[test]
#[ignore = "system"]
fn a_loss_has_its_own_time_and_a_visitor_is_not_missed() {
    on_ground(Network::new(&["node0"]), |ground| {
        let mut nodes = ground.cluster(2, ENCRYPTED);
        let options = ENCRYPTED.of_beamlink(ground.beamlink(0));
        let _beamlink = ready(options.args(&["--http", PORT, "--net-ticktime", "4"]));
        for node in &mut nodes {
            lists(node, &ground.guest(0), LIMIT);
        }
        // The second one is refused, which the node remembers for ten minutes.
        for (cookie, is_accepted) in [(COOKIE, true), ("another", false)] {
            let mut ping = ground.hosts[0].command(env!("CARGO_BIN_EXE_beamlink"));
            ping.args(["ping", &ground.guest(0)]);
            ping.env("HOME", "/nonexistent")
                .env("RELEASE_COOKIE", cookie);
            assert_eq!(ping.output().unwrap().status.success(), is_accepted);
        }

        nodes.pop().unwrap().kill9();
        std::thread::sleep(Duration::from_secs(5));
        let lost = "ex_esdb1@node0";
        let cluster = wait_cluster(&ground.hosts[0], |_| true);
        assert!(entry(&cluster, "joined", lost).is_some(), "{cluster:#}");
        // The first look is now, and the loss was five seconds ago.
        let ago = entry(&cluster, "lost", lost).unwrap()["ago"].as_f64();
        assert!(ago.is_some_and(|ago| ago > 0.5), "{cluster:#}");
        assert!(
            has_node(&cluster, lost) && !has_node(&cluster, "remsh"),
            "{cluster:#}"
        );
        assert!(
            !cluster["history"].to_string().contains("remsh"),
            "{cluster:#}"
        );
    });
}
