//! `beamlink join` as a process among others of its kind, at fixed ports without EPMD.

use std::io::{BufRead, BufReader, PipeReader, PipeWriter, Read, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use interop::{Beamlink, BeamlinkOptions, ChildGuard, SpawnGuarded as _, tcp_and_udp};
use serde_json::Value;

/// Far longer than anything here takes.
pub(crate) const LONG: Duration = Duration::from_secs(20);

pub(crate) struct Join {
    child: ChildGuard,
    events: Receiver<Value>,
}

impl Join {
    /// `name` takes connections on `port`; it has no EPMD and, unless told, no gossip.
    pub(crate) fn start(name: &str, port: u16, words: &[&str]) -> Join {
        Join::start_with(name, port, words, &[])
    }

    fn start_with(name: &str, port: u16, words: &[&str], variables: &[(&str, &str)]) -> Join {
        let command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
        Join::start_by(command, name, port, words, variables)
    }

    /// `command` runs beamlink with the arguments that are added to it.
    pub(crate) fn start_by(
        mut command: Command,
        name: &str,
        port: u16,
        words: &[&str],
        variables: &[(&str, &str)],
    ) -> Join {
        let mut child = command
            .args(["join", "--json", "--epmd", "none", "--name", name])
            .args(["--dist-port", &port.to_string()])
            .args(words)
            .env_clear()
            .env("BEAMLINK_STATE_DIR", "none")
            .env("BEAMLINK_COOKIE", "monster_cookie")
            .envs(variables.iter().copied())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn_guarded()
            .unwrap();
        let (tell, events) = channel();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        thread::spawn(move || {
            for line in stdout.lines().map_while(Result::ok) {
                let event = serde_json::from_str(&line).unwrap_or(Value::String(line));
                let _ = tell.send(event);
            }
        });
        Join { child, events }
    }

    /// The next event of this kind; others before it are passed over.
    pub(crate) fn wait(&self, kind: &str) -> Value {
        let end = Instant::now() + LONG;
        loop {
            let left = end.saturating_duration_since(Instant::now());
            let event = self.events.recv_timeout(left);
            let event = event.unwrap_or_else(|error| panic!("no event {kind}: {error}"));
            if event["event"] == kind {
                return event;
            }
        }
    }

    /// All events of the next `time`.
    fn during(&self, time: Duration) -> Vec<Value> {
        let end = Instant::now() + time;
        let mut events = Vec::new();
        loop {
            match self
                .events
                .recv_timeout(end.saturating_duration_since(Instant::now()))
            {
                Ok(event) => events.push(event),
                Err(RecvTimeoutError::Timeout) => return events,
                Err(RecvTimeoutError::Disconnected) => panic!("it left"),
            }
        }
    }

    pub(crate) fn os_pid(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn signal(&self, signal: &str) {
        interop::signal(self.child.id(), signal);
    }

    /// Its status, and all of its log.
    pub(crate) fn end(mut self) -> (ExitStatus, String) {
        let end = Instant::now() + LONG;
        let status = loop {
            match self.child.try_wait().unwrap() {
                Some(status) => break status,
                None if Instant::now() > end => panic!("it does not leave"),
                None => thread::sleep(Duration::from_millis(10)),
            }
        };
        let mut log = String::new();
        let mut stderr = self.child.stderr.take().unwrap();
        stderr.read_to_string(&mut log).unwrap();
        (status, log)
    }
}

fn alone(words: &[&str]) -> (Join, u16) {
    let port = tcp_and_udp();
    let join = Join::start("zz_alone@127.0.0.1", port, words);
    join.wait("ready");
    (join, port)
}

#[test]
fn two_nodes_meet_and_part() {
    let (a_port, b_port) = (tcp_and_udp(), tcp_and_udp());
    let a = Join::start("a@127.0.0.1", a_port, &["--no-gossip"]);
    let ready = a.wait("ready");
    assert_eq!(
        (&ready["node"], &ready["dist_port"]),
        (&"a@127.0.0.1".into(), &a_port.into())
    );
    let peer = format!("a@127.0.0.1={a_port}");
    let b = Join::start(
        "b@127.0.0.1",
        b_port,
        &["--no-gossip", "--peer", &peer, "--exit-when", "1"],
    );
    assert_eq!(b.wait("nodeup")["node"], "a@127.0.0.1");
    assert_eq!(b.end().0.code(), Some(0));

    assert_eq!(a.wait("nodeup")["node"], "b@127.0.0.1");
    let down = a.wait("nodedown");
    assert_eq!(
        (&down["node"], &down["reason"]),
        (&"b@127.0.0.1".into(), &"connection_closed".into())
    );
    a.signal("TERM");
    let (status, log) = a.end();
    assert_eq!(status.code(), Some(0));
    assert!(
        log.contains("nodeup: b@127.0.0.1") && log.contains("SIGTERM: shutting down"),
        "{log}"
    );
    assert!(
        !log.contains("monster_cookie") && !log.contains('\u{1b}'),
        "{log}"
    );
}

#[test]
fn sigint_leaves_with_status_0_and_timeout_with_16() {
    let (join, _) = alone(&["--no-gossip"]);
    join.signal("INT");
    assert_eq!(join.end().0.code(), Some(0));
    // The timeout includes the start of the node.
    let (join, _) = alone(&["--no-gossip", "--exit-when", "1", "--timeout", "3"]);
    assert_eq!(join.end().0.code(), Some(16));
}

#[test]
fn a_port_in_use_ends_with_status_1() {
    let taken = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let port = taken.local_addr().unwrap().port();
    let join = Join::start(
        "a@127.0.0.1",
        port,
        &["--no-gossip", "--dist-addr", "127.0.0.1"],
    );
    let (status, log) = join.end();
    assert_eq!(status.code(), Some(1));
    assert!(log.contains(&format!("127.0.0.1:{port}")), "{log}");
}

/// Before it is registered and meets anybody: started again and again, it would be a node that comes and goes.
#[test]
fn a_taken_http_port_is_found_first() {
    let taken = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let http = taken.local_addr().unwrap().to_string();
    let no_epmd = tcp_and_udp().to_string();
    let words = ["join", "--no-gossip", "--epmd", "external", "--http", &http];
    let words = [&words[..], &["--epmd-port", &no_epmd]].concat();
    let vars = [("BEAMLINK_COOKIE", "c"), ("BEAMLINK_STATE_DIR", "none")];
    let output = crate::cli::beamlink(&words, &vars);
    let log = crate::cli::stderr(&output);
    let says = format!("cannot serve HTTP on {http}");
    assert!(log.contains(&says), "{log}");
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn a_wrong_cookie_is_told_with_the_address_on_both_sides() {
    let (a, a_port) = alone(&["--no-gossip"]);
    let peer = format!("zz_alone@127.0.0.1={a_port}");
    let words = ["--no-gossip", "--peer", &peer, "--cookie", "other_cookie"];
    let b = Join::start("b@127.0.0.1", tcp_and_udp(), &words);
    let refused = b.wait("refused");
    assert_eq!(refused["reason"], "cookie_mismatch");
    assert_eq!(refused["node"], "zz_alone@127.0.0.1");
    assert_eq!(refused["address"], format!("127.0.0.1:{a_port}"));
    let refused = a.wait("refused");
    assert_eq!(refused["reason"], "cookie_mismatch");
    assert!(
        refused["address"]
            .as_str()
            .unwrap()
            .starts_with("127.0.0.1:"),
        "{refused}"
    );
    b.signal("TERM");
    let log = b.end().1;
    assert!(!log.contains("other_cookie"), "{log}");
}

#[test]
fn garbage_on_the_distribution_port_is_a_few_lines_only() {
    let (join, port) = alone(&["--no-gossip"]);
    for _ in 0..200 {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
        let _ = stream.read(&mut [0; 64]);
    }
    let refused = join.wait("refused");
    assert_eq!(
        (&refused["node"], &refused["reason"]),
        (&Value::Null, &"not_a_node".into())
    );
    let more = join.during(Duration::from_millis(500));
    assert!(more.len() < 5, "{more:?}");
    join.signal("TERM");
    assert_eq!(join.end().0.code(), Some(0));
}

#[test]
fn a_flood_of_heartbeats_that_are_none_is_a_few_lines_only() {
    let port = tcp_and_udp();
    let words = [
        "--if-addr",
        "127.0.0.1",
        "--broadcast-only",
        "--multicast-addr",
        "127.255.255.255",
    ];
    let gossip_port = port.to_string();
    let (join, _) = alone(&[&words[..], &["--gossip-port", &gossip_port]].concat());
    let sender = UdpSocket::bind(("127.0.0.1", 0)).unwrap();
    for _ in 0..2000 {
        sender
            .send_to(b"heartbeat::{\"node\":\"a@b\"}", ("127.0.0.1", port))
            .unwrap();
    }
    let rejected = join.wait("heartbeat_rejected");
    assert_eq!(
        (&rejected["source"], &rejected["reason"]),
        (&"127.0.0.1".into(), &"malformed".into())
    );
    assert_eq!(rejected["count"], 1);
    let more = join.during(Duration::from_millis(500));
    assert!(more.len() < 5, "{more:?}");
}

/// Without a file to spare the gossip socket says so each time that it is asked.
#[test]
fn a_gossip_socket_that_fails_costs_no_processor() {
    let port = tcp_and_udp();
    let (dist, gossip) = (tcp_and_udp().to_string(), port.to_string());
    let options = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
        .args(&["--epmd", "none", "--name", "a@127.0.0.1", "--cookie", "c"])
        .args(&["--dist-port", &dist, "--gossip-port", &gossip])
        .args(&["--if-addr", "127.0.0.1", "--multicast-addr", "127.0.0.1"]);
    let node = Beamlink::start(options);
    node.wait_event(LONG, |event| event["event"] == "ready");
    node.limit_files(3);
    // It begins to wait anew.
    let sender = UdpSocket::bind(("127.0.0.1", 0)).unwrap();
    sender.send_to(b"?", ("127.0.0.1", port)).unwrap();
    node.wait_event(LONG, |event| event["event"] == "heartbeat_rejected");
    let before = node.cpu().unwrap();
    thread::sleep(Duration::from_secs(1));
    let used = node.cpu().unwrap() - before;
    assert!(used < Duration::from_millis(300), "{used:?}");
}

#[test]
fn closed_stdout_is_a_reason_to_leave() {
    let mut child = Command::new(env!("CARGO_BIN_EXE_beamlink"))
        .args([
            "join",
            "--json",
            "--no-gossip",
            "--epmd",
            "none",
            "--name",
            "a@127.0.0.1",
        ])
        .args(["--dist-port", &tcp_and_udp().to_string()])
        .env_clear()
        .env("BEAMLINK_COOKIE", "monster_cookie")
        .stdout(crate::harness::closed_pipe())
        .stderr(Stdio::null())
        .spawn_guarded()
        .unwrap();
    let end = Instant::now() + LONG;
    while child.try_wait().unwrap().is_none() {
        assert!(Instant::now() < end, "it does not leave");
        thread::sleep(Duration::from_millis(10));
    }
    assert_eq!(child.wait().unwrap().code(), Some(0));
}

/// A command whose output goes to a pipe that is full: its reader has stopped.
struct Unread {
    child: ChildGuard,
    _reader: PipeReader,
}

impl Unread {
    fn start(words: &[&str], output: fn(&mut Command, PipeWriter) -> &mut Command) -> Unread {
        let (reader, mut writer) = std::io::pipe().unwrap();
        // As much as a pipe takes (pipe(7)).
        writer.write_all(&[b'\n'; 65536]).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
        command
            .args(words)
            .env_clear()
            .env("BEAMLINK_STATE_DIR", "none")
            .env("BEAMLINK_COOKIE", "monster_cookie")
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        Unread {
            child: output(&mut command, writer).spawn_guarded().unwrap(),
            _reader: reader,
        }
    }

    /// Until another command, which asks it something, ends well.
    fn answers(&self, words: &[&str]) {
        let begin = Instant::now();
        let asks = || {
            let mut ask = Command::new(env!("CARGO_BIN_EXE_beamlink"));
            ask.args(words).env_clear();
            ask.env("BEAMLINK_COOKIE", "monster_cookie");
            ask.output().unwrap().status.success()
        };
        while !asks() {
            assert!(begin.elapsed() < LONG, "it does not answer");
            thread::sleep(Duration::from_millis(20));
        }
    }

    fn leaves_when_told(mut self) {
        interop::signal(self.child.id(), "TERM");
        let begin = Instant::now();
        let status = loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                break status;
            }
            assert!(begin.elapsed() < LONG, "it does not leave");
            thread::sleep(Duration::from_millis(10));
        };
        assert!(status.success(), "{status}");
    }
}

/// The node runs, and leaves on a signal.
#[test]
fn who_stops_reading_events_stops_nothing_else() {
    let address = format!("unread@localhost={}", tcp_and_udp());
    let (name, port) = address.split_once('=').unwrap();
    let words = ["join", "--json", "--epmd", "none", "--no-gossip"];
    let words = [&words[..], &["--name", name, "--dist-port", port]].concat();
    let unread = Unread::start(&words, Command::stdout);
    unread.answers(&["ping", &address]);
    unread.leaves_when_told();
}

/// Nor does a peer lose it.
#[test]
fn who_stops_reading_the_log_stops_nothing_else() {
    let address = format!("unread@127.0.0.1={}", tcp_and_udp());
    let (name, port) = address.split_once('=').unwrap();
    let words = ["join", "--epmd", "none", "--no-gossip", "--log", "trace"];
    let ticks = ["--net-ticktime", "1"];
    let at = ["--name", name, "--dist-port", port];
    let unread = Unread::start(&[&words[..], &ticks, &at].concat(), Command::stderr);
    unread.answers(&["ping", &address]);
    let words = ["--no-gossip", "--peer", &address];
    let peer = Join::start(
        "zz_peer@127.0.0.1",
        tcp_and_udp(),
        &[&words[..], &ticks].concat(),
    );
    peer.wait("nodeup");
    let events = peer.during(Duration::from_secs(3));
    assert!(events.is_empty(), "{events:?}");
    unread.leaves_when_told();
    assert_eq!(peer.wait("nodedown")["reason"], "connection_closed");
}

#[test]
fn an_epmd_needs_no_reader_of_its_log() {
    let port = tcp_and_udp().to_string();
    let unread = Unread::start(&["epmd", "--epmd-port", &port], Command::stderr);
    unread.answers(&["names", "--epmd-port", &port]);
    unread.leaves_when_told();
}

/// A binary without OpenTelemetry refuses the flag, and only warns about the variable, which is meant for all programs.
#[cfg(not(feature = "otel"))]
#[test]
fn without_opentelemetry_the_flag_is_refused() {
    let run = |words: &[&str], name: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
        command.args([
            "join",
            "--print-config",
            "--cookie",
            "c",
            "--name",
            "a@localhost",
        ]);
        command.args(words).env_clear();
        command.env(name, "http://127.0.0.1:4318").output().unwrap()
    };
    let says = "this beamlink was built without OpenTelemetry";
    let flag = ["--otlp", "http://127.0.0.1:4318"];
    for output in [run(&flag, "UNUSED"), run(&[], "BEAMLINK_OTLP")] {
        assert_eq!(output.status.code(), Some(2));
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(
            said.contains(says) && said.contains("--features otel"),
            "{said}"
        );
    }
    let output = run(&[], "OTEL_EXPORTER_OTLP_ENDPOINT");
    assert_eq!(output.status.code(), Some(0));
    assert!(String::from_utf8_lossy(&output.stderr).contains(says));
}

/// `join` on a terminal of its own, with this `NO_COLOR`: what it shows there.
fn on_a_terminal(no_color: &str) -> std::io::Result<String> {
    let port = tcp_and_udp();
    let words = format!(
        "'{}' join --no-gossip --epmd none --name zz_tty@127.0.0.1 --dist-port {port} \
         --exit-when 1 --timeout 3",
        env!("CARGO_BIN_EXE_beamlink")
    );
    let output = Command::new("script")
        .args(["--quiet", "--return", "--command", &words, "/dev/null"])
        .env_clear()
        .env("SHELL", "/bin/sh")
        .env("BEAMLINK_STATE_DIR", "none")
        .env("BEAMLINK_COOKIE", "monster_cookie")
        .env("NO_COLOR", no_color)
        .stdin(Stdio::null())
        .output()?;
    assert_eq!(output.status.code(), Some(16), "{output:?}");
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn the_log_has_colours_on_a_terminal_unless_told_otherwise() {
    for (no_color, is_coloured) in [("", true), ("1", false)] {
        match on_a_terminal(no_color) {
            Ok(shown) => {
                assert!(shown.contains("INFO"), "{shown}");
                assert!(shown.contains("--timeout expired"), "{shown}");
                assert_eq!(shown.contains("\u{1b}["), is_coloured, "{shown:?}");
            }
            Err(error) => {
                let missing = interop::Missing(format!("script: {error}"));
                missing.skip();
            }
        }
    }
}

/// The guest once wrote the file on a thread of tokio, and answered nobody while the disk stalled.
#[test]
fn a_state_file_that_blocks_holds_up_neither_the_node_nor_its_stop() {
    let folder = tempfile::tempdir().unwrap();
    // Opening a FIFO for writing blocks, as it does for a file on a frozen file system.
    let mut mkfifo = Command::new("mkfifo");
    mkfifo.arg(folder.path().join("a@127.0.0.1.alive"));
    assert!(mkfifo.status().unwrap().success());
    let (port, directory) = (tcp_and_udp(), folder.path().to_str().unwrap());
    // Give tokio one thread, because a second one often hides that the first is blocked.
    let variables = [
        ("BEAMLINK_STATE_DIR", directory),
        ("TOKIO_WORKER_THREADS", "1"),
    ];
    let guest = Join::start_with("a@127.0.0.1", port, &["--no-gossip"], &variables);
    guest.wait("ready");
    let peer = format!("a@127.0.0.1={port}");
    // Each arrival and each departure asks for a write. The guest must keep answering after them.
    for name in ["b@127.0.0.1", "c@127.0.0.1", "d@127.0.0.1"] {
        let words = ["--no-gossip", "--peer", &peer, "--exit-when", "1"];
        assert_eq!(
            Join::start(name, tcp_and_udp(), &words).end().0.code(),
            Some(0)
        );
        assert_eq!(guest.wait("nodedown")["node"], name);
    }
    guest.signal("TERM");
    assert_eq!(guest.end().0.code(), Some(0));
}

/// Anybody can make `/tmp/beamlink-<uid>`.
#[test]
fn a_state_folder_that_others_have_taken_keeps_nobody_from_starting() {
    use std::os::unix::fs::MetadataExt as _;

    let folder = tempfile::tempdir().unwrap();
    let uid = folder.path().metadata().unwrap().uid();
    std::fs::write(folder.path().join(format!("beamlink-{uid}")), "").unwrap();
    for home in ["home", "beamlink-home/nobody"] {
        let home = folder.path().join(home);
        let port = interop::tcp().to_string();
        let words = ["--epmd", "none", "--no-gossip", "--name", "taken@localhost"];
        let mut child = Command::new(env!("CARGO_BIN_EXE_beamlink"))
            .args(["join", "--json", "--timeout", "1", "--dist-port", &port])
            .args(words)
            .env_clear()
            .env("TMPDIR", folder.path())
            .env("HOME", &home)
            .env("BEAMLINK_COOKIE", "c")
            .stdout(Stdio::piped())
            .spawn_guarded()
            .unwrap();
        let mut line = String::new();
        let mut stdout = BufReader::new(child.stdout.take().unwrap());
        stdout.read_line(&mut line).unwrap();
        assert!(line.contains("ready"), "{line}");
        assert_eq!(child.wait().unwrap().code(), Some(16));
        // Where not even the home can be written to, it starts as well.
        std::fs::write(folder.path().join("beamlink-home"), "").unwrap();
    }
    assert!(folder.path().join("home/.local/state/beamlink").is_dir());
}
