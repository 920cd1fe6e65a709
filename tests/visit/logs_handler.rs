//! `beamlink logs` shows no more of an event than the node's own handler would.

use serde_json::json;

use crate::visit::ground::{LIMIT, PEER, Target, with_each};
use crate::visit::listening::Listening;
use crate::visit::logs::{logs, object};

const PAID: &str =
    ":logger.error(\"card <4242>\", %{id: 7, key: \"secret\", conn: %{path: \"/\"}})";

const DROPS_NESTED: &str = ":ets.member(:beamlink_logs_v1, :drops_nested)";

const FOLLOWED: &str = "Fixture.Handler.followed()";

const ADD_WITH_MASK: &str =
    "Fixture.Handler.add(:default, {:logger_formatter, %{}}); Fixture.Handler.add_mask(:default)";

/// Runs `code` on the node. The next event must have this message and this metadata.
#[track_caller]
fn expect(ground: &mut Target, events: &mut Listening, code: &str, message: &str, metadata: &str) {
    ground.beam.value(code);
    let event = object(events);
    let shown = (event["message"].as_str(), event["metadata"].to_string());
    assert_eq!(shown, (Some(message), metadata.to_owned()), "{event}");
}

#[test]
fn the_filters_and_the_template_of_the_handler_apply() {
    with_each(|ground| {
        let events = &mut logs(ground, &["--json"]);
        expect(ground, events, PAID, "card <4242>", "{}");
        let add = "Fixture.Handler.add(:file, {:logger_formatter, %{template: [:id, :key, :msg]}})";
        ground.beam.value(add);
        expect(
            ground,
            events,
            PAID,
            "card <4242>",
            r#"{"id":7,"key":"secret"}"#,
        );
        ground.beam.value(
            "Fixture.Handler.add(:default, \
             {:logger_formatter, %{template: [{:id, [:id], []}, :msg]}}); \
             Fixture.Handler.add_mask(:default)",
        );
        ground.beam.wait_until(FOLLOWED, "[:default]", LIMIT);
        let private = format!(":logger.error(\"no\", %{{conn: %{{private: true}}}}); {PAID}");
        expect(ground, events, &private, "card <hidden>", r#"{"id":7}"#);
        // The hub shortens the first, and the process that logs the other two.
        for long in [
            "String.duplicate(\"4\", 1_000_000)",
            "List.duplicate(?4, 100_000)",
            "List.duplicate(?4, 300_000)",
        ] {
            let code = format!(":logger.error([\"card <\", {long}, \">\"], %{{key: 1}})");
            expect(ground, events, &code, "card <hidden>", "{}");
        }
        // The logger removes a filter that fails, and skips the later ones for that event.
        let broken = ":logger.error(\"<4242>\", %{broken: true})";
        ground.beam.value(broken);
        ground.beam.wait_until(FOLLOWED, "[:primary]", LIMIT);
        ground.beam.value(":logger.error(\"next\")");
        let messages = std::iter::repeat_with(|| object(events)["message"].clone());
        let mut before = messages.take_while(|message| message != "next");
        assert!(before.all(|message| message != "<4242>"));
    });
}

/// A filter that keeps every second event once kept none, because `logs` called it too.
#[test]
fn a_filter_of_the_handler_runs_once_for_each_event() {
    with_each(|ground| {
        ground.beam.value(
            "Fixture.Handler.add(:default, {:logger_formatter, %{}}); \
             :logger.set_handler_config(:default, :filters, []); \
             :persistent_term.put(:calls, Fixture.Handler.add_sample(:default)); \
             :persistent_term.put(:kept, :counters.new(1, [])); \
             :logger.set_handler_config(:default, :config, %{count: :persistent_term.get(:kept)})",
        );
        let counts = "for key <- [:calls, :kept], do: :counters.get(:persistent_term.get(key), 1)";
        // The filter never returns an event, so `filter_default` decides what the handler gets.
        for (default, expected) in [("stop", "[6, 0]"), ("log", "[12, 3]")] {
            let set = format!(":logger.set_handler_config(:default, :filter_default, :{default})");
            ground.beam.value(&set);
            let config = ground.beam.value(":logger.get_config()");
            let mut events = logs(ground, &["--json", "--count", "3"]);
            ground.beam.value(
                "for {size, n} <- Enum.with_index([1, 1, 1, 1, 1_000_000, 1_000_000]), \
                 do: :logger.error(\"#{n}\" <> String.duplicate(\" \", size))",
            );
            for number in ["1", "3", "5"] {
                let event = object(&mut events);
                assert!(event["message"].as_str().unwrap().starts_with(number));
            }
            assert_eq!(events.end(), (Some(0), String::new(), String::new()));
            ground.beam.wait_until(FOLLOWED, "[]", LIMIT);
            assert_eq!(ground.beam.value(counts), expected);
            assert_eq!(ground.beam.value(":logger.get_config()"), config);
        }
    });
}

#[test]
fn the_level_of_a_handler_with_filters_is_named() {
    with_each(|ground| {
        let raise = ":logger.set_handler_config(:default, :level, :error)";
        ground.beam.value(&format!("{ADD_WITH_MASK}; {raise}"));
        for (primary, flags, is_named) in [
            ("all", &["-l", "warning"][..], true),
            ("all", &[], true),
            ("warning", &[], true),
            ("warning", &["-l", "debug"], true),
            ("all", &["-l", "warning", "--unfiltered"], false),
            ("all", &["-l", "error"], false),
            ("error", &[], false),
        ] {
            let set = format!(":logger.set_primary_config(:level, :{primary})");
            ground.beam.value(&set);
            let events = logs(ground, &[&["-c", "1"], flags].concat());
            ground.beam.value(PAID);
            let (.., stderr) = events.end();
            let case = format!("{primary}, {flags:?}: {stderr}");
            assert_eq!(stderr.contains("level is error"), is_named, "{case}");
            ground.beam.wait_until(FOLLOWED, "[]", LIMIT);
        }
    });
}

/// `ExUnit.CaptureLog` removes the handler, and later adds it with the filters that it had.
#[test]
fn a_removed_handler_is_reported_and_the_filter_that_it_brings_back_does_nothing() {
    with_each(|ground| {
        ground.beam.value(ADD_WITH_MASK);
        let cost = |ground: &mut Target| -> u32 {
            let code = "report = Map.new(1..1000, &{&1, &1}); \
                {_, before} = Process.info(self(), :reductions); :logger.debug(report); \
                elem(Process.info(self(), :reductions), 1) - before";
            ground.beam.value(code).parse().unwrap()
        };
        let silence = "for id <- :logger.get_handler_ids() -- [:default], \
            do: :logger.set_handler_config(id, :level, :none)";
        ground.beam.value(silence);
        let alone = cost(ground);
        let mut events = logs(ground, &["--json"]);
        ground.beam.value(
            ":persistent_term.put(:saved, elem(:logger.get_handler_config(:default), 1)); \
             :logger.remove_handler(:default)",
        );
        ground.beam.wait_until(FOLLOWED, "[:primary]", LIMIT);
        expect(ground, &mut events, PAID, "card <4242>", "{}");
        events.signal("TERM");
        let (status, _, stderr) = events.end();
        assert_eq!(status, Some(0));
        assert!(stderr.contains("removed its handler default"), "{stderr}");

        let restore =
            ":logger.add_handler(:default, Fixture.Handler, :persistent_term.get(:saved))";
        ground.beam.value(restore);
        ground.beam.wait_until(FOLLOWED, "[:default]", LIMIT);
        let left = cost(ground);
        assert!(left < alone + 500, "{alone}, {left}");
        // It passes no event to a later command, and the next one in that handler removes it.
        let words = ["logs", PEER, "--json", "--unfiltered"];
        let unfiltered = &mut Listening::of(ground.start(&words));
        ground
            .beam
            .wait_until(FOLLOWED, "[:primary, :default]", LIMIT);
        for text in ["<1>", "<2>"] {
            expect(
                ground,
                unfiltered,
                &format!(":logger.error({text:?})"),
                text,
                "{}",
            );
        }
        let said = ground.command(&["logs", PEER, "--timeout", "3s"], "");
        assert_eq!(said.status, Some(0), "{said:?}");
        ground.beam.wait_until(FOLLOWED, "[:primary]", LIMIT);
    });
}

#[test]
fn the_text_of_a_custom_formatter_is_the_message() {
    with_each(|ground| {
        ground
            .beam
            .value("Fixture.Handler.add(:default, {Fixture.Handler, %{}})");
        let events = &mut logs(ground, &["--json"]);
        expect(ground, events, PAID, "/ card <4242>", "{}");
        ground
            .beam
            .value(":logger.error(\"the formatter needs a conn\")");
        assert_eq!(object(events), json!({"missed": 1}));
    });
}

#[test]
fn the_options_of_elixirs_standard_log_apply() {
    with_each(|ground| {
        for (options, message, metadata) in [
            ("[]", "card <4242>", "{}"),
            ("metadata: [:id]", "card <4242>", r#"{"id":7}"#),
            (
                "metadata: :all",
                "card <4242>",
                r#"{"id":7,"key":"secret"}"#,
            ),
            ("metadata: :all, format: \"$message\"", "card <4242>", "{}"),
            (
                "metadata: [:id], format: {Fixture.Handler, :format}",
                "error: card <4242> [id: 7]",
                "{}",
            ),
        ] {
            ground
                .beam
                .value(&format!("Fixture.Handler.console({options})"));
            let mut events = logs(ground, &["--json", "--count", "1"]);
            expect(ground, &mut events, PAID, message, metadata);
            assert_eq!(events.end().0, Some(0));
        }
    });
}

#[test]
fn commands_with_and_without_the_filters_share_a_node() {
    with_each(|ground| {
        ground.beam.value(ADD_WITH_MASK);
        let unfiltered = &mut logs(ground, &["--json", "--unfiltered"]);
        let events = &mut Listening::of(ground.start(&["logs", PEER, "--json"]));
        ground
            .beam
            .wait_until(FOLLOWED, "[:primary, :default]", LIMIT);
        let long = ":logger.error([\"<4242>\", String.duplicate(\" \", 1_000_000)], %{key: 1})";
        for code in [":logger.error(\"<4242>\", %{key: 1})", long] {
            ground.beam.value(code);
            for (events, start, metadata) in [
                (&mut *events, "<hidden>", json!({})),
                (&mut *unfiltered, "<4242>", json!({"key": 1})),
            ] {
                let event = object(events);
                assert!(
                    event["message"].as_str().unwrap().starts_with(start),
                    "{event}"
                );
                assert_eq!(event["metadata"], metadata);
            }
        }
    });
}

/// Reductions count work, so this does not depend on the speed of the machine.
#[test]
fn nested_metadata_is_measured_only_if_the_handler_can_need_it() {
    with_each(|ground| {
        let events = &mut logs(ground, &["--json"]);
        let cost = |ground: &mut Target| -> u32 {
            let code = "rows = Enum.map(1..500, &%{id: &1}); \
                {_, before} = Process.info(self(), :reductions); \
                :logger.info(\"rows\", %{rows: rows, conn: %{private: true}}); \
                elem(Process.info(self(), :reductions), 1) - before";
            ground.beam.value(code).parse().unwrap()
        };
        let dropped = cost(ground);
        assert_eq!(object(events)["message"], "rows");

        // An event that has lost its metadata must not get to a formatter that is new. It has kept
        // it if the hub happens to notice that formatter first.
        ground.beam.value(
            "Fixture.Handler.add(:default, {:logger_formatter, %{report_cb: &{\"~p\", [&1]}, \
             template: [{[:conn, :private], [~c\"private \"], []}, :msg]}}); \
             :logger.info(\"no\", %{conn: %{private: true}})",
        );
        let event = object(events);
        assert!(
            event["missed"] == 1 || event["message"] == "private no",
            "{event}"
        );
        ground.beam.wait_until(DROPS_NESTED, "false", LIMIT);
        let measured = cost(ground);
        assert!(dropped + 2000 < measured, "{dropped}, {measured}");
        assert_eq!(object(events)["message"], "private rows");
        expect(ground, events, PAID, "card <4242>", "{}");
    });
}

#[test]
fn an_event_does_not_get_past_a_filter_that_is_new() {
    with_each(|ground| {
        let mut events = logs(ground, &["--json"]);
        ground.beam.value(&format!("{ADD_WITH_MASK}; {PAID}"));
        ground.beam.wait_until(FOLLOWED, "[:default]", LIMIT);
        expect(ground, &mut events, PAID, "card <hidden>", "{}");
        events.signal("TERM");
        assert!(events.end().2.contains("events may be missing"));
    });
}
