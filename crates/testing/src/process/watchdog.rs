//! A shell that kills the children of a test once the test is gone, even if they are frozen.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};

use beamlink_wire::lock::Lock;

/// The variable that marks the watched processes and their descendants.
const MARK: &str = "OWNING_TEST";

/// Kills what it watches when the last clone is dropped, or when this process dies.
#[derive(Debug, Clone)]
pub struct Watchdog(Arc<Mutex<Shell>>);

#[derive(Debug)]
struct Shell {
    process: std::process::Child,
    token: String,
    pids: BTreeSet<u32>,
}

impl Watchdog {
    /// Starts the shell.
    ///
    /// # Errors
    /// Fails if `/bin/sh` cannot be run.
    pub fn start() -> io::Result<Watchdog> {
        Watchdog::start_with(|_| {})
    }

    /// Starts a shell that also removes `directory` in the end. If that has a file `cleanup`, it
    /// first runs `cleanup`.
    pub(crate) fn owning(directory: &Path, cleanup: &Command) -> io::Result<Watchdog> {
        Watchdog::start_with(|shell| {
            shell
                .arg(directory)
                .arg(cleanup.get_program())
                .args(cleanup.get_args());
            shell.envs(
                cleanup
                    .get_envs()
                    .filter_map(|(name, value)| Some((name, value?))),
            );
            shell.current_dir(cleanup.get_current_dir().unwrap_or(directory));
        })
    }

    fn start_with(extend: impl FnOnce(&mut Command)) -> io::Result<Watchdog> {
        let token = format!("{:032x}", rand::random::<u128>());
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", include_str!("watchdog.sh"), "watchdog"]);
        extend(shell.arg(format!("{MARK}={token}")));
        let process = shell
            .env_remove(MARK)
            // Give the shell its own process group, so that it survives to clean up. Ctrl+C and
            // test runners signal the whole process group of a test.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        let pids = BTreeSet::new();
        Ok(Watchdog(Arc::new(Mutex::new(Shell {
            process,
            token,
            pids,
        }))))
    }

    /// Watches the process that `command` starts, and its descendants. This works only on Linux.
    pub fn mark(&self, command: &mut Command) {
        command.env(MARK, &self.0.lock().unpoisoned().token);
    }

    pub(super) fn spawn(&self, command: &mut Command) -> io::Result<std::process::Child> {
        self.mark(command);
        let child = command.spawn()?;
        self.update(|pids| pids.insert(child.id()));
        Ok(child)
    }

    /// Forgets a process, whose id may soon belong to another one.
    pub(super) fn forget(&self, pid: u32) {
        self.update(|pids| pids.remove(&pid));
    }

    fn update(&self, change: impl FnOnce(&mut BTreeSet<u32>) -> bool) {
        let shell = &mut *self.0.lock().unpoisoned();
        if change(&mut shell.pids)
            && let Some(stdin) = &mut shell.process.stdin
        {
            let pids: Vec<String> = shell.pids.iter().map(u32::to_string).collect();
            // Ignore a failed write, which means that the shell has been killed. Dropping a `Child`
            // still kills its process without the shell.
            let _ = stdin.write_all((pids.join(" ") + "\n").as_bytes());
        }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // `wait` first closes the shell's stdin, which tells the shell to clean up and exit. A
        // positive exit code means that the command that drops the databases has failed.
        if self
            .process
            .wait()
            .is_ok_and(|status| status.code() > Some(0))
        {
            let _ = writeln!(
                io::stderr(),
                "warning: a test's database, *_beamlink_*, was not dropped: drop it by hand"
            );
        }
    }
}
