//! `inspect` shows its progress on a node that is too slow for it, and prints what it has.

use serde_json::Value;

use super::quota::Quota;
use crate::harness::on_ground;
use crate::visit::ground::{PEER, with_each, with_one};

#[test]
fn a_timeout_leaves_the_first_sample() {
    with_one(|ground| {
        // A node that has loaded the probe's modules needs little time for a sample.
        ground.command(&["top", PEER, "--delay", "100ms"], "");
        let words = [
            "inspect",
            PEER,
            "--interval",
            "10m",
            "--timeout",
            "15s",
            "--json",
        ];
        let said = ground.command(&words, "");
        let told: Value = serde_json::from_str(&said.stdout).unwrap();
        assert_eq!(
            (said.status, &told["ok"]),
            (Some(16), &false.into()),
            "{told}"
        );
        let (finding, account) = (
            &told["value"]["findings"][0],
            &told["value"]["loads"][0]["account"],
        );
        assert_eq!(finding["kind"], "not_examined");
        assert_eq!(
            finding["gap"]["reason"],
            "the node has sent only the first sample in time"
        );
        assert!(
            account["kinds"][0]["memory"].as_u64() > Some(0),
            "{account}"
        );
        assert!(!account["gaps"].to_string().contains("logger"), "{account}");
        // A later comparison must not take what is unknown for stopped.
        assert_eq!(account["inventory"], Value::Null);
    });
}

/// The first sample would take minutes.
#[test]
#[ignore = "long"]
fn a_starved_node_gives_notes_and_its_totals() {
    with_each(|ground| {
        ground.command(&["top", PEER, "--delay", "100ms"], "");
        ground.beam.value("Fixture.Extreme.start(:processes)");
        ground.beam.value("Fixture.Extreme.start(:quota)");
        let pid = ground.beam.value("String.to_integer(System.pid())");
        on_ground(Quota::set(pid.parse().unwrap(), 3), |_quota| {
            let said = ground.command(&["inspect", PEER, "--timeout", "30s"], "");
            assert_eq!(said.status, Some(16), "{said:?}");
            assert!(said.stderr.contains("is slow: after"), "{said:?}");
            for part in ["sent only its totals", "MB used", "MB, binaries"] {
                assert!(said.stdout.contains(part), "{part}: {said:?}");
            }
        });
    });
}
