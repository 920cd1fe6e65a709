//! Members that are hard to join: the guest gets in, or says what keeps it out.

use interop::BeamNode;

use crate::harness::{
    COOKIE, ENCRYPTED, GUEST, LONG_LIMIT, Network, is_event, lists, on_ground, ready,
};

const CLOSE_HIDDEN: &str = "spawn(fn -> Process.flag(:priority, :high); \
    :net_kernel.monitor_nodes(true, node_type: :hidden); \
    for _ <- 1..1000, do: (receive do {:nodeup, node, _} -> Node.disconnect(node) end) end)";

/// The guest used to take that for a refusal, and never joined.
#[test]
#[ignore = "system"]
fn a_member_that_closes_each_hidden_connection_lists_the_guest() {
    on_ground(Network::new(&["node0"]), |ground| {
        let mut node = BeamNode::start(ground.beam("app", 0)).unwrap();
        node.value(CLOSE_HIDDEN);
        let _guest = ready(
            ground
                .beamlink(0)
                .args(&["--no-gossip", "--peer", "app@node0"]),
        );
        lists(&mut node, &ground.guest(0), LONG_LIMIT);
    });
}

/// The guests used to take that member for ExESDB, so all but one of them hid.
#[test]
#[ignore = "system"]
fn a_member_with_a_busy_code_server_hides_no_guest() {
    on_ground(Network::new(&["node0"]), |ground| {
        let options = ["app", "busy", "new"].map(|name| ground.beam(name, 0));
        let mut nodes = BeamNode::start_all(options.into()).unwrap();
        let code_server = |call| format!(":rpc.call(:busy@node0, :sys, :{call}, [:code_server])");
        nodes[0].value(&code_server("suspend"));
        let names = ["zz_maint_0@node0", "zz_maint_1@node0"];
        let guests = names.map(|name| {
            let peers = ["--peer", "app@node0", "--peer", "busy@node0"];
            let options = ground.beamlink(0).args(&["--no-gossip", "--name", name]);
            ready(options.args(&peers))
        });
        for (name, guest) in names.iter().zip(&guests) {
            lists(&mut nodes[0], name, LONG_LIMIT);
            guest.wait_stderr(LONG_LIMIT, |line| line.contains("waiting for busy@node0"));
            assert_eq!(nodes[2].value(&format!("Node.connect(:{name})")), "true");
        }
        let listed = nodes[0].value(":rpc.call(:busy@node0, :erlang, :nodes, [])");
        assert!(!listed.contains("_maint_"), "{listed}");
        nodes[0].value(&code_server("resume"));
        for (name, guest) in names.iter().zip(&guests) {
            lists(&mut nodes[1], name, LONG_LIMIT);
            assert!(!guest.stderr().contains("ExESDB"), "{}", guest.stderr());
        }
    });
}

/// Each hidden connection would be a `nodeup` for those who monitor all nodes.
#[test]
#[ignore = "system"]
fn a_new_member_that_another_one_lists_is_not_asked_itself() {
    on_ground(Network::new(&["node0"]), |ground| {
        let options = vec![ground.beam("old", 0), ground.beam("new", 0)];
        let mut nodes = BeamNode::start_all(options).unwrap();
        let _guest = ready(
            ground
                .beamlink(0)
                .args(&["--no-gossip", "--peer", "old@node0"]),
        );
        lists(&mut nodes[0], &ground.guest(0), LONG_LIMIT);
        nodes[1].value("Node.connect(:old@node0)");
        lists(&mut nodes[1], &ground.guest(0), LONG_LIMIT);
        let events = nodes[1].value("for {_, _, node, _} <- Fixture.Nodes.events(), do: node");
        assert!(
            events.contains(GUEST) && !events.contains("remsh"),
            "{events}"
        );
    });
}

#[test]
#[ignore = "system"]
fn a_guest_that_can_neither_dial_nor_be_dialled_names_the_flag_that_helps() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        // Only the member's own host knows this name.
        let member = ENCRYPTED.of_beam(ground.named("app@127.0.0.9", 0));
        let mut node = BeamNode::start(member).unwrap();
        let options = || ENCRYPTED.of_beamlink(ground.beamlink(1));
        let guest = ready(options());
        let warning = guest.wait_stderr(2 * LONG_LIMIT, |line| line.contains("--name"));
        let name = warning.rsplit(' ').next().unwrap();
        assert_eq!(name, format!("{GUEST}@{}", ground.address(1)), "{warning}");
        guest.terminate();
        let _guest = ready(options().args(&["--name", name]));
        lists(&mut node, name, LONG_LIMIT);
    });
}

/// No visit can prove the form of such a member's name.
#[test]
#[ignore = "system"]
fn a_listed_member_with_a_cookie_for_the_guest_alone_gets_a_name_of_its_form() {
    on_ground(Network::new(&["node0", "rust0"]), |ground| {
        let name = format!("{GUEST}@{}", ground.address(1));
        let mut member = ground.named(&format!("app@{}", ground.address(0)), 0);
        member.cookie = "another".to_owned();
        let mut node = BeamNode::start(member).unwrap();
        node.value(&format!("Node.set_cookie(:{name:?}, :{COOKIE:?})"));
        let hosts = format!("hosts={}", ground.address(0));
        let guest =
            ready(
                ground
                    .beamlink(1)
                    .args(&["--no-gossip", "--name", GUEST, "--discover", &hosts]),
            );
        let event = guest.wait_event(LONG_LIMIT, |event| is_event(event, "ready"));
        assert_eq!(event["node"], name);
        lists(&mut node, &name, 3 * LONG_LIMIT);
    });
}
