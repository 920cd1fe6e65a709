//! `--via`, with commands whose far end is this host.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use beamlink::node::{Via, ViaError};
use interop::{Missing, Otp, SpawnGuarded as _};

use crate::harness::on_ground;
use crate::visit::beside::{bare, expect};
use crate::visit::ground::{COOKIE, LIMIT, PEER, Said, Target, signal, with_one};
use crate::visit::tmux::{Tmux, with_tmux};

/// Prints a banner, and hands its words to another shell, as ssh does.
const LIKE_SSH: &str = r#"sh -c 'printf "Welcome\nto db1"; exec sh -c "$*"' ssh"#;

fn find(program: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap();
    env::split_paths(&path)
        .map(|it| it.join(program))
        .find(|it| it.exists())
}

/// Returns the command lines of the processes whose environment contains `text`.
fn processes_with(text: &Path) -> Vec<String> {
    let read = |path| String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned();
    let all = fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .map(|entry| entry.path());
    let marked = all.filter(|it| read(it.join("environ")).contains(text.to_str().unwrap()));
    marked.map(|it| read(it.join("cmdline"))).collect()
}

/// Tries a far end that has only `programs`, where the relay must be `relay`.
fn relays(ground: &mut Target, programs: &str, place: impl Fn(&str) -> PathBuf, relay: &str) {
    let bin = tempfile::tempdir().unwrap();
    for program in programs.split(' ') {
        symlink(place(program), bin.path().join(program)).unwrap();
    }
    let via = format!("PATH={}", bin.path().display());
    let bytes = "IO.write(String.duplicate(\"ä\\r\\n\\0\", 200_000))";
    let said = expect(
        &mut bare(ground, &["rpc", ".", "--via", &via, bytes]),
        0,
        PEER,
    );
    assert!(said.stdout.starts_with(&"ä\r\n\0".repeat(200_000)));
    expect(
        &mut bare(ground, &["ping", "app=1", "--via", &via]),
        13,
        "the far end cannot connect",
    );

    for is_killed in [true, false] {
        ground.beam.wait_until("Node.list(:hidden)", "[]", LIMIT);
        let mut logs = bare(ground, &["logs", "--via", &via])
            .spawn_guarded()
            .unwrap();
        ground
            .beam
            .wait_until("length(Node.list(:hidden))", "1", LIMIT);
        let running = processes_with(bin.path()).concat();
        assert!(
            running.contains(relay) && !running.contains(COOKIE),
            "{running}"
        );
        if is_killed {
            signal(logs.id(), "KILL");
        } else {
            ground.beam.value("Node.disconnect(hd(Node.list(:hidden)))");
        }
        assert!(!logs.wait().unwrap().success());
        ground.until(|| processes_with(bin.path()), Vec::new());
    }
}

#[test]
fn bash_or_else_a_vm_relays_and_nothing_is_left() {
    // The far end must see the files of the node, so this needs the release of this host.
    let ground = Otp::host().and_then(|otp| Target::of(&otp, PEER));
    on_ground(ground, |mut ground| {
        let place = |program: &str| find(program).unwrap();
        relays(&mut ground, "sh id cat dd bash", place, "/dev/tcp");
        relays(&mut ground, "sh id cat tr", place, "beam.smp");
    });
}

#[test]
#[ignore = "system"]
fn busybox_relays_and_nothing_is_left() {
    let busybox = find("busybox").ok_or_else(|| Missing("busybox is not installed".into()));
    on_ground(busybox, |busybox| {
        with_one(|ground| {
            relays(ground, "sh id cat dd nc", |_| busybox.clone(), "exec 3<&0");
        });
    });
}

#[test]
fn all_nodes_are_reached_through_a_second_shell_and_a_banner() {
    with_one(|ground| {
        let mut others = ground.with_two_more();
        let run = |words: &[&str], status, part| {
            expect(bare(ground, words).args(["--via", LIKE_SSH]), status, part).stdout
        };
        let names = run(
            &["rpc", "app", "--all", "node()"],
            0,
            "app@localhost: :app@localhost",
        );
        assert_eq!(names.lines().count(), 3, "{names}");
        run(&["doctor", PEER], 0, "3 of 3 nodes answered");
        run(&["validate", PEER, "--expect", "3"], 0, "not checked");
        run(&["names"], 0, "name b at port");
        run(&["ping", "d", "--settings-of", "app"], 12, "knows no node");

        others[0].freeze();
        let words = ["rpc", "app", "--all", "node()", "--via", LIKE_SSH];
        let said = Said::of(&bare(ground, &words).output().unwrap());
        // If the node has died meanwhile, another status is right, so that is checked first.
        others[0].thaw();
        assert_eq!(others[0].value("node()"), ":b@localhost");
        let has_answer = said.stdout.contains("c@localhost: :c@localhost");
        assert!(said.status == Some(16) && has_answer, "{said:?}");
    });
}

#[test]
#[ignore = "system"]
fn the_command_can_ask_on_the_terminal_and_outlives_ctrl_c() {
    with_tmux(|ground| {
        let asks = "printf Password: >&2; read it </dev/tty && [ $it = sesame ] &&";
        for signals in ["--default-signal", "--ignore-signal=TTIN,TTOU"] {
            let mut remote = Command::new("env");
            remote.args([
                signals,
                env!("CARGO_BIN_EXE_beamlink"),
                "remote",
                "--via",
                asks,
            ]);
            let tmux = Tmux::start(remote.env("ERL_EPMD_PORT", ground.epmd.port().to_string()));
            tmux.wait(|screen| screen.contains("Password:"));
            tmux.types("", "sesame", "Enter");
            tmux.wait(|screen| screen.contains(")1>"));
            tmux.types("", "IO.puts(6 * 7); Process.sleep(:infinity)", "Enter");
            tmux.wait(|screen| screen.contains("42"));
            tmux.press("C-c");
            tmux.wait(|screen| screen.contains("interrupted"));
        }
    });
}

/// sudo makes the terminal raw, and a pager only turns echo and line editing off.
#[test]
#[ignore = "system"]
fn the_terminal_loses_the_modes_of_the_command_and_keeps_those_of_a_pager() {
    with_tmux(|ground| {
        let (stopped, ignored) = ("--default-signal", "--ignore-signal=TTIN,TTOU");
        for (signals, before, meanwhile, after) in [
            (stopped, "sane", "raw -echo", "isig icanon echo"),
            (ignored, "sane", "raw -echo", "isig icanon echo"),
            (
                ignored,
                "sane",
                "-echo </dev/tty; exit 1",
                "isig icanon echo",
            ),
            (stopped, "-icanon -echo", "sane", "isig -icanon -echo"),
            (ignored, "sane", "-icanon -echo", "isig -icanon -echo"),
        ] {
            let script = format!(
                "stty {before}; env {signals} \"$0\" ping app --via 'stty {meanwhile} </dev/tty;'; \
                 echo modes $(stty -a | grep -Eow -e '-?(isig|icanon|echo)') end; read line"
            );
            let mut shell = Command::new("sh");
            shell.args(["-c", &script, env!("CARGO_BIN_EXE_beamlink")]);
            let tmux = Tmux::start(shell.env("ERL_EPMD_PORT", ground.epmd.port().to_string()));
            let (expected, fails) = (format!("modes {after} end"), meanwhile.contains("exit"));
            tmux.wait(|screen| screen.contains("pong") != fails && screen.contains(&expected));
        }
    });
}

#[test]
fn a_printed_command_names_the_node_and_the_way_but_no_secret() {
    with_one(|ground| {
        ground.beam.value(
            "for {own, other} <- [one: :two, two: :one], do: Process.register(spawn(fn -> \
             receive do _ -> GenServer.call(other, :x, :infinity) end end), own); send(:one, :go)",
        );
        let inspect = |more: &[&str]| {
            bare(
                ground,
                &[&["inspect", "app", "--interval", "1"], more].concat(),
            )
        };
        expect(
            &mut inspect(&["--via", "env"]),
            1,
            "rpc app@localhost --via=env --settings-of=",
        );
        let by_variable = r#"rpc app@localhost --via="${BEAMLINK_VIA:?}""#;
        expect(inspect(&[]).env("BEAMLINK_VIA", "env"), 1, by_variable);
        let mut with_secret = inspect(&["--via", "TOKEN=s3cret"]);
        expect(&mut with_secret, 1, by_variable);
        // The variable leads elsewhere.
        let said = expect(with_secret.env("BEAMLINK_VIA", "false"), 1, "${SAME_VIA:?");
        assert!(!said.stdout.contains("BEAMLINK_VIA"), "{said:?}");
    });
}

#[test]
fn a_command_that_does_not_work_is_explained() {
    let ping = |more: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
        command.args(["ping", "."]).args(more);
        command
    };
    for (via, status, part) in [
        ("sh -c 'sh </dev/null'", 2, "need -i"),
        ("script -q /dev/null -c", 2, "opens a terminal"),
        (
            "sh -c 'printf \"/ $ \"; exec sleep 60'",
            2,
            "opens a terminal",
        ),
        (
            "PATH=/nonexistent",
            13,
            "if the far end has no shell, forward",
        ),
        ("sh -c 'echo no such pod >&2; exit 3'", 13, "no such pod"),
        (
            "sh -c 'echo no such pod; exit 3'",
            13,
            "status: 3: no such pod",
        ),
    ] {
        expect(&mut ping(&["--via", via]), status, part);
    }
    expect(
        &mut ping(&["--via", "sh -c 'exec sleep 600'", "--timeout", "1"]),
        16,
        "within 1s",
    );

    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("env"), "BEAMLINK_VIA=touch ran").unwrap();
    let mut from_file = ping(&["--env-file", "env"]);
    expect(
        from_file.current_dir(&directory),
        2,
        "an env file cannot set it",
    );
    assert!(!directory.path().join("ran").exists());
}

#[tokio::test]
async fn an_empty_command_is_refused() {
    let error = beamlink::connect(".").via(" ").await.unwrap_err();
    assert_eq!(error, ViaError::Empty.into());
}

#[test]
fn the_client_of_fly_gets_a_shell_for_which_it_opens_no_terminal() {
    let fly =
        r#"fly() { case $4 in sh | /bin/sh) script -q /dev/null -c $4 ;; *) $4 ;; esac; }; fly"#;
    Via::open(&format!("{fly} ssh console -C"), None).unwrap();
    let error = Via::open(&format!("{fly} ssh console -X"), None).unwrap_err();
    assert_eq!(error, ViaError::Terminal);
}

#[test]
fn a_host_is_never_code_or_an_option() {
    let via = Via::open("env", None).unwrap();
    for host in ["$(exit)", "a;exit", "-e", "a/../b", "a\nexit", ""] {
        let error = via.connect(host, 1).unwrap_err();
        let is_refused = matches!(&error, ViaError::Unreachable { reason, .. }
            if reason == "not a host name or an address");
        assert!(is_refused, "{host}: {error}");
    }
}
