use super::*;
use crate::cluster::exesdb::LocalReplica;
use crate::cluster::{Refusal, RefusalKind};
use crate::code::Code;
use crate::code::Section;
use crate::finding::Subject;
use crate::remedy::{Role, connects, restarts};
use crate::survey::{
    Facts, Gateway, KnownStore, Matrix, Obstacle, Reach, Refused, Stage, Store, Stores, Survey,
};
use crate::term::{Atom, Term};

fn remedy(code: Code, applications: &[&str]) -> String {
    let node = |application: &&str| Examined {
        node: format!("{application}@h").parse().unwrap(),
        reach: Reach::default(),
        facts: Some(Facts {
            applications: vec![(*application).to_owned()],
            ..Facts::default()
        }),
        stores: None,
        others: Vec::new(),
    };
    let mut found = [Finding::new(code, Subject::Host("h".to_owned()), "seen")];
    add_precautions(
        &mut found,
        &applications.iter().map(node).collect::<Vec<_>>(),
        &BTreeMap::new(),
        Context::default(),
    );
    found[0].remedy.clone()
}

#[test]
fn no_remedy_restarts_a_node_of_exesdb() {
    let of_others = [Code::MnesiaSplit, Code::ReckonSecretDiffers];
    for code in Code::ALL.iter().filter(|code| !of_others.contains(code)) {
        let harmless = ["restart is not", "restart no ", "restart EPMD"];
        let remedy = harmless
            .iter()
            .fold(code.remedy().to_owned(), |it, words| it.replace(words, ""));
        assert!(!remedy.contains("restart"), "{code}: {remedy}");
    }
}

#[test]
fn a_setting_for_the_next_start_comes_with_precautions_beside_exesdb() {
    for code in Code::ALL {
        assert_eq!(remedy(*code, &["phoenix"]), code.remedy());
        if code.remedy().contains("next start") {
            let remedy = remedy(*code, &["ex_esdb", "ex_esdb_gater"]);
            assert!(
                remedy.contains("docs/guides/operate-exesdb.md"),
                "{code}: {remedy}"
            );
        }
    }
}

const DELETES: &str = "An ExESDB node deletes its replica when it stops";

/// If a new code appears in this list, decide whether its remedy needs the restart of a running
/// ExESDB node. If it does, declare that by `restarts` instead.
#[test]
fn only_these_remedies_need_no_restart_of_exesdb() {
    let is_bare = |code: &&Code| !remedy(**code, &["ex_esdb"]).contains(DELETES);
    let bare = Vec::from_iter(Code::ALL.iter().filter(is_bare).map(|code| code.name()));
    let expected = "cookie-file-mode host-unresolved host-silent via-failed epmd-silent \
        node-unknown \
        node-frozen certificate-not-yet-valid certificate-expired certificate-other-host \
        certificate-without-san certificate-usage not-allowed not-erlang handshake-failed \
        rpc-failed node-unexamined dns-unanswered guest-behind-dns-name own-echo-lost \
        crashing-heartbeats kubernetes-forbidden kubernetes-unanswered kubernetes-not-ready \
        gossip-clock-differs reckon-clock-differs gossip-out-of-reach partitioned \
        overlapping-partition missing-edge connection-lost mnesia-split mnesia-stopped \
        swarm-silent swarm-stuck split-brain disk-full no-quorum store-erased stream-gap \
        member-down member-stalled worker-hangs store-stopped members-differ no-leader \
        exesdb-version-unsupported store-unexamined store-starting certificate-unverifiable \
        certificate-expires-soon strategy-unexamined too-many-nodes guest-sorts-first \
        guest-counted join-hears-nobody other-cluster not-gossip cannot-listen clock-wrong \
        secret-file-mode";
    assert_eq!(bare.join(" "), expected);
}

/// The replica on `a@h`.
#[derive(Debug, Clone, Copy, PartialEq)]
enum State {
    Lone,
    /// It is alone, and has not counted its streams.
    Uncounted,
    /// The node has no peer, and has not said which stores it runs.
    Withheld,
    /// It is alone, and its version cannot be exported.
    Unsupported,
    Empty,
    Single,
    /// It has just started beside its peers, and has not counted its streams.
    Restarting,
    OneOfTwo,
    NoExEsdb,
}

const AT_RISK: [State; 4] = [
    State::Lone,
    State::Uncounted,
    State::Withheld,
    State::Unsupported,
];
const SAFE: [State; 5] = [
    State::Empty,
    State::Single,
    State::Restarting,
    State::OneOfTwo,
    State::NoExEsdb,
];

fn name(text: &str) -> NodeName {
    text.parse().unwrap()
}

/// Adds a node that gossips, and whose replica is in `state`.
fn add_node(survey: &mut Survey, node: &str, state: State) {
    let peers = matches!(state, State::Restarting | State::OneOfTwo).then(|| name("b@h"));
    let mut members = vec![name(node)];
    members.extend(peers.clone().filter(|_| state == State::OneOfTwo));
    let has_store = !matches!(state, State::Withheld | State::NoExEsdb);
    let streams = match state {
        State::Uncounted | State::Restarting => None,
        _ => Some(u64::from(state != State::Empty)),
    };
    let applications = match state {
        State::NoExEsdb => &["khepri"][..],
        _ => &["khepri", "ex_esdb"],
    };
    let store = Store {
        id: "s".to_owned(),
        members: Some(members.clone()),
        leader: Some(name(node)),
    };
    survey.nodes.push(Examined {
        node: name(node),
        reach: Reach::default(),
        facts: Some(Facts {
            nodes: Vec::from_iter(peers),
            machine: Some("BEAM".to_owned()),
            gossips: Some(true),
            applications: Vec::from_iter(applications.iter().map(ToString::to_string)),
            ..Facts::default()
        }),
        stores: has_store.then(|| Stores {
            stores: vec![store],
            swarm: None,
        }),
        others: Vec::new(),
    });
    let services = survey.services.entry(name(node)).or_default();
    if has_store {
        services.replicas.has_exesdb = true;
        services
            .streams
            .extend(streams.map(|count| ("s".to_owned(), count)));
        services.replicas.stores.push(LocalReplica {
            id: Atom::new("s").unwrap(),
            server: Term::atom("nil"),
            streams,
            may_join: members.len() == 1 && state != State::Single,
            members: members.into_iter().collect(),
            leader: Some(name(node)),
            is_starting: Some(state == State::Restarting),
        });
        services.gateway = Ok(Some(Gateway {
            version: (state == State::Unsupported).then(|| "0.0.17".to_owned()),
            workers: vec!["s".to_owned()],
            ..Gateway::default()
        }));
    }
}

fn survey(state: State) -> Survey {
    let mut survey = Survey::default();
    add_node(&mut survey, "a@h", state);
    survey
}

fn finish(found: &mut [Finding], survey: &Survey) {
    add_precautions(found, &survey.nodes, &survey.services, Context::default());
}

/// Removes the precaution from all remedies, and returns its text.
fn take_precaution(found: &mut [Finding]) -> Option<String> {
    let mut taken = Vec::new();
    for finding in found {
        finding.revise(|remedy| taken = std::mem::take(&mut remedy.precaution));
    }
    (!taken.is_empty()).then(|| format!("first {}", Steps::sentences(taken)))
}

/// Returns a finished report with these codes.
fn report(state: State, codes: &[Code]) -> Vec<Finding> {
    let finding = |code: &Code| Finding::new(*code, Subject::Node(name("a@h")), "seen");
    let (survey, mut found) = (survey(state), Vec::from_iter(codes.iter().map(finding)));
    finish(&mut found, &survey);
    found
}

/// Returns whether `text` has all `parts`, in their order.
fn has_in_order(text: &str, parts: &[&str]) -> bool {
    let after = |rest, part| Some(str::split_once(rest, part)?.1);
    parts.iter().copied().try_fold(text, after).is_some()
}

/// The doctor once told the owner of a lone node to start another, which erased the store.
#[test]
fn each_remedy_begins_with_saving_a_lone_replica() {
    let steps = [
        "the only member",
        "top the writes, but no node or application that contains ExESDB",
        "events export saved-",
        "--node a@h --replica",
        "follow the other advice",
        "beamlink validate a@h",
        "events import saved-",
        "--keep-both",
    ];
    for (code, state) in Code::ALL
        .iter()
        .flat_map(|code| AT_RISK.map(|state| (*code, state)))
    {
        let usual = Finding::new(code, Subject::Node(name("a@h")), "seen").remedy;
        // The precaution comes first also if the first finding only waits.
        let mut found = report(state, &[code, Code::EpmdDown]);
        let remedy = &found[0].remedy;
        assert!(remedy.starts_with("first save the events"), "{remedy}");
        assert!(remedy.contains(&usual), "{remedy}");
        let steps = match state {
            State::Unsupported => &["the only member", "cannot export"][..],
            _ => &steps,
        };
        assert!(has_in_order(remedy, steps), "{state:?}: {remedy}");
        assert!(take_precaution(&mut found).is_some());
        let own = &found[0].remedy;
        assert!(own.starts_with(&usual), "the text says it once: {own}");
    }
}

const PARAGRAPH: &str = "first save the events of each ExESDB node that runs alone, also one that \
    is not shown here. It deletes them when it stops or meets another node. Run the doctor \
    on its host (docs/BACKUP.md). If it is down, copy its data directory before you start it. \
    A node loses appends while it boots, so start one only by the steps in \
    docs/guides/operate-exesdb.md. ";

/// Beside a new and empty node, the doctor once advised what erased the one that it could not see.
#[test]
fn each_report_with_a_fault_first_warns_of_lone_nodes_that_were_not_examined() {
    for state in AT_RISK.into_iter().chain(SAFE) {
        for (code, other) in Code::ALL.iter().flat_map(|code| {
            [*code, Code::EpmdDown, Code::NoLeader, Code::TlsOld].map(|other| (*code, other))
        }) {
            let bare = report(State::NoExEsdb, &[code, other]);
            let is_needed = state != State::NoExEsdb
                && bare.iter().any(|found| found.severity == Severity::Fault)
                && !bare.iter().all(is_passive);
            let mut found = report(state, &[code, other]);
            for Finding { remedy, .. } in &found {
                assert_eq!(
                    remedy.find(PARAGRAPH),
                    is_needed.then_some(0),
                    "{state:?}: {remedy}"
                );
            }
            let precaution = take_precaution(&mut found).unwrap_or_default();
            assert!(precaution.matches("meets another node").count() <= 1);
            assert!(found[0].remedy.starts_with(&bare[0].remedy), "{}", found[0]);
        }
    }
}

#[test]
fn each_replica_but_a_lone_one_is_exported() {
    for (states, expected) in [
        ([State::Empty, State::Empty], [true, true]),
        ([State::Restarting, State::OneOfTwo], [true, true]),
        ([State::Lone, State::OneOfTwo], [false, true]),
    ] {
        let mut survey = survey(states[0]);
        add_node(&mut survey, "c@h", states[1]);
        // Leave the stores unexamined, as `--only nodes` does. Otherwise they count as split.
        survey.nodes.iter_mut().for_each(|node| node.stores = None);
        let subject = Subject::Node(name("d@h"));
        let mut found = [Finding::new(Code::CookieMismatch, subject, "seen")];
        finish(&mut found, &survey);
        let is_exported = |node| {
            found[0]
                .remedy
                .contains(&format!("export saved/s/{node}.events"))
        };
        assert_eq!(["a@h", "c@h"].map(is_exported), expected, "{}", found[0]);
    }
}

#[test]
fn the_steps_for_a_lone_node_replace_the_warning_about_restarts() {
    let mut survey = survey(State::Empty);
    add_node(&mut survey, "c@h", State::Lone);
    let subject = Subject::Node(name("a@h"));
    let mut found = [Finding::new(Code::ClusterMonitorCrashes, subject, "seen")];
    finish(&mut found, &survey);
    assert!(
        take_precaution(&mut found)
            .unwrap()
            .contains("export saved-s-c@h.events")
    );
    assert_eq!(found[0].remedy, Code::ClusterMonitorCrashes.remedy());
}

#[test]
fn the_last_of_several_members_gets_the_ordinary_steps_and_a_lone_node_a_comparison() {
    for (members, is_lone) in [(&["a@h"][..], true), (&["a@h", "b@h"], false)] {
        let mut survey = survey(State::Lone);
        let facts = survey.nodes[0].facts.as_mut().unwrap();
        facts.nodes.push(name("g@h"));
        let guest = survey.services.entry(name("g@h")).or_default();
        guest.known_stores = vec![KnownStore {
            store: "s".to_owned(),
            directory: Some("/backup".to_owned()),
            members: members.iter().map(|node| name(node)).collect(),
        }];
        let mut found = [Finding::new(
            Code::NodeUnknown,
            Subject::Node(name("b@h")),
            "",
        )];
        finish(&mut found, &survey);
        let remedy = &found[0].remedy;
        assert_eq!(remedy.contains("export saved-s-a@h"), is_lone, "{remedy}");
        assert_eq!(remedy.contains("/backup saved/s/*"), !is_lone, "{remedy}");
        assert!(remedy.contains("events compare /backup "), "{remedy}");
        assert_eq!(remedy.contains("before any repair"), !is_lone, "{remedy}");
        let mut found = [Finding::new(
            Code::HostUnresolved,
            Subject::Host("x".into()),
            "",
        )];
        finish(&mut found, &survey);
        assert!(
            found[0].remedy.contains("export saved-s-a@h"),
            "{}",
            found[0]
        );
        // A repair of the network can erase the store, also if another remedy has ordinary steps.
        for (code, other) in [
            (Code::HostUnresolved, Code::NodeUnknown),
            (Code::HostUnresolved, Code::ClusterMonitorCrashes),
            (Code::HostSilent, Code::MemberDown),
            (Code::PortFiltered, Code::MemberDown),
        ] {
            let mut found = [
                Finding::new(code, Subject::Host("x".into()), ""),
                Finding::new(other, Subject::Node(name("a@h")), ""),
            ];
            finish(&mut found, &survey);
            let remedy = &found[0].remedy;
            assert!(remedy.contains("export saved-s-a@h"), "{remedy}");
        }
    }
}

/// The steps for a lone node save only its own events.
#[test]
fn beside_a_lone_node_a_member_gets_the_warning_unless_its_replica_is_empty() {
    for (state, is_counted, is_needed) in [
        (State::OneOfTwo, true, true),
        (State::OneOfTwo, false, true),
        (State::Single, false, true),
        (State::Withheld, false, true),
        (State::Empty, true, false),
        (State::Restarting, false, false),
    ] {
        let mut survey = survey(State::Lone);
        add_node(&mut survey, "c@h", state);
        survey.nodes[1].facts.as_mut().unwrap().nodes = vec![name("b@h")];
        let streams = &mut survey.services.get_mut(&name("c@h")).unwrap().streams;
        streams.retain(|_, _| is_counted);
        // Leave the stores unexamined, as `--only nodes` does. Otherwise they count as split.
        survey.nodes.iter_mut().for_each(|node| node.stores = None);
        let subject = Subject::Node(name("c@h"));
        let mut found = [Finding::new(Code::CookieMismatch, subject, "seen")];
        finish(&mut found, &survey);
        let has_it = found[0].remedy.contains(DELETES);
        assert_eq!(has_it, is_needed, "{state:?}: {}", found[0]);
    }
}

/// Writers that left a lone node with the defect once erased its store before the export.
#[test]
fn a_lone_node_is_fixed_before_the_writes_stop_unless_it_is_known_to_have_the_fix() {
    let known = |has_defect: bool| {
        Ok(Some(Gateway {
            defect: has_defect.then_some(crate::cluster::exesdb::Defect::Protected),
            ..Gateway::default()
        }))
    };
    for (gateway, needs_fix) in [(known(true), true), (Ok(None), true), (known(false), false)] {
        let mut survey = survey(State::Lone);
        survey.services.get_mut(&name("a@h")).unwrap().gateway = gateway;
        let precaution = take_precaution(&mut crate::findings(&survey)).unwrap();
        let steps = [
            "`beamlink rpc a@h --all",
            "Then stop the writes",
            "events export",
        ];
        assert_eq!(has_in_order(&precaution, &steps), needs_fix, "{precaution}");
        assert_eq!(precaution.contains(". Stop the writes"), !needs_fix);
    }
}

#[test]
fn only_advice_to_wait_or_to_look_needs_no_precaution() {
    let is_bare = |code: &&Code| take_precaution(&mut report(State::Lone, &[**code])).is_none();
    let bare = Vec::from_iter(Code::ALL.iter().filter(is_bare).map(|code| code.name()));
    let expected = "node-unexamined connection-lost store-erased stream-gap \
        worker-hangs no-leader \
        exesdb-version-unsupported store-unexamined store-starting other-cluster";
    assert_eq!(bare.join(" "), expected);
    let finding = Finding::new(Code::StrategyListsNobody, Subject::Host("h".into()), "seen");
    let steps = passive("nothing, if it is the only node") + connects(". Otherwise add others");
    assert!(!is_passive(&finding.advise(steps)));
}

#[test]
fn other_stores_get_no_steps() {
    for state in SAFE {
        let expected = PARAGRAPH.strip_suffix(". ");
        let expected = expected.filter(|_| state != State::NoExEsdb);
        let precaution = take_precaution(&mut report(state, Code::ALL));
        assert_eq!(precaution.as_deref(), expected, "{state:?}");
    }
}

#[test]
fn without_any_answer_the_settings_or_a_name_show_exesdb() {
    for (node, expects_exesdb, could_not_look, is_needed) in [
        ("shop@h", true, true, true),
        ("ex_esdb@h", false, true, true),
        ("shop@h", false, true, false),
        ("ex_esdb@h", true, false, false),
    ] {
        let mut nodes = survey(State::NoExEsdb).nodes;
        (nodes[0].node, nodes[0].facts) = (name(node), None);
        let subject = Subject::Node(name(node));
        let mut found = [Finding::new(Code::SecretDiffers, subject, "seen").hint()];
        let context = Context {
            expects_exesdb,
            could_not_look,
            named_are_silent: true,
        };
        add_precautions(&mut found, &nodes, &BTreeMap::new(), context);
        assert_eq!(found[0].remedy.starts_with(PARAGRAPH), is_needed, "{node}");
    }
}

/// Given only a cookie, the doctor once advised to open the firewall before a lone store.
#[test]
fn one_sentence_is_about_exesdb_if_no_named_node_has_answered() {
    for (named, is_needed) in [(&["b@h"][..], true), (&["a@h", "b@h"], false), (&[], false)] {
        let mut survey = survey(State::NoExEsdb);
        add_node(&mut survey, "b@h", State::NoExEsdb);
        survey.nodes[1].facts = None;
        survey.nodes[1].reach.stopped = Some((Stage::Tcp, Obstacle::Tcp(None)));
        survey.named = Vec::from_iter(named.iter().map(|node| name(node)));
        let precaution = take_precaution(&mut crate::findings(&survey)).unwrap_or_default();
        assert_eq!(
            precaution.contains("if it runs ExESDB"),
            is_needed,
            "{named:?}"
        );
        assert_eq!(
            precaution.contains("operate-exesdb"),
            is_needed,
            "{named:?}"
        );
        assert!(!precaution.contains(". "), "{precaution}");
    }
}

#[test]
fn the_name_of_a_node_that_refuses_a_guest_shows_exesdb() {
    for kind in [RefusalKind::Cookie, RefusalKind::EpmdUnreachable] {
        for (node, is_needed) in [("ex_esdb@h", true), ("shop@h", false)] {
            let mut survey = Survey::default();
            survey.refused.push(Refused {
                node: name(node),
                refusal: Refusal {
                    kind,
                    address: None,
                    detail: String::new(),
                },
                ago: std::time::Duration::ZERO,
            });
            let first = &crate::findings(&survey)[0];
            assert_eq!(first.remedy.starts_with(PARAGRAPH), is_needed, "{first}");
        }
    }
}

#[test]
fn a_lone_node_is_told_to_save_then_to_name_both_and_then_to_start_another() {
    let found = crate::findings(&survey(State::Lone));
    assert_eq!(found[0].code, Code::NodeAlone);
    let steps = ["events export", "name both", "start another"];
    assert!(has_in_order(&found[0].remedy, &steps), "{}", found[0]);
}

#[test]
fn a_split_store_keeps_its_own_exports() {
    let mut survey = survey(State::Lone);
    add_node(&mut survey, "b@h", State::Lone);
    let mut found = crate::findings(&survey);
    let pointer = "Run the export commands of split-brain before you stop or connect any node";
    let precaution = take_precaution(&mut found).unwrap();
    assert_eq!(precaution.strip_prefix(PARAGRAPH), Some(pointer));
    assert!(!found[0].remedy.contains("export"), "{}", found[0]);

    let subject = Subject::Node(name("b@h"));
    found[0] = Finding::new(Code::SecretDiffers, subject, "seen");
    finish(&mut found, &survey);
    assert!(
        found[0]
            .remedy
            .ends_with("so restart no node until the split store is repaired")
    );

    // Without the section about stores, no finding has those commands.
    let mut found = crate::findings::of_sections(&survey, |section| section == Section::Whole);
    finish(&mut found, &survey);
    let exports = ["export saved-s-a@h.events", "export saved-s-b@h.events"];
    assert!(has_in_order(
        &take_precaution(&mut found).unwrap(),
        &exports
    ));
}

/// The text once dropped the warning against merging staging with production.
#[test]
fn folding_hides_no_precaution_and_no_condition() {
    let warnings = [
        "if this is another cluster",
        "first save the events",
        DELETES,
        "restart no node",
    ];
    let mut folded = 0;
    for state in [State::Lone, State::Empty, State::NoExEsdb] {
        let mut survey = survey(state);
        add_node(&mut survey, "staging@h", state);
        let matrix = Matrix::of(&survey.nodes);
        let finding = |code| Finding::new(code, Subject::Node(name("staging@h")), "seen");
        let silent =
            finding(Code::Partitioned).advise(connects("restart no node").role(Role::NoRestart));
        let effects = Code::ALL.iter().copied().map(finding).chain([silent]);
        for (cause, effect) in effects.flat_map(|effect| {
            let causes = Code::ALL.iter().filter(move |code| **code < effect.code);
            causes.map(move |code| (finding(*code), effect.clone()))
        }) {
            let mut found = [cause, effect.clone(), effect];
            crate::findings::doubt::add_separation(&survey, &mut found);
            finish(&mut found, &survey);
            let whole = found[1].remedy.clone();
            let precaution = take_precaution(&mut found).unwrap_or_default();
            let [shown] = &crate::brief(&found, &matrix)[..] else {
                continue;
            };
            folded += 1;
            let text = format!("{precaution} {shown}");
            for warning in warnings.iter().filter(|warning| whole.contains(**warning)) {
                assert_eq!(text.matches(warning).count(), 1, "{warning}: {text}");
            }
            let [condition, ..] = warnings;
            let needs_restart = whole.contains(condition) && state == State::Empty;
            assert!(!needs_restart || text.contains(DELETES), "{text}");
            assert!(!whole.contains(condition) || shown.remedy.starts_with(condition));
        }
    }
    assert!(folded > 100, "{folded}");
}

#[test]
fn advice_to_rename_a_member_has_the_precaution_for_restarts() {
    let survey = survey(State::OneOfTwo);
    let unknown = || Finding::new(Code::NodeUnknown, Subject::Node(name("a@alias")), "seen");
    let mut found = [
        unknown().advise(restarts("use the name a@h, or start that node as a@alias")),
        Finding::new(Code::DnsHostForm, Subject::Host("h".to_owned()), "seen"),
        unknown(),
    ];
    finish(&mut found, &survey);
    let has_it = found.map(|finding| finding.remedy.contains(DELETES));
    assert_eq!(has_it, [true, true, false]);
}
