//! Code whose output nobody reads, as after `| head`, finishes, or the status says that it did not.

use std::fs::File;
use std::io::Write;
use std::process::Stdio;

use interop::{ChildGuard, SpawnGuarded as _};

use crate::harness::closed_pipe;
use crate::visit::ground::{PEER, Said, Target, beamlink, with_one};

/// Starts `code` with each command that runs code.
fn start(ground: &Target, code: &str, stdout: fn() -> Stdio) -> [ChildGuard; 3] {
    let arguments = format!("[{code:?}]");
    let apply = ["apply", PEER, "Code", "eval_string", &arguments];
    [&["rpc", PEER][..], &["remote", PEER], &apply].map(|words| {
        let mut command = beamlink(ground.epmd.port(), words);
        let command = command.stdin(Stdio::piped()).stdout(stdout());
        let mut child = command.spawn_guarded().unwrap();
        // `apply` reads none, and may have exited.
        let _ = writeln!(child.stdin.take().unwrap(), "{code}");
        child
    })
}

#[test]
fn short_code_finishes_without_a_reader() {
    with_one(|ground| {
        let full = || File::create("/dev/full").unwrap().into();
        let code = "for i <- 1..20, do: (IO.puts(i); Process.sleep(5)); \
            Agent.update(:finished, & &1 + 1)";
        ground
            .beam
            .value("Agent.start(fn -> 0 end, name: :finished)");
        for (stdout, status) in [(closed_pipe as fn() -> Stdio, 0), (full, 19)] {
            for child in start(ground, code, stdout) {
                let said = Said::of(&child.wait_with_output().unwrap());
                assert_eq!(said.status, Some(status), "{said:?}");
            }
            let finished = "Agent.get_and_update(:finished, &{&1, 0})";
            assert_eq!(ground.beam.value(finished), "3");
        }
    });
}

#[test]
fn code_that_is_stopped_for_lack_of_a_reader_is_status_19() {
    with_one(|ground| {
        ground.leaving_no_process(|ground| {
            let code = "for i <- Stream.interval(20), do: IO.puts(i)";
            for child in start(ground, code, closed_pipe) {
                let said = Said::of(&child.wait_with_output().unwrap());
                assert_eq!(said.status, Some(19), "{said:?}");
                assert!(said.stderr.contains("stopped before its end"), "{said:?}");
            }
        });
    });
}
