//! Starts, connects, freezes and ends one node of a cluster.

use std::panic::Location;
use std::sync::Arc;
use std::time::{Duration, Instant};

use beamlink_term::Atom;
use beamlink_wire::NodeName;
use rustix::process::Signal;
use tokio::time::{sleep, timeout};

use super::{Beam, FLUSH_LIMIT, State};
use crate::error::{TestError, warn};
use crate::health::Health;
use crate::project::{POLL, Project, SETTLE};
use crate::settings::NodeSettings;

/// How long to wait for the crash of a process to propagate to the top supervisor of its
/// application.
const CRASH_SPREADS: Duration = Duration::from_secs(2);

/// Elixir code that waits until the supervisor of the test's child processes has printed the
/// crashes that it has received so far. It does so by sending the supervisor a request.
const CRASHES_PRINTED: &str =
    "try do :sys.statistics(:beamlink_test_children, :get, 1000) catch _, _ -> nil end";

impl Beam {
    pub(crate) async fn start(
        project: &Project,
        index: usize,
        settings: NodeSettings,
        health: Arc<Health>,
    ) -> Result<Beam, TestError> {
        let (name, vm) = project.start(index, &settings).await?;
        let mut beam = Beam {
            directory: project.directory_of(index),
            earlier: String::new(),
            user: None,
            limit: project.start_limit,
            state: State::Running,
            side: 0,
            name,
            vm,
            settings,
            health,
        };
        let user = async {
            beam.health.connect(&beam.name).await?;
            beam.ask("erlang", "whereis", &[&Atom::from_static("user")])
                .await
        };
        beam.user = match user.await {
            Ok(user) => user.as_pid().cloned(),
            Err(error) if error.to_string().contains("cookie mismatch") => {
                return Err(TestError::Settings(format!(
                    "{} runs, but its application has changed the cookie, so the test cannot \
                     connect: leave Node.set_cookie/1 out in tests",
                    beam.name
                )));
            }
            Err(error) => {
                let output = format!("{}{error}", beam.output());
                return Err(TestError::Start {
                    node: beam.name,
                    output,
                });
            }
        };
        beam.limit = project.limit;
        beam.enter(State::Running);
        Ok(beam)
    }

    pub(crate) async fn restart(
        &mut self,
        project: &Project,
        index: usize,
        settings: NodeSettings,
    ) -> Result<(), TestError> {
        self.kill();
        let new = Beam::start(project, index, settings, self.health.clone()).await?;
        *self = Beam {
            earlier: self.output(),
            side: self.side,
            ..new
        };
        Ok(())
    }

    fn enter(&mut self, state: State) {
        self.state = state;
        match state {
            State::Running => self.health.expect(&self.name, &self.vm.stdout),
            State::Frozen | State::Stopped => self.health.forget(&self.name),
        }
    }

    /// Connects this node to `other`. It retries, because connecting can fail for a moment after a
    /// disconnect.
    pub(crate) async fn connect(&self, other: &Beam) -> Result<(), TestError> {
        let connect = || self.checked::<bool>("net_kernel", "connect_node", (other.name.atom(),));
        let what = format!("a connection to {}", other.name);
        self.retry(&what, connect).await
    }

    /// Connects this node to a Rust node, and retries until that succeeds or `runs` returns false.
    /// It uses `net_adm:ping/1`, because only a ping shows that an existing connection still works.
    pub(crate) async fn connect_rust(
        &self,
        node: &NodeName,
        runs: impl Fn() -> bool,
    ) -> Result<(), TestError> {
        let ping = || async {
            Ok(!runs()
                || self.ask("net_adm", "ping", &[node.atom()]).await?.as_atom() == Some("pong"))
        };
        self.retry(&format!("a connection to {node}"), ping).await
    }

    /// Drops the cluster's databases from this node, and returns whether that succeeded. It blocks.
    /// Otherwise the watchdog would have to boot another VM to drop them.
    pub(crate) fn drop_databases(&self) -> bool {
        let code = format!(
            "Code.eval_string({:?}); :ok",
            include_str!("../scripts/cleanup.exs").as_bytes()
        );
        self.state == State::Running && self.vm.ask(&code, self.limit) == Some(Ok(":ok".to_owned()))
    }

    /// Blocks until the node is idle and none of its processes is terminating, or until the time
    /// limit. A process that is still terminating could yet make its application exit.
    pub(crate) fn settle(&self) {
        // Only warn if processes are still terminating at the time limit, because a healthy
        // application may stop processes all the time. Then check once whether an application has
        // really crashed.
        if self.keeps_stopping(self.limit) {
            warn(&format!(
                "{}: processes are still terminating after {:?}, so the last check may miss a \
                 crash; raise `Mix::timeout` to wait for them",
                self.name, self.limit
            ));
            self.wait_for_crash(Duration::ZERO);
        }
    }

    /// Blocks until the applications that have crashed have exited. If processes are terminating
    /// for any other reason, it waits only for `CRASH_SPREADS`, because the test may want to
    /// interrupt that shutdown.
    pub(crate) fn finish_crashing(&self) {
        self.keeps_stopping(CRASH_SPREADS);
        self.wait_for_crash(self.limit);
    }

    fn keeps_stopping(&self, limit: Duration) -> bool {
        let stopping = include_str!("../scripts/stopping.exs");
        let script = format!("{SETTLE}\nstops = (\n{stopping})\n{CRASHES_PRINTED}\nstops");
        self.stays_true(&script, limit)
    }

    /// Blocks while a crashed application shuts down. If that takes longer than `limit`, marks the
    /// node so that health checks report the application as exited.
    fn wait_for_crash(&self, limit: Duration) {
        if self.stays_true(include_str!("../scripts/crashing.exs"), limit) {
            self.health.mark_crashed(&self.name);
        }
    }

    /// Blocks while the node runs and `script` returns true. Returns true on reaching `limit`.
    fn stays_true(&self, script: &str, limit: Duration) -> bool {
        // Send the script as a list of bytes, because the VM reads each request from a single line.
        let code = format!("elem(Code.eval_string({:?}), 0)", script.as_bytes());
        let is_true = || self.vm.ask(&code, FLUSH_LIMIT) == Some(Ok("true".to_owned()));
        let begin = Instant::now();
        while self.state == State::Running && is_true() {
            if begin.elapsed() >= limit {
                return true;
            }
            std::thread::sleep(20 * POLL);
        }
        false
    }

    pub(crate) async fn wait_for_exit(&mut self, caller: &Location<'_>) -> Result<(), TestError> {
        let has_exited = async || {
            let exited = timeout(self.limit, self.health.exited(&self.name)).await;
            Ok(matches!(exited, Ok(Some(_))))
        };
        let what = format!("the node or an application to exit at {caller}");
        self.retry(&what, has_exited).await?;
        self.vm.ask("Logger.flush()", FLUSH_LIMIT);
        self.kill();
        Ok(())
    }

    pub(crate) fn kill(&mut self) {
        self.vm.kill();
        self.enter(State::Stopped);
        // Wait briefly for the end of the node's output, whose last lines may still be in the pipe.
        // The wait has a limit, because a program that the node started may keep the pipe open.
        let output = &self.vm.stdout;
        output.wait(output.count(), 40 * POLL, |_| None::<()>);
        // Disconnect the test's node explicitly. Otherwise its next call could still be written to
        // the dead connection.
        self.health.test.runtime().disconnect(&self.name);
    }

    pub(crate) async fn stop(&mut self) -> Result<(), TestError> {
        // Stop watching the test's child processes on this node. They may crash during the
        // shutdown, once the applications that they use have stopped.
        self.health.children.forget(&self.name);
        self.vm.send(Signal::TERM);
        self.thaw();
        let begin = Instant::now();
        while self.vm.wait(Duration::ZERO).is_none() {
            if begin.elapsed() > self.limit {
                return Err(self.timed_out("the node to stop"));
            }
            sleep(POLL).await;
        }
        self.kill();
        Ok(())
    }

    pub(crate) fn freeze(&mut self) {
        if self.state == State::Running {
            self.vm.freeze();
            self.enter(State::Frozen);
        }
    }

    pub(crate) fn thaw(&mut self) {
        if self.state == State::Frozen {
            self.vm.thaw();
            self.enter(State::Running);
        }
    }
}
