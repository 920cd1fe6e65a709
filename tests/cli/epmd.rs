//! The addresses on which our EPMD listens, both that of `beamlink epmd` and that of `beamlink join`.

use std::io::{BufRead, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::os::unix::net::UnixDatagram;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use interop::{ChildGuard, SpawnGuarded as _};

use crate::cli::join::{Join, LONG};
use crate::cli::{beamlink, stderr};

struct Served(ChildGuard, u16);

impl Served {
    /// Returns when it listens.
    fn start(words: &[&str], variable: (&str, &str)) -> Served {
        let port = interop::tcp();
        let child = Command::new(env!("CARGO_BIN_EXE_beamlink"))
            .args(words)
            .args(["--epmd-port", &port.to_string()])
            .env_clear()
            .env(variable.0, variable.1)
            .stderr(Stdio::null())
            .spawn_guarded()
            .unwrap();
        let served = Served(child, port);
        served.wait();
        served
    }

    fn wait(&self) {
        let begin = Instant::now();
        while !self.at(1) {
            assert!(begin.elapsed() < LONG, "it does not listen");
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// Whether it takes connections at this address of loopback.
    fn at(&self, last: u8) -> bool {
        TcpStream::connect((Ipv4Addr::new(127, 0, 0, last), self.1)).is_ok()
    }
}

#[test]
fn kill_stops_an_epmd_without_nodes() {
    let mut served = Served::start(&["epmd"], ("ERL_EPMD_ADDRESS", "127.0.0.1"));
    let ask = |request: &[u8]| {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, served.1)).unwrap();
        let mut reply = [0; 2];
        stream.write_all(request).unwrap();
        stream.read_exact(&mut reply).unwrap();
        (reply, stream)
    };
    let (_, registration) = ask(b"\0\x0ex\x12\x34M\0\0\x06\0\x05\0\x01a\0\0");
    assert_eq!(&ask(b"\0\x01k").0, b"NO");
    drop(registration);
    let begin = Instant::now();
    while &ask(b"\0\x01k").0 != b"OK" {
        assert!(begin.elapsed() < LONG, "it refuses");
    }
    assert!(served.0.wait().unwrap().success());
}

/// As in a container whose limit cannot be raised.
#[test]
fn idle_connections_to_the_epmd_keep_nobody_out() {
    if let Err(missing) = interop::allow_open_files(1010) {
        return missing.skip();
    }
    let [epmd, dist, http] = [(); 3].map(|()| interop::tcp().to_string());
    let join = format!(
        "ulimit -n 1024; exec '{}' join --epmd embedded --no-gossip --state-dir none \
         --name zz@localhost --epmd-port {epmd} --dist-port {dist} --http 127.0.0.1:{http}",
        env!("CARGO_BIN_EXE_beamlink")
    );
    let mut child = Command::new("sh")
        .args(["-c", &join])
        .env("RELEASE_COOKIE", "monster_cookie")
        .stderr(Stdio::piped())
        .spawn_guarded()
        .unwrap();
    let mut log = BufReader::new(child.stderr.take().unwrap());
    let mut line = String::new();
    while !line.contains("ready: ") {
        line.clear();
        assert!(log.read_line(&mut line).unwrap() > 0, "it has ended");
    }
    let epmd_port = epmd.parse().unwrap();
    let connect = |_| TcpStream::connect((Ipv4Addr::LOCALHOST, epmd_port)).unwrap();
    let idle: Vec<TcpStream> = (0..1010).map(connect).collect();
    let begin = Instant::now();
    let vars = [
        ("RELEASE_COOKIE", "monster_cookie"),
        ("ERL_EPMD_PORT", &epmd),
    ];
    let health = format!("http://127.0.0.1:{http}/health");
    for words in [
        &["names"][..],
        &["ping", "zz@localhost"],
        &["health", &health],
    ] {
        let output = beamlink(words, &vars);
        assert!(output.status.success(), "{words:?}: {output:?}");
    }
    // A second of the fault was worth 30 lines.
    thread::sleep(Duration::from_secs(1).saturating_sub(begin.elapsed()));
    drop(idle);
    interop::signal(child.id(), "TERM");
    assert!(child.wait().unwrap().success());
    let lines: Vec<String> = log.lines().map_while(Result::ok).collect();
    assert!(lines.len() < 25, "{lines:#?}");
}

#[test]
fn the_limit_of_open_files_is_raised() {
    let port = interop::tcp().to_string();
    let epmd = format!(
        "ulimit -Sn 256; exec '{}' epmd --epmd-port {port}",
        env!("CARGO_BIN_EXE_beamlink")
    );
    let child = Command::new("sh")
        .args(["-c", &epmd])
        .stderr(Stdio::null())
        .spawn_guarded()
        .unwrap();
    let served = Served(child, port.parse().unwrap());
    served.wait();
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", served.0.id())).unwrap();
    let files = limits
        .lines()
        .find_map(|line| line.strip_prefix("Max open files"))
        .unwrap();
    let [soft, hard] = [0, 1].map(|at| files.split_whitespace().nth(at).unwrap());
    assert_eq!(soft, hard);
    assert_ne!(soft, "256");
}

/// What starts after it must not find the port free, and take it.
#[test]
fn systemd_hears_that_it_listens() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(LONG)).unwrap();
    let epmd = Served::start(&["epmd"], ("NOTIFY_SOCKET", path.to_str().unwrap()));
    let mut said = [0; 64];
    let length = socket.recv(&mut said).unwrap();
    assert_eq!(said[..length].trim_ascii(), b"READY=1");
    drop(epmd);
}

#[test]
fn it_listens_where_the_variable_of_otp_says() {
    let join = [
        "join",
        "--epmd",
        "embedded",
        "--no-gossip",
        "--cookie",
        "c",
        "--state-dir",
        "none",
    ];
    for words in [&["epmd"][..], &join] {
        for name in ["ERL_EPMD_ADDRESS", "BEAMLINK_EPMD_ADDR"] {
            let narrow = Served::start(words, (name, "127.0.0.1, 127.0.0.3"));
            // One address after the other.
            let begin = Instant::now();
            while !narrow.at(3) {
                assert!(begin.elapsed() < LONG, "{words:?} {name}");
                thread::sleep(Duration::from_millis(10));
            }
            assert!(!narrow.at(2), "{words:?} {name}");
            // As everywhere, an empty variable is one that is not set.
            assert!(Served::start(words, (name, "")).at(2), "{words:?} {name}");
        }
    }
}

/// `join` took a node on EPMD's port, or its own listener, for a broken EPMD, and exited with 11.
#[test]
fn no_epmd_is_used_if_nodes_listen_on_its_port() {
    let (taken, free) = (interop::tcp(), interop::tcp());
    let member = Join::start("a@127.0.0.1", taken, &["--no-gossip"]);
    member.wait("ready");
    for words in [
        format!("b@127.0.0.1 --epmd-port {taken} --peer-port {taken} --peer a@127.0.0.1"),
        format!("c@127.0.0.1 --epmd-port {taken} --peer a@127.0.0.1={taken}"),
        format!("d@127.0.0.1 --epmd-port {free} --dist-port {free} --peer a@127.0.0.1={taken}"),
    ] {
        let words = format!("join --no-gossip --exit-when 1 --timeout 20 --name {words}");
        let variables = [
            ("BEAMLINK_COOKIE", "monster_cookie"),
            ("BEAMLINK_STATE_DIR", "none"),
        ];
        let output = beamlink(&Vec::from_iter(words.split(' ')), &variables);
        assert!(output.status.success(), "{words}: {output:?}");
        assert!(stderr(&output).contains("using no EPMD"), "{output:?}");
    }
}
