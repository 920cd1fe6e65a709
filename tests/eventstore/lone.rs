//! The doctor's advice for a node that is alone in its store, followed as it is printed.

use std::fs;

use interop::{BeamNode, BeamOptions, EventStore, Missing, Otp};
use serde_json::Value;
use tempfile::TempDir;

use crate::eventstore::ground::LIMIT;
use crate::eventstore::sides::IS_SETTLED;
use crate::harness::{COOKIE, ENCRYPTED, EPMD_PORT, Network, SECRET, on_ground, ready};
use crate::http::client::{PORT, wait_cluster};

pub(super) const GUEST: usize = 2;

/// The node on `node0` runs alone and has an event. None runs on `node1` yet.
pub(super) struct Lone {
    pub(super) store: EventStore,
    pub(super) network: Network,
    directory: TempDir,
}

impl Lone {
    fn start() -> Result<Lone, Missing> {
        let network = Network::of(Otp::chosen()?, &["node0", "node1", "guest"])?.with_epmds(2)?;
        let options = BeamOptions::new(&network.otp, "", COOKIE, EPMD_PORT)
            .erl("-phoenix_pubsub name ex_esdb_system")
            .env("EX_ESDB_DB_TYPE", "cluster")
            .env("EX_ESDB_CLUSTER_SECRET", SECRET)
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", ENCRYPTED.address);
        let mut store = EventStore::start_on(&network.hosts[..1], options)?;
        interop::used(match store.is_real() {
            true => "the real ExESDB",
            false => "our stand-in for ExESDB",
        });
        append(&mut store.members[0], "first");
        let directory = tempfile::tempdir().unwrap();
        fs::write(
            directory.path().join("my. env"),
            format!("RELEASE_COOKIE={COOKIE}\n"),
        )
        .unwrap();
        Ok(Lone {
            store,
            network,
            directory,
        })
    }

    /// Runs a command line on `host`, where only an env file has the cookie.
    pub(super) fn run(&self, host: usize, line: &str) -> (bool, String) {
        let script = format!("beamlink() {{ \"$0\" \"$@\"; }}; {line}");
        let mut shell = self.network.hosts[host].command("sh");
        shell.args(["-c", &script, env!("CARGO_BIN_EXE_beamlink")]);
        let output = shell.current_dir(&self.directory).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.success(), said)
    }

    pub(super) fn doctor(&self, host: usize, words: &str) -> String {
        let line = format!("beamlink doctor --env-file 'my. env' --listen 0.1 {words}");
        self.run(host, &line).1
    }

    /// Runs the commands above the findings of `text` that are among `steps`.
    #[track_caller]
    fn follow(&self, host: usize, text: &str, steps: &[&str]) {
        let (precaution, _) = text.split_once("to do: ").expect(text);
        for step in steps {
            let command = precaution.split('`').find(|span| span.starts_with(step));
            let command = command.expect(text).replace("--replicas N", "--replicas 2");
            let (has_succeeded, said) = self.run(host, &command);
            assert!(has_succeeded, "{command}: {said}");
        }
    }
}

const BEFORE: &[&str] = &["beamlink events export"];
const AFTER: &[&str] = &["beamlink validate", "beamlink events import"];

pub(super) fn append(node: &mut BeamNode, stream: &str) {
    node.wait_until(IS_SETTLED, "true", LIMIT);
    let append = format!("elem(Fixture.EventStore.append({stream:?}, \"saved\"), 0)");
    assert_eq!(node.value(&append), ":ok");
}

#[test]
#[ignore = "system"]
fn each_form_of_the_report_first_saves_a_lone_replica() {
    on_ground(Lone::start(), |lone| {
        // The findings about DNS and about this host are the last to be added.
        let (node, silent) = ("ex_esdb@node0", "ex_esdb@node1");
        for words in [
            node.to_owned(),
            format!("{node} {silent} --verbose"),
            format!("{node} {silent} --only nodes"),
            format!("{node} --discover dns=none.invalid"),
        ] {
            let text = lone.doctor(GUEST, &words);
            assert_eq!(text.matches("events export").count(), 1, "{text}");
            lone.follow(GUEST, &text, BEFORE);
            let json = lone.doctor(GUEST, &format!("{words} --json 2>/dev/null"));
            let json: Value = serde_json::from_str(&json).unwrap();
            for finding in json["findings"].as_array().unwrap() {
                let remedy = finding["remedy"].as_str().unwrap();
                assert!(remedy.starts_with("first save the events"), "{finding:#}");
            }
        }
        let page = lone
            .network
            .beamlink(GUEST)
            .args(&[node, silent, "--hidden"]);
        let _page = ready(page.args(&["--no-gossip", "--http", PORT]));
        wait_cluster(&lone.network.hosts[GUEST], |page| {
            page["findings"][0]["remedy"]
                .to_string()
                .contains("--replica ")
        });
    });
}

#[test]
#[ignore = "system"]
fn a_write_to_a_lone_node_and_its_export_get_a_note() {
    on_ground(Lone::start(), |lone| {
        for (words, has_note) in [("append s t", true), ("export f", true), ("read s", false)] {
            let line = format!("beamlink events {words} --env-file 'my. env' --node ex_esdb@node0");
            let (has_succeeded, said) = lone.run(GUEST, &line);
            assert!(has_succeeded, "{said}");
            let note = "deletes its events when it meets another node";
            assert_eq!(said.contains(note), has_note, "{words}: {said}");
        }
    });
}

#[test]
#[ignore = "system"]
fn only_a_write_refuses_a_lone_node_and_only_if_the_search_has_chosen_it() {
    on_ground(Lone::start(), |lone| {
        let (only, both) = ("ex_esdb@node0", "ex_esdb@node0,ex_esdb@node1");
        let run = |host, peers: &str, command: &str| {
            let variables = format!("BEAMLINK_PEER={peers} BEAMLINK_NO_GOSSIP=true");
            lone.run(host, &format!("export {variables}; {command}"))
        };
        let events = |words: &str| format!("beamlink events {words} --env-file 'my. env'");
        for (host, peers, words) in [
            (GUEST, only, "append s t"),
            (0, both, "append s t"),
            (GUEST, both, "read s"),
            (GUEST, both, "export f"),
            (GUEST, both, "compare f"),
        ] {
            let (has_succeeded, said) = run(host, peers, &events(words));
            assert!(has_succeeded, "{words}: {said}");
        }
        for words in ["append s t '{\"a\": 1}' --expect 1", "import f"] {
            let (has_succeeded, said) = run(GUEST, both, &events(words));
            assert!(!has_succeeded, "{words}: {said}");
            let named = said
                .split('`')
                .find(|span| span.starts_with("beamlink events"));
            let (has_succeeded, said) = run(GUEST, both, named.expect(&said));
            assert!(has_succeeded, "{words}: {said}");
        }
    });
}

#[test]
#[ignore = "system"]
fn the_settings_alone_make_each_form_of_the_report_warn() {
    const WARNING: &str = "save the events of each ExESDB node that runs alone";
    on_ground(Network::new(&["node0", "guest"]), |network| {
        // Without a node, the report has no finding whose remedy could begin with the warning.
        for (nodes, status) in [(&["shop@node0"][..], 1), (&[], 2)] {
            for flag in ["--verbose", "--json"] {
                for (variable, count) in [("EX_ESDB_STORE_ID", 1), ("STORE_ID", 0)] {
                    let mut doctor = network.command(1, &["doctor", "--only=nodes", flag]);
                    doctor.args(nodes).env("RELEASE_COOKIE", COOKIE);
                    let output = doctor.env(variable, "reg_gh").output().unwrap();
                    assert_eq!(output.status.code(), Some(status), "{output:?}");
                    let report = String::from_utf8(output.stdout).unwrap();
                    assert_eq!(report.matches(WARNING).count(), count, "{report}");
                    let is_unknown = count == 0 && !nodes.is_empty();
                    assert_eq!(report.contains("if it runs ExESDB"), is_unknown, "{report}");
                    if is_unknown && flag == "--verbose" {
                        assert!(report.find("to do: ") < report.find("BEFORE"), "{report}");
                    }
                }
            }
        }
        let page = network.beamlink(1).env("EX_ESDB_STORE_ID", "reg_gh");
        let _page = ready(page.args(&["shop@node0", "--no-gossip", "--http", PORT]));
        wait_cluster(&network.hosts[1], |page| {
            page["findings"][0]["remedy"].to_string().contains(WARNING)
        });
    });
}

pub(super) fn on_real_exesdb(test: impl FnOnce(Lone)) {
    match EventStore::is_chosen() {
        true => on_ground(Lone::start(), test),
        false => EventStore::missing().skip_even_in_ci(),
    }
}

/// Waits until both nodes have the event of each of `streams`.
pub(super) fn wait_until_saved(nodes: [&mut BeamNode; 2], streams: &[&str]) {
    let events = Vec::from_iter(
        streams
            .iter()
            .map(|stream| format!("{stream} 000000 saved")),
    );
    for node in nodes {
        node.wait_until("Fixture.EventStore.Witness.lack(2)", ":none", LIMIT);
        let events = format!("{:?}", events.join(" "));
        node.wait_until("Fixture.EventStore.Witness.events()", &events, LIMIT);
    }
}

/// The first node joins the empty store of the second, and deletes its replica for that.
#[test]
#[ignore = "long"]
fn the_events_of_a_lone_node_survive_the_start_of_another() {
    on_real_exesdb(|mut lone| {
        let text = lone.doctor(GUEST, "ex_esdb@node0");
        lone.follow(GUEST, &text, BEFORE);
        // A first attempt erases the store, so the next export keeps the file under another name.
        lone.store.members.remove(0).terminate(LIMIT);
        let mut first = lone.store.boot(0, &lone.network.hosts[0]).unwrap();
        append(&mut first, "later");
        lone.follow(GUEST, &text, BEFORE);
        let mut second = lone.store.boot(1, &lone.network.hosts[1]).unwrap();
        lone.follow(GUEST, &text, AFTER);
        wait_until_saved([&mut first, &mut second], &["first", "later"]);
    });
}

#[test]
#[ignore = "long"]
fn the_events_of_two_lone_nodes_survive_the_end_of_a_firewall() {
    on_real_exesdb(|mut lone| {
        lone.network.hosts[1].set_apart(true);
        let mut second = lone.store.boot(1, &lone.network.hosts[1]).unwrap();
        append(&mut second, "second");
        let texts = [GUEST, 1].map(|host| (host, lone.doctor(host, "ex_esdb@node0 ex_esdb@node1")));
        for (host, text) in &texts {
            assert!(text.contains("Run the doctor on its host"), "{text}");
            lone.follow(*host, text, BEFORE);
        }
        lone.network.hosts[1].set_apart(false);
        for (host, text) in &texts {
            lone.follow(*host, text, AFTER);
        }
        wait_until_saved(
            [&mut lone.store.members[0], &mut second],
            &["first", "second"],
        );
    });
}
