//! A connection that comes back: after a restart of our node, and after a loss.

use std::time::Duration;

use beamlink::cluster::{DownReason, Event};
use beamlink::otp::gen_server::CallError;
use beamlink::term::Term;
use interop::Otp;

use crate::calls::ground::{LIMIT, OWN, Pair, peer, with_one};

/// Only the defect of ExESDB is a reason to wait.
#[test]
fn a_node_that_is_started_again_at_once_does_not_wait() {
    match Otp::host().and_then(|otp| Pair::with_long_guard(&otp)) {
        Ok(mut ground) => {
            let took = ground.restart();
            assert!(took < LIMIT, "{took:?}");
        }
        Err(missing) => missing.skip(),
    }
}

/// Only ExESDB and Swarm need the pause of ten seconds.
#[test]
fn a_peer_without_exesdb_is_dialled_again_soon() {
    match Otp::host().and_then(|otp| Pair::with_long_guard(&otp)) {
        Ok(mut ground) => {
            // What a peer runs is certain after five seconds.
            std::thread::sleep(Duration::from_secs(6));
            let lost = ground.ask(":erlang.disconnect_node(rust)");
            assert_eq!(lost, "true");
            let list = format!("[:{OWN}]");
            ground.beam.wait_until("Node.list()", &list, LIMIT);
        }
        Err(missing) => missing.skip(),
    }
}

#[test]
fn a_call_to_a_lost_peer_says_why_and_how_long_it_is_not_dialled() {
    with_one(|ground| {
        let mut events = ground.node().events();
        assert_eq!(ground.ask(":erlang.disconnect_node(rust)"), "true");
        ground.run(async {
            while let Some(event) = events.recv().await {
                if matches!(event, Event::Down { .. }) {
                    return;
                }
            }
            panic!("the node has stopped");
        });

        let peer = peer();
        let call = ground
            .node()
            .call_server::<Term>(("echo", &peer), &1, Duration::from_secs(5));
        let error = ground.run(call).unwrap_err();
        assert!(matches!(error, CallError::NodeDown(_)), "{error}");
        let outage = ground.run(ground.node().outage(&peer)).unwrap();
        assert_eq!(outage.reason, DownReason::ConnectionClosed);
        // The peer was connected too briefly to know that it runs no ExESDB.
        assert!(
            outage.is_guarded && outage.wait > Duration::from_secs(5),
            "{outage:?}"
        );
        let said = outage.to_string();
        assert!(
            said.contains("ExESDB") && said.contains("the next attempt is in"),
            "{said}"
        );
    });
}
