//! `beamlink remote`: shells on a node, in a pipe and in a terminal.

use std::io::{BufRead, BufReader};

use crate::visit::ground::{LIMIT, PEER, Target, signal, with_each, with_one};
use crate::visit::tmux::{Tmux, with_tmux};

/// An expression that no evaluator leaves by itself.
pub(crate) const ENDLESS: &str = "IO.puts(:begun); Enum.each(Stream.cycle([1]), & &1)";

/// Runs `test`. Afterwards the node has the processes that it had before, and has logged nothing.
fn leaving_nothing(ground: &mut Target, test: impl FnOnce(&mut Target)) {
    ground.leaving_no_process(test);
    assert_eq!(ground.beam.log(), "[]");
}

#[test]
fn lines_come_from_a_pipe() {
    with_one(|ground| {
        leaving_nothing(ground, |ground| {
            let script = "double = fn number ->\n  number * 2\nend\nx = double.(4)\n1 / 0\n\
                IO.gets(\"name? \")\nJürgen\nIO.puts(IO.ANSI.red() <> \"日本\")\nx + 1";
            let said = ground.command(&["remote", PEER, "--keep-going"], script);
            assert_eq!(said.status, Some(17), "{said:?}");
            let (function, rest) = said.stdout.split_once('\n').unwrap();
            assert!(function.starts_with("#Function<"), "{function}");
            let (error, rest) = rest.split_once(":erlang./(1, 0)\n").unwrap();
            assert!(
                error.starts_with("8\n** (ArithmeticError) bad argument"),
                "{error}"
            );
            assert!(rest.ends_with("\"Jürgen\\n\"\n日本\n:ok\n9\n"), "{rest:?}");

            let script = "X = lists:sum([1,\n2]).\nX * 2.\n";
            let said = ground.command(&["remote", PEER, "--erlang"], script);
            assert_eq!(
                (said.status, &*said.stdout, &*said.stderr),
                (Some(0), "3\n6\n", "")
            );
        });
    });
}

#[test]
fn a_pipe_stops_at_the_first_error_and_at_nothing_else() {
    with_each(|ground| {
        let check = |ground: &Target, flags: &[&str], line: &str, fails: bool| {
            let next = match flags {
                [] => "IO.puts(6 * 7007)",
                _ => "io:write(6 * 7007).",
            };
            let words = [&["remote", PEER], flags].concat();
            let said = ground.command(&words, &format!("{line}\n{next}\n"));
            let expected = (Some(if fails { 17 } else { 0 }), !fails);
            let has_run = said.stdout.contains("42042");
            assert_eq!((said.status, has_run), expected, "{line}: {said:?}");
            assert!(!fails || said.stdout.contains("* "), "{line}: {said:?}");
        };
        for (line, fails) in [
            ("raise \"no\"", true),
            ("1 + )", true),
            ("unknown", true),
            (
                "spawn_link(fn -> exit(:no) end); Process.sleep(:infinity)",
                true,
            ),
            ("IO.puts(\"** (RuntimeError) no\")", false),
            ("IO.write(\"** no\"); 1", false),
            ("spawn(fn -> raise \"no\" end); Process.sleep(100)", false),
        ] {
            check(ground, &[], line, fails);
        }
        for (line, fails) in [
            ("error(no). io:write(6 * 7007).", true),
            ("1 + ).", true),
            ("Unbound.", true),
            ("io:format(\"** exception error: no~n\").", false),
        ] {
            check(ground, &["--erlang"], line, fails);
        }
        let custom = "IEx.configure(alive_prompt: \"$\", colors: [enabled: true])";
        check(ground, &[], &format!("{custom}\nIO.puts(\"** no\")"), false);
        check(ground, &[], "throw(:no)", true);
        // A colour may contain text, which then stands before the `**` of an error.
        let words = "IEx.configure(colors: [enabled: true, eval_error: [:red, \"Oops:\\n\"], \
            eval_interrupt: [\"Ouch: \"], eval_result: [\"** (yes) \"]])";
        check(
            ground,
            &[],
            &format!("{words}\n\"** (RuntimeError) no\""),
            false,
        );
        for line in ["raise \"no\"", "1 + )", "Process.exit(self(), :kill)"] {
            check(ground, &[], line, true);
        }
    });
}

#[test]
fn a_script_from_windows_is_read_as_any_other() {
    with_one(|ground| {
        let script = "IO.gets(\"\")\r\nline\r\n";
        let utf16 = script.chars().flat_map(|letter| [letter, '\0']).collect();
        for script in [format!("\u{feff}{script}"), utf16] {
            let said = ground.command(&["remote", PEER], &script);
            assert_eq!((said.status, &*said.stdout), (Some(0), "\"line\\n\"\n"));
        }
    });
}

#[test]
fn characters_are_read_from_as_many_lines_as_it_takes() {
    with_one(|ground| {
        let script = "IO.getn(\"\", 5)\nab\nc\nIO.getn(\"\", 9)\nend\n";
        let said = ground.command(&["remote", PEER], script);
        assert_eq!(said.stdout, "\"ab\\nc\\n\"\n\"end\\n\"\n");
    });
}

#[test]
#[ignore = "system, alone"]
fn a_terminal_has_completion_and_interrupts() {
    with_tmux(|ground| {
        leaving_nothing(ground, |ground| {
            let tmux = Tmux::beamlink(ground, &["remote", PEER]);
            tmux.wait(|screen| screen.contains("press Ctrl+D to exit"));
            tmux.types(")1>", "x = String.dup", "Tab");
            tmux.types("String.duplicate", "(\"ä\", 3)", "Enter");
            tmux.wait(|screen| screen.contains("\n\"äää\"\n"));
            tmux.types(")2>", ENDLESS, "Enter");
            tmux.wait(|screen| screen.contains("\nbegun\n"));
            tmux.types("begun", "", "C-c");
            tmux.types(")2>", "y = \"c\"; f = fn a ->", "Enter");
            tmux.wait(|screen| screen.contains(".."));
            tmux.types("", "  a <> y end", "Enter");
            // What was typed too early is not lost.
            tmux.types(
                ")3>",
                " Process.sleep(300); {f.(\"b\"), :io.columns()}",
                "Enter",
            );
            tmux.types("", ":io.get_password(:standard_io)", "Enter");
            tmux.wait(|screen| screen.contains("\n{\"bc\", {:ok, 90}}\n"));
            tmux.wait(|screen| {
                screen
                    .trim_end()
                    .ends_with(":io.get_password(:standard_io)")
            });
            tmux.types("", "secret", "Enter");
            tmux.wait(|screen| screen.contains("\n******\n") && screen.contains("secret"));
            tmux.types(")5>", "", "C-d");
            let kept = std::fs::read_to_string(tmux.folder.path().join("remote_history")).unwrap();
            assert!(kept.contains("\n  a <> y end\n"), "{kept}");
            // A password, and a line that begins with a space.
            assert!(
                !kept.contains("secret") && !kept.contains("sleep"),
                "{kept}"
            );
        });
    });
}

#[test]
fn log_events_and_crashes_are_shown() {
    with_each(|ground| {
        let script = "spawn(fun() -> error(job_crashed) end).\n\
            'Elixir.Fixture.Log':await(<<\"job_crashed\">>).\n\
            logger:error(\"refund ~p\", [42]).\n";
        let said = ground.command(&["remote", PEER, "--erlang"], script);
        assert_eq!(said.status, Some(0), "{said:?}");
        for part in ["job_crashed", "[error] refund 42\n"] {
            assert!(said.stderr.contains(part), "{said:?}");
        }
    });
}

#[test]
fn a_process_that_prints_outlives_its_shell() {
    with_each(|ground| {
        let script = "Process.register(spawn(fn -> \
            Enum.each(Stream.interval(1), fn _ -> IO.write(\"\") end) end), :job)\n";
        assert_eq!(ground.command(&["remote", PEER], script).status, Some(0));
        let is_home = "Process.sleep(100); Process.info(Process.whereis(:job), :group_leader) \
            == {:group_leader, Process.whereis(:user)}";
        assert_eq!(ground.beam.value(is_home), "true");
    });
}

#[test]
fn a_script_that_is_not_run_to_its_end_fails() {
    with_each(|ground| {
        let kill = "Process.exit(Process.get(:iex_server), :kill); Process.sleep(60_000)\n";
        for (flags, script, status, part) in [
            (
                &[][..],
                "if true do\n  IO.puts(1)\n",
                2,
                "inside an expression",
            ),
            (&[], "1\n\n# a comment\n", 0, ""),
            (&[], kill, 17, "has exited: :killed"),
            (&["--erlang"], "X = 1\n", 2, "inside an expression"),
            (&["--erlang"], "\"open.\n", 2, "inside an expression"),
            (&["--erlang"], "1.\n\n% a comment\n", 0, ""),
        ] {
            let said = ground.command(&[&["remote", PEER], flags].concat(), script);
            assert_eq!(said.status, Some(status), "{script}: {said:?}");
            assert!(said.stderr.contains(part), "{script}: {said:?}");
            assert!(status != 0 || !said.stdout.contains("**"), "{said:?}");
        }
    });
}

#[test]
fn a_stuck_code_server_is_named() {
    with_one(|ground| {
        // The first call lets the node load all that the second needs.
        let stick = "Self = self(), spawn(fun() -> erlang:suspend_process(whereis(code_server)), \
            Self ! ok, receive after infinity -> ok end end), receive ok -> ok end";
        for code in ["spawn(fun() -> ok end), ok", stick] {
            ground.expect(&["rpc", PEER, "--erlang", code], "ok\n");
        }
        let mut child = ground.start(&["remote", PEER]);
        let mut note = String::new();
        BufReader::new(child.stderr.take().unwrap())
            .read_line(&mut note)
            .unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(note.contains("code_server does not answer"), "{note}");
    });
}

#[test]
#[ignore = "system"]
fn a_terminal_behaves_as_in_a_remote_shell() {
    with_tmux(|ground| {
        let tmux = Tmux::beamlink(ground, &["remote", PEER]);
        let draws = "IO.write(\"\\e[H\\e[J\"); \
            spawn(fn -> Process.sleep(500); IO.puts(\"frame#{42}\") end); IO.gets(\"\")";
        tmux.types(")1>", draws, "Enter");
        tmux.types("frame42", "token", "Enter");
        let prints = "IO.write([:binary.copy(\"0123456789\\n\", 2_000_000), \"THE\", \"END\"])";
        tmux.types(")2>", prints, "Enter");
        tmux.wait(|screen| screen.contains("\n0123456789\n"));
        tmux.press("C-c");
        let screen = tmux.wait(|screen| screen.trim_end().ends_with('>'));
        assert!(!screen.contains("THEEND"));
        let kept = std::fs::read_to_string(tmux.folder.path().join("remote_history")).unwrap();
        assert!(kept.contains("frame") && !kept.contains("token"), "{kept}");
    });
}

#[test]
#[ignore = "system"]
fn a_process_in_pry_goes_on_when_the_shell_is_left() {
    // The process reports its mailbox, and whether it has its own group leader again.
    let pry = "spawn(fn -> Process.register(self(), :pried); \
        leader = spawn(fn -> :ok end); Process.group_leader(self(), leader); \
        IEx.Pry.pry([], __ENV__); Process.sleep(200); Process.unregister(:pried); \
        :persistent_term.put(:after_pry, \
            {Process.info(self(), :messages), Process.group_leader() == leader}) end)";
    let shell = "elem(Process.info(Process.whereis(:pried), :dictionary), 1)[:iex_server]";
    let leader = "elem(Process.info(Process.whereis(:pried), :group_leader), 1)";
    // `None` kills the shell on the node, which then cannot tell the process to continue.
    let signals = [Some("TERM"), Some("KILL"), None];
    with_tmux(|ground| {
        for (signal_name, is_busy) in signals
            .iter()
            .flat_map(|name| [(name, false), (name, true)])
        {
            let tmux = Tmux::beamlink(ground, &["remote", PEER]);
            tmux.wait(|screen| screen.contains(")1>"));
            ground.beam.value(pry);
            tmux.wait(|screen| screen.contains("Allow?"));
            tmux.types("", "y", "Enter");
            tmux.wait(|screen| screen.matches("Interactive Elixir").count() > 1);
            ground
                .beam
                .wait_until(&format!("is_pid({shell})"), "true", LIMIT);
            if is_busy {
                let code = "IO.puts(\"busy#{1}\"); receive do: (:finish -> :ok)";
                tmux.types(">", code, "Enter");
                tmux.wait(|screen| screen.contains("busy1"));
            }
            if let Some(signal_name) = signal_name {
                signal(tmux.pid(), signal_name);
            } else {
                ground.beam.value(&format!("Process.exit({shell}, :kill)"));
                tmux.wait(|screen| screen.contains("has exited: :killed"));
            }
            if is_busy {
                ground
                    .beam
                    .wait_until(&format!("node({leader}) == node()"), "true", LIMIT);
                ground.beam.value("send(:pried, :finish)");
            }
            let report = ":persistent_term.get(:after_pry, nil)";
            ground
                .beam
                .wait_until(report, "{{:messages, []}, true}", LIMIT);
            ground.beam.value(":persistent_term.erase(:after_pry)");
        }
    });
}
