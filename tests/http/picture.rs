//! The picture of the cluster in Chromium, with made-up clusters from 3 to 100 nodes.

use serde_json::{Value, json};

use crate::harness::{Network, on_ground, ready};
use crate::http::browser::Browser;
use crate::http::client::PORT;

const OWN: &str = "zz_maint_beamlink@rust0";
const SIZES: [usize; 5] = [3, 5, 12, 30, 100];
const TAB: char = '\u{E004}';
const ENTER: char = '\u{E007}';

/// What is wrong with the made-up cluster.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Trouble {
    None,
    /// One connection is missing, and the last node is gone.
    Single,
    /// Each third node is connected only to others of its kind.
    Partition,
}

/// Names as in a cluster of several applications; up to 12 nodes have the same name on different hosts.
fn names(count: usize) -> Vec<String> {
    let name = |at: usize| match at % 10 {
        _ if count <= 12 => format!("ex_esdb@node{at}.example.com"),
        0..5 => format!("payments_worker_{at}@10.12.{}.{at}", at % 3),
        5..8 => format!("web_{at}@10.12.4.{at}"),
        _ => format!("ledger-7d9f8b6c5-x{at}@10.12.5.{at}"),
    };
    let names = (0..count - 1).map(name);
    names.chain([OWN.to_owned()]).collect()
}

fn cluster(count: usize, trouble: Trouble) -> Value {
    let names = names(count);
    let gone = |at: usize| trouble == Trouble::Single && at == count - 2;
    let node = |(at, name): (usize, &String)| {
        let own = name == OWN;
        let state = if gone(at) { "down" } else { "up" };
        json!({"name": name, "state": state, "own": own, "hidden": false, "received": 430_000, "sent": 0, "outbox": 0,
            "otp": if own { "beamlink" } else { "27" }, "uptime": 7200, "lists": []})
    };
    let mut edges = Vec::new();
    for (at, from) in names.iter().enumerate() {
        for (to_at, to) in names.iter().enumerate().skip(at + 1) {
            let up = match trouble {
                Trouble::None => true,
                _ if to == OWN => !gone(at),
                Trouble::Single => (at, to_at) != (0, 1),
                Trouble::Partition => (at % 3 == 0) == (to_at % 3 == 0),
            };
            edges.push(json!({"from": from, "to": to, "up": up}));
        }
    }
    let entry = |kind: &str, ago: u32| json!({"kind": kind, "ago": ago, "earliest": null, "nodes": [names[0]], "detail": "missing-edge"});
    let history = ["joined", "lost", "leader", "finding", "solved"].map(|kind| entry(kind, 1800));
    json!({
        "node": OWN, "version": "1", "at": 1_800_000_000_000_u64, "uptime": 7200, "ready": true, "wanted": 2, "reasons": [],
        "nodes": names.iter().enumerate().map(node).collect::<Vec<_>>(), "edges": edges,
        "stores": [{"name": "reg_gh", "members": [names[0], names[1]], "leaders": [names[0]],
            "absent": []}],
        "verdict": {"state": "healthy", "headline": "healthy"}, "warnings": [], "backups": [],
        "gossip": {"received": {}, "sent": 0, "not_sent": 0},
        "calls": {"made": 0, "made_failed": 0, "served": 0, "served_failed": 0}, "findings": [],
        "history": history,
    })
}

/// Returns the texts of the pictures that overlap, are cut off, or are the same for two nodes.
const FAULTS: &str = "(() => {
    const faults = document.documentElement.scrollWidth > innerWidth ? ['the page is too wide'] : [];
    for (const picture of document.querySelectorAll('#picture, #strip')) {
        const frame = picture.getBoundingClientRect();
        const texts = [...picture.querySelectorAll('text')].map(text => [text.textContent, text.getBoundingClientRect()]);
        texts.forEach(([text, box], at) => {
            if (box.left < frame.left || box.right > frame.right || box.top < frame.top || box.bottom > frame.bottom)
                faults.push(text + ' is cut off');
            for (const [other, its] of texts.slice(at + 1))
                if (box.left < its.right && its.left < box.right && box.top < its.bottom - 1 && its.top < box.bottom - 1)
                    faults.push(text + ' overlaps ' + other);
        });
    }
    const labels = [...document.querySelectorAll('g.dot')].map(dot => [...dot.querySelectorAll('text')].map(text => text.textContent).join());
    if (new Set(labels).size < labels.length) faults.push('two labels are the same: ' + labels);
    return faults;
})()";

#[test]
#[ignore = "system"]
fn clusters_of_all_sizes_can_be_read() {
    on_ground(Network::new(&["node0"]), |ground| {
        let _beamlink = ready(ground.beamlink(0).args(&["--http", PORT]));
        let browser = match Browser::start(&ground.hosts[0], (1280, 1000)) {
            Ok(browser) => browser,
            Err(missing) => return missing.skip(),
        };
        browser.open(&format!("http://127.0.0.1:{PORT}/"));
        browser.wait("document.querySelectorAll('g.dot').length === 1");
        // From now on the page shows only what it is given here.
        browser.value("(source.close(), heard = Infinity)");
        names_are_shortened_as_in_top(&browser);
        let clusters = SIZES.iter().flat_map(|count| {
            [Trouble::None, Trouble::Single, Trouble::Partition].map(|trouble| {
                json!([
                    format!("{count} nodes, {trouble:?}"),
                    cluster(*count, trouble)
                ])
            })
        });
        let clusters: Value = clusters.collect();
        browser.value(&format!("void (window.clusters = {clusters})"));
        for theme in ["light", "dark"] {
            let media = json!({"features": [{"name": "prefers-color-scheme", "value": theme}]});
            browser.devtools("Emulation.setEmulatedMedia", &media);
            for (width, height) in [(1280, 1000), (390, 844)] {
                let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 500});
                browser.devtools("Emulation.setDeviceMetricsOverride", &size);
                let faults = browser.value(&format!(
                    "clusters.flatMap(([name, cluster]) => (show(cluster), {FAULTS}.map(fault => name + ': ' + fault)))"
                ));
                assert_eq!(faults, json!([]), "{theme}, {width} pixels");
            }
        }
        missing_connections_are_drawn(&browser);
        for count in SIZES {
            browser.value(&format!("show({})", cluster(count, Trouble::Single)));
            all_is_reached_by_keys(&browser);
        }
        a_group_can_be_opened(&browser);
        a_node_can_be_dismissed(&browser);
        assert_eq!(browser.complaints(), Vec::<String>::new());
    });
}

/// The cases are those of `src/http/short.rs`.
fn names_are_shortened_as_in_top(browser: &Browser<'_>) {
    let cases = include_str!("../../src/http/page/names.json");
    let cases: Vec<(Value, Value, Value)> = serde_json::from_str(cases).unwrap();
    for (names, most, expected) in cases {
        let short = browser.value(&format!("shorten({names}, {most})"));
        assert_eq!(short, expected, "{names} to {most}");
    }
}

/// Each missing connection is a red line, however many nodes there are. Between the parts of a partition there is one line.
fn missing_connections_are_drawn(browser: &Browser<'_>) {
    for (count, connections) in [(5, 9), (30, 0), (100, 0)] {
        browser.value(&format!("show({})", cluster(count, Trouble::Single)));
        let drawn = browser.value("['.edge.missing', '.edge:not(.missing)', '.cut'].map(kind => document.querySelectorAll(kind).length)");
        let expected = if count == 5 { 8 } else { connections };
        assert_eq!(drawn, json!([2, expected, 0]), "{count} nodes");
        browser.value(&format!("show({})", cluster(count, Trouble::Partition)));
        let drawn = browser
            .value("['.edge.missing', '.cut'].map(kind => document.querySelectorAll(kind).length)");
        assert_eq!(drawn, json!([0, 1]), "{count} nodes");
    }
}

/// The tabulator leads to each element that can be used, and to all nodes or groups of the picture.
fn all_is_reached_by_keys(browser: &Browser<'_>) {
    let usable = "[...document.querySelectorAll('a, button, [tabindex]')].filter(element => element.checkVisibility())";
    browser.value("(document.activeElement.blur(), window.reached = new Set())");
    browser.value("document.addEventListener('focusin', event => reached.add(event.target))");
    let count = browser.value(&format!("{usable}.length"));
    let count = usize::try_from(count.as_u64().unwrap()).unwrap();
    assert!(count > 8);
    browser.press(TAB, count + 3);
    let missed = browser.value(&format!(
        "{usable}.filter(element => !reached.has(element)).map(element => element.outerHTML)"
    ));
    assert_eq!(missed, json!([]));
}

fn a_group_can_be_opened(browser: &Browser<'_>) {
    browser.value("document.querySelector('g.group[data-key=web]').focus()");
    browser.press(ENTER, 1);
    assert_eq!(
        browser.value("document.querySelectorAll('g.dot.up').length"),
        30
    );
    assert_eq!(browser.value(FAULTS), json!([]));
    assert_eq!(browser.value("document.activeElement.id"), "back");
    browser.press(ENTER, 1);
    browser.wait("document.querySelectorAll('g.group').length === 3");
}

fn a_node_can_be_dismissed(browser: &Browser<'_>) {
    let gone = "document.querySelectorAll('g.dot.down, .tag.down').length";
    browser.value(&format!("show({})", cluster(5, Trouble::Single)));
    assert_eq!(browser.value(gone), 2);
    browser.value("document.querySelector('#rows button').click()");
    assert_eq!(browser.value(gone), 0);
    browser.wait(
        "document.getElementById('dismissed').innerText.startsWith('Dismissed: ex_esdb@node3')",
    );
    browser.value("document.querySelector('#dismissed button').click()");
    assert_eq!(browser.value(gone), 2);
}
