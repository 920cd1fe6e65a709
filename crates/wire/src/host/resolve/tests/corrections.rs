//! Each situation for which the resolver was once corrected, with its right outcome. Add a row
//! before you change a rule. tests/visit/routes.rs has those that need real machines.

use super::*;
use crate::host::{Answer, is_clone};

/// The nodes of web1, what is typed there, further facts, and the outcome.
///
/// A node is its name, then `:PORT` if it uses no EPMD, or `/PORT` at an unusual EPMD. The outcome
/// is where the node is looked for, then `cookie` if a found one is used, and `only` if a node
/// with another host in its name is refused.
#[rustfmt::skip]
const TABLE: &[(&str, &str, &str, &str)] = &[
    // The written host decides the machine.
    ("app@web1", "app", "", "127.0.0.1/4369 cookie"),
    ("app@web1", "app@web2", "", "web2/4369"),
    ("app@web1.prod.test", "app@web1.staging.test", "", "web1.staging.test/4369"),
    ("app@web1.prod.test", "app@web1", "", "127.0.0.1/4369 cookie"),
    ("app@web1", "app@web1=web2", "", "web2/4369 only"),
    ("app@web1", "db@localhost=9000", "", "localhost:9000"),
    // Each name of the host reaches its node, but not with its cookie under another domain.
    ("app@web1", "app@alias", "here", "alias/4369 cookie"),
    ("app@web1.prod.test", "app@alias", "here", "alias/4369 cookie"),
    ("app@web1.prod.test", "app@web1.alias.test", "here", "web1.alias.test/4369"),
    ("ip@127.0.0.1", "ip@10.0.0.7", "here", "10.0.0.7/4369 cookie"),
    // A node's own name may lead nowhere, to the original of a clone, or back through NAT.
    ("app@pod", "app@pod", "no-clone", "127.0.0.1/4369 cookie"),
    ("app@web2", "app@web2", "clone", "web2/4369"),
    ("app@web2:9000", "app@web2", "clone", "web2:9000"),
    ("app@web2", "app@web2", "", "web2/4369 cookie"),
    ("app@web2", "app@web2", "settings-of", "127.0.0.1/4369 cookie"),
    // A namesake at another EPMD takes nobody's place.
    ("app@web1/4370", "app", "", "127.0.0.1/4370 cookie"),
    ("app@web1/4370", "app", "usual-epmd", "127.0.0.1/4369"),
    ("app@web1/4370 app@localhost", "app@localhost", "usual-epmd", "localhost/4369 cookie"),
    ("app@web1/4370", ".", "usual-epmd", "127.0.0.1/4370 cookie"),
    // A node without EPMD does not answer for its namesake on the same machine.
    ("app@green:9002", "app@blue", "here", "blue/4369"),
    ("app@green:9002", "app@blue", "via", "blue:9002 cookie only"),
    ("app@green:9002", "app@blue", "here settings-of", "blue:9002 cookie only"),
    ("app@green.test:9002", "app@blue.test", "here", "blue.test/4369"),
    ("app@green.test:9002", "app@blue.test", "via", "blue.test:9002 cookie only"),
    ("app@127.0.0.2:9002", "app@127.0.0.1", "here", "127.0.0.1/4369"),
    ("app@127.0.0.2:9002", "app@127.0.0.1", "via", "127.0.0.1:9002 cookie only"),
    ("app@green:9002 app@blue:9001", "app@blue", "here", "blue:9001 cookie"),
    ("app@10.0.0.7:9002 app@10.0.0.8:9001", "app@10.0.0.8", "here", "10.0.0.8:9001 cookie"),
    // It does answer for each name that means it, also at a far end.
    ("app@green:9002", "app@green", "here both", "green:9002 cookie"),
    ("app@green.test:9002", "app@green", "here both", "green:9002 cookie"),
    ("app@green:9002", "app", "both", "127.0.0.1:9002 cookie"),
    ("app@green:9002", ".", "both", "127.0.0.1:9002 cookie"),
    ("app@green:9002", "app@web1", "both", "127.0.0.1:9002 cookie"),
    ("app@green:9002", "app@localhost", "both", "127.0.0.1:9002 cookie"),
    ("app@green:9002", "app@127.0.0.1", "here both", "127.0.0.1:9002 cookie"),
    ("app@green:9002", "app@blue=9002", "here given-cookie both", "blue:9002"),
    ("app@web1:9002", "app@blue", "here both", "blue:9002 cookie"),
    ("app:9002", "app@blue", "here both", "blue:9002 cookie"),
    ("app@10.0.0.7:9002", "app@blue", "here both", "blue:9002 cookie"),
    ("app@10.0.0.7:9002", "app@127.0.0.1", "here both", "127.0.0.1:9002 cookie"),
    ("app@10.0.0.7:9002", "app@10.0.0.8", "here both", "10.0.0.8:9002 cookie"),
    // On another machine, any node of that name is the one, whoever lends the port.
    ("app@shop1:9000", "app@web2", "other-machine settings-of", "web2:9000 cookie"),
    ("app@shop1:9000", "app@web2", "other-machine via", "web2:9000 cookie"),
];

fn node((pid, text): (usize, &str)) -> Running {
    let (name, flags) = match (text.split_once(':'), text.split_once('/')) {
        (Some((name, port)), _) => (name, format!("-start_epmd false -erl_epmd_port {port}")),
        (_, Some((name, port))) => (name, format!("-epmd_port {port}")),
        _ => (text, String::new()),
    };
    running(pid, name, &flags, None)
}

fn outcome(nodes: &str, typed: &str, facts: &str, is_far_end: bool) -> String {
    let has = |fact| facts.split(' ').any(|word| word == fact);
    let survey = Survey {
        is_far_end,
        // Only the far end knows where a name leads there.
        lead: if has("here") && !is_far_end {
            Lead::Here
        } else {
            Lead::Elsewhere
        },
        has_usual_epmd: has("usual-epmd"),
        has_clone: (has("clone") || has("no-clone")).then(|| has("clone")),
        is_other_machine: has("other-machine"),
        ..web1(nodes.split(' ').enumerate().map(node).collect())
    };
    let given = Given {
        node: typed,
        settings_of: has("settings-of").then_some("app"),
        has_cookie: has("given-cookie"),
        ..Given::default()
    };
    let plan = survey.resolve(&given).unwrap();
    let port = match plan.peer.port.or(plan.peer_port) {
        Some(port) => format!(":{port}"),
        None => format!("/{}", plan.epmd_port),
    };
    let cookie = if plan.takes_cookie { " cookie" } else { "" };
    let only = if plan.name_match() == NameMatch::AnyHost {
        ""
    } else {
        " only"
    };
    format!("{}{port}{cookie}{only}", plan.hosts().0)
}

#[test]
fn no_correction_has_undone_another() {
    let mut wrong = Vec::new();
    for (nodes, typed, facts, expected) in TABLE {
        let ends = [facts.contains("via"), true];
        for is_far_end in &ends[..if facts.contains("both") { 2 } else { 1 }] {
            let found = outcome(nodes, typed, facts, *is_far_end);
            if found != *expected {
                wrong.push(format!("{nodes}, {typed}, {facts}, {is_far_end}: {found}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn the_written_host_is_left_only_if_no_node_answers_there() {
    let answer = |address: &str, creation| Answer {
        name: "app@web2".parse().unwrap(),
        creation: Some(creation),
        address: address.parse().unwrap(),
    };
    let local = answer("127.0.0.1:9001", 7);
    for (written, expected) in [
        (answer("127.0.0.1:9001", 7), Some(false)),
        (answer("10.0.0.2:9001", 8), Some(true)),
        // Both have started in the same second.
        (answer("10.0.0.2:9002", 7), Some(true)),
        (answer("10.0.0.2:9001", 7), None),
    ] {
        assert_eq!(is_clone(&written, Some(&local)), expected, "{written:?}");
        assert_eq!(is_clone(&written, None), Some(true));
    }
}
