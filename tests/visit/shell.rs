//! `beamlink remote`: shells on a node, in a pipe and in a terminal.

use crate::visit::ground::{PEER, Target, with_one};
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
    with_one("lines_come_from_a_pipe", |ground| {
        leaving_nothing(ground, |ground| {
            let script = "double = fn number ->\n  number * 2\nend\nx = double.(4)\n1 / 0\n\
                IO.gets(\"name? \")\nJürgen\nIO.puts(IO.ANSI.red() <> \"日本\")\nx + 1";
            let said = ground.command(&["remote", PEER], script);
            assert_eq!((said.status, &*said.stderr), (Some(0), ""));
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
fn a_script_from_windows_is_read_as_any_other() {
    with_one("a_script_from_windows_is_read_as_any_other", |ground| {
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
    with_one(
        "characters_are_read_from_as_many_lines_as_it_takes",
        |ground| {
            let script = "IO.getn(\"\", 5)\nab\nc\nIO.getn(\"\", 9)\nend\n";
            let said = ground.command(&["remote", PEER], script);
            assert_eq!(said.stdout, "\"ab\\nc\\n\"\n\"end\\n\"\n");
        },
    );
}

#[test]
#[ignore = "system, alone"]
fn a_terminal_has_completion_and_interrupts() {
    with_tmux("a_terminal_has_completion_and_interrupts", |ground| {
        leaving_nothing(ground, |ground| {
            let tmux = Tmux::beamlink(ground, &["remote", PEER]);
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
