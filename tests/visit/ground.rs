//! Runs the built command against a BEAM with the fixture.

use std::io::Write;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

pub(crate) use interop::signal;
use interop::{BeamNode, BeamOptions, ChildGuard, Missing, Otp, SpawnGuarded as _};

use crate::harness::{Loopback, extends};

pub(crate) const COOKIE: &str = "visit";
pub(crate) const PEER: &str = "app@localhost";
/// Ten times and more what a step of a test takes.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);

pub(crate) struct Target {
    pub(crate) beam: BeamNode,
    host: Loopback,
}
extends!(Target, host: Loopback);

impl Target {
    pub(crate) fn of(otp: &Otp, name: &str) -> Result<Target, Missing> {
        Target::with_ticktime(otp, name, 60)
    }

    fn with_ticktime(otp: &Otp, name: &str, seconds: u32) -> Result<Target, Missing> {
        Target::with(otp, name, |options| options.net_ticktime(seconds))
    }

    pub(crate) fn with(
        otp: &Otp,
        name: &str,
        change: impl FnOnce(BeamOptions<'static>) -> BeamOptions<'static>,
    ) -> Result<Target, Missing> {
        let host = Loopback::new(otp, COOKIE, LIMIT)?;
        let beam = BeamNode::start(change(host.beam_options(name)))?;
        Ok(Target { beam, host })
    }

    /// Runs `test` with a node that gives up peers which do not tick for four seconds.
    pub(crate) fn ticking(test: impl FnOnce(&mut Target)) {
        match Otp::chosen().and_then(|otp| Target::with_ticktime(&otp, PEER, 4)) {
            Ok(mut ground) => test(&mut ground),
            Err(missing) => missing.skip(),
        }
    }

    /// Starts the nodes `b` and `c`, and connects all three.
    pub(crate) fn with_two_more(&mut self) -> Vec<BeamNode> {
        let mut others = self.host.beams(&["b", "c"]);
        self.beam
            .value("Enum.each([:b@localhost, :c@localhost], &Node.connect/1)");
        for node in &mut others {
            node.wait_until("length(Node.list())", "2", LIMIT);
        }
        others
    }

    /// Runs `test`. Afterwards the node must have no process that it did not have before, and no visitor.
    pub(crate) fn leaving_no_process(&mut self, test: impl FnOnce(&mut Target)) {
        // A node starts these at their first use. It needs the resolver if a shell writes to a visitor that is gone.
        self.beam
            .value("Application.ensure_all_started(:iex); :inet.gethostbyname(:localhost)");
        self.beam
            .value(":persistent_term.put(:before, Process.list())");
        test(self);
        let new = "for pid <- Process.list() -- [self() | :persistent_term.get(:before)], \
            do: Process.info(pid, [:registered_name, :current_stacktrace])";
        self.beam.wait_until(new, "[]", LIMIT);
        self.beam.wait_until("Node.list(:hidden)", "[]", LIMIT);
    }

    /// [`command_at`] the EPMD of this ground.
    pub(crate) fn command(&self, words: &[&str], stdin: &str) -> Said {
        command_at(self.epmd.port(), words, stdin)
    }

    /// Starts the command with nothing on stdin, and does not wait for it.
    pub(crate) fn start(&self, words: &[&str]) -> ChildGuard {
        let mut command = beamlink(self.epmd.port(), words);
        command.stdin(Stdio::null()).spawn_guarded().unwrap()
    }

    /// Runs the command, which must end with status 0 and write only `stdout`.
    #[track_caller]
    pub(crate) fn expect(&self, words: &[&str], stdout: &str) {
        let expected = Said {
            status: Some(0),
            stdout: stdout.to_owned(),
            stderr: String::new(),
        };
        assert_eq!(self.command(words, ""), expected, "{words:?}");
    }

    /// The command must end with `status`, write nothing to stdout, and all of `parts` to stderr.
    #[track_caller]
    pub(crate) fn expect_failure(&self, words: &[&str], status: i32, parts: &[&str]) {
        let said = self.command(words, "");
        assert_eq!((said.status, &*said.stdout), (Some(status), ""), "{said:?}");
        for part in parts {
            assert!(
                said.stderr.contains(part),
                "{words:?}: {part:?} is not in {said:?}"
            );
        }
    }
}

/// `beamlink` with these words, as a user of this host with the cookie starts it.
pub(crate) fn beamlink(epmd: u16, words: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
    command
        .args(words)
        .env_clear()
        .env("ERL_EPMD_PORT", epmd.to_string())
        .env("RELEASE_COOKIE", COOKIE)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

/// Runs the command with `stdin`.
pub(crate) fn command_at(epmd: u16, words: &[&str], stdin: &str) -> Said {
    let mut command = beamlink(epmd, words);
    let mut child = command.stdin(Stdio::piped()).spawn_guarded().unwrap();
    // A command that reads none may have ended.
    let _ = child.stdin.take().unwrap().write_all(stdin.as_bytes());
    Said::of(&child.wait_with_output().unwrap())
}

/// How a command ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Said {
    pub(crate) status: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Said {
    pub(crate) fn of(output: &Output) -> Said {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        Said {
            status: output.status.code(),
            stdout: text(&output.stdout),
            stderr: text(&output.stderr),
        }
    }
}

/// Runs `test` with each release of [`Otp::each`].
pub(crate) fn with_each(test: impl FnMut(&mut Target)) {
    with_each_named(PEER, test);
}

/// Does the same with a node that is called `node`.
pub(crate) fn with_each_named(node: &str, mut test: impl FnMut(&mut Target)) {
    for otp in Otp::each() {
        match otp.and_then(|otp| Target::of(&otp, node)) {
            Ok(mut ground) => test(&mut ground),
            Err(missing) => missing.skip(),
        }
    }
}

/// Runs `test` with one OTP release, or says loudly that it is missing.
pub(crate) fn with_one(test: impl FnOnce(&mut Target)) {
    match Otp::chosen().and_then(|otp| Target::of(&otp, PEER)) {
        Ok(mut ground) => test(&mut ground),
        Err(missing) => missing.skip(),
    }
}
