//! A guarded call travels as one binary, as the probe's script does, and its process keeps that.

use beamlink::term::Term;

use crate::visit::ground::{LIMIT, with_each};
use crate::visit::job::visit;

#[test]
fn large_arguments_cause_no_more_full_garbage_collections() {
    with_each(|ground| {
        let source = include_str!("collections.ex");
        let define = format!("Code.eval_string({source:?}); :ok");
        ground.beam.value(&define);
        let visitor = visit(ground);
        let [few, many @ ..] = [0, 40_000, 80_000, 150_000, 300_000].map(|length| {
            let list = Term::list((0..length).map(|number| Term::Int(1000 + number)));
            let call = visitor.apply::<u32>("Elixir.Collections", "count", (list,));
            let call = call.ends_with_call().timeout(LIMIT);
            ground.run(call.into_future()).unwrap()
        });
        assert!(few > 0, "the collections were not counted");
        assert!(many.iter().all(|&count| count < few + 10), "{few} {many:?}");
    });
}
