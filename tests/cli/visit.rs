//! The one-shot commands without a BEAM: each exit status, and nodes that are ours.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Output, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use interop::{ChildGuard, SpawnGuarded as _};
use serde_json::Value;

use crate::cli::join::{Join, LONG};
use crate::cli::{beamlink, stderr, stdout};

const PEER: &str = "zz_peer@127.0.0.1";
const COOKIE: (&str, &str) = ("RELEASE_COOKIE", "monster_cookie");

/// Starts a beamlink node that keeps running, and returns it with its name.
fn peer() -> (Join, String) {
    let port = interop::tcp();
    let join = Join::start(PEER, port, &["--no-gossip"]);
    join.wait("ready");
    (join, format!("{PEER}={port}"))
}

#[track_caller]
fn expect(output: &Output, status: i32, out: &str, err: &str) {
    assert_eq!(output.status.code(), Some(status), "{output:?}");
    assert_eq!(stdout(output), out);
    assert!(stderr(output).contains(err), "{output:?}");
}

#[test]
fn the_names_of_other_tools_lead_to_our_commands() {
    for (word, ours) in [("shell", "remote"), ("eval", "rpc"), ("connect", "join")] {
        let tip = format!("a similar subcommand exists: '{ours}'");
        expect(&beamlink(&[word, "app"], &[]), 2, "", &tip);
    }
}

/// Visits lead to no warning on either side, even if there are more of them than names. A beamlink node gives none.
#[test]
fn a_node_of_ours_is_visited() {
    let (join, peer) = peer();
    let visit = |words: &[&str]| beamlink(words, &[COOKIE]);
    for _ in 0..40 {
        expect(
            &visit(&["apply", &peer, "erlang", "node"]),
            0,
            ":\"zz_peer@127.0.0.1\"\n",
            "",
        );
    }
    thread::scope(|scope| {
        for _ in 0..20 {
            let ping = || visit(&["ping", &peer, "--count", "2", "--timeout", "60s"]);
            scope.spawn(move || {
                expect(
                    &Output {
                        stdout: Vec::new(),
                        ..ping()
                    },
                    0,
                    "",
                    "",
                )
            });
        }
    });
    expect(&visit(&["nodes", &peer]), 0, "", "");
    let pong = visit(&["ping", &peer]);
    assert!(
        stdout(&pong).starts_with("pong from zz_peer@127.0.0.1 in "),
        "{pong:?}"
    );
    expect(
        &visit(&["apply", &peer, "os", "cmd"]),
        17,
        "",
        "undef: there is no os.cmd/0",
    );
    for words in [&["rpc", &peer, "1"][..], &["rpc", &peer, "--erlang", "1"]] {
        expect(&visit(words), 17, "", "cannot evaluate code");
    }
    for command in ["inspect", "top", "logs"] {
        let said = visit(&[command, &peer]);
        expect(&said, 17, "", "it is not a BEAM");
        assert!(!format!("{said:?}").contains("note:"), "{said:?}");
    }
    join.signal("TERM");
    let (_, log) = join.end();
    let visitors: Vec<&str> = log.lines().filter(|line| line.contains("nodeup")).collect();
    // Each name is an atom there for good. Twenty visits at once need four beyond the first 16.
    let is_ours = |line: &&str| {
        let (_, name) = line.split_once(" remsh")?;
        let number: u32 = name.split_once('@')?.0.parse().ok()?;
        (matches!(number, 0..16 | 32..256) && line.contains("(hidden)")).then_some(())
    };
    assert!(visitors.iter().all(|line| is_ours(line).is_some()), "{log}");
    assert!(visitors.len() >= 40 && !log.contains("WARN"), "{log}");
}

#[test]
fn usage_2() {
    let usage = |words: &[&str], err| {
        let output = beamlink(words, &[COOKIE]);
        expect(&output, 2, "", err);
    };
    usage(&["ping"], "<NODE>");
    usage(&["ping", "a@b@c"], "NODE: ");
    usage(&["ping", "a@b", "--timeout", "soon"], "5s or 500ms");
    usage(&["apply", "a@b", "lists"], "FUNCTION");
    usage(
        &["apply", "a@b", "lists", "sum", "[1"],
        "invalid term at byte 2",
    );
    usage(&["call", "a@b", "#Ref<1>", "1"], "#Ref<1>");
    usage(&["rpc", "a@b", ""], "there is no expression");
    usage(&["term", "encode", "{"], "invalid term");
    usage(&["term", "decode", "83"], "");
    usage(&["term", "decode", "xx"], "not valid hexadecimal");
    usage(&["man", "nothing"], "there is no command");
    expect(&beamlink(&["ping", "a@b"], &[]), 2, "", "no cookie");
}

/// A program that reads only stdout learns of it, too.
#[test]
fn settings_that_cannot_be_used_are_told_as_json() {
    let refused = |words: &[&str], vars: &[(&str, &str)], message: &str| {
        let output = beamlink(words, vars);
        let told: Value = serde_json::from_str(stdout(&output)).unwrap();
        let kind = (&told["ok"], &told["error"]["kind"]);
        assert_eq!(kind, (&false.into(), &"usage".into()), "{output:?}");
        let said = told["error"]["message"].as_str().unwrap();
        assert!(said.contains(message), "{output:?}");
        assert_eq!((output.status.code(), stderr(&output)), (Some(2), ""));
    };
    for words in [
        &["ping", "a@b", "--json"][..],
        &["validate", "--expect", "1", "--json"],
        &["doctor", "--json"],
    ] {
        // Without an EPMD port, the node of another test may be the host's only one, and lend its
        // cookie.
        refused(words, &[("ERL_EPMD_PORT", "1")], "no cookie");
    }
    refused(&["ping", "a@b"], &[("BEAMLINK_JSON", "1")], "no cookie");
    let nowhere = ["--json", "--config", "/nowhere"];
    for words in [
        &["names"][..],
        &["gossip", "listen"],
        &["gossip", "send", "--name", "a@b"],
    ] {
        refused(&[words, &nowhere].concat(), &[], "/nowhere");
    }
}

#[test]
fn host_not_resolved_10() {
    let output = beamlink(&["ping", "a@no-such-host.invalid"], &[COOKIE]);
    expect(
        &output,
        10,
        "",
        "a@no-such-host.invalid: cannot resolve its host name",
    );
    let output = beamlink(&["names", "no-such-host.invalid"], &[]);
    expect(&output, 10, "", "cannot resolve no-such-host.invalid");
}

#[test]
fn epmd_down_11() {
    let port = interop::tcp().to_string();
    let output = beamlink(&["ping", "a@localhost", "--epmd-port", &port], &[COOKIE]);
    expect(&output, 11, "", "is one running there?");
    let output = beamlink(&["names", "--json", "--epmd-port", &port], &[]);
    let told: Value = serde_json::from_str(stdout(&output)).unwrap();
    assert_eq!(
        (output.status.code(), &told["error"]["kind"]),
        (Some(11), &"epmd_down".into())
    );
}

#[test]
fn an_epmd_that_does_not_answer_16() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = silent.local_addr().unwrap().port().to_string();
    let silent = ["127.0.0.1", "--epmd-port", &port, "--timeout", "300ms"];
    let output = beamlink(&[&["names"], &silent[..]].concat(), &[]);
    expect(&output, 16, "", "did not answer within 300ms");
}

/// Starts `beamlink epmd`, and waits until it listens.
fn start_epmd(port: &str) -> ChildGuard {
    let child = Command::new(env!("CARGO_BIN_EXE_beamlink"))
        .args(["epmd", "--epmd-port", port, "--epmd-addr", "127.0.0.1"])
        .env_clear()
        .stderr(Stdio::null())
        .spawn_guarded()
        .unwrap();
    let end = Instant::now() + LONG;
    while TcpStream::connect(("127.0.0.1", port.parse::<u16>().unwrap())).is_err() {
        assert!(Instant::now() < end, "it does not listen");
        thread::sleep(Duration::from_millis(10));
    }
    child
}

#[test]
fn an_epmd_of_ours_knows_no_such_name_12_and_leaves_on_sigterm() {
    let port = interop::tcp().to_string();
    let mut epmd = start_epmd(&port);
    let output = beamlink(
        &["ping", "nobody@localhost", "--epmd-port", &port],
        &[COOKIE],
    );
    expect(&output, 12, "", "knows no node \"nobody\"");
    let empty = format!("epmd: up and running on port {port} with data:\n");
    expect(
        &beamlink(&["names", "--epmd-port", &port], &[]),
        0,
        &empty,
        "",
    );
    let second = beamlink(&["epmd", "--epmd-port", &port], &[]);
    expect(&second, 1, "", "in use");
    interop::signal(epmd.id(), "TERM");
    assert_eq!(epmd.wait().unwrap().code(), Some(0));
}

#[test]
fn refused_13() {
    let node = format!("a@127.0.0.1={}", interop::tcp());
    expect(
        &beamlink(&["ping", &node], &[COOKIE]),
        13,
        "",
        "no connection: ",
    );
}

#[test]
fn cookie_mismatch_14() {
    let (_join, peer) = peer();
    let output = beamlink(&["ping", &peer], &[("RELEASE_COOKIE", "other_cookie")]);
    expect(
        &output,
        14,
        "",
        "cookie mismatch: it does not accept the cookie from env RELEASE_COOKIE",
    );
    assert!(!stderr(&output).contains("other_cookie"));
    let output = beamlink(
        &["ping", &peer, "--json"],
        &[("RELEASE_COOKIE", "other_cookie")],
    );
    let told: Value = serde_json::from_str(stdout(&output)).unwrap();
    assert_eq!(
        (&told["ok"], &told["error"]["kind"]),
        (&false.into(), &"cookie_mismatch".into())
    );
    assert!(stdout(&output).starts_with("{\"ok\":false,") && stderr(&output).is_empty());
}

#[test]
fn flags_rejected_15() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let node = format!("old@127.0.0.1={}", listener.local_addr().unwrap().port());
    let old = thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let mut message = |bytes: &[u8]| {
            let length = (bytes.len() as u16).to_be_bytes();
            stream.write_all(&[&length, bytes].concat()).unwrap();
        };
        message(b"sok");
        // HANDSHAKE_23 and nothing else.
        let flags = 0x100_0000u64.to_be_bytes();
        let name = b"old@127.0.0.1";
        message(
            &[
                b"N",
                &flags[..],
                &[0; 4],
                &[0, 0, 0, 1],
                b"\0\x0d",
                &name[..],
            ]
            .concat(),
        );
        let _ = stream.read_to_end(&mut Vec::new());
    });
    expect(
        &beamlink(&["ping", &node], &[COOKIE]),
        15,
        "",
        "flags rejected: it lacks ",
    );
    old.join().unwrap();
}

#[test]
fn timeout_16() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let node = format!("a@127.0.0.1={}", silent.local_addr().unwrap().port());
    let begin = Instant::now();
    let output = beamlink(&["ping", &node, "--timeout", "300ms"], &[COOKIE]);
    expect(&output, 16, "", "timeout: not done within 300ms");
    // Without the flag, the handshake would give up after this time.
    assert!(begin.elapsed() < Duration::from_secs(7));
}

#[test]
fn terms_to_bytes_and_back() {
    let term = |words: &[&str]| beamlink(&[&["term"], words].concat(), &[]);
    expect(
        &term(&["encode", "{:ok, \"b\"}"]),
        0,
        "83680277026f6b6d0000000162\n",
        "",
    );
    expect(
        &term(&["encode", "[1,'B']", "--erlang", "--to", "base64"]),
        0,
        "g2wAAAACYQF3AUJq\n",
        "",
    );
    expect(
        &term(&["decode", "83 68 02 77 02 6F 6B 6D 00 00 00 01 62"]),
        0,
        "{:ok, \"b\"}\n",
        "",
    );
    let base64 = ["decode", "g2wAAAACYQF3AUJq", "--from", "base64", "-o"];
    expect(
        &term(&[&base64[..], &["erlang"]].concat()),
        0,
        "[1,'B']\n",
        "",
    );
    expect(
        &term(&[&base64[..], &["json"]].concat()),
        0,
        "[1,\"B\"]\n",
        "",
    );
    expect(&term(&["decode", "8361"]), 2, "", "truncated, at byte 2");
    for shown in ["<<131, 107, 0, 2, 50, 53>>", "<<131,107,0,2,\"25\">>\n"] {
        expect(&term(&["decode", shown]), 0, "~c\"25\"\n", "");
    }
    let cut = "<<131, 107, 0, 2, ...>>";
    expect(&term(&["decode", cut]), 2, "", "limit: :infinity");
    expect(&term(&["decode", "<<131, 1::3>>"]), 2, "", "not a binary");
    expect(&term(&["encode", "16#FF"]), 0, "8361ff\n", "");
    let raw = term(&["encode", "%{a: 1}", "--to", "raw"]);
    assert_eq!(raw.stdout, [131, 116, 0, 0, 0, 1, 119, 1, 97, 97, 1]);
}

#[test]
fn pages_for_packagers() {
    for shell in ["bash", "zsh", "fish"] {
        let script = beamlink(&["completions", shell], &[]);
        assert!(
            script.status.success() && stdout(&script).contains("epmd-port"),
            "{shell}"
        );
    }
    let page = beamlink(&["man"], &[]);
    assert!(stdout(&page).contains(".TH beamlink 1") && stdout(&page).contains("Exit status"));
    let page = beamlink(&["man", "rpc"], &[]);
    assert!(
        stdout(&page).contains(".TH beamlink-rpc 1"),
        "{}",
        stdout(&page)
    );
    assert!(stdout(&page).contains("Evaluate an expression on a node"));
}
