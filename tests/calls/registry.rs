//! Servers by `{:global, name}` and `{:via, module, name}`, and processes of ours under global names.

use std::time::Duration;

use beamlink::otp::erpc::RpcError;
use beamlink::otp::registry::RegistryError;
use beamlink::runtime::{Exit, Process, ProcessHandle, Received};
use beamlink::term::{Atom, Term, to_term};
use interop::BeamNode;

use crate::calls::ground::{COOKIE, LIMIT, Pair, peer, with_each, with_one};

const SECONDS: Duration = Duration::from_secs(5);

#[test]
fn servers_are_found_by_global_and_by_via() {
    with_one(|ground| {
        ground.expect(
            ":global.register_name(:single, Process.whereis(:echo))",
            ":yes",
        );
        ground.expect(
            ":global.register_name({:user, \"42\"}, Process.whereis(:counter))",
            ":yes",
        );
        let (node, peer) = (ground.node(), &peer());
        let (global, via) = (node.global(), node.via(peer, "global"));
        let user = to_term(&(Atom::from_static("user"), "42")).unwrap();
        ground.run(async {
            for registry in [&global, &via] {
                assert_eq!(registry.call("single", &7, SECONDS).await, Ok(7));
                let inc = Atom::from_static("inc");
                registry.cast(user.clone(), &inc).await.unwrap();
                registry.send("single", &"sent").await.unwrap();
            }
            let get = Atom::from_static("get");
            assert_eq!(global.call::<i64>(user, &get, SECONDS).await, Ok(2));
            let nobody = global
                .call::<Term>("nobody", &7, SECONDS)
                .await
                .unwrap_err();
            let text = nobody.to_string();
            assert_eq!(
                text,
                "noproc: no process is registered as {:global, :nobody}"
            );
            assert_eq!(global.whereis("nobody").await, Ok(None));
        });
        ground.expect(
            "Fixture.Echo.received()",
            "[info: \"sent\", info: \"sent\"]",
        );

        // A name that only one node knows.
        ground.expect(
            "asker = self(); spawn(fn -> {:ok, _} = Registry.start_link(keys: :unique, name: Rooms); \
             {:ok, _} = Agent.start(fn -> -7 end, name: {:via, Registry, {Rooms, \"1\"}}); \
             send(asker, :ready); Process.sleep(:infinity) end); next.()",
            ":ready",
        );
        let rooms = ground.node().via(peer, "Elixir.Registry");
        let get = Term::parse_elixir("{:get, {:erlang, :abs, []}}").unwrap();
        let room = rooms.call::<i64>(("Elixir.Rooms", "1"), &get, SECONDS);
        assert_eq!(ground.run(room), Ok(7));

        ground.expect(
            "mortal = spawn(fn -> receive do reason -> exit(reason) end end); \
             :global.register_name(:mortal, mortal)",
            ":yes",
        );
        let watch = async |mut process: Process| -> Result<(), Exit> {
            let global = process.global();
            global.monitor(&process, "mortal").await?;
            global.send("mortal", &Atom::from_static("asked")).await?;
            match process.receive().await {
                Received::Down { reason, .. } => Err(Exit::with(reason)),
                other => panic!("{other:?}"),
            }
        };
        let ended = ground.run(async { ground.node().spawn(watch).ended().await });
        assert_eq!(ended.reason(), &Term::atom("asked"));
    });
}

#[test]
fn a_process_of_ours_keeps_its_global_name() {
    with_one(|ground| {
        let mut other = ground.another("other@localhost", COOKIE);
        ground.expect("Node.connect(:other@localhost)", "true");
        ground.expect(":global.sync()", ":ok");
        let node = ground.node();
        let idle = async |_process: Process| std::future::pending::<()>().await;
        let [first, second] = [(); 2].map(|()| ground.run(async { node.spawn(idle) }));
        let global = node.global();
        ground.run(global.register("ours", first.pid())).unwrap();
        let whereis = "node(:global.whereis_name(:ours))";
        let own = ":zz_maint_rust@localhost";
        // We had not met this node.
        assert_eq!(other.value(whereis), own);
        let taken = ground.run(global.register("ours", second.pid()));
        assert!(matches!(taken, Err(RegistryError::Taken(_))), "{taken:?}");
        let twice = ground.run(global.register("more", first.pid()));
        assert!(matches!(twice, Err(RegistryError::Refused(_))), "{twice:?}");

        // A node that loses us forgets the name, and nobody but us tells it again.
        let forgets = ":global.whereis_name(:ours)";
        assert_eq!(
            other.value("Node.disconnect(:zz_maint_rust@localhost)"),
            "true"
        );
        other.wait_until(forgets, ":undefined", LIMIT);
        assert_eq!(
            other.value("Node.connect(:zz_maint_rust@localhost)"),
            "true"
        );
        other.wait_until(&format!("is_pid({forgets})"), "true", LIMIT);
        assert_eq!(other.value(whereis), own);

        ground.run(global.unregister("ours")).unwrap();
        other.wait_until(forgets, ":undefined", LIMIT);
        ground.run(global.register("ours", second.pid())).unwrap();
        second.exit(Term::atom("over"));
        other.wait_until(forgets, ":undefined", LIMIT);
        // `global` complains of the second name.
        ground.ask("Fixture.Log.clear()");
    });
}

/// Starts another member of `global`, which our node is connected to.
fn member(ground: &mut Pair, name: &str) -> BeamNode {
    let mut other = ground.another(name, COOKIE);
    ground.expect(&format!("Node.connect(:{name})"), "true");
    let name = name.parse().unwrap();
    ground.run(ground.node().connect(&name)).unwrap();
    assert_eq!(other.value(":global.sync()"), ":ok");
    other
}

/// Starts a process that traps exits, under a global name.
fn holder(ground: &Pair, name: &str) -> ProcessHandle {
    ground.run(async {
        let process = ground.node().spawn(async |process: Process| {
            process.trap_exit(true);
            std::future::pending::<()>().await;
        });
        let global = ground.node().global();
        global.register(name, process.pid()).await.unwrap();
        process
    })
}

#[test]
fn a_name_that_was_taken_during_a_partition_has_one_living_holder() {
    with_each(|ground| {
        let mut other = member(ground, "other@localhost");
        let [single, moved] = ["single", "moved"].map(|name| holder(ground, name));
        // OTP kills nobody if a name is moved on purpose. A new member triggers the check.
        let moves = ":global.re_register_name(:moved, Process.whereis(:echo))";
        ground.expect(moves, ":yes");
        // This node is in another cluster, so it learns neither of the loss nor of the conflict.
        let _apart = ground.another("apart@localhost", COOKIE);
        ground.host.connect(ground.node(), "apart");
        let runtime = ground.node().runtime().clone();
        ground.until(|| runtime.whereis(&Atom::from_static("global:moved")), None);
        assert_eq!(ground.node().register("lives", moved.pid()), Ok(()));

        other.value("Node.disconnect(:zz_maint_rust@localhost)");
        let takes = "match?({:ok, _}, Agent.start(Map, :new, [], name: {:global, :single}))";
        other.wait_until(takes, "true", LIMIT);
        // If `apart` is asked first, the conflict shows only when `other` is dialled again.
        let ended = async { tokio::time::timeout(3 * LIMIT, single.ended()).await };
        let ended = ground.tokio.block_on(ended).unwrap();
        assert_eq!(ended.reason(), &Term::atom("killed"));
        ground.expect("node(:global.whereis_name(:single))", ":other@localhost");
    });
}

#[test]
fn a_hidden_holder_connects_again_to_a_member_that_it_has_lost() {
    with_one(|ground| {
        let mut other = member(ground, "other@localhost");
        let hidden = ground.host.node("hidden@localhost", true);
        ground.host.connect(&hidden, "app");
        let idle = async |_process: Process| std::future::pending::<()>().await;
        let process = ground.run(async { hidden.spawn(idle) });
        let global = hidden.global();
        ground.run(global.register("ours", process.pid())).unwrap();
        let knows = "is_pid(:global.whereis_name(:ours))";
        // This node is heard last, so it is asked first. It does not list `other`.
        let mut apart = ground.another("apart@localhost", COOKIE);
        ground.host.connect(&hidden, "apart");
        apart.wait_until(knows, "true", LIMIT);
        other.value("Node.disconnect(:hidden@localhost)");
        other.wait_until(knows, "false", LIMIT);
        other.wait_until(knows, "true", 3 * LIMIT);
    });
}

#[test]
fn a_frozen_member_does_not_fail_lookups() {
    with_one(|ground| {
        let other = member(ground, "other@localhost");
        let ours = holder(ground, "ours");
        let global = ground.node().global();
        // Each is frozen in turn, so the order in which they are asked does not matter.
        for frozen in [&ground.beam, &other] {
            frozen.freeze();
            let found = ground.run(global.whereis("ours"));
            assert_eq!(found, Ok(Some(ours.pid().clone())));
            assert_eq!(ground.run(global.whereis("nobody")), Ok(None));
            frozen.thaw();
        }
    });
}

#[test]
fn unregister_reports_that_no_member_answered() {
    with_one(|ground| {
        let _ours = holder(ground, "ours");
        ground.beam.freeze();
        let refused = ground.run(ground.node().global().unregister("ours"));
        ground.beam.thaw();
        let is_timeout = matches!(refused, Err(RegistryError::Rpc(RpcError::Timeout(_))));
        assert!(is_timeout, "{refused:?}");
        let unregistered = ground.run(ground.node().global().unregister("ours"));
        assert_eq!(unregistered, Ok(()));
        ground.expect(":global.whereis_name(:ours)", ":undefined");
    });
}
