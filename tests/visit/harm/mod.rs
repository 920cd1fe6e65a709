//! The harm run: commands visit nodes that are already in trouble, several at once, and end in
//! random ways. A twin that nobody visits shows what they have cost. `HARM_SEED` selects other
//! commands and endings, and `--nocapture` prints the figures.
//!
//! On OTP 28 and 29, a node must also survive 1,000 inspections. A busy machine slows both nodes
//! down. The twin measures by how much, and the test raises its time limits by the same factor.
//!
//! ```sh
//! TEST_OTP=otp25,otp28 cargo test --test integration visit::harm:: -- \
//!     --include-ignored --nocapture --test-threads 1
//! ```
//!
//! It needs root. Each extreme takes about a minute per OTP release, and the 1,000 inspections add
//! to that. To save time, the `long` tests of the extremes and of `visit::harm::endings` use only
//! the first and the last release in `TEST_OTP`. To add an extreme, add a clause to `enter` in
//! `Fixture.Extreme`, and its name to `harm_runs!`.

mod collections;
mod commands;
mod endings;
mod growth;
mod otp_servers;
mod quota;
mod starved;
mod twins;

use std::io::Read as _;
use std::time::Duration;

use interop::{AskError, Otp};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use self::commands::{Budget, COMMANDS, Command, FOLLOWERS, READERS, REQUESTS, STATE};
use self::twins::Twins;
use crate::harness::{on_ground, pick};
use crate::visit::ground::{LIMIT, PEER, Said, Target, signal, with_each};

/// How many times three commands run at once.
const ROUNDS: usize = 5;

/// How long a command stays stopped before it is killed. To the node that looks like a dead link.
const DEAD_LINK: Duration = Duration::from_secs(2);

/// The signal that ends a command, if it does not end by itself.
const ENDINGS: [Option<&str>; 5] = [None, Some("INT"), Some("KILL"), Some("KILL"), Some("STOP")];

macro_rules! harm_runs {
    ($($extreme:ident),*) => {$(
        #[test]
        #[ignore = "long, alone"]
        fn $extreme() {
            harm_run(stringify!($extreme), &COMMANDS, ROUNDS);
        }
    )*};
}
harm_runs!(
    supervisors,
    processes,
    heap,
    mailbox,
    dictionary,
    links,
    tables,
    reloading,
    quota
);

#[test]
#[ignore = "long, alone"]
fn errors_and_heap_limits() {
    for extreme in ["errors", "heap_limits"] {
        harm_run(extreme, &FOLLOWERS, ROUNDS);
    }
}

#[test]
#[ignore = "system"]
fn shared_terms_in_states_messages_and_log_events_hold_no_scheduler() {
    harm_run("shared", &READERS, 0);
}

#[test]
#[ignore = "system"]
fn reading_a_state_kills_no_process_near_its_heap_limit() {
    harm_run("full_heap", &[STATE], 0);
}

#[test]
#[ignore = "system"]
fn inspections_do_not_enlarge_supervisors() {
    harm_run("supervisors", &[COMMANDS[4]; 2], 0);
}

#[test]
#[ignore = "system"]
fn following_the_log_does_not_enlarge_processes_that_log() {
    harm_run("errors", &FOLLOWERS, 0);
}

#[test]
#[ignore = "system"]
fn following_the_log_kills_no_process_with_a_heap_limit() {
    harm_run("heap_limits", &FOLLOWERS, 0);
}

#[test]
#[ignore = "system"]
fn following_the_log_kills_no_process_that_logs_many_maps_under_a_heap_limit() {
    harm_run("many_maps", &[REQUESTS], 0);
}

#[test]
#[ignore = "system"]
fn an_inspection_does_not_copy_very_many_links() {
    harm_run("links", &[COMMANDS[4]], 0);
}

#[test]
#[ignore = "system"]
fn an_inspection_does_not_measure_a_huge_mailbox() {
    harm_run("mailbox", &[COMMANDS[4]], 0);
}

#[test]
#[ignore = "system"]
fn a_crash_loop_is_found_among_more_busy_supervisors_than_are_asked() {
    with_each(|ground| {
        ground.beam.value("Fixture.Extreme.start(:supervisors)");
        ground.beam.value("Fixture.Incident.plant(:crash_loop)");
        let said = ground.command(&["inspect", PEER, "--json"], "").stdout;
        assert!(said.contains(r#""kind":"crash_loop""#), "{said}");
        assert!(said.contains(gap("supervisors")), "{said}");
    });
}

/// Such an answer has no place to say that a figure is only assumed.
#[test]
#[ignore = "system"]
fn a_process_that_is_named_is_measured_whatever_its_mailbox() {
    with_each(|ground| {
        let flood = "pid = spawn(Process, :sleep, [:infinity]); Process.register(pid, :flooded); \
            Enum.each(1..1_100_000, &send(pid, &1)); elem(Process.info(pid, :memory), 1)";
        let bytes = ground.beam.value(flood);
        let said = ground.command(&["inspect", PEER, "flooded", "--json"], "");
        assert!(
            said.stdout.contains(&format!(r#""memory":{bytes},"#)),
            "{said:?}"
        );
    });
}

/// A command, and the signal that it gets after some time.
#[derive(Debug, Clone, Copy)]
struct Visit(Command, Option<(&'static str, Duration)>);

impl Visit {
    fn run(self, ground: &Target) -> Said {
        let words = self.0.words.replace("NODE", PEER);
        let mut child = ground.start(&words.split(' ').collect::<Vec<_>>());
        let mut first = [0];
        let mut read = 0;
        let ending = self.1.or_else(|| {
            words.contains("--watch").then(|| {
                // Its first output comes after one inspection.
                read = child.stdout.as_mut().unwrap().read(&mut first).unwrap();
                ("INT", Duration::from_millis(1500))
            })
        });
        if let Some((name, delay)) = ending {
            std::thread::sleep(delay);
            signal(child.id(), name);
            if name == "STOP" {
                std::thread::sleep(DEAD_LINK);
                signal(child.id(), "KILL");
            }
        }
        let mut output = child.wait_with_output().unwrap();
        output.stdout.splice(..0, first[..read].iter().copied());
        Said::of(&output)
    }

    /// A command that does nothing would do no harm either.
    fn has_worked(&self, said: &Said) -> bool {
        // The states of the extremes are too large to be shown.
        let worst = if self.0.words == STATE.words { 17 } else { 1 };
        self.1.is_some()
            || said.stdout.contains(self.0.proof) && said.status <= Some(worst)
            || said.stderr.contains("trace sessions of OTP 27")
    }
}

/// Returns a part of what `inspect` must list as not examined.
fn gap(extreme: &str) -> &'static str {
    match extreme {
        "supervisors" => "the 1,000 busiest",
        "mailbox" => "over a million messages",
        "links" => "too many to copy",
        _ => "",
    }
}

fn seed() -> u64 {
    std::env::var("HARM_SEED").map_or(1, |seed| seed.parse().unwrap())
}

/// Runs each of `alone` to its end, and then the random rounds.
fn harm_run(extreme: &str, alone: &[Command], rounds: usize) {
    let mut failures = Vec::new();
    let releases = match rounds {
        0 => Otp::each(),
        _ => Otp::first_and_last(),
    };
    for otp in releases {
        let twins = otp.and_then(|otp| Ok((Twins::start(&otp, extreme)?, otp.version())));
        on_ground(twins, |(mut twins, version)| {
            let case = format!("{extreme} on OTP {version}, seed {}", seed());
            let own_seed = case
                .bytes()
                .fold(0, |sum: u64, it| sum.rotate_left(5) ^ u64::from(it));
            let mut random = StdRng::seed_from_u64(own_seed);
            let mut visit = |_| {
                let delay = Duration::from_millis(random.random_range(0..2000));
                let ending = pick(&mut random, &ENDINGS).map(|name| (name, delay));
                Visit(pick(&mut random, &COMMANDS), ending)
            };
            // Only the long runs have rounds, and the machine to themselves.
            let alone = alone.iter().map(|&command| match rounds {
                0 => vec![Visit(command.beside_other_tests(), None)],
                _ => vec![Visit(command, None)],
            });
            let together = (0..rounds).map(|_| (0..3).map(&mut visit).collect());
            let mut history = Vec::new();
            let mut rounds = alone.chain(together);
            let survived = rounds.try_for_each(|it| round(&mut twins, &it, &mut history));
            match survived.and_then(|()| twins.compare_memory()) {
                Ok(memory) => history.push(memory),
                Err(error) => history.push((format!("the node is gone: {error:?}"), false)),
            }
            let line = |(text, is_fine): &(String, bool)| match is_fine {
                true => format!("\n     {text}"),
                false => format!("\nHARM {text}"),
            };
            let report = case + &history.iter().map(line).collect::<String>();
            println!("{report}");
            failures.extend(history.iter().any(|it| !it.1).then_some(report));
        });
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// Runs commands at once, and adds to `history` what has happened and whether that is fine.
fn round(
    twins: &mut Twins,
    visits: &[Visit],
    history: &mut Vec<(String, bool)>,
) -> Result<(), AskError> {
    let ends: Vec<Said> = std::thread::scope(|scope| {
        let ground = &twins.visited;
        let start = |&visit: &Visit| scope.spawn(move || visit.run(ground));
        let threads: Vec<_> = visits.iter().map(start).collect();
        threads.into_iter().map(|it| it.join().unwrap()).collect()
    });
    let settled = twins.settle();
    let mut names = Vec::new();
    for (visit @ Visit(command, ending), said) in visits.iter().zip(ends) {
        let how = ending.map(|(name, delay)| format!(" (SIG{name} after {delay:?})"));
        names.push(command.words.to_owned() + &how.unwrap_or_default());
        let is_report = ending.is_none() && command.words == COMMANDS[4].words;
        let is_honest = !is_report || said.stdout.contains(gap(&twins.extreme));
        if !visit.has_worked(&said) || !is_honest {
            history.push((format!("{}: {said:?}", command.words), false));
        }
    }
    let names = names.join(", ");
    let budgets = visits
        .iter()
        .map(|it| it.0.budget(twins.size, twins.copied_bytes));
    let budget = budgets.fold(Budget::default(), |sum, it| sum + it);
    match settled.and_then(|()| twins.compare(budget)) {
        Ok((figures, is_within)) => history.push((format!("{figures}: {names}"), is_within)),
        Err(error) => {
            history.push((names, false));
            return Err(error);
        }
    }
    Ok(())
}

/// The VM's events for the large heap race with the end of each inspection.
#[test]
#[ignore = "long"]
fn a_node_that_reloads_code_survives_a_thousand_inspections() {
    with_each(|ground| {
        if !ground.beam.has_feature(28, "monitors in trace sessions") {
            return;
        }
        ground.beam.value("Fixture.Extreme.start(:reloading)");
        let inspect = COMMANDS[4];
        std::thread::scope(|scope| {
            for thread in 0..8 {
                let (ground, mut random) = (&*ground, StdRng::seed_from_u64(seed() * 8 + thread));
                scope.spawn(move || {
                    for number in (thread..1000).step_by(8) {
                        let delay = Duration::from_millis(random.random_range(0..2000));
                        let ending = (number % 3 == 0).then_some(("KILL", delay));
                        let visit = Visit(inspect, ending);
                        let said = visit.run(ground);
                        assert!(visit.has_worked(&said), "inspection {number}: {said:?}");
                    }
                });
            }
        });
        let sessions = "length(:trace.session_info(:all))";
        ground.beam.wait_until(sessions, "1", LIMIT);
    });
}
