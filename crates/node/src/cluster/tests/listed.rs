//! Nodes that a strategy lists.

use super::bench::{Bench, Unanswered, node, seconds};
use super::{absent, dials, looks, there};
use crate::cluster::*;

fn list(bench: &mut Bench, name: &str) {
    let now = bench.now;
    bench.membership.listed(now, &node(name));
}

fn unlist(bench: &mut Bench, name: &str) {
    let now = bench.now;
    bench.membership.unlisted(now, &node(name));
}

#[test]
fn a_listed_node_is_looked_up_at_once_and_dialled_after_its_grace() {
    let mut bench = Bench::new();
    list(&mut bench, "a");
    list(&mut bench, "own");
    bench.run(seconds(10.0), there);
    assert_eq!(looks(&bench)[0], 0.0);
    let dials = dials(&bench);
    assert!(
        matches!(dials[..], [at] if (3.0..=4.0).contains(&at)),
        "{dials:?}"
    );
    assert_eq!(bench.members(), ["a@h"]);
}

/// Peers are asked one after the other, so the next one that lists the node may be asked much later.
#[test]
fn a_peer_that_knows_a_listed_node_does_not_delay_its_dial() {
    for heard_at in [0.0, 0.5, 2.0] {
        let mut bench = Bench::new();
        bench.accept(&node("peer"));
        bench.run(seconds(heard_at), there);
        let now = bench.now;
        bench.membership.known(now, &node("a"), &node("peer"));
        list(&mut bench, "a");
        bench.run(seconds(10.0), there);
        let dials = dials(&bench);
        assert!(
            matches!(dials[..], [at] if (3.0..=heard_at + 5.0).contains(&at)),
            "{dials:?}"
        );
    }
}

#[test]
fn a_node_that_is_not_there_yet_is_looked_up_as_long_as_it_is_listed() {
    let mut bench = Bench::new();
    list(&mut bench, "a");
    bench.run(seconds(3600.0), absent);
    assert_eq!(dials(&bench), [0.0; 0]);
    let last = *looks(&bench).last().unwrap();
    assert!(last > 3500.0, "{last}");
    unlist(&mut bench, "a");
    bench.run(seconds(7200.0), absent);
    assert_eq!(*looks(&bench).last().unwrap(), last);
    assert_eq!(bench.snapshot(), []);
}

#[test]
fn a_node_that_has_left_is_not_looked_for_until_it_gives_a_sign() {
    let mut bench = Bench::new();
    list(&mut bench, "a");
    bench.run(seconds(10.0), there);
    // First it ends, then the list forgets it; and the other way round.
    for order in 0..2 {
        bench.actions.clear();
        if order == 0 {
            bench.lose(&node("a"), DownReason::ConnectionClosed);
            bench.run(bench.now + seconds(5.0), there);
            unlist(&mut bench, "a");
        } else {
            unlist(&mut bench, "a");
            bench.run(bench.now + seconds(5.0), there);
            assert_eq!(bench.members(), ["a@h"]);
            bench.lose(&node("a"), DownReason::ConnectionClosed);
        }
        bench.run(bench.now + seconds(600.0), there);
        assert_eq!(bench.actions, [], "{order}");
        list(&mut bench, "a");
        bench.run(bench.now + seconds(10.0), there);
        assert_eq!(bench.members(), ["a@h"]);
    }
    unlist(&mut bench, "a");
    bench.lose(&node("a"), DownReason::ConnectionClosed);
    for _ in 0..20 {
        bench.run(bench.now + seconds(1.0), there);
        bench.hear(&node("a"), "10.0.0.1");
    }
    bench.run(bench.now + seconds(1.0), there);
    assert_eq!(bench.members(), ["a@h"]);
}

/// A name server that answers with nonsense keeps neither a known node waiting nor one that is new.
#[test]
fn five_hundred_wrong_addresses_leave_room_for_the_right_ones() {
    let mut bench = Bench::new();
    bench.accept(&node("peer"));
    for n in 0..500 {
        list(&mut bench, &format!("wrong{n}"));
    }
    bench.name(&node("hand"));
    let mut silent = Unanswered::default();
    let mut most = 0;
    for second in 0..60 {
        silent.expire(&mut bench);
        let now = bench.now;
        bench.membership.known(now, &node("new"), &node("peer"));
        bench.run(seconds(f64::from(second)), |bench, action| {
            let (Action::Dial(name) | Action::Look(name)) = action;
            if name.as_str().starts_with("wrong") {
                silent.add(bench, action);
                most = most.max(silent.count());
            } else {
                there(bench, action);
            }
        });
        if second == 6 {
            assert_eq!(bench.members(), ["hand@h", "new@h", "peer@h"]);
        }
    }
    assert_eq!(most, 4);
    let refused = |(_, event): &&(_, Event)| matches!(event, Event::Refused { .. });
    let refused = bench.events.iter().filter(refused).count();
    assert!((1..=46).contains(&refused), "{refused} lines");
}
