//! What a guest and the doctor make of the signs of libraries.

use std::time::Duration;

use crate::beam::libraries::{
    GUEST, RING_SAFE_GUEST, UNSPLIT, application, join, on_loopback, pretend, readiness, warned_of,
};
use crate::harness::{LIMIT, Loopback, LoopbackGossip, is_event, lists};

const OTHER: &str = "zz_maint_other@localhost";

/// Returns whether the doctor succeeds for `nodes`, and its report.
fn doctor(host: &Loopback, nodes: &[&str]) -> (bool, String) {
    let mut doctor = LoopbackGossip::new(host).command(&["doctor", "--listen=1"]);
    let output = doctor.args(nodes).output().unwrap();
    let report = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (
        output.status.success(),
        Vec::from_iter(report.split_whitespace()).join(" "),
    )
}

#[test]
fn a_visible_guest_warns_of_pow_mnesiac_and_citrine_but_not_of_a_harmless_ring() {
    on_loopback(|host| {
        let libraries = [
            UNSPLIT,
            "load(:mnesiac)",
            "load(:citrine)",
            "libring([~r/^zz_/])",
        ];
        let _app = application(host, "app", &libraries);
        let guest = join(host, GUEST, &["--visible"]);
        let expected = ["Citrine", "Mnesiac", "Pow"];
        host.until(|| warned_of(&guest), Vec::from(expected.map(str::to_owned)));
    });
}

#[test]
#[ignore = "system"]
fn a_guest_warns_of_a_router_that_keeps_it_and_of_a_ring_that_it_cannot_read() {
    let keeps = Some("even after it has left");
    for (call, name, warning) in [
        (
            "router(Cachex.Router.Jump, [])",
            "remsh_maint_other@localhost",
            keeps,
        ),
        ("router(Cachex.Router.Ring, [])", GUEST, keeps),
        (
            "router(Cachex.Router.Ring, [])",
            "remsh_maint_other@localhost",
            None,
        ),
        ("router(Cachex.Router.Mod, nodes: [node()])", GUEST, None),
        ("router(Cachex.Router.Local, [])", GUEST, None),
        ("libring([], state: :unknown)", OTHER, Some("if its ring")),
        (
            "libring([], state: :unknown)",
            "remsh_maint_other@localhost",
            Some("if its ring"),
        ),
    ] {
        on_loopback(|host| {
            let mut app = application(host, "app", &[call]);
            let guest = join(host, name, &[]);
            lists(&mut app, name, LIMIT);
            match warning {
                Some(words) => drop(guest.wait_stderr(LIMIT, |line| line.contains(words))),
                None => assert_eq!(warned_of(&guest), [""; 0], "{call}"),
            }
        });
    }
}

#[test]
fn ecron_without_global_jobs_hides_no_guest_when_its_node_stops() {
    on_loopback(|host| {
        let mut app = application(host, "app", &["ecron()"]);
        let guest = join(host, GUEST, &[]);
        lists(&mut app, GUEST, LIMIT);
        app.value("spawn(fn -> Process.sleep(100); :init.stop() end)");
        guest.wait_event(LIMIT, |event| is_event(event, "nodedown"));
        let events = guest.events();
        assert!(
            !events.iter().any(|event| is_event(event, "hidden")),
            "{events:?}"
        );
    });
}

#[test]
fn readyz_and_the_doctor_name_the_ring_that_keeps_a_guest_away() {
    on_loopback(|host| {
        let _app = application(host, "app", &["libring([~r/^remsh/])"]);
        let address = format!("127.0.0.1:{}", interop::tcp());
        let guest = join(host, OTHER, &["--http", &address]);
        guest.wait_event(LIMIT, |event| event["reason"] == "ring");
        let answer = readiness(&address);
        for words in [
            "app@localhost: its ring of libring",
            "BEAMLINK_NAME",
            "Node::builder",
        ] {
            assert!(answer.contains(words), "{answer}");
        }
        let (is_healthy, report) = doctor(host, &["app@localhost", OTHER]);
        assert!(
            !is_healthy && report.contains("remsh_maint_other@localhost"),
            "{report}"
        );
    });
}

#[test]
#[ignore = "system"]
fn the_doctor_passes_a_harmless_ring_and_says_why_a_guest_hides() {
    on_loopback(|host| {
        let mut app = application(host, "app", &["libring([~r/^zz_/])"]);
        let _guest = join(host, GUEST, &[]);
        lists(&mut app, GUEST, LIMIT);
        let (is_healthy, report) = doctor(host, &["app@localhost"]);
        assert!(is_healthy && !report.contains("libring"), "{report}");

        pretend(&mut app, "load(:quantum)");
        app.wait_until(&format!(":{GUEST} in Node.list(:hidden)"), "true", LIMIT);
        let (is_healthy, report) = doctor(host, &["app@localhost"]);
        assert!(
            is_healthy && report.contains("Quantum on app@localhost"),
            "{report}"
        );
    });
}

#[test]
#[ignore = "system"]
fn for_the_doctor_a_ring_that_cannot_be_read_is_a_fault_only_if_it_lists_the_guest() {
    for (blacklist, name, is_listed) in [
        ("~r/^remsh/", OTHER, true),
        ("~r/^zz_/", OTHER, false),
        ("~r/^zz_/", RING_SAFE_GUEST, true),
        ("~r/^remsh/", RING_SAFE_GUEST, false),
    ] {
        on_loopback(|host| {
            let ring = format!("libring([{blacklist}], state: :unknown)");
            let mut app = application(host, "app", &[&ring]);
            let _guest = join(host, name, &[]);
            lists(&mut app, name, LIMIT);
            let (is_healthy, report) = doctor(host, &["app@localhost"]);
            let words = match is_listed {
                true => "libring on app@localhost has a ring that gives keys to this node",
                false => "libring on app@localhost has a ring whose lists cannot be read",
            };
            assert!(
                is_healthy != is_listed && report.contains(words),
                "{report}"
            );
        });
    }
}

#[test]
#[ignore = "long"]
fn a_ring_that_accepts_the_hidden_node_is_asked_again_only_after_its_restart() {
    on_loopback(|host| {
        let mut app = application(host, "app", &["libring([~r/^worker/])"]);
        let guest = join(host, OTHER, &[]);
        guest.wait_event(LIMIT, |event| event["reason"] == "ring");
        app.value(
            "spawn(fn -> :net_kernel.monitor_nodes(true, node_type: :all); \
             receive do: ({:nodeup, node, _} -> :persistent_term.put(:taken, node)) end)",
        );
        std::thread::sleep(Duration::from_secs(65));
        assert_eq!(app.value(":persistent_term.get(:taken, nil)"), "nil");
        app.kill9();
        let mut app = application(host, "app", &[]);
        lists(&mut app, OTHER, Duration::from_secs(90));
    });
}
