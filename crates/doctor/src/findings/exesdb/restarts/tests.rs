use std::time::Duration;

use super::*;
use crate::cluster::exesdb::{FIX, fix_command};
use crate::finding::Subject;
use crate::findings::stores::tests::{cluster, remedy_with_defect};
use crate::findings::{Context, add_precautions, host_names, reach};
use crate::survey::{Gateway, KnownStore, Survey};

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

/// Returns the commands of the section `title` of the guide, with the names of [`cluster`].
fn commands_of_guide(title: &str) -> Vec<String> {
    let path = "/../../docs/guides/operate-exesdb.md";
    let guide = std::fs::read_to_string(env!("CARGO_MANIFEST_DIR").to_owned() + path).unwrap();
    let (_, section) = guide.split_once(&format!("# {title}\n")).unwrap();
    let section = section.split("\n#").next().unwrap().replace("\\\n", "");
    let section = section
        .replace("ex_esdb@node0", "a@h")
        .replace("reg_gh", "s");
    let commands = section
        .lines()
        .filter_map(|line| line.trim().strip_prefix("$ "));
    Vec::from_iter(commands.map(|command| Vec::from_iter(command.split_whitespace()).join(" ")))
}

/// Adds the guest `g@guest`, which remembers the members a, b and c of `s`, and keeps its backup.
fn with_guest(mut survey: Survey, is_connected: bool) -> Survey {
    let name = |text: &str| text.parse::<NodeName>().unwrap();
    let store = KnownStore {
        store: "s".to_owned(),
        directory: Some("/var/lib/beamlink-backup/events".to_owned()),
        members: ["a@h", "b@h", "c@h"].map(name).into(),
    };
    for node in survey.nodes.iter_mut().filter(|_| is_connected) {
        node.facts.as_mut().unwrap().nodes.push(name("g@guest"));
        let services = survey.services.get_mut(&node.node).unwrap();
        let gateway = services.gateway.as_mut().unwrap().as_mut().unwrap();
        gateway.defect = Some(crate::cluster::exesdb::Defect::Unprotected);
    }
    let guest = survey.services.entry(name("g@guest")).or_default();
    guest.known_stores = vec![store];
    survey
}

/// Returns the whole text of the procedure for `survey`, and the commands that the page can copy.
fn printed(survey: &Survey, joining: &[&str]) -> (String, Vec<String>) {
    let joining = Vec::from_iter(joining.iter().map(|node| node.parse().unwrap()));
    let mut remedy = crate::remedy::Remedy::default();
    remedy.restart.procedure = procedure(&joining, &survey.nodes, &[], &survey.services);
    let outline = serde_json::to_value(remedy.outline()).unwrap();
    let steps = outline["restart"].as_array().unwrap().iter();
    let parts = steps.flat_map(|step| step.as_array().unwrap());
    let commands = parts.filter_map(|part| Some(part["command"].as_str()?.to_owned()));
    (remedy.to_string(), commands.collect())
}

#[test]
fn both_entries_have_the_commands_of_the_guide() {
    let restore = commands_of_guide("Restore");
    let expected = [commands_of_guide("Some member runs"), restore.clone()].concat();
    let (text, commands) = printed(&with_guest(cluster("a:abc:a"), true), &["b@h", "c@h"]);
    assert_eq!(commands, expected);
    assert!(
        text.contains("wait 10 s") && text.contains("on guest"),
        "{text}"
    );

    let mut expected = commands_of_guide("No member runs");
    expected.push(restore[0].replace(" saved/s/*", ""));
    let (text, commands) = printed(&with_guest(Survey::default(), false), &["c@h"]);
    assert_eq!(commands, expected);
    assert!(
        text.starts_with(". Step 1: Stop all writes") && text.contains("35 s"),
        "{text}"
    );
}

/// Members that stop gracefully leave the store, so the survivors name too few.
#[test]
fn the_wait_counts_the_members_that_the_guest_has_just_seen() {
    let (text, _) = printed(&with_guest(cluster("a:a:a"), true), &["b@h"]);
    assert!(text.contains("(missing now: b@h, c@h)"), "{text}");
    assert!(
        text.contains("--replicas 3 ") && !text.contains("--alone"),
        "{text}"
    );
}

#[test]
fn the_backup_of_a_guest_that_no_member_lists_is_not_named() {
    let (text, _) = printed(&with_guest(cluster("a:abc:a"), false), &[]);
    assert!(
        text.contains("compare saved/s/* ") && text.contains("add its path"),
        "{text}"
    );
}

#[test]
fn a_command_with_a_placeholder_is_printed_but_cannot_be_copied() {
    let fix = fix_command(&"c@h".parse().unwrap());
    for (joining, node, expected) in [(&["c@h"][..], "c@h", vec![fix]), (&[], "NODE", vec![])] {
        let (text, commands) = printed(&Survey::default(), joining);
        assert_eq!(commands, expected);
        assert!(
            text.contains(&format!("`beamlink validate {node} --replicas N ")),
            "{text}"
        );
        assert!(text.contains("`beamlink events compare DIR"), "{text}");
    }
}

/// Such a node may have the only replica, which the steps for a store that is down do not export.
#[test]
fn no_steps_are_printed_while_the_only_running_node_has_not_named_its_stores() {
    let mut survey = with_guest(cluster("a:abc:a"), true);
    survey.nodes[0].stores = None;
    assert_eq!(printed(&survey, &["b@h"]), (String::new(), Vec::new()));
}

/// Three members once kept taking writes, and a node that booted deleted those that it had taken.
#[test]
fn the_steps_are_the_same_for_any_number_of_members() {
    for (views, size) in [
        ("a:a:a", 1),
        ("a:ab:a b:ab:a", 2),
        ("a:abc:a b:abc:a c:abc:a", 3),
    ] {
        let [fix, stop, export, start, restart, compare, restore, write] =
            &steps(cluster(views))[..]
        else {
            panic!("{views}");
        };
        assert!(commands(fix)[0].starts_with("rpc a@h --all"), "{fix}");
        assert!(stop.starts_with("2: Stop all writes"), "{stop}");
        assert_eq!(commands(export).len(), size, "{export}");
        assert!(start.contains(FIX), "{start}");
        assert_eq!(
            commands(start),
            [format!("validate a@h --replicas {size} --wait 120")]
        );
        assert!(restart.starts_with("5: Only then restart"), "{restart}");
        let paths = "saved/s/* --store s --node a@h";
        assert_eq!(commands(compare)[0], format!("events compare {paths}"));
        let alone = if size == 1 { " --alone" } else { "" };
        assert_eq!(
            commands(restore)[0],
            format!("events restore {paths}{alone}")
        );
        assert!(
            write.starts_with("8: Start the writes only after"),
            "{write}"
        );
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
        let steps = procedure(&[], &survey.nodes, &[], &survey.services);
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
        let export = "events export 'saved/t%2F u/c@h.events' --store 't/ u' --node c@h --replica";
        assert!(commands(&steps[2]).last().unwrap().starts_with(export));
        assert!(steps[2].contains("`mkdir -p saved/s`"));
        assert!(steps[2].contains("`mkdir -p 'saved/t%2F u'`"));
        assert_eq!(commands(&steps[3])[0], wait);
        let expected = [
            "events compare saved/s/* --store s --node a@h",
            "events compare 'saved/t%2F u'/* --store 't/ u' --node c@h",
        ];
        assert_eq!(commands(&steps[5]), expected);
        let restore = "events restore 'saved/t%2F u'/* --store 't/ u' --node c@h --alone";
        assert_eq!(commands(&steps[6])[1], restore);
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

#[test]
fn only_the_page_reports_a_store_that_has_one_of_several_members_left() {
    for (views, is_from_inside, expected) in [
        ("a:a:a", true, &["member-down b@h, c@h"][..]),
        ("a:a:a", false, &[]),
        ("a:ab:a b:ab:a", true, &[]),
    ] {
        let mut survey = with_guest(cluster(views), true);
        survey.is_from_inside = is_from_inside;
        let found = super::super::stores::of_survey(&survey).into_iter();
        let found = found.map(|finding| format!("{} {}", finding.code, finding.subject));
        assert_eq!(Vec::from_iter(found), expected, "{views}");
    }
}

/// In Docker, the name of a stopped container does not resolve, and that card had no steps.
#[test]
fn a_host_that_does_not_resolve_gets_the_steps_if_no_member_of_its_store_runs() {
    for (host, has_steps) in [("h", true), ("other", false)] {
        let survey = with_guest(Survey::default(), false);
        let node = format!("a@{host}").parse().unwrap();
        let mut found = [host_names::unresolved(&node, String::new())];
        add_precautions(&mut found, &[], &survey.services, Context::default());
        let remedy = &found[0].remedy;
        assert_eq!(
            remedy.contains("events compare /var/"),
            has_steps,
            "{remedy}"
        );
    }
}
