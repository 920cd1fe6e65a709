//! Under a memory limit, large input is refused and does not abort the command.

use std::fs::File;
use std::process::{Command, Stdio};

use interop::SpawnGuarded as _;

use crate::visit::ground::{LIMIT, PEER, Said, Target, beamlink, with_one};

/// Returns the command with 512 MiB of data, which allows 8 MiB or 524,288 terms.
fn command(ground: &Target, words: &[&str]) -> Command {
    under("-d 524288", ground, words)
}

fn under(ulimit: &str, ground: &Target, words: &[&str]) -> Command {
    let inner = beamlink(ground.epmd.port(), words);
    let mut command = Command::new("/bin/sh");
    command.args(["-c", &format!("ulimit {ulimit} && exec \"$@\""), "sh"]);
    command
        .arg(inner.get_program())
        .args(inner.get_args())
        .env_clear();
    command.envs(
        inner
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?))),
    );
    command
}

fn limited(ground: &Target, words: &[&str], stdin: Stdio) -> Said {
    Said::of(&command(ground, words).stdin(stdin).output().unwrap())
}

#[test]
fn large_messages_and_endless_input_are_refused() {
    with_one(|ground| {
        let prints = "[io:put_chars(binary:copy(<<0>>, 4000000)) || _ <- [1, 2, 3]]";
        for (words, status) in [
            (
                &["rpc", PEER, "--erlang", "binary:copy(<<0:8000>>, 30000)"][..],
                18,
            ),
            (&["apply", PEER, "lists", "duplicate", "[600000, []]"], 18),
            (
                &[
                    "rpc",
                    PEER,
                    "--erlang",
                    "io:put_chars(binary:copy(<<0:8000>>, 9000))",
                ],
                18,
            ),
            (&["rpc", PEER, "--json", "--erlang", prints], 19),
            (&["rpc", PEER], 2),
            (&["rpc", PEER, "IO.gets(\"\")"], 2),
            (&["remote", PEER], 2),
            (&["term", "encode"], 2),
            (&["term", "decode", "--from", "raw"], 2),
        ] {
            let said = limited(ground, words, File::open("/dev/zero").unwrap().into());
            assert_eq!(said.status, Some(status), "{words:?}: {}", said.stderr);
            assert!(
                (said.stdout + &said.stderr).contains("raise the memory limit"),
                "{words:?}"
            );
        }
        let bound = [
            "rpc",
            PEER,
            "--erlang",
            "B = binary:copy(<<0:8000>>, 9000), ok",
        ];
        assert_eq!(limited(ground, &bound, Stdio::null()).stdout, "ok\n");
        let below = ["apply", PEER, "lists", "duplicate", "[500000, []]"];
        assert_eq!(
            limited(ground, &below, Stdio::null()).stdout.len(),
            2_000_001
        );
        assert_eq!(ground.beam.log(), "[]");
    });
}

#[test]
fn a_node_under_a_memory_limit_survives_a_message_that_exceeds_it() {
    with_one(|ground| {
        // It arrives in 4 MB, and each process that decodes such a message would take 160 MB.
        let call = "spawn(fn -> :rpc.call(:small@localhost, :erlang, :length, \
            [List.duplicate([], 4_000_000)]) end)";
        let listed = ":small@localhost in Node.list(:hidden)";
        let words = [
            "join",
            "--no-gossip",
            "--hidden",
            "--name",
            "small@localhost",
        ];
        let words = [&words[..], &["--peer", PEER]].concat();
        let mut command = command(ground, &words);
        let child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn_guarded()
            .unwrap();
        let id = rustix::process::Pid::from_child(&child);
        // A scope would wait for the node forever if the test failed.
        let output = std::thread::spawn(|| child.wait_with_output().unwrap());
        ground.beam.wait_until(listed, "true", LIMIT);
        let down = "receive do: ({:nodedown, _} -> :ok)";
        ground.beam.value(&format!(
            "Node.monitor(:small@localhost, true); {call}; {down}"
        ));
        let _ = rustix::process::kill_process(id, rustix::process::Signal::TERM);
        let said = Said::of(&output.join().unwrap());
        assert_eq!(said.status, Some(0), "{}", said.stderr);
        assert!(said.stderr.contains("memory limit"), "{}", said.stderr);
    });
}

#[test]
fn pids_are_printed_as_their_node_prints_them() {
    with_one(|ground| {
        let said = limited(
            ground,
            &["apply", PEER, "erlang", "whereis", "[init]"],
            Stdio::null(),
        );
        assert_eq!(said.stdout, "#PID<0.0.0>\n");
    });
}

#[test]
fn an_idle_node_leaves_its_address_space_to_messages() {
    with_one(|ground| {
        let words = ["join", PEER, "--no-gossip", "--name", "zz@localhost"];
        let mut command = under("-v 1000000", ground, &words);
        command
            .env("TOKIO_WORKER_THREADS", "2")
            .stderr(Stdio::null());
        let mut child = command.spawn_guarded().unwrap();
        ground
            .beam
            .wait_until(":zz@localhost in Node.list()", "true", LIMIT);
        let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
        let mut words = status.split_whitespace().skip_while(|it| *it != "VmSize:");
        assert!(
            words.nth(1).unwrap().parse::<u64>().unwrap() < 250_000,
            "{status}"
        );
    });
}
