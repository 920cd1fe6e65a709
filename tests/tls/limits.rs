//! Clients that never finish, keys that are used up, and IPv6.

use std::io::Write as _;
use std::net::TcpStream;
use std::time::Duration;

use beamlink::cluster::{DownReason, Event};
use beamlink::tls::TlsVersion;
use interop::{Missing, Otp};

use crate::tls::ground::{LIMIT, OWN, TlsHost, peer};

/// Runs `test` with one OTP release.
fn with_one(test: impl FnOnce(&TlsHost) -> Result<(), Missing>) {
    let tried = Otp::chosen().and_then(|otp| test(&TlsHost::new(&otp)?));
    if let Err(missing) = tried {
        missing.skip();
    }
}

/// TLS 1.2 has no new keys for a long connection. OTP would renegotiate after 2^28 records; here it is after 400.
#[test]
#[ignore = "system"]
fn a_connection_is_made_anew_before_its_keys_are_used_up() {
    with_one(|ground| {
        let mut beam = ground.strict_beam("inet_tls", ", {versions, ['tlsv1.2']}")?;
        let options = ground.options().versions(&[TlsVersion::Tls12]);
        let node = ground.node(options.renegotiate_at(400).load().unwrap());
        let mut events = node.events();
        ground.tokio.block_on(node.connect(&peer())).unwrap();
        beam.wait_until("Node.list()", &format!("[:{OWN}]"), LIMIT);
        // The connection ends some time after record 375, so any of the last calls may fail.
        let calls = format!(
            "Enum.take_while(1..385, fn _ -> is_atom(:rpc.call(:\"{OWN}\", :erlang, :node, [])) end)"
        );
        let answered: usize = beam.value(&format!("length({calls})")).parse().unwrap();
        assert!(answered > 360, "{answered}");
        let mut seen = Vec::new();
        while seen.len() < 3
            && let Some(event) = ground.within(LIMIT, events.recv())
        {
            match event {
                Event::Up { .. } => seen.push("up"),
                Event::Down { reason, .. } => {
                    assert_eq!(reason, DownReason::KeysUsedUp);
                    seen.push("down");
                }
                _ => {}
            }
        }
        assert_eq!(seen, ["up", "down", "up"]);
        assert_eq!(beam.log(), "[]");
        ground.tokio.block_on(node.stop());
        Ok(())
    });
}

/// There are 256 places for handshakes.
#[test]
#[ignore = "system"]
fn clients_that_never_finish_keep_nobody_out() {
    with_one(|ground| {
        interop::allow_open_files(300 + 256)?;
        let mut beam = ground.strict_beam("inet_tls", "")?;
        let node = ground.node(ground.options().load().unwrap());
        let connect = |_| TcpStream::connect(("127.0.0.1", node.dist_port())).unwrap();
        let silent: Vec<TcpStream> = (0..300).map(connect).collect();
        let ask = format!("Node.connect(:\"{OWN}\")");
        let took = beam.wait_until(&ask, "true", LIMIT);
        assert!(took < Duration::from_secs(10), "{took:?}");
        drop(silent);
        ground.tokio.block_on(node.stop());
        Ok(())
    });
}

/// They end TLS before it has begun, and send more.
#[test]
fn clients_that_end_tls_at_once_block_nobody() {
    with_one(|ground| {
        let mut beam = ground.strict_beam("inet_tls", "")?;
        let node = ground.node(ground.options().load().unwrap());
        let close_notify = [21, 3, 3, 0, 2, 1, 0];
        let clients: Vec<TcpStream> = (0..32)
            .map(|_| {
                let mut client = TcpStream::connect(("127.0.0.1", node.dist_port())).unwrap();
                client.write_all(&close_notify).unwrap();
                client.write_all(&[22; 100]).unwrap();
                client
            })
            .collect();
        std::thread::sleep(Duration::from_millis(200));
        let took = beam.wait_until(&format!("Node.connect(:\"{OWN}\")"), "true", LIMIT);
        assert!(took < Duration::from_secs(10), "{took:?}");
        drop(clients);
        ground.tokio.block_on(node.stop());
        Ok(())
    });
}

#[test]
fn ipv6_works_too() {
    with_one(|ground| {
        interop::ipv6()?;
        let mut beam = ground.strict_beam("inet6_tls", "")?;
        let node = ground.node(ground.options().load().unwrap());
        ground.tokio.block_on(node.connect(&peer())).unwrap();
        let peers = node.runtime().peers();
        assert!(peers.iter().all(|peer| peer.address.is_ipv6()), "{peers:?}");
        beam.wait_until(&format!("Node.disconnect(:\"{OWN}\")"), "true", LIMIT);
        beam.wait_until(&format!("Node.connect(:\"{OWN}\")"), "true", LIMIT);
        ground.tokio.block_on(node.stop());
        Ok(())
    });
}
