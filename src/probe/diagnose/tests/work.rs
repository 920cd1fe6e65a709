use super::*;

#[test]
fn a_crash_counts_once_however_many_report_it() {
    let crashes = |count| judged(|seen| add_crashes(seen, ":request", ":badarg", count));
    assert_eq!(crashes(2), ["", "errors"]);
    assert_eq!(crashes(3), ["errors", ""]);
}

#[test]
fn schedulers_are_a_finding_if_work_waits_most_of_the_time() {
    let delayed = |count| {
        judged(|seen| {
            for reading in &mut seen.readings[..count] {
                reading.delayed = read("[:dirty_io]");
            }
        })
    };
    assert_eq!(delayed(4), ["", ""]);
    assert_eq!(delayed(8), ["schedulers", ""]);
}

/// Fills the only scheduler. The living processes of `kind` make a million reductions a second.
fn fill_scheduler(seen: &mut Measurements, kind: &str) {
    seen.before.schedulers_after = read("{[{1, 0, 0}], [], []}");
    seen.after.schedulers = read("{[{1, 100, 100}], [], []}");
    seen.after.kinds.push(read(&format!(
        "%{{group: %{{name: {kind}, count: 50, example: %{{id: @5}}, stack: []}},
           memory: 0, binaries: 0, reductions: 3000000, messages: 0}}"
    )));
}

#[test]
fn a_kind_is_busy_only_by_its_share_of_all_work() {
    let blamed = |exited_share| {
        let mut seen = quiet();
        fill_scheduler(&mut seen, ":handler");
        seen.after.exited_share = exited_share;
        match diagnose("a@h", &seen).observations.remove(0).problem {
            Problem::Busy { processes, .. } => processes.map(|it| it.group.name),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(blamed(Some(0.1)).as_deref(), Some("handler"));
    assert_eq!(blamed(Some(0.9)), None);
}

#[test]
fn the_total_of_the_node_shows_tasks_that_the_looks_have_missed() {
    let mut seen = quiet();
    fill_scheduler(&mut seen, ":handler");
    (seen.after.exited_share, seen.total_rate) = (Some(0.4), Some(10_000_000.0));
    assert_eq!(diagnose("a@h", &seen).load.account.exited_share, Some(0.9));
}

#[test]
fn short_tasks_are_ranked_by_their_reductions() {
    let mut seen = quiet();
    fill_scheduler(&mut seen, ":handler");
    seen.total_rate = Some(100_000_000.0);
    let sighting = |function, weight, reductions| {
        read(&format!(
            "%{{function: :{function}, state: :running, weight: {weight}.0,
                new_reductions: {reductions},
                group: %{{name: :{function}, count: 1, example: %{{id: @1}}, stack: []}}}}"
        ))
    };
    seen.readings[0].look = Some(vec![
        sighting("log", 9, 2000),
        sighting("price", 1, 150_000),
    ]);
    let Problem::Busy { work, .. } = diagnose("a@h", &seen).observations.remove(0).problem else {
        panic!("not busy");
    };
    assert_eq!(
        work.iter().map(|it| &it.function).collect::<Vec<_>>(),
        ["price"]
    );
}

#[test]
fn a_server_that_waits_for_a_full_scheduler_is_a_victim() {
    let server = |is_ready, reductions| {
        judged(|seen| {
            fill_scheduler(seen, ":batch");
            add_server(seen, 1, "nil", [1000, 50], reductions);
            seen.looks[1].0[0].own_frame = read("{:handle_call, 1}");
            for reading in &mut seen.readings {
                reading.processes[0].as_mut().unwrap().is_ready = is_ready;
            }
        })
    };
    assert_eq!(server(true, 9999), ["busy+mailbox", ""]);
    assert_eq!(server(false, 9999), ["mailbox", "busy"]);
    assert_eq!(server(true, 300_000), ["mailbox", "busy"]);
}

#[test]
fn a_wait_is_long_if_one_process_stays_in_the_application() {
    let waiting = |pid: fn(usize) -> usize, own_frame: &str| {
        judged(|seen| {
            for (at, reading) in seen.readings.iter_mut().enumerate() {
                reading.look = read(&format!(
                    "[%{{function: :f, state: :socket, weight: 5.0, group: %{{name: :job, count: 1,
                        example: %{{id: @{}}}, stack: [], own_frame: {own_frame}}}}}]",
                    pid(at)
                ));
            }
        })
    };
    assert_eq!(waiting(|_| 1, "{:f, 1}"), ["", "long_wait"]);
    assert_eq!(waiting(|at| at, "{:f, 1}"), ["", ""]);
    assert_eq!(waiting(|_| 1, "nil"), ["", ""]);
}

fn congest(seen: &mut Measurements) {
    fill_scheduler(seen, ":batch");
    for reading in &mut seen.readings {
        reading.vitals.run_queues[0] = 300;
    }
}

#[test]
fn beside_long_run_queues_a_server_is_a_victim_unless_it_waits_for_something_else() {
    let server = |top: &str, own_frame: &str| {
        judged(|seen| {
            congest(seen);
            add_server(seen, 1, "nil", [1000, 50], 9999);
            let activity = &mut seen.looks[1].0[0];
            (activity.stack[0], activity.own_frame) = (read(top), read(own_frame));
        })
    };
    assert_eq!(server("{:write, 1}", "nil"), ["busy+mailbox", ""]);
    assert_eq!(server("{:loop, 1}", "{:loop, 1}"), ["busy mailbox", ""]);
    let stuck = judged(|seen| {
        congest(seen);
        add_server(seen, 1, "nil", [1000, 50], 0);
    });
    assert_eq!(stuck, ["busy mailbox+blocked", ""]);
    let busy_itself = judged(|seen| {
        congest(seen);
        add_server(seen, 1, "nil", [1000, 50], 300_000);
        seen.after.processes[0].reductions = 2_400_000;
    });
    assert_eq!(busy_itself, ["mailbox", "busy"]);
    assert_eq!(
        server("{{:timer, :sleep, 1}, 1}", "nil"),
        ["busy mailbox", ""]
    );
}

#[test]
fn beside_long_run_queues_a_pool_is_a_victim_unless_its_holders_wait() {
    let pool = |waiting, later_leases| {
        judged(|seen| {
            congest(seen);
            add_pool(seen, waiting);
            seen.after.queues[0].leases = read(later_leases);
        })
    };
    assert_eq!(pool(0.1, "[@3, @4]"), ["busy+queue", ""]);
    assert_eq!(pool(0.1, "[@6, @7]"), ["busy queue", ""]);
    assert_eq!(pool(2.0, "[@3, @4]"), ["busy queue", ""]);
}

#[test]
fn crashes_with_several_reasons_say_so() {
    let is_mixed = |other: &str| {
        let mut seen = quiet();
        let one =
            |reason| format!("%{{kind: :request, report: :task, reason: {reason}, count: 9.0}}");
        seen.after.failures = Part::Value(vec![read(&one(":badarg")), read(&one(other))]);
        serde_json::json!(diagnose("a@h", &seen).findings[0])["errors"]["is_mixed"].take()
    };
    assert_eq!([is_mixed(":badarg"), is_mixed(":undef")], [false, true]);
}

#[test]
fn garbage_collection_comes_before_the_size_that_makes_it_slow() {
    let observed = |percent: u32| {
        let [_, observations] = judged(|seen| {
            seen.before.schedulers_after = read("{[{1, 0, 0}], [{2, 0, 0}], []}");
            seen.after.schedulers =
                read(&format!("{{[{{1, 5, 100}}], [{{2, {percent}, 100}}], []}}"));
            seen.after.processes.push(read(
                "%{pid: @1, name: :store, current_function: :f, status: :waiting, binaries: 0,
                   memory: 80000000, reductions: 900000, message_queue_len: 0, waited_for: nil}",
            ));
            seen.after.kinds.push(read(
                "%{group: %{name: :store, count: 1, example: %{id: @1}, stack: []},
                   memory: 80000000, binaries: 0, reductions: 900000, messages: 0}",
            ));
        });
        observations
    };
    assert_eq!(observed(1), "memory");
    assert_eq!(observed(6), "busy_process+memory");
}
