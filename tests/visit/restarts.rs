//! Advice to restart a node says what that costs if the node has loaded ExESDB.

use interop::Otp;

use crate::harness::on_ground;
use crate::visit::ground::{LIMIT, PEER, Target};

/// `inspect` once advised a restart without a warning, and that restart erased the store.
#[test]
#[ignore = "system"]
fn inspect_warns_of_a_restart_only_where_exesdb_is_loaded() {
    let small = |otp| Target::with(&otp, PEER, |options| options.erl("+t 131072"));
    on_ground(Otp::chosen().and_then(small), |mut ground| {
        // With the first number, the atoms are a finding. With the second, the probe refuses to
        // start.
        for free in [20_000, 2_000] {
            ground.beam.value(&format!(
                "Enum.each(:erlang.system_info(:atom_count)..(131_072 - {free}), \
                 &:erlang.binary_to_atom(Integer.to_string(&1)))"
            ));
            for (code, is_loaded) in [
                (":ok", false),
                (
                    ":application.load({:application, :ex_esdb, [vsn: ~c(0)]})",
                    true,
                ),
                (":application.unload(:ex_esdb)", false),
            ] {
                assert_eq!(ground.beam.value(code), ":ok");
                let said = ground.command(&["inspect", PEER, "--interval", "1s"], "");
                let text = said.stdout + &said.stderr;
                let text = Vec::from_iter(text.split_whitespace()).join(" ");
                assert!(text.contains("restart the node"), "{text}");
                for words in ["deletes its replica", "docs/EXESDB.md"] {
                    assert_eq!(text.contains(words), is_loaded, "{text}");
                }
            }
        }
    });
}

/// The kill can halt the node, and an ExESDB node then deletes its replica.
#[test]
#[ignore = "system"]
fn the_kill_that_ends_a_deadlock_names_the_replica() {
    let target = |otp| Target::with(&otp, PEER, |options| options);
    on_ground(Otp::chosen().and_then(target), |mut ground| {
        let load = ":application.load({:application, :ex_esdb, [vsn: ~c(0)]})";
        assert_eq!(ground.beam.value(load), ":ok");
        ground.beam.value("Fixture.Deadlock.plant(:child)");
        let healthy = "Fixture.Deadlock.healthy()";
        ground.beam.wait_until(healthy, "100", LIMIT);
        let said = ground.command(&["inspect", PEER, "--interval", "1s"], "");
        let text = Vec::from_iter(said.stdout.split_whitespace()).join(" ");
        assert!(text.contains("ends the deadlock"), "{text}");
        assert!(text.contains("deletes its replica"), "{text}");
    });
}
