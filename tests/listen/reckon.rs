//! The commands beside a ReckonDB node, which has a long name and a gossip of its own.

use interop::{BeamNode, Beamlink, BeamlinkOptions};

use crate::listen::ground::{COOKIE, LIMIT, Network, objects, on};

const SECRET: (&str, &str) = ("RECKON_DB_CLUSTER_SECRET", "a secret of ReckonDB");

fn join(ground: &Network, arguments: &[&str]) -> Beamlink {
    let options = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink")).on(&ground.hosts[1]);
    let options = options.env("RELEASE_COOKIE", COOKIE).args(arguments);
    Beamlink::start(options.env(SECRET.0, SECRET.1))
}

#[test]
#[ignore = "system"]
fn the_commands_hear_reckon_db_and_announce_nothing() {
    on(&["n0", "n1"], |ground| {
        let name = format!("app@{}", ground.address(0));
        let mut node = BeamNode::start(ground.named(&name, 0)).unwrap();
        interop::used("our stand-in for reckon-db");
        node.value(&format!("Fixture.Reckon.start({:?})", SECRET.1));
        let run = |words: &[&str]| {
            let mut command = ground.exesdb_command(1, words);
            command.env_remove("EX_ESDB_CLUSTER_SECRET");
            command
                .env("RELEASE_COOKIE", COOKIE)
                .env(SECRET.0, SECRET.1);
            objects(&command.output().unwrap()).pop().unwrap()
        };
        // The default name is short.
        let guest = join(&ground, &[]);
        let long = format!("zz_maint_beamlink@{}", ground.address(1));
        guest.wait_event(LIMIT, |it| it["event"] == "ready" && it["node"] == *long);
        let only_guest = format!("[:{long:?}]");
        node.wait_until("Node.list()", &only_guest, LIMIT);

        // The commands start after the guest has joined, because beside a node they listen only to
        // the groups that it is in by then.
        let (listened, examined) = std::thread::scope(|scope| {
            let listen = scope.spawn(|| run(&["gossip", "listen", "--json", "--seconds", "7"]));
            let examined = run(&["doctor", "--json", "--listen", "7"]);
            (listen.join().unwrap(), examined)
        });
        for report in [&listened, &examined] {
            let mut heard = report["heard"].as_array().unwrap().iter();
            assert!(heard.any(|row| row["node"] == *name), "{report}");
        }
        assert_eq!(
            examined["nodes"][0]["facts"]["machine"], "BEAM",
            "{examined}"
        );

        node.wait_until("Node.list()", &only_guest, LIMIT);
        assert_eq!(node.value("Fixture.Reckon.discovered()"), "[]");
        assert_eq!(node.log(), "[]");
    });
}
