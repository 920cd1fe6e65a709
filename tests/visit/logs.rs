//! `beamlink logs`: what it shows, that no process waits for it, and that its handler always goes.

use serde_json::Value;

use crate::visit::ground::{LIMIT, PEER, Target, with_each, with_one};
use crate::visit::listening::Listening;

const HANDLERS: &str = "length(:logger.get_handler_ids() -- [:fixture])";

fn logs(ground: &mut Target, options: &[&str]) -> Listening {
    Listening::start(ground, &[&["logs", PEER], options].concat(), HANDLERS)
}

fn object(listening: &mut Listening) -> Value {
    serde_json::from_str(&listening.line()).unwrap()
}

#[test]
fn events_are_shown_from_their_level_up() {
    with_each("events_are_shown_from_their_level_up", |ground| {
        let text = logs(ground, &["--level", "WARN", "--count", "3"]);
        ground.beam.value(
            "require Logger; Logger.info(\"too low\"); Logger.warning(\"grüße\\e[2J\\nmore\"); \
             :logger.error(\"~p of Erlang\", [{1}]); :logger.critical(%{disk: :full})",
        );
        let (status, stdout, stderr) = text.end();
        assert_eq!((status, &*stderr), (Some(0), ""));
        let is_time = |letter: char| letter.is_ascii_digit() || ":.".contains(letter);
        let lines: Vec<_> = stdout
            .lines()
            .map(|line| line.trim_start_matches(is_time))
            .collect();
        let expected = [
            " [warning] grüße\\u{1b}[2J",
            "    more",
            " [error] {1} of Erlang",
            " [critical]     disk: full",
        ];
        assert_eq!(lines, expected);
        ground.beam.wait_until(HANDLERS, "0", LIMIT);

        let mut objects = logs(ground, &["--json"]);
        ground
            .beam
            .value(":logger.info(String.duplicate(\"x\", 1_000_000))");
        let long = object(&mut objects)["message"].as_str().unwrap().len();
        assert!((8000..17_000).contains(&long), "{long}");
        let pid = ground.beam.value("{:ok, pid} = Agent.start(fn -> 1 end); Agent.cast(pid, fn _ -> raise \"on purpose\" end); pid");
        let crash = object(&mut objects);
        assert_eq!(crash["level"], "error");
        assert_eq!(crash["pid"], pid.trim_start_matches("#PID"));
        assert!(
            crash["message"].to_string().contains("on purpose"),
            "{crash}"
        );
        objects.signal("TERM");
        assert_eq!(objects.end().0, Some(0));
    });
}

#[test]
fn the_handler_goes_however_the_command_ends() {
    with_one("the_handler_goes_however_the_command_ends", |ground| {
        ground
            .beam
            .value(":logger.set_primary_config(:level, :info)");
        let config = ground.beam.value(":logger.get_config()");
        ground.leaving_no_process(|ground| {
            for signal in ["INT", "TERM", "KILL", "TSTP"] {
                let mut listening = logs(ground, &["--level", "debug"]);
                ground.beam.value(":logger.info(\"one\")");
                assert!(listening.line().ends_with(" [info] one\n"));
                listening.signal(signal);
                ground.beam.wait_until(HANDLERS, "0", LIMIT);
                listening.signal("KILL");
                let (.., stderr) = listening.end();
                assert!(stderr.contains("is info, so it discards debug"), "{stderr}");
            }
        });
        assert_eq!(ground.beam.value(":logger.get_config()"), config);
        assert_eq!(ground.beam.log(), "[]");
    });
}

#[test]
fn events_that_a_stopped_command_cannot_take_are_counted() {
    with_one(
        "events_that_a_stopped_command_cannot_take_are_counted",
        |ground| {
            const EVENTS: u64 = 20_000;
            let mut listening = logs(ground, &["--json"]);
            listening.signal("STOP");
            listening.wait_stopped();
            ground.beam.value(&format!("text = String.duplicate(\"x\", 1000); Enum.each(1..{EVENTS}, &:logger.info(\"#{{&1}} #{{text}}\"))"));
            listening.signal("CONT");
            let (mut shown, mut missed) = (0, 0);
            while shown + missed < EVENTS {
                let object = object(&mut listening);
                missed += object["missed"].as_u64().unwrap_or(0);
                if let Some(message) = object["message"].as_str() {
                    shown += 1;
                    assert!(message.starts_with(&format!("{} x", shown + missed)));
                }
            }
            assert_eq!(shown + missed, EVENTS);
            assert!((500..1100).contains(&shown), "{shown} are not 1 MiB");
            ground.beam.value(":logger.info(\"again\")");
            assert_eq!(object(&mut listening)["message"], "again");
            listening.signal("TERM");
            assert_eq!(listening.end().0, Some(0));
            assert_eq!(ground.beam.log(), "[]");
        },
    );
}
