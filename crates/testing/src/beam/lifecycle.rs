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

/// How long the crash of a process may take to reach the top supervisor.
const CRASH_SPREADS: Duration = Duration::from_secs(2);

/// Elixir code that returns when the supervisor of the children has printed their crashes.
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

    /// Connects this node to `other`. That can fail for a moment after a disconnect.
    pub(crate) async fn connect(&self, other: &Beam) -> Result<(), TestError> {
        let connect = || self.checked::<bool>("net_kernel", "connect_node", (other.name.atom(),));
        let what = format!("a connection to {}", other.name);
        self.retry(&what, connect).await
    }

    /// Connects this node to a Rust node, as long as that `runs`. Only a ping shows that an earlier
    /// connection still works.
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

    /// Blocks to drop the cluster's databases, which spares the watchdog the boot of another VM.
    pub(crate) fn drop_databases(&self) -> bool {
        let code = format!(
            "Code.eval_string({:?}); :ok",
            include_str!("../scripts/cleanup.exs").as_bytes()
        );
        self.state == State::Running && self.vm.ask(&code, self.limit) == Some(Ok(":ok".to_owned()))
    }

    /// Blocks until the node is idle and stops no process, which could still take an application
    /// down.
    pub(crate) fn settle(&self) {
        // A healthy application may stop one process after the other without end.
        if self.keeps_stopping(self.limit) {
            warn(&format!(
                "{}: processes are still terminating after {:?}, so the last check may miss a \
                 crash; raise `Mix::timeout` to wait for them",
                self.name, self.limit
            ));
            self.wait_for_crash(Duration::ZERO);
        }
    }

    /// Blocks until the applications that have crashed have exited. It waits only briefly for any
    /// other shutdown, which the test may want to interrupt.
    pub(crate) fn finish_crashing(&self) {
        self.keeps_stopping(CRASH_SPREADS);
        self.wait_for_crash(self.limit);
    }

    fn keeps_stopping(&self, limit: Duration) -> bool {
        let stopping = include_str!("../scripts/stopping.exs");
        let script = format!("{SETTLE}\nstops = (\n{stopping})\n{CRASHES_PRINTED}\nstops");
        self.stays_true(&script, limit)
    }

    /// Blocks while a crashed application shuts down. After `limit`, it counts as exited.
    fn wait_for_crash(&self, limit: Duration) {
        if self.stays_true(include_str!("../scripts/crashing.exs"), limit) {
            self.health.mark_crashed(&self.name);
        }
    }

    /// Blocks while the node runs and `script` returns true. Returns true on reaching `limit`.
    fn stays_true(&self, script: &str, limit: Duration) -> bool {
        // As a list of bytes, the script fits on one line.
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
        // Its last lines may still be in the pipe, which a program that it started may keep open.
        let output = &self.vm.stdout;
        output.wait(output.count(), 40 * POLL, |_| None::<()>);
        // Otherwise the next call could still be written to the dead connection.
        self.health.test.runtime().disconnect(&self.name);
    }

    pub(crate) async fn stop(&mut self) -> Result<(), TestError> {
        // Children may crash when the applications that they use have stopped.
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
