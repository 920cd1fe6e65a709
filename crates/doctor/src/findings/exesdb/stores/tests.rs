use super::*;
use crate::survey::{Gateway, Reach, Stores, Survey, Swarm};

fn name(letter: char) -> NodeName {
    format!("{letter}@h").parse().unwrap()
}

/// `a:abc:b` says that a names the members a, b and c, and the leader b. `a:-` does not run the
/// store. Each node has a gateway worker, and lists all others.
fn cluster(words: &str) -> Survey {
    let mut survey = Survey::default();
    let names = Vec::from_iter(
        words
            .split(' ')
            .filter_map(|it| it.chars().next().map(name)),
    );
    for (own, word) in names.iter().zip(words.split(' ')) {
        let parts: Vec<&str> = word.split(':').collect();
        let store = parts.get(2).map(|leader| Store {
            id: "s".to_owned(),
            members: Some(parts[1].chars().map(name).collect()),
            leader: leader.chars().next().map(name),
        });
        survey.nodes.push(Examined {
            node: own.clone(),
            reach: Reach::default(),
            facts: Some(Facts {
                nodes: names.iter().filter(|it| *it != own).cloned().collect(),
                machine: Some("BEAM".to_owned()),
                applications: vec!["khepri".to_owned(), "ex_esdb".to_owned()],
                uptime: Some(STARTING),
                ..Facts::default()
            }),
            stores: Some(Stores {
                stores: Vec::from_iter(store),
                swarm: None,
            }),
            others: Vec::new(),
        });
        let services = Services {
            gateway: Some(Gateway {
                workers: vec!["s".to_owned()],
                ..Gateway::default()
            }),
            ..Services::default()
        };
        survey.services.insert(own.clone(), services);
    }
    survey
}

fn found(survey: &Survey) -> Vec<String> {
    let shown = |finding: &Finding| format!("{} {}", finding.code, finding.subject);
    crate::findings(survey).iter().map(shown).collect()
}

#[test]
fn each_fault_has_its_code() {
    for (views, expected) in [
        ("a:abc:a b:abc:a c:abc:a", &[][..]),
        ("a:ab:a b:ab:a c:c:c", &["split-brain c@h"]),
        ("a:a:a b:b:b", &["split-brain b@h"]),
        ("a:abc: b:abc: c:abc:", &["no-leader a@h, b@h, c@h"]),
        ("a:abc:a b:abc:a c:abc:", &["no-leader c@h"]),
        ("a:ab:a b:ab:a c:abc:", &["members-differ c@h"]),
        ("a:abcd:a b:abcd:a c:abcd:a", &["member-down d@h"]),
        ("a:abcd:a b:abcd:a", &["no-quorum c@h, d@h"]),
        ("a:abc:a b:abc:a c:-", &["store-stopped c@h"]),
        ("a:ab:a b:ab:a c:-", &["store-stopped c@h"]),
        ("a:-", &["store-stopped a@h"]),
    ] {
        assert_eq!(found(&cluster(views)), expected, "{views}");
    }
}

#[test]
fn a_member_that_only_we_cannot_reach_is_not_down() {
    let mut survey = cluster("a:abcd:a b:abcd:a c:abcd:a d:abcd:a");
    let codes = |survey: &Survey| {
        let found = findings(&survey.nodes, &survey.services);
        Vec::from_iter(found.iter().map(|finding| finding.code))
    };
    for node in &mut survey.nodes[2..] {
        (node.facts, node.stores) = (None, None);
    }
    assert_eq!(codes(&survey), []);
    survey.nodes[3].reach.stopped = Some((Stage::Ping, Obstacle::Silent));
    assert_eq!(codes(&survey), [Code::MemberDown]);
    let of_exesdb = crate::findings::of_sections(&survey, |it| it == crate::code::Section::ExEsdb);
    let of_exesdb = Vec::from_iter(of_exesdb.iter().map(|it| (it.code, it.subject.to_string())));
    assert!(of_exesdb.contains(&(Code::MemberDown, "d@h".to_owned())));
    assert!(of_exesdb.contains(&(Code::StoreUnexamined, "c@h".to_owned())));
    survey.nodes[2].reach.stopped = Some((Stage::Ping, Obstacle::Silent));
    assert_eq!(codes(&survey), [Code::NoQuorum]);
}

#[test]
fn a_node_that_is_down_is_one_finding_for_all_stores() {
    let mut survey = cluster("a:abc:a b:abc:a");
    for stores in survey.nodes.iter_mut().flat_map(|node| &mut node.stores) {
        let (id, first) = ("t".to_owned(), stores.stores[0].clone());
        stores.stores.push(Store { id, ..first });
    }
    assert_eq!(found(&survey), ["member-down c@h"]);
    assert!(crate::findings(&survey)[0].seen.contains("; t: "));
}

#[test]
fn a_new_node_has_time_to_join() {
    for views in ["a:ab:a b:ab:a c:c:c", "a:abc:a b:abc:a c:-"] {
        let mut survey = cluster(views);
        survey.nodes[2].facts.as_mut().unwrap().uptime = Some(STARTING / 2);
        assert_eq!(found(&survey), ["store-starting c@h"], "{views}");
    }
}

#[test]
fn a_question_without_an_answer_is_a_finding() {
    let mut survey = cluster("a:abc:a b:abc:a c:abc:a");
    survey.nodes[2].stores = None;
    survey.services.get_mut(&name('a')).unwrap().gateway = None;
    assert_eq!(found(&survey), ["store-unexamined a@h, c@h"]);
}

#[test]
fn the_remedy_of_a_split_exports_every_side_before_a_restart() {
    let found = crate::findings(&cluster("a:abc:a b:b:b c:c:c"));
    let steps = found[0].evidence.iter().skip(2);
    let steps = Vec::from_iter(steps.map(|(step, what)| format!("{step}: {what}")));
    let export = |node| {
        let file = format!("split-s-{node}@h.events");
        format!("export: beamlink events export {file} --store s --node {node}@h --replica")
    };
    assert_eq!(steps[..3], ["b", "c", "a"].map(export));
    let wait = |count| format!("wait: beamlink validate b@h --replicas {count} --wait 120");
    assert_eq!(steps[3..5], ["stop: c@h", "stop: a@h"]);
    assert_eq!(
        steps[5..9],
        ["start: c@h", &wait(2), "start: a@h", &wait(3)]
    );
    assert_eq!(steps[9..].len(), 3);
    assert!(steps[9..].iter().all(|it| it.ends_with("b@h --keep-both")));
}

#[test]
fn a_stuck_tracker_comes_before_the_split_that_it_causes() {
    let mut survey = cluster("a:ab:a b:ab:a c:c:c");
    survey.services.get_mut(&name('c')).unwrap().swarm = Some(Swarm {
        state: Some("syncing".to_owned()),
        waits_for: None,
    });
    assert_eq!(found(&survey), ["swarm-stuck c@h", "split-brain c@h"]);
    let [cause, split] = &crate::findings(&survey)[..] else {
        panic!()
    };
    // An ordinary export would miss the events of the node that is restarted.
    assert!(cause.remedy.contains("export commands of split-brain"));
    assert!(split.seen.contains("swarm-stuck"));
}
