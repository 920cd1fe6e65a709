//! What a node says when no member lists it, and what its page says when the node is gone.

use std::time::{Duration, Instant};

use interop::{BeamNode, Namespace};
use serde_json::{Value, json};

use crate::harness::{ENCRYPTED, LONG_LIMIT, Network, lists, on_ground, ready};
use crate::http::browser::Browser;
use crate::http::client::{PORT, get};

const ALONE: &str = "not in Node.list(): no member is connected";
const TEXT: &str = "document.body.innerText";

/// Counts the visible elements that have a green text, background or fill.
const GREEN: &str = r"[...document.querySelectorAll('body *')].filter(element => {
    const style = getComputedStyle(element);
    const isGreen = colour => (([r, g, b]) => g - r > 15 && g - b > 5)(colour.match(/\d+/g) || []);
    const colours = [style.color, style.backgroundColor, style.fill];
    return element.checkVisibility() && colours.some(isGreen);
}).length";

/// Waits for these warnings and at least so many peers. Checks that the status stays 200, and that
/// the metric of the alert agrees.
#[track_caller]
fn expect(host: &Namespace, peers: u64, warnings: &[&str]) {
    let begin = Instant::now();
    loop {
        let answer = get(host, "/readyz");
        let health: Value = serde_json::from_str(&answer.body).unwrap();
        assert_eq!(answer.status, 200, "{health}");
        if health["peers"].as_u64() >= Some(peers) && health["warnings"] == json!(warnings) {
            break;
        }
        assert!(begin.elapsed() < LONG_LIMIT, "{health}");
        std::thread::sleep(Duration::from_millis(100));
    }
    assert_eq!(get(host, "/health").status, 200);
    let metrics = get(host, "/metrics").body;
    let listed = format!("\nbeamlink_listed {}\n", u8::from(warnings.is_empty()));
    assert!(metrics.contains(&listed), "{metrics}");
}

/// `/readyz` had no warning before a node was found, nor after all were lost.
#[test]
#[ignore = "system"]
fn a_node_warns_while_no_member_lists_it() {
    on_ground(Network::new(&["node0", "rust0", "rust1"]), |ground| {
        let guest = |at, flags: &[&str]| {
            let options = ENCRYPTED.of_beamlink(ground.beamlink(at));
            ready(options.args(&["--http", PORT]).args(flags))
        };
        let (visible, hidden) = (&ground.hosts[1], &ground.hosts[2]);
        let _visible = guest(1, &[]);
        expect(visible, 0, &[ALONE]);

        let mut member = BeamNode::start(ENCRYPTED.of_beam(ground.beam("app", 0))).unwrap();
        lists(&mut member, &ground.guest(1), LONG_LIMIT);
        expect(visible, 1, &[]);
        let _hidden = guest(2, &["--hidden", "--no-gossip", "--peer", "app@node0"]);
        expect(hidden, 1, &[]);

        // Another guest stays connected, but it is not a member.
        let _other = guest(0, &["--peer", &ground.guest(1)]);
        expect(visible, 2, &[]);
        member.kill9();
        expect(hidden, 0, &[ALONE]);
        expect(visible, 1, &[ALONE]);
    });
}

/// The page said "ready" and "sees no problems" in green, both alone and without its beamlink.
#[test]
#[ignore = "system"]
fn the_page_is_green_only_while_a_member_lists_a_node_that_answers() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        let options = ENCRYPTED.of_beamlink(ground.beamlink(1));
        let beamlink = ready(options.args(&["--http", PORT]));
        let browser = match Browser::start(&ground.hosts[1], (1280, 1000)) {
            Ok(browser) => browser,
            Err(missing) => return missing.skip(),
        };
        let is_fine = format!("{TEXT}.includes('sees no problems')");
        browser.open(&format!("http://127.0.0.1:{PORT}/"));
        browser.wait(&format!("{TEXT}.includes('{ALONE}') && !{is_fine}"));
        assert_eq!(browser.value("$('ready').className"), "pill warn");
        browser.picture("page-alone.png");

        // The member must outlast the pause of beamlink.
        let member = ground.beam("app", 0).net_ticktime(60);
        let _member = BeamNode::start(ENCRYPTED.of_beam(member)).unwrap();
        let is_well = format!(
            "{is_fine} && {GREEN} > 3 && {TEXT}.includes(' s ago') && \
             !/Node.list|does not answer/.test({TEXT})"
        );
        browser.wait(&is_well);
        let age = format!(r"parseFloat({TEXT}.match(/figures are ([\d.]+) s old/)?.[1])");
        let shows_the_past = || {
            assert_eq!(browser.value(GREEN), 0);
            assert_eq!(browser.value("$('ready').textContent"), "unknown");
            let present = format!(r"{TEXT}.match(/no problems| ago|\bnow\b/)");
            assert_eq!(browser.value(&present), Value::Null);
        };

        // A paused node closes no connection, and the page's new attempts must not reset the age.
        beamlink.freeze();
        browser.wait(&format!("{age} >= 10"));
        shows_the_past();
        browser.picture("page-stale.png");
        beamlink.thaw();
        browser.wait(&is_well);

        beamlink.kill9();
        browser.wait(&format!("{age} >= 0"));
        shows_the_past();
    });
}
