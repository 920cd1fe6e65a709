use super::*;
use crate::cluster::exesdb::LocalReplica;
use crate::cluster::exesdb::store::STARTING;
use crate::findings::faults::merges;
use crate::survey::{Gateway, Loss, Obstacle, Reach, Stage, Stores, Survey, Swarm, Unknown};
use crate::term::{Atom, Term};

fn name(letter: char) -> NodeName {
    format!("{letter}@h").parse().unwrap()
}

/// `a:abc:b` says that a names the members a, b and c, and the leader b. `a:-` does not run the
/// store. Each node has a gateway worker, and lists all others.
pub(in crate::findings) fn cluster(words: &str) -> Survey {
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
            gateway: Ok(Some(Gateway {
                workers: vec!["s".to_owned()],
                ..Gateway::default()
            })),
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

/// Makes the nodes `silent` fail at `stage` for us. `is_heard` says whether they answer the others.
fn silence(survey: &mut Survey, silent: &str, stopped: (Stage, Obstacle), is_heard: bool) {
    let silent = Vec::from_iter(silent.chars().map(name));
    for node in &mut survey.nodes {
        let services = survey.services.get_mut(&node.node).unwrap();
        if silent.contains(&node.node) {
            (node.facts, node.stores, *services) = (None, None, Services::default());
            node.reach.stopped = Some(stopped.clone());
        } else if let Some(facts) = &node.facts {
            let answering = services
                .answering
                .as_mut()
                .unwrap()
                .get_or_insert(facts.nodes.clone());
            answering.retain(|peer| is_heard || !silent.contains(peer));
        }
    }
}

const FROZEN: (Stage, Obstacle) = (Stage::Ping, Obstacle::Silent);
const CUT_OFF: (Stage, Obstacle) = (Stage::Tcp, Obstacle::Tcp(None));

#[test]
fn a_node_with_a_cookie_of_its_own_may_hide_a_side() {
    let mut survey = cluster("a:a:a b:b:b");
    let refused = Obstacle::Handshake(crate::dist::HandshakeError::CookieRefused);
    silence(&mut survey, "b", (Stage::Handshake, refused), true);
    survey.nodes[0].facts.as_mut().unwrap().cookie = Some(crate::Cookie::new("ours"));
    survey.nodes[0].reach.address = Some([192, 0, 2, 1].into());
    survey.nodes[0].others = vec![crate::survey::Other {
        node: name('b'),
        address: None,
        cookie: Some(crate::Cookie::new("its own")),
    }];
    let first = &crate::findings(&survey)[0];
    assert!(first.remedy.contains("another side"), "{first}");
    assert_eq!(first.severity, crate::Severity::Fault);
}

#[test]
fn a_member_that_only_we_cannot_reach_is_not_down() {
    let mut survey = cluster("a:abcd:a b:abcd:a c:abcd:a d:abcd:a");
    let codes = |survey: &Survey| {
        let found = findings(&survey.nodes, &survey.services);
        Vec::from_iter(found.iter().map(|finding| finding.code))
    };
    silence(&mut survey, "cd", CUT_OFF, true);
    assert_eq!(codes(&survey), []);
    silence(&mut survey, "d", FROZEN, false);
    assert_eq!(codes(&survey), [Code::MemberDown]);
    let of_exesdb = crate::findings::of_sections(&survey, |it| it == crate::code::Section::ExEsdb);
    let of_exesdb = Vec::from_iter(of_exesdb.iter().map(|it| (it.code, it.subject.to_string())));
    assert!(of_exesdb.contains(&(Code::MemberDown, "d@h".to_owned())));
    assert!(of_exesdb.contains(&(Code::StoreUnexamined, "c@h".to_owned())));
    silence(&mut survey, "c", FROZEN, false);
    assert_eq!(codes(&survey), [Code::NoQuorum]);
}

#[test]
fn a_silent_node_is_not_taken_for_a_guest() {
    for views in ["a:abc:b b:abc:b c:abc:b", "a:- b:bc:b c:bc:b"] {
        let mut survey = cluster(views);
        silence(&mut survey, "a", FROZEN, false);
        assert_eq!(found(&survey), ["rpc-failed a@h"], "{views}");
    }
    let mut survey = cluster("a:- b:bc:b c:bc:b");
    survey.nodes[0].facts.as_mut().unwrap().applications.clear();
    survey.services.remove(&name('a'));
    assert_eq!(found(&survey), [""; 0], "ExESDB 0.11 ignores names");
    let services = survey.services.get_mut(&name('b')).unwrap();
    services.gateway.as_mut().unwrap().as_mut().unwrap().version = Some("0.0.17".to_owned());
    assert_eq!(found(&survey)[0], "guest-sorts-first a@h");
}

#[test]
fn a_partition_is_one_finding_that_tells_the_quorum_of_this_side() {
    for (views, silent, subject, quorum) in [
        (
            "a:abc:b b:abc:b c:abc:b",
            "a",
            "a@h",
            "a quorum on the side of b@h, where 2 of",
        ),
        (
            "a:abc:a b:abc:a c:abc:a",
            "bc",
            "b@h, c@h",
            "no quorum on the side of a@h, where 1 of",
        ),
    ] {
        let mut survey = cluster(views);
        silence(&mut survey, silent, CUT_OFF, false);
        for hearing in ["no longer heard", "not connected"] {
            assert_eq!(found(&survey), [format!("partitioned {subject}")]);
            let seen = &crate::findings(&survey)[0].seen;
            assert!(seen.contains(quorum) && seen.contains(hearing), "{seen}");
            for facts in survey.nodes.iter_mut().flat_map(|node| &mut node.facts) {
                facts.nodes.retain(|node| !silent.contains(node.name()));
            }
        }
    }
}

#[test]
fn a_quorum_that_depends_on_a_missing_answer_is_unknown() {
    let mut survey = cluster("a:abc:b b:abc:b c:abc:b");
    silence(&mut survey, "a", CUT_OFF, false);
    survey.nodes[2].stores = None;
    let seen = &crate::findings(&survey)[0].seen;
    assert!(seen.contains("may have a quorum"), "{seen}");
}

#[test]
fn a_member_that_runs_another_store_is_not_told_to_start_it() {
    let found = crate::findings(&cluster("a:abcd:a b:abcd:a c:cd: d:cd:"));
    let no_quorum = found.iter().find(|it| it.code == Code::NoQuorum).unwrap();
    let mut names = no_quorum.evidence.iter().map(|(name, _)| name);
    assert!(names.all(|name| name == "in another store"), "{no_quorum}");
}

#[test]
fn the_store_of_an_unsupported_version_is_not_examined() {
    let mut survey = cluster("a:ab:a b:ab:a c:c:c");
    let services = survey.services.get_mut(&name('b')).unwrap();
    services.swarm = Ok(Some(Swarm {
        state: Some("tracking".to_owned()),
        waits_for: None,
    }));
    services.gateway = Ok(Some(Gateway {
        version: Some("0.0.17".to_owned()),
        ..Gateway::default()
    }));
    assert_eq!(found(&survey), ["exesdb-version-unsupported b@h"]);
    assert!(crate::findings(&survey)[0].seen.ends_with("ExESDB 0.0.17"));
}

#[test]
fn what_a_node_did_not_tell_is_not_missing() {
    let mut survey = cluster("a:a:a");
    let services = survey.services.get_mut(&name('a')).unwrap();
    services.swarm = Err(crate::survey::Unknown);
    services
        .gaps
        .0
        .insert(crate::survey::Topic::Mnesia, crate::survey::Cause::NoAnswer);
    assert_eq!(
        found(&survey),
        ["node-unexamined a@h", "store-unexamined a@h"]
    );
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
    let mut survey = cluster("a:ab:a b:ab:a c:c:c");
    survey.nodes[2].facts.as_mut().unwrap().uptime = Some(STARTING / 2);
    survey.services.get_mut(&name('c')).unwrap().streams = [("s".to_owned(), 1)].into();
    assert_eq!(found(&survey), ["split-brain c@h"]);
}

#[test]
fn a_question_without_an_answer_is_a_finding() {
    let mut survey = cluster("a:abc:a b:abc:a c:abc:a");
    survey.nodes[2].stores = None;
    survey.services.get_mut(&name('a')).unwrap().gateway = Err(crate::survey::Unknown);
    assert_eq!(found(&survey), ["store-unexamined a@h, c@h"]);
}

/// Returns each step of the rescue with the nodes of its commands.
fn steps(finding: &Finding) -> String {
    let commands = finding.evidence.iter();
    let commands = commands.filter(|(_, text)| text.starts_with("beamlink "));
    let shown = |(step, command): &(String, String)| {
        let nodes = command.split(['-', ' ']).find(|word| word.contains("@h"));
        format!("{step} {}", &nodes.unwrap()[..1])
    };
    Vec::from_iter(commands.map(shown)).join(", ")
}

#[test]
fn one_plan_saves_every_replica_before_it_deletes_any() {
    for (views, expected) in [
        (
            "a:ab:a b:ab:a c:c:c",
            "export a, export b, export c, delete c, join c, wait c, \
             import a, import a, compare a, archive a",
        ),
        // Two separate plans for b and c once ended with an empty store.
        (
            "a:a:a b:abc: c:ac:",
            "export a, export b, export c, delete b, delete c, join b, join c, wait b, wait c, \
             import a, import a, compare a, archive a",
        ),
    ] {
        let found = crate::findings(&cluster(views));
        assert_eq!(Vec::from_iter(found.iter().map(steps)), [expected]);
        // `validate` fails for any finding, also one that has nothing to do with the rescue.
        assert!(!found[0].to_string().contains("validate"), "{}", found[0]);
    }
}

/// Returns the steps of each finding, if earlier plans have left notes and suspensions on nodes.
fn next_plans(views: &str, noted: &str, suspended: &str) -> Vec<String> {
    let mut survey = cluster(views);
    for (node, services) in &mut survey.services {
        let gateway = services.gateway.as_mut().unwrap().as_mut().unwrap();
        let stores = |nodes: &str| Vec::from_iter(nodes.matches(node.name()).map(|_| "s".into()));
        (gateway.in_rescue, gateway.suspended) = (stores(noted), stores(suspended));
        services.streams = [("s".to_owned(), gateway.suspended.len() as u64)].into();
    }
    crate::findings(&survey).iter().map(steps).collect()
}

#[test]
fn the_next_plan_continues_a_rescue() {
    let deletes_b =
        "export a, export b, delete b, join b, wait b, import a, import a, compare a, archive a";
    // Only b has events, and was made a leader for its export.
    assert_eq!(next_plans("a:a:a b:b:b", "ab", "b"), [deletes_b]);
    // The replica on c is deleted, and b may hold the lock that it needs to start.
    assert_eq!(next_plans("a:a:a b:abc: c:-", "abc", ""), [deletes_b]);
    let whole = "a:ab:a b:ab:a";
    assert_eq!(
        next_plans(whole, "ab", "b"),
        ["export a, export b, resume b"]
    );
    assert_eq!(
        next_plans(whole, "b", ""),
        ["import a, compare a, archive a"]
    );
    assert_eq!(next_plans(whole, "", ""), [""; 0]);
    // The import waits for b, because a could still join the empty store that b starts with.
    assert_eq!(next_plans("a:a:a b:-", "ab", ""), ["command b"]);
}

/// The user has exported two sides, and then kept them apart because they are two clusters.
#[test]
fn the_last_import_warns_of_the_files_of_another_cluster() {
    let mut survey = cluster("a:a:a");
    let services = survey.services.get_mut(&name('a')).unwrap();
    let gateway = services.gateway.as_mut().unwrap().as_mut().unwrap();
    gateway.in_rescue = vec!["s".to_owned()];
    let remedy = &crate::findings(&survey)[0].remedy;
    assert!(
        crate::without_precaution(remedy).starts_with("if a node of another cluster"),
        "{remedy}"
    );
}

#[test]
fn a_member_that_will_join_anew_is_still_starting() {
    for (views, expected) in [
        ("a:ab:a b:ab:a", &["store-starting a@h"][..]),
        ("a:a:a", &[]),
    ] {
        let mut survey = cluster(views);
        let services = survey.services.get_mut(&name('a')).unwrap();
        services.gateway.as_mut().unwrap().as_mut().unwrap().joining = vec!["s".to_owned()];
        assert_eq!(found(&survey), expected, "{views}");
    }
}

#[test]
fn a_stuck_tracker_comes_before_the_split_that_it_causes() {
    let mut survey = cluster("a:ab:a b:ab:a c:c:c");
    survey.services.get_mut(&name('c')).unwrap().swarm = Ok(Some(Swarm {
        state: Some("syncing".to_owned()),
        waits_for: None,
    }));
    assert_eq!(found(&survey), ["swarm-stuck c@h", "split-brain c@h"]);
    let [cause, split] = &crate::findings(&survey)[..] else {
        panic!()
    };
    // An ordinary export would miss the events of the node that joins the others.
    assert!(cause.remedy.contains("export commands of split-brain"));
    assert!(split.seen.contains("swarm-stuck"));
}

#[test]
fn no_replica_is_deleted_while_the_other_side_has_no_quorum() {
    let findings = crate::findings(&cluster("a:ac:a b:abc:a c:-"));
    assert!(findings.iter().any(|it| it.code == Code::MembersDiffer));
    let mut evidence = findings.iter().flat_map(|it| &it.evidence);
    assert!(evidence.all(|(step, _)| step != "delete"), "{findings:?}");
}

#[test]
fn the_deletion_of_a_replica_without_a_leader_has_no_placeholder_left() {
    let text = crate::findings(&cluster("a:ab:a b:ab:a c:abc:"))[0].to_string();
    assert!(text.contains("has_quorum") && text.contains(":ra.remove_member"));
    assert!(!text.contains("%>"), "{text}");
}

/// Gives each node the defect of the `ClusterMonitor`, and returns the remedy for `code`.
pub(in crate::findings) fn remedy_with_defect(mut survey: Survey, code: Code) -> String {
    for services in survey.services.values_mut() {
        if let Ok(Some(gateway)) = &mut services.gateway {
            gateway.defect = Some(crate::cluster::exesdb::Defect::Unprotected);
        }
    }
    let mut found = crate::findings(&survey).into_iter();
    found.find(|finding| finding.code == code).unwrap().remedy
}

/// Lets the node c list no other node, and no other node list c.
fn disconnect_c(survey: &mut Survey) {
    for node in &mut survey.nodes {
        let is_apart = node.node == name('c');
        let listed = &mut node.facts.as_mut().unwrap().nodes;
        listed.retain(|other| !is_apart && *other != name('c'));
    }
}

/// Setting the fix's variable restarts the nodes, and the hint once did not say what that costs.
#[test]
fn no_node_is_restarted_beside_a_split_or_without_a_quorum() {
    for views in [
        "a:ab:a b:ab:a c:c:c",
        "a:ab:a b:ab:a c:abc:",
        "a:abcd:a b:abcd:a",
    ] {
        let remedy = remedy_with_defect(cluster(views), Code::ClusterMonitorCrashes);
        let (_, advice) = remedy
            .split_once("deletes its replica when it stops")
            .expect(views);
        assert!(advice.starts_with(", so restart no node"), "{advice}");
        assert!(!advice.contains('`'), "{advice}");
    }
}

/// After one member had crashed, the restart of a second one cost the quorum.
#[test]
fn no_working_member_is_restarted_while_another_is_missing() {
    let whole = || cluster("a:abc:a b:abc:a c:abc:a");
    let mut partitioned = whole();
    disconnect_c(&mut partitioned);
    for survey in [
        whole(),
        cluster("a:abc:a b:abc:a"),
        cluster("a:abc:a b:abc:a c:-"),
        partitioned,
    ] {
        let remedy = remedy_with_defect(survey, Code::ClusterMonitorCrashes);
        let (before, _) = remedy.split_once("Only then restart").expect(&remedy);
        assert!(before.contains("--replicas 3 "), "{remedy}");
    }
}

/// Writers that left nodes with the defect once erased both sides before the exports.
#[test]
fn a_rescue_first_fixes_one_node_of_each_part() {
    let targets = |remedy: &str| {
        let (fix, _) = remedy
            .split_once("stop the writes, but no node")
            .expect(remedy);
        let commands = fix.split("`beamlink rpc ").skip(1);
        String::from_iter(commands.map(|command| &command[..1]))
    };
    let mut survey = cluster("a:ab:a b:ab:a c:c:c");
    assert_eq!(targets(&crate::findings(&survey)[0].remedy), "");
    assert_eq!(
        targets(&remedy_with_defect(
            cluster("a:ab:a b:ab:a c:c:c"),
            Code::SplitBrain
        )),
        "a"
    );
    disconnect_c(&mut survey);
    assert_eq!(targets(&remedy_with_defect(survey, Code::SplitBrain)), "ac");

    let mut survey = cluster("a:abd:a b:abd:a c:c:c d:abd:a");
    silence(&mut survey, "d", CUT_OFF, true);
    let found = findings(&survey.nodes, &survey.services);
    assert_eq!(targets(&found[0].remedy), "a", "d may lack the fix");
}

/// Returns `cluster(views)` with each node's own answer about its store. Only the nodes `loaded`
/// have loaded ExESDB, and the nodes `single` would not join another store.
fn with_replicas(views: &str, loaded: &str, single: &str) -> Survey {
    let mut survey = cluster(views);
    for node in &mut survey.nodes {
        let services = survey.services.get_mut(&node.node).unwrap();
        let has_exesdb = loaded.contains(node.node.name());
        services.replicas.has_exesdb = has_exesdb;
        for store in node.replicas() {
            let members = BTreeSet::from_iter(store.members.iter().flatten().cloned());
            services.replicas.stores.push(LocalReplica {
                id: Atom::new(&store.id).unwrap(),
                server: Term::atom("nil"),
                streams: None,
                may_join: has_exesdb && members.len() == 1 && !single.contains(node.node.name()),
                members,
                leader: store.leader.clone(),
                is_starting: Some(false),
            });
        }
        // No node has started ExESDB as an application, because loading it is enough.
        node.facts.as_mut().unwrap().applications = vec!["khepri".to_owned()];
        services.gateway = Ok(None);
    }
    survey
}

/// Returns each state of the nodes a, b and c in which each has one of a few views of the store.
fn all_states() -> impl Iterator<Item = String> {
    let views = |own| {
        [
            format!("{own}:{own}"),
            "abc:a".into(),
            "abc:".into(),
            "abcde:a".into(),
            "-".into(),
        ]
    };
    let with_c = move |ab: String| views('c').map(|c| format!("{ab} c:{c}"));
    let with_b = move |a: String| views('b').map(|b| format!("a:{a} b:{b}"));
    views('a').into_iter().flat_map(with_b).flat_map(with_c)
}

/// The rescue once exported "0 events" of another application's store, and deleted a replica.
#[test]
fn a_foreign_store_has_the_same_findings_without_the_repairs_of_exesdb() {
    let mut codes = BTreeSet::new();
    for (views, is_starting) in
        all_states().flat_map(|views| [(views.clone(), false), (views, true)])
    {
        let [foreign, own] = ["", "abc"].map(|loaded| {
            let mut survey = with_replicas(&views, loaded, "abc");
            for replica in &mut survey.services.get_mut(&name('c')).unwrap().replicas.stores {
                replica.is_starting = Some(is_starting);
            }
            crate::findings(&survey)
        });
        let verdict = |finding: &Finding| (finding.code, finding.severity, finding.subject.clone());
        assert!(
            foreign.iter().map(verdict).eq(own.iter().map(verdict)),
            "{views}"
        );
        for (finding, own) in foreign.into_iter().zip(own) {
            assert!(finding.code != Code::NoLeader || finding.means == own.means);
            let text = finding.to_string();
            assert!(finding.remedy.contains("use the tools"), "{text}");
            for claim in [
                "`",
                ": beamlink ",
                "delete",
                "append",
                "event",
                "loses",
                "single",
            ] {
                assert!(!text.contains(claim), "{claim}: {text}");
            }
            codes.insert(finding.code.name());
        }
    }
    let expected = "member-down members-differ no-leader no-quorum split-brain store-starting \
                    store-stopped";
    assert_eq!(Vec::from_iter(codes).join(" "), expected);
}

#[test]
fn a_store_is_foreign_only_if_no_node_that_runs_it_has_loaded_exesdb() {
    for (loaded, has_rescue) in [("", false), ("d", false), ("a", true), ("c", true)] {
        let survey = with_replicas("a:ab:a b:ab:a c:c:c d:-", loaded, "");
        let found = findings(&survey.nodes, &survey.services);
        assert_eq!(found.iter().any(merges), has_rescue, "{loaded}");
    }
}

/// After the rescue, such a store split again at the next restart.
#[test]
fn a_split_names_the_nodes_that_are_single_and_keeps_its_commands() {
    let split = |single| {
        let survey = with_replicas("a:a:a b:b:b c:c:c", "abc", single);
        findings(&survey.nodes, &survey.services).remove(0)
    };
    let (with, without) = (split("ac"), split(""));
    assert!(with.seen.contains("`single` on a@h, c@h,"), "{with}");
    let added = with.remedy.strip_prefix(&without.remedy).unwrap();
    assert!(added.contains("Only after this rescue, set EX_ESDB_DB_TYPE=cluster"));
    assert_eq!(with.evidence, without.evidence);
    assert!(!without.to_string().contains("single"), "{without}");
}

#[test]
fn a_stalled_member_is_a_fault_and_an_unknown_log_is_not_healthy() {
    use crate::cluster::exesdb::store::logs::{Log, LogWatch, STALLED};

    let log = "#{id => s, server => 1, last_index => 12, last_written_index => 10}";
    let log: Log = crate::term::from_term(&Term::parse_erlang(log).unwrap()).unwrap();
    let (mut watch, now) = (LogWatch::default(), tokio::time::Instant::now());
    let mut survey = cluster("a:abc:a b:abc:a c:abc:a");
    for (time, expected) in [(now, &[][..]), (now + STALLED, &["member-stalled b@h"])] {
        watch.note(vec![log.clone()], time, time);
        survey.services.get_mut(&name('b')).unwrap().logs = Ok(watch.clone());
        assert_eq!(found(&survey), expected);
    }
    survey.services.get_mut(&name('b')).unwrap().logs = Err(Unknown);
    assert_eq!(found(&survey), ["store-unexamined b@h"]);
}

#[test]
fn a_worker_hangs_only_if_the_store_has_a_leader() {
    use crate::cluster::exesdb::store::workers::{HANGING, Wait, WorkerWatch};

    let wait = Term::parse_erlang("#{id => s, process => 1, reductions => 7}").unwrap();
    let wait: Wait = crate::term::from_term(&wait).unwrap();
    let (mut watch, now) = (WorkerWatch::default(), tokio::time::Instant::now());
    for time in [now, now + HANGING] {
        watch.note(vec![wait.clone()], time, time);
    }
    for (views, workers, expected) in [
        ("a:ab:a b:ab:a", Ok(watch.clone()), "worker-hangs b@h"),
        ("a:ab: b:ab:", Ok(watch.clone()), "no-leader a@h, b@h"),
        ("b:abc:b", Ok(watch), "no-quorum a@h, c@h"),
        ("a:ab:a b:ab:a", Err(Unknown), "store-unexamined b@h"),
    ] {
        let mut survey = cluster(views);
        survey.services.get_mut(&name('b')).unwrap().workers = workers;
        assert_eq!(found(&survey), [expected], "{views}");
    }
}

#[test]
fn a_loss_that_a_guest_reports_gives_the_restore_of_its_backup() {
    let remedy = |views, guest: &str, had_one_member| {
        let mut survey = cluster(views);
        let loss = Loss {
            store: "s".to_owned(),
            directory: Some("/my backup".to_owned()),
            missing_events: 2,
            had_one_member,
        };
        survey.losses.insert(guest.parse().unwrap(), vec![loss]);
        survey.nodes.push(Examined {
            node: "zz_maint_ours@there".parse().unwrap(),
            facts: Some(Facts {
                machine: Some("beamlink".to_owned()),
                ..Facts::default()
            }),
            stores: None,
            ..survey.nodes[0].clone()
        });
        // Only the node `a` has a connection to the guest, and it is hidden.
        for node in survey
            .nodes
            .iter_mut()
            .filter(|node| node.node == name('a'))
        {
            let connection = (
                "zz_maint_ours@there".parse().unwrap(),
                [192, 0, 2, 1].into(),
            );
            node.facts.as_mut().unwrap().connections.push(connection);
        }
        let mut found = of_survey(&survey).into_iter();
        let erased = found.find(|finding| finding.code == Code::StoreErased);
        let fault = erased.filter(|finding| finding.severity == crate::Severity::Fault);
        fault.map(|finding| finding.remedy)
    };
    let run = "On there or its Docker host, as root or the owner of the backup, run \
        `beamlink events restore '/my backup' \
        --store s --node";
    let of_two = remedy("a:ab:b b:ab:b", "zz_maint_ours@there", false).unwrap();
    assert!(of_two.contains(&format!("{run} b@h`")), "{of_two}");
    let of_one = remedy("a:a:a", "zz_maint_ours@there", true).unwrap();
    assert!(of_one.contains(&format!("{run} a@h --alone`")), "{of_one}");
    assert_eq!(remedy("a:a:a", "zz_maint_stranger@there", true), None);
    // The guest is not connected to these nodes, so its backup may be that of another cluster.
    for views in ["b:b:b", "a:a:a b:b:b"] {
        let advice = remedy(views, "zz_maint_ours@there", false).unwrap();
        let expected = "run the doctor again when the guest is connected. If its cluster no \
            longer exists, stop the guest, and keep its backup";
        assert_eq!(advice, expected);
    }
}

#[test]
fn a_store_is_erased_if_its_leader_and_all_others_that_answer_lack_the_events() {
    // Each character stands for a node: `+` has one of the events, `-` has none, `?` did not say.
    for (views, answers, expected) in [
        ("a:ab:a b:ab:a", "++", &[][..]),
        ("a:ab:a b:ab:a", "-+", &[]),
        ("a:ab:a b:ab:a", "?+", &[]),
        ("a:ab:a b:ab:a", "--", &["store-erased a@h, b@h"]),
        ("a:a:a", "-", &["store-erased a@h"]),
        ("a:ab:a b:ab:a", "?-", &["store-unexamined a@h"]),
        ("a:ab: b:ab:", "--", &["no-leader a@h, b@h"]),
        ("a:a:a b:b:b", "-+", &["split-brain b@h"]),
    ] {
        let mut survey = cluster(views);
        for (own, answer) in survey.services.values_mut().zip(answers.chars()) {
            let has_one = (answer != '?').then_some(answer == '+').ok_or(Unknown);
            own.first_events.insert("s".to_owned(), has_one);
        }
        assert_eq!(found(&survey), expected, "{views}: {answers}");
    }
}
