use super::*;

/// Addresses for documentation, which no host has.
const FOUR: &str = "192.0.2.7";
const SIX: &str = "2001:db8::7";

fn with_hosts(basename: Option<&str>, hosts: &[&str]) -> Guesses {
    let mut guesses = Guesses::new(basename.map(str::to_owned));
    guesses.replace(hosts.iter().map(|host| (*host).to_owned()), "own");
    guesses
}

/// Returns the answer of a host whose node has said `name`.
fn said(name: &str) -> Option<Vec<Guess>> {
    Some(vec![Guess {
        name: name.parse().unwrap(),
        reached: Some((Instant::now(), Duration::ZERO)),
        is_member: true,
    }])
}

fn listed(guesses: &mut Guesses) -> String {
    guesses.update();
    let nodes: Vec<String> = guesses.nodes().iter().map(ToString::to_string).collect();
    nodes.join(" ")
}

#[test]
fn the_nodes_of_a_silent_host_stay_for_two_more_rounds() {
    let mut guesses = with_hosts(None, &["a", "b"]);
    guesses.note("a", said("app@a"));
    guesses.note("b", said("app@b"));
    for _ in 1..ROUNDS {
        guesses.note("a", None);
        assert_eq!(listed(&mut guesses), "app@a app@b");
    }
    guesses.note("a", None);
    assert_eq!(listed(&mut guesses), "app@b");
    assert!(!guesses.replace(["b".to_owned()], "own"), "it had no nodes");
    assert!(guesses.replace(["c".to_owned()], "own"));
    assert_eq!(listed(&mut guesses), "");
}

#[test]
fn several_addresses_of_a_node_are_one_node() {
    let mut guesses = with_hosts(Some("app"), &[FOUR, SIX, "192.0.2.8", "own"]);
    let all = format!("app@{FOUR} app@192.0.2.8 app@{SIX}");
    assert_eq!(listed(&mut guesses), all, "nobody has answered");
    guesses.note(FOUR, said("app@web"));
    assert_eq!(listed(&mut guesses), "app@192.0.2.8 app@web");
    guesses.note("192.0.2.8", said("app@web"));
    guesses.note(SIX, said("app@web"));
    assert_eq!(listed(&mut guesses), "app@web");
    guesses.note("own", said("app@own"));
    assert_eq!(listed(&mut guesses), "app@own app@web");
}

#[test]
fn hosts_that_answer_are_asked_first_and_then_new_ones() {
    let order = |guesses: &Guesses| -> String {
        guesses
            .in_order()
            .into_iter()
            .map(|(host, _)| host)
            .collect()
    };
    let mut guesses = with_hosts(None, &["a", "b", "c", "d"]);
    guesses.note("a", None);
    guesses.note("c", Some(vec![]));
    guesses.note("b", None);
    assert_eq!(order(&guesses), "cdab");
    guesses.note("a", None);
    assert_eq!(order(&guesses), "cdba");
}

#[test]
fn the_list_of_hosts_is_limited() {
    let mut guesses = Guesses::default();
    guesses.replace((0..3000).map(|number| number.to_string()), "own");
    assert_eq!(guesses.hosts.len(), MOST_HOSTS);
}
