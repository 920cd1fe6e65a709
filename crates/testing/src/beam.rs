//! One node of a cluster: calls, expressions and its log.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use beamlink_node::otp::IntoArguments;
use beamlink_node::otp::erpc::{Request, Rpc, RpcError};
use beamlink_term::{Atom, Pid, SerializeError, Term};
use beamlink_wire::NodeName;
use rustix::process::Signal;
use serde::de::{DeserializeOwned, IgnoredAny};
use tokio::time::{sleep, timeout};

use crate::error::TestError;
use crate::health::Health;
use crate::process::Vm;
use crate::project::{POLL, Project, SETTLE};
use crate::settings::NodeSettings;

/// How long reading the log may wait for a busy Logger.
const FLUSH_LIMIT: Duration = Duration::from_secs(5);
/// How long the crash of a process may take to reach the top supervisor.
const CRASH_SPREADS: Duration = Duration::from_secs(2);

/// A node of a [`Cluster`](crate::Cluster), which `cluster[index]` returns.
#[derive(Debug)]
pub struct Beam {
    name: NodeName,
    pub(crate) settings: NodeSettings,
    directory: PathBuf,
    vm: Vm,
    /// The output of its earlier runs.
    earlier: String,
    /// The node's own group leader. With it, called code prints and logs into the node's log.
    user: Option<Pid>,
    health: Arc<Health>,
    limit: Duration,
    pub(crate) state: State,
    /// Nodes with different numbers are partitioned from each other.
    pub(crate) side: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Running,
    Frozen,
    Stopped,
}

impl Beam {
    /// Returns its name, such as `node0@127.0.0.1`.
    pub fn name(&self) -> &NodeName {
        &self.name
    }

    /// Returns the id of its operating system process.
    pub fn os_pid(&self) -> u32 {
        self.vm.pid()
    }

    /// Returns its temporary directory, which holds Mnesia's files and survives a restart. The node
    /// finds it in the variable `TEST_NODE_DIR`.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Calls a function, as [`Node::rpc`](beamlink_node::Node::rpc) does. What the function prints
    /// and logs goes to the [log](Beam::log).
    ///
    /// # Errors
    /// Fails if the function raises, takes too long, or returns another type than `T`. Like each
    /// step, it also fails if a node of the cluster or an application has exited.
    pub async fn call<T: DeserializeOwned>(
        &self,
        module: &str,
        function: &str,
        arguments: impl IntoArguments,
    ) -> Result<T, TestError> {
        let arguments = arguments.into_arguments();
        self.health.check().await?;
        let error = match self.request(module, function, arguments).await {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };
        // An exit explains more than the `noproc` that it causes.
        self.health.check().await.and(Err(error))
    }

    async fn request<T: DeserializeOwned>(
        &self,
        module: &str,
        function: &str,
        arguments: Result<Vec<Term>, SerializeError>,
    ) -> Result<T, TestError> {
        let request = || -> Result<Request, SerializeError> {
            let (module, function) = (Atom::new(module)?, Atom::new(function)?);
            let request = Request::new(&self.name, &module, &function, arguments?);
            Ok(match &self.user {
                Some(user) => request.group_leader(user),
                None => request,
            })
        };
        let call = Rpc::new(self.health.test.runtime(), request()).timeout(self.limit);
        call.value().await.map_err(|error| self.failed(error))
    }

    /// Calls a function for the cluster itself, which checks the nodes once for a whole step.
    pub(crate) async fn apply(
        &self,
        module: &str,
        function: &str,
        arguments: &[&Atom],
    ) -> Result<Term, TestError> {
        let arguments = arguments.iter().copied().cloned().map(Term::Atom).collect();
        self.request(module, function, Ok(arguments)).await
    }

    /// Evaluates Elixir code, and returns its value. Use [`Term`] for a value of any type.
    ///
    /// # Errors
    /// As [`Beam::call`], and if the code does not compile.
    pub async fn eval<T: DeserializeOwned>(&self, code: &str) -> Result<T, TestError> {
        let evaluated = self.call("Elixir.Code", "eval_string", (code,)).await;
        evaluated.map(|(value, IgnoredAny)| value)
    }

    /// Starts a process that outlives the call, as ExUnit's `start_supervised!` does. `child` is
    /// Elixir code for a child of a supervisor, such as `{Agent, fn -> 0 end}`. The process is not
    /// restarted.
    ///
    /// # Errors
    /// As [`Beam::eval`], and if the child does not start.
    pub async fn start_child(&self, child: &str) -> Result<Pid, TestError> {
        self.eval(&format!(
            "child = Supervisor.child_spec(({child}\n), restart: :temporary)
            case DynamicSupervisor.start_child(:beamlink_test_children, child) do
              started when elem(started, 0) == :ok -> elem(started, 1)
              other -> raise \"the child did not start: \" <> inspect(other)
            end"
        ))
        .await
    }

    /// Returns the URL of a Phoenix endpoint such as `ShopWeb.Endpoint`, in the form
    /// `http://127.0.0.1:41234`. The port changes with each restart.
    ///
    /// # Errors
    /// As [`Beam::call`], and if the endpoint does not listen: see
    /// [`Mix::phoenix`](crate::Mix::phoenix).
    pub async fn endpoint_url(&self, endpoint: &str) -> Result<String, TestError> {
        let module = format!("Elixir.{}", endpoint.trim_start_matches("Elixir."));
        let info = self.call(&module, "server_info", (Atom::from_static("http"),));
        let info: Result<(IgnoredAny, u16), IgnoredAny> = info.await?;
        let (_, port) = info.map_err(|_| {
            TestError::Settings(format!("{endpoint} does not listen: call `Mix::phoenix`"))
        })?;
        Ok(format!("http://127.0.0.1:{port}"))
    }

    /// Evaluates Elixir code until its value is neither `false` nor `nil`. It also tries again if
    /// the code raises, throws or exits.
    ///
    /// # Errors
    /// Fails with the last exception if that does not happen in time. It fails at once if the code
    /// has a syntax error, or if the node does not answer.
    pub async fn wait_until(&self, code: &str) -> Result<(), TestError> {
        let _: IgnoredAny = self
            .call("Elixir.Code", "string_to_quoted!", (code,))
            .await?;
        self.retry(code, async || {
            let value: Term = self.eval(code).await?;
            Ok(!matches!(value.as_atom(), Some("false" | "nil")))
        })
        .await
    }

    /// Returns what the node has written to stdout and stderr, also before a restart. It first
    /// blocks until a running node has flushed its Logger.
    pub fn log(&self) -> String {
        if self.state == State::Running {
            self.vm.ask("Logger.flush()", FLUSH_LIMIT);
        }
        self.output()
    }

    /// Waits until the node has logged or printed `text` since its last start.
    ///
    /// # Errors
    /// Fails if that does not happen in time.
    pub async fn wait_for_log(&self, text: &str) -> Result<(), TestError> {
        let is_logged = async || {
            self.health.check().await?;
            Ok(self.vm.output().contains(text))
        };
        self.retry(&format!("{text:?} in the log"), is_logged).await
    }

    fn output(&self) -> String {
        self.earlier.clone() + &self.vm.output()
    }

    fn failed(&self, error: RpcError) -> TestError {
        let (node, error) = (self.name.clone(), Box::new(error));
        TestError::Call { node, error }
    }

    fn timed_out(&self, what: &str) -> TestError {
        TestError::Timeout {
            node: self.name.clone(),
            what: what.to_owned(),
            limit: self.limit,
        }
    }

    /// Repeats `check`, less and less often, until it returns true.
    async fn retry<F: Future<Output = Result<bool, TestError>>>(
        &self,
        what: &str,
        check: impl Fn() -> F,
    ) -> Result<(), TestError> {
        let begin = Instant::now();
        let mut raised = String::new();
        loop {
            match check().await {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(TestError::Call { error, .. }) if is_exception(&error) => {
                    raised = format!("; its last exception was:\n{error}");
                }
                Err(error) => return Err(error),
            }
            if begin.elapsed() > self.limit {
                return Err(self.timed_out(&format!("{what}{raised}")));
            }
            sleep((begin.elapsed() / 10).clamp(POLL, 20 * POLL)).await;
        }
    }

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
            beam.apply("erlang", "whereis", &[&Atom::from_static("user")])
                .await
        };
        beam.user = match user.await {
            Ok(user) => user.as_pid().cloned(),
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
        let connect = || self.call("net_kernel", "connect_node", (other.name.atom(),));
        let what = format!("a connection to {}", other.name);
        self.retry(&what, connect).await
    }

    /// Blocks until the node is idle and stops no process, which could still take an application
    /// down.
    pub(crate) fn settle(&self) {
        // A healthy application may stop one process after the other without end.
        if self.keeps_stopping(self.limit) {
            // Unlike `eprintln!`, this is also shown if the test passes.
            let _ = writeln!(
                std::io::stderr(),
                "beamlink: {}: processes are still terminating after {:?}, so the last check may \
                 miss a crash; raise `Mix::timeout` to wait for them",
                self.name,
                self.limit
            );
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
        let script = [SETTLE, include_str!("scripts/stopping.exs")].join("\n");
        self.stays_true(&script, limit)
    }

    /// Blocks while a crashed application shuts down. After `limit`, it counts as exited.
    fn wait_for_crash(&self, limit: Duration) {
        if self.stays_true(include_str!("scripts/crashing.exs"), limit) {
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

    pub(crate) async fn wait_for_exit(&mut self) -> Result<(), TestError> {
        let has_exited = async || {
            let exited = timeout(self.limit, self.health.exited(&self.name)).await;
            Ok(matches!(exited, Ok(Some(_))))
        };
        self.retry("the node or an application to exit", has_exited)
            .await?;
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

fn is_exception(error: &RpcError) -> bool {
    use RpcError::{Error, Exit, Signal, Throw, Undefined};
    matches!(
        error,
        Throw(_) | Exit(_) | Error { .. } | Undefined { .. } | Signal(_)
    )
}
