//! Checks that the nodes of a cluster, their applications and the Rust services still run.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use beamlink_node::node::NodeHandle;
use beamlink_node::otp::erpc::RpcError;
use beamlink_term::Atom;
use beamlink_term::elixir::Keyword;
use beamlink_wire::NodeName;
use beamlink_wire::lock::Lock;
use futures_util::future::try_join_all;
use serde::de::IgnoredAny;
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

use crate::children::Children;
use crate::error::TestError;
use crate::process::{Child, Lines, text};
use crate::project::POLL;

/// How long a step waits for a node that is busy, for example with stopping an application.
const PATIENCE: Duration = Duration::from_secs(2);
/// How long the last lines of a node's log may take.
const LAST_LINES: Duration = Duration::from_millis(200);
/// How many lines of a log are shown.
const SHOWN_LINES: usize = 500;

/// The part of `application:info()` that we need. An application that exits leaves only `running`.
/// One that is stopped on purpose leaves both lists.
#[derive(serde::Deserialize)]
struct Applications {
    started: Vec<(Atom, IgnoredAny)>,
    running: Vec<(Atom, IgnoredAny)>,
}

/// Which nodes a check asks, and how long it waits for them.
pub(crate) enum Check {
    /// All nodes. One that is busy is left to a later check.
    Step,
    /// One node, which passes if it is busy: a test must be able to kill a node that hangs.
    Node(NodeName),
    /// All nodes, which must answer within this time.
    Last(Duration),
}

impl Check {
    fn limit(&self) -> Duration {
        match self {
            Check::Step | Check::Node(_) => PATIENCE,
            Check::Last(limit) => *limit,
        }
    }
}

/// The operating system process of a Rust service.
#[derive(Debug)]
pub(crate) struct Program {
    node: NodeName,
    pub(crate) child: Child,
    /// Whether the test has already seen or caused the program's exit, so that `check` must not
    /// report it.
    pub(crate) is_exit_known: bool,
}

impl Program {
    pub(crate) fn new(node: NodeName, child: Child) -> Program {
        Program {
            node,
            child,
            is_exit_known: false,
        }
    }

    /// Returns an error if the program has exited with a failure status that the test does not know
    /// about yet. It reports each exit only once.
    fn check(&mut self) -> Result<(), TestError> {
        match self.child.wait(Duration::ZERO) {
            Some(status) if !status.success() && !self.is_exit_known => {
                self.is_exit_known = true;
                Err(TestError::Exited {
                    node: self.node.clone(),
                    what: format!("the service ({status})"),
                    output: tail(&text(&self.child.stdout)),
                })
            }
            _ => Ok(()),
        }
    }
}

#[derive(Debug)]
pub(crate) struct Health {
    pub(crate) test: NodeHandle,
    pub(crate) children: Children,
    pub(crate) services: Mutex<Vec<Arc<Mutex<Program>>>>,
    tokio: Handle,
    /// The nodes that should run, with their output.
    expected: Mutex<HashMap<NodeName, Lines>>,
    /// The nodes with a crashed application whose shutdown has not ended in time.
    crashed: Mutex<HashSet<NodeName>>,
    has_failed: AtomicBool,
    /// An exit on a node that was then killed or frozen. The next check reports it.
    pending: Mutex<Option<TestError>>,
}

impl Health {
    pub(crate) fn new(test: NodeHandle, tokio: Handle) -> Arc<Health> {
        let (children, services, expected, crashed, has_failed, pending) = Default::default();
        Arc::new(Health {
            test,
            children,
            services,
            tokio,
            expected,
            crashed,
            has_failed,
            pending,
        })
    }

    pub(crate) fn expect(&self, node: &NodeName, output: &Lines) {
        self.expected
            .lock()
            .unpoisoned()
            .insert(node.clone(), output.clone());
    }

    pub(crate) fn forget(&self, node: &NodeName) {
        self.expected.lock().unpoisoned().remove(node);
        self.crashed.lock().unpoisoned().remove(node);
        self.has_failed.store(false, Ordering::Relaxed);
    }

    pub(crate) fn mark_crashed(&self, node: &NodeName) {
        self.crashed.lock().unpoisoned().insert(node.clone());
    }

    /// Connects the test's node on the cluster's thread, so the connection outlives a test.
    pub(crate) async fn connect(&self, node: &NodeName) -> Result<(), TestError> {
        let (test, node) = (self.test.clone(), node.clone());
        let connect = async move { test.connect(&node).await };
        crate::thread::run(&self.tokio, connect).await
    }

    /// Fails if a node that should run has exited, or one of its applications has.
    pub(crate) async fn check(&self) -> Result<(), TestError> {
        self.report(Check::Step).await
    }

    pub(crate) async fn report(&self, check: Check) -> Result<(), TestError> {
        if let Some(error) = self.pending.lock().unpoisoned().take() {
            return Err(error);
        }
        let checked = self.check_nodes(&check).await;
        // Remember a failure, so that `unreported` skips its check and does not report the same
        // exit again. A child's crash does not count: it is reported only once anyway, and must not
        // turn the last check off.
        let has_failed = !matches!(checked, Ok(()) | Err(TestError::ChildCrashed { .. }));
        self.has_failed.store(has_failed, Ordering::Relaxed);
        checked
    }

    async fn check_nodes(&self, check: &Check) -> Result<(), TestError> {
        let mut expected = self.expected.lock().unpoisoned().clone();
        if let Check::Node(only) = check {
            expected.retain(|node, _| node == only);
        }
        let checks = expected.into_iter().map(|(node, output)| async move {
            let limit = check.limit();
            let what = match (timeout(limit, self.exited(&node)).await, check) {
                (Ok(Some(what)), _) => what,
                (Err(_), Check::Last(_)) => {
                    let what = "an answer to the last check (if the test makes the node hang on \
                                purpose, `kill` it in the end)"
                        .to_owned();
                    return Err(TestError::Timeout { node, what, limit });
                }
                _ => return Ok(()),
            };
            sleep(LAST_LINES).await;
            let output = tail(&text(&output));
            Err(TestError::Exited { node, what, output })
        });
        try_join_all(checks).await?;
        for service in &*self.services.lock().unpoisoned() {
            service.lock().unpoisoned().check()?;
        }
        self.children.check()
    }

    /// Blocks to check a node that is about to be killed or frozen, which would hide an exit.
    pub(crate) fn remember_exit(self: &Arc<Health>, node: &NodeName) {
        let exit = self.unreported(Check::Node(node.clone()));
        *self.pending.lock().unpoisoned() = exit;
    }

    /// Blocks for a last check of one node or all, unless a step has already reported an exit.
    pub(crate) fn unreported(self: &Arc<Health>, check: Check) -> Option<TestError> {
        let pending = self.pending.lock().unpoisoned().take();
        if pending.is_some() || self.has_failed.load(Ordering::Relaxed) {
            return pending;
        }
        let limit = check.limit();
        let (report, reported) = std::sync::mpsc::channel();
        let health = self.clone();
        self.tokio
            .spawn(async move { report.send(health.check_nodes(&check).await) });
        reported
            .recv_timeout(limit.saturating_add(PATIENCE))
            .ok()?
            .err()
    }

    /// Names what has exited on a node. It has no time limit.
    pub(crate) async fn exited(&self, node: &NodeName) -> Option<String> {
        if self.crashed.lock().unpoisoned().contains(node) {
            return Some("an application, whose processes are still terminating,".to_owned());
        }
        // Report the node as exited only after two connection failures. The first attempt may use
        // an old connection that was closed while the node was frozen.
        let mut failures = 0;
        while failures < 2 {
            if self.connect(node).await.is_err() {
                failures += 1;
                continue;
            }
            let info = self.test.apply(node, "application", "info", ());
            let Keyword(Applications {
                mut started,
                running,
            }) = match info.await {
                Ok(info) => info,
                // Retry after an error, and count only a lost connection as a failure.
                // `application:info/0` also fails on a running node if the application controller
                // is busy for 5 s.
                Err(error) => {
                    failures += usize::from(matches!(error, RpcError::NoConnection(_)));
                    sleep(POLL).await;
                    continue;
                }
            };
            started.retain(|(app, _)| !running.iter().any(|(runs, _)| runs == app));
            return Some(format!("the application {}", started.last()?.0.as_str()));
        }
        Some("the node".to_owned())
    }
}

/// Returns the last lines of a log.
pub(crate) fn tail(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    match lines.len().saturating_sub(SHOWN_LINES) {
        0 => lines.join("\n"),
        omitted => format!("({omitted} lines omitted)\n{}", lines[omitted..].join("\n")),
    }
}
