//! Mnesia in a real RabbitMQ of two nodes: after a partition, and where it, its node or its cookie is not as it should be.

use std::process::Output;
use std::time::Duration;

use interop::{BeamNode, BeamOptions, Missing};
use serde_json::Value;

use crate::harness::{COOKIE, EPMD_PORT, Network, extends};

const NODES: [&str; 2] = ["rabbit@r1", "rabbit@r2"];
/// A partition is noticed after `net_ticktime`.
const LIMIT: Duration = Duration::from_secs(90);
const RUNNING: &str = "length(:mnesia.system_info(:running_db_nodes))";

/// Two hosts for RabbitMQ, and one for the doctor.
struct Rabbits {
    network: Network,
    data: tempfile::TempDir,
}
extends!(Rabbits, network: Network);

impl Rabbits {
    fn new() -> Result<Rabbits, Missing> {
        Ok(Rabbits {
            network: Network::without_epmd(&["r1", "r2", "rust0"])?.with_epmds(2)?,
            data: tempfile::tempdir().unwrap(),
        })
    }

    fn node(&self, at: usize, cookie: &str) -> Result<BeamNode, Missing> {
        self.node_with_ticktime(at, cookie, 4)
    }

    fn node_with_ticktime(&self, at: usize, cookie: &str, secs: u32) -> Result<BeamNode, Missing> {
        let options = BeamOptions::new(&self.otp, NODES[at], cookie, EPMD_PORT);
        let options = options
            .on(&self.hosts[at])
            .net_ticktime(secs)
            .erl("-kernel prevent_overlapping_partitions false")
            // RabbitMQ loads a thousand modules, and schedulers that wait busily would slow each other down.
            .erl("+sbwt none +sbwtdcpu none +sbwtdio none");
        BeamNode::start(options.rabbitmq(&self.data.path().join(at.to_string()))?)
    }

    fn beamlink(&self, words: &[&str]) -> Output {
        let mut command = self.command(2, words);
        command.env("RELEASE_COOKIE", COOKIE).output().unwrap()
    }

    /// Runs the doctor with the name of the first node only. Returns the code and the subject of each finding.
    fn findings(&self) -> Vec<(String, Value)> {
        let output = self.beamlink(&[
            "doctor", "--json", "--only", "nodes", "--only", "whole", NODES[0],
        ]);
        let told: Value = serde_json::from_slice(&output.stdout).expect("JSON");
        let findings = told["findings"].as_array().unwrap().iter();
        let shown = |finding: &Value| {
            let code = finding["code"].as_str().unwrap().to_owned();
            (code, finding["subject"].clone())
        };
        findings.map(shown).collect()
    }

    #[track_caller]
    fn finds_at_second(&self, code: &str) {
        let second = serde_json::json!({"node": NODES[1]});
        assert_eq!(self.findings(), [(code.to_owned(), second)]);
    }

    fn is_valid(&self) -> bool {
        self.beamlink(&["validate", "--expect", "2", NODES[0]])
            .status
            .success()
    }
}

#[test]
#[ignore = "long"]
fn a_rabbitmq_that_is_split_or_stopped_is_not_healthy() {
    let test = Rabbits::new().and_then(|ground| {
        let nodes = vec![ground.node(0, COOKIE)?, ground.node(1, COOKIE)?];
        run(&ground, nodes)
    });
    if let Err(missing) = test {
        missing.skip();
    }
}

#[test]
#[ignore = "long"]
fn inspect_finds_nothing_on_a_busy_rabbitmq() {
    let test = Rabbits::new().and_then(|ground| {
        // Beside these nodes, a debug build can go without a tick for ten seconds.
        let node = |at| ground.node_with_ticktime(at, COOKIE, 60);
        let mut nodes = [node(0)?, node(1)?];
        nodes[0].value("Fixture.Rabbit.start([])");
        nodes[1].value("Fixture.Rabbit.start([:rabbit@r1])");
        nodes[0].value("Fixture.Rabbit.declare()");
        let publish = "spawn(fn -> for _ <- 1..100_000, do: Fixture.Rabbit.publish(500) end)";
        for node in &mut nodes {
            node.value(&format!("for _ <- 1..2, do: {publish}"));
        }
        for _ in 0..10 {
            let output = ground.beamlink(&["inspect", "--all", NODES[0]]);
            let mut logs = || nodes.each_mut().map(|node| node.log());
            assert!(output.status.success(), "{output:?}\n{:?}", logs());
        }
        let published = "elem(elem(Fixture.Rabbit.state(), 2), 1) > 10_000";
        assert_eq!(nodes[0].value(published), "true");
        Ok(())
    });
    if let Err(missing) = test {
        missing.skip();
    }
}

fn run(ground: &Rabbits, mut nodes: Vec<BeamNode>) -> Result<(), Missing> {
    assert_eq!(nodes[0].value("Fixture.Rabbit.start([])"), ":ok");
    assert_eq!(nodes[1].value("Fixture.Rabbit.start([:rabbit@r1])"), ":ok");
    nodes[0].wait_until(RUNNING, "2", LIMIT);
    assert_eq!(ground.findings(), []);
    assert!(ground.is_valid());

    // Each loses the other, and both go on.
    ground.hosts[1].link_down();
    for node in &mut nodes {
        node.wait_until(RUNNING, "1", LIMIT);
    }
    ground.hosts[1].link_up();
    nodes[0].wait_until("Node.connect(:rabbit@r2)", "true", LIMIT);
    let both = serde_json::json!({"nodes": NODES});
    assert_eq!(ground.findings(), [("mnesia-split".to_owned(), both)]);
    assert!(!ground.is_valid());

    // What `rabbitmqctl stop_app` does.
    nodes[1].value(":rabbit.stop()");
    nodes[1].value(":mnesia.stop()");
    ground.finds_at_second("mnesia-stopped");
    assert!(!ground.is_valid());

    // The side that was restarted has taken over the tables of the other.
    assert_eq!(nodes[1].value(":rabbit.start()"), ":ok");
    nodes[0].wait_until(RUNNING, "2", LIMIT);
    assert_eq!(ground.findings(), []);

    nodes.pop().expect("the second node").stop();
    ground.finds_at_second("node-unknown");
    nodes.push(ground.node(1, "another")?);
    ground.finds_at_second("cookie-mismatch");
    Ok(())
}
