//! A shell that kills the children of a test once the test is gone, even if they are frozen.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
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
        let token = format!("{:032x}", rand::random::<u128>());
        let process = Command::new("/bin/sh")
            .args(["-c", include_str!("watchdog.sh"), "watchdog"])
            .arg(format!("{MARK}={token}"))
            .env_remove(MARK)
            // Ctrl+C and test runners signal the whole process group of a test.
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

    pub(super) fn spawn(&self, command: &mut Command) -> io::Result<std::process::Child> {
        command.env(MARK, &self.0.lock().unpoisoned().token);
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
            // If somebody has killed the shell, dropping a child still kills that child.
            let _ = stdin.write_all((pids.join(" ") + "\n").as_bytes());
        }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // This closes stdin first.
        let _ = self.process.wait();
    }
}
