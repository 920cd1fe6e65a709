//! `join` on hosts that are not ideal: with a firewall, two networks, no address, no EPMD, a
//! terminal that closes, or the name of another host.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::time::{Duration, Instant};

use interop::{BeamNode, Beamlink, Epmd, Namespace, SpawnGuarded as _};
use rustix::process::{Pid, Signal, kill_process};

use super::name_form::long_named;
use crate::harness::{
    COOKIE, ENCRYPTED, EPMD_PORT, GUEST, Gossip, LIMIT, LONG_LIMIT, Network, is_event, lists,
    on_ground, ready,
};

#[track_caller]
fn shell(host: &Namespace, script: &str) {
    let output = host.command("sh").args(["-ec", script]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// Each heartbeat that names us costs such a member 7 s, in which its own gossip stands still.
#[test]
#[ignore = "system"]
fn members_that_cannot_dial_the_host_are_not_left_with_a_backlog() {
    on_ground(Network::new(&["node0", "laptop"]), |ground| {
        shell(
            &ground.hosts[1],
            "iptables -A INPUT -i eth0 -p tcp --syn -j DROP",
        );
        let mut nodes = ground.cluster(2, ENCRYPTED);
        let _beamlink = ready(ENCRYPTED.of_beamlink(ground.beamlink(1)));
        for node in &mut nodes {
            lists(node, &ground.guest(1), LONG_LIMIT);
        }
        let pending =
            "Enum.count(elem(:net_kernel.nodes_info(), 1), &(elem(&1, 1)[:state] != :up))";
        for node in &mut nodes {
            node.wait_until(pending, "0", LIMIT);
            let failed = r#"Enum.count(Fixture.Log.entries(), &(&1 =~ "unable to connect"))"#;
            let failed: u32 = node.value(failed).parse().unwrap();
            assert!(failed <= 2, "{}", node.log());
        }
    });
}

#[test]
#[ignore = "system"]
fn the_warning_names_the_flag_that_leads_to_a_cluster_on_the_second_network() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        shell(
            &ground.hosts[1],
            "ip link add out type veth peer name far; ip addr add 198.51.100.1/24 dev out
             ip link set out up; ip link set far up; ip route replace default dev out",
        );
        let multicast = Gossip {
            address: "239.255.0.1",
            broadcast_only: false,
            ..ENCRYPTED
        };
        let mut nodes = ground.cluster(1, multicast);
        let options = || multicast.of_beamlink(ground.beamlink(1));
        let deaf = ready(options());
        let warning = deaf.wait_stderr(LONG_LIMIT, |line| line.contains("no node was found"));
        deaf.terminate();
        let (_, advice) = warning.split_once("BEAMLINK_MULTICAST_IF to ").unwrap();
        let address = advice.split(';').next().unwrap();
        let _beamlink = ready(options().args(&["--multicast-if", address]));
        lists(&mut nodes[0], &ground.guest(1), LONG_LIMIT);
    });
}

/// After a name had not resolved, `join` used to wait for 30 s to 10 min.
#[test]
#[ignore = "system"]
fn join_gets_in_soon_after_the_printed_lines_were_added_to_the_hosts_file() {
    on_ground(Network::new(&["node0", "laptop"]), |ground| {
        // As on Docker's host, neither side knows the other's name.
        for (at, own) in ["node0", "laptop"].into_iter().enumerate() {
            let table = format!("127.0.0.1 localhost\n{} {own}\n", ground.address(at));
            ground.hosts[at].set_hosts(&table);
        }
        let mut nodes = ground.cluster(1, ENCRYPTED);
        let beamlink = ready(ENCRYPTED.of_beamlink(ground.beamlink(1)));
        let warning = beamlink.wait_stderr(LONG_LIMIT, |line| line.contains("/etc/hosts"));
        let (_, command) = warning.split_once("add them: `").unwrap();
        let command = command.replace("sudo ", "").replace('`', "");
        shell(&ground.hosts[1], &command);
        lists(&mut nodes[0], &ground.guest(1), Duration::from_secs(20));
    });
}

#[test]
#[ignore = "system"]
fn a_host_that_gets_its_address_late_joins_under_that_address() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        let mut node = BeamNode::start(long_named(&ground)).unwrap();
        ground.hosts[1].link_down();
        let options = ["--no-gossip", "--name", GUEST, "--peer", node.name()];
        let beamlink = ready(ground.beamlink(1).args(&options));
        beamlink.wait_event(LIMIT, |event| is_event(event, "refused"));
        ground.hosts[1].link_up();
        lists(
            &mut node,
            &format!("{GUEST}@{}", ground.address(1)),
            LONG_LIMIT,
        );
    });
}

#[test]
#[ignore = "system"]
fn the_exit_names_the_nodes_that_lose_their_epmd_and_the_cure() {
    on_ground(Network::without_epmd(&["node0"]), |ground| {
        let beamlink = ready(ground.beamlink(0).args(&["--no-gossip"]));
        let mut node = BeamNode::start(ground.beam("app", 0)).unwrap();
        let pid = Pid::from_raw(beamlink.os_pid().try_into().unwrap()).unwrap();
        kill_process(pid, Signal::TERM).unwrap();
        let warning = beamlink.wait_stderr(LIMIT, |line| line.contains("epmd -daemon"));
        assert!(warning.contains(r#"dial ["app"]"#), "{warning}");
        drop(beamlink);
        let _epmd = Epmd::start(EPMD_PORT, Some(&ground.hosts[0])).unwrap();
        node.wait_until("length(elem(:net_adm.names(), 1))", "1", LONG_LIMIT);
    });
}

/// SIGHUP also reloads the secrets, so `join` used to stay, and to block the next `join`.
#[test]
#[ignore = "system"]
fn join_leaves_when_its_terminal_closes() {
    on_ground(Network::new(&["node0"]), |ground| {
        let terminal = nix::pty::openpty(None, None).unwrap();
        // The command must not inherit the other end, which a copy does not pass on.
        let master = terminal.master.try_clone().unwrap();
        drop(terminal.master);
        let mut command = ground.hosts[0].command("setsid");
        command.args(["--ctty", env!("CARGO_BIN_EXE_beamlink")]);
        command.args(["join", "--no-gossip", "--timeout", "60"]);
        command
            .stdin(terminal.slave.try_clone().unwrap())
            .stderr(terminal.slave);
        let mut join = command
            .env("RELEASE_COOKIE", COOKIE)
            .spawn_guarded()
            .unwrap();
        let mut lines = BufReader::new(File::from(master)).lines();
        assert!(lines.any(|line| line.unwrap().contains("ready")));
        drop(lines);
        assert_eq!(join.wait().unwrap().code(), Some(0), "16 is the timeout");
    });
}

/// A job that was disowned gets no signal when its terminal closes. The next SIGHUP used to end it.
#[test]
#[ignore = "system"]
fn join_reloads_after_it_has_outlived_its_terminal() {
    on_ground(Network::new(&["node0"]), |ground| {
        let terminal = nix::pty::openpty(None, None).unwrap();
        let master = terminal.master.try_clone().unwrap();
        drop(terminal.master);
        // The shell runs the job in the foreground, and does not pass the terminal's signal on.
        let script = "set -m; trap '' HUP; \"$0\" join --no-gossip --timeout 60; exit";
        let mut command = ground.hosts[0].command("setsid");
        command.args(["--ctty", "sh", "-c", script, env!("CARGO_BIN_EXE_beamlink")]);
        command
            .stdin(terminal.slave.try_clone().unwrap())
            .stdout(Stdio::null())
            .stderr(terminal.slave);
        let mut shell = command
            .env("RELEASE_COOKIE", COOKIE)
            .spawn_guarded()
            .unwrap();
        let mut lines = BufReader::new(File::from(master)).lines();
        assert!(lines.any(|line| line.unwrap().contains("ready")));
        let children = format!("/proc/{0}/task/{0}/children", shell.id());
        let join = std::fs::read_to_string(children)
            .unwrap()
            .trim()
            .parse()
            .unwrap();
        drop(lines);
        std::thread::sleep(Duration::from_secs(8));
        let join = Pid::from_raw(join).unwrap();
        kill_process(join, Signal::HUP).unwrap();
        std::thread::sleep(Duration::from_secs(3));
        assert_eq!(shell.try_wait().unwrap(), None, "join has exited");
        kill_process(join, Signal::TERM).unwrap();
        shell.wait().unwrap();
    });
}

/// Two containers with one host name used to evict each other every few seconds.
#[test]
#[ignore = "system"]
fn a_second_node_with_our_name_leaves_the_connection_to_the_first() {
    on_ground(Network::new(&["node0", "twin1", "twin2"]), |ground| {
        let mut nodes = ground.cluster(1, ENCRYPTED);
        let name = format!("{GUEST}@twin");
        let twin = |at| {
            ready(
                ENCRYPTED
                    .of_beamlink(ground.beamlink(at))
                    .args(&["--name", &name]),
            )
        };
        let twins: [Beamlink; 2] = [1, 2].map(twin);
        for twin in &twins {
            twin.wait_stderr(LONG_LIMIT, |line| line.contains("gossips under our name"));
        }
        lists(&mut nodes[0], &name, LONG_LIMIT);
        let losses = || {
            let events = twins.iter().flat_map(Beamlink::events);
            events.filter(|event| is_event(event, "nodedown")).count()
        };
        // One eviction is possible before the twins have heard each other.
        let begin = Instant::now();
        while begin.elapsed() < Duration::from_secs(30) {
            assert!(losses() <= 1, "{}", twins[0].stderr());
            std::thread::sleep(Duration::from_millis(500));
        }
    });
}
