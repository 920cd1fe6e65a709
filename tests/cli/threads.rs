//! The threads of the command: what they cost, and what happens if the system refuses one.

use std::io::Read as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use interop::SpawnGuarded as _;

use crate::cli::join::{Join, LONG};

/// Gives each thread a stack of 1 GiB.
const STACK: (&str, &str) = ("RUST_MIN_STACK", "1073741824");

/// Returns a beamlink whose address space fits only `threads` stacks of [`STACK`]. Unlike a limit
/// on processes, this one applies to root, and does not count the user's other processes.
fn with_room_for(threads: u64) -> Command {
    let mut command = Command::new("prlimit");
    let limit = format!("--as={}:", (threads << 30) + (900 << 20));
    command.args([&limit, env!("CARGO_BIN_EXE_beamlink")]);
    command
}

/// With huge pages, an idle node took 2 MiB for the stack and for the arena of each thread.
#[test]
fn the_command_turns_huge_pages_off() {
    let join = Join::start("zz_small@127.0.0.1", interop::tcp(), &["--no-gossip"]);
    join.wait("ready");
    let status = std::fs::read_to_string(format!("/proc/{}/status", join.os_pid())).unwrap();
    assert!(status.contains("THP_enabled:\t0"), "{status}");
}

/// A command hung for ever if only some of its workers started.
#[test]
fn a_command_exits_with_a_message_if_its_threads_cannot_start() {
    let port = interop::tcp();
    for (threads, words) in [
        (
            3,
            format!("join --no-gossip --name a@127.0.0.1 --epmd-port {port}"),
        ),
        (3, format!("epmd --epmd-port {port}")),
        (1, format!("doctor --only nodes a@127.0.0.1={port}")),
        (1, format!("validate --expect 1 a@127.0.0.1={port}")),
        // The first thread is that of the log.
        (0, format!("epmd --epmd-port {port}")),
    ] {
        let mut command = with_room_for(threads);
        command.args(words.split(' ')).env_clear().envs([
            STACK,
            ("TOKIO_WORKER_THREADS", "8"),
            ("BEAMLINK_COOKIE", "monster_cookie"),
            ("BEAMLINK_STATE_DIR", "none"),
        ]);
        let mut child = command.stderr(Stdio::piped()).spawn_guarded().unwrap();
        let begin = Instant::now();
        while child.try_wait().unwrap().is_none() {
            assert!(begin.elapsed() < LONG, "{words} hangs");
            std::thread::sleep(Duration::from_millis(10));
        }
        let mut said = String::new();
        let mut stderr = child.stderr.take().unwrap();
        stderr.read_to_string(&mut said).unwrap();
        assert_eq!(child.wait().unwrap().code(), Some(1), "{words}: {said}");
        assert!(said.contains("cannot start a thread"), "{words}: {said}");
        assert!(!said.contains("panicked"), "{words}: {said}");
    }
}

/// The task that dialled a peer panicked in the look-up of its host, and nobody dialled it again.
#[test]
fn a_peer_is_dialled_again_after_a_thread_could_not_start() {
    let port = interop::tcp();
    // This form of the loopback address needs the resolver, but no name server.
    let peer = Join::start("a@127.1", port, &["--no-gossip"]);
    peer.wait("ready");
    // There is room for the log's thread and for one worker.
    let join = Join::start_by(
        with_room_for(2),
        "b@127.0.0.1",
        interop::tcp(),
        &["--no-gossip", "--peer", &format!("a@127.1={port}")],
        &[STACK, ("TOKIO_WORKER_THREADS", "1")],
    );
    let refused = join.wait("refused").to_string();
    assert!(refused.contains("cannot start a thread"), "{refused}");
    let mut lift = Command::new("prlimit");
    let limit = format!("--as={}:", 64u64 << 30);
    lift.args([&limit, "--pid", &join.os_pid().to_string()]);
    assert!(lift.status().unwrap().success());
    assert_eq!(join.wait("nodeup")["node"], "a@127.1");
}
