//! The doctor's procedure for restarts, followed as it is printed.

use crate::eventstore::ground::LIMIT;
use crate::eventstore::lone::{GUEST, Lone, append, on_real_exesdb, wait_until_saved};

/// Returns the commands of the step `number` in a remedy.
fn commands(remedy: &str, number: usize) -> Vec<&str> {
    let step = remedy.split(". Step ").nth(number).expect(remedy);
    assert!(step.starts_with(&format!("{number}: ")), "{remedy}");
    let is_command = |span: &&str| span.starts_with("beamlink ") || span.starts_with("mkdir ");
    Vec::from_iter(step.split('`').filter(is_command))
}

#[track_caller]
fn follow(ground: &Lone, line: &str) {
    let (has_succeeded, said) = ground.run(GUEST, line);
    assert!(has_succeeded, "{line}: {said}");
}

/// Both nodes stop together, so the store is erased.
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
        assert!(!text.contains("events export"), "{text}");
        assert!(text.contains("in docs/guides/operate-exesdb.md"), "{text}");
        let json = ground.doctor(GUEST, "ex_esdb@node0 --json 2>/dev/null");
        let json: serde_json::Value = serde_json::from_str(&json).unwrap();
        let text = json["findings"][0]["remedy"].as_str().unwrap().to_owned();
        follow(&ground, &commands(&text, 1).join(" && "));
        follow(&ground, &commands(&text, 3).join(" && "));
        ground.store.members.remove(0).terminate(LIMIT);
        second.terminate(LIMIT);
        let (mut first, mut second) = (boot(&ground, 0), boot(&ground, 1));
        follow(&ground, commands(&text, 4)[0]);
        // An export of the erased store must not replace the files that the restore needs.
        follow(&ground, &commands(&text, 3).join(" && "));
        let compare = commands(&text, 6)[0];
        assert!(!ground.run(GUEST, compare).0, "{compare}");
        follow(&ground, commands(&text, 7)[0]);
        follow(&ground, compare);
        wait_until_saved([&mut first, &mut second], &streams);
    });
}
