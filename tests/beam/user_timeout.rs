//! A BEAM drops a hidden beamlink that is lost or frozen, also while data waits for it. Without
//! TCP's user timeout it kept such a connection for 16 minutes, and could not stop meanwhile.

use std::process::Stdio;
use std::time::Duration;

use beamlink::tls::{TlsOptions, Verify};
use beamlink::{NodeName, Visitor};
use interop::{BeamNode, Certificates, Missing, Otp, SpawnGuarded as _};

use crate::harness::{COOKIE, LONG_LIMIT, Loopback, Network, on_ground, ready};

const APP: &str = "app@localhost";
/// The node's `net_ticktime` in seconds, where a test only reads the timeout.
const TICKTIME: u32 = 45;

/// Returns Elixir code for the whole seconds of the user timeout on the connection to `node`.
fn timeout_of(node: &NodeName) -> String {
    format!(
        "with {{:ok, [{{:raw, _, _, <<millis::native-32>>}}]}} <- \
         :net_kernel.getopts(:\"{node}\", [{{:raw, 6, 18, 4}}]), do: div(millis, 1000)"
    )
}

#[track_caller]
fn await_timeout(app: &mut BeamNode, node: &NodeName, seconds: u32, limit: Duration) {
    app.wait_until(&timeout_of(node), &seconds.to_string(), limit);
}

/// Runs `test` with a node of each release.
fn with_each(test: impl Fn(&Loopback, &mut BeamNode)) {
    for otp in Otp::each() {
        let host = otp.and_then(|otp| Loopback::new(&otp, COOKIE, LONG_LIMIT));
        on_ground(host, |host| {
            let mut app = BeamNode::start(host.beam_options(APP).net_ticktime(TICKTIME)).unwrap();
            test(&host, &mut app);
            assert_eq!(app.log(), "[]");
        });
    }
}

/// Returns the path of a file with TLS options that verify no peer.
fn optfile(certificates: &Certificates) -> Result<String, Missing> {
    let (own, unverified) = (certificates.host("node0")?, "{verify, verify_none}");
    let path = certificates.optfile("app", &own, unverified, unverified)?;
    Ok(path.display().to_string())
}

fn tls_flags(optfile: &str) -> String {
    format!("-proto_dist inet_tls -ssl_dist_optfile {optfile}")
}

fn visit(host: &Loopback) -> Visitor {
    let connect = beamlink::connect(APP).epmd_port(host.epmd.port());
    host.run(connect.cookie(COOKIE).reconnect().into_future())
        .unwrap()
}

#[test]
fn each_hidden_connection_gets_twice_the_tick_time_and_a_visible_one_gets_none() {
    with_each(|host, app| {
        let visible = host.node("zz_maint_visible@localhost", false);
        host.connect(&visible, "app");
        let hidden = host.node("zz_maint_hidden@localhost", true);
        let visitor = visit(host);
        for _ in 0..2 {
            app.value(&format!("true = Node.connect(:\"{}\")", hidden.name()));
            host.run(visitor.current());
            for node in [hidden.name(), visitor.name()] {
                await_timeout(app, node, 2 * TICKTIME, LONG_LIMIT);
            }
            app.value("Enum.each(Node.list(:hidden), &Node.disconnect/1)");
            host.until(|| visitor.runtime().peers().len(), 0);
        }
        assert_eq!(app.value(&timeout_of(visible.name())), "0");
    });
}

#[test]
fn a_program_that_may_block_gets_ten_minutes_more_as_soon_as_it_exports_a_function() {
    with_each(|host, app| {
        let node = host.node("zz_maint_hidden@localhost", true);
        host.connect(&node, "app");
        await_timeout(app, node.name(), 2 * TICKTIME, LONG_LIMIT);
        host.run(async { node.export("rust", "echo", |(number,): (i64,)| Ok(number)) });
        await_timeout(app, node.name(), 2 * TICKTIME + 600, LONG_LIMIT);
    });
}

/// A reply of `rex` into a full buffer suspends it, and with it other users of the node.
#[test]
fn without_tls_rex_is_not_asked() {
    with_each(|host, app| {
        app.value(":sys.suspend(:rex)");
        let visitor = visit(host);
        await_timeout(app, visitor.name(), 2 * TICKTIME, LONG_LIMIT);
        let messages = "Process.info(Process.whereis(:rex), :messages)";
        assert_eq!(app.value(messages), "{:messages, []}");
    });
}

/// Replaces `rex` by a process that answers one call as a node on macOS does.
const IMITATE_MACOS: &str = "Process.unregister(:rex); Process.register(spawn(fn -> receive do \
    {:\"$gen_call\", from, _} -> GenServer.reply(from, {:unix, :darwin}) end end), :rex)";

/// Makes `net_kernel` take over a second for each of its next three answers to `ticktime`. At the
/// third, it records whether `rex` is still waiting for its call.
const DELAY_THREE_ANSWERS: &str = ":sys.install(:net_kernel, {fn \
    3, {:in, {_, _, :ticktime}}, _ -> \
    :persistent_term.put(:is_unasked, is_pid(Process.whereis(:rex))); Process.sleep(1100); :done; \
    count, {:in, {_, _, :ticktime}}, _ -> Process.sleep(1100); count + 1; \
    count, _, _ -> count end, 1})";

#[test]
fn over_tls_a_release_before_27_1_is_asked_for_its_system_once_it_answers_quickly() {
    let test = |otp: Otp| -> Result<(), Missing> {
        let (host, certificates) = (
            Loopback::new(&otp, COOKIE, LONG_LIMIT)?,
            Certificates::new()?,
        );
        let options = host.beam_options(APP).net_ticktime(TICKTIME);
        let mut app = BeamNode::start(options.erl(&tls_flags(&optfile(&certificates)?)))?;
        app.value(IMITATE_MACOS);
        app.value(DELAY_THREE_ANSWERS);
        let tls = TlsOptions::new().verify(Verify::None).load().unwrap();
        let connect = beamlink::connect(APP).epmd_port(host.epmd.port()).tls(tls);
        let visitor = host.run(connect.cookie(COOKIE).into_future()).unwrap();
        if otp.version().as_str() >= "27.1" {
            await_timeout(&mut app, visitor.name(), 2 * TICKTIME, LONG_LIMIT);
            assert_ne!(app.value("Process.whereis(:rex)"), "nil");
            return Ok(());
        }
        app.wait_until(":persistent_term.get(:is_unasked, nil)", "true", LONG_LIMIT);
        app.wait_until("Process.whereis(:rex)", "nil", LONG_LIMIT);
        std::thread::sleep(Duration::from_secs(1));
        assert_eq!(app.value(&timeout_of(visitor.name())), "0");
        Ok(())
    };
    for otp in Otp::each() {
        on_ground(otp.and_then(test), drop);
    }
}

#[test]
#[ignore = "long"]
fn the_timeout_follows_a_new_tick_time() {
    with_each(|host, app| {
        let visitor = visit(host);
        await_timeout(app, visitor.name(), 2 * TICKTIME, LONG_LIMIT);
        app.value(":net_kernel.set_net_ticktime(100, 1)");
        await_timeout(app, visitor.name(), 200, 3 * LONG_LIMIT);
    });
}

/// Runs `test` with a node of each release, with and without TLS. `test` gets the flags with which
/// beamlink connects from the second host, and returns what it has started. The node must then
/// drop its hidden peer, and stop at SIGTERM.
fn assert_dropped<T>(test: impl Fn(&Network, &mut BeamNode, &[&str]) -> T) {
    let run = |otp: &Otp, has_tls: bool| -> Result<(), Missing> {
        let ground = Network::of(otp.clone(), &["node0", "rust0"])?.with_epmds(1)?;
        let certificates = Certificates::new()?;
        let optfile = optfile(&certificates)?;
        let (mut options, mut flags) = (ground.beam("app", 0), Vec::new());
        if has_tls {
            options = options.erl(&tls_flags(&optfile));
            flags = vec!["--tls-optfile", &optfile];
        }
        let mut app = BeamNode::start(options)?;
        let _beamlink = test(&ground, &mut app, &flags);
        app.wait_until("Node.list(:hidden)", "[]", LONG_LIMIT);
        let release = otp.name();
        assert!(app.stops_at_sigterm(LONG_LIMIT), "{release}, TLS {has_tls}");
        Ok(())
    };
    for otp in Otp::each() {
        for has_tls in [false, true] {
            if let Err(missing) = otp.clone().and_then(|otp| run(&otp, has_tls)) {
                missing.skip();
            }
        }
    }
}

/// Waits until the node has a hidden peer with a user timeout. Returns that peer.
fn await_hidden_peer(app: &mut BeamNode) -> NodeName {
    app.wait_until("length(Node.list(:hidden))", "1", LONG_LIMIT);
    let peer = app.value("to_string(hd(Node.list(:hidden)))");
    let peer = peer.trim_matches('"').parse().unwrap();
    await_timeout(app, &peer, 8, LONG_LIMIT);
    peer
}

#[test]
#[ignore = "system"]
fn a_node_drops_the_logs_of_a_lost_host_and_stops() {
    assert_dropped(|ground, app, flags| {
        let mut logs = ground.command(1, &["logs", "app@node0"]);
        logs.args(flags).env("RELEASE_COOKIE", COOKIE);
        logs.stdout(Stdio::null()).stderr(Stdio::null());
        let logs = logs.spawn_guarded().unwrap();
        await_hidden_peer(app);
        app.wait_until(
            "inspect(Keyword.keys(:logger.get_primary_config().filters)) =~ \"beamlink\"",
            "true",
            LONG_LIMIT,
        );
        ground.hosts[1].set_apart(true);
        app.value(
            "Enum.each(:logger.get_handler_ids(), &:logger.remove_handler/1); \
             for _ <- 1..500 do :logger.error(:binary.copy(\"order \", 500)); Process.sleep(1) end",
        );
        logs
    });
}

#[test]
#[ignore = "system"]
fn a_node_drops_a_frozen_hidden_guest_that_it_sends_to_and_stops() {
    assert_dropped(|ground, app, flags| {
        let hidden = ["--hidden", "--no-gossip", "--peer", "app@node0"];
        let guest = ready(ground.beamlink(1).args(&hidden).args(flags));
        let name = await_hidden_peer(app);
        guest.freeze();
        app.value(&format!(
            "{{to, bytes}} = {{{{:nobody, :\"{name}\"}}, :binary.copy(\"x\", 100_000)}}; \
             spawn(fn -> for _ <- 1..500, do: :erlang.send(to, bytes, [:noconnect]) end)"
        ));
        guest
    });
}
