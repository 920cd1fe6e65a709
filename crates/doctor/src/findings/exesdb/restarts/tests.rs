use std::time::Duration;

use super::*;
use crate::finding::Subject;
use crate::findings::stores::tests::{cluster, remedy_with_defect};
use crate::findings::{host_names, reach};
use crate::survey::{Gateway, Survey};

/// Returns the steps that the hint about ExESDB's defect has.
fn steps(survey: Survey) -> Vec<String> {
    let remedy = remedy_with_defect(survey, Code::ClusterMonitorCrashes);
    Vec::from_iter(remedy.split(". Step ").skip(1).map(str::to_owned))
}

/// Returns the `beamlink` commands in `text`, without that word.
fn commands(text: &str) -> Vec<&str> {
    Vec::from_iter(
        text.split('`')
            .filter_map(|span| span.strip_prefix("beamlink ")),
    )
}

/// Lets the node at `index` run the store `id` instead of its own, or none.
fn set_store(survey: &mut Survey, index: usize, id: Option<&str>) {
    let node = &mut survey.nodes[index];
    let stores = &mut node.stores.as_mut().unwrap().stores;
    match id {
        Some(id) => stores[0].id = id.to_owned(),
        None => stores.clear(),
    }
    survey.services.get_mut(&node.node).unwrap().gateway = Ok(Some(Gateway {
        workers: Vec::from_iter(id.map(str::to_owned)),
        ..Gateway::default()
    }));
}

/// Three members once kept taking writes, and a node that booted deleted those that it had taken.
#[test]
fn the_steps_are_the_same_for_any_number_of_members() {
    for (views, size) in [
        ("a:a:a", 1),
        ("a:ab:a b:ab:a", 2),
        ("a:abc:a b:abc:a c:abc:a", 3),
    ] {
        let [fix, stop, export, restart, finish] = &steps(cluster(views))[..] else {
            panic!("{views}");
        };
        assert!(commands(fix)[0].starts_with("rpc a@h --all"), "{fix}");
        assert!(stop.starts_with("2: Stop all writes"), "{stop}");
        assert_eq!(
            commands(export),
            ["events export before-restart/s.events --store s --node a@h"]
        );
        assert!(restart.contains(FIX), "{restart}");
        assert_eq!(
            commands(restart),
            [format!("validate a@h --replicas {size} --wait 120")]
        );
        let restore = "events restore before-restart/s.events --store s --node a@h";
        let alone = if size == 1 { " --alone" } else { "" };
        assert_eq!(commands(finish), [format!("{restore}{alone}")]);
    }
}

/// The wait once counted such a node, and so never succeeded.
#[test]
fn a_node_that_has_only_the_dependency_is_no_replica() {
    let survey = || {
        let mut survey = cluster("a:ab:a b:ab:a c:-");
        set_store(&mut survey, 2, None);
        survey
    };
    assert_eq!(
        commands(&steps(survey())[3]),
        ["validate a@h --replicas 2 --wait 120"]
    );
    // While it boots, nobody knows whether it will run the store.
    let mut survey = survey();
    survey.nodes[2].facts.as_mut().unwrap().uptime = Some(Duration::from_secs(1));
    let starting = crate::findings(&survey).remove(0);
    assert_eq!(
        commands(&starting.remedy),
        [
            "validate a@h b@h c@h --wait 120",
            "doctor a@h b@h c@h --only exesdb"
        ]
    );
}

/// Without `--replicas`, `validate` can succeed before the restarted node has started its store.
#[test]
fn a_wait_without_a_number_of_replicas_also_asks_for_the_doctor() {
    for (uptime, is_counted) in [(1, false), (3600, true)] {
        let mut survey = cluster("a:ab:a b:ab:a c:-");
        set_store(&mut survey, 2, None);
        survey.nodes[2].facts.as_mut().unwrap().uptime = Some(Duration::from_secs(uptime));
        let sources = sources(&survey.nodes, &[], &survey.services);
        let steps = procedure(&sources, &[], &[], &survey.nodes, &survey.services);
        let restart = steps[3].to_string();
        assert_eq!(restart.contains("--replicas"), is_counted, "{restart}");
        assert_eq!(restart.contains("--only exesdb"), !is_counted, "{restart}");
    }
}

/// The steps once saved only the first store, and the restart erased the other.
#[test]
fn each_store_is_exported_and_restored() {
    for (views, wait) in [
        ("a:a:a c:c:c", "validate a@h c@h --replicas 1 --wait 120"),
        ("a:ab:a c:c:c b:ab:a", "validate a@h b@h c@h --wait 120"),
    ] {
        let mut survey = cluster(views);
        set_store(&mut survey, 1, Some("t/ u"));
        let steps = steps(survey);
        assert_eq!(
            commands(&steps[2]),
            [
                "events export before-restart/s.events --store s --node a@h",
                "events export 'before-restart/t%2F u.events' --store 't/ u' --node c@h"
            ]
        );
        assert_eq!(commands(&steps[3])[0], wait);
        let stores = commands(&steps[4]).into_iter();
        let stores = Vec::from_iter(stores.map(|command| command.contains("--store s ")));
        assert_eq!(stores, [true, false]);
    }
}

#[test]
fn a_setting_of_a_node_needs_a_restart_and_a_firewall_does_not() {
    let node: NodeName = "a@h".parse().unwrap();
    let of_epmd = |reason| {
        let (subject, seen) = (Subject::Node(node.clone()), String::new());
        reach::from_other_node(subject, seen, 4369, reach::Port::Epmd, reason, true)
    };
    let mut found = [
        of_epmd("econnrefused"),
        of_epmd("timeout"),
        host_names::unresolved_by(&node, &node, None),
    ];
    let survey = cluster("a:a:a");
    add_advice(&mut found, &survey.nodes, &[], &survey.services);
    let has_steps = found.map(|finding| finding.remedy.contains("Step 5"));
    assert_eq!(has_steps, [true, false, true]);
}
