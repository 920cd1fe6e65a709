//! Finds deadlocks and blocked calls in three looks: at the start, at the end, and right after.

use crate::probe::activity::{Activities, Activity, WaitKind};
use crate::probe::finding::Problem;

/// Returns the process that `caller` has waited for since the look `earlier`.
fn callee<'a>(
    now: &'a Activities,
    earlier: &Activities,
    caller: &Activity,
) -> Option<&'a Activity> {
    let is_same = caller.is_in_call_since(earlier.get(&caller.id)?);
    now.callee(caller).filter(|_| is_same)
}

/// Returns `first` and the processes that it has waited for, and where they lead back to.
fn follow<'a>(
    now: &'a Activities,
    earlier: &Activities,
    first: &'a Activity,
) -> (Vec<&'a Activity>, Option<usize>) {
    let (mut chain, mut last) = (vec![first], first);
    while let Some(next) = callee(now, earlier, last) {
        if let Some(at) = chain.iter().position(|seen| seen.id == next.id) {
            return (chain, Some(at));
        }
        chain.push(next);
        last = next;
    }
    (chain, None)
}

/// One look reads the processes one after the other, so a cycle must be the same in two.
pub(super) fn deadlocks([_, second, third]: &[Activities; 3]) -> Vec<Problem> {
    let cycle = |first: &Activity| {
        let (chain, back_to) = follow(third, second, first);
        let cycle: Vec<_> = chain.into_iter().map(Activity::to_ref).collect();
        // Each member finds the cycle, so only the least reports it.
        let is_reporter = back_to == Some(0) && cycle.iter().min() == cycle.first();
        is_reporter.then_some(Problem::Deadlock { cycle })
    };
    third.0.iter().filter_map(cycle).collect()
}

/// To wait long for a task or an rpc is normal, and so is a reply that an idle server has put off.
pub(super) fn chains(looks: &[Activities; 3]) -> Vec<Problem> {
    let [first, second, third] = looks;
    let is_stuck = |server: &Activity| {
        let mut seen = looks.iter().map(|look| look.get(&server.id));
        seen.all(|activity| activity.is_some_and(Activity::is_occupied))
    };
    let blocks = |pair: &[&Activity]| {
        let kind = pair[0].wait.as_ref().map(|wait| wait.kind);
        let is_server = matches!(kind, Some(WaitKind::Call | WaitKind::Start));
        (is_server || pair[1].is_silent()) && is_stuck(pair[1])
    };
    let chain = |caller: &Activity| {
        let (chain, back_to) = follow(second, first, caller);
        let (end, callers) = chain.split_last()?;
        let is_in_deadlock = back_to.is_some()
            || third
                .get(&end.id)
                .is_some_and(|end| follow(third, second, end).1.is_some());
        (!is_in_deadlock && chain.windows(2).any(blocks)).then(|| Problem::Blocked {
            process: end.to_ref(),
            stack: end.frames(),
            is_silent: end.is_silent(),
            callers: callers.iter().map(|caller| caller.to_ref()).collect(),
        })
    };
    second.0.iter().filter_map(chain).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::probe::activity::Waiting;
    use crate::probe::name::tests::pid;
    use crate::term::{Atom, Term};

    /// Returns a look in which process N calls `callees[N]`, with `depth` functions on each stack.
    fn look(callees: &[Option<u32>], reference: &str, depth: usize) -> Activities {
        let id = |number| Term::Pid(pid("a@h", number));
        let activity = |(number, callee): (u32, &Option<u32>)| Activity {
            id: id(number),
            name: None,
            status: Atom::from_static("waiting"),
            stack: vec![(Term::atom("f"), None); if callee.is_some() { 3 } else { depth }],
            message_queue_len: 0,
            reductions: 0,
            wait: callee.map(|callee| Waiting {
                kind: WaitKind::Call,
                callee: Some(id(callee)),
                reference: Some(reference.to_owned()),
            }),
        };
        Activities((0..).zip(callees).map(activity).collect())
    }

    #[test]
    fn a_chain_needs_the_same_call_and_an_occupied_server() {
        let count = |references: [&str; 3], depth| {
            chains(&references.map(|reference| look(&[Some(1), None], reference, depth))).len()
        };
        assert_eq!(count(["a", "a", "a"], 3), 1);
        assert_eq!(count(["a", "b", "c"], 3), 0);
        assert_eq!(count(["a", "a", "a"], 1), 0);
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(34),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn each_caller_is_in_one_deadlock_or_leads_to_one_end(
            callees in prop::collection::vec(prop::option::weighted(0.8, 0..8u32), 8),
        ) {
            let looks = ["a"; 3].map(|reference| look(&callees, reference, 3));
            let after = |steps, at| (0..steps).try_fold(at, |at: u32, _| callees[at as usize]);
            let is_in_cycle = |at: &u32| (1..=8).any(|steps| after(steps, *at) == Some(*at));
            let members = deadlocks(&looks).into_iter().map(|problem| match problem {
                Problem::Deadlock { cycle } => cycle.len(),
                _ => 0,
            });
            prop_assert_eq!(members.sum::<usize>(), (0..8).filter(is_in_cycle).count());
            let ends = |at: &u32| after(1, *at).is_some() && after(9, *at).is_none();
            prop_assert_eq!(chains(&looks).len(), (0..8).filter(ends).count());
        }
    }
}
