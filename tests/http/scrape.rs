//! `/metrics`, also while clients do not behave.

use std::io::Write;
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use interop::{Missing, Namespace, SpawnGuarded as _};

use crate::harness::{ENCRYPTED, LIMIT, Network, lists, logged_nothing, on_ground, ready};
use crate::http::client::{Answer, PORT, answer, connect, get, wait_text};

/// For how long the node is scraped once a second; `SLOW_SECS` for more of it.
fn seconds() -> u64 {
    let given = std::env::var("SLOW_SECS").ok();
    given.and_then(|text| text.parse().ok()).unwrap_or(10)
}

#[test]
#[ignore = "system"]
fn promtool_has_nothing_to_say_against_the_metrics() {
    on_ground(Network::new(&["node0"]), |ground| {
        let host = &ground.hosts[0];
        let mut nodes = ground.cluster(2, ENCRYPTED);
        let options = ENCRYPTED.of_beamlink(ground.beamlink(0));
        let _beamlink = ready(options.args(&["--http", PORT]));
        let guest = ground.guest(0);
        for node in &mut nodes {
            lists(node, &guest, LIMIT);
            // One that is served, and one that fails.
            let call = |function: &str| format!(":rpc.call(:\"{guest}\", :erlang, {function}, [])");
            node.value(&call(":node"));
            node.value(&call(":halt"));
        }
        // One of their heartbeats may arrive after they have dialled us.
        let heard = "gossip_heartbeats_total{result=\"heartbeat\",source=\"172.20.0.2\"}";
        let text = wait_text(host, "/metrics", heard);
        for part in [
            &format!("erlang_vm_dist_node_state{{node=\"{guest}\",peer=\"ex_esdb0@node0\"}} 3"),
            "erlang_vm_dist_recv_bytes{",
            "dist_handshake_failures_total{reason=\"cookie_mismatch\"} 0",
            "dist_tick_misses_total ",
            "beamlink_mailbox_bytes ",
            "rpc_server_duration_seconds_bucket{le=\"+Inf\"}",
        ] {
            assert!(text.contains(part), "{part} is not in\n{text}");
        }
        assert!(
            number(&text, "rpc_server_duration_seconds_count") >= 4.0,
            "{text}"
        );
        assert!(number(&text, "rpc_server_failures_total") >= 2.0, "{text}");
        let Ok(mut promtool) = Command::new("promtool")
            .args(["check", "metrics"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn_guarded()
        else {
            return Missing("promtool (Debian's prometheus)".to_owned()).skip();
        };
        let mut stdin = promtool.stdin.take().unwrap();
        stdin.write_all(text.as_bytes()).unwrap();
        drop(stdin);
        let output = promtool.wait_with_output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success() && said.is_empty(), "{said}\n{text}");
    });
}

/// Ends the clients, whatever becomes of the test.
struct End<'a>(&'a AtomicBool);

impl Drop for End<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// The value of a metric without labels.
#[track_caller]
fn number(text: &str, name: &str) -> f64 {
    let value = |line: &str| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok();
    text.lines().find_map(value).unwrap()
}

#[test]
#[ignore = "system, alone"]
fn a_thousand_slow_clients_delay_neither_ticks_nor_scrapes() {
    if let Err(missing) = interop::allow_open_files(1000) {
        return missing.skip();
    }
    on_ground(Network::new(&["node0", "node1"]), |ground| {
        // A twin without slow clients shows what a busy machine costs.
        let hosts = [&ground.hosts[0], &ground.hosts[1]];
        // Their net_ticktime is four seconds: they would drop a node whose ticks are late.
        let mut nodes = ground.cluster(2, ENCRYPTED);
        let [beamlink, _twin] = [0, 1].map(|at| {
            let options = ENCRYPTED.of_beamlink(ground.beamlink(at));
            let beamlink = ready(options.args(&["--http", PORT, "--net-ticktime", "4"]));
            for node in &mut nodes {
                lists(node, &ground.guest(at), LIMIT);
            }
            beamlink
        });
        let (ended, came) = (&AtomicBool::new(false), &AtomicU64::new(0));
        let slowest = std::thread::scope(|scope| {
            let _end = End(ended);
            for _ in 0..2 {
                scope.spawn(|| slow_clients(hosts[0], 500, ended, came));
            }
            let begin = Instant::now();
            while came.load(Ordering::Relaxed) < 1000 {
                assert!(begin.elapsed() < Duration::from_secs(60), "{came:?} came");
                std::thread::sleep(Duration::from_millis(10));
            }
            let slowest_scrape = move |host| {
                let scrapes = (0..seconds()).map(|_| {
                    std::thread::sleep(Duration::from_secs(1));
                    let begin = Instant::now();
                    assert_eq!(scrape_at_once(host, came).status, 200);
                    begin.elapsed().as_secs_f64()
                });
                scrapes.fold(0.0, f64::max)
            };
            let threads = hosts.map(|host| scope.spawn(move || slowest_scrape(host)));
            threads.map(|thread| thread.join().unwrap())
        });
        let gap =
            hosts.map(|host| number(&get(host, "/metrics").body, "dist_tick_gap_max_seconds"));
        println!("{came:?} connections; slowest scrapes {slowest:?} s, gaps of ticks {gap:?} s");
        assert!(slowest[0] < slowest[1] + 2.0, "{slowest:?}");
        assert!(gap[0] < gap[1] + 1.5, "{gap:?}");
        assert!(
            !beamlink
                .events()
                .iter()
                .any(|event| event["event"] == "nodedown")
        );
        logged_nothing(&mut nodes);
    });
}

/// Scrapes the metrics. If many clients came between connecting and asking, this thread was a slow
/// client itself, which the server may drop, so it starts again.
fn scrape_at_once(host: &Namespace, came: &AtomicU64) -> Answer {
    loop {
        let before = came.load(Ordering::Relaxed);
        let mut stream = connect(host);
        let sent = stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n");
        if came.load(Ordering::Relaxed) - before < 64 {
            sent.unwrap();
            return answer(stream);
        }
    }
}

/// Clients that send a request byte by byte, or subscribe to all events and read none. A client that is disconnected
/// connects again.
fn slow_clients(host: &Namespace, count: usize, ended: &AtomicBool, came: &AtomicU64) {
    let attach = |at: usize| {
        let mut stream = connect(host);
        stream.set_nonblocking(true).unwrap();
        came.fetch_add(1, Ordering::Relaxed);
        if at.is_multiple_of(2) {
            let _ = stream.write_all(b"GET /api/events HTTP/1.1\r\nHost: x\r\n\r\n");
        }
        stream
    };
    let mut clients: Vec<TcpStream> = (0..count).map(attach).collect();
    while !ended.load(Ordering::Relaxed) {
        for (at, client) in clients.iter_mut().enumerate() {
            if client.write_all(b"G").is_err() {
                *client = attach(at);
            }
        }
        std::thread::sleep(Duration::from_millis(500));
    }
}
