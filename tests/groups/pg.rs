//! `pg`: members on both sides, through everything that ends a membership.

use beamlink::otp::pg::{GroupEvent, Groups};
use beamlink::runtime::{Process, Received};
use beamlink::term::{Atom, Pid, Term};
use interop::BeamNode;

use crate::groups::ground::{LIMIT, Loopback, OWN, kill_scope, on_ground};

fn workers() -> Term {
    Term::atom("workers")
}

/// How many members a BEAM sees, and whether its scope is the one that it had.
fn members(beam: &mut BeamNode, expected: usize) {
    let count = "length(:pg.get_members(:fixture_scope, :workers))";
    beam.wait_until(count, &expected.to_string(), LIMIT);
}

fn remember_scope(beam: &mut BeamNode) {
    beam.value(":persistent_term.put(:scope, Process.whereis(:fixture_scope))");
}

#[track_caller]
fn has_same_scope(beam: &mut BeamNode) {
    let same = "Process.whereis(:fixture_scope) == :persistent_term.get(:scope)";
    assert_eq!(beam.value(same), "true", "{}", beam.name());
    assert_eq!(beam.log(), "[]", "{}", beam.name());
}

fn join(beam: &mut BeamNode) {
    let joined = ":pg.join(:fixture_scope, :workers, Process.whereis(:echo))";
    assert_eq!(beam.value(joined), ":ok");
}

fn expect_members(ground: &Loopback, groups: &Groups, expected: usize) {
    ground.until(|| groups.members(workers()).len(), expected);
}

/// A process that returns the first message that it gets.
fn waiting(node: &beamlink::Node) -> (Pid, tokio::sync::oneshot::Receiver<Term>) {
    let (got, first) = tokio::sync::oneshot::channel();
    let handle = node.spawn(async |mut process: Process| {
        if let Received::Message(body) = process.receive().await {
            let _ = got.send(body.term().unwrap());
        }
    });
    (handle.pid().clone(), first)
}

#[test]
fn members_of_all_nodes_are_known_everywhere() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let mut beams = ground.beams(&["a", "b"]);
        let mut b = beams.pop().unwrap();
        let mut a = beams.pop().unwrap();
        remember_scope(&mut a);
        join(&mut a);
        let node = ground.node(OWN, false);
        let groups = node.groups("fixture_scope").unwrap();
        let mut events = groups.monitor();
        let (first, got) = waiting(&node);
        groups.join(workers(), &first).unwrap();
        ground.connect(&node, "a");
        members(&mut a, 2);
        expect_members(ground, &groups, 2);

        // Both directions.
        assert_eq!(
            a.value(
                "for pid <- :pg.get_members(:fixture_scope, :workers), do: send(pid, :hi); :ok"
            ),
            ":ok"
        );
        assert_eq!(ground.run(got), Ok(Term::atom("hi")));
        // The process has ended, so it has left the group.
        members(&mut a, 1);
        expect_members(ground, &groups, 1);
        let (second, got) = waiting(&node);
        groups.join(workers(), &second).unwrap();
        assert_eq!(ground.run(groups.broadcast(workers(), &7)), Ok(2));
        assert_eq!(ground.run(got), Ok(Term::from(7)));
        let (third, _kept) = waiting(&node);
        groups.join(workers(), &third).unwrap();
        groups.join(workers(), &third).unwrap();
        members(&mut a, 3);
        assert!(groups.leave(workers(), &third));
        members(&mut a, 2);

        // The scope of the BEAM is killed, and has lost its own members.
        has_same_scope(&mut a);
        kill_scope(&mut a, ":fixture_scope");
        expect_members(ground, &groups, 1);
        members(&mut a, 1);
        remember_scope(&mut a);
        join(&mut a);
        expect_members(ground, &groups, 2);

        // A peer ends the process of our scope.
        let scope = node.runtime().whereis(&Atom::from_static("fixture_scope"));
        let killed = scope.clone().unwrap();
        node.spawn(async move |process: Process| process.exit(&killed, Term::atom("kill")));
        let is_new = || {
            let new = node.runtime().whereis(&Atom::from_static("fixture_scope"));
            new.is_some() && new != scope
        };
        ground.until(is_new, true);
        members(&mut a, 2);
        expect_members(ground, &groups, 2);

        // Another node joins, and one starts again.
        join(&mut b);
        remember_scope(&mut b);
        ground.connect(&node, "b");
        members(&mut b, 2);
        expect_members(ground, &groups, 3);
        has_same_scope(&mut a);
        a.kill9();
        expect_members(ground, &groups, 2);
        let mut a = ground.beams(&["a"]).pop().unwrap();
        remember_scope(&mut a);
        join(&mut a);
        a.value(&format!("Node.connect(:{OWN:?})"));
        members(&mut a, 2);
        expect_members(ground, &groups, 3);

        // The events tell the same.
        let mut known = 0;
        // All of them wait already.
        while let Ok(event) = ground.run(tokio::time::timeout(LIMIT / 100, events.recv())) {
            match event.unwrap() {
                GroupEvent::Joined { pids, .. } => known += pids.len(),
                GroupEvent::Left { pids, .. } => known -= pids.len(),
                event => panic!("{event:?}"),
            }
        }
        assert_eq!(known, 3);

        // Without handles nobody is a member.
        drop(groups);
        members(&mut a, 1);
        members(&mut b, 1);
        assert_eq!(
            node.runtime().whereis(&Atom::from_static("fixture_scope")),
            None
        );
        has_same_scope(&mut a);
        has_same_scope(&mut b);
        ground.tokio.block_on(node.stop());
    });
}
