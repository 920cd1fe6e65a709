//! The page in Chromium: a cluster of which one edge is cut.

use interop::{BeamNode, Epmd};
use serde_json::{Value, json};

use crate::harness::{ENCRYPTED, EPMD_PORT, LONG_LIMIT, Network, lists, on_ground, ready};
use crate::http::browser::Browser;
use crate::http::client::{PORT, get, wait_cluster};

const HOSTS: &[&str] = &["node0", "node1", "node2", "node3", "node4", "rust0"];
const GUEST: usize = 5;

/// Lets a node say that node0 leads a store of five members.
const STORE: &str =
    "Fixture.Khepri.answer((for n <- 0..4, do: :\"ex_esdb@node#{n}\"), :ex_esdb@node0)";

/// A node on each host, which global does not take apart when one edge is missing.
fn cluster(ground: &Network) -> (Vec<Epmd>, Vec<BeamNode>) {
    let epmds = ground.hosts[..GUEST].iter();
    let epmds = epmds.map(|host| Epmd::start(EPMD_PORT, Some(host)).unwrap());
    let epmds = epmds.collect();
    let options = (0..GUEST).map(|at| {
        let options = ground.beam("ex_esdb", at).env("FIXTURE_KHEPRI", "on");
        ENCRYPTED.of_beam(options.erl("-kernel prevent_overlapping_partitions false"))
    });
    let mut nodes = BeamNode::start_all(options.collect()).unwrap();
    for node in &mut nodes {
        node.wait_until("length(Node.list())", "4", LONG_LIMIT);
        assert_eq!(node.value(STORE), ":ok");
    }
    (epmds, nodes)
}

/// The frames from one node to another go nowhere from now on.
fn cut(ground: &Network, from: usize, to: usize) {
    let mut route = ground.hosts[from].command("ip");
    let away = format!("{}/32", ground.hosts[to].address());
    route.args(["route", "add", "blackhole", &away]);
    assert!(route.status().unwrap().success());
}

#[test]
#[ignore = "system"]
fn an_edge_is_cut_and_the_page_shows_it() {
    on_ground(Network::without_epmd(HOSTS), |ground| {
        let (_epmds, mut nodes) = cluster(&ground);
        let host = &ground.hosts[GUEST];
        let options = ENCRYPTED.of_beamlink(ground.beamlink(GUEST));
        let _beamlink =
            ready(options.args(&["--http", PORT, "--ready-when", "5", "--net-ticktime", "4"]));
        for node in &mut nodes {
            lists(node, &ground.guest(GUEST), LONG_LIMIT);
        }
        let browser = match Browser::start(host, (1280, 1000)) {
            Ok(browser) => browser,
            Err(missing) => return missing.skip(),
        };
        browser.open(&format!("http://127.0.0.1:{PORT}/"));
        browser.wait("document.querySelectorAll('g.dot.up').length === 6");
        browser.wait("document.querySelectorAll('.edge').length === 15");
        browser.wait("document.querySelectorAll('.edge.missing').length === 0");
        browser.wait("document.querySelectorAll('g.dot.member').length === 5");
        browser.wait("document.getElementById('ready').textContent === 'ready'");
        let rows = browser.value("document.getElementById('rows').innerText");
        let otp = nodes[0].value("System.otp_release()");
        assert!(
            rows.as_str().unwrap().contains(otp.trim_matches('"')),
            "{rows}"
        );
        // All in one request.
        let requests = browser.value(
            "performance.getEntriesByType('resource').filter(e => !e.name.endsWith('/api/events')).map(e => e.name)",
        );
        assert_eq!(requests, json!([]));
        reachable_by_keys(&browser);
        browser.wait("document.getElementById('rows').innerText.includes('/s')");

        browser
            .wait("/\\d MB\\s+\\d+\\s+atoms \\d%/.test(document.getElementById('rows').innerText)");

        // Each of both stays connected with all others.
        cut(&ground, 1, 3);
        nodes[1].wait_until("length(Node.list())", "4", LONG_LIMIT);
        browser.wait("document.querySelectorAll('.edge.missing').length === 1");
        browser.wait("document.querySelector('.edge.missing title').textContent === 'ex_esdb@node1 – ex_esdb@node3: missing'");
        browser.wait("document.getElementById('findings').innerText.includes('missing-edge')");
        let label = "document.querySelector('g.dot[aria-label^=\"ex_esdb@node1,\"]').getAttribute('aria-label')";
        let label = browser.value(label);
        assert!(
            label
                .as_str()
                .unwrap()
                .contains("not connected to ex_esdb@node3"),
            "{label}"
        );
        browser.wait("document.querySelector('.mark.finding title').textContent.startsWith('missing-edge: ')");
        browser.picture("page.png");

        let cluster = wait_cluster(host, |_| true);
        let finding = |code: &str| {
            let findings = cluster["findings"].as_array().unwrap();
            findings
                .iter()
                .find(|finding| finding["code"] == code)
                .cloned()
        };
        let missing: Value = finding("missing-edge").unwrap();
        assert_eq!(
            missing["subject"]["nodes"],
            json!(["ex_esdb@node1", "ex_esdb@node3"])
        );
        assert_eq!(cluster["stores"][0]["leaders"], json!(["ex_esdb@node0"]));

        for (from, to) in [(0, 3), (0, 4), (1, 4), (2, 3), (2, 4)] {
            cut(&ground, from, to);
        }
        browser.wait("document.querySelectorAll('.cut').length === 1");
        browser.wait("document.getElementById('texts').textContent === '3 nodes2 nodes6 connections missing'");
        browser.wait("document.getElementById('findings').innerText.includes('partitioned')");
        let dark = json!({"features": [{"name": "prefers-color-scheme", "value": "dark"}]});
        browser.devtools("Emulation.setEmulatedMedia", &dark);
        browser.picture("page-partition.png");

        // A node that goes is shown as gone.
        nodes.pop().unwrap().kill9();
        browser.wait("document.querySelectorAll('g.dot.down, g.dot.connecting').length === 1");
        browser.wait("document.getElementById('ready').textContent === 'not ready'");
        browser.emulate_phone();
        browser.wait("document.documentElement.scrollWidth <= 390");
        assert_eq!(browser.complaints(), Vec::<String>::new());
    });
}

#[test]
#[ignore = "system"]
fn a_frozen_node_is_not_green_and_an_error_stays_in_its_column() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        let mut node = BeamNode::start(ENCRYPTED.of_beam(ground.beam("app", 0))).unwrap();
        let options = ENCRYPTED.of_beamlink(ground.beamlink(1));
        let _beamlink = ready(options.args(&["--http", PORT, "--peer", "nobody@node0"]));
        lists(&mut node, &ground.guest(1), LONG_LIMIT);
        let browser = match Browser::start(&ground.hosts[1], (1280, 1100)) {
            Ok(browser) => browser,
            Err(missing) => return missing.skip(),
        };
        browser.open(&format!("http://127.0.0.1:{PORT}/"));
        browser.wait("document.querySelectorAll('.tag.up').length === 2");
        browser.wait("document.querySelector('td.error')?.textContent.length > 40");
        browser
            .wait("(box => box.scrollWidth <= box.clientWidth)(document.getElementById('nodes'))");
        node.freeze();
        browser.wait("document.querySelectorAll('.tag.silent, g.dot.silent').length === 2");
        browser.picture("page-frozen.png");
        node.thaw();
        browser.wait("document.querySelectorAll('.tag.up').length === 2");
        assert_eq!(browser.complaints(), Vec::<String>::new());
    });
}

/// Each node of the picture, and all else that can be used, by the tabulator alone.
fn reachable_by_keys(browser: &Browser<'_>) {
    const TAB: char = '\u{E004}';
    let mut reached = Vec::new();
    for _ in 0..20 {
        browser.press(TAB, 1);
        let label = browser.value(
            "document.activeElement.getAttribute('aria-label') || document.activeElement.id || document.activeElement.textContent",
        );
        reached.push(label.as_str().unwrap_or_default().to_owned());
    }
    for wanted in [
        "ex_esdb@node0, connected",
        "zz_maint_beamlink@rust0, this node",
        "nodes",
        "metrics",
    ] {
        assert!(
            reached.iter().any(|label| label.starts_with(wanted)),
            "{wanted} is not among {reached:?}"
        );
    }
    browser.value("document.activeElement.blur()");
}

#[test]
#[ignore = "system"]
fn the_policy_of_the_page_is_strict() {
    on_ground(Network::new(&["node0"]), |ground| {
        let options = ENCRYPTED.of_beamlink(ground.beamlink(0));
        let _beamlink = ready(options.args(&["--http", PORT]));
        let answer = get(&ground.hosts[0], "/");
        assert!(answer.body.len() < 60_000);
        assert!(
            answer
                .head
                .contains("content-security-policy: default-src 'none'; script-src 'sha256-")
        );
        assert!(!answer.head.contains("unsafe-"));
    });
}
