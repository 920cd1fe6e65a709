//! A test takes nothing from the developer's shell, leaves no process there, and reports its skips.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::symlink;
use std::process::{Command, Stdio};
use std::time::Instant;

use interop::{Otp, SpawnGuarded as _};

use crate::harness::{INNER, LONG_LIMIT, on_ground, this_test_again};

const CHECKOUT: &str = env!("CARGO_MANIFEST_DIR");
/// A name of the kind that Cargo gives to a test program.
const TEST: &str = "integration-0123456789abcdef";

#[track_caller]
fn stdout_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Gives the runner a shell under the name `program`, and returns the output of its `script`.
fn through_runner(program: &str, script: &str, env: &[(&str, &str)]) -> String {
    let directory = tempfile::tempdir().unwrap();
    let program = directory.path().join(program);
    symlink("/bin/bash", &program).unwrap();
    let mut runner = Command::new(format!("{CHECKOUT}/scripts/cargo-runner"));
    runner.arg(program).args(["-ec", script]);
    stdout_of(runner.envs(env.iter().copied()))
}

/// Returns the variables that a column of the tables in `page` names.
fn variables(page: &str, column: usize) -> Vec<&str> {
    let cells = page.lines().filter_map(|row| row.split('|').nth(column));
    let is_variable = |word: &&str| word.contains('_') && *word == word.to_uppercase();
    let words = cells.flat_map(|cell| cell.split(['`', '=']));
    words.filter(is_variable).collect()
}

/// Exports `names`, and returns those that `program` sees.
fn inherited<'a>(program: &str, names: &[&'a str]) -> Vec<&'a str> {
    let env = Vec::from_iter(names.iter().map(|name| (*name, "two\nlines")));
    let seen = through_runner(program, "compgen -e", &env);
    let is_seen = |name: &&str| seen.lines().any(|line| line == *name);
    names.iter().copied().filter(is_seen).collect()
}

/// After `source .env.cluster`, `connect` in a test's process took the exported cookie.
#[test]
fn every_setting_reaches_cargo_run_and_none_reaches_a_test() {
    let settings = variables(include_str!("../docs/CONFIGURATION.md"), 3);
    assert!(settings.contains(&"RELEASE_COOKIE"), "{settings:?}");
    assert_eq!(inherited("beamlink", &settings), settings);
    for program in [TEST, "rust_out"] {
        assert_eq!(inherited(program, &settings), [""; 0]);
    }
    for name in settings {
        let is_unset = std::env::var_os(name).is_none();
        assert!(is_unset, "{name} is set: run `cargo test` in the checkout");
    }
}

#[test]
fn the_variables_for_the_tests_reach_them() {
    let offered = variables(include_str!("../CONTRIBUTING.md"), 1);
    assert!(offered.contains(&"EX_ESDB_PATH"), "{offered:?}");
    assert_eq!(inherited(TEST, &offered), offered);
}

#[test]
fn a_beam_starts_behind_shims_although_its_test_replaces_home() {
    on_ground(Otp::host(), |otp| {
        let home = tempfile::tempdir().unwrap();
        let path = std::env::var("PATH").unwrap();
        fs::write(home.path().join("path"), &path).unwrap();
        let script = "#!/bin/sh -e\nPATH=$(cat ~/path)\nMIX_HOME=~ exec \"${0##*/}\" \"$@\"";
        // A script that this process wrote could be busy, because other tests fork meanwhile.
        let write = "echo \"$0\" | tee elixir >erl && chmod +x elixir erl";
        let mut shell = Command::new("sh");
        stdout_of(shell.args(["-c", write, script]).current_dir(&home));
        let home = home.path().to_str().unwrap();
        let env = [("HOME", home), ("PATH", &format!("{home}:{path}"))];
        let script = "HOME=/nonexistent elixir -e 'IO.write(System.otp_release())'";
        let release = through_runner(TEST, script, &env);
        assert_eq!(otp.version().split('.').next(), Some(&*release));
        // asdf and mise keep Hex in the installation.
        assert_eq!(through_runner(TEST, "echo $MIX_HOME", &env).trim(), home);
    });
}

/// A greeting in `~/.iex.exs` appeared in the output that the tests of `remote` compare.
#[test]
fn a_test_has_the_files_of_the_home_directory_except_those_that_a_beam_evaluates() {
    on_ground(Otp::host(), |_| {
        let (erlang, elixir) = ("io:format(\"greeting\").", "IO.puts(\"greeting\"); []");
        for (file, code, program) in [
            (".erlang", erlang, "erl -noshell -s init stop"),
            (
                ".config/erlang/.erlang",
                erlang,
                "erl -noshell -s init stop",
            ),
            (".iex.exs", elixir, "(echo 'System.halt()'; yes '') | iex"),
            (".mix/config.exs", elixir, "mix local"),
        ] {
            let home = tempfile::tempdir().unwrap();
            for (file, text) in [
                (file, code),
                (".mix/rebar3", "re"),
                (".hex/cache", "tained"),
            ] {
                let path = home.path().join(file);
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, text).unwrap();
            }
            let env = [("HOME", home.path().to_str().unwrap())];
            let script = format!(
                "unset MIX_HOME MIX_XDG XDG_CONFIG_HOME; cd /; {program}; \
                 cat ~/.mix/rebar3 ~/.hex/cache"
            );
            let of_user = through_runner("beamlink", &script, &env);
            assert!(of_user.contains("greeting"), "{file}: {of_user}");
            let [mix, config] = [".mix", ".config"].map(|name| format!("{}/{name}", env[0].1));
            let env = [env[0], ("MIX_HOME", &mix), ("XDG_CONFIG_HOME", &config)];
            let of_test = through_runner(TEST, &script, &env);
            assert!(!of_test.contains("greeting"), "{file}: {of_test}");
            assert!(of_test.ends_with("retained"), "{file}: {of_test}");
        }
    });
}

/// A node that a failed test had left kept the pipe of `cargo test | tee` open.
#[test]
fn a_test_that_fails_leaves_no_process() {
    if std::env::var_os(INNER).is_some() {
        let seconds = LONG_LIMIT.as_secs().to_string();
        let mut shell = Command::new("sh");
        shell.args(["-c", "sleep $0 & echo; exec sleep $0", &seconds]);
        let mut shell = shell.stdout(Stdio::piped()).spawn_guarded().unwrap();
        BufReader::new(shell.stdout.take().unwrap()).lines().next();
        panic!("on purpose");
    }
    let begin = Instant::now();
    // This returns when the last process has closed the inherited stderr.
    let output = this_test_again().output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("on purpose"));
    assert!(begin.elapsed() < LONG_LIMIT);
}

#[test]
fn no_test_spawns_a_process_without_a_guard() {
    let mut grep = Command::new("grep");
    grep.args(["-rn", r"\.spawn[(])", "tests", "interop/tests"]);
    let found = grep.current_dir(CHECKOUT).output().unwrap();
    assert_eq!(found.status.code(), Some(1), "use spawn_guarded: {found:?}");
}

#[test]
fn the_summary_counts_each_skipped_test_once_and_groups_the_reasons() {
    let shared = (0..300).map(|number| format!("SKIPPED beam::test_{number}: no elixir\n"));
    let log = String::from_iter(shared)
        + "test other ... SKIPPED beam::test_7: off: ::1\nSKIPPED beam::test_7: off: ::1\n\
           SKIPPED mix test of host: no mix\n\
           test result: ok. 400 passed; 0 failed;\ntest result: FAILED. 9 passed; 1 failed;\n";
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, log).unwrap();
    assert_eq!(
        stdout_of(Command::new(format!("{CHECKOUT}/scripts/count-tests")).arg(file.path())),
        "Rust tests: 410 started, 1 failed, 300 skipped wholly or in part\n\
         Skipped 300: no elixir\nSkipped 1: off: ::1\n  beam::test_7\n\
         Skipped 1: no mix\n  mix test of host\n"
    );
}

#[test]
fn on_another_system_the_test_script_says_that_it_needs_linux() {
    let mut test = Command::new("bash");
    // Replace Cargo too, so that a script without the check starts no tests.
    let mocks = "uname() { echo Darwin; }; cargo() { false; }; export -f uname cargo";
    test.args(["-c", &format!("{mocks}; scripts/test")]);
    let output = test.current_dir(CHECKOUT).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.contains("the tests need Linux"), "{output:?}");
    assert_eq!(output.status.code(), Some(2));
}

/// The `regcomp` of macOS refuses such a pattern, so that it matches nothing.
#[test]
fn no_script_has_a_regular_expression_with_an_empty_alternative() {
    let mut grep = Command::new("grep");
    grep.args(["-rnE", r"[(][|]|[^ |][|][)]|[^ |][|][|][^ |]"]);
    grep.args(["--exclude-dir=released-api", "scripts", ".ci"]);
    let found = grep.current_dir(CHECKOUT).output().unwrap();
    assert_eq!(found.status.code(), Some(1), "{found:?}");
}
