//! The real program of a Rust service, as a node of the cluster.

use std::panic::Location;
use std::process::{Command, ExitStatus};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use beamlink_wire::NodeName;
use beamlink_wire::lock::Lock;
use tokio::time::sleep;

use crate::error::TestError;
use crate::health::Program;
use crate::network::LinkEnd;
use crate::process::{Child, text};
use crate::project::{POLL, Project};

/// A program that [`Cluster::start_service`](crate::Cluster::start_service) has started.
///
/// It is killed when it is dropped, and when the cluster is dropped or the test process dies.
/// If it fails by itself, so does the next step of the cluster, unless [`Service::status`] has
/// returned its status.
#[derive(Debug)]
#[must_use = "a service that is dropped is killed"]
pub struct Service {
    name: NodeName,
    /// The name by which `Network` knows the service. It differs from `name` if the program has
    /// chosen another name for its node.
    host: NodeName,
    pub(crate) program: Arc<Mutex<Program>>,
    limit: Duration,
}

impl Service {
    pub(crate) async fn start(
        project: &Project,
        host: NodeName,
        mut command: Command,
        peers: &[&str],
    ) -> Result<Service, TestError> {
        let epmd_port = project.network.host(host.as_str(), [127, 0, 0, 1].into());
        let epmd_port = epmd_port.map_err(TestError::node)?.to_string();
        for (name, value) in [
            ("BEAMLINK_NAME", host.as_str()),
            ("BEAMLINK_COOKIE", &project.cookie),
            ("RELEASE_COOKIE", &project.cookie),
            ("BEAMLINK_EPMD_PORT", &epmd_port),
            ("ERL_EPMD_PORT", &epmd_port),
            ("BEAMLINK_PEER", &peers.join(",")),
            ("BEAMLINK_EPMD", "external"),
            ("BEAMLINK_NO_GOSSIP", "true"),
            ("BEAMLINK_DIST_ADDR", "127.0.0.1"),
            ("BEAMLINK_STATE_DIR", "none"),
            ("BEAMLINK_VISIBLE", "true"),
        ] {
            if command.get_envs().all(|(given, _)| given != name) {
                command.env(name, value);
            }
        }
        let program = command.get_program().to_owned();
        let mut child = Child::start_merged(command, &project.watchdog)
            .map_err(|error| TestError::Settings(format!("cannot run {program:?}: {error}")))?;
        let (begin, limit) = (Instant::now(), project.start_limit);
        loop {
            if let Some(name) = project.network.nodes_of(host.as_str()).first() {
                let name: NodeName = format!("{name}@{}", host.host())
                    .parse()
                    .map_err(TestError::node)?;
                return Ok(Service {
                    program: Arc::new(Program::new(name.clone(), child).into()),
                    name,
                    host,
                    limit: project.limit,
                });
            }
            if child.wait(Duration::ZERO).is_some() {
                child.stdout.wait(0, 40 * POLL, |_| None::<()>);
                let output = text(&child.stdout);
                return Err(TestError::Start { node: host, output });
            }
            if begin.elapsed() > limit {
                let output = text(&child.stdout);
                let what = format!(
                    "the program to start a node by `Node::from_env`; it printed:\n{output}"
                );
                return Err(TestError::Timeout {
                    node: host,
                    what,
                    limit,
                });
            }
            sleep(POLL).await;
        }
    }

    /// Returns the name of its node.
    pub fn name(&self) -> &NodeName {
        &self.name
    }

    /// Returns the id of its operating system process.
    pub fn os_pid(&self) -> u32 {
        self.program.lock().unpoisoned().child.pid()
    }

    /// Returns what it has written to stdout and stderr.
    pub fn log(&self) -> String {
        text(&self.program.lock().unpoisoned().child.stdout)
    }

    /// Waits until it has written `text`.
    ///
    /// # Errors
    /// Fails if that does not happen within [`Mix::timeout`](crate::Mix::timeout).
    #[track_caller]
    pub fn wait_for_log(&self, text: &str) -> impl Future<Output = Result<(), TestError>> {
        let (begin, what) = (
            Instant::now(),
            format!("{text:?} in the log at {}", Location::caller()),
        );
        async move {
            while !self.log().contains(text) {
                if begin.elapsed() > self.limit {
                    let (node, limit) = (self.name.clone(), self.limit);
                    return Err(TestError::Timeout { node, what, limit });
                }
                sleep(4 * POLL).await;
            }
            Ok(())
        }
    }

    /// Returns its exit status, or `None` while it runs. If a test makes the program fail on
    /// purpose, it must see that here before its next step.
    pub fn status(&mut self) -> Option<ExitStatus> {
        let mut program = self.program.lock().unpoisoned();
        let status = program.child.wait(Duration::ZERO);
        program.is_exit_known |= status.is_some();
        status
    }
}

impl From<&Service> for LinkEnd {
    fn from(service: &Service) -> LinkEnd {
        LinkEnd::Name(service.host.clone())
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        let mut program = self.program.lock().unpoisoned();
        // If the program still runs, mark its exit as known, because we are about to kill it. If it
        // has already exited, leave the flag alone, so that the cluster's next check reports a
        // failure.
        program.is_exit_known |= program.child.wait(Duration::ZERO).is_none();
        program.child.kill();
        drop(program);
        eprintln!(
            "---- log of {} ----\n{}",
            self.name,
            crate::health::tail(&self.log())
        );
    }
}
