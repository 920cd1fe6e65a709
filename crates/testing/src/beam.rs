//! One node of a cluster: calls, expressions and its log.

use std::panic::Location;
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

use crate::children::Child;
use crate::error::{TestError, warn};
use crate::health::Health;
use crate::process::Vm;
use crate::project::{POLL, Project, SETTLE};
use crate::settings::NodeSettings;

/// How long reading the log may wait for a busy Logger.
const FLUSH_LIMIT: Duration = Duration::from_secs(5);
/// How long the crash of a process may take to reach the top supervisor.
const CRASH_SPREADS: Duration = Duration::from_secs(2);

/// Elixir code that returns when the supervisor of the children has printed their crashes.
const CRASHES_PRINTED: &str =
    "try do :sys.statistics(:beamlink_test_children, :get, 1000) catch _, _ -> nil end";

/// The result of one attempt of a wait.
enum Attempt {
    Done,
    /// Contains what the attempt saw, as the end of a message.
    NotYet(String),
}

impl From<bool> for Attempt {
    fn from(is_done: bool) -> Attempt {
        if is_done {
            Attempt::Done
        } else {
            Attempt::NotYet(String::new())
        }
    }
}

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

    /// Calls a function, as [`Node::apply`](beamlink_node::Node::apply) does. What the function
    /// prints and logs goes to the [log](Beam::log).
    ///
    /// # Errors
    /// Fails if the function raises, takes too long, or returns another type than `T`. It then also
    /// prints the line of this call, and the exception as the node formats it. Like each step, it
    /// fails too if a node of the cluster or an application has exited.
    #[track_caller]
    pub fn apply<T: DeserializeOwned>(
        &self,
        module: &str,
        function: &str,
        arguments: impl IntoArguments,
    ) -> impl Future<Output = Result<T, TestError>> {
        self.explained(
            self.checked(module, function, arguments),
            Location::caller(),
        )
    }

    /// The former name of [`Beam::apply`].
    ///
    /// # Errors
    /// As [`Beam::apply`].
    #[deprecated = "use `apply`, as on a `Node` and a `Visitor`"]
    #[track_caller]
    pub fn call<T: DeserializeOwned>(
        &self,
        module: &str,
        function: &str,
        arguments: impl IntoArguments,
    ) -> impl Future<Output = Result<T, TestError>> {
        self.apply(module, function, arguments)
    }

    /// Prints what the error of a call has no place for. A test that fails shows it.
    async fn explained<T>(
        &self,
        call: impl Future<Output = Result<T, TestError>>,
        caller: &Location<'_>,
    ) -> Result<T, TestError> {
        let error = match call.await {
            Err(TestError::Call { error, .. }) => error,
            other => return other,
        };
        let raised = match &*error {
            RpcError::Error { reason, stack } => Some(("error", reason.clone(), stack.clone())),
            RpcError::Exit(reason) | RpcError::Signal(reason) => {
                Some(("exit", reason.clone(), Term::nil()))
            }
            _ => None,
        };
        let mut text = error.to_string();
        if let Some((class, reason, stack)) = raised {
            let arguments = Ok(vec![Term::atom(class), reason, stack]);
            text = self
                .request("Elixir.Exception", "format", arguments)
                .await
                .unwrap_or(text);
        }
        eprintln!(
            "{}: the call at {caller} has failed: {}",
            self.name,
            text.trim_end()
        );
        Err(self.failed(*error))
    }

    async fn checked<T: DeserializeOwned>(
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
    pub(crate) async fn ask(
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
    /// As [`Beam::apply`], and if the code does not compile.
    #[track_caller]
    pub fn eval<T: DeserializeOwned>(
        &self,
        code: &str,
    ) -> impl Future<Output = Result<T, TestError>> {
        self.explained(self.value_of(code), Location::caller())
    }

    async fn value_of<T: DeserializeOwned>(&self, code: &str) -> Result<T, TestError> {
        let evaluated = self.checked("Elixir.Code", "eval_string", (code,)).await;
        let (value, IgnoredAny): (Term, _) = evaluated?;
        value
            .into_answer()
            .map_err(|error| self.failed(RpcError::Answer(error)))
    }

    /// Starts a process that outlives the call, as ExUnit's `start_supervised!` does. `child` is
    /// Elixir code for a child of a supervisor, such as `{Agent, fn -> 0 end}`. The process is not
    /// restarted.
    ///
    /// If it crashes, the test goes on, and a later step or the last check prints a warning. Use
    /// [`Beam::start_linked_child`] unless the test expects a crash.
    ///
    /// # Errors
    /// As [`Beam::eval`], and if the child does not start.
    #[track_caller]
    pub fn start_child(&self, child: &str) -> impl Future<Output = Result<Pid, TestError>> {
        self.supervise(child, false, Location::caller())
    }

    /// Starts a process as [`Beam::start_child`] does, and fails the test if it crashes or is
    /// killed, as ExUnit's `start_link_supervised!` does. A later step then returns
    /// [`TestError::ChildCrashed`], or dropping the cluster panics. The process may exit with
    /// `:normal` or `:shutdown`, and together with its node.
    ///
    /// # Errors
    /// As [`Beam::start_child`].
    #[track_caller]
    pub fn start_linked_child(&self, child: &str) -> impl Future<Output = Result<Pid, TestError>> {
        self.supervise(child, true, Location::caller())
    }

    async fn supervise(
        &self,
        child: &str,
        is_linked: bool,
        caller: &Location<'_>,
    ) -> Result<Pid, TestError> {
        let seen = self.vm.stdout.count();
        let start = format!(
            "child = Supervisor.child_spec(({child}\n), restart: :temporary)
            case DynamicSupervisor.start_child(:beamlink_test_children, child) do
              ok when elem(ok, 0) == :ok -> {{elem(ok, 1), inspect(elem(ok, 1))}}
              other -> raise \"the child did not start: \" <> inspect(other)
            end"
        );
        let (pid, printed) = self.explained(self.value_of(&start), caller).await?;
        self.health.children.add(Child {
            node: self.name.clone(),
            pid: printed,
            description: format!("`{child}` of {caller}"),
            is_linked,
            output: self.vm.stdout.clone(),
            seen,
        });
        Ok(pid)
    }

    /// Returns the URL of a Phoenix endpoint such as `ShopWeb.Endpoint`, in the form
    /// `http://127.0.0.1:41234`. The port changes with each restart.
    ///
    /// # Errors
    /// As [`Beam::apply`], and if the endpoint does not listen: see
    /// [`Mix::phoenix`](crate::Mix::phoenix).
    pub async fn endpoint_url(&self, endpoint: &str) -> Result<String, TestError> {
        let module = format!("Elixir.{}", endpoint.trim_start_matches("Elixir."));
        let info = self.checked(&module, "server_info", (Atom::from_static("http"),));
        let info: Result<(IgnoredAny, u16), IgnoredAny> = info.await?;
        let (_, port) = info.map_err(|_| {
            TestError::Settings(format!("{endpoint} does not listen: call `Mix::phoenix`"))
        })?;
        Ok(format!("http://127.0.0.1:{port}"))
    }

    /// Evaluates Elixir code until its value is neither `false` nor `nil`. It also tries again if
    /// the code raises, throws or exits.
    ///
    /// Write code that returns a boolean, such as `is_pid(:global.whereis_name(:stock))` or
    /// `match?({:ok, _}, Shop.status())`. In Elixir, `:undefined`, `:error`, `{:error, reason}` and
    /// `[]` count as true, so they end the wait. It then prints a warning.
    ///
    /// # Errors
    /// Fails if that does not happen in time. The error has the file and the line of the call, and
    /// the last exception or the last values of a comparison. It fails at once if the code has a
    /// syntax error, or if the node does not answer.
    #[track_caller]
    pub fn wait_until(&self, code: &str) -> impl Future<Output = Result<(), TestError>> {
        let caller = Location::caller();
        async move {
            let parsed = self.checked::<IgnoredAny>("Elixir.Code", "string_to_quoted!", (code,));
            let what = format!("`{code}` at {caller}");
            let waited = match parsed.await {
                Ok(_) => self.retry(&what, || self.evaluate(code, caller)).await,
                Err(error) => Err(error),
            };
            // This error has no place for it, as when the code blocks for the whole time limit.
            if let Err(TestError::Call { .. }) = waited {
                eprintln!("{}: the call failed in the wait for {what}", self.name);
            }
            waited
        }
    }

    /// Evaluates the code of a wait once.
    async fn evaluate(&self, code: &str, caller: &Location<'_>) -> Result<Attempt, TestError> {
        let binding = vec![(Atom::from_static("code"), code)];
        // The node would send back each variable that the script binds outside a block.
        let script = concat!("if true do\n", include_str!("scripts/condition.exs"), "end");
        let evaluated = self.checked("Elixir.Code", "eval_string", (script, binding));
        let ((is_done, text), IgnoredAny): ((bool, Option<String>), _) = evaluated.await?;
        if !is_done {
            return Ok(Attempt::NotYet(text.unwrap_or_default()));
        }
        if let Some(value) = text {
            warn(&format!(
                "{}: the wait for `{code}` at {caller} has ended on {value}, which Elixir counts \
                 as true; return a boolean, as `is_pid(…)` or `match?({{:ok, _}}, …)` does",
                self.name
            ));
        }
        Ok(Attempt::Done)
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
    /// Fails if that does not happen in time. The error has the file and the line of the call.
    #[track_caller]
    pub fn wait_for_log(&self, text: &str) -> impl Future<Output = Result<(), TestError>> {
        let what = format!("{text:?} in the log at {}", Location::caller());
        let is_logged = move || async move {
            self.health.check().await?;
            Ok(self.vm.output().contains(text))
        };
        async move { self.retry(&what, is_logged).await }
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

    /// Repeats `check`, less and less often, until it is done.
    async fn retry<T: Into<Attempt>, F: Future<Output = Result<T, TestError>>>(
        &self,
        what: &str,
        check: impl Fn() -> F,
    ) -> Result<(), TestError> {
        let begin = Instant::now();
        let (mut seen, mut raised) = (String::new(), String::new());
        loop {
            match check().await.map(T::into) {
                Ok(Attempt::Done) => return Ok(()),
                Ok(Attempt::NotYet(values)) => seen = values,
                Err(TestError::Call { error, .. }) if is_exception(&error) => {
                    seen.clear();
                    raised = format!("; its last exception was:\n{error}");
                }
                Err(error) => return Err(error),
            }
            if begin.elapsed() > self.limit {
                if !seen.is_empty() {
                    raised = raised.replacen("; its last", "\nBefore that, its last", 1);
                }
                return Err(self.timed_out(&format!("{what}{seen}{raised}")));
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
            include_str!("scripts/cleanup.exs").as_bytes()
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
        let stopping = include_str!("scripts/stopping.exs");
        let script = format!("{SETTLE}\nstops = (\n{stopping})\n{CRASHES_PRINTED}\nstops");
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

fn is_exception(error: &RpcError) -> bool {
    use RpcError::{Error, Exit, Signal, Throw, Undefined};
    matches!(
        error,
        Throw(_) | Exit(_) | Error { .. } | Undefined { .. } | Signal(_)
    )
}
