//! A wrong form of name, short or long, keeps no node out of a cluster.

use interop::{BeamNode, BeamOptions, Beamlink};

use crate::harness::{ENCRYPTED, GUEST, LONG_LIMIT, Network, is_event, lists, on_ground, ready};

/// Counts the errors that a BEAM logs when it is asked to dial a node of the other form.
const ILLEGAL: &str = r#"Enum.count(Fixture.Log.entries(), &(&1 =~ "is illegal"))"#;

/// Returns the options of a gossiping node with a long name on the first host.
pub(super) fn long_named(ground: &Network) -> BeamOptions<'_> {
    ENCRYPTED.of_beam(ground.named(&format!("app@{}", ground.address(0)), 0))
}

fn join_as(ground: &Network, name: &str) -> Beamlink {
    let options = ENCRYPTED.of_beamlink(ground.beamlink(1));
    ready(options.args(&["--name", name]))
}

#[test]
#[ignore = "system"]
fn a_chosen_name_of_the_other_form_joins_warns_once_and_is_not_announced() {
    for is_long in [false, true] {
        on_ground(Network::new(&["node0", "rust0"]), |ground| {
            let address = ground.address(1);
            let (member, host, advised) = match is_long {
                true => (ENCRYPTED.of_beam(ground.beam("app", 0)), address, "HOST"),
                false => (long_named(&ground), "rust0", address),
            };
            let name = format!("{GUEST}@{host}");
            let mut node = BeamNode::start(member.clone()).unwrap();
            let beamlink = join_as(&ground, &name);
            lists(&mut node, &name, LONG_LIMIT);
            assert_eq!(node.value(&format!("Node.ping(:{name:?})")), ":pong");

            node.kill9();
            let mut node = BeamNode::start(member).unwrap();
            lists(&mut node, &name, LONG_LIMIT);
            assert_eq!(node.value(ILLEGAL), "0", "{}", node.log());
            beamlink.wait_stderr(LONG_LIMIT, |line| line.contains("BEAMs cannot dial it"));
            let log = beamlink.stderr();
            let advice = format!("set --name or BEAMLINK_NAME to {GUEST}@{advised}\n");
            assert_eq!(log.matches("BEAMs cannot dial it").count(), 1, "{log}");
            assert!((log + "\n").contains(&advice));
            beamlink.wait_event(LONG_LIMIT, |event| is_event(event, "other_name_form"));
        });
    }
}

/// A laptop that gossiped under a short name used to keep `join` from taking a long one.
#[test]
#[ignore = "system"]
fn a_node_that_has_not_proven_the_cookie_does_not_decide_the_form() {
    on_ground(Network::new(&["node0", "rust0", "laptop"]), |ground| {
        // Its host name does not resolve, so it can neither prove nor refuse the cookie.
        let laptop = ENCRYPTED.of_beamlink(ground.beamlink(2));
        let unreachable = ["--name", "toy@nowhere", "--hidden", "--cookie", "another"];
        let _laptop = ready(laptop.args(&unreachable));
        let beamlink = join_as(&ground, GUEST);
        beamlink.wait_event(LONG_LIMIT, |event| event["node"] == "toy@nowhere");

        let mut node = BeamNode::start(long_named(&ground)).unwrap();
        let name = format!("{GUEST}@{}", ground.address(1));
        lists(&mut node, &name, LONG_LIMIT);
        let events = "for {_, _, node, _} <- Fixture.Nodes.events(), do: to_string(node)";
        let events = node.value(events);
        assert_eq!(events.matches(GUEST).count(), 1, "{events}");
    });
}
