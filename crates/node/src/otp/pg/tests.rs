//! The state machine of a scope, alone and in a cluster.

mod beam;
mod cluster;

use std::time::{Duration, Instant};

use super::scope::{Output, Scope};
use super::wire::{Message, Version};
use super::{Groups, JoinError};
use crate::term::{Atom, Pid, Term};

fn pid(node: &str, id: u32) -> Pid {
    Pid {
        node: Atom::new(node).unwrap(),
        id,
        serial: 0,
        creation: 5,
    }
}

fn atom(name: &'static str) -> Atom {
    Atom::from_static(name)
}

/// What a scope sends, with the receiver if it is a process.
fn sent(scope: &mut Scope) -> Vec<(Option<Pid>, Term)> {
    let outputs = scope.outputs().into_iter();
    let sent = outputs.filter_map(|output| match output {
        Output::Send(pid, message) | Output::Tell(pid, message) => Some((Some(pid), message)),
        Output::Ask(_, message) => Some((None, message)),
        _ => None,
    });
    sent.collect()
}

fn elixir(text: &str, scope: &Pid, member: &Pid) -> Term {
    let term = Term::parse_elixir(text).unwrap();
    let replaced = |part: &Term| match part.as_atom() {
        Some("scope") => Term::Pid(scope.clone()),
        Some("member") => Term::Pid(member.clone()),
        _ => part.clone(),
    };
    fn walk(term: &Term, replaced: &impl Fn(&Term) -> Term) -> Term {
        match term {
            Term::Tuple(parts) => Term::tuple(parts.iter().map(|part| walk(part, replaced))),
            Term::List(parts) => Term::list(parts.iter().map(|part| walk(part, replaced))),
            Term::Map(map) => {
                let pairs = map.iter();
                let pairs = pairs.map(|(key, value)| (key.clone(), walk(value, replaced)));
                Term::Map(pairs.collect())
            }
            other => replaced(other),
        }
    }
    walk(&term, &replaced)
}

/// A scope gets changes only in its own protocol, and only after it has got all members.
#[test]
fn each_scope_is_told_in_its_own_protocol() {
    let now = Instant::now();
    let (own, member, group) = (pid("a@h", 1), pid("a@h", 2), Term::atom("g"));
    for (version, state, join, leave) in [
        (
            Version::Zero,
            "{:\"$gen_cast\", {:sync, :scope, []}}",
            "{:join, :scope, :g, :member}",
            "{:leave, :scope, :member, [:g]}",
        ),
        (
            Version::One,
            "{:\"$gen_cast\", {:local_data, :scope, 1, %{}}}",
            "{:update, :scope, [{:g, [:member], []}]}",
            "{:update, :scope, [{:g, [], [:member]}]}",
        ),
    ] {
        let mut scope = Scope::new(own.clone(), false);
        let peer = pid("b@h", 9);
        let members = Message::Members(peer.clone(), version, Default::default());
        scope.receive(members, now);
        scope.join(&group, &member);
        assert!(scope.leave(&group, &member));
        assert_eq!(sent(&mut scope), []);
        scope.receive(Message::Discover(peer.clone(), version), now);
        scope.join(&group, &member);
        assert!(scope.leave(&group, &member) && !scope.leave(&group, &member));
        let expected =
            [state, join, leave].map(|text| (Some(peer.clone()), elixir(text, &own, &member)));
        assert_eq!(sent(&mut scope), expected);
    }
}

#[test]
fn a_node_is_asked_less_and_less_often_until_it_answers_and_then_once_more() {
    let begin = Instant::now();
    let mut scope = Scope::new(pid("a@h", 1), false);
    scope.node_up(&atom("b@h"), begin);
    assert_eq!(sent(&mut scope).len(), 1);
    let mut pauses = Vec::new();
    let mut now = begin;
    for _ in 0..12 {
        let due = scope.due().unwrap();
        pauses.push((due - now).as_millis());
        now = due;
        scope.tick(now);
        assert_eq!(sent(&mut scope).len(), 1);
    }
    assert_eq!(pauses[..4], [100, 200, 400, 800]);
    assert_eq!(pauses[11], 30_000);
    let peer = pid("b@h", 7);
    scope.receive(Message::Discover(peer.clone(), Version::Zero), now);
    now += Duration::from_secs(5);
    assert_eq!(scope.due(), Some(now));
    scope.tick(now);
    assert_eq!(scope.due(), None);
    // It has ended, and its node is still connected.
    scope.ended(&peer, now);
    assert_eq!(scope.due(), Some(now + Duration::from_millis(100)));
    scope.node_down(&atom("b@h"));
    assert_eq!(scope.due(), None);
}

#[test]
fn a_visitor_asks_each_second_in_the_first_minutes_of_each_connection() {
    let mut scope = Scope::new(pid("a@h", 1), true);
    let mut now = Instant::now();
    for _connection in 0..2 {
        let begin = now;
        scope.node_up(&atom("b@h"), begin);
        while now - begin < Duration::from_secs(600) {
            assert_eq!(sent(&mut scope).len(), 1);
            let pause = scope.due().unwrap() - now;
            match (now - begin).as_secs() {
                ..300 => assert!(pause < Duration::from_secs(1), "{pause:?}"),
                400.. => assert_eq!(pause, Duration::from_secs(30)),
                _ => {}
            }
            now += pause;
            scope.tick(now);
        }
        scope.node_down(&atom("b@h"));
        scope.outputs();
    }
}

#[test]
fn only_messages_between_scopes_are_understood() {
    let (scope, member) = (pid("b@h", 1), pid("b@h", 2));
    for (text, understood) in [
        ("{:discover, :scope}", true),
        ("{:discover, :scope, 1}", true),
        ("{:discover, :x}", false),
        ("{:\"$gen_cast\", {:sync, :scope, [{:g, [:member]}]}}", true),
        (
            "{:\"$gen_cast\", {:\"$gen_cast\", {:sync, :scope, []}}}",
            false,
        ),
        ("{:\"$gen_cast\", {:join, :scope, :g, :member}}", false),
        ("{:sync, :scope, [{:g, [1]}]}", false),
        ("{:sync, :scope, %{}}", false),
        ("{:join, :scope, :g, [:member, :member]}", true),
        ("{:leave, :scope, :member, [:g]}", true),
        ("{:leave, :scope, :member, :g}", false),
        ("{:update, :scope, [{:g, [:member], []}]}", true),
        ("{:update, :scope, [{:g, [:member]}]}", false),
        ("{}", false),
        (":discover", false),
    ] {
        let term = elixir(text, &scope, &member);
        assert_eq!(Message::of(&term).is_some(), understood, "{text}");
    }
}

#[test]
fn an_empty_group_is_neither_kept_nor_told() {
    let mut scope = Scope::new(pid("a@h", 1), false);
    let (now, peer) = (Instant::now(), pid("b@h", 1));
    let empty = elixir("{:sync, :scope, [{:g, []}]}", &peer, &peer);
    scope.receive(Message::of(&empty).unwrap(), now);
    assert!(scope.groups().is_empty());
    let (group, member) = (Term::atom("g"), pid("a@h", 2));
    scope.join(&group, &member);
    scope.leave(&group, &member);
    scope.outputs();
    scope.receive(Message::Discover(peer.clone(), Version::Zero), now);
    let told = sent(&mut scope).remove(0).1;
    assert_eq!(
        told,
        elixir("{:\"$gen_cast\", {:sync, :scope, []}}", scope.own(), &peer)
    );
}

#[tokio::test]
async fn the_last_handle_ends_the_scope_and_its_name_is_free() {
    let runtime = crate::otp::tests::runtime();
    let name = atom("my_scope");
    let groups = Groups::start(&runtime, &name).unwrap();
    let same = Groups::start(&runtime, &name).unwrap();
    let member = runtime.spawn(Default::default(), async |mut process| {
        process.receive().await;
    });
    groups.join("g", &member).unwrap();
    assert_eq!(same.members("g"), std::slice::from_ref(&member));
    assert_eq!(
        groups.join("g", &pid("b@h", 1)),
        Err(JoinError::NotLocal(atom("b@h")))
    );
    let zero = Term::list([Term::float(-0.0).unwrap()]);
    assert_eq!(groups.join(zero, &member), Err(JoinError::Name));
    let mut events = groups.monitor();
    assert!(events.recv().await.is_some());
    drop((groups, same));
    assert_eq!((events.recv().await, runtime.whereis(&name)), (None, None));
    let again = Groups::start(&runtime, &name).unwrap();
    assert_eq!(again.which_groups(), []);
    drop((again, member));
    let ended = async {
        while runtime.process_count() > 1 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let ended = tokio::time::timeout(Duration::from_secs(10), ended).await;
    assert!(ended.is_ok(), "{}", runtime.process_count());
}
