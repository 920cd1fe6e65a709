//! How often the membership looks up strangers whose host names do not resolve.

use std::time::Duration;

use proptest::prelude::*;

use super::bench::{Bench, node, seconds};
use super::{fail, looks, refusing_cookie, there};
use crate::NodeName;
use crate::cluster::*;

fn strangers(count: usize) -> Vec<NodeName> {
    Vec::from_iter((0..count).map(|number| node(&format!("a{number}"))))
}

/// Lets each of `nodes` send a heartbeat every `gap` seconds, until the second `end`.
fn hear_until(
    bench: &mut Bench,
    (nodes, gap): (&[NodeName], u64),
    end: u64,
    mut answer: impl FnMut(&mut Bench, &Action),
) {
    for second in bench.now.as_secs()..end {
        for (number, node) in nodes.iter().enumerate() {
            if (second + number as u64).is_multiple_of(gap) {
                bench.hear(node, &format!("10.0.0.{}", number % 200));
            }
        }
        bench.run(Duration::from_secs(second + 1), &mut answer);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// After the user had added the hosts to `/etc/hosts`, the node waited for up to ten minutes.
    #[test]
    fn each_of_16_names_is_looked_up_every_10_s_and_is_dialled_once_it_resolves(
        count in 1usize..=16, gap in 1u64..=12, cured_at in 40u64..400, seed: u64,
    ) {
        let (mut bench, nodes) = (Bench::new(), strangers(count));
        bench.membership = Membership::new(MembershipConfig::default(), node("own"), seed);
        hear_until(&mut bench, (&nodes, gap), cured_at, fail(RefusalKind::Unresolvable));
        for node in &nodes {
            let attempts = bench.actions.iter().filter(|(_, action)| {
                matches!(action, Action::Look(tried) | Action::Dial(tried) if tried == node)
            });
            let times = Vec::from_iter(attempts.map(|(at, _)| *at).chain([bench.now]));
            prop_assert!(times.len() > 1);
            let longest = times.windows(2).map(|pair| pair[1] - pair[0]).max();
            prop_assert!(longest <= Some(seconds(10.0)), "{times:?}");
        }
        prop_assert_eq!(bench.events.len(), count, "each name is reported once");
        // The look-ups of the grace period share the pace of all strangers.
        let limit = if count <= 3 { 10 } else { 30 };
        hear_until(&mut bench, (&nodes, gap), cured_at + limit, there);
        prop_assert_eq!(bench.members().len(), count);
    }
}

#[test]
fn many_names_share_two_look_ups_a_second() {
    let (mut bench, nodes) = (Bench::new(), strangers(200));
    let mut answer = fail(RefusalKind::Unresolvable);
    hear_until(&mut bench, (&nodes, 2), 300, &mut answer);
    bench.actions.clear();
    hear_until(&mut bench, (&nodes, 2), 400, &mut answer);
    let attempts = bench.actions.len();
    assert!((190..=201).contains(&attempts), "{attempts}");
}

#[test]
fn names_for_which_the_resolver_hangs_do_not_delay_a_member() {
    let (mut bench, mut nodes) = (Bench::new(), strangers(40));
    let mut answer = fail(RefusalKind::Unresolvable);
    hear_until(&mut bench, (&nodes, 2), 100, &mut answer);
    hear_until(&mut bench, (&nodes, 2), 110, |_, _| {});
    nodes.push(node("member"));
    hear_until(&mut bench, (&nodes, 2), 116, |bench, action| {
        if matches!(action, Action::Look(tried) | Action::Dial(tried) if tried.name() == "member") {
            there(bench, action);
        }
    });
    assert_eq!(bench.members(), ["member@h"]);
}

#[test]
fn a_name_that_is_no_longer_heard_is_forgotten() {
    let mut bench = Bench::new();
    bench.hear(&node("a"), "10.0.0.1");
    bench.run(seconds(60.0), fail(RefusalKind::Unresolvable));
    assert_eq!((looks(&bench).len(), bench.snapshot()), (4, Vec::new()));
}

#[test]
fn a_node_that_refuses_keeps_its_waits_although_its_name_fails_in_between() {
    let (mut bench, nodes) = (Bench::new(), strangers(1));
    let (mut failures, mut dials) = (0, Vec::new());
    hear_until(&mut bench, (&nodes, 1), 3600, |bench, action| {
        if failures < 3 {
            failures += 1;
            return fail(RefusalKind::Unresolvable)(bench, action);
        }
        if let Action::Dial(_) = action {
            failures = 0;
            dials.push(bench.now.as_secs_f64());
        }
        refusing_cookie(bench, action);
    });
    assert!((8..=25).contains(&dials.len()), "{dials:?}");
    assert!(dials.windows(2).all(|pair| pair[1] - pair[0] >= 30.0));
}
