//! Starts a PostgreSQL server of its own for a test.

use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use beamlink_testing::process::{Child, Watchdog};
use nix::unistd::Uid;
use tempfile::TempDir;

use crate::skip::{Missing, OrBroken as _, broken};

const LIMIT: Duration = Duration::from_secs(60);
/// The ID of the user `nobody`. The server runs as this user if the test runs as root, because
/// PostgreSQL refuses to run as root.
const NOBODY: u32 = 65534;

/// A server on loopback, whose user `postgres` needs no password. It stops when it is dropped.
#[derive(Debug)]
pub struct Postgres {
    server: Child,
    programs: PathBuf,
    port: u16,
    _data: TempDir,
}

impl Postgres {
    /// Creates an empty server, and waits until it accepts connections.
    ///
    /// # Errors
    /// Fails if PostgreSQL is not installed.
    ///
    /// # Panics
    /// Panics if it does not start.
    pub fn start() -> Result<Postgres, Missing> {
        let (programs, port) = (programs()?, crate::tcp());
        let data = tempfile::tempdir().or_broken("a directory for PostgreSQL");
        let is_root = Uid::effective().is_root();
        if is_root {
            chown(&data, Some(NOBODY), Some(NOBODY)).or_broken("chown");
        }
        let command = |program: &str| {
            let mut command = Command::new(programs.join(program));
            command.current_dir(&data).env("LC_ALL", "C");
            command.arg("-D").arg(data.path());
            if is_root {
                command.uid(NOBODY).gid(NOBODY);
            }
            command
        };
        run(command("initdb").args(["-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-sync"]));
        let mut server = command("postgres");
        server.args(["-F", "-k", "", "-h", "127.0.0.1", "-p", &port.to_string()]);
        let watchdog = Watchdog::start().or_broken("the watchdog");
        let server = Child::start(server, &watchdog).or_broken("postgres");
        let is_ready = |line: &str| line.contains("ready to accept connections").then_some(());
        if server.stderr.wait(0, LIMIT, is_ready).is_none() {
            broken("postgres", server.stderr.all().join("\n"));
        }
        Ok(Postgres {
            server,
            programs,
            port,
            _data: data,
        })
    }

    /// Returns its port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Runs a statement, and returns its rows as lines.
    ///
    /// # Panics
    /// Panics if the statement fails.
    pub fn query(&self, statement: &str) -> String {
        let url = format!("postgres://postgres@127.0.0.1:{}/postgres", self.port);
        run(Command::new(self.programs.join("psql")).args(["-XAtc", statement, &url]))
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // Stop the server with SIGQUIT before dropping `Child` sends SIGKILL, which would leave the
        // server's shared memory behind.
        if self.server.wait(Duration::ZERO).is_none() {
            crate::signal(self.server.pid(), "QUIT");
            self.server.wait(LIMIT);
        }
    }
}

/// Returns the directory of the server's programs. It searches `PATH` and then
/// `/usr/lib/postgresql`, because Debian does not put them into `PATH`.
fn programs() -> Result<PathBuf, Missing> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let versions = Path::new("/usr/lib/postgresql").read_dir();
    let versions = versions.into_iter().flatten().flatten();
    std::env::split_paths(&path)
        .chain(versions.map(|version| version.path().join("bin")))
        .filter_map(|directory| directory.join("initdb").canonicalize().ok())
        .find_map(|initdb| Some(initdb.parent()?.to_owned()))
        .ok_or_else(|| Missing("PostgreSQL is not installed".to_owned()))
}

fn run(command: &mut Command) -> String {
    let output = command.output().or_broken("PostgreSQL");
    if !output.status.success() {
        broken("PostgreSQL", String::from_utf8_lossy(&output.stderr));
    }
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}
