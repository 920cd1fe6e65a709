//! The README's program joins as the command does, and logs what the command logs.

use std::path::Path;

use interop::{BeamNode, Program};
use tempfile::TempDir;

use super::name_form::long_named;
use crate::harness::{COOKIE, ENCRYPTED, LONG_LIMIT, Network, SECRET, on_ground};

/// Starts the program on the host `at`. It finds its env file in the returned directory.
fn program(ground: &Network, at: usize, cookie: &str, secret: &str) -> (Program, TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let address = ENCRYPTED.address;
    let variables = format!(
        "RELEASE_COOKIE={cookie}\nEX_ESDB_CLUSTER_SECRET={secret}\n\
         EX_ESDB_GOSSIP_MULTICAST_ADDR={address}\nBEAMLINK_STATE_DIR=none\nBEAMLINK_PEERS=\n"
    );
    std::fs::write(directory.path().join(".env.cluster"), variables).unwrap();
    let examples = Path::new(env!("CARGO_BIN_EXE_beamlink")).with_file_name("examples");
    let example = examples.join("from_env_file");
    let words = [
        "-C",
        directory.path().to_str().unwrap(),
        example.to_str().unwrap(),
    ];
    let program = Program::start("env".as_ref(), Some(&ground.hosts[at]), &words, &[]);
    (program, directory)
}

#[track_caller]
fn expect_warning(program: &Program, words: &str) -> String {
    program.wait_line(LONG_LIMIT, |line| {
        line.contains("WARN") && line.contains(words)
    })
}

#[test]
#[ignore = "system"]
fn a_program_logs_a_wrong_cookie_a_wrong_secret_and_the_defect_of_exesdb() {
    let hosts = ["node0", "rust1", "rust2", "rust3"];
    on_ground(Network::new(&hosts), |ground| {
        let exesdb = ground.beam("ex_esdb", 0).env("FIXTURE_EXESDB", "on");
        let _node = BeamNode::start(ENCRYPTED.of_beam(exesdb)).unwrap();
        let wrong_cookie = program(&ground, 1, "wrong", SECRET);
        let wrong_secret = program(&ground, 2, COOKIE, "wrong");
        let right = program(&ground, 3, COOKIE, SECRET);

        let warning = expect_warning(&wrong_cookie.0, "does not accept the cookie from");
        assert!(warning.contains("RELEASE_COOKIE"), "{warning}");
        assert!(warning.contains("--env-file=.env.cluster`"), "{warning}");
        expect_warning(&wrong_secret.0, "give its secret");
        expect_warning(&right.0, "erase the store");
        expect_warning(&right.0, "did you mean BEAMLINK_PEER?");
    });
}

/// As under Compose, or after a reboot. The program used to stay out, and to say nothing.
#[test]
#[ignore = "system"]
fn a_program_that_starts_before_a_cluster_with_long_names_joins_it() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        let (program, _directory) = program(&ground, 1, COOKIE, SECRET);
        expect_warning(&program, "no node was found by gossip");
        let mut node = BeamNode::start(long_named(&ground)).unwrap();
        node.wait_until("length(Node.list())", "1", LONG_LIMIT);
        program.wait_line(LONG_LIMIT, |line| line.contains("runs Elixir"));
        expect_warning(&program, "BEAMLINK_NAME");
    });
}
