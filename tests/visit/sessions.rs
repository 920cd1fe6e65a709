//! Each trace session is destroyed, however its command ends. The VM of OTP 28 and 29 can crash if
//! it has to destroy one by itself.

use crate::visit::ground::{LIMIT, PEER, Target, signal};

#[test]
fn no_ending_abandons_a_trace_session() {
    Target::ticking(|ground| {
        if !ground.beam.has_feature(28, "monitors in trace sessions") {
            return;
        }
        ground.beam.value("Fixture.Sessions.hold()");
        let once = ["inspect", PEER, "--interval", "1s"];
        assert!(ground.command(&once, "").stdout.contains("Account of"));
        let mut created = 1;
        expect(ground, created, 0);

        let commands = [
            &["inspect", PEER, "--watch"][..],
            &["trace", PEER, "URI.parse", "--duration", "10m"],
        ];
        ground.beam.value("Code.ensure_loaded!(URI)");
        // A command that is stopped looks like a dead link.
        for ending in [Some("INT"), Some("KILL"), Some("STOP"), None] {
            let mut children = Vec::new();
            for (words, alive) in commands.iter().zip(1..) {
                children.push(ground.start(words));
                created += 1;
                expect(ground, created, alive);
            }
            match ending {
                Some(name) => children.iter().for_each(|it| signal(it.id(), name)),
                None => drop(ground.beam.value("Fixture.Sessions.kill_creators()")),
            }
            expect(ground, created, 0);
            for mut child in children {
                child.kill().unwrap();
                child.wait().unwrap();
            }
        }
    });
}

#[track_caller]
fn expect(ground: &mut Target, created: u32, alive: u32) {
    let counts = format!("{{{created}, {alive}}}");
    ground
        .beam
        .wait_until("Fixture.Sessions.count()", &counts, LIMIT);
}
