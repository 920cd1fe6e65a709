//! Peers that return after a lost connection.

use super::*;

#[test]
fn only_a_returning_peer_without_exesdb_may_connect_without_an_answer() {
    for (peer, is_permitted) in [("p", true), ("store", false), ("new", false)] {
        let (mut state, now) = restarted();
        state.restrict(&[name("store")], |_| true);
        state.answered(now, now, &name("p"), admitted());
        state.lost(&name(peer));
        assert!(!state.permits(&name(peer)));
        state.answered(
            now,
            now,
            &name(peer),
            PeerAnswer::Wait("timeout".to_owned()),
        );
        assert_eq!(state.permits(&name(peer)), is_permitted, "{peer}");
    }
}

#[test]
fn a_returning_peer_is_permitted_after_a_timeout_unless_it_was_always_suspected() {
    for is_suspected in [false, true] {
        let ((mut state, now), peer) = (restarted(), name("p"));
        state.suspect(&Vec::from_iter(is_suspected.then(|| peer.clone())), &[]);
        state.permit(now, vec![peer.clone()]);
        state.lost(&peer);
        state.answered(now, now, &peer, PeerAnswer::Wait("no answer".to_owned()));
        assert_eq!(state.permits(&peer), !is_suspected);
    }
}

#[test]
fn a_busy_code_server_does_not_count_against_a_peer_that_had_no_exesdb() {
    let ((mut state, now), peer) = (restarted(), name("p"));
    state.answered(now, now, &peer, unrestricted("p"));
    for _ in 0..2 {
        state.lost(&peer);
        state.suspect(&[name("p")], &[]);
        state.answered(now, now, &peer, PeerAnswer::Wait("no answer".to_owned()));
        assert!(state.permits(&peer));
    }
}

#[test]
fn a_returning_store_must_answer_an_open_question_until_it_keeps_hanging_up() {
    let ((mut state, now), peer) = (restarted(), name("store"));
    state.restrict(&[name("store")], |_| true);
    state.answered(now, now, &peer, admitted());
    state.lost(&peer);
    state.begin_asking(&peer);
    for is_accepted in [false, false, true] {
        state.hung_up(&peer);
        assert_eq!(state.decide_on_caller(now, &peer, true), is_accepted);
    }
}

/// Returns a node that `store` has admitted, and that has then lost `store` and `p`.
fn after_losses(before: impl FnOnce(&mut State)) -> (State, Instant) {
    let (mut state, now) = restarted();
    state.restrict(&[name("store")], |_| true);
    state.answered(now, now, &name("p"), admitted());
    before(&mut state);
    state.lost(&name("store"));
    state.lost(&name("p"));
    (state, now)
}

#[test]
fn only_a_returning_caller_without_exesdb_is_accepted_unasked() {
    let (mut state, now) = after_losses(|_| {});
    for (caller, is_accepted) in [("p", true), ("store", false), ("new", false)] {
        assert_eq!(
            state.accepts_unasked(now, &name(caller)),
            is_accepted,
            "{caller}"
        );
    }
    state.begin_asking_about(&name("p"));
    assert!(!state.accepts_unasked(now, &name("p")));
    state.end_asking_about(&name("p"));
    state.begin_asking(&name("p"));
    assert!(!state.accepts_unasked(now, &name("p")));
}

#[test]
fn a_peer_that_refuses_only_the_hidden_name_returns_without_a_question_unless_it_runs_exesdb() {
    for refused in [AskAs::HiddenNode, AskAs::OwnName] {
        let (state, _) = after_losses(|state| {
            state.refused(&name("p"), refused);
            state.refused(&name("store"), refused);
        });
        assert_eq!(state.permits(&name("p")), refused == AskAs::HiddenNode);
        assert!(!state.permits(&name("store")));
    }
}

#[test]
fn beside_exesdb_a_new_or_lost_member_is_asked_once_until_it_has_connected() {
    let (mut state, now) =
        after_losses(|state| assert!(!state.heard(Instant::now(), &name("store"))));
    for peer in [name("store"), name("new")] {
        for _ in 0..2 {
            assert!(state.heard(now, &peer) && !state.heard(now, &peer));
            state.connected(now, &peer);
            assert!(!state.heard(now, &peer));
            state.lost(&peer);
        }
    }
    let forged = (0..100).filter(|number| state.heard(now, &name(&format!("forged{number}"))));
    assert_eq!(forged.count(), MOST_HEARD);
    // Names that never connect delay the protection of a real node only briefly.
    assert!(!state.heard(now + HEARD_PERIOD, &name("forged0")));
    assert!(state.heard(now + HEARD_PERIOD, &name("real")));
}

#[test]
fn a_peer_that_hangs_up_is_asked_at_its_next_heartbeat_unless_it_does_so_on_purpose() {
    let ((mut state, now), peer) = (restarted(), name("store"));
    assert!(state.heard(now, &peer));
    for is_on_purpose in [false, false, true] {
        assert!(!state.heard(now, &peer));
        assert_eq!(state.hung_up(&peer), is_on_purpose);
        assert_eq!(state.heard(now, &peer), !is_on_purpose);
    }
}
