//! What the membership does, case by case.

mod bench;
mod flood;
mod listed;
mod properties;
mod refusals;
mod returns;
mod scale;
mod unresolved;

use std::time::Duration;

use super::*;
use bench::{Bench, Unanswered, node, refusal, seconds};

fn dials(bench: &Bench) -> Vec<f64> {
    let dials = bench.actions.iter();
    dials
        .filter(|(_, action)| matches!(action, Action::Dial(_)))
        .map(|(at, _)| at.as_secs_f64())
        .collect()
}

fn looks(bench: &Bench) -> Vec<f64> {
    let looks = bench.actions.iter();
    looks
        .filter(|(_, action)| matches!(action, Action::Look(_)))
        .map(|(at, _)| at.as_secs_f64())
        .collect()
}

fn fail(kind: RefusalKind) -> impl FnMut(&mut Bench, &Action) {
    move |bench, action| {
        let (Action::Dial(node) | Action::Look(node)) = action;
        let now = bench.now;
        bench.membership.dial_failed(now, node, refusal(kind));
    }
}

/// EPMD knows the node and a dial succeeds.
fn there(bench: &mut Bench, action: &Action) {
    let now = bench.now;
    match action {
        Action::Dial(node) => bench
            .membership
            .connected(now, node, false, Direction::Outbound),
        Action::Look(node) => bench.membership.found(now, node),
    }
}

/// EPMD knows the node, and it has another cookie.
fn refusing_cookie(bench: &mut Bench, action: &Action) {
    match action {
        Action::Dial(_) => fail(RefusalKind::Cookie)(bench, action),
        Action::Look(_) => there(bench, action),
    }
}

fn absent(bench: &mut Bench, action: &Action) {
    fail(RefusalKind::NameUnknown)(bench, action);
}

#[test]
fn dials_that_wait_for_silent_peers_leave_their_slots_to_others() {
    let mut bench = Bench::new();
    let silent = Vec::from_iter((0..20).map(|number| node(&format!("a{number}"))));
    silent.iter().for_each(|node| bench.name(node));
    bench.name(&node("member"));
    bench.run(seconds(1.0), |bench, action| match action {
        Action::Dial(node) if silent.contains(node) => {
            (0..2).for_each(|_| bench.membership.free_slot(node));
        }
        _ => there(bench, action),
    });
    assert_eq!(
        (bench.members(), dials(&bench).len()),
        (vec!["member@h"], 21)
    );
    for node in &silent {
        there(&mut bench, &Action::Dial(node.clone()));
    }
    assert_eq!(bench.members().len(), 21);
}

#[test]
fn a_heard_node_is_left_alone_for_its_grace_and_then_dialled() {
    let mut bench = Bench::new();
    for at in [0.0, 1.4, 2.9] {
        bench.run(seconds(at), there);
        bench.hear(&node("a"), "10.0.0.1");
    }
    bench.run(seconds(9.0), there);
    let dials = dials(&bench);
    assert!(
        matches!(dials[..], [at] if (3.0..=4.0).contains(&at)),
        "{dials:?}"
    );
    assert_eq!(bench.members(), ["a@h"]);
}

/// A member that is stuck dialling our host sends no second heartbeat.
#[test]
fn a_node_heard_once_is_looked_for_once_and_dialled_only_if_it_is_there() {
    let mut bench = Bench::new();
    bench.hear(&node("a"), "10.0.0.1");
    bench.run(seconds(100.0), absent);
    assert_eq!(bench.snapshot(), []);
    let looks = looks(&bench);
    assert!(matches!(looks[..], [at] if at <= 1.0), "{looks:?}");
    assert_eq!(dials(&bench), [0.0; 0]);

    bench.hear(&node("b"), "10.0.0.1");
    bench.run(seconds(130.0), there);
    let dials = dials(&bench);
    assert!(
        matches!(dials[..], [at] if (103.0..=104.0).contains(&at)),
        "{dials:?}"
    );
    assert_eq!(bench.members(), ["b@h"]);
}

#[test]
fn a_node_that_dials_us_is_not_dialled() {
    let mut bench = Bench::new();
    bench.hear(&node("a"), "10.0.0.1");
    bench.accept(&node("a"));
    for at in 1..60 {
        bench.run(Duration::from_secs(at), there);
        bench.hear(&node("a"), "10.0.0.1");
    }
    assert_eq!(bench.actions, []);
    assert_eq!(bench.events.len(), 1);
}

#[test]
fn by_hand_is_dialled_at_once_then_looked_for_and_met_after_its_grace() {
    let mut bench = Bench::new();
    bench.name(&node("a"));
    bench.run(seconds(600.0), absent);
    assert_eq!(dials(&bench), [0.0]);
    let looks = looks(&bench);
    assert!(looks.len() >= 299, "{looks:?}");
    let waits = looks.windows(2).map(|pair| pair[1] - pair[0]);
    assert!(
        waits.clone().all(|wait| (1.0..=2.0).contains(&wait)),
        "{looks:?}"
    );

    let mut found_at = None;
    bench.run(seconds(700.0), |bench, action| {
        found_at.get_or_insert(bench.now.as_secs_f64());
        there(bench, action);
    });
    let met = dials(&bench)[1];
    let grace = met - found_at.unwrap();
    assert!((3.0..=4.0).contains(&grace), "{grace}");
    assert_eq!(bench.members(), ["a@h"]);
}

#[test]
fn what_a_peer_knows_is_dialled_after_the_grace_and_what_a_stranger_knows_is_not() {
    let mut bench = Bench::new();
    bench.accept(&node("peer"));
    for at in 0..20 {
        bench.run(seconds(f64::from(at) * 2.0), there);
        let now = bench.now;
        for (name, by) in [("a", "peer"), ("b", "stranger"), ("own", "peer")] {
            bench.membership.known(now, &node(name), &node(by));
        }
    }
    let dials = dials(&bench);
    assert!(
        matches!(dials[..], [at] if (4.0..=5.0).contains(&at)),
        "{dials:?}"
    );
    assert_eq!(bench.members(), ["a@h", "peer@h"]);
}

#[test]
fn a_lost_node_is_not_dialled_within_the_guard_and_then_sought_for_an_hour() {
    let mut bench = Bench::new();
    bench.accept(&node("a"));
    bench.run(seconds(100.0), there);
    bench.lose(&node("a"), DownReason::ConnectionClosed);
    // It is heard all the time, so only the guard delays the dial.
    for at in 101..120 {
        bench.run(Duration::from_secs(at), there);
        bench.hear(&node("a"), "10.0.0.1");
    }
    bench.run(seconds(120.0), there);
    let dials = dials(&bench);
    assert!(
        matches!(dials[..], [at] if (110.0..=113.0).contains(&at)),
        "{dials:?}"
    );

    bench.lose(&node("a"), DownReason::ConnectionClosed);
    bench.run(seconds(3000.0), absent);
    assert_eq!(bench.snapshot().len(), 1);
    let asked = looks(&bench).len();
    assert!(asked > 45, "{asked}");
    bench.run(seconds(3900.0), absent);
    assert_eq!(bench.snapshot(), []);
}

#[test]
fn connections_that_die_young_come_back_later_and_later_and_hush_the_heartbeat() {
    let mut bench = Bench::new();
    bench.name(&node("a"));
    bench.run(seconds(3600.0), |bench, action| {
        there(bench, action);
        if let Action::Dial(node) = action {
            bench.lose(node, DownReason::ProtocolError);
            let hushed = bench.membership.quiet_until() - bench.now;
            assert_eq!(hushed, seconds(10.0));
        }
    });
    let dials = dials(&bench);
    let gaps: Vec<f64> = dials.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(gaps.iter().all(|gap| *gap >= 13.0), "{gaps:?}");
    assert!((50..=160).contains(&dials.len()), "{}", dials.len());
}

#[test]
fn a_peer_that_comes_and_goes_by_itself_does_not_silence_us_for_good() {
    let mut bench = Bench::new();
    for second in 0..100 {
        bench.run(seconds(f64::from(second)), there);
        match second % 2 {
            0 => bench.accept(&node("a")),
            _ => bench.lose(&node("a"), DownReason::ConnectionClosed),
        }
    }
    let silent = bench.membership.quiet_until() - bench.now;
    assert!(silent < seconds(10.0), "{silent:?}");
}

#[test]
fn a_node_that_is_back_is_met_although_many_others_do_not_answer() {
    let mut bench = Bench::new();
    for n in 0..40 {
        bench.name(&node(&format!("a{n}")));
    }
    bench.run(seconds(0.0), fail(RefusalKind::Silent));
    let mut swallowed = Unanswered::default();
    for tick in 0..6000 {
        let now = Duration::from_millis(tick * 100);
        bench.run(now, |bench, action| {
            let (Action::Dial(peer) | Action::Look(peer)) = action;
            if now > seconds(300.0) && *peer == node("a7") {
                there(bench, action);
            } else {
                swallowed.add(bench, action);
            }
        });
        swallowed.expire(&mut bench);
    }
    assert_eq!(bench.members(), ["a7@h"]);
}

#[test]
fn nodes_whose_epmd_answers_and_whose_port_does_not_leave_slots_for_others() {
    let mut bench = Bench::new();
    for n in 0..40 {
        bench.name(&node(&format!("a{n}")));
    }
    let (mut dialled, mut busiest) = (Unanswered::default(), 0);
    for tick in 0..6000 {
        bench.run(
            Duration::from_millis(tick * 100),
            |bench, action| match action {
                Action::Look(_) => there(bench, action),
                Action::Dial(_) => dialled.add(bench, action),
            },
        );
        if tick > 1000 {
            busiest = busiest.max(dialled.count());
        }
        dialled.expire(&mut bench);
    }
    assert!((1..=4).contains(&busiest), "{busiest}");
}

#[test]
fn a_long_lived_connection_does_not_hush_the_heartbeat() {
    let mut bench = Bench::new();
    bench.accept(&node("a"));
    bench.run(seconds(11.0), there);
    bench.lose(&node("a"), DownReason::NetTickTimeout);
    assert_eq!(bench.membership.quiet_until(), Duration::ZERO);
}

#[test]
fn a_name_that_sorts_first_is_told_once_for_a_visible_node() {
    let mut bench = Bench::new();
    for (peer, hidden) in [
        ("abc", false),
        ("zed", true),
        ("zoe", false),
        ("zoe", false),
        ("zz_maint_guest", false),
    ] {
        let now = bench.now;
        bench
            .membership
            .connected(now, &node(peer), hidden, Direction::Inbound);
        bench.lose(&node(peer), DownReason::ConnectionClosed);
    }
    let sorted = bench.events.iter().filter_map(|(_, event)| match event {
        Event::SortsBefore { node } => Some(node.as_str()),
        _ => None,
    });
    assert_eq!(sorted.collect::<Vec<_>>(), ["zoe@h"]);
}

#[test]
fn hidden_nodes_are_no_members_and_not_sought() {
    let mut bench = Bench::new();
    bench
        .membership
        .connected(bench.now, &node("a"), true, Direction::Inbound);
    assert_eq!(bench.members(), [""; 0]);
    bench.lose(&node("a"), DownReason::ConnectionClosed);
    assert_eq!(bench.membership.quiet_until(), Duration::ZERO);
    bench.run(seconds(60.0), there);
    assert_eq!(bench.actions, []);
    assert_eq!(bench.snapshot(), []);
}

#[test]
fn a_disconnect_by_us_ends_the_search() {
    let mut bench = Bench::new();
    bench.name(&node("a"));
    bench.run(seconds(1.0), there);
    bench.lose(&node("a"), DownReason::Disconnect);
    bench.run(seconds(100.0), there);
    assert_eq!(dials(&bench).len(), 1);
    assert_eq!(bench.snapshot(), []);
}

#[test]
fn a_quiet_start_holds_dials_and_heartbeats() {
    let config = MembershipConfig {
        quiet_start: seconds(8.0),
        ..MembershipConfig::default()
    };
    let mut bench = Bench::with(config);
    assert_eq!(bench.membership.quiet_until(), seconds(8.0));
    bench.name(&node("a"));
    bench.run(seconds(20.0), there);
    assert_eq!(dials(&bench), [8.0]);
}

#[test]
fn a_second_connection_of_the_same_node_is_one() {
    let mut bench = Bench::new();
    bench.name(&node("a"));
    bench.run(seconds(0.0), |_, _| {});
    bench.accept(&node("a"));
    fail(RefusalKind::AlreadyConnected)(&mut bench, &Action::Dial(node("a")));
    bench.run(seconds(100.0), there);
    assert_eq!(bench.events.len(), 1);
    assert_eq!(bench.actions.len(), 1);
    bench.lose(&node("a"), DownReason::Replaced);
    bench.accept(&node("a"));
    bench.run(seconds(200.0), there);
    assert_eq!(bench.events.len(), 3);
    assert_eq!(bench.actions.len(), 1);
}

#[test]
fn a_late_failure_does_not_shorten_the_guard() {
    let mut bench = Bench::new();
    bench.name(&node("a"));
    bench.run(seconds(0.0), |_, _| {});
    bench.accept(&node("a"));
    bench.lose(&node("a"), DownReason::ConnectionClosed);
    absent(&mut bench, &Action::Dial(node("a")));
    bench.run(seconds(10.0), absent);
    assert_eq!(bench.actions.len(), 1);
}

#[test]
fn nodes_that_failed_before_leave_slots_for_others() {
    let mut bench = Bench::new();
    for n in 0..20 {
        bench.name(&node(&format!("a{n}")));
    }
    bench.run(seconds(0.0), fail(RefusalKind::Silent));
    let before = bench.actions.len();
    bench.run(seconds(60.0), |_, _| {});
    assert_eq!((before, bench.actions.len()), (20, 24));
    bench.name(&node("b"));
    bench.run(seconds(60.0), there);
    assert_eq!(bench.members(), ["b@h"]);
}

/// A resolver whose first name server is down takes 5 s for each name.
#[test]
fn slow_look_ups_in_a_row_are_a_grace() {
    let mut bench = Bench::new();
    bench.membership.listed(bench.now, &node("a"));
    for at in [5.0, 11.0] {
        bench.run(seconds(at), |_, _| {});
        bench.membership.found(bench.now, &node("a"));
    }
    bench.run(seconds(11.0), there);
    assert_eq!((looks(&bench), dials(&bench)), (vec![0.0, 6.0], vec![11.0]));
}

#[test]
fn being_found_now_and_then_is_no_grace() {
    let mut bench = Bench::new();
    bench.membership.listed(bench.now, &node("a"));
    for _ in 0..10 {
        bench.run(bench.now, there);
        // The next look-up begins late, as if it had to wait for a slot.
        bench.now += seconds(8.0);
    }
    assert_eq!((looks(&bench).len(), dials(&bench)), (10, vec![]));
    bench.run(bench.now + seconds(4.0), there);
    assert_eq!(bench.members(), ["a@h"]);
}

/// The node may have crashed after its heartbeat, and EPMD knows it from the start of its boot.
#[test]
fn being_found_long_after_a_heartbeat_begins_the_grace_anew() {
    let mut bench = Bench::new();
    bench.hear(&node("a"), "10.0.0.1");
    bench.run(seconds(6.0), |_, _| {});
    bench.membership.found(bench.now, &node("a"));
    bench.run(seconds(20.0), there);
    let dials = dials(&bench);
    assert!(
        matches!(dials[..], [at] if (9.0..=10.0).contains(&at)),
        "{dials:?}"
    );
}

#[test]
fn a_turn_that_comes_late_waits_for_a_sign_of_life() {
    let config = MembershipConfig {
        dials: 1,
        ..MembershipConfig::default()
    };
    let mut bench = Bench::with(config);
    bench.name(&node("slow"));
    bench.run(seconds(0.0), |_, _| {});
    for at in [1.0, 5.0] {
        bench.run(seconds(at), there);
        bench.hear(&node("a"), "10.0.0.1");
    }
    bench.run(seconds(8.0), there);
    fail(RefusalKind::Cookie)(&mut bench, &Action::Dial(node("slow")));
    bench.run(seconds(9.0), |_, _| {});
    assert_eq!((dials(&bench), looks(&bench)), (vec![0.0], vec![8.0]));
    bench.hear(&node("a"), "10.0.0.1");
    bench.membership.found(bench.now, &node("a"));
    bench.run(seconds(9.0), there);
    assert_eq!(dials(&bench), [0.0, 9.0]);
}

#[test]
fn a_snapshot_tells_how_we_stand() {
    let mut bench = Bench::new();
    bench.name(&node("lost"));
    bench.name(&node("met"));
    bench.name(&node("slow"));
    bench.run(seconds(0.5), |bench, action| match action {
        Action::Dial(peer) if *peer == node("lost") => absent(bench, action),
        Action::Dial(peer) if *peer == node("met") => there(bench, action),
        _ => {}
    });
    bench.hear(&node("new"), "10.0.0.1");
    let views = bench.snapshot();
    let states: Vec<_> = views
        .iter()
        .map(|view| (view.node.as_str(), view.state))
        .collect();
    let NodeState::BackingOff { until } = states[0].1 else {
        panic!("{states:?}");
    };
    assert!(until >= seconds(1.0));
    assert_eq!(
        states[1..],
        [
            (
                "met@h",
                NodeState::Up {
                    since: Duration::ZERO,
                    hidden: false,
                    direction: Direction::Outbound
                }
            ),
            ("new@h", NodeState::Candidate),
            (
                "slow@h",
                NodeState::Dialling {
                    since: Duration::ZERO
                }
            ),
        ]
    );
    assert_eq!(
        views[0].refusal,
        Some((Duration::ZERO, refusal(RefusalKind::NameUnknown)))
    );
    assert_eq!(views[2].heard.unwrap().0, seconds(0.5));
}

#[test]
fn an_outage_is_told_until_the_node_may_be_dialled() {
    let mut bench = Bench::new();
    let peer = node("a");
    let outage = |bench: &Bench| bench.membership.outage(bench.now, &node("a"));
    assert_eq!(outage(&bench), None, "it is not known");
    bench.accept(&peer);
    assert_eq!(outage(&bench), None, "it is connected");

    bench.lose(&peer, DownReason::NetTickTimeout);
    let lost = outage(&bench).unwrap();
    assert_eq!(lost.reason, DownReason::NetTickTimeout);
    assert!(lost.is_guarded);
    assert!(lost.wait >= seconds(10.0), "{lost:?}");
    bench.now += lost.wait;
    assert_eq!(outage(&bench), None, "it may be dialled");
}

#[test]
fn an_outage_is_short_where_a_quick_return_does_no_harm() {
    let mut bench = Bench::new();
    let peer = node("a");
    bench.accept(&peer);
    bench.now = seconds(6.0);
    bench.membership.surveyed(bench.now, &peer, true);
    bench.lose(&peer, DownReason::ConnectionClosed);
    let lost = bench.membership.outage(bench.now, &peer).unwrap();
    assert!(!lost.is_guarded);
    assert!(lost.wait < seconds(5.0), "{lost:?}");
}

#[test]
fn a_node_that_we_have_left_has_no_outage() {
    let mut bench = Bench::new();
    bench.accept(&node("a"));
    bench.lose(&node("a"), DownReason::Disconnect);
    assert_eq!(bench.membership.outage(bench.now, &node("a")), None);
}
