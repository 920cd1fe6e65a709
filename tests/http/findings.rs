//! The findings on the page, beside real nodes that stop or are cut off.

use interop::BeamNode;
use serde_json::json;

use crate::harness::{ENCRYPTED, LONG_LIMIT, Network, lists, on_ground, ready};
use crate::http::browser::Browser;
use crate::http::client::PORT;

const CARDS: &str = "[...document.querySelectorAll('article')]";
const REASONS: &str = "[...document.querySelectorAll('td.error')].map(cell => cell.textContent)";

/// Each node that was gone had a card of its own, which a phone showed below the graph.
#[test]
#[ignore = "system"]
fn equal_findings_are_one_card_that_a_phone_shows_first() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        let mut options = ground.beamlink(1).args(&["--http", PORT, "--no-gossip"]);
        // The EPMD of node0 knows none of these. The last peer has another problem.
        for number in 10..30 {
            options = options.args(&["--peer", &format!("app{number}@node0")]);
        }
        let _beamlink = ready(options.args(&["--peer", "app@rust0=9"]));
        let browser = match Browser::start(&ground.hosts[1], (1280, 1000)) {
            Ok(browser) => browser,
            Err(missing) => return missing.skip(),
        };
        browser.open(&format!("http://127.0.0.1:{PORT}/"));
        browser.wait(&format!("{REASONS}.length === 21"));
        let heads = browser.value(&format!("{CARDS}.map(card => card.firstChild.textContent)"));
        let merged = "app10@node0, app11@node0 and 18 more node-unknown";
        assert_eq!(heads, json!([merged, "app@rust0 dist-port-closed"]));
        assert_eq!(browser.value("$('count').textContent"), "2");
        browser.picture("page-equal.png");

        // The card names all its nodes on request, and stays open when one of them is dismissed.
        let names = |node| format!("$('findings').innerText.includes('{node}@node0')");
        assert_eq!(browser.value(&names("app29")), false);
        browser.value("document.querySelector('.finding summary').click()");
        browser.value("document.querySelector('[aria-label=\"Dismiss app28@node0\"]').click()");
        browser.wait(&format!("{} && !{}", names("app29"), names("app28")));
        browser.value("document.querySelector('.finding summary').click()");

        browser.emulate_phone();
        let top = |id| format!("$('{id}').getBoundingClientRect().top");
        for id in ["figures", "picture", "events", "gossip", "nodes"] {
            browser.wait(&format!("{} < {}", top("findings"), top(id)));
        }
        browser.wait("document.documentElement.scrollWidth <= 390");
        browser.picture("page-phone.png");

        // A long command must say that it scrolls, because a phone shows no scroll bar.
        let note = |words: usize| {
            browser.value(&format!(
                "(fill($('next'), commandBlock('word '.repeat({words}))), $('next').hidden = false,
                  markLongCommands(), getComputedStyle($('next').firstChild, '::after').content)"
            ))
        };
        assert_eq!(note(9), "none");
        assert!(note(200).to_string().contains("Scroll"));
        assert_eq!(browser.complaints(), Vec::<String>::new());
    });
}

/// The rows blamed EPMD for a partition, and only beamlink's own connections counted as missing.
#[test]
#[ignore = "system"]
fn the_rows_and_the_figures_agree_with_a_partition() {
    on_ground(Network::without_epmd(&["near", "far"]), |ground| {
        let ground = ground.with_epmds(2).unwrap();
        let members = [("a", 0), ("b", 0), ("c", 1), ("d", 1)].map(|(name, at)| {
            // `global` might also part the two nodes that stay connected.
            let flag = "-kernel prevent_overlapping_partitions false";
            ENCRYPTED.of_beam(ground.beam(name, at).erl(flag))
        });
        let mut members = BeamNode::start_all(members.into()).unwrap();
        let options = ENCRYPTED.of_beamlink(ground.beamlink(0));
        let _beamlink = ready(options.args(&["--http", PORT, "--net-ticktime", "4"]));
        for member in &mut members {
            lists(member, &ground.guest(0), LONG_LIMIT);
            member.wait_until("length(Node.list())", "4", LONG_LIMIT);
        }
        let browser = match Browser::start(&ground.hosts[0], (1280, 1000)) {
            Ok(browser) => browser,
            Err(missing) => return missing.skip(),
        };
        browser.open(&format!("http://127.0.0.1:{PORT}/"));

        let mut cut = ground.hosts[1].command("ip");
        cut.args(["route", "add", "blackhole", ground.address(0)]);
        assert!(cut.status().unwrap().success());
        // The failed attempts to connect again are what the rows used to show.
        browser.wait("whole?.nodes.filter(node => node.refused).length === 2");
        browser.wait(&format!(
            "{REASONS}.filter(reason => reason.startsWith('partitioned: ')).length === 2"
        ));
        browser.wait("$('texts').textContent === '2 nodes2 nodes6 connections missing'");
        browser.wait("document.querySelectorAll('g.dot.apart .strike').length === 2");
        browser.picture("page-cut-off.png");
        assert_eq!(browser.complaints(), Vec::<String>::new());
    });
}
