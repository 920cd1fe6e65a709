//! The HTTP server of a node on loopback, and the commands that ask it.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;

use crate::cli::join::{Join, LONG};
use crate::cli::{beamlink, stderr, stdout};

/// A node whose HTTP server listens at the second value.
pub(crate) fn served() -> (Join, String) {
    let address = format!("127.0.0.1:{}", interop::tcp());
    let words = ["--no-gossip", "--http", &address];
    let join = Join::start("zz_http@127.0.0.1", interop::tcp(), &words);
    join.wait("ready");
    (join, address)
}

fn get(address: &str, path: &str, host: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(LONG)).unwrap();
    write!(
        stream,
        "GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n"
    )
    .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

/// What a browser sends for the page of a stranger whose name leads to this host by now.
#[test]
fn a_web_page_of_a_stranger_reads_nothing_of_the_cluster() {
    let (_join, address) = served();
    let status = |path: &str, host: &str| {
        let answer = get(&address, path, host);
        answer.split(' ').nth(1).unwrap().to_owned()
    };
    let port = address.split_once(':').unwrap().1;
    for path in ["/", "/api/cluster"] {
        for own in [&address, &format!("localhost:{port}")] {
            assert_eq!(status(path, own), "200", "{path} {own}");
        }
        let answer = get(&address, path, &format!("rebound.example:{port}"));
        assert!(
            answer.starts_with("HTTP/1.1 421 ") && !answer.contains("zz_http"),
            "{answer}"
        );
    }
    for path in ["/api/events", "/api/nothing"] {
        assert_eq!(status(path, "rebound.example"), "421", "{path}");
    }
    for path in [
        "/livez",
        "/readyz",
        "/health",
        "/metrics",
        "/metrics/cluster",
    ] {
        assert_eq!(status(path, "rebound.example"), "200", "{path}");
    }
}

#[test]
fn times_are_taken_as_people_type_them() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/health", silent.local_addr().unwrap());
    for time in ["200ms", "0.2s", "0.2"] {
        let output = beamlink(&["health", &url, "--timeout", time], &[]);
        assert_eq!(output.status.code(), Some(1));
        assert!(stderr(&output).contains("does not answer"), "{output:?}");
    }
    for time in ["1.8e19", "-1", "soon"] {
        let time = format!("--timeout={time}");
        let output = beamlink(&["health", &url, &time], &[]);
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(stderr(&output).contains("3s or 500ms"), "{output:?}");
    }
}

#[test]
fn a_password_in_a_url_is_not_repeated() {
    for words in [
        &["health", "http://me:hush@127.0.0.1:1/"][..],
        &["health", "http://me:hu/sh@127.0.0.1:1/"],
        &["top", "http://me:hush@127.0.0.1:1"],
        &["ping", "http://me:hush@127.0.0.1:1"],
        &["ping", "http://me:hush@127.0.0.1:1", "--json"],
        &["config", "http://me:hush@127.0.0.1:1"],
        &["join", "--http", "http://me:hush@127.0.0.1:1"],
    ] {
        let output = beamlink(words, &[("RELEASE_COOKIE", "c")]);
        let said = [stdout(&output), stderr(&output)].concat();
        assert!(
            said.contains("127.0.0.1:1") && !said.contains("hu"),
            "{words:?}: {said}"
        );
    }
}

/// A server that sends its visitors control sequences.
#[test]
fn what_a_server_says_controls_no_terminal() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let server = thread::spawn(move || {
        for _ in 0..2 {
            let (mut stream, _) = listener.accept().unwrap();
            let _ = stream.read(&mut [0; 1024]).unwrap();
            let said = "HTTP/1.0 503 No\r\n\r\n\u{1b}[2Jall\u{202e} is well\u{7}\r\n";
            stream.write_all(said.as_bytes()).unwrap();
        }
    });
    for command in ["health", "top"] {
        let output = beamlink(&[command, &url], &[]);
        assert_eq!(output.status.code(), Some(1));
        let said = [stdout(&output), stderr(&output)].concat();
        assert!(
            said.contains("\\u{1b}[2Jall\\u{202e} is well\\u{7}"),
            "{said:?}"
        );
        let hidden = |letter: char| (letter.is_control() && letter != '\n') || letter == '\u{202e}';
        assert!(!said.contains(hidden), "{said:?}");
    }
    server.join().unwrap();
}

/// `health` took any program at the address for beamlink.
#[test]
fn without_a_url_only_beamlink_s_answer_counts() {
    let (_join, address) = served();
    let output = beamlink(&["health"], &[("BEAMLINK_HTTP", &address)]);
    assert!(output.status.success(), "{output:?}");

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || answer_as_another_program(&listener, 2));
    let output = beamlink(&["health"], &[("BEAMLINK_HTTP", &address)]);
    assert_eq!(output.status.code(), Some(1));
    assert!(
        stderr(&output).contains("not a beamlink node"),
        "{output:?}"
    );
    let output = beamlink(&["health", &format!("http://{address}")], &[]);
    assert!(output.status.success(), "{output:?}");
}

/// Tells `count` clients that all is well.
pub(crate) fn answer_as_another_program(listener: &TcpListener, count: usize) {
    for stream in listener.incoming().take(count) {
        let mut stream = stream.unwrap();
        let _ = stream.read(&mut [0; 1024]).unwrap();
        let said = "HTTP/1.0 200 OK\r\n\r\n{\"status\":\"ok\"}";
        stream.write_all(said.as_bytes()).unwrap();
    }
}
