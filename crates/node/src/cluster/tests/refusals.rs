//! How rarely the membership tries again after a refusal, and what it reports.

use std::time::Duration;

use super::bench::{Bench, node, refusal, seconds};
use super::{absent, dials, fail, looks, refusing_cookie, there};
use crate::cluster::*;

#[test]
fn a_wrong_cookie_costs_the_peer_few_lines() {
    let mut bench = Bench::new();
    for at in 0..3600 {
        bench.run(Duration::from_secs(at), refusing_cookie);
        bench.hear(&node("a"), "10.0.0.1");
        if at == 60 {
            let first_minute = dials(&bench).len();
            assert!((1..=2).contains(&first_minute), "{first_minute}");
        }
    }
    let hour = dials(&bench).len();
    assert!((8..=25).contains(&hour), "{hour}");
    // Told at first and then once in ten minutes at most.
    assert!((3..=6).contains(&bench.events.len()), "{:?}", bench.events);
}

#[test]
fn a_member_that_refuses_is_named_until_it_connects_and_a_stranger_is_not() {
    let mut bench = Bench::new();
    bench.name(&node("member"));
    for at in 1..600 {
        bench.hear(&node("stranger"), "10.0.0.1");
        bench.run(Duration::from_secs(at), refusing_cookie);
        let refusing = Vec::from_iter(bench.membership.refusing(bench.now));
        assert!(
            matches!(&refusing[..], [only] if only.node == node("member")),
            "{refusing:?}"
        );
        assert!(refusing[0].wait <= seconds(45.0), "{refusing:?}");
    }
    bench.accept(&node("member"));
    assert_eq!(bench.membership.refusing(bench.now).count(), 0);
}

#[test]
fn one_heartbeat_of_a_node_with_another_cookie_costs_it_one_line() {
    let mut bench = Bench::new();
    bench.hear(&node("a"), "10.6.6.6");
    bench.run(seconds(3600.0), refusing_cookie);
    assert_eq!((dials(&bench).len(), bench.snapshot()), (1, Vec::new()));
}

#[test]
fn even_a_caller_in_a_hurry_waits_after_a_loss_and_after_a_wrong_cookie() {
    let guarded = |bench: &Bench, node| {
        let guarded = bench.membership.guarded_for(bench.now, node);
        guarded.as_secs_f64()
    };
    let mut bench = Bench::new();
    let (lost, absent, strict) = (node("a"), node("b"), node("c"));
    for node in [&lost, &absent, &strict] {
        assert_eq!(guarded(&bench, node), 0.0);
        bench.name(node);
    }
    bench.run(seconds(1.0), |bench, action| match action {
        Action::Dial(node) if *node == lost => there(bench, action),
        Action::Dial(node) if *node == strict => fail(RefusalKind::Cookie)(bench, action),
        _ => fail(RefusalKind::PortClosed)(bench, action),
    });
    let now = bench.now;
    let reason = DownReason::ConnectionClosed;
    bench.membership.disconnected(now, &lost, reason);
    assert!((10.0..=12.0).contains(&guarded(&bench, &lost)));
    assert_eq!(guarded(&bench, &absent), 0.0);
    assert!((25.0..=60.0).contains(&guarded(&bench, &strict)));
}

#[test]
fn a_refusal_is_told_when_its_kind_changes() {
    use RefusalKind::*;
    let mut bench = Bench::new();
    bench.name(&node("a"));
    let kinds = [
        NameUnknown,
        NameUnknown,
        PortClosed,
        AlreadyConnected,
        PortClosed,
        Silent,
    ];
    let mut answers = kinds.into_iter();
    bench.run(seconds(300.0), |bench, action| {
        if let Some(kind) = answers.next() {
            fail(kind)(bench, action);
        }
    });
    let told: Vec<_> = bench.events.iter().map(|(_, event)| event).collect();
    let refused = |kind| Event::Refused {
        node: node("a"),
        refusal: refusal(kind),
    };
    assert_eq!(
        told,
        [
            &refused(NameUnknown),
            &refused(PortClosed),
            &refused(Silent)
        ]
    );
}

#[test]
fn a_refused_caller_is_told_once_and_not_dialled() {
    let mut bench = Bench::new();
    for at in 0..500 {
        bench.run(Duration::from_secs(at), there);
        let now = bench.now;
        let refusal = refusal(RefusalKind::Cookie);
        bench.membership.refused(now, &node("a"), refusal.clone());
        bench.membership.refused(now, &node("own"), refusal);
    }
    bench.run(seconds(500.0), there);
    assert_eq!(bench.actions, []);
    assert_eq!(bench.events.len(), 2);
    bench.run(seconds(1200.0), there);
    assert_eq!(bench.snapshot(), []);
}

/// The name of an inbound connection proves nothing, even if a member has that name.
#[test]
fn who_borrows_a_members_name_is_told_of_as_rarely_as_a_stranger() {
    let mut bench = Bench::new();
    bench.accept(&node("a"));
    for at in 0..1000 {
        bench.run(Duration::from_millis(at), there);
        let kind = [RefusalKind::Cookie, RefusalKind::Flags][at as usize % 2];
        let now = bench.now;
        bench.membership.refused(now, &node("a"), refusal(kind));
    }
    bench.run(seconds(1.0), there);
    let told = bench.events.len() - 1;
    assert!((1..=16).contains(&told), "{told}");
    assert!(bench.membership.counters().unreported > 0);
}

#[test]
fn a_stranger_who_is_not_where_he_said_is_rarely_asked_for() {
    let mut bench = Bench::new();
    for at in 0..3600 {
        bench.run(Duration::from_secs(at), absent);
        bench.hear(&node("a"), "10.0.0.1");
    }
    let hour = bench.actions.len();
    assert!((8..=25).contains(&hour), "{hour}");
}

#[test]
fn a_cookie_that_was_mended_ends_the_quiet() {
    let mut bench = Bench::new();
    bench.name(&node("a"));
    bench.run(seconds(0.0), fail(RefusalKind::Cookie));
    bench.run(seconds(20.0), there);
    bench.accept(&node("a"));
    bench.lose(&node("a"), DownReason::ConnectionClosed);
    bench.run(seconds(33.0), there);
    assert!(!looks(&bench).is_empty());
}

#[test]
fn the_words_of_a_refusal() {
    let refusal = Refusal {
        kind: RefusalKind::Cookie,
        address: "10.0.0.1:4370".parse().ok(),
        detail: "the peer's digest does not fit ours".into(),
    };
    assert_eq!(
        refusal.to_string(),
        "cookie mismatch: the peer's digest does not fit ours (10.0.0.1:4370)"
    );
    assert_eq!(DownReason::NetTickTimeout.to_string(), "net_tick_timeout");
}

#[test]
fn a_stable_connection_clears_what_was_before() {
    let mut bench = Bench::new();
    bench.name(&node("a"));
    bench.run(seconds(1000.0), absent);
    bench.accept(&node("a"));
    bench.run(seconds(1060.0), there);
    bench.lose(&node("a"), DownReason::ConnectionClosed);
    bench.run(seconds(1071.0), absent);
    let first_look = looks(&bench).last().copied();
    assert!(first_look >= Some(1070.0), "{first_look:?}");
    let told = |bench: &Bench| {
        let refused = |(_, event): &&(Duration, Event)| matches!(event, Event::Refused { .. });
        bench.events.iter().filter(refused).count()
    };
    // At 0 s, 600 s and something, and now, for it was up in between.
    assert_eq!(told(&bench), 3);
}

#[test]
fn a_refusal_is_remembered_for_as_long_as_a_peer_lists_the_node() {
    let (mut bench, peer, other) = (Bench::new(), node("a"), node("b"));
    bench.accept(&peer);
    for at in 1..100 {
        bench.membership.known(bench.now, &other, &peer);
        bench.run(Duration::from_secs(3 * at), fail(RefusalKind::Unresolvable));
        assert_eq!(bench.snapshot().len(), 2, "after {at} reports");
    }
    let is_refusal = |(_, event): &&(_, Event)| matches!(event, Event::Refused { .. });
    assert_eq!(bench.events.iter().filter(is_refusal).count(), 1);
    bench.run(seconds(400.0), fail(RefusalKind::Unresolvable));
    assert_eq!(bench.snapshot().len(), 1);
}

#[test]
fn a_refusal_names_its_kind_once() {
    let mut refusal = refusal(RefusalKind::Cookie);
    refusal.detail = crate::dist::HandshakeError::CookieRefused.to_string();
    assert_eq!(refusal.to_string().matches("cookie mismatch").count(), 1);
}

#[test]
fn a_peer_that_sends_our_own_challenge_back_is_no_reason_to_doubt_our_cookie() {
    let failure = crate::runtime::HandshakeFailure {
        address: "10.0.0.1:4370".parse().unwrap(),
        peer: Some(node("a")),
        error: crate::dist::HandshakeError::OwnChallenge,
    };
    let (node, refusal) = (node("a"), Refusal::from(&failure));
    let notice = notice::Wording::default().notice(Event::Refused { node, refusal });
    let line = notice.to_string();
    assert!(
        line.contains("our own challenges") && !line.contains("mismatch"),
        "{line}"
    );
}
