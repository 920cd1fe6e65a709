//! Hash rings, and releases that boot.

use super::*;

#[test]
fn an_avoided_node_is_asked_once_a_minute_and_dialled_when_its_ring_is_gone() {
    let (mut state, begun) = restarted();
    let after = |seconds| begun + Duration::from_secs(seconds);
    let actions = |state: &mut State, now| Vec::from_iter(std::iter::from_fn(|| state.poll(now)));
    state.note_signs(begun, &name("p"), &ring());
    let question = Action::AskAboutRing(name("p"));
    assert!(!actions(&mut state, after(59)).contains(&question));
    assert!(actions(&mut state, after(60)).contains(&question));

    // A busy ring that has not answered may still accept our name.
    state.note_signs(after(60), &name("p"), &Signs::default());
    assert!(state.avoids(&name("p")));
    state.note_signs(after(61), &name("p"), &signs(&[]));
    let end = Action::EndRefusal(name("p"));
    assert_eq!(actions(&mut state, after(61)), [end]);
}

#[test]
fn a_ring_that_cannot_be_asked_is_forgotten_once_it_restarts() {
    let (mut state, now) = restarted();
    for (creation, is_avoided) in [(1, true), (2, false)] {
        state.note_signs(now, &name("p"), &ring());
        state.note_creation(&name("p"), creation);
        assert_eq!(state.avoids(&name("p")), is_avoided);
    }
}

#[test]
fn the_hidden_node_stops_at_once_beside_a_ring_that_accepts_it() {
    for has_ring_for_hidden_node in [false, true] {
        let (mut state, now) = restarted();
        let signs = Signs {
            has_ring_for_hidden_node,
            ..signs(&[])
        };
        state.note_signs(now, &name("p"), &signs);
        state.answered(now, now, &name("p"), unrestricted("p"));
        assert_eq!(
            state.poll(now),
            has_ring_for_hidden_node.then_some(Action::StopHiddenNode)
        );
    }
}

#[test]
fn heartbeats_stop_only_beside_a_ring_that_accepts_the_hidden_node() {
    for has_ring_for_hidden_node in [false, true] {
        let (mut state, now) = restarted();
        state.registered(now, Some(name("remsh16")));
        let signs = Signs {
            has_ring_for_hidden_node,
            ..ring()
        };
        state.note_signs(now, &name("p"), &signs);
        assert_eq!(
            state.announced(&name("own")).is_none(),
            has_ring_for_hidden_node
        );
    }
}

#[test]
fn a_ring_is_named_and_stops_our_heartbeats_only_while_its_node_runs() {
    let ((mut state, mut now), own) = (restarted(), name("own"));
    state.registered(now, Some(name("remsh16")));
    let signs = Signs {
        has_ring_for_hidden_node: true,
        ..ring()
    };
    state.note_signs(now, &name("p"), &signs);
    for (is_heard, is_running) in [(true, true), (true, true), (false, false), (true, true)] {
        if is_heard {
            state.heard(now, &name("p"));
        }
        now += Duration::from_secs(60);
        while state.poll(now).is_some() {}
        assert_eq!(state.explain_ring(&own).is_some(), is_running);
        assert_eq!(state.announced(&own).is_none(), is_running);
        assert!(state.avoids(&name("p")));
    }
}

/// Lets `peer` answer for itself and for `shop`, which has these signs.
fn ask(state: &mut State, now: Instant, peer: &str, of_shop: &Signs) {
    let (peer, shop) = (name(peer), name("shop"));
    let (nodes, all) = (
        vec![peer.clone(), shop.clone()],
        vec![(shop, of_shop.clone())],
    );
    if !state.examined(now, (&name("own"), &peer), &nodes, all) {
        state.answered(now, now, &peer, PeerAnswer::Unrestricted(nodes));
    }
}

fn booting(hides: &[Library]) -> Signs {
    Signs {
        boots_with: Some(Library::Horde),
        ..signs(hides)
    }
}

#[test]
fn only_join_stays_away_from_a_release_that_boots() {
    for (peer, waits_for_boots) in [("p", true), ("shop", true), ("p", false), ("shop", false)] {
        let (mut state, now) = restarted();
        state.config.waits_for_boots = waits_for_boots;
        ask(&mut state, now, peer, &booting(&[]));
        assert_eq!(state.permits(&name("shop")), !waits_for_boots);
        assert_eq!(state.permits(&name("p")), peer == "p");
        assert_eq!(state.explain_boot(now).is_some(), waits_for_boots);
        ask(&mut state, now, peer, &signs(&[]));
        assert!(state.permits(&name("shop")) && state.explain_boot(now).is_none());
    }
}

#[test]
fn a_guest_hides_from_a_release_only_after_its_boot() {
    let (mut state, now) = restarted();
    ask(&mut state, now, "shop", &booting(&[Library::Horde]));
    assert!(!state.permits(&name("shop")));
    ask(&mut state, now, "shop", &signs(&[Library::Horde]));
    assert!(state.why_hidden().is_some());
}

#[test]
fn a_new_release_that_boots_counts_as_returning_even_if_it_refuses_the_hidden_node() {
    let (mut state, now) = restarted();
    state.refused(&name("shop"), AskAs::HiddenNode);
    ask(&mut state, now, "p", &booting(&[]));
    assert!(!state.permits(&name("shop")) && state.accepts_unasked(now, &name("shop")));
}

#[test]
fn a_release_is_asked_at_its_next_heartbeat_after_each_answer_that_shows_its_boot() {
    let ((mut state, now), shop) = (restarted(), name("shop"));
    for _ in 0..2 {
        assert!(state.heard(now, &shop) && !state.heard(now, &shop));
        ask(&mut state, now, "shop", &booting(&[]));
    }
    // A heartbeat causes no question while the guest avoids the ring that the boot has started.
    ask(&mut state, now, "shop", &ring());
    assert!(!state.heard(now, &shop));
}

#[test]
fn a_release_that_boots_is_not_asked_for_its_protection() {
    let ((mut state, now), shop) = (restarted(), name("shop"));
    state.restrict(&[name("store")], |_| true);
    state.answered(now, now, &name("p"), admitted());
    ask(&mut state, now, "shop", &booting(&[]));
    assert!(!state.heard(now, &shop));
    assert!(state.heard(now + GUARD, &shop));
}

#[test]
fn a_guest_waits_for_the_boot_of_a_release_whose_ring_it_has_avoided() {
    let ((mut state, now), shop) = (restarted(), name("shop"));
    ask(&mut state, now, "p", &ring());
    assert!(state.permits(&name("p")) && state.avoids(&shop));
    ask(&mut state, now, "p", &booting(&[]));
    assert!(state.is_booting(now, &shop) && !state.permits(&shop));
    ask(&mut state, now, "p", &signs(&[]));
    assert!(state.permits(&shop));
}

#[test]
fn beside_a_ring_that_cannot_be_read_the_default_name_changes_and_another_gets_a_warning() {
    let unreadable = Signs {
        unreadable: vec![Library::Cachex],
        ..signs(&[])
    };
    for renames_for_rings in [false, true] {
        let (mut state, now) = restarted();
        state.config.renames_for_rings = renames_for_rings;
        ask(&mut state, now, "p", &unreadable);
        assert_eq!(state.renames_for().is_some(), renames_for_rings);
        assert_eq!(state.permits(&name("shop")), !renames_for_rings);
        let has_warned = matches!(state.poll(now), Some(Action::Warn(..)));
        assert_eq!(has_warned, !renames_for_rings);
    }
}
