use std::net::UdpSocket;
use std::process::Stdio;
use std::thread;
use std::time::{Duration, Instant};

use interop::{BeamNode, Otp, SpawnGuarded as _};
use serde_json::{Value, json};

use crate::listen::ground::{COOKIE, GROUP, LIMIT, Network, SECRET, objects, on, text};

/// libcluster's own group.
const DEFAULT_GROUP: &str = "233.252.1.32";
/// The one that it had before 3.3.0.
const OLD_GROUP: &str = "230.1.1.251";
const ATOMS: &str = ":erlang.system_info(:atom_count)";

fn find<'a>(rows: &'a Value, node: &str) -> &'a Value {
    let mut each = rows.as_array().unwrap().iter();
    match each.find(|row| row["node"] == node) {
        Some(row) => row,
        None => panic!("{node} is not in {rows:#}"),
    }
}

#[test]
#[ignore = "system"]
fn who_is_heard_with_which_secret_and_where_a_dial_would_go() {
    on(&["n0", "n1", "n2", "n3", "n4"], |ground| {
        let mut nodes = BeamNode::start_all(vec![
            ground.gossiping("good", 0, Some(GROUP), Some(SECRET)),
            ground.gossiping("near", 1, Some(GROUP), Some(SECRET)),
            ground.gossiping("plain", 3, Some(DEFAULT_GROUP), None),
            ground.gossiping("other", 2, Some(GROUP), Some("third_secret")),
        ])
        .unwrap();
        nodes[0].wait_until("Node.list()", "[:near@n1]", LIMIT);
        // What a question burns at its first time is not our doing.
        let questions = ["Node.list(:connected)", ATOMS, ATOMS];
        let [.., atoms] = questions.map(|question| nodes[0].value(question));
        let words = ["gossip", "listen", "--seconds", "8", "--json"];
        let secrets = ["--secret", "second_secret", "--secret", "third_secret"];
        let listen = |at: usize| {
            let mut command = ground.exesdb_command(at, &[&words[..], &secrets[..]].concat());
            command.stdout(Stdio::piped()).stderr(Stdio::piped());
            command.spawn_guarded().unwrap()
        };
        // All groups are heard where no node runs.
        let (listener, apart) = (listen(0), listen(4));
        // It opens its ears within milliseconds; a datagram that comes too early is missed, so each is sent often.
        let send = |at: usize, words: &[&str]| {
            let words = [&["gossip", "send"], words].concat();
            let output = ground
                .exesdb_command(at, &words)
                .env_remove("EX_ESDB_CLUSTER_SECRET")
                .output();
            assert!(output.unwrap().status.success());
        };
        for _ in 0..10 {
            send(2, &["--name", "wrong@n1"]);
            send(2, &["--name", "lost@nowhere"]);
            send(2, &["--name", "x@n2", "--secret", "unknown_secret"]);
            ground.hosts[1]
                .inside(|| {
                    let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
                    socket.send_to(b"hello, world", (GROUP, 45892)).unwrap();
                    socket
                        .send_to(b"heartbeat::\x83t\0\0\0\x01w\x04no", (GROUP, 45892))
                        .unwrap();
                })
                .unwrap();
            thread::sleep(Duration::from_millis(400));
        }
        let output = listener.wait_with_output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let told = objects(&output);
        let end = told.last().unwrap();
        assert_eq!(end["event"], "end");
        let heard = &end["heard"];

        let good = find(heard, "good@n0");
        assert_eq!(
            (&good["ours"], &good["source"]),
            (&json!(true), &json!(ground.address(0)))
        );
        assert_eq!(good["secret"]["from"], "env EX_ESDB_CLUSTER_SECRET");
        assert_eq!(good["to"], json!([format!("{GROUP}:45892")]));
        assert_eq!(good["resolves"]["verdict"], "to_source");
        assert_eq!(good["epmd"]["port_state"], "open");
        assert_eq!(good["connected"], json!(null), "it runs here");
        let near = find(heard, "near@n1");
        assert_eq!(
            (&near["ours"], &near["connected"]),
            (&json!(true), &json!(true))
        );
        assert_eq!(near["interface"], "eth0");
        let known = |groups: &[&str]| {
            let groups = groups.iter().map(|group| format!("{group}:45892"));
            json!(groups.collect::<Vec<_>>())
        };
        assert_eq!(end["left_out"], known(&[DEFAULT_GROUP, OLD_GROUP]));
        let apart = objects(&apart.wait_with_output().unwrap());
        let apart = apart.last().unwrap();
        assert_eq!(apart["left_out"], json!([]));
        let plain = find(&apart["heard"], "plain@n3");
        assert_eq!(
            (&plain["ours"], &plain["secret"]),
            (&json!(false), &json!(null))
        );
        assert_eq!(plain["to"], json!([format!("{DEFAULT_GROUP}:45892")]));
        let other = find(heard, "other@n2");
        assert_eq!(
            (&other["ours"], &other["connected"]),
            (&json!(false), &json!(false))
        );
        assert_eq!(other["secret"]["from"], "flag --secret 2");

        let wrong = find(heard, "wrong@n1");
        assert_eq!(
            wrong["resolves"],
            json!({"verdict": "elsewhere", "addresses": [ground.address(1)]})
        );
        assert_eq!(wrong["epmd"]["verdict"], "unknown");
        assert_eq!(find(heard, "lost@nowhere")["resolves"]["verdict"], "no");

        let unreadable = |reason: &str| {
            let mut rows = end["unreadable"].as_array().unwrap().iter();
            let row = rows.find(|row| row["reason"] == reason);
            row.unwrap_or_else(|| panic!("no {reason} in {end}"))
        };
        let secret = unreadable("other_secret");
        assert_eq!(
            (&secret["source"], &secret["bytes"]),
            (&json!(ground.address(2)), &json!(48))
        );
        assert_eq!(unreadable("not_gossip")["source"], ground.address(1));
        assert_eq!(unreadable("truncated")["source"], ground.address(1));
        for word in [SECRET, "third_secret", "second_secret"] {
            assert!(!text(&output.stdout).contains(word) && !text(&output.stderr).contains(word));
        }
        // New nodes were reported when they were first heard.
        assert!(
            told.iter()
                .any(|row| row["event"] == "heard" && row["node"] == "near@n1")
        );
        assert!(told.iter().any(|row| row["event"] == "unreadable"));

        // Nobody noticed: not those that share its port, nor those whose ports were knocked at.
        assert_eq!(nodes[0].value("Node.list(:connected)"), "[:near@n1]");
        assert_eq!(nodes[0].value(ATOMS), atoms);
        for node in nodes.iter_mut().take(4) {
            assert_eq!(node.log(), "[]", "{}", node.name());
        }
    });
}

/// A node on the same host would hear every group that the command joins. Two clusters that differ only in their group must
/// stay separate.
#[test]
#[ignore = "system"]
fn no_node_hears_strangers_because_somebody_listens() {
    on(&["n0", "n1", "n2"], |ground| {
        let nodes = vec![
            ground.gossiping("one", 0, Some(GROUP), None),
            ground.gossiping("two", 1, Some(DEFAULT_GROUP), None),
        ];
        let mut nodes = BeamNode::start_all(nodes).unwrap();
        for words in [
            &["gossip", "listen", "--seconds", "6"][..],
            &["doctor", "--only", "discovery", "--listen", "6"],
        ] {
            let mut command = ground.exesdb_command(0, words);
            let output = command.env("RELEASE_COOKIE", COOKIE).output().unwrap();
            let said = [text(&output.stdout), text(&output.stderr)].concat();
            assert!(
                said.contains("not listening to these groups, because "),
                "{said}"
            );
            assert_eq!(nodes[0].value("Node.list(:connected)"), "[]", "{words:?}");
        }

        // A node that starts later is left alone for as long as it runs.
        let words = ["gossip", "listen", "--seconds", "60"];
        let mut listener = ground.exesdb_command(2, &words);
        let mut listener = listener.stdout(Stdio::null()).spawn_guarded().unwrap();
        let joins = |group: &str| {
            let shown = ground.hosts[2].command("ip").arg("maddr").output().unwrap();
            text(&shown.stdout).contains(group)
        };
        let wait = |is_joined: bool| {
            let begin = Instant::now();
            while joins(DEFAULT_GROUP) != is_joined {
                assert!(begin.elapsed() < LIMIT, "joined: {is_joined}");
                thread::sleep(Duration::from_millis(50));
            }
        };
        wait(true);
        let late = BeamNode::start(ground.gossiping("late", 2, Some(GROUP), None)).unwrap();
        wait(false);
        assert!(joins(GROUP));
        late.stop();
        wait(true);
        listener.kill().unwrap();
        listener.wait().unwrap();
    });
}

#[test]
#[ignore = "system"]
fn lines_for_people_and_the_table_at_the_end() {
    on(&["n0", "n1"], |ground| {
        let nodes = [ground.gossiping("good", 1, Some("172.20.255.255"), Some(SECRET))];
        let _nodes = BeamNode::start_all(nodes.into()).unwrap();
        let output = ground.run(0, &["gossip", "listen", "--seconds", "6"]);
        assert!(output.status.success(), "{output:?}");
        let shown = text(&output.stdout);
        let line = "heard good@n1 from 172.20.0.3 to 172.20.255.255:45892; secret: ours; resolves: to its source; port: ";
        assert!(shown.starts_with(line), "{shown}");
        let table = shown
            .lines()
            .skip_while(|line| !line.starts_with("SOURCE"))
            .nth(1);
        let words: Vec<&str> = table.unwrap().split_whitespace().collect();
        assert_eq!(words[..2], ["172.20.0.3", "good@n1"]);
    });
}

/// libcluster accepts the heartbeat: it dials the node in it.
#[test]
#[ignore = "system"]
fn who_is_announced_is_dialled() {
    on(&["n0", "n1"], |ground| {
        let nodes = vec![
            ground.gossiping("quiet", 0, None, None),
            ground.gossiping("good", 1, Some(GROUP), Some(SECRET)),
        ];
        let mut nodes = BeamNode::start_all(nodes).unwrap();
        let output = ground.run(0, &["gossip", "send", "--name", "quiet@n0", "--json"]);
        let told = &objects(&output)[0];
        assert_eq!(told["value"]["to"], format!("{GROUP}:45892"));
        assert!(
            text(&output.stderr).contains("connect to quiet@n0 at once"),
            "{output:?}"
        );
        nodes[0].wait_until("Node.list()", "[:good@n1]", LIMIT);
        assert_eq!(nodes[1].log(), "[]");
    });
}

#[test]
#[ignore = "long"]
fn heartbeats_of_otp_27_and_29_are_shown() {
    for suite in ["trixie", "sid"] {
        let ground = match Otp::of(suite).and_then(|otp| Network::of(otp, &["n0", "n1", "n2"])) {
            Ok(ground) => ground,
            Err(missing) => {
                missing.skip();
                continue;
            }
        };
        let mut nodes = BeamNode::start_all(vec![
            ground.gossiping("good", 0, Some(GROUP), Some(SECRET)),
            ground.gossiping("near", 1, Some(GROUP), Some(SECRET)),
            ground.gossiping("plain", 1, Some(DEFAULT_GROUP), None),
        ])
        .unwrap();
        nodes[0].wait_until("Node.list()", "[:near@n1]", LIMIT);
        let output = ground.run(0, &["gossip", "listen", "--seconds", "6", "--json"]);
        let told = objects(&output);
        let heard = &told.last().unwrap()["heard"];
        let near = find(heard, "near@n1");
        assert_eq!(
            near["secret"]["from"], "env EX_ESDB_CLUSTER_SECRET",
            "{suite}"
        );
        assert_eq!(near["connected"], json!(true), "{suite}");
        let output = ground.run(2, &["gossip", "listen", "--seconds", "6", "--json"]);
        let told = objects(&output);
        let heard = &told.last().unwrap()["heard"];
        assert_eq!(find(heard, "plain@n1")["secret"], json!(null), "{suite}");
        assert_eq!(nodes[0].log(), "[]", "{suite}");
    }
}
