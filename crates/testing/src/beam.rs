//! One node of a cluster: calls, expressions and its log.

use std::time::{Duration, Instant};

use beamlink_node::node::NodeHandle;
use beamlink_node::otp::IntoArguments;
use beamlink_node::otp::erpc::{Request, Rpc, RpcError};
use beamlink_term::{Atom, Pid, SerializeError, Term};
use beamlink_wire::NodeName;
use rustix::process::Signal;
use serde::de::{DeserializeOwned, IgnoredAny};
use tokio::time::sleep;

use crate::error::TestError;
use crate::process::Child;
use crate::project::{self, Env, POLL, Project};

/// How long reading the log may wait for a busy Logger.
const FLUSH_LIMIT: Duration = Duration::from_secs(5);

/// A node of a [`Cluster`](crate::Cluster), which `cluster[index]` returns.
#[derive(Debug)]
pub struct Beam {
    name: NodeName,
    env: Env,
    child: Child,
    /// The output of its earlier runs.
    earlier: String,
    /// The node's own group leader. With it, called code prints and logs into the node's log.
    user: Option<Pid>,
    test: NodeHandle,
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
        self.child.pid()
    }

    /// Calls a function, as [`Node::rpc`](beamlink_node::Node::rpc) does. What the function prints
    /// and logs goes to the [log](Beam::log).
    ///
    /// # Errors
    /// Fails if the function raises, takes too long, or returns another type than `T`.
    pub async fn call<T: DeserializeOwned>(
        &self,
        module: &str,
        function: &str,
        arguments: impl IntoArguments,
    ) -> Result<T, TestError> {
        let request = || -> Result<Request, SerializeError> {
            let (module, function) = (Atom::new(module)?, Atom::new(function)?);
            let request = Request::new(&self.name, &module, &function, arguments.into_arguments()?);
            Ok(match &self.user {
                Some(user) => request.group_leader(user),
                None => request,
            })
        };
        let call = Rpc::new(self.test.runtime(), request()).timeout(self.limit);
        call.value().await.map_err(|error| self.failed(error))
    }

    /// Evaluates Elixir code, and returns its value. Use [`Term`] for a value of any type.
    ///
    /// # Errors
    /// As [`Beam::call`], and if the code does not compile.
    pub async fn eval<T: DeserializeOwned>(&self, code: &str) -> Result<T, TestError> {
        let evaluated = self.call("Elixir.Code", "eval_string", (code,)).await;
        evaluated.map(|(value, IgnoredAny)| value)
    }

    /// Evaluates Elixir code until its value is neither `false` nor `nil`.
    ///
    /// # Errors
    /// As [`Beam::eval`], and if that does not happen in time.
    pub async fn wait_until(&self, code: &str) -> Result<(), TestError> {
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
            project::flush(&self.child, FLUSH_LIMIT);
        }
        self.output()
    }

    /// Waits until the [log](Beam::log) contains `text`.
    ///
    /// # Errors
    /// Fails if that does not happen in time.
    pub async fn wait_for_log(&self, text: &str) -> Result<(), TestError> {
        let is_logged = async || Ok(self.output().contains(text));
        self.retry(&format!("{text:?} in the log"), is_logged).await
    }

    fn output(&self) -> String {
        self.earlier.clone() + &project::text(&self.child.stdout)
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
        while !check().await? {
            if begin.elapsed() > self.limit {
                return Err(self.timed_out(what));
            }
            sleep((begin.elapsed() / 10).clamp(POLL, 20 * POLL)).await;
        }
        Ok(())
    }

    pub(crate) async fn start(
        project: &Project,
        name: NodeName,
        env: Env,
        test: NodeHandle,
    ) -> Result<Beam, TestError> {
        let mut beam = Beam {
            child: project.start(&name, &env).await?,
            earlier: String::new(),
            user: None,
            limit: project.limit,
            state: State::Running,
            side: 0,
            name,
            env,
            test,
        };
        beam.attach().await?;
        Ok(beam)
    }

    pub(crate) async fn restart(&mut self, project: &Project) -> Result<(), TestError> {
        self.kill();
        let child = project.start(&self.name, &self.env).await?;
        self.earlier = self.output();
        (self.child, self.state, self.user) = (child, State::Running, None);
        self.attach().await
    }

    /// Connects the test's node.
    async fn attach(&mut self) -> Result<(), TestError> {
        let connected = self.test.connect(&self.name).await;
        connected.map_err(TestError::node)?;
        let user = (Atom::from_static("user"),);
        let user: Term = self.call("erlang", "whereis", user).await?;
        self.user = user.as_pid().cloned();
        Ok(())
    }

    /// Connects this node to `other`. That can fail for a moment after a disconnect.
    pub(crate) async fn connect(&self, other: &Beam) -> Result<(), TestError> {
        let connect = || self.call("net_kernel", "connect_node", (other.name.atom(),));
        let what = format!("a connection to {}", other.name);
        self.retry(&what, connect).await
    }

    pub(crate) fn kill(&mut self) {
        self.child.kill();
        self.state = State::Stopped;
        // Its last lines may still be in the pipe, which a program that it started may keep open.
        let output = &self.child.stdout;
        output.wait(output.count(), 40 * POLL, |_| None::<()>);
        // Otherwise the next call could still be written to the dead connection.
        self.test.runtime().disconnect(&self.name);
    }

    pub(crate) async fn stop(&mut self) -> Result<(), TestError> {
        self.child.send(Signal::TERM);
        self.thaw();
        let begin = Instant::now();
        while self.child.wait(Duration::ZERO).is_none() {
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
            self.child.freeze();
            self.state = State::Frozen;
        }
    }

    pub(crate) fn thaw(&mut self) {
        if self.state == State::Frozen {
            self.child.send(Signal::CONT);
            self.state = State::Running;
        }
    }
}
