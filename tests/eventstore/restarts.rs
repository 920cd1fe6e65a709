//! The doctor's procedure for restarts, followed as it is printed.

use crate::eventstore::ground::LIMIT;
use crate::eventstore::lone::{GUEST, Lone, append, on_real_exesdb, wait_until_saved};

/// Returns the commands of the step `number` in the report `text`.
fn commands(text: &str, number: usize) -> Vec<&str> {
    let (_, steps) = text.split_once("\nRESTART ").expect(text);
    let step = steps.lines().nth(number).expect(text);
    assert!(step.starts_with(&format!("  {number}. ")), "{text}");
    let is_command = |span: &&str| span.starts_with("beamlink ") || span.starts_with("mkdir ");
    Vec::from_iter(step.split('`').filter(is_command))
}

#[track_caller]
fn follow(ground: &Lone, line: &str) {
    let (has_succeeded, said) = ground.run(GUEST, line);
    assert!(has_succeeded, "{line}: {said}");
}

/// Both nodes stop together, as in the first row of the manual's table, so the store is erased.
#[test]
#[ignore = "long"]
fn the_printed_steps_restore_a_store_that_the_restarts_have_erased() {
    on_real_exesdb(|mut ground| {
        let boot = |ground: &Lone, at: usize| {
            let host = &ground.network.hosts[at];
            ground.store.boot(at, host).unwrap()
        };
        let mut second = boot(&ground, 1);
        second.wait_until("Fixture.EventStore.Witness.lack(2)", ":none", LIMIT);
        let wait = "beamlink validate ex_esdb@node0 --replicas 2 --wait 120 --env-file 'my. env'";
        follow(&ground, wait);
        append(&mut second, "kept");
        let events = second.value("Fixture.EventStore.Witness.events()");
        let streams = ["first", "kept"].into_iter();
        let streams = Vec::from_iter(streams.filter(|stream| events.contains(stream)));
        second.value("Application.delete_env(:phoenix_pubsub, :name)");

        let text = ground.doctor(GUEST, "ex_esdb@node0");
        assert_eq!(text.matches("events export").count(), 1, "{text}");
        assert!(text.contains("the steps under RESTART below"), "{text}");
        follow(&ground, &commands(&text, 1).join(" && "));
        follow(&ground, &commands(&text, 3).join(" && "));
        ground.store.members.remove(0).terminate(LIMIT);
        second.terminate(LIMIT);
        let (mut first, mut second) = (boot(&ground, 0), boot(&ground, 1));
        follow(&ground, commands(&text, 4)[0]);
        let [compare, import] = commands(&text, 5)[..] else {
            panic!("{text}");
        };
        follow(&ground, &format!("! {compare} && {import} && {compare}"));
        wait_until_saved([&mut first, &mut second], &streams);
    });
}
