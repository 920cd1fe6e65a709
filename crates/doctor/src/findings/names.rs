//! Node names that keep nodes from connecting: long ones among short ones, and one name on two hosts.

use std::net::IpAddr;

use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::heartbeats::{HeardNode, Table};
use crate::remedy::{connects, restarts};
use crate::severity::Severity;
use crate::survey::{Examined, Survey};

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let mut found = names_twice_in_heartbeats(&survey.heartbeats, &survey.nodes);
    // Compare long and short names only among the names that nodes really have. Unless the doctor
    // has connected under a name, leave it out if a node answered with another one, if a strategy
    // may have made it up, or if we have guessed it for a frozen node or from an address.
    let is_real = |it: &&Examined| {
        let is_wanted = |other: &Examined| other.wants(&it.node, &survey.services);
        let is_ours =
            it.is_frozen() && it.reach.passed.is_empty() || survey.guessed.contains(&it.node);
        it.is_connected()
            || it.real_name().is_none() && !is_ours && !survey.nodes.iter().any(is_wanted)
    };
    let real: Vec<Examined> = survey.nodes.iter().filter(is_real).cloned().collect();
    // Check guests separately, against the members. A guest must not count towards the majority for
    // long or short names, and members accept its connection with either form.
    let (guests, real): (Vec<_>, Vec<_>) = real.into_iter().partition(Examined::is_guest);
    found.extend(forms(&real));
    found.extend(
        guests
            .iter()
            .filter_map(|guest| form_of_guest(guest, &real)),
    );
    found.extend(names_twice(&survey.nodes, &survey.own_addresses));
    found
}

/// Returns the sentences to append to a remedy that may change a node's name from short to long
/// (`is_long`), or from long to short.
pub(super) fn new_form(is_long: bool) -> String {
    let (form, value) = if is_long {
        ("long", "name")
    } else {
        ("short", "sname")
    };
    format!(
        ". If it gets a {form} name, all nodes need one (RELEASE_DISTRIBUTION={value}). Stored \
         data, such as that of Mnesia or Ra, can depend on the old name"
    )
}

/// Returns the sentences of `new_form` if the remedy changes the name `old` from short to long or
/// from long to short, and otherwise an empty string.
pub(super) fn if_new_form(old: &NodeName, is_long: bool) -> String {
    if old.is_long() == is_long {
        String::new()
    } else {
        new_form(is_long)
    }
}

/// A connection was refused because one name is long and the other short.
pub(super) fn other_form(node: &NodeName, seen: String) -> Finding {
    Finding::new(Code::NameForm, Subject::Node(node.clone()), seen)
}

/// A connection was refused because another node has our name.
pub(super) fn own_name_taken(node: &NodeName, seen: String) -> Finding {
    Finding::new(Code::SameNameTwice, Subject::Node(node.clone()), seen)
}

fn forms(all: &[Examined]) -> Vec<Finding> {
    let (dotless, rest): (Vec<&Examined>, Vec<&Examined>) =
        all.iter().partition(|node| is_long_without_dot(node));
    let has_long = all.iter().any(|node| node.node.is_long());
    let mut found: Vec<Finding> = dotless
        .iter()
        .map(|node| long_without_dot(&node.node, has_long))
        .collect();
    if let ([_], [alone]) = (all, &mut found[..]) {
        // Give only a hint if this is the only node. A long name without a dot works as long as the
        // node dials no other.
        alone.severity = Severity::Hint;
    }
    // If some node has a long name without a dot, compare only the nodes that have answered. A node
    // that did not answer may have the same fault, so that its name only looks short.
    let is_known = |node: &&Examined| dotless.is_empty() || node.facts.is_some();
    found.extend(mixed_forms(rest.into_iter().filter(is_known).collect()));
    found
}

/// Finds a guest that has a long name while all members have short ones, or the other way round.
fn form_of_guest(guest: &Examined, members: &[Examined]) -> Option<Finding> {
    let is_long = guest.node.is_long();
    if members.is_empty() || members.iter().any(|node| node.node.is_long() == is_long) {
        return None;
    }
    let (own, theirs) = if is_long {
        ("long", "short")
    } else {
        ("short", "long")
    };
    let seen = format!("this guest has a {own} name, but the members have {theirs} ones");
    let finding = other_form(&guest.node, seen)
        .means("it can connect to the members, but they cannot dial it")
        .advise(connects(format!("give it a {theirs} name (--name)")));
    let is_listed = members.iter().any(|node| node.lists(&guest.node));
    Some(if is_listed { finding.hint() } else { finding })
}

/// Returns whether the node was started with a long name, and its host has no dot.
fn is_long_without_dot(node: &Examined) -> bool {
    let facts = node.facts.as_ref();
    let long_names = facts.and_then(|facts| facts.environment.long_names());
    long_names == Some(true) && !node.node.is_long()
}

/// OTP starts such a node, which then dials no other: it logs "Hostname ... is illegal". `has_long` is whether another node has
/// a long name with a dot.
fn long_without_dot(node: &NodeName, has_long: bool) -> Finding {
    let (name, host) = (node.name(), node.host());
    let seen = format!("it was started with a long name, but its host {host} has no dot");
    let long = format!("--name {name}@{host}.DOMAIN or {name}@ADDRESS");
    let remedy = if host == "localhost" {
        // Do not advise a short name for `localhost`, because every other host would still resolve
        // it to itself.
        format!("name it by its address: --name {name}@ADDRESS, which is 127.0.0.1 for one host")
    } else if has_long {
        format!("give it a host name with a dot, like the other nodes: {long}")
    } else {
        format!(
            "start it with a short name: --sname {name} (RELEASE_DISTRIBUTION=sname). Or give all \
             nodes host names with a dot: {long}"
        ) + &new_form(false)
    };
    other_form(node, seen)
        .means(
            "it cannot connect to any node, because OTP requires a dot in the host of a long name",
        )
        .advise(restarts(remedy))
}

/// Compares the form of the names: most nodes are right.
fn mixed_forms(all: Vec<&Examined>) -> Vec<Finding> {
    let (long, short): (Vec<&Examined>, Vec<&Examined>) =
        all.into_iter().partition(|node| node.node.is_long());
    if long.is_empty() || short.is_empty() {
        return Vec::new();
    }
    let (few, many, form) = if long.len() <= short.len() {
        (long, short, "long")
    } else {
        (short, long, "short")
    };
    let finding = |node: &Examined| {
        let seen = format!(
            "{} is a {form} name, but {} others such as {} are not",
            node.node,
            many.len(),
            many[0].node
        );
        other_form(&node.node, seen)
    };
    few.into_iter().map(finding).collect()
}

/// Compares the name of a node on this host with those that releases have here.
pub(crate) fn differs_from_releases(name: &NodeName, long_names: Option<bool>) -> Option<Finding> {
    let (distribution, theirs, own) = match (long_names?, name.is_long()) {
        (true, false) => ("name", "long", "short"),
        (false, true) => ("sname", "short", "long"),
        _ => return None,
    };
    let seen = format!(
        "RELEASE_DISTRIBUTION is {distribution}: releases have {theirs} names, but this is a \
         {own} one"
    );
    Some(other_form(name, seen))
}

/// Finds peers that are connected to a node of this name at an address that the examined one does not have.
fn names_twice(all: &[Examined], home: &[IpAddr]) -> Vec<Finding> {
    let mut found = Vec::new();
    for node in all.iter().filter(|node| !node.is_reached_at(home)) {
        let mut peers = node.addresses_by_peers(all).into_iter();
        let elsewhere = peers.find(|(address, _)| !node.is_at(*address));
        let Some((address, _)) = elsewhere.filter(|_| !node.own_addresses().is_empty()) else {
            continue;
        };
        let seen = format!(
            "peers are connected to a node of this name at {address}, which is not an address of \
             the node at {}",
            node.reach
                .address
                .map_or_else(|| "its host".to_owned(), |ip| ip.to_string())
        );
        let finding = Finding::new(Code::SameNameTwice, Subject::Node(node.node.clone()), seen);
        found.push(finding.evidence("other address", address));
    }
    found
}

/// Finds a name that arrives from two addresses.
fn names_twice_in_heartbeats(heartbeats: &Table, all: &[Examined]) -> Vec<Finding> {
    let mut found: Vec<Finding> = Vec::new();
    for row in heartbeats.nodes() {
        let is_same =
            |other: &&HeardNode| other.node == row.node && other.source.ip() != row.source.ip();
        let Some(other) = heartbeats.nodes().iter().find(is_same) else {
            continue;
        };
        let (one, other) = (row.source.ip(), other.source.ip());
        let known = all.iter().find(|node| node.node == row.node);
        let is_one = known.is_some_and(|node| node.is_at(one) && node.is_at(other));
        let subject = Subject::Node(row.node.clone());
        if is_one || found.iter().any(|finding| finding.subject == subject) {
            continue;
        }
        let seen = format!("heartbeats with this name come from {one} and from {other}");
        let finding = Finding::new(Code::SameNameTwice, subject, seen);
        found.push(finding.evidence("address", one).evidence("address", other));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::{Environment, Facts, Reach};

    fn node(name: &str, long_names: Option<bool>) -> Examined {
        let facts = long_names.map(|long| Facts {
            environment: Environment::of_flags(Some(long), None),
            ..Facts::default()
        });
        Examined {
            node: name.parse().unwrap(),
            reach: Reach::default(),
            facts,
            stores: None,
            others: Vec::new(),
        }
    }

    #[test]
    fn long_names_without_a_dot_are_the_fault_and_not_the_one_with_a_dot() {
        let [one, two] = ["a@h1", "a@h2"].map(|name| node(name, Some(true)));
        let silent = node("a@h3", None);
        let right = node("a@h4.lan", Some(true));
        let blamed = |all: &[&Examined]| -> Vec<(String, String)> {
            let all: Vec<Examined> = all.iter().map(|node| (*node).clone()).collect();
            let found = forms(&all).into_iter();
            found
                .map(|finding| (finding.subject.to_string(), finding.remedy))
                .collect()
        };
        let found = blamed(&[&one, &two, &silent, &right]);
        assert_eq!([&*found[0].0, &*found[1].0], ["a@h1", "a@h2"], "{found:?}");
        assert_eq!(found.len(), 2);
        assert!(found[0].1.starts_with("give it a host name with a dot"));
        let found = blamed(&[&one, &two, &silent]);
        assert_eq!(found.len(), 2);
        assert!(found[0].1.contains("--sname a "), "{found:?}");
        assert!(found[0].1.ends_with(&new_form(false)), "{found:?}");
        let short = node("a@h5", Some(false));
        let found = blamed(&[&short, &silent, &right]);
        assert_eq!(found[0].0, "a@h4.lan");
    }

    #[test]
    fn a_name_has_the_form_of_those_beside_it() {
        let of = |text: &str, long| {
            let found = differs_from_releases(&text.parse().unwrap(), long);
            found.map(|found| found.code)
        };
        for (name, is_long) in [("a@node0", false), ("a@node0.lan", true)] {
            assert_eq!(of(name, Some(is_long)), None);
            assert_eq!(of(name, Some(!is_long)), Some(Code::NameForm));
            assert_eq!(of(name, None), None);
        }
    }
}
