//! How soon the membership is back when a node returns, and how quietly it lets one go.

use std::time::Duration;

use super::bench::{Bench, Unanswered, node, seconds};
use super::{absent, dials, fail, refusing_cookie, there};
use crate::cluster::*;

/// Connects the nodes, which run neither ExESDB nor Swarm, and loses them after a minute.
fn meet_and_lose(bench: &mut Bench, names: &[String]) {
    for name in names {
        bench.accept(&node(name));
    }
    bench.now += seconds(60.0);
    for name in names {
        bench.membership.surveyed(bench.now, &node(name), true);
        bench.lose(&node(name), DownReason::ConnectionClosed);
    }
}

/// How the membership learns that `member` should be there.
type Source = fn(&mut Bench);

const SOURCES: [(&str, Source); 4] = [
    ("given", |bench| bench.name(&node("member"))),
    ("listed", |bench| {
        bench.membership.listed(bench.now, &node("member"));
    }),
    ("heard", |bench| bench.hear(&node("member"), "10.0.0.1")),
    ("known", |bench| {
        bench.accept(&node("peer"));
        let (member, peer) = (node("member"), node("peer"));
        bench.membership.known(bench.now, &member, &peer);
    }),
];

/// The search for sixty deleted pods used to keep a restarted member waiting for two minutes.
#[test]
fn a_member_that_returns_waits_neither_behind_silent_nodes_nor_for_its_backoff() {
    for (source, tell) in SOURCES {
        let outages = [3, 20, 120, 1000].into_iter();
        for (outage, has_epmd) in outages.flat_map(|outage| [(outage, true), (outage, false)]) {
            let mut bench = Bench::new();
            let pods = (0..60).map(|number| format!("pod{number}"));
            meet_and_lose(&mut bench, &Vec::from_iter(pods.chain(["member".into()])));
            let back = bench.now + Duration::from_secs(outage);
            let mut silent = Unanswered::default();
            while bench.now < back + seconds(3.0) {
                if bench.now == back || bench.now < back && ["given", "listed"].contains(&source) {
                    tell(&mut bench);
                }
                bench.run(bench.now + Duration::from_millis(100), |bench, action| {
                    let (Action::Dial(name) | Action::Look(name)) = action;
                    match (*name == node("member"), bench.now >= back) {
                        _ if !has_epmd && matches!(action, Action::Look(_)) => {
                            bench.membership.found_without_epmd(bench.now, name);
                        }
                        (true, true) => there(bench, action),
                        (true, false) => absent(bench, action),
                        (false, _) => silent.add(bench, action),
                    }
                });
                silent.expire(&mut bench);
            }
            let is_up = bench.membership.is_up(&node("member"));
            assert!(is_up, "{source}, after {outage} s, EPMD: {has_epmd}");
        }
    }
}

#[test]
fn without_epmd_a_new_pod_does_not_wait_behind_silent_pods_that_are_still_listed() {
    let (mut bench, mut silent) = (Bench::new(), Unanswered::default());
    for number in 0..8 {
        bench
            .membership
            .listed(bench.now, &node(&format!("pod{number}")));
    }
    while bench.now < seconds(34.0) {
        if bench.now == seconds(30.0) {
            bench.membership.listed(bench.now, &node("new"));
        }
        bench.run(
            bench.now + Duration::from_millis(100),
            |bench, action| match action {
                Action::Look(name) => bench.membership.found_without_epmd(bench.now, name),
                Action::Dial(name) if *name == node("new") => there(bench, action),
                Action::Dial(_) => silent.add(bench, action),
            },
        );
        silent.expire(&mut bench);
    }
    assert!(bench.membership.is_up(&node("new")));
}

#[test]
fn a_node_that_has_left_gets_one_nodedown_and_no_warning() {
    let mut bench = Bench::new();
    meet_and_lose(&mut bench, &["a".to_owned()]);
    let told = bench.events.len();
    for (until, kind) in [
        (100.0, RefusalKind::NameUnknown),
        (200.0, RefusalKind::Silent),
        (2000.0, RefusalKind::Unresolvable),
    ] {
        bench.run(seconds(until), fail(kind));
        let refusal = bench.snapshot().remove(0).refusal;
        assert_eq!(refusal.map(|(_, refusal)| refusal.kind), Some(kind));
    }
    assert_eq!(bench.events[told..], []);

    // Its heartbeat says that it is back, so a failure is news again.
    bench.hear(&node("a"), "10.0.0.1");
    bench.run(seconds(2005.0), fail(RefusalKind::Silent));
    assert!(matches!(bench.events[told..], [(_, Event::Refused { .. })]));
}

#[test]
fn a_new_cookie_ends_the_wait_that_the_old_one_caused() {
    for (source, tell) in SOURCES {
        let mut bench = Bench::new();
        for second in 1..=200 {
            tell(&mut bench);
            bench.run(Duration::from_secs(second), refusing_cookie);
        }
        assert!(dials(&bench).len() <= 7, "{source}");
        bench.membership.credentials_changed();
        for second in 201..=205 {
            tell(&mut bench);
            bench.run(Duration::from_secs(second), there);
        }
        assert!(bench.membership.is_up(&node("member")), "{source}");
    }
}

#[test]
fn a_new_cookie_does_not_shorten_the_guard() {
    let mut bench = Bench::new();
    bench.name(&node("a"));
    bench.run(seconds(0.0), |_, _| {});
    bench.accept(&node("a"));
    bench.lose(&node("a"), DownReason::ConnectionClosed);
    refusing_cookie(&mut bench, &Action::Dial(node("a")));
    bench.membership.credentials_changed();
    bench.run(seconds(9.9), there);
    assert_eq!(bench.actions.len(), 1);
}
