//! The command and a real RabbitMQ of two nodes, which are set up as its guide for TLS between nodes says.

use std::path::PathBuf;
use std::process::Output;
use std::time::Duration;

use interop::{BeamNode, BeamOptions, Beamlink, BeamlinkOptions, Certificates, Missing};

use crate::harness::{COOKIE, Network, extends};

const LIMIT: Duration = Duration::from_secs(60);
const RUNNING: &str = "length(:mnesia.system_info(:running_db_nodes))";

/// Two hosts for RabbitMQ and one for the command, each with a certificate.
struct Rabbits {
    network: Network,
    /// The option file of each host.
    optfiles: Vec<PathBuf>,
    data: tempfile::TempDir,
    _certificates: Certificates,
}
extends!(Rabbits, network: Network);

impl Rabbits {
    fn new() -> Result<Rabbits, Missing> {
        let names = ["r1", "r2", "rust0"];
        let network = Network::without_epmd(&names)?.with_epmds(2)?;
        let certificates = Certificates::new()?;
        let optfile = |name: &&str| {
            let own = certificates.host(name)?;
            let server =
                "{secure_renegotiate, true}, {verify, verify_peer}, {fail_if_no_peer_cert, true}";
            let client = "{secure_renegotiate, true}, {verify, verify_peer}";
            certificates.optfile(name, &own, server, client)
        };
        Ok(Rabbits {
            optfiles: names.iter().map(optfile).collect::<Result<_, _>>()?,
            network,
            data: tempfile::tempdir().unwrap(),
            _certificates: certificates,
        })
    }

    fn rabbit(&self, at: usize) -> Result<BeamOptions<'_>, Missing> {
        let name = format!("rabbit@r{}", at + 1);
        let optfile = self.optfiles[at].display();
        let options = self
            .named(&name, at)
            .erl(&format!("-proto_dist inet_tls -ssl_dist_optfile {optfile}"))
            .erl("+sbwt none +sbwtdcpu none +sbwtdio none");
        options.rabbitmq(&self.data.path().join(at.to_string()))
    }

    fn beamlink(&self, words: &[&str]) -> Output {
        let mut command = self.command(2, words);
        command
            .arg("--tls-optfile")
            .arg(&self.optfiles[2])
            .env("RELEASE_COOKIE", COOKIE);
        command.output().unwrap()
    }

    /// Runs the command, which must succeed, and returns what it writes.
    #[track_caller]
    fn says(&self, words: &[&str]) -> String {
        let output = self.beamlink(words);
        assert!(output.status.success(), "{words:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}

#[test]
#[ignore = "long, alone"]
fn rabbitmq_over_tls_is_asked_examined_and_joined() {
    let test = Rabbits::new().and_then(|ground| {
        let nodes = BeamNode::start_all(vec![ground.rabbit(0)?, ground.rabbit(1)?])?;
        run(&ground, nodes);
        Ok(())
    });
    if let Err(missing) = test {
        missing.skip();
    }
}

fn run(ground: &Rabbits, mut nodes: Vec<BeamNode>) {
    assert_eq!(nodes[0].value("Fixture.Rabbit.start([])"), ":ok");
    assert_eq!(nodes[1].value("Fixture.Rabbit.start([:rabbit@r1])"), ":ok");
    nodes[0].wait_until(RUNNING, "2", LIMIT);
    // The client for AMQP warns of its own time limit when it starts.
    assert_eq!(nodes[0].value("Fixture.Rabbit.declare()"), ":ok");
    nodes[0].value("Fixture.Log.clear()");

    ground.says(&["ping", "rabbit@r1"]);
    let running = ground.says(&[
        "rpc",
        "rabbit@r2",
        "length(:rabbit_mnesia.cluster_nodes(:running))",
    ]);
    assert_eq!(running.trim(), "2");
    let found = ground.says(&[
        "doctor",
        "--json",
        "--only",
        "nodes",
        "--only",
        "whole",
        "rabbit@r1",
    ]);
    let found: serde_json::Value = serde_json::from_str(&found).unwrap();
    // OTP 25 uses no other version by default.
    let codes = found["findings"].as_array().unwrap().iter();
    let codes: Vec<&serde_json::Value> = codes.map(|finding| &finding["code"]).collect();
    assert_eq!(codes, ["old-tls-version"]);

    let guest = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
        .on(&ground.hosts[2])
        .env("HOME", "/nonexistent")
        .env("RELEASE_COOKIE", COOKIE)
        .args(&["--no-gossip", "--hidden", "rabbit@r1", "--tls-optfile"])
        .args(&[&ground.optfiles[2].to_string_lossy()]);
    let guest = Beamlink::start(guest);
    nodes[0].wait_until("length(Node.list(:hidden))", "1", LIMIT);
    drop(guest);
    nodes[0].wait_until("length(Node.list(:hidden))", "0", LIMIT);
    for node in &mut nodes {
        assert_eq!(node.log(), "[]", "RabbitMQ has nothing to complain of");
    }
}
