//! The two places where tests start nodes: [`Loopback`], which needs no root, and a [`Network`] of
//! namespaces. The crate `interop` provides the processes.

mod differential;
mod loopback;
mod loopback_gossip;
mod network;

use std::io::{Write, pipe};
use std::process::{Command, Stdio};

use interop::Missing;

pub(crate) use differential::{Report, pick, restart, with_seeds};
pub(crate) use loopback::Loopback;
pub(crate) use loopback_gossip::{LoopbackGossip, start_strategy};
pub(crate) use network::{
    COOKIE, ENCRYPTED, EPMD_PORT, GUEST, Gossip, LIMIT, LONG_LIMIT, Network, SECRET, is_event,
    lists, logged_nothing, ready,
};

/// Runs `test` with `ground`, or reports that the test is skipped, and why.
pub(crate) fn on_ground<T>(ground: Result<T, Missing>, test: impl FnOnce(T)) {
    match ground {
        Ok(ground) => test(ground),
        Err(missing) => missing.skip(),
    }
}

/// The variable by which a test knows that [`this_test_again`] has started it.
pub(crate) const INNER: &str = "INNER_TEST";

/// Returns a command that runs the calling test in a process of its own.
pub(crate) fn this_test_again() -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    let thread = std::thread::current();
    command
        .args(["--exact", thread.name().unwrap()])
        .env(INNER, "1");
    command.env_remove("RUST_TEST_NOCAPTURE");
    command
}

/// The end of a pipe whose reader is gone.
pub(crate) fn closed_pipe() -> Stdio {
    let (reader, mut writer) = pipe().unwrap();
    drop(reader);
    // A child that another test is starting holds a copy of the reader for a moment.
    while writer.write_all(b".").is_ok() {}
    writer.into()
}

/// Lets a fixture be used as the part of the harness that it extends.
macro_rules! extends {
    ($fixture:ty, $field:ident: $base:ty) => {
        impl std::ops::Deref for $fixture {
            type Target = $base;

            fn deref(&self) -> &$base {
                &self.$field
            }
        }
    };
}
pub(crate) use extends;

/// Runs `command` with streams in non-blocking mode, as beside OpenSSH. For the first second, stdin
/// is empty, and the stream that stdout and stderr share is full. Returns status and output.
pub(crate) fn run_non_blocking(mut command: Command, input: &[u8]) -> (Option<i32>, Vec<u8>) {
    use std::io::{Read as _, Write as _};
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixStream;

    let [(mut writer, stdin), (mut reader, mut stdout)] = [(); 2].map(|()| {
        let (ours, theirs) = UnixStream::pair().unwrap();
        theirs.set_nonblocking(true).unwrap();
        (ours, theirs)
    });
    let filling: usize = std::iter::from_fn(|| stdout.write(&[0; 1024]).ok()).sum();
    command.stdin(OwnedFd::from(stdin));
    command.stderr(OwnedFd::from(stdout.try_clone().unwrap()));
    command.stdout(OwnedFd::from(stdout));
    let mut child = interop::SpawnGuarded::spawn_guarded(&mut command).unwrap();
    // The command keeps its copies of the streams open.
    drop(command);
    std::thread::sleep(std::time::Duration::from_secs(1));
    let mut output = Vec::new();
    std::thread::scope(|threads| {
        threads.spawn(move || writer.write_all(input));
        reader.read_to_end(&mut output).unwrap();
    });
    (child.wait().unwrap().code(), output.split_off(filling))
}
