//! Starts the built command as `beamlink join --json`, and reads its events.

use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use serde_json::Value;

use crate::child::Running;
use crate::net::{Namespace, within};

/// The options of a [`Beamlink`].
#[derive(Debug, Clone)]
pub struct BeamlinkOptions<'a> {
    /// The built command.
    pub binary: PathBuf,
    /// Arguments after `join --json`.
    pub args: Vec<String>,
    /// Environment.
    pub env: Vec<(String, String)>,
    /// The host that it runs on.
    pub namespace: Option<&'a Namespace>,
}

impl<'a> BeamlinkOptions<'a> {
    /// The command at `binary`.
    pub fn new(binary: impl AsRef<Path>) -> BeamlinkOptions<'a> {
        BeamlinkOptions {
            binary: binary.as_ref().to_owned(),
            args: Vec::new(),
            // Turn the state directory off. Tests start the same node name repeatedly, and a
            // recorded departure would make each new start wait before it joins.
            env: vec![("BEAMLINK_STATE_DIR".to_owned(), "none".to_owned())],
            namespace: None,
        }
    }

    /// Adds arguments.
    #[must_use]
    pub fn args(mut self, args: &[&str]) -> BeamlinkOptions<'a> {
        self.args.extend(args.iter().map(|arg| (*arg).to_owned()));
        self
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> BeamlinkOptions<'a> {
        self.env.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Places it on a host.
    #[must_use]
    pub fn on(mut self, namespace: &'a Namespace) -> BeamlinkOptions<'a> {
        self.namespace = Some(namespace);
        self
    }
}

/// A `beamlink join` that runs; it ends when it is dropped.
#[derive(Debug)]
pub struct Beamlink {
    running: Running,
}

impl Beamlink {
    /// Starts it.
    ///
    /// # Panics
    /// When there is no such command.
    #[track_caller]
    pub fn start(options: BeamlinkOptions<'_>) -> Beamlink {
        let mut command = within(options.namespace, &options.binary.to_string_lossy());
        command.args(["join", "--json"]).args(options.args);
        match Running::start(command, &options.env) {
            Ok(running) => Beamlink { running },
            Err(error) => panic!("{}: {error}", options.binary.display()),
        }
    }

    /// Returns the events that it has written.
    pub fn events(&self) -> Vec<Value> {
        let lines = self.running.stdout.all();
        lines
            .iter()
            .filter_map(|line| serde_json::from_str(line).ok())
            .collect()
    }

    /// Returns the first event that `wanted` accepts, waiting for at most `limit`.
    ///
    /// # Panics
    /// When there is none.
    #[track_caller]
    pub fn wait_event(&self, limit: Duration, wanted: impl Fn(&Value) -> bool) -> Value {
        self.wait_event_after(0, limit, wanted)
    }

    /// The same, without looking at its first `after` events.
    ///
    /// # Panics
    /// When there is none.
    #[track_caller]
    pub fn wait_event_after(
        &self,
        after: usize,
        limit: Duration,
        wanted: impl Fn(&Value) -> bool,
    ) -> Value {
        let found = self.running.stdout.wait(after, limit, |line| {
            serde_json::from_str(line)
                .ok()
                .filter(|event| wanted(event))
        });
        match found {
            Some(event) => event,
            None => panic!(
                "no such event within {limit:?}: {:?}\n{}",
                self.events(),
                self.stderr()
            ),
        }
    }

    /// Returns the first line on stderr that `wanted` accepts, waiting for at most `limit`. The log line of an event may arrive a
    /// moment after the event on stdout.
    ///
    /// # Panics
    /// When there is none.
    #[track_caller]
    pub fn wait_stderr(&self, limit: Duration, wanted: impl Fn(&str) -> bool) -> String {
        let found = self
            .running
            .stderr
            .wait(0, limit, |line| wanted(line).then(|| line.to_owned()));
        match found {
            Some(line) => line,
            None => panic!("no such line within {limit:?}:\n{}", self.stderr()),
        }
    }

    /// Waits for at most `limit` until a line on stderr contains `part`, and returns all of stderr.
    ///
    /// # Panics
    /// Panics if no line does.
    #[track_caller]
    pub fn stderr_with(&self, limit: Duration, part: &str) -> String {
        self.wait_stderr(limit, |line| line.contains(part));
        self.stderr()
    }

    /// Returns what has been read of its stderr. That lags behind its other effects, so use
    /// [`Beamlink::stderr_with`] if a line must be there.
    pub fn stderr(&self) -> String {
        self.running.stderr.all().join("\n")
    }

    /// Stops its process (SIGSTOP).
    pub fn freeze(&self) {
        self.running.freeze();
    }

    /// Lets it go on (SIGCONT).
    pub fn thaw(&self) {
        self.running.signal("CONT");
    }

    /// Tells it to read its files again (SIGHUP).
    pub fn hang_up(&self) {
        self.running.signal("HUP");
    }

    /// Its process id.
    pub fn os_pid(&self) -> u32 {
        self.running.pid()
    }

    /// Its resident memory in KiB.
    pub fn rss_kib(&self) -> Option<u64> {
        self.running.rss_kib()
    }

    /// The processor time that it has used.
    pub fn cpu(&self) -> Option<Duration> {
        self.running.cpu()
    }

    /// How many files it has open.
    pub fn open_files(&self) -> Option<usize> {
        self.running.open_files()
    }

    /// Limits its number of open files. Files that are open stay open.
    pub fn limit_files(&self, files: usize) {
        self.running.limit_files(files);
    }

    /// Ends it by SIGTERM and returns its status, or `None` if it still runs after ten seconds.
    pub fn terminate(mut self) -> Option<ExitStatus> {
        self.running.signal("TERM");
        self.running.wait(Duration::from_secs(10))
    }

    /// Waits until it ends by itself, for at most `limit`, and returns its status.
    pub fn wait(&mut self, limit: Duration) -> Option<ExitStatus> {
        self.running.wait(limit)
    }

    /// Ends it at once (SIGKILL).
    pub fn kill9(mut self) {
        self.running.kill();
    }
}
