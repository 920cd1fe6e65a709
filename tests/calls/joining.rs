//! A node joins when its servers run, and tells members from other nodes.

use beamlink::NodeName;
use beamlink::cluster::MemberEvent;
use beamlink::otp::gen_server;

use crate::calls::ground::{COOKIE, LIMIT, peer, with_each};

#[test]
fn no_peer_meets_a_node_before_it_joins() {
    with_each(|ground| {
        for (name, hidden) in [("zz_maint_late", false), ("zz_maint_unseen", true)] {
            let builder = ground.builder(&format!("{name}@localhost")).hidden(hidden);
            let node = ground.run(builder.peer(peer()).prepare()).unwrap();
            ground.expect(&format!("Node.connect(:{name}@localhost)"), "false");
            ground.expect(
                &format!(
                    "parent = self(); \
                     spawn(fn -> :net_kernel.monitor_nodes(true, node_type: :all); \
                     send(parent, :ready); receive do {{:nodeup, :{name}@localhost = it, _}} -> \
                     :persistent_term.put(:{name}, GenServer.call({{:one, it}}, nil)) end end); \
                     receive do: (:ready -> :ok)"
                ),
                ":ok",
            );
            let server = node.start_server(gen_server::from_fn(|(): ()| Ok(1)));
            ground.run(server.name("one").start()).unwrap();
            assert_eq!(node.members(), []);
            let node = node.join();
            let answer = format!(":persistent_term.get(:{name}, nil)");
            ground.beam.wait_until(&answer, "1", LIMIT);
            assert_eq!(ground.run(node.member_events().next_up()), Some(peer()));
            assert_eq!(
                (node.members(), node.nodes().is_empty()),
                (vec![peer()], hidden)
            );
            ground.run(node.stop());
        }
    });
}

#[test]
fn visitors_and_guests_are_no_members() {
    with_each(|ground| {
        let mut events = ground.node().member_events();
        let own = ground.node().name().clone();
        let visit = beamlink::connect(own.as_str()).cookie(COOKIE);
        drop(
            ground
                .run(visit.epmd_port(ground.epmd.port()).into_future())
                .unwrap(),
        );
        let guest = ground
            .run(ground.builder("zz_maint_guest@localhost").start())
            .unwrap();
        ground.run(guest.connect(&own)).unwrap();
        let name: NodeName = "other@localhost".parse().unwrap();
        let other = ground.another(name.as_str(), COOKIE);
        ground.run(ground.node().connect(&name)).unwrap();
        other.stop();
        for event in [
            MemberEvent::Up(peer()),
            MemberEvent::Up(name.clone()),
            MemberEvent::Down(name),
        ] {
            assert_eq!(ground.run(events.recv()), Some(event));
        }
        ground.run(guest.stop());
    });
}
