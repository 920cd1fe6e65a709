//! The same keys give the same text in `beamlink remote` and in `iex --remsh`.

use crate::visit::ground::{COOKIE, PEER, Target};
use crate::visit::shell::ENDLESS;
use crate::visit::tmux::{Tmux, with_tmux};

use Step::{Asks, Completes, Interrupts, Lines};

enum Step {
    /// Types an expression, each line at its prompt.
    Lines(&'static str),
    /// Types the first text, presses Tab, expects the second, and types the third.
    Completes(&'static str, &'static str, &'static str),
    /// Types an expression that prompts with `?`, and the answer.
    Asks(&'static str, &'static str),
    /// Starts an endless loop, and interrupts it.
    Interrupts,
}

const STEPS: [Step; 40] = [
    Lines("x = 20"),
    Lines("x * 2 + 2"),
    Lines("v(1)"),
    Lines("node()"),
    Lines("{a, [b | _]} = {1.5, [:two, 3]}"),
    Lines("binding()"),
    Lines("double = fn n ->\nn * 2\nend; :defined"),
    Lines("double.(x)"),
    Lines("[1,\n2,\n3]"),
    Lines("|> Enum.sum()"),
    Lines("defmodule Side do\ndef by(n), do: n + 1\nend; :compiled"),
    Lines("Side.by(1)"),
    Lines(":code.delete(Side); :code.purge(Side)"),
    Lines("\"\"\"\nhere\n\"\"\""),
    Lines("1 / Enum.sum([])"),
    Lines("raise \"on purpose\""),
    Lines("throw(:ball)"),
    Lines("exit(:door)"),
    Lines("{:ok, _} = Map.fetch(%{}, x)"),
    Lines("1 + )"),
    Lines("apply(Absent, :call, [])"),
    Lines("[1,\n#iex:break"),
    Lines("x"),
    Completes("String.dupl", "String.duplicate", "(\"ab\", 2)"),
    Completes(":lists.flatl", ":lists.flatlength", "([[1], 2])"),
    Completes("doub", "double", ".(4)"),
    Lines("alias String, as: S"),
    Lines("S.upcase(\"grüße\")"),
    Lines("IO.puts(\"\\u65E5\\u672C\\u8A9E \\u2192\")"),
    Lines("größe = String.length(\"ñandú\")"),
    Lines("<<255, 0>>"),
    Lines("Enum.to_list(1..500)"),
    Lines("Enum.each(1..1000, &IO.puts/1)"),
    Lines(":io.format(\"~p ~s~n\", [{:a, 1}, \"b\"])"),
    Lines("i(:atom)"),
    Lines("send(self(), :hello); flush()"),
    Lines(":io.columns()"),
    Asks("IO.gets(\"name? \")", "Jürgen"),
    Interrupts,
    Lines("1 + 1"),
];

fn remsh(ground: &Target) -> Tmux {
    let mut iex = ground.otp.command(None, "iex");
    iex.args(["--sname", "side@localhost", "--hidden", "--cookie", COOKIE]);
    iex.args([
        "--erl",
        "-dist_listen false -start_epmd false",
        "--remsh",
        PEER,
    ]);
    iex.env("ERL_EPMD_PORT", ground.epmd.port().to_string());
    iex.env("PATH", std::env::var_os("PATH").unwrap());
    Tmux::start(iex.env("LC_ALL", "C.UTF-8").env("HOME", "/nonexistent"))
}

/// Waits for a prompt below the first `above` lines, and returns all lines.
fn prompt(tmux: &Tmux, above: usize) -> Vec<String> {
    let screen = tmux.wait(|screen| {
        let last = screen.trim_end().lines().skip(above).last();
        last.is_some_and(|last| last.trim() == ".." || last.contains(PEER) && last.ends_with('>'))
    });
    screen.trim_end().lines().map(str::to_owned).collect()
}

/// Removes the two differences that Elixir 1.20 shows. OTP's terminal erases `..` once an expression is complete, and the stack
/// trace of a syntax error ends with the functions that have called the parser.
fn comparable(shown: &str) -> String {
    let callers = [":erpc.", ":group.", ":gen_statem.", ":proc_lib."];
    let lines = shown
        .lines()
        .filter(|line| !callers.iter().any(|caller| line.contains(caller)));
    lines.collect::<Vec<_>>().join("\n").replace(" .. ", "    ")
}

/// Takes all steps, and returns what the terminal has shown for each.
fn transcript(tmux: &Tmux, interrupt: impl Fn(&Tmux)) -> Vec<String> {
    let mut screen = prompt(tmux, 0);
    let take = |step: &Step| {
        let first = screen.len() - 1;
        let mut above = screen.len();
        match *step {
            Lines(lines) => {
                for line in lines.lines() {
                    above = prompt(tmux, above - 1).len() + 1;
                    tmux.types("", line, "Enter");
                }
                above -= 1;
            }
            Completes(typed, completed, rest) => {
                tmux.types(">", typed, "Tab");
                tmux.types(completed, rest, "Enter");
            }
            Asks(line, answer) => {
                tmux.types(">", line, "Enter");
                tmux.types("\nname?", answer, "Enter");
            }
            Interrupts => {
                tmux.types(">", ENDLESS, "Enter");
                tmux.wait(|screen| screen.contains("\nbegun\n"));
                interrupt(tmux);
            }
        }
        screen = prompt(tmux, above);
        let shown = screen[first..].join("\n");
        match step {
            // The menu of `iex --remsh` stands before the exit.
            Interrupts => shown[shown.find("** (EXIT)").expect(&shown)..].to_owned(),
            _ => comparable(&shown),
        }
    };
    STEPS.iter().map(take).collect()
}

#[test]
#[ignore = "system"]
fn a_shell_reads_as_in_iex_remsh() {
    with_tmux(|ground| {
        let ours = transcript(&Tmux::beamlink(ground, &["remote", PEER]), |tmux| {
            tmux.press("C-c")
        });
        let theirs = transcript(&remsh(ground), |tmux| {
            tmux.press("C-g");
            tmux.types("-->", "i", "Enter");
            tmux.types("-->", "c", "Enter");
        });
        let pairs = ours.iter().zip(&theirs);
        let different: Vec<_> = pairs.filter(|(ours, theirs)| ours != theirs).collect();
        assert!(different.is_empty(), "ours, theirs: {different:#?}");
    });
}
