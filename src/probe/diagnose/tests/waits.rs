use super::*;

#[test]
fn a_queue_that_has_just_formed_is_observed() {
    let verdict = judged(|seen| {
        add_queue(seen, ":prices", "[]", 500);
        add_server(seen, 1, "nil", [0, 2], 500);
        seen.before.queues.clear();
    });
    assert_eq!(verdict, ["", "blocked"]);
}

#[test]
fn a_queue_is_a_finding_if_something_lent_does_not_come_back() {
    assert_eq!(judged(|_| {}), ["", ""]);
    let queue = |server, leases, step| judged(|it| add_queue(it, server, leases, step));
    assert_eq!(queue(":lender", "[@5, @6]", 1), ["queue", ""]);
    assert_eq!(queue("App.Pool", "[]", 1), ["queue", ""]);
    assert_eq!(queue(":lender", "[@5, @6]", 500), ["", "queue"]);
    assert_eq!(queue(":long_poll", "[]", 1), ["", "queue"]);
    assert_eq!(queue(":mail_spool", "[]", 1), ["", "queue"]);
    assert_eq!(queue(":jobs", "[@5]", 1), ["", "queue"]);
    let shedding = judged(|seen| {
        add_queue(seen, ":lender", "[@5, @6]", 500);
        add_crashes(seen, ":request", ":overload", 30);
    });
    assert_eq!(shedding, ["queue+errors", ""]);
}

#[test]
fn a_slow_server_is_a_finding_only_with_a_second_victim() {
    let called = |messages, reductions| {
        judged(|seen| {
            add_server(seen, 1, "nil", messages, reductions);
            add_server(seen, 2, CALLS_1, [0, 0], 0);
        })
    };
    assert_eq!(called([0, 0], 0), ["", "blocked"]);
    assert_eq!(called([1, 0], 0), ["blocked", ""]);
    assert_eq!(called([5, 1], 100_000), ["blocked", ""]);
    assert_eq!(called([80, 0], 100_000), ["blocked", ""]);
    let alone = |messages| judged(|seen| add_server(seen, 1, "nil", messages, 0));
    assert_eq!(alone([1, 0]), ["", "blocked"]);
    assert_eq!(alone([5, 1]), ["blocked", ""]);
}

/// The questions of another probe make the callers look as if they had moved.
#[test]
fn the_callers_of_a_stuck_server_are_not_a_problem_of_their_own() {
    let verdict = judged(|seen| {
        add_queue(seen, ":orders", "[]", 12);
        add_server(seen, 1, "nil", [19, 0], 0);
        add_server(seen, 2, CALLS_1, [0, 0], 0);
    });
    assert_eq!(verdict, ["blocked", ""]);
}

#[test]
fn a_mailbox_is_judged_by_the_time_that_it_needs() {
    let mailbox = |messages| judged(|seen| add_server(seen, 1, "nil", messages, 100_000));
    assert_eq!(mailbox([100, 50]), ["mailbox", ""]);
    assert_eq!(mailbox([50_000, -10]), ["mailbox", ""]);
    assert_eq!(mailbox([50_000, -1000]), ["", "mailbox"]);
    assert_eq!(mailbox([50, 0]), ["", ""]);
}

#[test]
fn a_few_standby_processes_may_wait_for_a_lock() {
    let lock = |lock: &str, counts: [u32; 2], leases: [u32; 2]| {
        let queue = |at: usize| {
            let (count, lease) = (counts[at], leases[at]);
            read(&format!(
                "%{{lock: {lock}, leases: [{lease}], count: {count}, watched: [], callers: [],
                   holders: [], remote_holders: []}}"
            ))
        };
        judged(|seen| (seen.before.queues, seen.after.queues) = (vec![queue(0)], vec![queue(1)]))
    };
    assert_eq!(lock(":global", [2, 2], [1, 1]), ["", "queue"]);
    assert_eq!(lock(":global", [2, 3], [1, 1]), ["queue", ""]);
    assert_eq!(lock(":mnesia", [2, 2], [1, 1]), ["queue", ""]);
    assert_eq!(lock(":mnesia", [50, 50], [1, 2]), ["", ""]);
}

#[test]
fn a_server_of_another_node_is_not_the_local_one_with_its_pid() {
    let calling = |callee: &str| {
        judged(|seen| {
            add_queue(seen, ":prices", "[]", 500);
            add_crashes(seen, ":request", &format!(":timeout, callee: {callee}"), 30);
        })
    };
    assert_eq!(calling("@1"), ["queue+errors", ""]);
    assert_eq!(calling("#Pid<'b@h',1,0,1>"), ["errors", "queue"]);
}

#[test]
fn a_passing_queue_is_not_the_cause_of_timeouts_at_another_server() {
    let calling = |callee: &str| {
        judged(|seen| {
            add_queue(seen, "App.Pool", "[@5, @6]", 500);
            seen.before.queues.clear();
            add_crashes(seen, ":request", &format!(":timeout, callee: {callee}"), 30);
        })
    };
    assert_eq!(calling("@1"), ["queue+errors", ""]);
    assert_eq!(calling("@7"), ["errors", "queue"]);
}

#[test]
fn a_crash_loop_of_timeouts_follows_from_the_slow_server() {
    let looping = |reason: &str| {
        judged(|seen| {
            add_server(seen, 1, "nil", [5, 1], 0);
            seen.restarts.crash_loops.push(read(&format!(
                "%{{supervisor: %{{id: @3}}, restarts: 9, seconds: 3, children: [],
                   {reason}}}"
            )));
        })
    };
    assert_eq!(
        looping("reason: [:timeout], callee: @1"),
        ["blocked+crash_loop", ""]
    );
    for unrelated in ["reason: [:badarg]", "reason: [:timeout], callee: @7"] {
        assert_eq!(looping(unrelated), ["crash_loop blocked", ""]);
    }
}

#[test]
fn a_fixed_number_of_workers_may_wait_for_jobs() {
    let workers = |server, count| {
        judged(|seen| {
            add_queue(seen, server, "[@5, @6]", 1);
            let queue = &mut seen.after.queues[0];
            (queue.holders, queue.count) = (queue.callers.clone(), count);
        })
    };
    assert_eq!(workers(":jobs", 20), ["", "queue"]);
    assert_eq!(workers(":jobs", 30), ["queue", ""]);
    assert_eq!(workers("App.Pool", 20), ["queue", ""]);
}

#[test]
fn a_pool_that_sheds_load_is_named_even_if_no_request_crashes() {
    let shedding = |change: fn(&mut Measurements)| {
        judged(|seen| {
            add_queue(seen, "App.Pool", "[@5, @6]", 500);
            seen.after.failures = Part::Value(read("[%{kind: :request, count: 50.0}]"));
            change(seen);
        })
    };
    assert_eq!(
        shedding(|it| it.before.queues[0].count = 2),
        ["queue+errors", ""]
    );
    assert_eq!(
        shedding(|it| it.before.queues.clear()),
        ["queue+errors", ""]
    );
    assert_eq!(shedding(|it| it.after.queues.clear()), ["queue+errors", ""]);
    let burst = |seen: &mut Measurements| {
        seen.before.queues.clear();
        seen.after.failures = Part::Value(Vec::new());
    };
    assert_eq!(shedding(burst), ["", "queue"]);
}

#[test]
fn a_lock_that_changes_hands_is_judged_by_its_waits() {
    let contended = |step| {
        judged(|seen| {
            add_queue(seen, "nil", "[]", step);
            for queue in [&mut seen.before.queues[0], &mut seen.after.queues[0]] {
                (queue.server, queue.lock) = (None, read(":global"));
            }
        })
    };
    assert_eq!(contended(1), ["queue", ""]);
    assert_eq!(contended(500), ["", ""]);
}

#[test]
fn crashes_are_a_consequence_only_by_a_recorded_link() {
    let beside_server = |reason| {
        judged(|seen| {
            add_server(seen, 1, "nil", [1000, 50], 9999);
            add_crashes(seen, ":request", reason, 30);
        })
    };
    assert_eq!(
        beside_server(":timeout, callee: @1"),
        ["mailbox+errors", ""]
    );
    assert_eq!(
        beside_server(":timeout, callee: @7"),
        ["mailbox errors", ""]
    );
    assert_eq!(beside_server(":timeout"), ["mailbox errors", ""]);
    let beside_loop = |kind| {
        judged(|seen| {
            add_crashes(seen, kind, ":badarg", 6);
            seen.restarts.crash_loops.push(read(
                "%{supervisor: %{id: @3}, restarts: 9, seconds: 3, children: [], reason: [],
                   kinds: [:consumer]}",
            ));
        })
    };
    assert_eq!(beside_loop(":consumer"), ["crash_loop+errors", ""]);
    assert_eq!(beside_loop(":checkout"), ["crash_loop errors", ""]);
}

#[test]
fn crashes_that_flood_a_server_are_not_its_consequence() {
    let beside_queue = |reason| {
        judged(|seen| {
            add_queue(seen, ":logger", "[]", 500);
            add_crashes(seen, ":request", reason, 30);
        })
    };
    assert_eq!(beside_queue(":badarg"), ["errors", "queue"]);
    assert_eq!(beside_queue(":timeout, callee: @7"), ["errors", "queue"]);
    assert_eq!(beside_queue(":timeout, callee: @1"), ["queue+errors", ""]);
}

#[test]
fn a_pool_that_sheds_load_is_the_cause_of_its_callers_crashes() {
    let pool = |waiting| {
        judged(|seen| {
            add_pool(seen, waiting);
            seen.before.queues.clear();
            add_crashes(seen, ":request", ":dropped", 6);
        })
    };
    assert_eq!(pool(2.0), ["queue+errors", ""]);
    assert_eq!(pool(0.1), ["errors", "queue"]);
}

#[test]
fn a_slow_server_that_goes_from_call_to_call_names_its_callee() {
    let mut seen = quiet();
    add_server(&mut seen, 1, "%{kind: :call, callee: @3}", [80, 0], 100_000);
    add_server(&mut seen, 2, CALLS_1, [0, 0], 0);
    add_server(&mut seen, 3, "nil", [0, 0], 100_000);
    seen.looks[1].0[0].reductions = 100_000;
    let finding = serde_json::json!(diagnose("a@h", &seen).findings[0]);
    let pids = [&finding["process"]["pid"], &finding["waits_for"]["pid"]];
    assert_eq!(pids, ["<0.1.0>", "<0.3.0>"]);
}

#[test]
fn a_stuck_process_of_otp_without_callers_follows_waiting_requests() {
    let verdict = judged(|seen| {
        add_server(seen, 1, "nil", [1, 0], 0);
        for reading in &mut seen.readings {
            reading.look = read(
                "[%{function: :lock, state: :node, weight: 200.0, group: %{name: :request,
                    count: 200, example: %{id: @6}, stack: [], own_frame: {:lock, 1}}}]",
            );
        }
    });
    assert_eq!(verdict, ["", "long_wait blocked"]);
}
