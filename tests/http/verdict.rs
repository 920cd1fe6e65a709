//! The first line of the page, its history and its commands, beside nodes that come and go.

use std::time::{Duration, Instant};

use interop::{BeamNode, BeamOptions, Beamlink, BeamlinkOptions, Epmd};
use serde_json::json;

use crate::harness::{COOKIE, ENCRYPTED, EPMD_PORT, LONG_LIMIT, Network, lists, on_ground, ready};
use crate::http::browser::Browser;
use crate::http::client::{PORT, get};

const BEAMLINK: &str = env!("CARGO_BIN_EXE_beamlink");
const HOSTS: &[&str] = &["node0", "node1", "node2", "rust0"];
const GUEST: usize = 3;
const VERDICT: &str = "$('verdict').textContent";
/// The history since the first loss. The newest entry comes first.
const HISTORY: &str = "$('events').textContent.match(/.* lost/)[0]";

/// Lets a node say that node0 leads a store of three members.
const STORE: &str =
    "Fixture.Khepri.answer((for n <- 0..2, do: :\"ex_esdb@node#{n}\"), :ex_esdb@node0)";

/// Runs `test` with an EPMD on each member's host, and a browser on the guest's.
fn with_browser(test: impl FnOnce(&Network, &Browser<'_>)) {
    on_ground(Network::without_epmd(HOSTS), |ground| {
        let epmds = ground.hosts[..GUEST].iter();
        let _epmds = Vec::from_iter(epmds.map(|host| Epmd::start(EPMD_PORT, Some(host)).unwrap()));
        match Browser::start(&ground.hosts[GUEST], (1280, 1000)) {
            Ok(browser) => test(&ground, &browser),
            Err(missing) => missing.skip(),
        }
    });
}

/// Starts `join`, and opens its page.
fn join(options: BeamlinkOptions<'_>, browser: &Browser<'_>) -> Beamlink {
    let beamlink = ready(options.args(&["--http", PORT]));
    browser.open(&format!("http://127.0.0.1:{PORT}/"));
    beamlink
}

/// Starts a node with the default `net_ticktime` of `join`, because another one is a fault.
fn start(options: BeamOptions<'_>) -> BeamNode {
    BeamNode::start(ENCRYPTED.of_beam(options.net_ticktime(60))).unwrap()
}

fn member(ground: &Network, at: usize) -> BeamNode {
    let options = ground.beam("ex_esdb", at).env("FIXTURE_KHEPRI", "on");
    let mut node = start(options);
    assert_eq!(node.value(STORE), ":ok");
    node
}

#[track_caller]
fn expect(browser: &Browser<'_>, state: &str, words: &str) {
    browser.wait(&format!(
        "$('verdict').className === '{state}' && {VERDICT}.includes({words:?})"
    ));
}

/// Returns the first command that starts with `start`, as its button selects it.
fn copied(browser: &Browser<'_>, start: &str) -> String {
    let block = format!(
        "[...document.querySelectorAll('pre')].find(pre => pre.textContent.startsWith('{start}'))"
    );
    browser.wait(&format!("!!{block}"));
    let text = format!("({block}.nextSibling.click(), getSelection().toString())");
    browser.value(&text).as_str().unwrap().to_owned()
}

/// The header was green without a quorum, and the history called each graver fault a solution.
#[test]
#[ignore = "system"]
fn the_verdict_and_the_history_follow_an_outage() {
    with_browser(|ground, browser| {
        let options = || ENCRYPTED.of_beamlink(ground.beamlink(GUEST));
        let beamlink = join(options(), browser);
        expect(browser, "unknown", "No member answers");
        browser.wait("$('next').textContent.startsWith('No node was found by')");
        assert!(copied(browser, "beamlink doctor").starts_with("beamlink doctor"));

        let mut members = Vec::from_iter((0..GUEST).map(|at| member(ground, at)));
        let well = "ex_esdb@node0 leads reg_gh. 3 of 3 members list this node.";
        expect(browser, "healthy", well);
        browser.wait("$('next').hidden && document.title.startsWith('healthy')");

        // A selection stays through the refreshes, and does not hold back the verdict.
        let select = "getSelection().selectAllChildren($('rows').rows[0].cells[0])";
        browser.value(select);
        members.pop().unwrap().kill9();
        expect(browser, "faults", "does not answer: ex_esdb@node2");
        assert_eq!(browser.value("getSelection() + ''"), "★ ex_esdb@node0");
        // A figure changes although it is selected.
        let figure = "$('figures').lastChild.firstChild.firstChild";
        let select = format!("getSelection().setBaseAndExtent({figure}, 0, {figure}, 1)");
        let selected = browser.value(&format!("({select}, {figure}.data)"));
        browser.wait(&format!("{figure}.data !== {selected}"));
        browser.value("getSelection().selectAllChildren(document.body)");
        members.pop().unwrap().kill9();
        expect(browser, "faults", "No majority");
        browser.wait("document.title.startsWith('1 fault: no-quorum')");
        // The members of a store cannot be dismissed.
        assert_eq!(
            browser.value("$('rows').querySelector('button')"),
            json!(null)
        );
        let marked = "$('stores').querySelectorAll('li .trouble').length === 2";
        browser.wait(&format!("{marked} && !$('stores').innerText.includes('★')"));

        browser.emulate_phone();
        let is_seen = |id| format!("{id}.getBoundingClientRect().bottom < innerHeight");
        browser.wait(&is_seen("document.querySelector('.finding h3')"));
        browser.wait("document.documentElement.scrollWidth <= 390");
        members.pop().unwrap().kill9();
        expect(browser, "unknown", "No member of reg_gh answers");
        browser.wait("$('cards').textContent.includes('node-unknown')");
        // The store stays, and so its members still cannot be dismissed.
        let marked = "$('stores').querySelectorAll('li .trouble').length === 3";
        browser.wait(&format!("{marked} && !$('rows').querySelector('button')"));
        let history = browser.value(HISTORY).to_string();
        assert!(!history.contains("solved"), "{history}");

        members.extend((0..GUEST).map(|at| member(ground, at)));
        expect(browser, "healthy", well);
        browser.wait(&format!("{HISTORY}.includes('no-quorum solved')"));
        assert_eq!(browser.complaints(), Vec::<String>::new());

        // A new `join` also shows the members that it has never met.
        drop(beamlink);
        expect(browser, "unknown", "beamlink is not answering");
        members.pop().unwrap().kill9();
        let _beamlink = join(options(), browser);
        expect(browser, "faults", "2 of 3 members list this node");
        browser.wait("document.querySelectorAll('g.dot.down.member, .tag.down').length === 2");
    });
}

/// A hidden node forgets a lost peer after ten seconds, and then called a dead store healthy.
#[test]
#[ignore = "system"]
fn a_store_whose_members_have_all_died_is_not_healthy() {
    with_browser(|ground, browser| {
        let (_gateway, last) = (start(ground.beam("app", 1)), member(ground, 0));
        let options = ENCRYPTED.of_beamlink(ground.beamlink(GUEST));
        let _beamlink = join(options.args(&["--hidden"]), browser);
        expect(browser, "faults", "No majority");
        last.kill9();
        browser.wait("!$('rows').textContent.includes('ex_esdb@node0')");
        expect(browser, "unknown", "No member of reg_gh answers");
        assert!(copied(browser, "beamlink doctor").ends_with(" ex_esdb@node0"));
        let history = browser.value("$('events').textContent").to_string();
        assert!(!history.contains("no-quorum solved"), "{history}");
    });
}

/// The page said "healthy" if it had started after all nodes with the store had died.
#[test]
#[ignore = "system"]
fn gateways_without_a_store_are_not_healthy() {
    with_browser(|ground, browser| {
        let _gateways = [0, 1].map(|at| {
            let mut node = start(ground.beam("gateway", at));
            let load = ":application.load({:application, :ex_esdb_gater, [vsn: ~c'0']})";
            node.value(&format!("{load}; :ok = :application.start(:ex_esdb_gater)"));
            node
        });
        let _beamlink = join(ENCRYPTED.of_beamlink(ground.beamlink(GUEST)), browser);
        expect(browser, "faults", "has none: gateway@node0, gateway@node1");
        let metrics = get(&ground.hosts[GUEST], "/metrics/cluster").body;
        assert!(
            metrics.contains("\nbeamlink_cluster_examined 0"),
            "{metrics}"
        );
        let mut doctor = ground.hosts[GUEST].command(BEAMLINK);
        doctor.args(["doctor", "gateway@node0", "--only", "exesdb"]);
        let output = doctor.env("RELEASE_COOKIE", COOKIE).output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout);
        assert!(said.contains("no node with a store"), "{output:?}");
        assert_eq!(output.status.code(), Some(1));
    });
}

/// A dismissed node stayed hidden in each later outage.
#[test]
#[ignore = "system"]
fn a_lost_node_counts_for_a_while_and_its_dismissal_ends_when_it_returns() {
    with_browser(|ground, browser| {
        let app = |at| {
            let mut node = start(ground.beam("app", at));
            lists(&mut node, &ground.guest(GUEST), LONG_LIMIT);
            node
        };
        let _beamlink = join(ENCRYPTED.of_beamlink(ground.beamlink(GUEST)), browser);
        let (_staying, leaving) = (app(0), app(1));
        expect(browser, "healthy", "2 of 2 members");
        leaving.freeze();
        expect(browser, "faults", "lists this node; 1 did not answer");
        leaving.thaw();
        expect(browser, "healthy", "2 of 2 members");
        leaving.kill9();
        let lost = Instant::now();
        expect(browser, "unknown", "app@node1 is not known");
        assert_eq!(browser.value("$('fine').hidden"), true);
        browser.wait("$('verdict').className !== 'unknown'");
        assert!(lost.elapsed() < Duration::from_secs(20));
        assert_eq!(browser.value("$('verdict').className"), "faults");

        browser.value("$('rows').querySelector('button').click()");
        assert_eq!(
            browser.value("document.activeElement.textContent"),
            "Show again"
        );
        let is_dismissed = "!$('cards').children.length && !$('hidden-findings').hidden";
        browser.wait(is_dismissed);
        browser.open(&format!("http://127.0.0.1:{PORT}/"));
        // Scaling down kept the verdict red for ten minutes.
        expect(browser, "healthy", "app@node1 has left");
        browser.wait(is_dismissed);
        // The card of a node that has left must be a hint, because the verdict is green.
        browser.value("$('dismissed').lastChild.click()");
        let kinds = browser.value("[...$('cards').children].map(card => card.className)");
        assert_eq!(kinds, json!(["finding hint"]));
        browser.value("$('rows').querySelector('button').click()");

        // The node returns and is lost again while the page is closed.
        browser.open("about:blank");
        app(1).kill9();
        browser.open(&format!("http://127.0.0.1:{PORT}/"));
        browser.wait("$('dismissed').hidden && $('cards').textContent.includes('app@node1')");
        assert_eq!(browser.complaints(), Vec::<String>::new());
    });
}

/// Without gossip, such a node counted as one that has left.
#[test]
#[ignore = "system"]
fn a_node_that_returns_with_another_cookie_keeps_the_verdict_bad() {
    with_browser(|ground, browser| {
        let start = |options: BeamOptions<'_>| BeamNode::start(options.net_ticktime(60)).unwrap();
        let [mut staying, changing] = [0, 1].map(|at| start(ground.beam("app", at)));
        staying.wait_until("Node.connect(:app@node1)", "true", LONG_LIMIT);
        let guest = ground.beamlink(GUEST).args(&["--no-gossip", "app@node0"]);
        let _beamlink = join(guest, browser);
        expect(browser, "healthy", "2 of 2 members");
        changing.kill9();
        let lost = Instant::now();
        let other = BeamOptions::new(&ground.otp, "app@node1", "other", EPMD_PORT);
        let _changed = start(other.on(&ground.hosts[1]));
        browser.wait("$('cards').textContent.includes('cookie')");
        std::thread::sleep(Duration::from_secs(21).saturating_sub(lost.elapsed()));
        assert_eq!(browser.value("$('verdict').className"), "faults");
    });
}

/// The page's commands exited with "no cookie", and each card began with the same precaution.
#[test]
#[ignore = "system"]
fn a_pasted_command_has_the_settings_of_join_and_no_secret() {
    with_browser(|ground, browser| {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("cluster's env");
        std::fs::write(&file, format!("RELEASE_COOKIE={COOKIE}\n")).unwrap();
        let mut members = Vec::from_iter((0..GUEST).map(|at| member(ground, at)));
        let options = || ENCRYPTED.of_beamlink(ground.beamlink(GUEST));
        let flags = ["--env-file", file.to_str().unwrap(), "--cookie", COOKIE];
        let beamlink = join(
            options().args(&flags).args(&["--peer", "app@node0=9"]),
            browser,
        );
        members[0].wait_until("length(Node.list())", "3", LONG_LIMIT);
        members.pop().unwrap().kill9();
        browser.wait("$('cards').textContent.includes('member-down')");
        let warnings = "$('findings').textContent.split('node that runs alone').length - 1";
        browser.wait(&format!(
            "$('cards').children.length > 1 && {warnings} === 1"
        ));
        browser.wait("$('findings').innerText.includes('set RELEASE_COOKIE first')");
        let wait = copied(browser, "beamlink validate");
        assert!(
            !get(&ground.hosts[GUEST], "/api/cluster")
                .body
                .contains(COOKIE)
        );

        members.push(member(ground, 2));
        let script = format!("beamlink() {{ \"$0\" \"$@\"; }}; {wait}");
        let mut shell = ground.hosts[GUEST].command("sh");
        shell
            .args(["-c", &script, BEAMLINK])
            .env("HOME", "/nonexistent");
        let output = shell.output().unwrap();
        assert!(output.status.success(), "{wait}: {output:?}");

        drop(beamlink);
        let _beamlink = join(options().args(&["--cookie", "wrong"]), browser);
        expect(browser, "unknown", "cookie differs: ");
        browser.wait("!$('next').hidden");
        browser.wait("$('cards').textContent.includes('Give this node their cookie')");
    });
}
