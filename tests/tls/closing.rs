//! beamlink closes a connection while the BEAM is sending. If a write over TLS fails, OTP lists
//! the node for five more seconds.

use std::process::Command;
use std::time::Duration;

use interop::{BeamNode, Missing, Otp};

use crate::tls::ground::{COOKIE, LIMIT, OWN, PEER, TlsHost, peer};

/// Less than OTP's five seconds.
const SOON: Duration = Duration::from_secs(3);
/// A socket that is simply dropped makes a write fail in about half of the rounds.
const ROUNDS: usize = 4;

/// Returns Elixir code that starts a process which sends to `node` until that is down.
fn send_until_down(node: &str) -> String {
    format!(
        "to = {{:nobody, {node}}}; sends = fn -> :erlang.send(to, 1, [:noconnect]) end; \
         spawn(fn -> Enum.find(Stream.repeatedly(sends), &(&1 != :ok)) end); Process.sleep(20)"
    )
}

/// Checks after each round of `connect_and_close` that the BEAM soon has no connection.
fn assert_noticed(connect_and_close: impl Fn(&TlsHost, &mut BeamNode)) {
    let test = |otp: Otp| -> Result<(), Missing> {
        for version in ["tlsv1.2", "tlsv1.3"] {
            let ground = TlsHost::new(&otp)?;
            let options = format!(", {{versions, ['{version}']}}");
            let mut beam = ground.strict_beam("inet_tls", &options)?;
            for _ in 0..ROUNDS {
                connect_and_close(&ground, &mut beam);
                beam.wait_until("Node.list(:connected)", "[]", SOON);
            }
            assert_eq!(beam.log(), "[]");
        }
        Ok(())
    };
    for otp in Otp::each() {
        if let Err(missing) = otp.and_then(test) {
            missing.skip();
        }
    }
}

#[test]
#[ignore = "system, alone"]
fn a_node_that_stops_is_down_at_once() {
    assert_noticed(|ground, beam| {
        let node = ground.node(ground.options().load().unwrap());
        ground.run(node.connect(&peer())).unwrap();
        beam.wait_until("Node.list()", &format!("[:{OWN}]"), LIMIT);
        beam.value(&send_until_down(&format!(":{OWN}")));
        ground.run(node.stop());
    });
}

#[test]
#[ignore = "system, alone"]
fn a_command_that_exits_is_down_at_once() {
    assert_noticed(|ground, _| {
        // It finds the TLS flags of the BEAM by its name.
        let output = Command::new(env!("CARGO_BIN_EXE_beamlink"))
            .args(["rpc", PEER, &send_until_down("hd(Node.list(:hidden))")])
            .env_clear()
            .env("RELEASE_COOKIE", COOKIE)
            .env("ERL_EPMD_PORT", ground.epmd.port().to_string())
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    });
}
