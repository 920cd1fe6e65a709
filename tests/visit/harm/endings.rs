//! Every command that visits a node leaves it as it was, however the command ends.

use std::io::Write;
use std::process::Stdio;
use std::time::{Duration, Instant};

use interop::{ChildGuard, Otp, SpawnGuarded as _};

use crate::harness::on_ground;
use crate::visit::ground::{LIMIT, PEER, Target, beamlink, signal};

/// The words of a command, its stdin, and its status. `{}` is 2 if the command is to end by
/// itself, and else so large that it does not.
const COMMANDS: &[(&str, &str, i32)] = &[
    ("logs NODE --count {}0", "", 0),
    (
        "remote NODE",
        "IO.puts(1)\n:logger.info(\"x\")\nProcess.sleep({}00)\n",
        0,
    ),
    ("pubsub NODE MyApp.PubSub t --count {}0", "", 0),
    (
        "rpc NODE",
        "IO.puts(1); Task.await(Task.async(Process, :sleep, [{}]), :infinity)",
        0,
    ),
    ("top NODE --delay {}00ms", "", 0),
    (
        "remote NODE --erlang",
        "io:format(\"1\").\ntimer:sleep({}00).\n",
        0,
    ),
    ("apply NODE Process sleep [{}00]", "", 0),
    ("ping NODE --count {}", "", 0),
    ("nodes NODE", "", 0),
    ("call NODE echo %URI{host:\"{}\"}", "", 0),
    ("cast NODE counter :inc", "", 0),
    ("send NODE echo 1", "", 0),
    ("publish NODE MyApp.PubSub t --event new", "", 0),
    ("groups NODE", "", 0),
    ("events streams --node NODE", "", 17),
    ("doctor NODE --only nodes", "", 0),
    ("validate NODE --expect 1", "", 0),
    ("inspect NODE --all --interval {}s", "", 0),
    ("inspect NODE echo --state --messages", "", 0),
    ("inspect NODE --tree", "", 0),
    ("trace NODE Fixture.Witness.emit --args --count {}0", "", 0),
    ("logs NODE --all --count {}0", "", 0),
    (
        "rpc NODE",
        "for i <- 1..{}00, do: (IO.puts(i); Process.sleep(1))",
        0,
    ),
    ("logs --via /usr/bin/env --count {}0", "", 0),
    ("inspect --via /usr/bin/env --all --interval {}s", "", 0),
    (
        "remote --via /usr/bin/env",
        "Enum.each(1..9, &IO.puts/1)\nProcess.sleep({}00)\n",
        0,
    ),
    ("inspect NODE --watch --interval 1s --timeout 2{}s", "", 0),
    (
        "inspect --via /usr/bin/env --all --watch --interval 1s --timeout 2{}s",
        "",
        0,
    ),
];

/// The states of `Fixture.Witness`.
const STATES: [&str; 4] = ["idle", "near_limit", "storm", "traced"];

/// How many commands run at once, and the signal that ends them.
const ROUNDS: [(usize, Option<&str>); 6] = [
    (5, Some("KILL")),
    (1, None),
    (5, Some("TERM")),
    (1, Some("KILL")),
    (5, None),
    (1, Some("TERM")),
];

#[test]
#[ignore = "long, alone"]
fn all_commands_in_all_states_and_endings() {
    for otp in Otp::first_and_last() {
        on_ground(otp, |otp| {
            in_all_states(&otp, |_, _, _| true);
        });
    }
}

/// Each command once, and five killed `logs` in each state.
#[test]
#[ignore = "system"]
fn a_sample_of_commands_states_and_endings() {
    on_ground(Otp::chosen(), |otp| {
        in_all_states(&otp, |state, command, round| {
            round == command % ROUNDS.len() && (command == 0 || state == command % STATES.len())
        });
    });
}

/// Runs the cases that `is_wanted` selects by the indices of state, command and round.
fn in_all_states(otp: &Otp, is_wanted: impl Fn(usize, usize, usize) -> bool + Sync) {
    let test = |at: usize, state| {
        let small = Target::with(otp, PEER, |options| options.erl("+P 1024"));
        on_ground(small, |mut ground| {
            ground
                .beam
                .value(&format!("Fixture.Witness.start(:{state})"));
            for (command, &row) in COMMANDS.iter().enumerate() {
                for (round, &ending) in ROUNDS.iter().enumerate() {
                    if is_wanted(at, command, round) {
                        visit(&mut ground, state, row, ending);
                    }
                }
            }
        });
    };
    std::thread::scope(|scope| {
        for (at, state) in STATES.into_iter().enumerate() {
            // The summary takes the name of a test that is skipped in part from its thread.
            let name = std::thread::current().name().unwrap_or_default().to_owned();
            let thread = std::thread::Builder::new().name(name);
            thread.spawn_scoped(scope, move || test(at, state)).unwrap();
        }
    });
}

fn visit(
    ground: &mut Target,
    state: &str,
    (words, stdin, status): (&str, &str, i32),
    (count, ending): (usize, Option<&str>),
) {
    let case = format!("{count} of `{words}` on a node that is {state}, ended by {ending:?}");
    let length = if ending.is_some() { "9999999" } else { "2" };
    let [words, stdin] = [words, stdin].map(|it| it.replace("NODE", PEER).replace("{}", length));
    let start = |_| {
        let mut command = beamlink(ground.epmd.port(), &words.split(' ').collect::<Vec<_>>());
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn_guarded()
            .unwrap();
        // A command that reads none may have exited.
        let _ = child.stdin.take().unwrap().write_all(stdin.as_bytes());
        child
    };
    let mut children: Vec<ChildGuard> = (0..count).map(start).collect();
    if let Some(name) = ending {
        // With no free slot, OTP 25 stops at the next connection. The doctor makes several, and
        // code that prints makes the node dial its killed command.
        let is_passive = ["logs", "pubsub", "top", "trace"]
            .iter()
            .any(|it| words.starts_with(it));
        let (begun, free) = if is_passive {
            ("Fixture.Witness.jobs()", 0)
        } else {
            ("length(Node.list(:hidden))", 20)
        };
        wait_until_begun(ground, begun, &mut children);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                std::thread::sleep(Duration::from_millis(300));
                for child in &mut children {
                    if child.try_wait().unwrap().is_none() {
                        signal(child.id(), name);
                    }
                }
            });
            ground
                .beam
                .value(&format!("Fixture.Witness.until_left({free})"));
        });
    }
    for child in children {
        let output = child.wait_with_output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        let is_refused = state == "near_limit" && stderr.contains("system_limit")
            || words.starts_with("trace") && !ground.beam.has_feature(27, "trace sessions")
            || count == 5 && stderr.contains("four traces");
        let is_finding = state != "idle" && words.contains("--interval");
        let status = if is_finding && output.status.code() == Some(1) {
            1
        } else {
            status
        };
        if ending.is_none() && !is_refused {
            assert_eq!(output.status.code(), Some(status), "{case}: {stderr}");
        }
    }
    assert_eq!(
        ground.beam.value("Fixture.Witness.changes()"),
        "[]",
        "{case}"
    );
}

/// Waits until each command has exited, or is counted by the expression `begun`.
fn wait_until_begun(ground: &mut Target, begun: &str, children: &mut [ChildGuard]) {
    let begin = Instant::now();
    loop {
        let visitors: usize = ground.beam.value(begun).parse().unwrap();
        let statuses = children.iter_mut().map(|child| child.try_wait().unwrap());
        if visitors >= statuses.filter(Option::is_none).count() {
            return;
        }
        assert!(begin.elapsed() < LIMIT, "only {visitors} have begun");
        std::thread::sleep(Duration::from_millis(20));
    }
}
