//! Which of several handlers `beamlink logs` follows, and what it says if it can follow none.

use crate::visit::ground::{LIMIT, PEER, Target, with_each};
use crate::visit::logs::{logs, object};

const PAID: &str = r#":logger.info("card <4242>", %{a: 1, b: 2})"#;

/// With these settings a handler prints only the metadata `a` or `b`, so the output identifies it.
const PRINTS_A: &str = "formatter: {:logger_formatter, %{template: [:a, :msg]}}";
const PRINTS_B: &str = "formatter: {:logger_formatter, %{template: [:b, :msg]}}";
const MASKS: &str = "filters: [mask: {&Fixture.Handler.mask/2, []}]";
const PROGRESS: &str = "filters: [quiet: {&:logger_filters.progress/2, :stop}]";
const ONLY_DEBUG: &str = "filters: [only: {&:logger_filters.level/2, {:stop, :neq, :debug}}]";

/// The id, the level and the further settings of a handler.
type Handler<'a> = (&'a str, &'a str, &'a [&'a str]);

/// Replaces all handlers of the node.
fn set_handlers(ground: &mut Target, handlers: &[Handler<'_>]) {
    let followed = "Fixture.Handler.followed()";
    ground.beam.wait_until(followed, "[]", LIMIT);
    let remove = "Enum.each(:logger.get_handler_ids(), &:logger.remove_handler/1)";
    ground.beam.value(remove);
    for (id, level, settings) in handlers {
        let config = format!("%{{level: :{level}, {}}}", settings.join(", "));
        let add = format!(":logger.add_handler(:{id}, Fixture.Handler, {config})");
        assert_eq!(ground.beam.value(&add), ":ok");
    }
}

#[test]
fn the_handler_is_chosen_by_its_kind_its_level_and_its_name() {
    let (a, b, masked) = (r#"<4242> {"a":1}"#, r#"<4242> {"b":2}"#, "<hidden> {}");
    let cases: &[([Handler<'_>; 2], &str)] = &[
        (
            [
                ("default", "info", &[PRINTS_B]),
                ("audit", "all", &[PRINTS_A]),
            ],
            b,
        ),
        (
            [
                ("default", "none", &[PRINTS_A]),
                ("file", "info", &[PRINTS_B]),
            ],
            b,
        ),
        (
            [
                ("default", "none", &[PROGRESS]),
                ("shipper", "info", &[MASKS]),
            ],
            masked,
        ),
        (
            [
                ("default", "warning", &[PRINTS_A, PROGRESS]),
                ("file", "all", &[PRINTS_B]),
            ],
            a,
        ),
        (
            [
                ("errors", "error", &[PRINTS_A, MASKS]),
                ("main", "info", &[PRINTS_B]),
            ],
            b,
        ),
        (
            [
                ("first", "info", &[PRINTS_A]),
                ("second", "info", &[PRINTS_B]),
            ],
            a,
        ),
        (
            [
                ("second", "info", &[PRINTS_B]),
                ("first", "info", &[PRINTS_A]),
            ],
            a,
        ),
        (
            [("audit", "all", &[MASKS]), ("file", "info", &[PRINTS_B])],
            b,
        ),
        (
            [
                ("ssl_handler", "all", &[PRINTS_A]),
                ("shipper", "info", &[MASKS]),
            ],
            masked,
        ),
        (
            [
                ("sasl", "all", &[PRINTS_A, MASKS]),
                ("shipper", "info", &[MASKS]),
            ],
            masked,
        ),
        (
            [
                ("progress", "all", &[PROGRESS]),
                ("shipper", "info", &[MASKS]),
            ],
            masked,
        ),
        (
            [
                ("app", "info", &[PRINTS_A]),
                ("debug", "all", &[PRINTS_B, ONLY_DEBUG]),
            ],
            a,
        ),
        (
            [("default", "none", &[PRINTS_A]), ("sasl", "all", &[MASKS])],
            a,
        ),
        // This node has no log, so it masks nothing.
        (
            [
                ("ssl_handler", "all", &[PRINTS_A]),
                ("sasl", "all", &[MASKS]),
            ],
            "<4242> {}",
        ),
    ];
    with_each(|ground| {
        ground
            .beam
            .value(":logger.set_primary_config(:level, :info)");
        for (handlers, expected) in cases {
            set_handlers(ground, handlers);
            let mut events = logs(ground, &["--json", "--count", "1"]);
            // Log a second event, so that the command exits even if it misses the first.
            ground
                .beam
                .value(&format!("{PAID}; :logger.alert(\"end\")"));
            let event = object(&mut events);
            let shown = format!(
                "{} {}",
                event["message"].as_str().unwrap(),
                event["metadata"]
            );
            assert_eq!(shown, format!("card {expected}"), "{handlers:?}");
            // Expect a note only beside the handler `progress`. In that case `logs` follows a
            // handler with filters while another one writes, too.
            let note = match handlers[0].0 == "progress" {
                true => format!(
                    "beamlink: note: this command shows only what the filters of the log handler \
                     :shipper of {PEER} let through; --unfiltered shows the rest, and may show \
                     secrets"
                ),
                false => String::new(),
            };
            assert_eq!(events.end().2.trim_end(), note, "{handlers:?}");
        }
    });
}

#[test]
fn handlers_that_cannot_be_followed_cause_one_warning() {
    const WARNING: &str = "cannot apply their masking";
    with_each(|ground| {
        let large = ":logger.info(String.duplicate(\"x\", 1_000_000))";
        for (flags, warnings) in [(&[][..], 1), (&["--unfiltered"], 0)] {
            for code in [PAID, large] {
                set_handlers(
                    ground,
                    &[("backends", "all", &[]), ("quiet", "all", &[PROGRESS])],
                );
                let events = logs(ground, &[&["--count", "2"], flags].concat());
                ground.beam.value(&format!("{code}; {code}"));
                let (status, stdout, stderr) = events.end();
                assert_eq!((status, stdout.lines().count()), (Some(0), 2));
                assert_eq!(stderr.matches(WARNING).count(), warnings, "{stderr}");
            }
        }

        set_handlers(ground, &[("default", "none", &[MASKS])]);
        let events = logs(ground, &["--count", "1"]);
        ground.beam.value(PAID);
        let (.., stderr) = events.end();
        assert_eq!(stderr.matches(WARNING).count(), 1, "{stderr}");

        // Elixir replaces the handler `default` with its backends while the node boots.
        set_handlers(ground, &[("default", "all", &[]), ("backends", "all", &[])]);
        let events = logs(ground, &["--count", "1"]);
        ground
            .beam
            .value(&format!(":logger.remove_handler(:default); {PAID}"));
        let (.., stderr) = events.end();
        assert_eq!(stderr.matches(WARNING).count(), 1, "{stderr}");
    });
}
