//! Commands in the surroundings of a server: shared pipes, containers, `TMOUT` and ssh.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use beamlink::otp::pubsub::PubSub;
use interop::{Missing, SpawnGuarded as _};

use crate::harness::run_non_blocking;
use crate::visit::beside::{bare, expect};
use crate::visit::ground::{COOKIE, LIMIT, PEER, Target, beamlink, signal, with_one};

#[test]
fn code_and_its_output_pass_streams_that_would_block() {
    with_one(|ground| {
        let print = r#"IO.puts(String.duplicate("x", 3_000_000)); :done"#;
        for (words, input, end) in [
            (&["rpc", PEER][..], print, "xxx\n:done\n"),
            (&["rpc", PEER, "IO.gets(\"\")"], "typed\n", "\"typed\\n\"\n"),
            (&["remote", PEER], "6 * 7\n", "42\n"),
            (&["term", "decode"], "836101", "1\n"),
        ] {
            let command = beamlink(ground.epmd.port(), words);
            let (status, output) = run_non_blocking(command, input.as_bytes());
            let output = String::from_utf8(output).unwrap();
            let start: String = output.chars().take(500).collect();
            assert!(
                status == Some(0) && output.contains(end),
                "{words:?}: {start}"
            );
            assert!(input != print || output.len() > 3_000_000);
        }
    });
}

/// Returns whether this user can create namespaces, and reports the test as skipped if not.
fn has_namespaces() -> bool {
    let status = Command::new("unshare").args(["-pmf", "true"]).status();
    let has_namespaces = status.is_ok_and(|status| status.success());
    if !has_namespaces {
        Missing("`unshare -pm` fails, which needs root".to_owned()).skip();
    }
    has_namespaces
}

/// Returns `command` behind the words of `wrapper`, with its variables.
fn wrapped(wrapper: &[&str], command: &Command) -> Command {
    let variables = command.get_envs();
    let mut wrapped = Command::new(wrapper[0]);
    wrapped.args(&wrapper[1..]).arg(command.get_program());
    wrapped.args(command.get_args());
    wrapped.envs(variables.filter_map(|(name, value)| Some((name, value?))));
    wrapped.stdout(Stdio::piped()).stderr(Stdio::piped());
    wrapped
}

#[test]
#[ignore = "system"]
fn signals_stop_process_1_unless_it_handles_or_ignores_them() {
    if !has_namespaces() {
        return;
    }
    with_one(|ground| {
        let rpc = &["rpc", PEER, "Process.sleep(:infinity)"][..];
        for (words, disposition, signals, status) in [
            (rpc, "--default-signal", "INT", 130),
            (rpc, "--default-signal", "TERM", 143),
            (rpc, "--default-signal", "HUP", 129),
            (rpc, "--ignore-signal=HUP", "HUP TERM", 143),
            (&["logs", PEER], "--default-signal", "TERM", 0),
            (&["logs", PEER], "--default-signal", "HUP", 129),
        ] {
            ground.beam.wait_until("Node.list(:hidden)", "[]", LIMIT);
            let wrapper = ["unshare", "-pf", "--kill-child", "env", disposition];
            let mut command = wrapped(&wrapper, &beamlink(ground.epmd.port(), words));
            let mut unshare = command.spawn_guarded().unwrap();
            ground
                .beam
                .wait_until("length(Node.list(:hidden))", "1", LIMIT);
            sleep(Duration::from_secs(2));
            let children = format!("/proc/{0}/task/{0}/children", unshare.id());
            let pid = fs::read_to_string(children)
                .unwrap()
                .trim()
                .parse()
                .unwrap();
            signals.split(' ').for_each(|name| signal(pid, name));
            let begin = Instant::now();
            while unshare.try_wait().unwrap().is_none() {
                assert!(begin.elapsed() < LIMIT, "{words:?} ignores {signals}");
                sleep(Duration::from_millis(20));
            }
            assert_eq!(
                unshare.wait().unwrap().code(),
                Some(status),
                "{words:?} {signals}"
            );
        }
    });
}

#[test]
fn tmout_stops_nothing_at_the_far_end() {
    with_one(|ground| {
        let directory = tempfile::tempdir().unwrap();
        let profile = directory.path().join("profile");
        fs::write(&profile, "readonly TMOUT\n").unwrap();
        let read_only = format!("TMOUT=1 BASH_ENV={} bash -s", profile.display());
        for via in ["TMOUT=1 bash --posix -s", &read_only] {
            let words = ["rpc", PEER, "--via", via, "Process.sleep(1500); :done"];
            expect(&mut bare(ground, &words), 0, ":done");
            let via = beamlink::node::Via::open(via, None).unwrap();
            sleep(Duration::from_millis(1500));
            assert_eq!(via.names("localhost", ground.epmd.port()).unwrap().len(), 1);
        }
    });
}

/// On RHEL and Amazon Linux, `/bin/sh` is bash.
#[test]
#[ignore = "system"]
fn tmout_stops_no_watchdog_and_reaches_the_program() {
    if !has_namespaces() {
        return;
    }
    let bash_as_sh = r#"mount --bind /bin/bash "$(realpath /bin/sh)" && TMOUT=1 exec "$@""#;
    let wrapper = ["unshare", "-m", "bash", "-c", bash_as_sh, "bash"];
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    with_one(|ground| {
        let words = ["rpc", PEER, "--via", "env", "Process.sleep(4500); :done"];
        expect(&mut wrapped(&wrapper, &bare(ground, &words)), 0, ":done");

        let mut elixir = Command::new("elixir");
        let run = r#"Beamlink.Program.run(["sh", "-c", "sleep 2; echo has $TMOUT"])"#;
        elixir
            .arg("-r")
            .arg(root.join("elixir/lib/beamlink/program.ex"));
        expect(&mut wrapped(&wrapper, elixir.args(["-e", run])), 0, "has 1");
    });
    let script = r#"sleep 2 & child=$!; { echo $child; sleep 3; } | sh "$0" NO=mark & wait $child"#;
    let mut kit = Command::new("sh");
    kit.args(["-c", script]);
    kit.arg(root.join("crates/testing/src/process/watchdog.sh"));
    expect(&mut wrapped(&wrapper, &kit), 0, "");
}

/// A command for `--via` that counts its starts, and can be made to fail.
pub(crate) struct Login(tempfile::TempDir, &'static str);

impl Login {
    pub(crate) fn new(name: &'static str) -> Login {
        // Name the directory by digits, because random letters could spell `ssh`.
        let prefix = rand::random::<u64>().to_string();
        let directory = tempfile::Builder::new()
            .rand_bytes(0)
            .prefix(&prefix)
            .tempdir();
        let login = Login(directory.unwrap(), name);
        let script = r#"cd "${0%/*}"; echo >>starts; [ ! -e down ] && exec "$@""#;
        fs::write(login.0.path().join(name), script).unwrap();
        login
    }

    pub(crate) fn command(&self) -> String {
        format!("sh {}", self.0.path().join(self.1).display())
    }

    pub(crate) fn starts(&self) -> usize {
        fs::read(self.0.path().join("starts")).map_or(0, |lines| lines.len())
    }

    /// Makes the command fail, or work again.
    pub(crate) fn set_down(&self, is_down: bool) {
        let down = self.0.path().join("down");
        match is_down {
            true => fs::write(down, "").unwrap(),
            false => fs::remove_file(down).unwrap(),
        }
    }

    /// Closes the connection, and returns how often the command is started in the next seconds.
    fn starts_in_an_outage(&self, ground: &mut Target) -> usize {
        ground
            .beam
            .wait_until("length(Node.list(:hidden))", "1", LIMIT);
        sleep(Duration::from_secs(1));
        let before = self.starts();
        self.set_down(true);
        ground
            .beam
            .value("Enum.each(Node.list(:hidden), &Node.disconnect/1)");
        ground.until(|| self.starts() >= before + 2, true);
        sleep(Duration::from_secs(5));
        self.set_down(false);
        self.starts() - before
    }
}

#[test]
#[ignore = "system"]
fn only_failed_logins_with_ssh_slow_down_a_waiting_command() {
    with_one(|ground| {
        for name in ["ssh", "docker"] {
            let login = Login::new(name);
            ground.beam.wait_until("Node.list(:hidden)", "[]", LIMIT);
            let words = ["logs", PEER, "--wait", "--via", &login.command()];
            let _logs = bare(ground, &words).spawn_guarded().unwrap();
            let starts = login.starts_in_an_outage(ground);
            assert_eq!(starts == 2, name == "ssh", "{name}: {starts}");
            ground
                .beam
                .wait_until("length(Node.list(:hidden))", "1", LIMIT);
        }
        // There are at most two rounds: the first, and one at the end of `--wait`.
        let login = Login::new("ssh");
        let words = ["validate", PEER, "--expect", "2", "--via", &login.command()];
        expect(&mut bare(ground, &words), 1, "");
        let once = login.starts();
        expect(bare(ground, &words).args(["--wait", "5"]), 1, "");
        assert!(login.starts() <= 3 * once, "{}", login.starts());
        // A round whose login fails does not log in again.
        let before = login.starts();
        let mut validate = bare(ground, &words);
        let mut validate = validate.args(["--wait", "9"]).spawn_guarded().unwrap();
        ground.until(|| login.starts() >= before + once, true);
        sleep(Duration::from_secs(1));
        login.set_down(true);
        validate.wait().unwrap();
        assert!(login.starts() <= before + once + 1, "{}", login.starts());
    });
}

#[test]
#[ignore = "system"]
fn a_visitor_waits_between_logins_but_its_calls_do_not() {
    with_one(|ground| {
        let login = Login::new("ssh");
        let connect = beamlink::connect(PEER).epmd_port(ground.epmd.port());
        let connect = connect.cookie(COOKIE).via(&login.command()).reconnect();
        let visitor = ground.run(connect.into_future()).unwrap();
        let pubsub = PubSub::new(visitor.runtime(), "App.PubSub").unwrap();
        let _runs = ground.run(async { pubsub.subscribe::<u8>("runs").unwrap() });
        assert_eq!(login.starts_in_an_outage(ground), 2);
        let before = login.starts();
        let call = async { visitor.eval::<u8>("1").await };
        assert_eq!(ground.run(call).unwrap(), 1);
        assert_eq!(login.starts(), before + 1);
    });
}
