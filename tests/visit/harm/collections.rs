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
        let count = |argument: Term, kept_bytes: usize| {
            let arguments = (argument, kept_bytes);
            let call = visitor.apply::<u32>("Elixir.Collections", "count", arguments);
            let call = call.ends_with_call().timeout(LIMIT);
            ground.run(call.into_future()).unwrap()
        };
        let usual = count(Term::nil(), 0);
        assert!(usual > 0, "the collections were not counted");
        // By default, a process has room for binaries of 371 KB.
        let counts = [
            count(Term::list((0..80_000).map(Term::Int)), 0),
            count(Term::nil(), 360_000),
            count(Term::Binary(vec![0; 150_000].into()), 200_000),
            count(Term::Binary(vec![0; 340_000].into()), 0),
        ];
        let are_usual = counts.iter().all(|&count| count < usual + 10);
        assert!(are_usual, "{usual} {counts:?}");
    });
}
