//! The services of our node outlive a peer that ends them.

use std::time::Duration;

use crate::calls::ground::{LIMIT, with_each};

#[test]
#[ignore = "long, alone"]
fn a_service_that_a_peer_ends_is_started_again() {
    with_each(|ground| {
        for name in ["net_kernel", "rex", "user", "global_name_server"] {
            let kill = format!(
                "pid = :rpc.call(rust, :erlang, :whereis, [:{name}]); ref = Process.monitor(pid); \
                 Process.exit(pid, :kill); down.(ref)"
            );
            ground.expect(&kill, ":killed");
            let is_back = format!(
                "is_pid(:rpc.call(:\"zz_maint_rust@localhost\", :erlang, :whereis, [:{name}]))"
            );
            ground.beam.wait_until(&is_back, "true", LIMIT);
        }
        ground.expect(
            "{Node.ping(rust), :rpc.block_call(rust, :erlang, :node, []) == rust}",
            "{:pong, true}",
        );
        let observer = ground.node().observer();
        assert!(observer.missing_services().is_empty());

        // A peer that ends it again and again delays the next start, and the node reports that.
        // The name is also free for a moment during an immediate restart.
        let kill_until_gone = "\
             whereis = fn -> :rpc.call(rust, :erlang, :whereis, [:net_kernel]) end; \
             Enum.find(1..10_000, fn _ -> case whereis.() do \
               :undefined -> Process.sleep(100); whereis.() == :undefined; \
               pid -> Process.exit(pid, :kill); Process.sleep(1); false end end) < 1000";
        ground.expect(kill_until_gone, "true");
        assert_eq!(observer.missing_services(), ["net_kernel"]);
        ground.run(async {
            while !observer.missing_services().is_empty() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        });
        ground.expect("Node.ping(rust)", ":pong");
    });
}
