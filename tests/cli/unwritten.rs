//! Commands whose stdout or stderr is full or closed: none panics, and no output is lost without a word.

use std::fs::File;
use std::io::{Read, pipe};
use std::process::{Command, Output, Stdio};

use interop::SpawnGuarded as _;

use crate::cli::join::Join;
use crate::harness::{closed_pipe, run_non_blocking};

const PEER: &str = "zz_peer@127.0.0.1";

/// Something to ask for each command that needs it.
struct Targets {
    _join: Join,
    node: String,
    http: String,
    gossip_port: String,
}

impl Targets {
    fn start() -> Targets {
        let (port, http) = (interop::tcp(), interop::tcp());
        let address = format!("127.0.0.1:{http}");
        let join = Join::start(PEER, port, &["--no-gossip", "--http", &address]);
        join.wait("ready");
        Targets {
            _join: join,
            node: format!("{PEER}={port}"),
            http: format!("http://{address}/health"),
            gossip_port: interop::tcp().to_string(),
        }
    }

    fn commands(&self) -> Vec<Vec<&str>> {
        let node = &*self.node;
        vec![
            vec!["--help"],
            vec!["--version"],
            vec!["ping", "--help"],
            vec!["join", "--print-config"],
            vec!["config"],
            vec!["config", "--json"],
            vec!["explain"],
            vec!["explain", "--all"],
            vec!["completions", "bash"],
            vec!["man"],
            vec!["term", "encode", "1"],
            vec!["term", "encode", "1", "--to", "raw"],
            vec!["term", "decode", "836101"],
            vec!["health", &self.http],
            vec!["ping", node],
            vec!["ping", node, "--json"],
            vec!["apply", node, "erlang", "node"],
            vec!["nodes", node, "--all", "-o", "elixir"],
            vec!["doctor", node, "--only", "nodes"],
            vec!["doctor", node, "--only", "nodes", "--json"],
            vec!["validate", node, "--expect", "1"],
            vec![
                "gossip",
                "send",
                "--name",
                "a@b",
                "--multicast-addr",
                "127.0.0.1",
                "--gossip-port",
                &self.gossip_port,
            ],
        ]
    }
}

fn run(words: &[&str], stdout: impl Into<Stdio>, stderr: impl Into<Stdio>) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
    let command = command
        .args(words)
        .env_clear()
        .env("RELEASE_COOKIE", "monster_cookie");
    let child = command
        .stdout(stdout)
        .stderr(stderr)
        .spawn_guarded()
        .unwrap();
    child.wait_with_output().unwrap()
}

fn full() -> File {
    File::options().write(true).open("/dev/full").unwrap()
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

#[test]
fn a_full_disk_is_status_19_and_a_closed_pipe_is_no_fault() {
    let ground = Targets::start();
    for words in ground.commands() {
        let usual = run(&words, Stdio::piped(), Stdio::piped());
        assert!(!usual.stdout.is_empty(), "{words:?}: {usual:?}");

        let lost = run(&words, full(), Stdio::piped());
        let said = text(&lost.stderr);
        assert_eq!(lost.status.code(), Some(19), "{words:?}: {said}");
        let why = "beamlink: cannot write to stdout: No space left on device";
        let lines = said.lines().filter(|line| line.starts_with(why));
        assert_eq!(lines.count(), 1, "{words:?}: {said}");

        let unread = run(&words, closed_pipe(), Stdio::piped());
        assert_eq!(unread.status.code(), usual.status.code(), "{words:?}");
        assert_eq!(text(&unread.stderr), text(&usual.stderr), "{words:?}");

        // Messages are lost here, where there are any. The output is whole.
        let mute = run(&words, Stdio::piped(), full());
        let status = match usual.status.code() {
            Some(0) if !usual.stderr.is_empty() => Some(19),
            status => status,
        };
        assert_eq!(mute.status.code(), status, "{words:?}: {usual:?}");
        assert_eq!(mute.stdout.is_empty(), usual.stdout.is_empty(), "{words:?}");
        let unheard = run(&words, Stdio::piped(), closed_pipe());
        assert_eq!(unheard.status.code(), usual.status.code(), "{words:?}");
    }
}

#[test]
fn a_stream_that_would_block_is_waited_for() {
    let ground = Targets::start();
    let mut commands = ground.commands();
    commands.extend([vec!["jion"], vec!["ping", "a@127.0.0.1=1"]]);
    let check = |words: &[&str]| {
        let usual = run(words, Stdio::piped(), Stdio::piped());
        let mut command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
        command.args(words).env_clear();
        command.env("RELEASE_COOKIE", "monster_cookie");
        let (status, output) = run_non_blocking(command, b"");
        let lines = |bytes: &[u8]| bytes.iter().filter(|byte| **byte == b'\n').count();
        let expected = lines(&usual.stdout) + lines(&usual.stderr);
        assert_eq!(
            (status, lines(&output)),
            (usual.status.code(), expected),
            "{words:?}"
        );
        assert!(!output.is_empty(), "{words:?}");
    };
    // Run together only those that visit no node, because a report may list other visits.
    let (visits, others): (Vec<_>, Vec<_>) = commands
        .iter()
        .partition(|words| words.contains(&&*ground.node));
    std::thread::scope(|threads| {
        for words in others {
            threads.spawn(move || check(words));
        }
        visits.into_iter().for_each(|words| check(words));
    });
}

#[test]
fn a_message_that_cannot_be_written_leaves_the_status() {
    for (words, status) in [
        (&["health", "http://127.0.0.1:1/"][..], 1),
        (&["ping", "a@b@c"], 2),
        (&["ping", "a@127.0.0.1=1"], 13),
        (&["jion"], 2),
        (&["explain", "nothing"], 2),
        (&["top", "http://127.0.0.1:1/"], 1),
    ] {
        for stderr in [Stdio::from(full()), closed_pipe()] {
            assert_eq!(
                run(words, Stdio::null(), stderr).status.code(),
                Some(status),
                "{words:?}"
            );
        }
    }
}

/// It leaves the cluster, as nobody hears its events.
#[test]
fn a_node_whose_events_cannot_be_written_ends() {
    let port = interop::tcp().to_string();
    let join = [
        "join",
        "--json",
        "--epmd",
        "none",
        "--no-gossip",
        "--state-dir",
        "none",
        "--name",
        PEER,
        "--dist-port",
        &port,
    ];
    let lost = run(&join, full(), Stdio::piped());
    let log = text(&lost.stderr);
    assert_eq!(lost.status.code(), Some(19), "{log}");
    assert!(
        log.contains("cannot write events to stdout (No space left on device"),
        "{log}"
    );
    assert_eq!(
        run(&join, closed_pipe(), Stdio::piped()).status.code(),
        Some(0)
    );
}

/// The first line is read, and nothing more.
#[test]
fn a_reader_that_has_seen_enough_ends_the_command() {
    for (words, status) in [
        (&["explain", "--all"][..], 0),
        (&["completions", "bash"], 0),
    ] {
        let (mut reader, writer) = pipe().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
        let command = command.args(words).stdout(writer).stderr(Stdio::piped());
        let child = command.spawn_guarded().unwrap();
        reader.read_exact(&mut [0; 10]).unwrap();
        drop(reader);
        let output = child.wait_with_output().unwrap();
        assert_eq!(
            (output.status.code(), text(&output.stderr)),
            (Some(status), "")
        );
    }
}
