use super::*;

#[test]
fn size_is_a_finding_only_near_a_limit() {
    let large = |descriptors: u32, limit: u64| {
        judged(|seen| {
            seen.after.kinds.push(read(
                "%{group: %{name: :leak, count: 900, example: %{id: @1}, stack: []},
                   memory: 80000000, binaries: 0, reductions: 0, messages: 0}",
            ));
            seen.after.system = Part::Value(read(&format!(
                "%{{descriptors: {{{descriptors}, 1024}}, container_memory: {{100, {limit}}}}}"
            )));
        })
    };
    assert_eq!(large(20, 1000), ["", "memory"]);
    assert_eq!(large(20, 105), ["memory_limit+memory", ""]);
    assert_eq!(large(1000, 1 << 62), ["descriptors", "memory"]);
}

#[test]
fn a_machine_without_a_container_can_be_full() {
    let machine = |used: u32| {
        let system = format!("%{{descriptors: {{1, 1024}}, machine_memory: {{{used}, 100}}}}");
        judged(|seen| seen.after.system = Part::Value(read(&system)))
    };
    assert_eq!([machine(80), machine(95)], [["", ""], ["memory_limit", ""]]);
}

#[test]
fn memory_outside_of_processes_and_tables_is_observed() {
    let grow = |seen: &mut Measurements| seen.after.vitals.memory.as_mut().unwrap().total *= 3;
    assert_eq!(judged(grow), ["", "other_memory"]);
}

/// The buffers of sockets count as binaries, and timers as processes.
#[test]
fn binaries_and_memory_of_processes_need_a_holder() {
    // Megabytes of the node's processes and binaries, of all heaps and of their binaries.
    let quiet = [90, 0, 90, 0];
    let cases = [
        ([90, 400, 90, 0], [90, 400, 90, 0], "other_memory"),
        ([400, 0, 90, 0], [400, 0, 90, 0], "other_memory"),
        ([150, 60, 90, 0], [150, 60, 90, 0], "other_memory"),
        ([90, 400, 90, 390], [90, 400, 90, 390], ""),
        ([400, 0, 390, 0], [400, 0, 390, 0], ""),
        (quiet, [400, 400, 90, 0], ""),
    ];
    for (before, after, expected) in cases {
        let verdict = judged(|seen| {
            for (sample, figures) in [(&mut seen.before, before), (&mut seen.after, after)] {
                let [processes, binary, heaps, held] = figures.map(|mb: u64| mb * 1_000_000);
                let memory = sample.vitals.memory.as_mut().unwrap();
                (memory.processes, memory.binary) = (processes, binary);
                memory.total = processes + binary + 10_000_000;
                (sample.heaps, sample.binaries_of_heaps) = (heaps, held);
            }
        });
        assert_eq!(verdict, ["", expected], "{before:?}, {after:?}");
    }
}

#[test]
fn growth_predicts_nothing_far_below_a_limit() {
    let growing = |count: u64| {
        judged(|seen| {
            seen.after.vitals.counts[1].0 = count;
            for (at, reading) in (0..).zip(&mut seen.readings) {
                reading.vitals.counts[1].0 = count - 80 + 10 * at;
            }
        })
    };
    assert_eq!(growing(100), ["", ""]);
    assert_eq!(growing(1000), ["", "limit"]);
    assert_eq!(growing(3000), ["limit", ""]);
}

#[test]
fn a_table_is_named_only_for_its_share_of_the_binaries() {
    let tables = |binaries: [&str; 2]| {
        judged(|seen| {
            for (id, binaries) in (1..).zip(binaries) {
                seen.tables.push(Term::Int(id));
                seen.after.tables.push(read(&format!(
                    "%{{id: {id}, name: :t{id}, owner: %{{id: @1}}, owner_call: :f, objects: 10,
                       memory: 4000, binaries: {binaries}}}"
                )));
            }
            for (at, reading) in (0..).zip(&mut seen.readings) {
                reading.tables = vec![Some((2 + at, 4000)); 2];
                reading.vitals.memory.as_mut().unwrap().binary = (50 + at) * 1_000_000;
            }
        })
    };
    assert_eq!(tables(["10000000", "0"]), ["", "table"]);
    assert_eq!(tables(["10000000", "nil"]), ["", "table"]);
    assert_eq!(tables(["0", "nil"]), ["", "table"]);
    assert_eq!(tables(["0", "0"]), ["", ""]);
}

#[test]
fn several_holders_of_binaries_count_together() {
    let holders = |count, in_table| {
        judged(|seen| {
            let memory = seen.after.vitals.memory.as_mut().unwrap();
            (memory.total, memory.code, memory.binary) = (400_000_000, 200_000_000, 100_000_000);
            seen.after.tables.push(read(&format!(
                "%{{id: 1, name: :t, owner: %{{id: @1}}, owner_call: :f, objects: 10, memory: 0,
                   binaries: {in_table}}}"
            )));
            for id in 0..count {
                add_server(seen, id, "nil", [0, 0], 9999);
                seen.after.processes[usize::from(id)].binaries = 30_000_000;
            }
            let gauges = seen.readings.iter_mut().flat_map(|it| &mut it.processes);
            gauges.flatten().for_each(|it| it.binaries = 30_000_000);
        })
    };
    assert_eq!(holders(1, 0), ["", ""]);
    assert_eq!(holders(3, 70_000_000), ["", ""]);
    assert_eq!(holders(3, 0), ["", "binaries=="]);
}
