//! A node on which one process hangs is not a node that does not answer.

use std::process::Command;

use interop::{BeamNode, BeamOptions, Epmd, Otp};

use crate::harness::{COOKIE, Report, on_ground};

#[test]
fn a_question_that_hangs_leaves_the_other_answers() {
    let started = Otp::host().and_then(|otp| {
        let epmd = Epmd::start(interop::tcp(), None)?;
        let options = BeamOptions::new(&otp, "app@localhost", COOKIE, epmd.port());
        Ok((BeamNode::start(options)?, epmd))
    });
    on_ground(started, |(mut node, epmd)| {
        node.value("Enum.each([:application_controller, :file_server_2], &:sys.suspend/1)");
        let mut doctor = Command::new(env!("CARGO_BIN_EXE_beamlink"));
        doctor.env_clear().env("RELEASE_COOKIE", COOKIE);
        doctor.env("ERL_EPMD_PORT", epmd.port().to_string());
        let report = Report::of(doctor.args(["doctor", "app@localhost", "--only", "nodes"]));
        report.blames(&["node-unexamined"]).unwrap();
        let seen = report.first()["seen"].to_string();
        assert!(
            seen.contains("its applications or its cookie file"),
            "{seen}"
        );
        let facts = &report.0["nodes"][0]["facts"];
        assert!(facts["limits"]["atoms"].is_number(), "{facts}");
        assert!(
            facts["applications"].to_string().contains("elixir"),
            "{facts}"
        );
    });
}
