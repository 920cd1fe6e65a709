use proptest::prelude::*;

use super::*;

fn node(letter: char) -> NodeName {
    format!("{letter}@h").parse().unwrap()
}

/// `a:abc:b` says that a names the members a, b and c, and the leader b. `a:-` does not run the
/// store, and `a:?` did not say. `+` adds a worker, `*` says that the node has just started,
/// `~` that this is unknown, `!` that it has events, and `=` that it never joins another store.
fn views(words: &str) -> BTreeMap<NodeName, View> {
    let view = |word: &str| {
        let parts: Vec<&str> = word
            .trim_end_matches(['+', '*', '!', '=', '~'])
            .split(':')
            .collect();
        let replica = match parts[1] {
            "-" => ReplicaState::Stopped,
            "?" => ReplicaState::Unknown,
            members => ReplicaState::Running {
                leader: parts[2].chars().next().map(node),
                members: members.chars().map(node).collect(),
            },
        };
        let view = View {
            replica,
            has_worker: Some(word.contains('+')),
            has_events: word.contains('!'),
            is_starting: (!word.contains('~')).then(|| word.contains('*')),
            may_join: parts[1] == parts[0] && !word.contains('='),
        };
        (node(word.chars().next().unwrap()), view)
    };
    words.split_whitespace().map(view).collect()
}

/// Returns the leader for clients, the faults and the starting nodes, with a letter for each node.
fn judged(words: &str) -> String {
    let judgement = Judgement::of(&views(words));
    let letters = |nodes: &[NodeName]| nodes.iter().map(NodeName::name).collect::<String>();
    let fault = |fault: &StoreFault| match fault {
        StoreFault::Split(sides) => {
            let sides = Vec::from_iter(sides.iter().map(|side| letters(&side.nodes)));
            format!("split {}", sides.join("/"))
        }
        StoreFault::Outside(nodes) => format!("outside {}", letters(nodes)),
        StoreFault::NoQuorum { absent, .. } => format!("no quorum {}", letters(absent)),
        StoreFault::NoLeader(nodes) => format!("no leader {}", letters(nodes)),
        StoreFault::MembersDiffer(nodes) => format!("differ {}", letters(nodes)),
        StoreFault::MemberDown(node) => format!("down {}", node.name()),
        StoreFault::Stopped(node) => format!("stopped {}", node.name()),
        StoreFault::WorkerWithoutStore(node) => format!("worker {}", node.name()),
        StoreFault::TooManyGuests(_) | StoreFault::Stalled(_) | StoreFault::WorkersHang(_) => {
            unreachable!()
        }
    };
    let mut parts = vec![judgement.leader().map_or("-", NodeName::name).to_owned()];
    parts.extend(judgement.faults.iter().map(fault));
    if !judgement.starting.is_empty() {
        parts.push(format!("starting {}", letters(&judgement.starting)));
    }
    parts.join(", ")
}

#[track_caller]
fn check(cases: &[(&str, &str)]) {
    for (views, expected) in cases {
        assert_eq!(judged(views), *expected, "{views}");
    }
}

#[test]
fn members_are_judged_by_their_own_answers() {
    check(&[
        ("", "-"),
        ("a:a:a", "a"),
        ("a:abc:a b:abc:a c:abc:a d:-", "a"),
        ("a:abc:a b:abc:a", "a, down c"),
        ("a:abc:a b:abc:a c:?", "a"),
        ("a:abc:a b:abc:a c:-", "a, stopped c"),
        ("a:abc:a", "-, no quorum bc"),
        ("a:abcd:a b:abcd:a c:-", "-, no quorum cd"),
        ("a:abc:a b:abc:a c:ac:a", "a, differ c"),
    ]);
}

#[test]
fn a_leader_runs_and_has_a_majority() {
    check(&[
        ("a:abc: b:abc: c:abc:", "-, no leader abc"),
        ("b:abc:a c:abc:a", "-, down a, no leader bc"),
        ("a:abc:a b:abc:a c:abc:", "a, no leader c"),
        ("a:abc:a b:abc:a c::", "a, no leader c"),
        // A deposed leader cannot commit, so this is not a split.
        ("a:abc:a b:abc:b c:abc:b", "b, no leader a"),
    ]);
}

#[test]
fn the_sides_of_a_split_follow_from_the_views() {
    check(&[
        ("a:ab:a b:ab:a c:c:c", "a, split ab/c"),
        ("a:a:a b:bc:b c:bc:b", "b, split bc/a"),
        ("a:a:a b:b:b", "-, split a/b"),
        ("a:a:a b:b:b!", "-, split b/a"),
        ("a:ab:a b:ab:a c:cd:c d:cd:c", "-, split ab/cd"),
        // c was reset, and the others still name it.
        ("a:abc:a b:abc:a c:c:c", "a, split ab/c"),
        // Only a has the old events.
        ("a:abc:a b:b:b c:c:c", "-, split b/c/a"),
        ("a:abc:a b:bc:b c:bc:b", "b, outside a"),
        ("a:ab:a b:ab:a c:abc:", "a, outside c"),
    ]);
}

#[test]
fn a_worker_needs_the_store_whether_or_not_its_node_is_a_member() {
    check(&[
        ("a:ab:a+ b:ab:a+ c:-+", "a, worker c"),
        ("a:abc:a+ b:abc:a+ c:-+", "a, worker c"),
        ("a:abc:a+ b:-+ c:-", "-, no quorum bc, worker b"),
        ("a:-+", "-, worker a"),
    ]);
}

#[test]
fn a_node_that_has_just_started_is_not_a_fault() {
    check(&[
        ("a:ab:a b:ab:a c:c:c*", "a, starting c"),
        ("a:ab:a b:ab:a c:-+*", "a, starting c"),
        ("a:abc:a b:abc:a c:-*", "a, starting c"),
        ("a:ab:a b:b:b*", "-, starting b"),
        // Either of them may give up its store.
        ("a:a:a* b:b:b", "-, starting a"),
        ("a:a:a* b:b:b*", "-, starting ab"),
    ]);
}

#[test]
fn a_new_node_that_knows_no_other_one_is_not_the_store_yet() {
    check(&[
        ("a:a:a*", "-, starting a"),
        ("a:a:a*!", "-, starting a"),
        ("a:a:a~", "-, starting a"),
        ("a:ab:a b:ab:a c:c:c~", "a, split ab/c"),
        ("a:a:a*=", "a"),
        ("a:a:a", "a"),
    ]);
}

#[test]
fn a_member_that_is_still_copying_is_not_outside() {
    check(&[
        ("a:abc:a b:abc:a c:c:a", "a, starting c"),
        ("a:abc:a b:abc:a c:c:", "a, starting c"),
        // It replays a log that begins before its own arrival.
        ("a:abc:a b:abc:a c:ab:a", "a, starting c"),
        ("a:ab:a b:b:a", "-, starting b"),
        // It has started after a crash, and joins again.
        ("a:ab:a b:ab:a c:abc:a*!", "a, starting c"),
        // The leader has removed it.
        ("a:ab:a b:ab:a c:c:a", "a, outside c"),
        ("a:ab:a b:ab:a c:c:", "a, outside c"),
    ]);
}

#[test]
fn a_new_node_with_events_of_its_own_is_a_side() {
    check(&[
        ("a:ab:a b:ab:a c:c:c*!", "a, split ab/c"),
        ("a:a:a*! b:b:b*!", "-, split a/b"),
        ("a:a:a*! b:b:b*", "-, starting b"),
        // It is receiving the events of the others.
        ("a:abc:a b:abc:a c:c:a*!", "a, starting c"),
    ]);
}

#[test]
fn one_guest_is_allowed() {
    let [x, y] = ['x', 'y'].map(node);
    assert_eq!(too_many_guests([&x, &x]), None);
    let fault = too_many_guests([&y, &x, &y]).unwrap();
    assert_eq!(fault, StoreFault::TooManyGuests(vec![x, y]));
    assert!(fault.endangers_events());
}

proptest! {
    #[test]
    fn no_fault_means_one_store_on_all_members(
        answers in prop::collection::vec(r"|-\+?|(abc|ab|[abc]{0,3}):[abc]?\+?", 3),
    ) {
        let words = "abc".chars().zip(&answers).filter(|(_, answer)| !answer.is_empty());
        let words = Vec::from_iter(words.map(|(node, answer)| format!("{node}:{answer}")));
        let views = views(&words.join(" "));
        let judgement = Judgement::of(&views);
        let running = views.keys().filter(|node| Views(&views).members(node).is_some());
        let mut placed = Vec::from_iter(judgement.sides.iter().flat_map(|side| &side.nodes));
        placed.sort();
        prop_assert_eq!(&placed, &Vec::from_iter(running));
        if judgement.faults.is_empty() && judgement.starting.is_empty() && !placed.is_empty() {
            prop_assert_eq!(&Vec::from_iter(judgement.members()), &placed);
            prop_assert!(judgement.leader().is_some());
            for node in placed {
                prop_assert_eq!(Views(&views).leader(node), judgement.leader());
            }
        }
    }
}
