//! How nodes and processes may be named on the command line.

use std::time::Duration;

use beamlink::runtime::{PeerAddress, Runtime, RuntimeSettings};
use beamlink::{Cookie, NodeName};
use interop::{BeamNode, BeamOptions, Otp, SpawnGuarded as _};

use crate::visit::ground::{COOKIE, PEER, Target, with_each, with_each_named, with_one};

#[test]
fn a_node_answers_to_other_names_of_its_host() {
    with_each(|ground| {
        for name in [
            "app@localhost",
            ":app@localhost",
            ":\"app@localhost\"",
            "app",
        ] {
            ground.expect(&["rpc", name, "Node.self()"], ":app@localhost\n");
        }
        for name in ["app@127.0.0.1", "app@LOCALHOST"] {
            let said = ground.command(&["rpc", name, "Node.self()"], "");
            assert_eq!(
                (said.status, &*said.stdout),
                (Some(0), ":app@localhost\n"),
                "{said:?}"
            );
            let note = format!("beamlink: note: {name} is called app@localhost\n");
            assert_eq!(said.stderr, note);
        }
        // A node that keeps running must use the right name. Otherwise its peers would know it by another name than it knows
        // them.
        let tokio = tokio::runtime::Runtime::new().unwrap();
        let dialled = tokio.block_on(async {
            let (runtime, _events) = Runtime::start(RuntimeSettings {
                name: "guest@localhost".parse().unwrap(),
                cookie: Cookie::new(COOKIE),
                creation: 1000,
                hidden: true,
                net_ticktime: Duration::from_secs(60),
                setup_time: Duration::from_secs(7),
            });
            let address = PeerAddress::Epmd(ground.epmd.port());
            runtime
                .dial(&"app@LOCALHOST".parse().unwrap(), address)
                .await
        });
        let error = dialled.unwrap_err().to_string();
        assert!(
            error.contains("that node is called app@localhost"),
            "{error}"
        );
        assert_eq!(ground.beam.log(), "[]");
    });
}

#[test]
fn at_another_address_the_name_must_fit() {
    let own = hostname::get().unwrap().into_string().unwrap();
    let short = own.split('.').next().unwrap();
    let [prod, staging] = ["prod", "staging"].map(|domain| format!("app@{short}.{domain}.test"));
    with_each_named(&prod, |ground| {
        let listed = ground.command(&["names", "localhost", "--json"], "").stdout;
        let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
        let place = format!("=127.0.0.1:{}", listed["value"]["nodes"][0]["port"]);
        let called = format!("that node is called {prod}");
        ground.expect_failure(&["rpc", &(staging.clone() + &place), "1"], 13, &[&called]);
        ground.expect(&["rpc", &(prod.clone() + &place), "1"], "1\n");
        ground.expect(&["rpc", "app", "1"], "1\n");
        let remedy = format!("write 'app{place}'");
        ground.expect_failure(&["rpc", &(staging.clone() + &place), "1"], 13, &[&remedy]);
    });
}

/// As in a container whose port is published: nobody else resolves the name of its host.
#[test]
fn a_node_is_reached_by_an_address_apart_from_its_name() {
    match Otp::host().and_then(|otp| Target::of(&otp, "app@c0ffee")) {
        Ok(ground) => {
            let listed = ground.command(&["names", "localhost", "--json"], "").stdout;
            let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
            let port = &listed["value"]["nodes"][0]["port"];
            let node = format!("app@c0ffee=127.0.0.1:{port}");
            ground.expect(&["rpc", &node, "Node.self()"], ":app@c0ffee\n");
            // Only a node that runs here is looked for on loopback.
            let said = ground.command(&["rpc", "app@c0ffee", "Node.self()"], "");
            assert_eq!(said.stdout, ":app@c0ffee\n", "{said:?}");
            assert!(
                said.stderr.contains("took app@c0ffee on loopback"),
                "{said:?}"
            );
            ground.expect_failure(&["ping", "other@c0ffee"], 10, &["c0ffee"]);
        }
        Err(missing) => missing.skip(),
    }
}

#[test]
fn names_are_those_that_a_node_accepts() {
    with_each(|ground| {
        for name in [
            "app@h",
            "a-b_C9@h",
            "9@h",
            "-@h",
            "a@h.example.org",
            "a@::1",
            "a@h!",
            "my.app@h",
            "a+b@h",
            "ü@h",
            "a b@h",
            "a@h@h",
            "@h",
            "a@",
            "a",
        ] {
            let connect = format!(
                "try do id = :erts_internal.new_connection(:\"{name}\"); \
                 :erts_internal.abort_pending_connection(:\"{name}\", id) rescue _ -> false end"
            );
            let accepted = ground.beam.value(&connect) == "true";
            assert_eq!(NodeName::new(name).is_ok(), accepted, "{name}");
        }
        ground.expect_failure(
            &["ping", "my.app@localhost"],
            2,
            &["my.app@localhost", "A-Z"],
        );
    });
}

#[test]
fn code_without_a_node_is_told() {
    let begin = std::time::Instant::now();
    // Its stdin stays open, as that of a terminal.
    let mut child = std::process::Command::new(env!("CARGO_BIN_EXE_beamlink"))
        .args(["rpc", "Node.list()"])
        .stdin(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn_guarded()
        .unwrap();
    let stdin = child.stdin.take();
    let output = child.wait_with_output().unwrap();
    drop(stdin);
    let told = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(2), "{told}");
    assert!(
        told.contains("\"Node.list()\" looks like code: specify the node first"),
        "{told}"
    );
    assert!(begin.elapsed() < Duration::from_secs(20));
}

#[test]
fn servers_by_global_and_via() {
    with_each(|ground| {
        let register = "for {name, server} <- [single: :counter, listener: :echo], \
             do: :yes = :global.register_name(name, Process.whereis(server)); :ok";
        ground.beam.value(register);
        for server in [
            "{:global, :single}",
            "{global, single}",
            "{:via, :global, :single}",
        ] {
            ground.expect(&["call", PEER, server, "{:inc, 0}"], "0\n");
        }
        ground.expect(&["cast", PEER, "{:global, :listener}", "1"], "");
        ground.expect(&["send", PEER, "{:via, :global, :listener}", "2"], "");
        assert_eq!(
            ground.beam.value("Fixture.Echo.received()"),
            "[cast: 1, info: 2]"
        );
        for command in ["call", "cast", "send"] {
            let absent = [command, PEER, "{:global, :nobody}", "1"];
            ground.expect_failure(&absent, 17, &["noproc", ":nobody"]);
        }
        ground.expect_failure(
            &["call", PEER, "{:name, :x}", "1"],
            2,
            &["{:via, module, name}"],
        );
    });
}

/// The command is connected to one node only, and the server is on another.
#[test]
fn a_global_server_on_another_node() {
    let started = Otp::host().and_then(|otp| {
        let ground = Target::of(&otp, PEER)?;
        let other = BeamOptions::new(&otp, "other@localhost", COOKIE, ground.epmd.port());
        Ok((ground, BeamNode::start(other)?))
    });
    match started {
        Ok((mut ground, mut other)) => {
            assert_eq!(ground.beam.value("Node.connect(:other@localhost)"), "true");
            let register = "for {name, server} <- [single: :counter, listener: :echo], \
                 do: :yes = :global.register_name(name, Process.whereis(server)); :ok";
            other.value(register);
            for name in [":single", ":listener"] {
                let known = format!("is_pid(:global.whereis_name({name}))");
                ground
                    .beam
                    .wait_until(&known, "true", Duration::from_secs(20));
            }
            ground.expect(&["call", PEER, "{:global, :single}", "{:inc, 7}"], "7\n");
            assert_eq!(other.value("GenServer.call(:counter, {:inc, 0})"), "7");
            ground.expect(&["cast", PEER, "{:global, :listener}", "1"], "");
            ground.expect(&["send", PEER, "{:global, :listener}", "2"], "");
            other.wait_until(
                "Fixture.Echo.received()",
                "[cast: 1, info: 2]",
                Duration::from_secs(10),
            );
        }
        Err(missing) => missing.skip(),
    }
}

#[test]
fn a_node_that_stops_before_it_answers() {
    match Otp::host().and_then(|otp| Target::of(&otp, PEER)) {
        Ok(ground) => {
            let halt = ["rpc", PEER, "System.halt()"];
            ground.expect_failure(&halt, 18, &["connection lost before the answer"]);
        }
        Err(missing) => missing.skip(),
    }
}

#[test]
fn a_mistaken_name_is_answered_with_the_right_form() {
    with_one(|ground| {
        for (node, status, part) in [
            ("myhost", 12, "is written name@host"),
            ("10.0.0.7", 2, "is not name@host"),
            ("ap@127.0.0.1", 12, "that EPMD knows \"app\""),
        ] {
            ground.expect_failure(&["ping", node], status, &[part]);
        }
        let directory = tempfile::tempdir().unwrap();
        for name in ["cluster.env", "my cluster.env", "old,new.env"] {
            let file = directory.path().join(name);
            std::fs::write(&file, "").unwrap();
            let join = ["join", file.to_str().unwrap(), "--no-gossip"];
            ground.expect_failure(&join, 2, &[name, "give it with --env-file"]);
        }
    });
}
