//! Follows the cards of an erased store and of members that are down in a browser, and pastes each
//! of their commands unchanged.

use std::path::PathBuf;
use std::time::Duration;

use interop::{BeamOptions, Beamlink, EventStore, Missing, Otp};
use serde_json::json;
use tempfile::TempDir;

use crate::eventstore::sides::IS_SETTLED;
use crate::harness::{COOKIE, ENCRYPTED, EPMD_PORT, Network, SECRET, on_ground, ready};
use crate::http::browser::Browser;
use crate::http::client::{PORT, get, wait_cluster};

const LIMIT: Duration = Duration::from_secs(120);
const NO_FAULT: &str = "$('verdict').className === 'healthy'";

/// The hosts of a store's members, and a last one for `join` and the pasted commands.
struct Operator {
    network: Network,
    directory: TempDir,
}

impl Operator {
    /// Also starts the store, and appends one event.
    fn start(members: usize) -> Result<(Operator, EventStore), Missing> {
        let hosts = [&["node0", "node1", "node2"][..members], &["guest"]].concat();
        let network = Network::of(Otp::chosen()?, &hosts)?.with_epmds(members)?;
        let options = BeamOptions::new(&network.otp, "", COOKIE, EPMD_PORT)
            .erl("-phoenix_pubsub name ex_esdb_system")
            .net_ticktime(60)
            .env("EX_ESDB_DB_TYPE", "cluster")
            .env("EX_ESDB_CLUSTER_SECRET", SECRET)
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", ENCRYPTED.address);
        let mut store = EventStore::start_on(&network.hosts[..members], options)?;
        interop::used(match store.is_real() {
            true => "the real ExESDB",
            false => "our stand-in for ExESDB",
        });
        for member in &mut store.members {
            member.wait_until(IS_SETTLED, "true", LIMIT);
        }
        let directory = tempfile::tempdir().unwrap();
        let settings = format!("RELEASE_COOKIE={COOKIE}\n");
        std::fs::write(directory.path().join("env"), settings).unwrap();
        let operator = Operator { network, directory };
        operator.events("append orders placed");
        Ok((operator, store))
    }

    fn guest(&self) -> usize {
        self.network.hosts.len() - 1
    }

    fn backup(&self) -> PathBuf {
        self.directory.path().join("the operator's backup")
    }

    /// Starts `join` with a backup, and opens its page.
    fn join(&self, browser: &Browser<'_>) -> Beamlink {
        let (settings, backup) = (self.directory.path().join("env"), self.backup());
        let options = ENCRYPTED
            .of_beamlink(self.network.beamlink(self.guest()))
            .args(&["--http", PORT, "--env-file", settings.to_str().unwrap()])
            .args(&["--backup", backup.to_str().unwrap()]);
        let beamlink = ready(options);
        browser.open(&format!("http://127.0.0.1:{PORT}/"));
        beamlink
    }

    fn wait_for_backup(&self) {
        wait_cluster(&self.network.hosts[self.guest()], |cluster| {
            let backup = &cluster["backups"][0];
            backup["missing_events"] == 0 && backup["age"].as_f64().is_some_and(|age| age < 1.0)
        });
    }

    /// Runs a command line on the guest's host, and returns its output.
    #[track_caller]
    fn paste(&self, line: &str, status: i32) -> String {
        let script = format!("beamlink() {{ \"$0\" \"$@\"; }}; {line}");
        let mut shell = self.network.hosts[self.guest()].command("sh");
        shell.args(["-c", &script, env!("CARGO_BIN_EXE_beamlink")]);
        let shell = shell
            .current_dir(&self.directory)
            .env("HOME", "/nonexistent");
        let output = shell.output().unwrap();
        assert_eq!(output.status.code(), Some(status), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[track_caller]
    fn events(&self, words: &str) -> String {
        let line = format!("beamlink events {words} --node ex_esdb@node0 --env-file env");
        self.paste(&line, 0)
    }
}

fn erase(store: &mut EventStore) {
    store.members[0].value(":ok = :khepri.delete(:reg_gh, [:streams])");
}

fn with_browser(members: usize, test: impl FnOnce(&Operator, &mut EventStore, &Browser<'_>)) {
    on_ground(
        Operator::start(members),
        |(operator, mut store)| match Browser::start(&operator.network.hosts[members], (1280, 1000))
        {
            Ok(browser) => test(&operator, &mut store, &browser),
            Err(missing) => missing.skip(),
        },
    );
}

/// Returns an expression for the card of the finding `code`, once the page has it.
#[track_caller]
fn card(browser: &Browser<'_>, code: &str) -> String {
    let has_code = format!("card => card.querySelector('.head code').textContent === '{code}'");
    let card = format!("[...$('cards').children].find({has_code})");
    browser.wait(&format!("!!{card}"));
    card
}

/// Returns the commands that `card` shows in the elements `part`, as their buttons select them.
fn commands(browser: &Browser<'_>, card: &str, part: &str) -> Vec<String> {
    let copied = browser.value(&format!(
        "[...{card}.querySelectorAll('{part} .command button')]
            .map(button => (button.click(), getSelection().toString()))"
    ));
    browser.value("getSelection().empty()");
    serde_json::from_value(copied).unwrap()
}

/// Pastes the commands of the card of an erased store, and returns that of the restore.
#[track_caller]
fn restore(operator: &Operator, browser: &Browser<'_>) -> String {
    let mut all = commands(browser, &card(browser, "store-erased"), ".body");
    for command in &all {
        assert!(!command.contains("validate") && !command.contains("--replace"));
        operator.paste(command, 0);
    }
    assert!(operator.events("read orders").contains("placed"));
    browser.wait(NO_FAULT);
    assert!(all.pop().unwrap().contains("events compare"));
    all.pop().unwrap()
}

/// The command had the placeholder DIR, and a `join` that had restarted showed none.
#[test]
#[ignore = "system"]
fn the_card_of_an_erased_store_restores_it_although_only_the_backup_knows_of_the_loss() {
    with_browser(2, |operator, store, browser| {
        let beamlink = operator.join(browser);
        operator.wait_for_backup();
        browser.open("about:blank");
        drop(beamlink);
        erase(store);
        let _beamlink = operator.join(browser);
        card(browser, "store-erased");
        browser.picture("page-erased.png");

        // The doctor finds the guest in the members' lists, and `validate` does not ask it.
        let report = operator.paste("beamlink doctor ex_esdb@node0 --env-file env", 1);
        let place = "as root or the owner of the backup, run `beamlink events restore '/";
        assert!(
            report.contains("FAULT store-erased") && report.contains(place),
            "{report}"
        );
        let validate = "beamlink validate ex_esdb@node0 --replicas 2 --wait 120 --env-file env";
        operator.paste(validate, 0);
        assert!(!restore(operator, browser).contains("--alone"));
    });
}

#[test]
#[ignore = "system"]
fn a_store_that_had_one_member_is_restored_without_waiting_for_another() {
    with_browser(1, |operator, store, browser| {
        let _beamlink = operator.join(browser);
        operator.wait_for_backup();
        browser.wait("$('verdict').textContent.includes('leads reg_gh')");
        erase(store);
        assert!(restore(operator, browser).contains("--alone"));

        // An error shows although the backup is not old yet.
        let backup = json!({"store": "s", "age": 1, "overwritten_events": 7, "error": "no room"});
        let shown = format!(
            "(show({{...whole, backups: [{backup}]}}), $('fine').hidden && $('backups').innerText)"
        );
        let shown = browser.value(&shown).to_string();
        assert!(
            shown.contains("overwritten\\n7") && shown.contains("no room"),
            "{shown}"
        );
    });
}

/// The card began with "start the node", and vanished before the step that imports the events.
#[test]
#[ignore = "system"]
fn the_steps_for_a_crashed_member_come_first_and_stay_until_they_are_closed() {
    with_browser(3, |operator, store, browser| {
        let _beamlink = operator.join(browser);
        browser.wait(NO_FAULT);
        store.members.pop().unwrap().kill9();
        let card = card(browser, "member-down");
        browser.wait(&format!("!!{card}.querySelector('.procedure[open]')"));
        browser.picture("page-member-down.png");
        let text = browser.value(&format!("{card}.innerText")).to_string();
        let place = |words| text.find(words).expect(&text);
        assert!(
            place("Stop all writes") < place("Then start them"),
            "{text}"
        );
        assert!(
            !text.contains("Start the node") && !text.contains("remove_member"),
            "{text}"
        );

        let follow = |step: usize| {
            let part = format!(".procedure li:nth-child({step})");
            let all = commands(browser, &card, &part);
            assert!(step == 1 || !all.is_empty(), "step {step}");
            all.iter()
                .for_each(|command| drop(operator.paste(command, 0)));
        };
        follow(1);
        follow(3);
        let member = store.boot(2, &operator.network.hosts[2]).unwrap();
        browser.wait(&format!("{card}.matches('.past')"));
        follow(4);
        browser.picture("page-steps-stay.png");
        follow(6);
        browser.value(&format!("{card}.querySelector('.ended button').click()"));
        browser.wait(&format!("!{card}"));

        assert_eq!(browser.complaints(), Vec::<String>::new());

        // The member is gone for good.
        member.kill9();
        browser.wait(&format!("!!{card}?.querySelector('.removal')"));
        browser.value(&format!("{card}.querySelector('.removal summary').click()"));
        let [remove] = &commands(browser, &card, ".removal")[..] else {
            panic!("one command removes the member");
        };
        // The stand-in cannot remove another member, so there the command only gets as far as ra.
        operator.paste(remove, if store.is_real() { 0 } else { 17 });
        if store.is_real() {
            browser.wait("$('stores').innerText.includes('2 members')");
        }
    });
}

/// The steps once started the writes on an erased store, because `validate` passes it.
#[test]
#[ignore = "system"]
fn the_steps_for_a_total_outage_fail_at_the_comparison_until_the_store_is_restored() {
    with_browser(1, |operator, store, browser| {
        let beamlink = operator.join(browser);
        operator.wait_for_backup();
        browser.wait("$('verdict').textContent.includes('leads reg_gh')");
        store.members.pop().unwrap().terminate(LIMIT);
        let card = card(browser, "node-unknown");
        browser.wait("$('verdict').textContent.includes('No member of reg_gh answers')");
        browser.picture("page-outage.png");
        let text = browser.value(&format!("{card}.innerText")).to_string();
        let place = |words| text.find(words).expect(&text);
        assert!(place("wait 35 s") < place("Start the node"), "{text}");
        let [validate, fix, compare, restore] = &commands(browser, &card, ".procedure[open]")[..]
        else {
            panic!("{text}");
        };

        store
            .members
            .push(store.boot(0, &operator.network.hosts[0]).unwrap());
        operator.paste(validate, 0);
        operator.paste(fix, 0);
        operator.paste(compare, 17);
        operator.paste(restore, 0);
        operator.paste(compare, 0);
        assert!(operator.events("read orders").contains("placed"));
        assert_eq!(browser.value(&format!("{card}.matches('.past')")), true);
        assert_eq!(browser.complaints(), Vec::<String>::new());

        // A guest that starts during the outage knows the store only from its backup.
        browser.open("about:blank");
        drop(beamlink);
        store.members.pop().unwrap().kill9();
        let _beamlink = operator.join(browser);
        browser.wait("$('verdict').textContent.includes('No member of reg_gh answers')");
        browser.wait("$('next').textContent.includes('No member runs')");
    });
}

/// The page was green, although one more stop would have erased the store.
#[test]
#[ignore = "system"]
fn the_last_of_several_members_is_a_fault_only_for_the_page_and_the_alerts() {
    with_browser(2, |operator, store, browser| {
        let beamlink = operator.join(browser);
        browser.wait("$('stores').innerText.includes('2 members')");
        store.members.pop().unwrap().terminate(LIMIT);
        let card = card(browser, "member-down");
        browser.wait(&format!(
            "{card}?.innerText.includes('one more stop erases')"
        ));
        assert_eq!(browser.value("$('verdict').className"), "faults");
        browser.picture("page-last-member.png");
        let copied = commands(browser, "$('findings')", "");
        assert!(!copied.concat().contains("--replicas N"), "{copied:?}");

        let guest = &operator.network.hosts[operator.guest()];
        let metrics = get(guest, "/metrics/cluster").body;
        assert!(
            metrics.contains("fault_seconds{code=\"member-down\"}"),
            "{metrics}"
        );
        assert_eq!(
            ["/readyz", "/livez"].map(|path| get(guest, path).status),
            [200; 2]
        );
        let doctor = "beamlink doctor ex_esdb@node0 --only exesdb --env-file env";
        operator.paste(doctor, 0);

        browser.open("about:blank");
        drop(beamlink);
        let _beamlink = operator.join(browser);
        browser.wait(NO_FAULT);
    });
}

/// A finding that lasted three seconds while the members started left a second procedure behind.
#[test]
#[ignore = "system"]
fn a_procedure_stays_only_if_it_was_touched_or_shown_for_a_while() {
    with_browser(1, |operator, _, browser| {
        let _beamlink = operator.join(browser);
        browser.wait(NO_FAULT);
        let steps = json!({
            "first": [], "own": [], "commands": [], "repair": [], "removal": [],
            "restart": [[{"text": "stop"}]], "is_start": true,
        });
        let finding = json!({
            "code": "member-down", "severity": "fault", "section": "exesdb",
            "subject": {"node": "a@h"}, "seen": "", "means": "", "steps": steps,
        });
        for (meanwhile, expected) in [
            ("", 0),
            ("Date.now = () => now() + 16000", 1),
            ("$('cards').querySelector('.procedure li').click()", 1),
        ] {
            let kept = browser.value(&format!(
                "(() => {{
                    const now = Date.now, well = {{...whole, findings: []}};
                    show({{...well, findings: [{finding}]}});
                    {meanwhile};
                    show(well);
                    Date.now = now;
                    const count = $('cards').querySelectorAll('.past').length;
                    $('cards').querySelector('.ended button')?.click();
                    return count;
                }})()"
            ));
            assert_eq!(kept, expected, "{meanwhile}");
        }
    });
}
