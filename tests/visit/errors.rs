//! `beamlink inspect` names what fails from the few fields that a process hands over.

use serde_json::Value;

use crate::visit::ground::{PEER, with_each};
use crate::visit::incidents::report;

/// Each has another report, or another form of its reason or stack.
#[test]
fn errors_are_named_after_their_process_has_exited() {
    let cases = [
        (
            "spawn(Fixture.Incident, :echo, [:raise])",
            [
                "Fixture.Incident.echo/1",
                "ArgumentError",
                "Fixture.Incident.echo/1",
            ],
        ),
        (
            ":proc_lib.spawn(:lists, :nth, [0, []])",
            ["lists:nth/2", "function_clause", "lists:nth/2"],
        ),
        (
            ":proc_lib.spawn(:erlang, :exit, [{{:refused, 1, 2}, {:db, :call, []}}])",
            ["erlang:exit/1", "refused", "proc_lib:init_p_do_apply/3"],
        ),
        (
            "spawn(:logger, :critical, [\"x\", %{crash_reason: {%KeyError{}, [{:a, :b, 1, []}]}}])",
            ["logger:critical/2", "KeyError", "a:b/1"],
        ),
        (
            "spawn(:logger, :error, [\"x\", %{mfa: {:shop, :pay, 2}}])",
            ["logger:error/2", "", "shop:pay/2"],
        ),
    ];
    with_each(|ground| {
        ground.beam.value(":logger.remove_handler(:fixture)");
        for (start, _) in cases {
            let repeat = format!("spawn(fn -> for _ <- Stream.interval(100), do: {start} end)");
            ground.beam.value(&repeat);
        }
        let (_, value) = report(ground, &[PEER]);
        let errors = value["loads"][0]["account"]["errors"].as_array().unwrap();
        let text = |row: &Value, key| row[key].as_str().unwrap_or_default().to_owned();
        let names = |row| ["name", "reason", "function"].map(|key| text(row, key));
        let found: Vec<_> = errors.iter().map(names).collect();
        for (start, expected) in cases {
            assert!(
                found.iter().any(|row| *row == expected),
                "{start}: {found:?}"
            );
        }
    });
}
