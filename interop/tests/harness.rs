//! The harness itself: what the other tests stand on holds.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use interop::{
    BeamNode, BeamOptions, Beamlink, BeamlinkOptions, Bridge, Epmd, Missing, Namespace, Otp, tcp,
};

/// Gossip speaks every 5 s at the latest.
const MESH: Duration = Duration::from_secs(40);
const EPMD_PORT: u16 = 24421;

fn unless_missing(test: impl FnOnce() -> Result<(), Missing>) {
    if let Err(missing) = test() {
        missing.skip();
    }
}

fn starts_and_answers(otp: &Otp) -> Result<(), Missing> {
    let epmd = Epmd::start(tcp(), None)?;
    let begin = Instant::now();
    let options = |name| BeamOptions::new(otp, name, "interop", epmd.port());
    let mut nodes =
        BeamNode::start_all(vec![options("a@127.0.0.1"), options("b@127.0.0.1")]).unwrap();
    let [one, other] = &mut nodes[..] else {
        panic!("two nodes")
    };
    let release = one.value("System.otp_release()");
    eprintln!("{}: OTP {release}, {:?}", otp.name(), begin.elapsed());
    let reachable =
        "for p <- Port.list(), {:ok, {ip, _}} <- [:inet.sockname(p)], uniq: true, do: ip";
    assert_eq!(one.value(reachable), "[{127, 0, 0, 1}]");
    assert_eq!(one.value("Node.connect(:\"b@127.0.0.1\")"), "true");
    other.wait_until("Node.list()", "[:\"a@127.0.0.1\"]", MESH);
    let times = one.value("Fixture.Probe.all(3)");
    assert!(!times.contains("hang"), "{times}");
    assert_eq!(one.log() + &other.log(), "[][]");
    Ok(())
}

#[test]
fn every_release_starts_and_answers() {
    for otp in Otp::each() {
        unless_missing(|| starts_and_answers(&otp?));
    }
}

#[test]
fn a_beam_that_does_not_boot_fails_the_test() {
    unless_missing(|| {
        let epmd = Epmd::start(tcp(), None)?;
        let options = BeamOptions::new(&Otp::host()?, "a@127.0.0.1", "interop", epmd.port());
        let start = || BeamNode::start(options.erl("-boot nonexistent"));
        let panic = std::panic::catch_unwind(start).unwrap_err();
        let message = panic.downcast_ref::<String>().unwrap();
        assert!(message.contains("did not boot"), "{message}");
        Ok(())
    });
}

fn gossiping<'a>(otp: &Otp, host: &'a Namespace, address: &str) -> BeamOptions<'a> {
    let name = format!("ex_esdb@{}", host.host());
    BeamOptions::new(otp, &name, "interop", EPMD_PORT)
        .env("FIXTURE_GOSSIP", "on")
        .env("EX_ESDB_CLUSTER_SECRET", "dev_cluster_secret_2025")
        .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", address)
        .on(host)
}

/// With `LIBCLUSTER_PATH` set these are three nodes of the real libcluster.
fn three_hosts_mesh(address: &str) -> Result<(), Missing> {
    let otp = Otp::host()?;
    let (_bridge, hosts) = Bridge::new(&["node0", "node1", "node2"])?;
    let epmds: Result<Vec<Epmd>, Missing> = hosts
        .iter()
        .map(|host| Epmd::start(EPMD_PORT, Some(host)))
        .collect();
    let _epmds = epmds?;
    let options = hosts.iter().map(|host| gossiping(&otp, host, address));
    let mut nodes = BeamNode::start_all(options.collect()).unwrap();
    let real = ["LIBCLUSTER_PATH", "FIXTURE_HEX"].map(std::env::var_os) != [None, None];
    for node in &mut nodes {
        let loaded = node.value("Code.ensure_loaded?(Cluster.Strategy.Gossip)");
        assert_eq!(loaded, real.to_string());
        node.wait_until("length(Node.list())", "2", MESH);
        assert_eq!(node.log(), "[]");
    }
    Ok(())
}

#[test]
#[ignore = "system"]
fn three_hosts_mesh_by_broadcast() {
    // As ExESDB's .env.cluster has it: a broadcast address, and broadcast_only left at false.
    unless_missing(|| three_hosts_mesh("172.20.255.255"));
}

#[test]
#[ignore = "system"]
fn three_hosts_mesh_by_multicast() {
    unless_missing(|| three_hosts_mesh("239.255.0.1"));
}

/// The lenient mode has the results of libcluster 3.5.0, and the strict one those of 3.6.1.
#[test]
fn the_fixture_takes_the_packets_that_libcluster_takes() {
    unless_missing(|| {
        let epmd = Epmd::start(tcp(), None)?;
        let options = BeamOptions::new(&Otp::host()?, "a@127.0.0.1", "interop", epmd.port());
        let mut node = BeamNode::start(options).unwrap();
        let took = |node: &mut BeamNode, packet: &str, is_lenient: bool| {
            let before = node.value("length(Fixture.Log.entries())");
            node.value(&format!(
                "key = :crypto.hash(:sha256, \"s\"); iv = <<0::128>>; \
                 plain = \"heartbeat::\" <> :erlang.term_to_binary(%{{node: :\"nobody@127.0.0.1\"}}); \
                 left = 16 - rem(byte_size(plain), 16); \
                 seal = fn padded -> iv <> :crypto.crypto_one_time(:aes_256_cbc, key, iv, padded, true) end; \
                 good = seal.(plain <> :binary.copy(<<left>>, left)); \
                 of = &Fixture.Gossip.seal(\"heartbeat::\" <> :erlang.term_to_binary(&1), key); \
                 state = %{{key: key, config: [lenient: {is_lenient}]}}; \
                 Fixture.Gossip.handle_info({{:udp, nil, nil, nil, {packet}}}, state); \
                 {{good, left, of}} && :ok"
            ));
            node.value("length(Fixture.Log.entries())") != before
        };
        assert!(took(&mut node, "good", false) && took(&mut node, "good", true));
        let json = "Fixture.Gossip.seal(\"heartbeat::{}\", key)";
        assert!(!took(&mut node, json, false));
        for packet in [
            "of.(%{node: :\"nobody@127.0.0.1\", guest: 1})",
            "of.(%{node: :nobody})",
            "Fixture.Gossip.seal(plain <> <<1>>, key)",
            "good <> \"1234567\"",
            "seal.(plain <> :binary.copy(<<0>>, left))",
        ] {
            assert!(took(&mut node, packet, true), "{packet}");
            assert!(!took(&mut node, packet, false), "{packet}");
        }
        for packet in [
            "plain",
            "binary_part(good, 0, 16)",
            "binary_part(good, 0, 23)",
            "good <> <<0::128>>",
            "seal.(plain <> :binary.copy(<<17>>, left))",
            "seal.(:binary.copy(<<16>>, 16))",
        ] {
            assert!(!took(&mut node, packet, true), "{packet}");
            assert!(!took(&mut node, packet, false), "{packet}");
        }
        Ok(())
    });
}

/// Whether it does within so many seconds: behind a cable that was just put back the first packets may be lost.
fn reaches(from: &Namespace, to: &Namespace, seconds: u32) -> bool {
    let script = format!("exec 3<>/dev/tcp/{}/{EPMD_PORT}", to.host());
    let status = from
        .command("timeout")
        .args([&seconds.to_string(), "bash", "-c", &script])
        .status();
    status.is_ok_and(|status| status.success())
}

#[test]
#[ignore = "system"]
fn a_pulled_cable_is_felt_until_it_is_back() {
    unless_missing(|| {
        let (_bridge, hosts) = Bridge::new(&["node0", "node1"])?;
        let [one, other] = &hosts[..] else {
            panic!("two hosts")
        };
        let _epmd = Epmd::start(EPMD_PORT, Some(other))?;
        assert!(reaches(one, other, 20));
        one.link_down();
        assert!(!reaches(one, other, 2));
        one.link_up();
        assert!(reaches(one, other, 20));
        Ok(())
    });
}

#[test]
#[ignore = "system"]
fn nothing_is_left_of_a_bridge() {
    unless_missing(|| {
        let (bridge, hosts) = Bridge::new(&["node0"])?;
        let named = hosts[0].command("ip").args(["netns", "identify"]).output();
        let name = named.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
        let name = name.expect("ip netns identify");
        // A daemon, like the EPMD that a BEAM starts. It is not a child of this process.
        let script = "(setsid sleep 600 >/dev/null 2>&1 & echo $!)";
        let sleeping = hosts[0].command("sh").args(["-c", script]).output();
        let pid = sleeping.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
        let daemon = Path::new("/proc").join(pid.expect("sh")).join("cwd");
        assert!(daemon.exists());
        drop(bridge);
        let listed = Command::new("ip").args(["netns", "list"]).output();
        let listed = listed.expect("ip netns list").stdout;
        assert!(!name.is_empty() && !String::from_utf8_lossy(&listed).contains(&name));
        assert!(!Path::new("/etc/netns").join(&name).exists());
        let end = Instant::now() + Duration::from_secs(10);
        while daemon.exists() && Instant::now() < end {
            std::thread::sleep(Duration::from_millis(10));
        }
        assert!(!daemon.exists());
        Ok(())
    });
}

#[test]
fn what_a_command_says_on_stderr_is_waited_for() {
    // A shell that runs the script `join`.
    let command = Beamlink::start(BeamlinkOptions::new("/bin/sh"));
    let line = command.wait_stderr(Duration::from_secs(10), |line| line.contains("join"));
    assert!(!line.is_empty());
    assert_eq!(command.stderr(), line);
}
