//! Runs the programs of our tests as children of `beamlink::testing`, and measures them.

use std::ffi::OsString;
use std::io;
use std::ops::{Deref, DerefMut};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use beamlink_testing::process::{Child, Stderr, Vm, Watchdog};
use nix::sys::signal::kill;
use nix::unistd::Pid;

use crate::skip::OrBroken as _;

/// Prefixes of the environment variables that beamlink, the fixture or a BEAM reads.
/// `scripts/test-env.sh` removes the same variables from the process of a test.
const CONFIGURES: &str = include_str!("../setting-prefixes.txt");

/// Sends the signal `name`, such as `TERM`, to the process `pid`.
///
/// # Panics
/// Panics if there is no such process.
#[track_caller]
pub fn signal(pid: u32, name: &str) {
    send(pid, name).or_broken(format_args!("SIG{name} to {pid}"));
}

pub(crate) fn send(pid: u32, name: &str) -> nix::Result<()> {
    let signal = format!("SIG{name}").parse()?;
    kill(Pid::from_raw(pid.cast_signed()), Some(signal))
}

pub(crate) static WATCHDOG: LazyLock<Watchdog> =
    LazyLock::new(|| Watchdog::start().or_broken("sh"));

/// Returns the names of the test's variables that would configure a program.
pub(crate) fn settings_of_test() -> Vec<OsString> {
    let configures = |name: &OsString| {
        let name = name.to_string_lossy();
        CONFIGURES.lines().any(|prefix| name.starts_with(prefix))
    };
    std::env::vars_os()
        .map(|(name, _)| name)
        .filter(configures)
        .collect()
}

/// Adds `env`, and removes the test's variables that would configure the program, unless `command`
/// sets them.
pub(crate) fn with_env(mut command: Command, env: &[(String, String)]) -> Command {
    for name in settings_of_test() {
        if command.get_envs().all(|(set, _)| set != name) {
            command.env_remove(&name);
        }
    }
    command.envs(env.iter().map(|(name, value)| (name, value)));
    command
}

/// Starts an Elixir VM that runs `boot`, with the environment of the test and `env`.
pub(crate) fn vm(command: Command, boot: &str, env: &[(String, String)]) -> io::Result<Vm> {
    Vm::start(with_env(command, env), boot, Stderr::Apart, &WATCHDOG)
}

/// A [`Child`] with a clean environment, and the measurements that only our tests need.
#[derive(Debug)]
pub(crate) struct Running(Child);

impl Deref for Running {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for Running {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Running {
    /// Starts it with the environment of the test and `env`.
    pub(crate) fn start(command: Command, env: &[(String, String)]) -> io::Result<Running> {
        Child::start(with_env(command, env), &WATCHDOG).map(Running)
    }

    /// Sends a signal by its name.
    pub(crate) fn signal(&self, name: &str) {
        // Ignore the error if the process has already exited, because it then needs no signal.
        let _ = send(self.pid(), name);
    }

    /// The processor time that it has used, its threads together.
    pub(crate) fn cpu(&self) -> Option<Duration> {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.pid())).ok()?;
        // Skip past the process name, which is in parentheses and may contain any character. Then
        // add up utime and stime, which are fields 14 and 15 of the file (see proc(5)).
        let (_, fields) = stat.rsplit_once(')')?;
        let ticks = fields.split_whitespace().skip(11).take(2);
        let ticks: u64 = ticks.filter_map(|field| field.parse::<u64>().ok()).sum();
        // Convert the ticks to milliseconds. Linux reports these times in hundredths of a second.
        Some(Duration::from_millis(ticks * 10))
    }

    pub(crate) fn open_files(&self) -> Option<usize> {
        let folder = std::fs::read_dir(format!("/proc/{}/fd", self.pid())).ok()?;
        Some(folder.count())
    }

    /// The soft limit alone: not everybody may raise the hard one.
    pub(crate) fn limit_files(&self, files: usize) {
        let (pid, limit) = (self.pid().to_string(), format!("--nofile={files}:"));
        let _ = Command::new("prlimit")
            .args(["--pid", &pid, &limit])
            .status();
    }

    /// Resident memory in KiB.
    pub(crate) fn rss_kib(&self) -> Option<u64> {
        rss_kib(self)
    }
}

/// Returns the resident memory of a process in KiB.
pub(crate) fn rss_kib(child: &Child) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", child.pid())).ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))?;
    line.trim().trim_end_matches("kB").trim().parse().ok()
}
