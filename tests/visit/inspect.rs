//! What `Inspect` hides stays hidden, unless the user asks for raw terms.

use crate::visit::ground::{LIMIT, PEER, with_each};
use crate::visit::listening::Listening;

const ACCOUNT: &str = "%Fixture.Account{}";
const SHOWN: &str = "#Fixture.Account<name: \"ann\", ...>";

#[track_caller]
fn is_hidden(text: &str) {
    let begin: String = text.chars().take(2000).collect();
    assert!(text.contains(SHOWN) && !text.contains("hunter2"), "{begin}");
}

#[test]
fn answers_errors_and_log_events() {
    with_each(|ground| {
        ground.beam.value(&format!(
            ":pg.start(:chat); :pg.join(:chat, {ACCOUNT}, Process.whereis(:init))"
        ));
        let written = "%Fixture.Account{name: \"ann\", password: \"hunter2\"}";
        for words in [
            &["rpc", PEER, "Fixture.Account.many(3000)"][..],
            &[
                "rpc",
                PEER,
                "-o",
                "table",
                "[%{id: 1, account: %Fixture.Account{}}]",
            ],
            &["rpc", PEER, "-o", "table", "Fixture.Account.many(2)"],
            &["rpc", PEER, "{:ok, _} = Fixture.Account.many(1)"],
            &[
                "rpc",
                PEER,
                "spawn_link(fn -> exit(%Fixture.Account{}) end); Process.sleep(60_000)",
            ],
            &["rpc", PEER, ":logger.error(%{login: %Fixture.Account{}})"],
            &[
                "rpc",
                PEER,
                ":logger.error(\"~s ~p\", [:login, %Fixture.Account{}])",
            ],
            &["apply", PEER, "Fixture.Account", "many", "[1]"],
            &[
                "call",
                PEER,
                "echo",
                &format!("MapSet.new([%Other{{a: {written}}}])"),
            ],
            &["groups", PEER],
        ] {
            let said = ground.command(words, "");
            is_hidden(&(said.stdout + &said.stderr));
        }
        for raw in ["-oelixir", "-oerlang", "-ojson", "--json"] {
            let said = ground.command(&["apply", PEER, "Fixture.Account", "many", "[1]", raw], "");
            assert!(said.stdout.contains("hunter2"), "{said:?}");
        }
    });
}

#[test]
fn logs_and_pubsub() {
    with_each(|ground| {
        let filters =
            "Enum.count(:logger.get_primary_config().filters, &(elem(&1, 0) == :beamlink_logs))";
        let mut logs = Listening::start(ground, &["logs", PEER, "--json"], filters);
        for event in [
            ":logger.info(%{login: %Fixture.Account{}})",
            ":logger.info(%{login: Fixture.Account.many(50_000)})",
            "{:ok, pid} = Agent.start(fn -> 1 end); Agent.stop(pid, %Fixture.Account{})",
        ] {
            ground.beam.value(event);
            is_hidden(&logs.line().replace("\\\"", "\""));
        }
        let report = "%{token: \"hunter2\", at: ~D[2020-01-01]}";
        let meta = "%{report_cb: fn _, _ -> \"by its callback\" end}";
        ground
            .beam
            .value(&format!(":logger.info({report}, {meta})"));
        // Elixir 1.14 has also passed on the crash report of the agent.
        let lines = [logs.line()]
            .into_iter()
            .chain(std::iter::once_with(|| logs.line()));
        let mut lines = lines.inspect(|line| assert!(!line.contains("hunter2"), "{line}"));
        assert!(lines.any(|line| line.contains("by its callback")));
        logs.signal("TERM");
        assert!(!logs.end().1.contains("hunter2"));
        ground.beam.wait_until(filters, "0", LIMIT);

        ground.beam.value("Fixture.PubSub.start(MyApp.PubSub, 1)");
        let words = ["pubsub", PEER, "MyApp.PubSub", "t", "--count", "1"];
        let pubsub = Listening::start(ground, &words, "Registry.count(MyApp.PubSub)");
        ground.beam.value(&format!(
            "Fixture.PubSub.broadcast(MyApp.PubSub, \"t\", {{:new, {ACCOUNT}}})"
        ));
        assert_eq!(pubsub.end().1, format!("{{:new, {SHOWN}}}\n"));
    });
}
