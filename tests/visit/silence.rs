//! A node that falls silent: each command says so, can be left, and claims no cause.

use std::io::{BufRead, BufReader, Read};

use interop::ChildGuard;

use crate::visit::ground::{LIMIT, PEER, Said, Target, signal, with_one};
use crate::visit::tmux::{Tmux, with_tmux};

const WAITS: &str = "Process.register(self(), :code); receive do: (:go -> :done)";

/// Starts `rpc`, and returns when its code waits.
fn waiting(ground: &mut Target, flags: &[&str]) -> ChildGuard {
    let child = ground.start(&[&["rpc", PEER, WAITS], flags].concat());
    let runs = "is_pid(Process.whereis(:code))";
    ground.beam.wait_until(runs, "true", LIMIT);
    child
}

#[test]
fn a_command_warns_while_its_node_is_silent_and_then_goes_on() {
    with_one(|ground| {
        let mut child = waiting(ground, &["--timeout", "60"]);
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        ground.beam.freeze();
        let warning = lines.next().unwrap().unwrap();
        ground.beam.thaw();
        assert!(
            warning.contains("app@localhost does not answer"),
            "{warning}"
        );
        assert!(lines.next().unwrap().unwrap().ends_with("answers again"));
        ground.beam.value("send(:code, :go)");
        let said = Said::of(&child.wait_with_output().unwrap());
        assert_eq!((said.status, &*said.stdout), (Some(0), ":done\n"));
        assert_eq!(ground.beam.log(), "[]");
    });
}

#[test]
fn slow_code_and_a_stopped_command_are_not_silence() {
    with_one(|ground| {
        let child = waiting(ground, &[]);
        for name in ["STOP", "CONT"] {
            signal(child.id(), name);
            std::thread::sleep(std::time::Duration::from_secs(4));
        }
        ground.beam.value("send(:code, :go)");
        let said = Said::of(&child.wait_with_output().unwrap());
        assert_eq!((said.status, &*said.stderr), (Some(0), ""));
    });
}

#[test]
#[ignore = "long"]
fn after_a_silent_minute_the_error_claims_no_cause() {
    with_one(|ground| {
        let child = waiting(ground, &["--via", "env"]);
        ground.beam.freeze();
        let said = Said::of(&child.wait_with_output().unwrap());
        assert_eq!(said.status, Some(18), "{said:?}");
        assert!(said.stderr.contains("may still be running"), "{said:?}");
        assert!(!said.stderr.contains("went down") && !said.stderr.contains("exited"));
    });
}

/// On a dead link, ssh does not exit at the end of its input.
#[test]
fn a_stuck_via_command_does_not_keep_stderr_open() {
    with_one(|ground| {
        for (stuck, is_killed) in [
            ("sleep 60", false),
            ("sleep 60", true),
            ("trap \"\" HUP TERM; sleep 60", false),
        ] {
            let via = format!("sh -c '\"$@\"; {stuck}; echo survived >&2' link");
            let child = waiting(ground, &["--via", &via]);
            if is_killed {
                signal(child.id(), "KILL");
            } else {
                ground.beam.value("send(:code, :go)");
            }
            let stderr = Said::of(&child.wait_with_output().unwrap()).stderr;
            assert!(!stderr.contains("survived"), "{stuck}");
            let code = "Process.whereis(:code)";
            ground.beam.wait_until(code, "nil", LIMIT);
        }
    });
}

/// ssh's `ControlMaster` leaves its `ProxyJump` running like this.
#[test]
fn what_a_via_command_leaves_running_stays() {
    with_one(|ground| {
        let via = "sh -c '(sleep 5; echo survived >&2) >/dev/null & \"$@\"; sleep 0.3' link";
        let mut child = ground.start(&["ping", PEER, "--via", via]);
        let mut stderr = String::new();
        let mut pipe = child.stderr.take().unwrap();
        pipe.read_to_string(&mut stderr).unwrap();
        assert!(child.wait().unwrap().success());
        assert!(stderr.contains("survived"), "{stderr}");
    });
}

#[test]
#[ignore = "system"]
fn a_shell_on_a_silent_node_can_be_left() {
    with_tmux(|ground| {
        for (line, keys, last) in [
            (Some("1 + 1"), &["C-c", "C-c"][..], "left the shell"),
            (None, &["C-c", "C-c"], "left the shell"),
            (None, &["C-d"], ""),
        ] {
            let tmux = Tmux::beamlink(ground, &["remote", PEER]);
            tmux.wait(|screen| screen.contains(")1>"));
            ground.beam.freeze();
            line.inspect(|line| tmux.types("", line, "Enter"));
            tmux.wait(|screen| screen.contains("does not answer"));
            for key in keys {
                tmux.press(key);
                // Two signals in the same moment count as one.
                std::thread::sleep(std::time::Duration::from_millis(500));
            }
            tmux.wait_ended();
            let screen = tmux.wait(|screen| screen.contains(last));
            assert!(!screen.contains("connection lost"), "{screen}");
            ground.beam.thaw();
        }
    });
}

/// tmux starts programs so that the via command gets the terminal, and with it Ctrl+C.
#[test]
#[ignore = "system"]
fn ctrl_c_leaves_a_command_that_is_connecting_again() {
    with_tmux(|ground| {
        let directory = tempfile::tempdir().unwrap();
        let dead = directory.path().join("dead");
        let via = format!(
            "[ ! -e {} ] || {{ echo dialling >&2; sleep 100; }}; env",
            dead.display()
        );
        let tmux = Tmux::beamlink(ground, &["logs", PEER, "--wait", "--via", &via]);
        let runs = "Fixture.Witness.jobs() > 0";
        ground.beam.wait_until(runs, "true", LIMIT);
        std::fs::write(dead, "").unwrap();
        ground.beam.value("Node.disconnect(hd(Node.list(:hidden)))");
        tmux.wait(|screen| screen.contains("dialling"));
        tmux.press("C-c");
        tmux.wait_ended();
    });
}

#[test]
#[ignore = "system"]
fn top_marks_old_figures_and_leaves_its_last_sample() {
    with_tmux(|ground| {
        let mut others = ground.with_two_more();
        others[0].value("Agent.start(Enum, :to_list, [1..1_000_000], name: :large)");
        let one = Tmux::beamlink(ground, &["top", "b@localhost", "--delay", "200ms"]);
        let all = Tmux::beamlink(ground, &["top", PEER, "--all", "--delay", "200ms"]);
        one.wait(|screen| screen.contains("Quit"));
        all.wait(|screen| screen.matches("schedulers").count() == 3);
        others[0].freeze();
        for tmux in [&one, &all] {
            tmux.wait(|screen| screen.contains("does not answer: its figures are from"));
        }
        others[0].thaw();
        one.wait(|screen| !screen.contains("does not answer"));
        drop(others.remove(0));
        all.wait(|screen| screen.contains("connection lost"));
        all.press("q");
        for tmux in [&one, &all] {
            tmux.wait_ended();
            tmux.wait(|screen| {
                screen.contains(" large ") && screen.replace('\n', "").contains("sample")
            });
        }
    });
}
