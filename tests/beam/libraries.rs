//! A guest avoids the libraries that give work to every node that they see.

use std::process::Command;
use std::time::Duration;

use beamlink::runtime::DialError;
use interop::{BeamNode, Beamlink, BeamlinkOptions, Otp};
use serde_json::Value;

use crate::harness::{COOKIE, LIMIT, LONG_LIMIT, Loopback, is_event, lists, on_ground};

pub(super) const GUEST: &str = "zz_maint_beamlink@localhost";
pub(super) const RING_SAFE_GUEST: &str = "remsh_maint_beamlink@localhost";
pub(super) const ARRIVALS: &str = "Fixture.Libraries.arrivals()";
pub(super) const UNSPLIT: &str = "load(:pow, [Pow.Store.Backend.MnesiaCache.Unsplit])";

pub(super) fn on_loopback(test: impl FnOnce(&Loopback)) {
    interop::used("our stand-ins for Quantum, ecron, Horde, Pow, libring and Cachex");
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LONG_LIMIT));
    on_ground(host, |host| test(&host));
}

/// Calls a function of `Fixture.Libraries` on `node`.
pub(super) fn pretend(node: &mut BeamNode, call: &str) {
    assert_eq!(node.value(&format!("Fixture.Libraries.{call}")), ":ok");
}

/// Starts a node that has the stand-ins of `calls`, and that records the arrivals of guests.
pub(super) fn application(host: &Loopback, name: &str, calls: &[&str]) -> BeamNode {
    let mut node = BeamNode::start(host.beam_options(&format!("{name}@localhost"))).unwrap();
    for call in calls.iter().chain(&["record()"]) {
        pretend(&mut node, call);
    }
    node
}

/// Starts a guest that is given the node `app`.
pub(super) fn join(host: &Loopback, name: &str, flags: &[&str]) -> Beamlink {
    Beamlink::start(
        BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
            .args(&["--no-gossip", "--cookie", COOKIE, "--peer", "app@localhost"])
            .args(&["--name", name, "--epmd", "external"])
            .args(&["--epmd-port", &host.epmd.port().to_string()])
            .args(flags),
    )
}

/// Returns what the guest whose HTTP server listens at `address` answers for `/readyz`.
pub(super) fn readiness(address: &str) -> String {
    let mut health = Command::new(env!("CARGO_BIN_EXE_beamlink"));
    health.args(["health", &format!("http://{address}/readyz")]);
    let output = health.output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

pub(super) fn warned_of(guest: &Beamlink) -> Vec<String> {
    let mut events = guest.events();
    events.retain(|event| is_event(event, "counts_guests"));
    let library = |event: &Value| event["library"].as_str().unwrap().to_owned();
    let mut libraries = Vec::from_iter(events.iter().map(library));
    libraries.sort_unstable();
    libraries
}

#[test]
#[ignore = "system"]
fn each_sign_hides_the_guest_before_its_node_sees_it() {
    for (call, library) in [
        ("load(:quantum)", "Quantum"),
        ("load(:citrine)", "Citrine"),
        ("load(:mnesiac)", "Mnesiac"),
        ("load(:ecron)", "ecron"),
        ("load(:ecron, [:ecron_sup, :ecron_monitor])", "ecron"),
        ("horde(Horde.UniformQuorumDistribution)", "Horde"),
        (UNSPLIT, "Pow"),
    ] {
        on_loopback(|host| {
            let mut app = application(host, "app", &[call]);
            let guest = join(host, GUEST, &["--exit-when", "1"]);
            let hidden = guest.wait_event(LIMIT, |event| is_event(event, "hidden"));
            assert_eq!(
                [&hidden["library"], &hidden["node"]],
                [library, "app@localhost"]
            );
            assert!(hidden["message"].as_str().unwrap().contains("--visible"));
            app.wait_until(ARRIVALS, "[nodeup: :hidden, nodedown: :hidden]", LIMIT);
        });
    }
}

#[test]
fn a_sign_on_a_listed_node_hides_the_guest_from_all() {
    on_loopback(|host| {
        let mut app = application(host, "app", &[]);
        let mut jobs = application(host, "jobs", &["load(:quantum)"]);
        jobs.value("Node.connect(:app@localhost)");
        let _guest = join(host, GUEST, &[]);
        for node in [&mut app, &mut jobs] {
            node.wait_until(ARRIVALS, "[nodeup: :hidden]", LONG_LIMIT);
        }
    });
}

#[test]
fn libraries_that_a_guest_does_not_harm_leave_it_visible() {
    on_loopback(|host| {
        let harmless = [
            "horde(Horde.UniformDistribution)",
            "load(:pow)",
            "load(:ecron, [:ecron_sup])",
            "libring([~r/^zz_/])",
            "cachex([~r/^zz_/])",
        ];
        let mut app = application(host, "app", &harmless);
        let guest = join(host, GUEST, &[]);
        lists(&mut app, GUEST, LIMIT);
        std::thread::sleep(Duration::from_millis(2500));
        assert_eq!(app.value(ARRIVALS), "[nodeup: :visible]");
        assert_eq!(warned_of(&guest), [""; 0]);
    });
}

/// Each check once sent the whole script, which has 12 KB.
#[test]
#[ignore = "system"]
fn the_checks_of_a_node_without_such_libraries_are_small() {
    on_loopback(|host| {
        let mut app = application(host, "app", &[]);
        let _guest = join(host, GUEST, &[]);
        lists(&mut app, GUEST, LIMIT);
        let socket = ":erlang.system_info(:dist_ctrl)[hd(Node.list())]";
        let received = format!("elem(:inet.getstat({socket}), 1)[:recv_oct]");
        let bytes = app.value(&format!(
            "first = {received}; Process.sleep(2500); {received} - first"
        ));
        assert!((1000..10_000).contains(&bytes.parse().unwrap()), "{bytes}");
    });
}

#[test]
fn a_late_sign_closes_only_the_connection_to_its_node_and_never_that_to_pow() {
    on_loopback(|host| {
        let [mut app, mut jobs, mut pow] =
            ["app", "jobs", "pow"].map(|name| application(host, name, &[]));
        let peers = ["--peer", "jobs@localhost", "--peer", "pow@localhost"];
        let _guest = join(host, GUEST, &peers);
        for node in [&mut app, &mut jobs, &mut pow] {
            lists(node, GUEST, LIMIT);
        }
        pretend(&mut pow, UNSPLIT);
        pretend(&mut jobs, "load(:quantum)");
        let reconnected = "[nodeup: :visible, nodedown: :visible, nodeup: :hidden]";
        jobs.wait_until(ARRIVALS, reconnected, LIMIT);
        std::thread::sleep(Duration::from_secs(2));
        for node in [&mut app, &mut pow] {
            assert_eq!(node.value(ARRIVALS), "[nodeup: :visible]");
        }
    });
}

#[test]
#[ignore = "system"]
fn a_node_that_is_redeployed_with_a_library_never_sees_the_guest() {
    on_loopback(|host| {
        let mut app = application(host, "app", &[]);
        let guest = join(host, GUEST, &[]);
        lists(&mut app, GUEST, LIMIT);
        // Keep the guest from dialling meanwhile, because a release has loaded its applications
        // before it can be reached.
        guest.freeze();
        app.kill9();
        let mut app = application(host, "app", &["load(:quantum)"]);
        guest.thaw();
        app.wait_until(ARRIVALS, "[nodeup: :hidden]", LONG_LIMIT);
    });
}

#[test]
fn join_takes_a_name_that_a_ring_ignores() {
    for (ring, library) in [
        ("libring([~r/^remsh/])", "libring"),
        ("libring([~r/^remsh/], state: :tuple)", "libring"),
        ("libring([~r/^remsh/], state: :unknown)", "libring"),
        ("cachex([~r/^remsh/])", "Cachex"),
    ] {
        on_loopback(|host| {
            let mut app = application(host, "app", &[ring]);
            let guest = join(host, GUEST, &[]);
            lists(&mut app, RING_SAFE_GUEST, LIMIT);
            assert_eq!(app.value(ARRIVALS), "[nodeup: :visible]", "{ring}");
            let log = guest.stderr_with(LIMIT, &format!("a ring of {library} on app@"));
            assert!(!log.contains("choose a name"), "{log}");
        });
    }
}

#[test]
fn join_takes_that_name_if_a_ring_that_it_cannot_read_starts_later() {
    on_loopback(|host| {
        let mut app = application(host, "app", &[]);
        let _guest = join(host, GUEST, &[]);
        lists(&mut app, GUEST, LIMIT);
        pretend(&mut app, "libring([~r/^remsh/], state: :unknown)");
        lists(&mut app, RING_SAFE_GUEST, LONG_LIMIT);
        let in_ring = app.value("HashRing.Managed.nodes(:carts)");
        assert_eq!(in_ring, "[:app@localhost]");
    });
}

#[test]
#[ignore = "system"]
fn of_the_rings_with_empty_lists_only_a_monitoring_one_keeps_a_guest_away() {
    for state in [":struct", ":tuple"] {
        on_loopback(|host| {
            let fixed = format!("libring([], state: {state}, monitor_nodes: false)");
            let mut app = application(host, "app", &[&fixed]);
            let guest = join(host, GUEST, &[]);
            lists(&mut app, GUEST, LIMIT);
            assert_eq!(warned_of(&guest), [""; 0], "{state}");
        });
        on_loopback(|host| {
            let mut app = application(host, "app", &[&format!("libring([], state: {state})")]);
            let guest = join(host, RING_SAFE_GUEST, &[]);
            guest.wait_event(LIMIT, |event| event["reason"] == "ring");
            assert_eq!(app.value(ARRIVALS), "[]", "{state}");
        });
    }
}

#[test]
fn another_name_and_a_program_stay_away_from_a_ring() {
    on_loopback(|host| {
        let mut app = application(host, "app", &["libring([~r/^remsh/])"]);
        let guest = join(host, "zz_maint_other@localhost", &[]);
        let refused = guest.wait_event(LIMIT, |event| event["reason"] == "ring");
        let message = refused["message"].as_str().unwrap();
        for advice in ["remsh_maint_other@localhost", "node_blacklist"] {
            assert!(message.contains(advice), "{message}");
        }
        assert_eq!(
            app.value("Node.connect(:zz_maint_other@localhost)"),
            "false"
        );

        let program = host.node(GUEST, false);
        let dialled = host.run(program.connect(&"app@localhost".parse().unwrap()));
        assert!(
            matches!(dialled, Err(DialError::Ring { .. })),
            "{dialled:?}"
        );
        assert_eq!(app.value(ARRIVALS), "[]");
    });
}

#[test]
#[ignore = "system"]
fn a_node_that_restarts_without_its_ring_can_connect_at_once() {
    on_loopback(|host| {
        let app = application(host, "app", &["libring([~r/^remsh/])"]);
        let guest = join(host, "zz_maint_other@localhost", &[]);
        guest.wait_event(LIMIT, |event| event["reason"] == "ring");
        app.kill9();
        let mut app = application(host, "app", &[]);
        app.wait_until("Node.connect(:zz_maint_other@localhost)", "true", LIMIT);
    });
}

#[test]
#[ignore = "system"]
fn a_guest_that_must_be_visible_or_starts_hidden_warns_once_of_each_library() {
    on_loopback(|host| {
        let libraries = [
            "horde(Horde.UniformQuorumDistribution)",
            "load(:ecron, [:ecron_monitor])",
            "cachex([~r/^remsh/])",
        ];
        let mut app = application(host, "app", &libraries);
        let visible = join(host, GUEST, &["--visible"]);
        lists(&mut app, GUEST, LIMIT);
        pretend(
            &mut app,
            "load(:quantum, [App.Jobs.NodeSelectorBroadcaster])",
        );
        let expected = ["Cachex", "Horde", "Quantum", "ecron"];
        for library in expected {
            visible.wait_event(LIMIT, |event| event["library"] == library);
        }
        assert_eq!(warned_of(&visible), expected);
        assert_eq!(app.value(ARRIVALS), "[nodeup: :visible]");
        assert!(visible.terminate().unwrap().success());

        // A ring of Cachex takes hidden nodes as well. The others do not.
        let hidden = join(host, GUEST, &["--hidden"]);
        let cachex = hidden.wait_event(LIMIT, |event| is_event(event, "counts_guests"));
        assert!(cachex["message"].as_str().unwrap().contains("remsh"));
        std::thread::sleep(Duration::from_secs(1));
        assert_eq!(warned_of(&hidden), ["Cachex"]);
    });
}

/// ecron's monitor crashes at our nodeup, and its node may be gone when it is asked a second time.
#[test]
fn ecron_is_recognized_although_its_monitor_is_restarting() {
    on_loopback(|host| {
        let mut app = application(host, "app", &["load(:ecron, [:ecron_sup])"]);
        app.value(
            "parent = self(); spawn(fn -> :net_kernel.monitor_nodes(true); send(parent, :ready); \
             receive do: ({:nodeup, _} -> Process.sleep(300)); \
             Process.register(self(), :ecron_monitor); Process.sleep(4000) end); \
             receive do: (:ready -> :ok)",
        );
        let guest = join(host, GUEST, &["--visible"]);
        guest.wait_event(LIMIT, |event| event["library"] == "ecron");
    });
}
