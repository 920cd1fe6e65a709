//! The warning about ExESDB's defect, if the settings come through stdin as in the guide's
//! container.

use interop::{BeamNode, Program};

use super::GUIDE;
use crate::harness::{COOKIE, LONG_LIMIT, Network, on_ground};

/// It used to end with a command that waits for its settings on the host's terminal.
#[test]
#[ignore = "system"]
fn the_warning_names_a_section_of_the_guide_instead_of_stdin() {
    on_ground(Network::new(&["node0"]), |ground| {
        let exesdb = ground.beam("ex_esdb", 0).env("FIXTURE_EXESDB", "on");
        let node = BeamNode::start(exesdb).unwrap();
        let join = format!(
            "exec \"$0\" join --peer {} --env-file /dev/stdin <<<RELEASE_COOKIE={COOKIE} 2>&1",
            node.name()
        );
        let words = ["-c", &join, env!("CARGO_BIN_EXE_beamlink")];
        let env = [("BEAMLINK_STATE_DIR", "none")];
        let guest = Program::start("bash".as_ref(), Some(&ground.hosts[0]), &words, &env);

        let warning = guest.wait_line(LONG_LIMIT, |line| line.contains("erase the store"));
        assert!(!warning.contains("/dev/stdin"), "{warning}");
        assert!(warning.contains("set ELIXIR_ERL_OPTIONS="), "{warning}");
        let section = warning.rsplit('"').nth(1).unwrap();
        assert!(GUIDE.contains(&format!("# {section}\n")), "{warning}");
        assert!(warning.contains("docs/guides/join-an-exesdb-cluster.md"));
    });
}
