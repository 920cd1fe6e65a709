//! ReckonDB's gossip.

use std::time::{Duration, Instant, SystemTime};

use beamlink::cluster::RefusalKind;
use beamlink::discovery::{Reckon, ReckonCodec, ReckonVerdict};
use beamlink::gossip::{EXESDB_GROUP, Gossip, VerdictKind};
use beamlink::{Cookie, GossipSecret, Node, NodeName};
use interop::{BeamNode, BeamOptions, Bridge, Missing, Otp};
use tokio::runtime::Runtime;

const COOKIE: &str = "reg_greenhouse_clique";
const SECRET: &str = "dev_cluster_secret_2025";
const HOSTS: &[&str] = &["node0", "node1", "node2", "rust0", "node3"];
const GOSSIP: &str = "Fixture.Reckon.start(\"dev_cluster_secret_2025\")";
const OURS: &str = "zz_maint_rust@172.20.0.5";
const LIMIT: Duration = Duration::from_secs(40);

#[test]
#[ignore = "system"]
fn a_cluster_of_reckon_db() {
    if let Err(missing) = with_cluster() {
        missing.skip();
    }
}

fn with_cluster() -> Result<(), Missing> {
    let otp = Otp::host()?;
    interop::used("our stand-in for reckon-db");
    let (_bridge, hosts) = Bridge::new(HOSTS)?;
    let beam = |at: usize| {
        let name = format!("app@{}", hosts[at].address());
        BeamOptions::new(&otp, &name, COOKIE, 4369).on(&hosts[at])
    };
    let mut beams = BeamNode::start_all(vec![beam(0), beam(1), beam(2)])?;
    for beam in &mut beams {
        beam.value(GOSSIP);
        // libcluster's Gossip, on the same port of the same host.
        beam.value("elem(Fixture.Gossip.start_link(secret: \"other\", multicast_addr: \"239.255.0.2\"), 0)");
    }
    datagrams_are_accepted_and_refused(&mut beams[0]);
    hosts[3].inside(|| {
        // Its threads stay on this host.
        Runtime::new()
            .unwrap()
            .block_on(joins_and_returns(beams, beam(4)));
    })
}

/// On both sides.
fn datagrams_are_accepted_and_refused(beam: &mut BeamNode) {
    let node: NodeName = beam.name().parse().unwrap();
    let mut made = |arguments: &str| {
        let packet = format!("Base.encode16(Fixture.Reckon.{arguments})");
        unhex(beam.value(&packet).trim_matches('"'))
    };
    let mut codec = ReckonCodec::new(GossipSecret::new(SECRET));
    let mut judge = |packet: &[u8]| codec.decode(packet, SystemTime::now());
    let packet = made(&format!("datagram(node(), {SECRET:?})"));
    assert_eq!(judge(&packet), ReckonVerdict::Announced(node.clone()));
    assert_eq!(judge(&packet), ReckonVerdict::Replayed(node.clone()));
    let late = judge(&made(&format!("datagram(node(), {SECRET:?}, -61_000)")));
    assert!(matches!(late, ReckonVerdict::Late { .. }), "{late:?}");
    let early = judge(&made(&format!("datagram(node(), {SECRET:?}, 70_000)")));
    assert!(matches!(early, ReckonVerdict::Early { .. }), "{early:?}");
    let forged = judge(&made("datagram(node(), \"guess\")"));
    assert_eq!(forged, ReckonVerdict::OtherSecret(node.clone()));
    let is_ours = true;
    let old = judge(&made(&format!("old_datagram(node(), {SECRET:?})")));
    assert_eq!(old, ReckonVerdict::SecretInClear { node, is_ours });

    let ours: NodeName = OURS.parse().unwrap();
    let mut read = |secret: &str, time: SystemTime| {
        let packet = ReckonCodec::new(GossipSecret::new(secret)).encode(&ours, time);
        let packet: String = packet.iter().map(|byte| format!("{byte:02X}")).collect();
        beam.value(&format!(
            "Fixture.Reckon.read(Base.decode16!({packet:?}), {SECRET:?})"
        ))
    };
    let now = SystemTime::now();
    assert_eq!(read(SECRET, now), format!("{OURS:?}"));
    assert_eq!(read("guess", now), "nil");
    assert_eq!(read(SECRET, now - Duration::from_secs(61)), "nil");
}

fn unhex(text: &str) -> Vec<u8> {
    let byte = |at| u8::from_str_radix(&text[at..at + 2], 16).unwrap();
    (0..text.len()).step_by(2).map(byte).collect()
}

async fn joins_and_returns(mut beams: Vec<BeamNode>, one_more: BeamOptions<'_>) {
    let node = Node::builder(OURS)
        .cookie(Cookie::new(COOKIE))
        // Nobody else gossips in this way. It must not mind the datagrams of ReckonDB, which it receives.
        .gossip(Gossip::default().multicast_addr(EXESDB_GROUP))
        .discover(Reckon::new(GossipSecret::new(SECRET)))
        .start()
        .await
        .unwrap();
    let met = wait_for_mesh(&node, &mut beams).await;
    println!("a full mesh after {met:?}");

    let leave = format!(":erlang.disconnect_node(:{OURS:?})");
    for beam in &mut beams {
        assert_eq!(beam.value(&leave), "true");
    }
    let back = wait_for_mesh(&node, &mut beams).await;
    println!("a full mesh again {back:?} after the loss of all connections");
    // No node of ReckonDB dials again, and beamlink leaves them alone for ten seconds.
    assert!(back > Duration::from_secs(9), "{back:?}");

    let datagrams = node.datagrams();
    for kind in VerdictKind::ALL {
        if kind != VerdictKind::OwnEcho {
            assert_eq!(datagrams.of(kind), 0, "{kind:?}");
        }
    }
    for beam in &mut beams {
        assert_eq!(
            beam.value("is_pid(Process.whereis(Fixture.Gossip))"),
            "true"
        );
        assert_eq!(beam.log(), "[]");
        assert_eq!(beam.value("length(Fixture.Reckon.discovered())"), "2");
    }
    node.stop().await;

    // Without Gossip no BEAM can ask about it, so it asks those that it hears.
    let node = Node::builder("zz_maint_other@172.20.0.5")
        .cookie(Cookie::new(COOKIE))
        .discover(Reckon::new(GossipSecret::new(SECRET)))
        .start()
        .await
        .unwrap();
    let met = wait_for_mesh(&node, &mut beams).await;
    println!("without libcluster's Gossip, a full mesh after {met:?}");

    // One more, and then one leaves.
    let mut added = BeamNode::start(one_more).unwrap();
    added.value(GOSSIP);
    wait_for_nodes(&node, 4).await;
    beams.remove(0).stop();
    wait_for_nodes(&node, 3).await;
    let observer = node.observer();
    let refused = || {
        RefusalKind::ALL
            .map(|kind| observer.refused(kind))
            .iter()
            .sum::<u64>()
    };
    let before = refused();
    // Longer than the time for which a lost node is left alone.
    tokio::time::sleep(Duration::from_secs(13)).await;
    // A node that had been connected for a while is dialled once after its loss.
    assert!(
        refused() <= before + 1,
        "a node that has left is still dialled"
    );
    node.stop().await;
}

async fn wait_for_nodes(node: &Node, count: usize) {
    let begin = Instant::now();
    while node.nodes().len() != count {
        assert!(begin.elapsed() < LIMIT, "{:?}", node.nodes());
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Until each BEAM lists all others and ours, and ours lists all.
async fn wait_for_mesh(node: &Node, beams: &mut [BeamNode]) -> Duration {
    let begin = Instant::now();
    loop {
        let counts: Vec<String> = beams
            .iter_mut()
            .map(|beam| beam.value("length(Node.list())"))
            .collect();
        if node.nodes().len() == 3 && counts.iter().all(|count| count == "3") {
            return begin.elapsed();
        }
        let seen = node.nodes();
        assert!(begin.elapsed() < LIMIT, "{counts:?}, and ours has {seen:?}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}
