//! Code that prints many lines does not wait for each of them.

use std::sync::mpsc;
use std::time::Duration;

use crate::visit::ground::{LIMIT, PEER, with_each};

/// Prints until the node sends its output ahead.
const WARM_UP: &str = "Enum.find(1..500, fn _ -> \
    IO.write(\"\"); Process.sleep(20); node(Process.group_leader()) == node() end)";
const FILTERS: &str = "Keyword.keys(:logger.get_primary_config().filters)";

#[test]
fn lines_are_sent_ahead_and_a_slow_reader_gets_them_all() {
    with_each(|ground| {
        let code = format!(
            "{WARM_UP}; for i <- 1..1000, do: :io.format(\"~w~n\", [i]); \
             :persistent_term.put(:printed, true)"
        );
        let connecting = beamlink::connect(PEER).epmd_port(ground.epmd.port());
        let (print, printed) = mpsc::sync_channel(0);
        let running = ground.tokio.spawn(async move {
            let app = connecting.await.unwrap().timeout(LIMIT);
            let eval = app.eval_elixir(&code).ends_with_call().output(move |text| {
                assert!(text.is_empty() || print.send(text.to_owned()).is_ok());
            });
            eval.run().await.unwrap();
        });
        ground
            .beam
            .wait_until(":persistent_term.get(:printed, false)", "true", LIMIT);
        // Longer than a call that has timed out waits for its reader.
        std::thread::sleep(Duration::from_secs(6));
        assert!(
            printed
                .iter()
                .eq((1..=1000).map(|line| format!("{line}\n")))
        );
        ground.run(running).unwrap();
    });
}

#[test]
fn log_events_and_surviving_processes_are_as_without_it() {
    with_each(|ground| {
        let filters = ground.beam.value(FILTERS);
        let code = format!(
            "true = is_integer({WARM_UP}); Task.await(Task.async(:logger, :error, [\"logged\"])); \
             Process.register(spawn(Process, :sleep, [:infinity]), :survivor)\n"
        );
        ground.leaving_no_process(|ground| {
            for command in ["rpc", "remote"] {
                let said = ground.command(&[command, PEER], &code);
                assert_eq!(
                    (said.stdout.trim(), &*said.stderr),
                    ("true", "[error] logged\n")
                );
                let leader = "Process.info(Process.whereis(:survivor), :group_leader)";
                assert_eq!(
                    ground
                        .beam
                        .value(&format!("Process.alive?(elem({leader}, 1))")),
                    "true"
                );
                ground
                    .beam
                    .value("Process.exit(Process.whereis(:survivor), :kill)");
            }
        });
        assert_eq!(ground.beam.value(FILTERS), filters);

        let killing = format!("{WARM_UP}; Process.exit(Process.group_leader(), :kill)");
        ground.expect(&["rpc", PEER, &killing], "true\n");
        assert_eq!(ground.beam.value(FILTERS), filters);

        let silent = format!(
            "{WARM_UP}; Enum.find(1..500, fn _ -> Process.sleep(100); {FILTERS} == {filters} end); \
             {{node(Process.group_leader()) == node(), {FILTERS}}}"
        );
        ground.expect(&["rpc", PEER, &silent], &format!("{{false, {filters}}}\n"));
    });
}
