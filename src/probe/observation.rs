//! Collects what `diagnose.rs` judges.

use std::time::Duration;

use serde::Deserialize;
use tokio::time::Instant;

use super::activity::{Activities, Activity};
use super::name::Identity;
use super::sample::Sample;
use super::{Probe, ProbeError, request};
use crate::term::{Pid, Term};

/// How often the gauges are read during an interval.
const READINGS: u32 = 8;

/// All that a node has said during one inspection.
#[derive(Debug)]
pub(super) struct Observation {
    pub(super) after: Sample,
    /// The processes and the tables of the readings, in their order.
    pub(super) pids: Vec<Pid>,
    pub(super) tables: Vec<Term>,
    pub(super) readings: Vec<Reading>,
    /// The waits at the start, at the end, and right after the end.
    pub(super) looks: [Activities; 3],
    pub(super) restarts: Restarts,
}

/// A few cheap figures at one moment. `None` stands for a process or a table that is gone.
#[derive(Debug, Deserialize)]
pub(super) struct Reading {
    /// In microseconds.
    pub(super) uptime: u64,
    /// The number and the limit of processes, ports and atoms.
    pub(super) counts: [(u64, u64); 3],
    /// Messages, and bytes of binaries.
    pub(super) processes: Vec<Option<(u64, u64)>>,
    /// Objects, and bytes.
    pub(super) tables: Vec<Option<(u64, u64)>>,
    /// The bytes of all binaries of the node.
    pub(super) binaries: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Restarts {
    /// The parent of most new processes.
    pub(super) spawner: Option<Identity>,
    pub(super) crash_loops: Vec<CrashLoop>,
    /// Supervisors whose state has an unknown layout.
    pub(super) unreadable: Vec<Identity>,
    /// Supervisors that have not answered.
    pub(super) stuck: Vec<Activity>,
}

#[derive(Debug, Deserialize)]
pub(super) struct CrashLoop {
    pub(super) supervisor: Identity,
    pub(super) restarts: u64,
    pub(super) seconds: u64,
    pub(super) children: Vec<Term>,
    /// Empty if no exit was seen, or its reason is large.
    pub(super) reason: Vec<Term>,
}

impl Probe {
    pub(super) async fn observe(&mut self, interval: Duration) -> Result<Observation, ProbeError> {
        let begin = Instant::now();
        let before = self.sample().await?;
        let may_grow = before.processes.iter();
        let may_grow = may_grow.filter(|it| it.message_queue_len > 0 || it.binaries > 0);
        let pids: Vec<Pid> = may_grow.map(|process| process.pid.clone()).collect();
        let mut tables: Vec<Term> = before.tables.iter().map(|it| it.id.clone()).collect();
        let first: Activities = self.ask(request("waits", Term::nil())).await?;
        // A table that leaks need not be among the greatest yet.
        tokio::time::sleep(interval / READINGS).await;
        tables.extend(self.ask::<Vec<Term>>(Term::atom("growing_tables")).await?);

        let mut readings = vec![self.ask(gauges(&pids, &tables)).await?];
        readings.extend(self.read(gauges(&pids, &tables), interval).await?);

        let after = self.sample().await?;
        let with_messages = after.processes.iter().filter(|it| it.message_queue_len > 0);
        let with_messages = with_messages.map(|process| Term::Pid(process.pid.clone()));
        let wanted = Term::list(callers(&first).chain(with_messages));
        let second: Activities = self.ask(request("waits", wanted)).await?;
        let third = self.ask(request("follow", Term::list(callers(&second))));
        let third = third.await?;
        let seconds = i64::try_from(begin.elapsed().as_secs()).unwrap_or_default();
        let restarts = self.ask(request("restarts", Term::Int(seconds + 1)));
        Ok(Observation {
            restarts: restarts.await?,
            after,
            pids,
            tables,
            readings,
            looks: [first, second, third],
        })
    }

    /// Adds the readings of another interval.
    pub(super) async fn prolong(
        &mut self,
        seen: &mut Observation,
        interval: Duration,
    ) -> Result<(), ProbeError> {
        let more = self.read(gauges(&seen.pids, &seen.tables), interval);
        seen.readings.extend(more.await?);
        Ok(())
    }

    async fn read(&mut self, gauges: Term, interval: Duration) -> Result<Vec<Reading>, ProbeError> {
        let mut readings = Vec::new();
        for _ in 0..READINGS {
            tokio::time::sleep(interval / READINGS).await;
            readings.push(self.ask(gauges.clone()).await?);
        }
        Ok(readings)
    }
}

fn gauges(pids: &[Pid], tables: &[Term]) -> Term {
    Term::tuple([
        Term::atom("gauges"),
        Term::list(pids.iter().cloned().map(Term::Pid)),
        Term::list(tables.iter().cloned()),
    ])
}

fn callers(look: &Activities) -> impl Iterator<Item = Term> {
    let waiting = look.0.iter().filter(|activity| activity.wait.is_some());
    waiting.map(|activity| activity.id.clone())
}
