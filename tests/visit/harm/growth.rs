//! The probe spares large processes some questions, and must still see them grow.

use std::time::Duration;

use beamlink::probe::Probe;

use crate::visit::ground::with_each;
use crate::visit::job::visit;

#[test]
fn a_process_with_many_monitors_is_seen_to_grow() {
    with_each(|ground| {
        ground.beam.value(
            "stuck = spawn(Process, :sleep, [:infinity]); \
             monitor = fn -> Enum.each(1..150_000, fn _ -> Process.monitor(stuck) end) end; \
             Agent.start(monitor, name: :crowded, timeout: :infinity)",
        );
        let visitor = visit(ground);
        let probe = Probe::start(visitor.runtime(), visitor.peer());
        let mut probe = ground.run(probe).unwrap();
        let grow = "Agent.update(:crowded, fn _ -> Enum.to_list(1..2_000_000) end, :infinity)";
        let sizes = [":ok", grow].map(|change| {
            ground.beam.value(change);
            let load = ground.run(probe.load(Duration::ZERO)).unwrap();
            let mut processes = load.processes.into_iter();
            processes.find(|it| it.name == "crowded").unwrap().memory
        });
        assert!(sizes[1] > sizes[0] + 20_000_000, "{sizes:?}");
    });
}
