//! Servers by `{:global, name}` and `{:via, module, name}`, and processes of ours under global names.

use std::time::Duration;

use beamlink::otp::registry::RegistryError;
use beamlink::runtime::{Exit, Process, Received};
use beamlink::term::{Atom, Term, to_term};

use crate::calls::ground::{LIMIT, peer, with_one};

const SECONDS: Duration = Duration::from_secs(5);

#[test]
fn servers_are_found_by_global_and_by_via() {
    with_one("servers_are_found_by_global_and_by_via", |ground| {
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
            assert_eq!(text, "noproc: nobody is registered as {:global, :nobody}");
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
            "spawn(fn -> :yes = :global.register_name(:mortal, self()); receive do reason -> exit(reason) end end); \
             Process.sleep(50)",
            ":ok",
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
    with_one("a_process_of_ours_keeps_its_global_name", |ground| {
        let mut other = ground.another("other@localhost", crate::calls::ground::COOKIE);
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
