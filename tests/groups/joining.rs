//! What a node does on all nodes right after its start. A broadcast once returned `Ok` after the
//! first connection, and missed the rest of the cluster.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use beamlink::cluster::MembershipConfig;
use beamlink::epmd::EpmdMode;
use beamlink::gossip::Gossip;
use beamlink::node::{NodeBuilder, NotJoined};
use beamlink::otp::gen_server;
use beamlink::otp::pubsub::PubSubError;
use beamlink::runtime::SendError;
use beamlink::term::Term;
use beamlink::{Cookie, GossipSecret, Node, NodeName};
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use interop::BeamNode;

use crate::groups::ground::{LIMIT, Loopback, OWN, on_ground};
use crate::groups::pubsub::{beams, has_heard, next};

const PUBSUB: &str = "MyApp.PubSub";
const OTHER: &str = "zz_maint_other@localhost";
const UPTIME: &str = "System.convert_time_unit(\
    System.monotonic_time() - :erlang.system_info(:start_time), :native, :millisecond)";

fn not_running() -> Result<(), PubSubError> {
    Err(PubSubError::NotRunning(PUBSUB.to_owned()))
}

fn name(node: &str) -> NodeName {
    format!("{node}@localhost").parse().unwrap()
}

fn with_peer(ground: &Loopback) -> NodeBuilder {
    ground.builder(OWN).peer(name("a"))
}

async fn broadcast(node: &Node, number: i64) -> Result<(), PubSubError> {
    node.pubsub(PUBSUB)?.broadcast("t", &number).await
}

fn connect_to_a(beam: &mut BeamNode) {
    let connect = "Node.connect(:a@localhost) and :global.sync()";
    assert_eq!(beam.value(connect), ":ok");
}

/// Starts two connected BEAMs, each with a subscriber and a member of the group `workers`.
fn cluster(ground: &Loopback) -> [BeamNode; 2] {
    let mut beams = beams(ground, [("a", 1), ("b", 1)]);
    connect_to_a(&mut beams[1]);
    for beam in &mut beams {
        beam.value(":pg.join(:fixture_scope, :workers, spawn(Process, :sleep, [:infinity]))");
    }
    beams
}

#[test]
fn the_first_broadcasts_reach_each_node_once() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [mut a, mut b] = cluster(ground);
        let other = ground.builder(OTHER).peer(name("a"));
        let other = ground.run(other.start()).unwrap();
        let of_other = other.pubsub(PUBSUB).unwrap();
        let mut on_other = of_other.subscribe::<i64>("t").unwrap();
        ground.run(of_other.ready()).unwrap();

        for (number, is_hidden) in [(1, false), (2, true)] {
            a.freeze();
            let builder = with_peer(ground).name(&format!("zz_maint_{number}"));
            let node = ground.run(builder.hidden(is_hidden).start()).unwrap();
            let pubsub = node.pubsub(PUBSUB).unwrap();
            let mut own = is_hidden.then(|| pubsub.subscribe::<i64>("t").unwrap());
            assert_eq!(broadcast(&node, 0).now_or_never(), None, "cancelled");
            // The subscribers of this node do not wait.
            assert!(own.iter_mut().all(|own| next(ground, own) == 0));
            a.thaw();
            let results = ground.run(join_all((0..400).map(|_| broadcast(&node, number))));
            assert_eq!(results, vec![Ok(()); 400]);
            assert_eq!(ground.run(node.handle().joined()), Ok(()));
            assert_eq!(node.members(), [name("a"), name("b")]);
            ground.run(node.stop());
            assert!((0..400).all(|_| next(ground, &mut on_other) == number));
        }
        for beam in [&mut a, &mut b] {
            has_heard(beam, "List.duplicate(1, 400) ++ List.duplicate(2, 400)");
        }
    });
}

#[test]
fn groups_and_global_wait_by_themselves() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [_a, mut b] = cluster(ground);
        b.value(":global.register_name(:holder, Process.whereis(:echo))");
        let start = |own: &str, is_hidden| {
            let builder = with_peer(ground).name(own).hidden(is_hidden);
            ground.run(builder.start()).unwrap()
        };
        let workers = Term::atom("workers");
        for (own, is_hidden) in [("zz_maint_seen", false), ("zz_maint_unseen", true)] {
            let node = start(&format!("{own}_ready"), is_hidden);
            let groups = node.groups("fixture_scope").unwrap();
            ground.run(groups.ready()).unwrap();
            assert_eq!(groups.members(workers.clone()).len(), 2);

            let node = start(&format!("{own}_broadcast"), is_hidden);
            // Each round starts the scope again, because it stops with its last handle.
            for _ in 0..2 {
                let groups = node.groups("fixture_scope").unwrap();
                assert_eq!(ground.run(groups.broadcast(workers.clone(), &1)), Ok(2));
            }

            let node = start(&format!("{own}_send"), is_hidden);
            let message = (node.spawn(async |_| ()).pid().clone(), 1);
            assert_eq!(ground.run(node.global().send("holder", &message)), Ok(()));

            let node = start(&format!("{own}_register"), is_hidden);
            let server = node.start_server(gen_server::from_fn(|(): ()| Ok(7)));
            let server = ground.run(server.start()).unwrap();
            assert_eq!(
                ground.run(node.global().register(own, server.pid())),
                Ok(())
            );
            assert_eq!(
                b.value(&format!("GenServer.call({{:global, :{own}}}, nil)")),
                "7"
            );

            let node = start(&format!("{own}_unregister"), is_hidden);
            assert_eq!(ground.run(node.global().unregister("nobody")), Ok(()));
        }
    });
}

/// Swarm gives work to the nodes that are connected while it starts.
#[test]
fn a_listed_member_is_dialled_only_after_its_boot() {
    on_ground(|ground| {
        let [_a, mut b] = cluster(ground);
        b.value(&format!(
            "parent = self(); spawn(fn -> :net_kernel.monitor_nodes(true); send(parent, :ready); \
             receive do {{:nodeup, _}} -> :persistent_term.put(:arrival, {UPTIME}) end end); \
             receive do: (:ready -> :ok)"
        ));
        // Let the boot end 2 s from now, however long the nodes have taken to start.
        let uptime: u64 = b.value(UPTIME).parse().unwrap();
        let config = MembershipConfig {
            grace: Duration::from_millis(uptime + 1_000),
            ..MembershipConfig::default()
        };
        let builder = with_peer(ground).membership(config);
        let node = ground.run(builder.start()).unwrap();
        ground.run(node.joined()).unwrap();
        assert_eq!(node.members(), [name("a"), name("b")]);
        let is_late = format!(":persistent_term.get(:arrival, 0) >= {}", uptime + 2_000);
        b.wait_until(&is_late, "true", LIMIT);
    });
}

/// The list of `lone`, which answers first, once counted as the whole cluster.
#[test]
fn a_peer_that_is_alone_does_not_stand_for_the_cluster() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [a, _b] = cluster(ground);
        let _lone = ground.node("lone@localhost", false);
        a.freeze();
        let node = ground
            .run(with_peer(ground).peer(name("lone")).start())
            .unwrap();
        assert_eq!(
            ground.run(node.member_events().next_up()),
            Some(name("lone"))
        );
        let early = tokio::time::timeout(Duration::from_millis(100), node.joined());
        assert!(ground.run(early).is_err());
        a.thaw();
        ground.run(node.joined()).unwrap();
        assert_eq!(node.members(), ["a", "b", "lone"].map(name));
    });
}

#[test]
fn a_guest_counts_if_no_member_is_known() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        // The first dial fails, because the peer starts later. That is no wait to become visible.
        let node = ground.builder(OWN).peer(OTHER.parse().unwrap());
        let node = ground.run(node.start()).unwrap();
        ground.until(|| node.observer().why_waiting().is_some(), true);
        let third = ground.node("zz_maint_third@localhost", false);
        let mut on_third = third.pubsub(PUBSUB).unwrap().subscribe::<i64>("t").unwrap();
        let other = ground.node(OTHER, false);
        ground.connect(&other, "zz_maint_third");
        ground.connect(&other, "zz_maint_rust");
        assert_eq!(ground.run(node.joined()), Ok(()));
        assert_eq!(ground.run(broadcast(&node, 1)), Ok(()));
        assert_eq!(next(ground, &mut on_third), 1);
    });
}

/// A node that took a tool for its cluster would not wait for the members that it finds later.
#[test]
fn a_tool_that_has_dialled_a_node_is_not_its_cluster() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        for (own, is_hidden) in [("zz_maint_seen", false), ("zz_maint_unseen", true)] {
            let node = ground.node(name(own).as_str(), is_hidden);
            let connect = beamlink::connect(node.name().as_str()).epmd_port(ground.epmd.port());
            let _visitor = ground
                .run(connect.cookie(ground.cookie()).into_future())
                .unwrap();
            ground.until(|| node.runtime().peers().len(), 1);
            assert_eq!(ground.run(node.joined()), Err(NotJoined::NoPeers));
        }

        let (node, shell) = (
            ground.node(OWN, false),
            ground.node("shell@localhost", true),
        );
        ground.connect(&shell, "zz_maint_rust");
        ground.until(|| node.runtime().peers().len(), 1);
        assert_eq!(ground.run(node.joined()), Err(NotJoined::NoPeers));
        let other = ground.node(OTHER, false);
        ground.connect(&other, "zz_maint_rust");
        ground.until(|| ground.run(node.joined()), Ok(()));
    });
}

#[test]
fn a_node_that_expects_no_connection_does_not_wait() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let without_peers = ground.node("zz_maint_alone@localhost", true);
        let unjoined = ground.run(with_peer(ground).prepare()).unwrap();
        for (node, reason) in [
            (&without_peers, NotJoined::NoPeers),
            (&unjoined, NotJoined::NotBegun),
        ] {
            assert_eq!(node.joined().now_or_never(), Some(Err(reason)));
            assert_eq!(broadcast(node, 1).now_or_never(), Some(not_running()));
            let pubsub = node.pubsub(PUBSUB).unwrap();
            let event = pubsub.disconnect("users_socket:1").now_or_never();
            assert_eq!(event, Some(not_running()));
            let mut own = pubsub.subscribe::<i64>("t").unwrap();
            assert_eq!(broadcast(node, 2).now_or_never(), Some(Ok(())));
            assert_eq!(next(ground, &mut own), 2);
            assert_eq!(ground.run(pubsub.ready()), Ok(()));
            let groups = node.groups("fixture_scope").unwrap();
            assert_eq!(groups.ready().now_or_never(), Some(Ok(())));
            assert_eq!(groups.broadcast(1, &1).now_or_never(), Some(Ok(0)));
        }

        // The wait begins when the node joins, and ends when it stops.
        let node = unjoined.join();
        let (pubsub, handle) = (node.pubsub(PUBSUB).unwrap(), node.handle());
        let mut waiting = Box::pin(pubsub.broadcast("t", &3));
        assert_eq!((&mut waiting).now_or_never(), None);
        let _own = pubsub.subscribe::<i64>("t").unwrap();
        let mut subscribed = Box::pin(pubsub.broadcast("t", &4));
        assert_eq!((&mut subscribed).now_or_never(), None);
        let (groups, member) = (
            node.groups("fixture_scope").unwrap(),
            node.spawn(async |mut process| {
                process.receive().await;
            }),
        );
        groups.join(1, member.pid()).unwrap();
        assert_eq!(groups.broadcast(1, &1).now_or_never(), None);
        // The member on this node has got the message before the wait.
        ground.run(member.ended());
        ground.run(node.stop());
        assert_eq!(waiting.now_or_never(), Some(not_running()));
        let stopped = PubSubError::NotJoined(NotJoined::Stopped);
        assert_eq!(subscribed.now_or_never(), Some(Err(stopped)));
        assert_eq!(
            handle.joined().now_or_never(),
            Some(Err(NotJoined::Stopped))
        );
    });
}

#[test]
fn a_hidden_node_without_peers_connects_only_where_it_is_told() {
    on_ground(|ground| {
        let _beams = cluster(ground);
        let node = ground.node(OWN, true);
        ground.connect(&node, "a");
        assert_eq!(ground.run(node.joined()), Ok(()));
        assert_eq!(node.members(), [name("a")]);
    });
}

/// Two instances once took each other for the cluster, and confirmed broadcasts that no BEAM got.
#[test]
#[ignore = "system"]
fn a_guest_does_not_count_while_a_member_is_missing() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let node = ground.run(with_peer(ground).prepare()).unwrap();
        std::thread::sleep(Duration::from_secs(2));
        let (begin, node) = (Instant::now(), node.join());
        let other = ground.node(OTHER, false);
        ground.connect(&other, "zz_maint_rust");
        assert_eq!(ground.run(broadcast(&node, 1)), not_running());
        assert!(begin.elapsed() >= Duration::from_secs(15));
        let error = node.joined().now_or_never().unwrap().unwrap_err();
        assert!(matches!(&error, NotJoined::Unreachable { member, .. } if *member == name("a")));
        assert!(beamlink::Error::from(error).is_transient());
        let groups = node.groups("fixture_scope").unwrap();
        assert_eq!(ground.run(groups.ready()), Ok(()));

        // No member runs, so the broadcast has reached all subscribers that there are.
        let mut on_other = other.pubsub(PUBSUB).unwrap().subscribe::<i64>("t").unwrap();
        assert_eq!(ground.run(broadcast(&node, 2)), Ok(()));
        assert_eq!(next(ground, &mut on_other), 2);

        let _beams = cluster(ground);
        ground.run(node.member_events().next_up());
        assert_eq!(ground.run(node.joined()), Ok(()));
        assert_eq!(node.members(), [name("a"), name("b")]);
        assert_eq!(
            ground.run(groups.broadcast(Term::atom("workers"), &1)),
            Ok(2)
        );
    });
}

#[test]
#[ignore = "system"]
fn with_a_wrong_cookie_a_broadcast_fails_also_beside_a_subscriber() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let _a = beams(ground, [("a", 1)]);
        let builder = with_peer(ground).cookie(Cookie::new("wrong"));
        let node = ground.run(builder.start()).unwrap();
        let error = ground.run(node.joined()).unwrap_err();
        assert!(matches!(error, NotJoined::Refused { .. }), "{error}");
        assert!(error.to_string().contains("cookie"), "{error}");
        assert_eq!(broadcast(&node, 1).now_or_never(), Some(not_running()));

        let pubsub = node.pubsub(PUBSUB).unwrap();
        let mut own = pubsub.subscribe::<i64>("t").unwrap();
        assert_eq!(ground.run(pubsub.ready()), Ok(()));
        let sent = broadcast(&node, 2).now_or_never();
        assert_eq!(sent, Some(Err(PubSubError::NotJoined(error))));
        assert_eq!(next(ground, &mut own), 2);
        let groups = node.groups("fixture_scope").unwrap();
        let member = node.spawn(async |mut process| drop(process.receive().await));
        groups.join(1, member.pid()).unwrap();
        let missed = SendError::NotJoined(node.name().atom().clone());
        assert_eq!(ground.run(groups.broadcast(1, &1)), Err(missed));
    });
}

/// Checks that a broadcast of `node` fails although an own subscriber gets it, and returns why.
fn reason_for_failed_broadcast(ground: &Loopback, node: &Node) -> NotJoined {
    let mut own = node.pubsub(PUBSUB).unwrap().subscribe::<i64>("t").unwrap();
    let sent = ground.run(broadcast(node, 1));
    assert_eq!(next(ground, &mut own), 1);
    match sent {
        Err(PubSubError::NotJoined(reason)) => reason,
        other => panic!("{other:?}"),
    }
}

/// Starts a node that gossips on the loopback interface.
fn gossiping(ground: &Loopback, builder: NodeBuilder, port: u16, secret: &str) -> Node {
    let gossip = Gossip::default()
        .port(port)
        .secret(GossipSecret::new(secret))
        .multicast_addr([239, 255, 0, 9].into())
        .multicast_if(Ipv4Addr::LOCALHOST);
    ground.run(builder.gossip(gossip).start()).unwrap()
}

#[test]
#[ignore = "system"]
fn with_a_wrong_secret_a_broadcast_fails_also_beside_a_subscriber() {
    on_ground(|ground| {
        let (_tokio, port) = (ground.tokio.enter(), interop::udp());
        let _member = gossiping(ground, ground.builder("a@localhost"), port, "right");
        let node = gossiping(ground, ground.builder(OWN), port, "wrong");
        let reason = reason_for_failed_broadcast(ground, &node);
        assert_eq!(reason, NotJoined::HeartbeatsRejected);
    });
}

#[test]
#[ignore = "system"]
fn beside_a_member_that_is_heard_but_cannot_be_dialled_a_broadcast_fails() {
    on_ground(|ground| {
        let (_tokio, port) = (ground.tokio.enter(), interop::udp());
        // The member has no EPMD, so neither node finds the port of the other.
        let member = ground.builder("a@localhost").epmd(EpmdMode::None);
        let member = member.epmd_port(interop::tcp()).dist_port(interop::tcp());
        let _member = gossiping(ground, member, port, "same");
        let node = gossiping(ground, ground.builder(OWN), port, "same");
        let reason = reason_for_failed_broadcast(ground, &node);
        assert!(matches!(reason, NotJoined::Pending { .. }), "{reason}");
    });
}

/// Only the list of a guest says that the member runs, because the member answers no dial.
#[test]
#[ignore = "system"]
fn beside_a_frozen_member_that_a_guest_lists_a_broadcast_fails() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [a] = beams(ground, [("a", 1)]);
        let other = ground.node(OTHER, false);
        ground.connect(&other, "a");
        a.freeze();
        let node = ground.builder(OWN).peer(other.name().clone());
        let node = ground.run(node.start()).unwrap();
        let reason = reason_for_failed_broadcast(ground, &node);
        let is_pending =
            matches!(&reason, NotJoined::Pending { member, .. } if *member == name("a"));
        assert!(is_pending, "{reason}");
        a.thaw();
    });
}

#[test]
#[ignore = "system"]
fn a_frozen_member_stalls_only_the_first_broadcast() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [mut a, b] = cluster(ground);
        b.freeze();
        let node = ground.run(with_peer(ground).start()).unwrap();
        // No caller waits for as long as the frozen member takes.
        let attempt = || tokio::time::timeout(Duration::from_secs(1), node.joined());
        ground.until(|| ground.run(attempt()).is_ok(), true);
        assert_eq!(node.members(), [name("a")]);
        assert_eq!(ground.run(broadcast(&node, 1)), Ok(()));
        assert_eq!(broadcast(&node, 2).now_or_never(), Some(Ok(())));
        has_heard(&mut a, "[1, 2]");
        b.thaw();
    });
}

#[test]
#[ignore = "system"]
fn a_node_has_not_joined_while_its_only_member_does_not_tell_its_list() {
    on_ground(|ground| {
        let [a, _b] = cluster(ground);
        let node = ground.run(with_peer(ground).hidden(true).start()).unwrap();
        ground.run(node.member_events().next_up());
        a.freeze();
        let unanswered = NotJoined::Unanswered(name("a"));
        let sent = ground.run(broadcast(&node, 1));
        assert_eq!(sent, Err(PubSubError::NotJoined(unanswered.clone())));
        assert_eq!(node.joined().now_or_never(), Some(Err(unanswered)));
        a.thaw();
        ground.until(|| ground.run(node.joined()), Ok(()));
        assert_eq!(node.members(), [name("a"), name("b")]);
    });
}

#[test]
#[ignore = "system"]
fn a_hidden_node_follows_the_list_and_stays_out_of_rings() {
    on_ground(|ground| {
        interop::used("our stand-ins for Quantum, ecron, Horde, Pow, libring and Cachex");
        let start = |name, ring: &str| {
            let mut beam = ground.beams(&[name]).remove(0);
            beam.value(&format!("Fixture.Libraries.libring({ring})"));
            beam.value("Fixture.Libraries.record()");
            connect_to_a(&mut beam);
            beam
        };
        let _a = ground.beams(&["a"]);
        let _harmless = start("b", "[~r/^zz_/]");
        let mut rings = vec![start("c", "[]"), start("d", "[], state: :unknown")];
        let node = ground.run(with_peer(ground).hidden(true).start()).unwrap();
        ground.run(node.joined()).unwrap();
        // The check of `b` is repeated if one of its processes was too slow to answer.
        ground.until(|| node.members(), vec![name("a"), name("b")]);

        rings.push(start("e", "[]"));
        let _later = start("f", "[~r/^zz_/]");
        ground.until(|| node.members().contains(&name("f")), true);

        let mut late = ground.beams(&["h"]).remove(0);
        late.value("Fixture.Libraries.record()");
        connect_to_a(&mut late);
        ground.until(|| node.members().contains(&name("h")), true);
        late.value("Fixture.Libraries.libring([])");
        let has_left = "[nodeup: :hidden, nodedown: :hidden]";
        late.wait_until("Fixture.Libraries.arrivals()", has_left, LIMIT);
        for ring in &mut rings {
            assert_eq!(ring.value("Fixture.Libraries.arrivals()"), "[]");
        }
    });
}
