//! Under a memory limit, large input is refused and does not abort the command.

use std::fs::File;
use std::process::{Command, Stdio};

use crate::visit::ground::{PEER, Said, Target, beamlink, with_one};

/// Runs the command with 512 MiB of data, which allows 8 MiB or 524,288 terms.
fn limited(ground: &Target, words: &[&str], stdin: Stdio) -> Said {
    let inner = beamlink(ground.epmd.port(), words);
    let mut command = Command::new("/bin/sh");
    command.args(["-c", "ulimit -d 524288 && exec \"$@\"", "sh"]);
    command
        .arg(inner.get_program())
        .args(inner.get_args())
        .env_clear();
    command.envs(
        inner
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?))),
    );
    Said::of(&command.stdin(stdin).output().unwrap())
}

#[test]
fn large_messages_and_endless_input_are_refused() {
    with_one("large_messages_and_endless_input_are_refused", |ground| {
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
