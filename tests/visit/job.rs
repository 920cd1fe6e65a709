//! `beamlink::otp::job`: the limits and the clean-up of code on a peer.

use std::time::Duration;

use beamlink::node::Visitor;
use beamlink::otp::erpc::RpcError;
use beamlink::otp::job::{Job, Report};
use beamlink::runtime::PeerAddress;
use beamlink::term::Term;

use crate::visit::ground::{LIMIT, PEER, Target, with_each};

pub(super) fn visit(ground: &Target) -> Visitor {
    let visit = Visitor::to(&PEER.parse().unwrap(), ground.cookie());
    ground
        .run(visit.connect(PeerAddress::Epmd(ground.epmd.port())))
        .unwrap()
}

#[test]
fn items_are_delivered_or_counted() {
    with_each(|ground| {
        let visitor = visit(ground);
        let code = "Send([Mark, <<0:80000000>>]), [Send([<<0:80000>>]) || _ <- lists:seq(1, 500)], \
            register(sent, self()), receive Message -> Message end.";
        let job = Job::builder(code).bind("Mark", "first");
        let mut job = ground
            .run(job.start(visitor.runtime(), visitor.peer()))
            .unwrap();
        ground
            .beam
            .wait_until("is_pid(Process.whereis(:sent))", "true", LIMIT);
        job.send(Term::atom("last"));
        let mut next = || ground.run(job.next());
        assert_eq!(next(), Ok(Report::Items(vec![Term::from("first")])));
        assert_eq!(next(), Ok(Report::Dropped(1)));
        let (mut items, mut dropped) = (0, 0);
        let value = loop {
            match next().unwrap() {
                Report::Items(more) => items += more.len() as u64,
                Report::Dropped(more) => dropped += more,
                Report::Done(value) => break value,
            }
        };
        assert_eq!((items + dropped, value), (500, Term::atom("last")));
        assert!((100..110).contains(&items), "{items} are not 1 MiB");
    });
}

/// A probe sets another clean-up function for each inspection.
#[test]
fn the_guard_keeps_only_the_last_clean_up() {
    with_each(|ground| {
        let visitor = visit(ground);
        let code = "[OnExit(fun(_) -> N end) || N <- lists:seq(1, 100)], \
            register(guard, Guard), timer:sleep(infinity).";
        let job = Job::builder(code);
        let job = job.start(visitor.runtime(), visitor.peer());
        let _job = ground.run(job).unwrap();
        let mailbox = "guard = Process.whereis(:guard); guard && Process.info(guard, :messages)";
        ground.beam.wait_until(mailbox, "{:messages, []}", LIMIT);
    });
}

#[test]
fn the_peer_cleans_up_however_a_job_ends() {
    with_each(|ground| {
        let code = "OnExit(fun(_) -> persistent_term:put(cleaned, End) end), Send([ready]), \
            case End of \
                heap -> length(lists:seq(1, 10000000)); \
                error -> error(on_purpose); \
                _ -> timer:sleep(infinity) \
            end.";
        for end in ["stop", "drop", "time", "heap", "error", "disconnect"] {
            ground.leaving_no_process(|ground| {
                let visitor = visit(ground);
                let limit = if end == "time" {
                    Duration::from_secs(3)
                } else {
                    LIMIT
                };
                let job = Job::builder(code).bind("End", Term::atom(end));
                let job = job.max_heap_size(10_000_000).timeout(limit);
                let mut job = ground
                    .run(job.start(visitor.runtime(), visitor.peer()))
                    .unwrap();
                assert!(matches!(ground.run(job.next()), Ok(Report::Items(_))));
                match end {
                    "stop" => ground.run(job.stop()),
                    "drop" => drop(job),
                    _ => {
                        if end == "disconnect" {
                            visitor.runtime().disconnect(visitor.peer());
                        }
                        let error = ground.run(job.next()).unwrap_err();
                        let is_expected = match end {
                            "time" => error == RpcError::Timeout(limit),
                            "heap" => error == RpcError::Signal(Term::atom("killed")),
                            "error" => error.to_string().contains("on_purpose"),
                            _ => matches!(error, RpcError::NoConnection(_)),
                        };
                        assert!(is_expected, "{end}: {error}");
                    }
                }
                let cleaned = ":persistent_term.get(:cleaned, nil)";
                ground.beam.wait_until(cleaned, &format!(":{end}"), LIMIT);
            });
        }
        assert_eq!(ground.beam.log(), "[]");
    });
}
