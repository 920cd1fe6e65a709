//! Follows the advice of `inspect` for deadlocks in which a supervisor takes part.

use crate::visit::ground::{LIMIT, PEER, with_each};
use crate::visit::incidents::{command_in, report};

/// The command killed the first process of the cycle, which usually was the supervisor.
#[test]
fn the_advised_kill_ends_a_deadlock_and_spares_the_healthy_children() {
    with_each(|ground| {
        for kind in [
            "child",
            "front",
            "nested",
            "sibling",
            "stranger",
            "booting",
            "behind_boot",
        ] {
            ground
                .beam
                .value(&format!("Fixture.Deadlock.plant(:{kind})"));
            ground
                .beam
                .wait_until("Fixture.Deadlock.healthy()", "100", LIMIT);
            let finding = &report(ground, &[PEER]).1["findings"][0];
            assert_eq!(finding["kind"], "deadlock", "{kind}: {finding}");
            let remedy = finding["remedy"].to_string();
            if ["stranger", "booting", "behind_boot"].contains(&kind) {
                assert!(!remedy.contains("beamlink"), "{kind}: {remedy}");
            } else {
                ground.expect(&command_in(finding), "true\n");
                ground
                    .beam
                    .wait_until("Process.whereis(:stuck)", "nil", LIMIT);
                ground.beam.value("Supervisor.count_children(:boss)");
                assert_eq!(
                    ground.beam.value("Fixture.Deadlock.healthy()"),
                    "100",
                    "{kind}"
                );
                let (warning, _) = remedy.split_once('`').unwrap();
                for risk in [
                    "linked to it die",
                    "callers",
                    "its children",
                    "halt the node",
                ] {
                    assert!(warning.contains(risk), "{remedy}");
                }
            }
            ground
                .beam
                .value("Process.exit(Process.whereis(:boss), :kill)");
            let left = "{Fixture.Deadlock.healthy(), Process.whereis(:stuck)}";
            ground.beam.wait_until(left, "{0, nil}", LIMIT);
        }
    });
}

#[test]
fn no_kill_is_advised_on_a_peer_that_is_booting() {
    with_each(|ground| {
        let mut others = ground.with_two_more();
        others[0].value("Fixture.Deadlock.plant(:booting)");
        others[0].wait_until("Fixture.Deadlock.healthy()", "100", LIMIT);
        let call = "spawn(Supervisor, :count_children, [{:boss, :b@localhost}])";
        ground.beam.value(call);
        // A busy machine can use up the time for following calls to another node.
        let mut reports = (0..5).map(|_| report(ground, &[PEER]).1["findings"][0].clone());
        let finding = reports.find(|first| first["kind"] == "deadlock").unwrap();
        assert!(
            !finding["remedy"].to_string().contains("beamlink"),
            "{finding}"
        );
    });
}

/// The command killed `application_controller`, which halted the node.
#[test]
fn the_advised_kill_spares_the_application_controller() {
    with_each(|ground| {
        ground.beam.value("Fixture.Deadlock.plant(:config_change)");
        let waits = "Process.info(Process.whereis(:application_controller), :message_queue_len)";
        ground
            .beam
            .wait_until(waits, "{:message_queue_len, 1}", LIMIT);
        let finding = &report(ground, &[PEER]).1["findings"][0];
        assert_eq!(finding["kind"], "deadlock", "{finding}");
        ground.expect(&command_in(finding), "true\n");
        let answers = "is_list(Application.started_applications())";
        assert_eq!(ground.beam.value(answers), "true");
    });
}
