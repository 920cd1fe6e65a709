//! Libraries that give work to every node they see: `join` warns of each once, with the remedy.

use std::time::Duration;

use interop::{BeamNode, Beamlink, BeamlinkOptions, Otp};
use serde_json::Value;

use crate::harness::{
    COOKIE, ENCRYPTED, LIMIT, Loopback, Network, is_event, lists, logged_nothing, on_ground,
};

/// Makes `node` look like one that uses `library`, which registers `name`: the real ones cannot be had here.
fn pretend(node: &mut BeamNode, library: &str, name: &str) {
    interop::used(&format!("our stand-in for {library}"));
    let load = format!(
        "{{:application.load({{:application, :{library}, [vsn: '1.0', modules: [], registered: [], applications: []]}}), \
         Process.register(spawn(fn -> Process.sleep(:infinity) end), :\"{name}\")}}"
    );
    assert_eq!(node.value(&load), "{:ok, true}");
}

fn warnings(beamlink: &Beamlink) -> Vec<Value> {
    let events = beamlink.events().into_iter();
    events
        .filter(|event| is_event(event, "counts_guests"))
        .collect()
}

#[test]
#[ignore = "system"]
fn join_warns_once_of_each_library_that_counts_guests() {
    on_ground(Network::new(&["node0"]), |ground| {
        let mut nodes = ground.cluster(2, ENCRYPTED);
        for node in &mut nodes {
            pretend(node, "horde", "Elixir.App.Horde.NodeListener");
            pretend(node, "ecron", "ecron_monitor");
            pretend(node, "cachex", "sessions_router");
            node.value("Process.register(spawn(fn -> Process.sleep(:infinity) end), :sessions)");
        }
        let visible = Beamlink::start(ENCRYPTED.of_beamlink(ground.beamlink(0)));
        for node in &mut nodes {
            lists(node, &ground.guest(0), LIMIT);
        }
        // Quantum starts after the node has connected.
        pretend(
            &mut nodes[0],
            "quantum",
            "Elixir.App.Jobs.NodeSelectorBroadcaster",
        );
        visible.wait_event(LIMIT, |event| event["library"] == "Quantum");
        // By then the other node, too, has been asked for the second time.
        std::thread::sleep(Duration::from_secs(1));
        let warnings_of_visible = warnings(&visible);
        let mut libraries: Vec<&str> = warnings_of_visible
            .iter()
            .filter_map(|event| event["library"].as_str())
            .collect();
        libraries.sort_unstable();
        assert_eq!(libraries, ["Cachex", "Horde", "Quantum", "ecron"]);
        let horde = warnings_of_visible
            .iter()
            .find(|event| event["library"] == "Horde");
        assert!(
            horde.unwrap()["message"]
                .as_str()
                .unwrap()
                .contains("--hidden")
        );
        assert!(visible.terminate().unwrap().success());

        // A ring of Cachex takes hidden nodes as well. The others do not.
        let hidden = Beamlink::start(
            ENCRYPTED
                .of_beamlink(ground.beamlink(0))
                .args(&["--hidden"]),
        );
        let cachex = hidden.wait_event(LIMIT, |event| is_event(event, "counts_guests"));
        assert!(cachex["message"].as_str().unwrap().contains("remsh"));
        std::thread::sleep(Duration::from_secs(1));
        assert_eq!(warnings(&hidden).len(), 1);
        logged_nothing(&mut nodes);
    });
}

/// ecron's monitor crashes at our nodeup, and its node may be gone when it is asked a second time.
#[test]
fn ecron_is_recognized_although_its_monitor_is_restarting() {
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LIMIT));
    on_ground(host, |host| {
        let mut app = BeamNode::start(host.beam_options("app@localhost")).unwrap();
        pretend(&mut app, "ecron", "ecron_sup");
        app.value(
            "parent = self(); spawn(fn -> :net_kernel.monitor_nodes(true); send(parent, :ready); \
             receive do: ({:nodeup, _} -> Process.sleep(300)); \
             Process.register(self(), :ecron_monitor); Process.sleep(4000) end); \
             receive do: (:ready -> :ok)",
        );
        let join = Beamlink::start(
            BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
                .args(&["--no-gossip", "--cookie", COOKIE, "--peer", "app@localhost"])
                .args(&["--name", "zz_maint_join@localhost", "--epmd", "external"])
                .args(&["--epmd-port", &host.epmd.port().to_string()]),
        );
        join.wait_event(LIMIT, |event| event["library"] == "ecron");
    });
}
