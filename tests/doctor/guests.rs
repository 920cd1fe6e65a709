//! Clusters of which only guests answer the doctor.

use std::process::Command;

use interop::{BeamNode, BeamOptions, BeamlinkOptions, Otp};

use crate::harness::{COOKIE, LONG_LIMIT, Loopback, on_ground, ready};

const BEAMLINK: &str = env!("CARGO_BIN_EXE_beamlink");

/// The doctor said "healthy" without any BEAM, and blamed the BEAMs for its own wrong cookie.
#[test]
fn guests_prove_neither_health_nor_a_cookie() {
    let host = Otp::chosen().and_then(|otp| Ok((Loopback::new(&otp, COOKIE, LONG_LIMIT)?, otp)));
    on_ground(host, |(host, otp)| {
        let port = host.epmd.port().to_string();
        // The second name does not show that it is a guest.
        let names = ["zz_maint_beamlink@localhost", "service@localhost"];
        let _guests = names.map(|name| {
            let options = BeamlinkOptions::new(BEAMLINK).args(&["--name", name, "--no-gossip"]);
            ready(
                options
                    .env("ERL_EPMD_PORT", &port)
                    .env("RELEASE_COOKIE", COOKIE),
            )
        });
        let doctor = |nodes: &[&str], status| {
            let mut command = Command::new(BEAMLINK);
            command.args(["doctor", "--only", "nodes"]).args(nodes);
            command
                .env("ERL_EPMD_PORT", &port)
                .env("RELEASE_COOKIE", COOKIE);
            let output = command.output().unwrap();
            assert_eq!(output.status.code(), Some(status), "{output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        assert!(doctor(&[], 2).contains("could not check: only guests answered"));
        assert!(doctor(&names, 0).contains("healthy"));

        let options = |name| BeamOptions::new(&otp, name, "other", host.epmd.port());
        let _members = BeamNode::start_all(["a@localhost", "b@localhost"].map(options).into());
        let report = doctor(&[], 1);
        assert!(
            report.contains("all 2 nodes refuse the cookie of this command"),
            "{report}"
        );
    });
}
