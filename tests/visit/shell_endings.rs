//! However a shell ends, the node is afterwards as it was before.

use std::io::Write;
use std::process::Stdio;

use interop::SpawnGuarded as _;

use crate::visit::ground::{LIMIT, PEER, Target, beamlink, signal};
use crate::visit::shell::ENDLESS;
use crate::visit::tmux::{Tmux, with_tmux};

/// The flag of a shell, a line that is typed into it, and what the screen shows once it has taken effect.
const STATES: [(Option<&str>, &str, &str); 8] = [
    (None, "x = 1", ")2>"),
    (None, "[1,", ".."),
    (None, "IO.gets(\"name? \")", "\nname?"),
    (None, ENDLESS, "\nbegun"),
    (
        None,
        "IO.puts(:begun); Enum.each(Stream.cycle([\"\"]), &IO.write/1)",
        "\nbegun",
    ),
    (
        None,
        "Process.flag(:trap_exit, true); IO.puts(:begun); Process.sleep(:infinity)",
        "\nbegun",
    ),
    (Some("--erlang"), "X = 1.", ")2>"),
    (
        Some("--erlang"),
        "process_flag(trap_exit, true), io:format(\"begun~n\"), timer:sleep(infinity).",
        "\nbegun",
    ),
];

const ENDINGS: [fn(&mut Target, Tmux); 5] = [
    |_, tmux| {
        // Ctrl+D leaves at the prompt of the shell only.
        let screen = tmux.wait(|_| true);
        if !screen.trim_end().ends_with('>') {
            tmux.press("C-c");
        }
        tmux.types(">", "", "C-d");
        tmux.wait_ended();
    },
    |_, tmux| drop(tmux),
    |_, tmux| signalled(&tmux, "KILL"),
    |_, tmux| signalled(&tmux, "TERM"),
    |ground, tmux| {
        ground
            .beam
            .value("Enum.each(Node.list(:hidden), &Node.disconnect/1)");
        tmux.wait_ended();
    },
];

fn signalled(tmux: &Tmux, name: &str) {
    signal(tmux.pid(), name);
    tmux.wait_ended();
}

#[test]
#[ignore = "system"]
fn sigterm_during_an_evaluation_is_a_failure() {
    with_tmux(|ground| {
        let code = "Process.register(self(), :code); Process.sleep(:infinity)";
        let mut remote = beamlink(ground.epmd.port(), &["remote", PEER]);
        let mut terminate = |id| {
            let runs = "is_pid(Process.whereis(:code))";
            ground.beam.wait_until(runs, "true", LIMIT);
            signal(id, "TERM");
            ground.beam.wait_until(runs, "false", LIMIT);
        };
        let tmux = Tmux::start(&remote);
        tmux.types(")1>", code, "Enter");
        terminate(tmux.pid());
        tmux.wait_ended();
        tmux.wait(|screen| screen.contains("before the end of its evaluation"));

        let mut piped = remote.stdin(Stdio::piped()).spawn_guarded().unwrap();
        writeln!(piped.stdin.take().unwrap(), "{code}").unwrap();
        terminate(piped.id());
        assert_eq!(piped.wait().unwrap().code(), Some(16));
    });
}

/// Ends a shell in each state in each way.
fn all_endings(ground: &mut Target) {
    for end in ENDINGS {
        for (flag, line, shown) in STATES {
            let tmux = Tmux::beamlink(ground, &[&["remote", PEER], flag.as_slice()].concat());
            tmux.types(")1>", line, "Enter");
            tmux.wait(|screen| screen.contains(shown));
            end(ground, tmux);
            ground.beam.wait_until("Node.list(:hidden)", "[]", LIMIT);
        }
    }
}

#[test]
#[ignore = "long"]
fn a_hundred_shells_leave_no_process_no_atom_and_no_log_line() {
    with_tmux(|ground| {
        const ATOMS: &str = ":erlang.system_info(:atom_count)";
        // An evaluator that is printing crashes when its terminal goes. The report is meant for that terminal, so OTP's
        // default handler drops it by this filter. Elixir shows no such reports by default.
        ground.beam.value(":logger.add_handler_filter(:fixture, :remote_gl, {&:logger_filters.remote_gl/2, :stop})");
        // Modules bring their atoms, so load them all, as a release does.
        ground.beam.value(
            "for app <- [:kernel, :stdlib, :elixir, :iex, :logger], Application.load(app), \
                 do: :code.ensure_modules_loaded(Application.spec(app, :modules))",
        );
        // Visitors have 16 names. `proc_lib` makes the other atoms when an evaluator first fails to write.
        ground
            .beam
            .value("for n <- 0..15, do: {:\"remsh#{n}@localhost\", :\"Argument__#{n}\"}");
        // The first round adds the names in the typed lines and in the script that starts a shell.
        ground.leaving_no_process(all_endings);
        assert_eq!(ground.beam.log(), "[]");
        let atoms = ground.beam.value(ATOMS);
        ground.leaving_no_process(|ground| (0..3).for_each(|_| all_endings(ground)));
        assert_eq!(ground.beam.value(ATOMS), atoms);
        assert_eq!(ground.beam.log(), "[]");
    });
}

/// The node gives up the connection after `net_ticktime`, and logs that, as for every peer.
#[test]
#[ignore = "system"]
fn a_shell_ends_if_its_command_falls_silent() {
    Target::ticking(|ground| {
        let mut command = beamlink(ground.epmd.port(), &["remote", PEER]);
        let mut silent = None;
        ground.leaving_no_process(|ground| {
            let child = silent.insert(command.stdin(Stdio::piped()).spawn_guarded().unwrap());
            let line = "Process.register(self(), :busy); Process.sleep(:infinity)";
            writeln!(child.stdin.as_ref().unwrap(), "{line}").unwrap();
            ground
                .beam
                .wait_until("is_pid(Process.whereis(:busy))", "true", LIMIT);
            signal(child.id(), "STOP");
        });
        let mut child = silent.unwrap();
        signal(child.id(), "CONT");
        assert_eq!(child.wait().unwrap().code(), Some(18));
        let others = "Enum.reject(Fixture.Log.entries(), & &1 =~ \"not responding\")";
        assert_eq!(ground.beam.value(others), "[]");
    });
}
