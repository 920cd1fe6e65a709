//! Measures a BEAM from outside, and finds the process that makes it slow.
//!
//! The node needs OTP 25 or later, and no module of ours. A [`Probe`] is a [job](crate::otp::job):
//! the node evaluates it, and is as before once the probe is dropped or its program is killed.
//!
//! ```no_run
//! use std::time::Duration;
//! use beamlink::probe::{Probe, ProbeError};
//! use beamlink::{Node, NodeName};
//!
//! async fn report(node: &Node, app: &NodeName) -> Result<(), ProbeError> {
//!     let mut probe = Probe::start(node.runtime(), app).await?;
//!     for table in probe.load(Duration::from_secs(1)).await?.tables {
//!         println!("{} of {}: {} bytes", table.name, table.owner, table.memory);
//!     }
//!     for finding in probe.inspect(Duration::from_secs(3)).await? {
//!         println!("{:?}", finding.problem);
//!     }
//!     Ok(())
//! }
//! ```
//!
//! Names and other strings come from the node. Escape them before you write them to a terminal.

mod activity;
mod diagnose;
mod error;
mod finding;
mod load;
mod name;
mod observation;
mod process;
mod sample;
mod trace;
mod tree;

use std::sync::LazyLock;
use std::time::Duration;

use serde::de::DeserializeOwned;

pub use activity::{Wait, WaitKind};
pub use error::ProbeError;
pub use finding::{Finding, Problem, Resource, rank};
pub use load::{Load, Peer, Process, RunQueues, Table, Usage};
pub use name::ProcessRef;
pub use process::ProcessInfo;
pub use sample::Memory;
pub use trace::{Call, Coverage, Cut, Outcome, Trace, TraceBuilder, Value};
pub use tree::Supervised;

use crate::NodeName;
use crate::otp::erpc::RpcError;
use crate::otp::job::{Job, Report};
use crate::runtime::Runtime;
use crate::term::Term;
use sample::Sample;

/// How many processes and tables the node reports for each order.
const MOST: i64 = 50;

/// How long the node may take for one answer.
const LIMIT: Duration = Duration::from_secs(60);

/// The files as one sequence of expressions. Each file has a scope of its own, and ends in a map of
/// what it exports. The files after it find that map in the variable that is named here.
static SCRIPT: LazyLock<String> = LazyLock::new(|| {
    let files = [
        ("Common", include_str!("script/common.erl")),
        ("Sample", include_str!("script/sample.erl")),
        ("Waits", include_str!("script/waits.erl")),
        ("Process", include_str!("script/process.erl")),
        ("Supervisors", include_str!("script/supervisors.erl")),
        ("_", include_str!("script/serve.erl")),
    ];
    let bindings = files.map(|(variable, file)| {
        let body = file.trim_end().trim_end_matches('.');
        // A fun is a scope too, but each fun inside it would carry the code of the whole file.
        format!("[{variable}] = [begin\n{body}\nend || true]")
    });
    bindings.join(",\n") + "."
});

/// Two processes on a node that answer questions about it. Dropping this stops them.
///
/// Each method fails with [`ProbeError::Rpc`] if the node is gone or takes more than 60 s for an
/// answer.
#[derive(Debug)]
pub struct Probe {
    node: NodeName,
    job: Job,
    /// The number of the last request.
    number: i64,
    last: Option<Sample>,
}

impl Probe {
    /// Starts a probe on `node`, to which `runtime` must be connected.
    ///
    /// # Errors
    /// Fails if the node is not a BEAM, is not connected, or has room for fewer than nine
    /// processes.
    pub async fn start(runtime: &Runtime, node: &NodeName) -> Result<Probe, ProbeError> {
        let job = Job::builder(&SCRIPT)
            .bind("Most", MOST)
            .bind("LargestProcess", 8_000_000)
            .bind("LargestValue", 1_000_000);
        Ok(Probe {
            node: node.clone(),
            job: job.start(runtime, node).await?,
            number: 0,
            last: None,
        })
    }

    /// Waits for `interval`, and returns what the node has done since the previous call. The first
    /// call takes a sample before it waits.
    ///
    /// A sample reads every process once. Leave 0.1 ms for each process between two samples.
    ///
    /// # Errors
    /// See [`Probe`].
    pub async fn load(&mut self, interval: Duration) -> Result<Load, ProbeError> {
        if self.last.is_none() {
            self.last = Some(self.sample().await?);
        }
        tokio::time::sleep(interval).await;
        // If this future is dropped, the node's previous sample is no longer ours.
        let before = self.last.take();
        let now = self.sample().await?;
        let load = Load::between(self.node.as_str(), before.as_ref().unwrap_or(&now), &now);
        self.last = Some(now);
        Ok(load)
    }

    async fn sample(&mut self) -> Result<Sample, ProbeError> {
        self.last = None;
        self.ask(Term::atom("sample")).await
    }

    /// Sends a request that `script/serve.erl` knows, and reads the answer.
    async fn ask<T: DeserializeOwned>(&mut self, request: Term) -> Result<T, ProbeError> {
        self.number += 1;
        let number = Term::Int(self.number);
        self.job.send(Term::tuple([
            Term::atom("request"),
            number.clone(),
            request,
        ]));
        let answer = async {
            loop {
                let Report::Items(items) = self.job.next().await? else {
                    return Err(ProbeError::Dropped(self.node.clone()));
                };
                // Other numbers belong to futures that were dropped.
                if let Some([its, answer]) = items.first().and_then(Term::as_tuple)
                    && *its == number
                {
                    return error::read(&ProbeError::result(&self.node, answer)?);
                }
            }
        };
        let answer = tokio::time::timeout(LIMIT, answer).await;
        answer.map_err(|_| RpcError::Timeout(LIMIT))?
    }
}

fn request(name: &'static str, argument: Term) -> Term {
    Term::tuple([Term::atom(name), argument])
}
