//! `beamlink events`, the examples, and the stores in `/api/cluster`.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use beamlink::eventstore::Expected::Any;
use beamlink::eventstore::NewEvent;
use interop::{Beamlink, BeamlinkOptions, ChildGuard, Program, SpawnGuarded as _};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::eventstore::ground::{COOKIE, LIMIT, OpenStore, eventually, on_ground};

pub(crate) const BEAMLINK: &str = env!("CARGO_BIN_EXE_beamlink");

#[test]
fn programs_use_the_store() {
    on_ground(&[
        health_names_the_leader,
        a_stream_is_copied,
        streams_that_would_block_are_waited_for,
        a_printed_pid_is_stored,
        failures_have_a_status_and_a_reason,
        tail_continues_after_ctrl_z,
        a_gateway_is_enough,
    ]);
}

#[test]
#[ignore = "system"]
fn the_examples_use_the_store() {
    on_ground(&[the_examples_keep_accounts]);
}

#[test]
#[ignore = "long"]
fn inspect_finds_nothing_on_a_busy_store() {
    on_ground(&[nothing_is_found]);
}

fn nothing_is_found(ground: &mut OpenStore) {
    for round in 0..5 {
        let mut command = Command::new(BEAMLINK);
        command.args(["inspect", "--all", ground.cluster.members[0].name()]);
        let mut child = prepared(ground, &mut command).spawn_guarded().unwrap();
        let mut appended = 0;
        while child.try_wait().unwrap().is_none() {
            appended += 1;
            let id = format!("event-{round}-{appended}");
            ground.append(&format!("busy-{round}"), Any, &id).unwrap();
            // The stand-in keeps its events in an ETS table, whose quick growth is a true finding.
            if !ground.cluster.is_real() {
                std::thread::sleep(std::time::Duration::from_millis(40));
            }
        }
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success() && appended > 10, "{output:?}");
    }
}

/// Gives a program the settings of the cluster, and pipes.
pub(crate) fn prepared<'a>(ground: &OpenStore, command: &'a mut Command) -> &'a mut Command {
    command
        .env("RELEASE_COOKIE", COOKIE)
        .env("ERL_EPMD_PORT", ground.epmd.port().to_string())
        // The last member is a follower, so it passes the requests on.
        .env(
            "BEAMLINK_EVENTS_NODE",
            ground.cluster.members.last().unwrap().name(),
        )
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
}

/// Returns `beamlink events WORDS`.
pub(crate) fn events(ground: &OpenStore, words: &str) -> Command {
    let mut command = Command::new(BEAMLINK);
    command.arg("events").args(words.split(' '));
    prepared(ground, &mut command).env("BEAMLINK_TIMEOUT", "60");
    command
}

fn spawn(ground: &OpenStore, command: &mut Command, input: &str) -> ChildGuard {
    let mut child = prepared(ground, command).spawn_guarded().unwrap();
    child
        .stdin
        .take()
        .unwrap()
        .write_all(input.as_bytes())
        .unwrap();
    child
}

pub(crate) fn start(ground: &OpenStore, words: &str, input: &str) -> ChildGuard {
    spawn(ground, &mut events(ground, words), input)
}

/// Returns stdout and stderr of a program that must end with `status`.
#[track_caller]
pub(crate) fn output(child: ChildGuard, status: i32) -> String {
    let output = child.wait_with_output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(status), "{text}");
    text
}

#[track_caller]
pub(crate) fn done(ground: &OpenStore, words: &str) -> String {
    output(start(ground, words, ""), 0)
}

fn a_printed_pid_is_stored(ground: &mut OpenStore) {
    done(
        ground,
        "append pids seen [#PID<0.1.0>] --metadata [<0.2.0>]",
    );
    let stored = done(ground, "read pids --json");
    let has_both = stored.contains(",1,0,") && stored.contains(",2,0,");
    assert!(has_both && !stored.contains("nonode@nohost"), "{stored}");
}

fn a_stream_is_copied(ground: &mut OpenStore) {
    let said = done(ground, "append orders placed {:cents,42} --metadata [:ada]");
    assert_eq!(said, "1 stored; orders is at version 0\n");
    output(
        start(ground, "append orders", &"{\"type\":\"seen\"}\n".repeat(45)),
        0,
    );
    done(ground, "append orders paid\x1b[2J\n {\"b\":1,\"a\":2}");
    let last = done(ground, "read orders --backwards --count 1");
    assert!(
        last.contains("  orders  46  paid") && last.ends_with("{\"b\":1,\"a\":2}\n"),
        "{last}"
    );
    assert!(!last.trim_end().contains(['\x1b', '\n']), "{last:?}");
    // The second copy completes the first one.
    for read in ["read orders --json --count 30", "read orders --json"] {
        output(
            start(
                ground,
                "append copy --json --expect none",
                &done(ground, read),
            ),
            0,
        );
    }
    let [orders, copy] = ["orders", "copy"].map(|stream| {
        let events = ground.run(ground.store.read(stream).all()).unwrap();
        events.into_iter().map(NewEvent::from).collect::<Vec<_>>()
    });
    assert_eq!(orders, copy);
    let streams: Value = serde_json::from_str(&done(ground, "streams --json")).unwrap();
    assert_eq!(
        streams["value"][0],
        json!({"stream": "copy", "version": 46})
    );
}

fn failures_have_a_status_and_a_reason(ground: &mut OpenStore) {
    for (words, input, status, reason) in [
        (
            "append orders t --expect 3",
            "",
            17,
            "expected version 3, found version 46",
        ),
        (
            "append half",
            "{\"type\":\"t\"}\nnonsense",
            2,
            "1 stored, then: line 2",
        ),
        ("append  t", "", 2, "1 to 226"),
        ("read missing", "", 17, "no stream \"missing\""),
        ("tail orders --from 99", "", 2, "next version is 47"),
        ("streams --store other", "", 17, "reg_gh"),
    ] {
        let said = output(start(ground, words, input), status);
        assert!(said.contains(reason), "{words}: {said}");
    }
}

fn tail_continues_after_ctrl_z(ground: &mut OpenStore) {
    ground.append("tailed", Any, "a b").unwrap();
    let mut tail = start(ground, "tail --from-start --type a --type c --count 2", "");
    let mut lines = BufReader::new(tail.stdout.take().unwrap())
        .lines()
        .map(Result::unwrap);
    assert!(lines.next().unwrap().ends_with("tailed  0  a  1"));
    kill_process(Pid::from_child(&tail), Signal::TSTP).unwrap();
    let status = format!("/proc/{}/status", tail.id());
    eventually(|| std::fs::read_to_string(&status).unwrap().find("(stopped)"));
    ground.append("tailed", Any, "c").unwrap();
    kill_process(Pid::from_child(&tail), Signal::CONT).unwrap();
    assert!(lines.next().unwrap().ends_with("tailed  2  c  1"));
    output(tail, 0);
}

fn example(name: &str) -> PathBuf {
    let path = Path::new(BEAMLINK).with_file_name("examples").join(name);
    assert!(
        path.exists(),
        "run cargo build --examples: there is no {path:?}"
    );
    path
}

fn the_examples_keep_accounts(ground: &mut OpenStore) {
    let (peer, port) = (
        ground.cluster.members[0].name(),
        ground.epmd.port().to_string(),
    );
    let name = |number: u32| format!("zz_maint_example{number}@localhost");
    let handler = |number, commands: &str| {
        spawn(
            ground,
            Command::new(example("command_handler")).args([&name(number), peer]),
            commands,
        )
    };
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("balances.json");
    let project = |number, last: &str| {
        let env = [
            ("RELEASE_COOKIE", COOKIE),
            ("ERL_EPMD_PORT", &port),
            ("PROJECTION_FILE", file.to_str().unwrap()),
        ];
        let program = Program::start(&example("projection"), None, &[&name(number), peer], &env);
        program.wait_line(LIMIT, |line| line == last);
        program.output().matches("account-ada").count()
    };
    output(handler(0, "ada 105\n"), 0);
    assert_eq!(project(1, "account-ada: 105"), 1);
    let racing = [2, 3].map(|number| handler(number, &"ada -10\n".repeat(10)));
    let said = racing.map(|child| output(child, 0)).concat();
    assert_eq!(said.matches("booked").count(), 10, "{said}");
    assert_eq!(project(4, "account-ada: 5"), 10);
}

fn a_gateway_is_enough(ground: &mut OpenStore) {
    let gateway = ground.cluster.gateway();
    done(
        ground,
        &format!("append gated t --id a --node {}", gateway.name()),
    );
    assert_eq!(ground.ids("gated"), "a");
}

/// Another test runs this, because the fourth visible node that comes or goes within 6 s empties a real store.
pub(crate) fn the_page_gets_the_number_of_streams(ground: &mut OpenStore) {
    let (http, port) = (
        format!("127.0.0.1:{}", interop::tcp()),
        ground.epmd.port().to_string(),
    );
    let options = BeamlinkOptions::new(BEAMLINK)
        .args(&[
            "--name",
            "zz_maint_page@localhost",
            "--no-gossip",
            "--dist-addr",
            "127.0.0.1",
        ])
        .args(&[
            "--peer",
            ground.cluster.members[0].name(),
            "--epmd-port",
            &port,
            "--http",
            &http,
        ]);
    let _guest = Beamlink::start(options.env("RELEASE_COOKIE", COOKIE));
    let streams = eventually(|| {
        let (mut socket, mut answer) = (TcpStream::connect(&http).ok()?, String::new());
        socket
            .write_all(b"GET /api/cluster HTTP/1.0\r\n\r\n")
            .ok()?;
        socket.read_to_string(&mut answer).ok()?;
        let cluster: Value = serde_json::from_str(answer.split_once("\r\n\r\n")?.1).ok()?;
        cluster["stores"][0]["streams"].as_u64()
    });
    assert_eq!(
        streams as usize,
        ground.run(ground.store.streams()).unwrap().len()
    );
}

fn health_names_the_leader(ground: &mut OpenStore) {
    let said = done(ground, "health");
    assert!(
        said.starts_with("reg_gh accepts appends") && said.contains("leader"),
        "{said}"
    );
}

/// Needs a store of which one member is left.
pub(crate) fn health_fails_without_a_quorum(ground: &mut OpenStore) {
    let said = output(start(ground, "health", ""), 17);
    assert!(
        said.contains("no quorum: 1 of 3") && said.contains("no answer  unknown"),
        "{said}"
    );
}

fn streams_that_would_block_are_waited_for(ground: &mut OpenStore) {
    let run = |words: &str, input: &[u8]| {
        let (status, output) = crate::harness::run_non_blocking(events(ground, words), input);
        assert_eq!(
            status,
            Some(0),
            "{words}: {}",
            String::from_utf8_lossy(&output)
        );
        output
    };
    let line = format!("{}\n", json!({"type": "t", "data": "x".repeat(100_000)}));
    run("append waited", line.repeat(10).as_bytes());
    let read = String::from_utf8(run("read waited --json", b"")).unwrap();
    assert_eq!(read.lines().filter(|line| line.len() > 100_000).count(), 10);
    let export = events(ground, "export -").output().unwrap().stdout;
    assert!(run("export -", b"").len() > export.len());
    run("import -", &export);
}
