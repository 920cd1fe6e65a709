//! `join` stays away from a release that boots, and may be about to start Horde or a ring.

use std::time::Duration;

use interop::BeamNode;

use crate::beam::libraries::{GUEST, join, on_loopback, readiness};
use crate::beam::protection::send_heartbeat;
use crate::harness::{
    LIMIT, LONG_LIMIT, Loopback, LoopbackGossip, is_event, lists, ready, start_strategy,
};

const ARRIVALS: &str = "Fixture.Libraries.arrivals()";
const STAYING_AWAY: &str = "staying away from app@localhost until it has booted";

/// Returns the expression that evaluates `code` on the node that boots.
fn on_app(code: &str) -> String {
    format!("Fixture.Boot.eval(~S|{code}|)")
}

/// Starts `member`, and through it `app`, which has loaded `applications` and still boots.
fn booting(host: &Loopback, applications: &[&str]) -> BeamNode {
    let mut member = host.beams(&["member"]).remove(0);
    member.value("Fixture.Boot.start(:app)");
    member.value(&on_app("Fixture.Libraries.record()"));
    for application in applications {
        member.value(&on_app(&format!("Fixture.Libraries.load(:{application})")));
    }
    member
}

#[test]
fn join_meets_a_quorum_and_a_ring_only_after_the_boot_that_starts_them() {
    on_loopback(|host| {
        let mut member = booting(host, &["horde", "libring"]);
        let address = format!("127.0.0.1:{}", interop::tcp());
        let guest = join(host, GUEST, &["--http", &address]);
        guest.wait_stderr(LIMIT, |line| line.contains(STAYING_AWAY));
        let answer = readiness(&address);
        assert!(answer.contains(STAYING_AWAY), "{answer}");
        assert_eq!(
            member.value(&on_app(&format!("Node.connect(:{GUEST})"))),
            "false"
        );

        let quorum = "Fixture.Libraries.horde(Horde.UniformQuorumDistribution)";
        member.value(&on_app(quorum));
        std::thread::sleep(Duration::from_millis(1500));
        member.value(&on_app("Fixture.Libraries.libring([~r/^remsh/])"));
        assert_eq!(member.value(&on_app(ARRIVALS)), "[]");
        member.value("Fixture.Boot.finish()");
        let is_listed = "Enum.member?(Node.list(:hidden), :remsh_maint_beamlink@localhost)";
        member.wait_until(&on_app(is_listed), "true", LIMIT);
        assert_eq!(member.value(&on_app(ARRIVALS)), "[nodeup: :hidden]");
    });
}

#[test]
#[ignore = "system"]
fn a_visible_join_refuses_a_new_release_and_dials_it_after_its_boot() {
    on_loopback(|host| {
        let mut member = booting(host, &["cachex"]);
        member.value(&on_app("Node.connect(:member@localhost)"));
        let guest = join(host, GUEST, &["--peer", "member@localhost"]);
        lists(&mut member, GUEST, LIMIT);
        guest.wait_stderr(LIMIT, |line| line.contains(STAYING_AWAY));
        std::thread::sleep(Duration::from_secs(1));
        assert_eq!(
            member.value(&on_app(&format!("Node.connect(:{GUEST})"))),
            "false"
        );
        member.value("Fixture.Boot.finish()");
        member.wait_until(&on_app(ARRIVALS), "[nodeup: :visible]", LIMIT);
    });
}

#[test]
#[ignore = "system"]
fn a_boot_that_never_ends_keeps_join_away_for_30_seconds() {
    on_loopback(|host| {
        let mut member = booting(host, &["cachex"]);
        let _guest = join(host, GUEST, &[]);
        member.wait_until(&on_app(ARRIVALS), "[nodeup: :visible]", LONG_LIMIT);
        let uptime = member.value(&on_app("elem(:erlang.statistics(:wall_clock), 0)"));
        assert!(uptime.parse::<u64>().unwrap() > 29_000, "{uptime}");
    });
}

/// With a fixed port, no node can dial the hidden node, and our own dial waits for 30 s.
#[test]
#[ignore = "system"]
fn join_with_a_fixed_port_returns_soon_after_a_crashed_boot() {
    on_loopback(|host| {
        let (member, gossip) = (booting(host, &["libring"]), LoopbackGossip::new(host));
        let guest = ready(gossip.join(&["--dist-port", &interop::tcp().to_string()]));
        send_heartbeat(&gossip, "app@localhost");
        guest.wait_stderr(LIMIT, |line| line.contains(STAYING_AWAY));
        member.kill9();
        guest.wait_event(LIMIT, |event| is_event(event, "refused"));

        let mut app = host.beams(&["app"]).remove(0);
        start_strategy(&mut app, "Gossip", &gossip.config(""));
        lists(&mut app, GUEST, LIMIT);
    });
}

#[test]
#[ignore = "system"]
fn nothing_else_waits_for_a_boot() {
    for (applications, flags, arrivals) in [
        (&[][..], &[][..], "[nodeup: :visible]"),
        (&["libring", "ex_esdb"], &[], "[nodeup: :visible]"),
        (&["libring", "ex_esdb_gater"], &[], "[nodeup: :visible]"),
        (&["libring"], &["--visible"], "[nodeup: :visible]"),
        (&["libring"], &["--hidden"], "[nodeup: :hidden]"),
    ] {
        on_loopback(|host| {
            let mut member = booting(host, applications);
            let _guest = join(host, GUEST, flags);
            member.wait_until(&on_app(ARRIVALS), arrivals, LIMIT);
        });
    }
    on_loopback(|host| {
        let mut member = booting(host, &["libring"]);
        let (program, begun) = (host.node(GUEST, false), std::time::Instant::now());
        host.connect(&program, "app");
        assert!(begun.elapsed() < LIMIT);
        member.wait_until(&on_app(ARRIVALS), "[nodeup: :visible]", LIMIT);
    });
}
