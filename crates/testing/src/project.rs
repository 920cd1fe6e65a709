//! Runs a mix project as a node, and compiles it at the first start.
//!
//! The first node compiles the project in its own `mix run`, so that no other BEAM has to boot for
//! that. All other nodes wait until it is done, and then skip the compilers.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{File, TryLockError};
use std::path::PathBuf;
use std::process::Command;
use std::sync::{LazyLock, Mutex};
use std::time::{Duration, Instant};

use beamlink_wire::NodeName;
use beamlink_wire::lock::Lock;
use tokio::sync::Semaphore;
use tokio::time::sleep;

use crate::error::TestError;
use crate::process::{Child, Launch, Lines, Watchdog};

/// The lines that `boot.exs` prints.
const COMPILED: &str = "@@beamlink compiled";
const STARTED: &str = "@@beamlink started";
const FLUSHED: &str = "@@beamlink flushed";

/// Dependencies, and Rust programs among them, may take this long to compile.
const COMPILE_LIMIT: Duration = Duration::from_secs(30 * 60);
pub(crate) const POLL: Duration = Duration::from_millis(5);

pub(crate) type Env = BTreeMap<OsString, OsString>;

/// The builds that this process has compiled: a project, and the variables of Mix.
static BUILDS: Mutex<BTreeSet<(PathBuf, Env)>> = Mutex::new(BTreeSet::new());

/// Lets one BEAM boot on each core. If those of all tests did at once, all would miss their limit.
static BOOTS: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(std::thread::available_parallelism().map_or(2, usize::from)));

/// What the nodes of one cluster have in common.
#[derive(Debug)]
pub(crate) struct Project {
    pub(crate) directory: PathBuf,
    pub(crate) cookie: String,
    pub(crate) epmd_port: u16,
    pub(crate) erl: String,
    pub(crate) limit: Duration,
    pub(crate) watchdog: Watchdog,
}

impl Project {
    /// Starts a node, and waits until its application runs.
    pub(crate) async fn start(&self, name: &NodeName, env: &Env) -> Result<Child, TestError> {
        let mut of_mix = env.clone();
        of_mix.retain(|name, _| name.as_encoded_bytes().starts_with(b"MIX_"));
        let build = (self.directory.clone(), of_mix);
        let lock = self.lock_unless_compiled(&build).await?;
        let (turn, limit) = match lock {
            Some(_) => (None, COMPILE_LIMIT),
            None => (BOOTS.acquire().await.ok(), self.limit),
        };
        let mut child = self.spawn(name, env, lock.is_some())?;
        if !printed(&mut child, name, COMPILED, limit).await? {
            let (project, output) = (self.directory.clone(), text(&child.stdout));
            return Err(TestError::Compile { project, output });
        }
        // The application may wait for other nodes, so they must be able to boot now.
        drop(turn);
        if let Some(lock) = lock {
            BUILDS.lock().unpoisoned().insert(build);
            // A process that another thread is starting may hold a copy of the file.
            let _ = lock.unlock();
        }
        if printed(&mut child, name, STARTED, self.limit).await? {
            return Ok(child);
        }
        let (node, output) = (name.clone(), text(&child.stdout));
        Err(TestError::Start { node, output })
    }

    /// Waits until the build is compiled, or until no other test, of any process, compiles.
    async fn lock_unless_compiled(
        &self,
        build: &(PathBuf, Env),
    ) -> Result<Option<File>, TestError> {
        let path = self.directory.join("mix.exs");
        let unreadable = |error| TestError::NoProject {
            path: path.clone(),
            error,
        };
        let file = File::open(&path).map_err(unreadable)?;
        loop {
            // Where the file system has no locks, Mix 1.18 and later still has its own.
            let is_free = !matches!(file.try_lock(), Err(TryLockError::WouldBlock));
            if BUILDS.lock().unpoisoned().contains(build) {
                let _ = file.unlock();
                return Ok(None);
            }
            if is_free {
                return Ok(Some(file));
            }
            sleep(4 * POLL).await;
        }
    }

    fn spawn(&self, name: &NodeName, env: &Env, compiles: bool) -> Result<Child, TestError> {
        let mut command = Command::new("elixir");
        command.current_dir(&self.directory).envs(env);
        let launch = Launch {
            name: name.as_str(),
            cookie: &self.cookie,
            epmd_port: self.epmd_port,
            is_on_loopback: true,
            spins: false,
            erl: &self.erl,
        };
        launch.apply(&mut command);
        command.args(["-S", "mix", "run", "--no-start"]);
        if !compiles {
            command.args(["--no-compile", "--no-deps-check"]);
        }
        command.args(["-e", include_str!("boot.exs")]);
        let child = Child::start_merged(command, &self.watchdog);
        let program = "elixir";
        let child = child.map_err(|error| TestError::Spawn { program, error })?;
        // Mix would wait forever for the answer to a question such as "Shall I install Hex?".
        let _ = child.write_line(&"n\n".repeat(16));
        Ok(child)
    }
}

/// Waits until the node prints `mark`. Returns false if it exits first.
async fn printed(
    child: &mut Child,
    node: &NodeName,
    mark: &str,
    limit: Duration,
) -> Result<bool, TestError> {
    let (begin, mut from) = (Instant::now(), 0);
    loop {
        // The last output of a process that has exited may still be in the pipe.
        let has_exited = child.wait(Duration::ZERO).is_some();
        let patience = Duration::from_secs(has_exited.into());
        let count = child.stdout.count();
        if has_printed(&child.stdout, from, mark, patience) {
            return Ok(true);
        }
        if has_exited {
            return Ok(false);
        }
        if begin.elapsed() > limit {
            let output = text(&child.stdout);
            let what = format!("the application to start; it printed:\n{output}");
            let node = node.clone();
            return Err(TestError::Timeout { node, what, limit });
        }
        from = count;
        sleep(POLL).await;
    }
}

fn has_printed(output: &Lines, from: usize, mark: &str, limit: Duration) -> bool {
    let is_mark = |line: &str| line.ends_with(mark).then_some(());
    output.wait(from, limit, is_mark).is_some()
}

/// Lets the node write the events that its Logger has queued, and blocks for at most `limit`.
pub(crate) fn flush(child: &Child, limit: Duration) {
    let from = child.stdout.count();
    if child.write_line("flush").is_ok() {
        has_printed(&child.stdout, from, FLUSHED, limit);
    }
}

/// Returns the output of a node without the lines of `boot.exs`.
pub(crate) fn text(output: &Lines) -> String {
    let mut text = output.all().join("\n") + "\n";
    for mark in [COMPILED, STARTED, FLUSHED] {
        text = text.replace(&format!("{mark}\n"), "");
    }
    text.trim_start_matches('\n').to_owned()
}
