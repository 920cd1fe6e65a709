//! Ends the processes of children.

use std::collections::BTreeMap;
use std::future::Future;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::timeout;

use crate::runtime::{Item, MailboxLimit, Process, Received, Runtime, SpawnOptions};
use crate::term::{Pid, Term};
use crate::throttle::log_throttled;

/// How long to wait for processes that were killed. They end at their next await, and a process that blocks its thread has none.
const KILLED: Duration = Duration::from_secs(1);

/// Ends children, all at the same time. Each one that takes longer than its time is killed.
pub(super) async fn end(supervisor: &Process, children: Vec<(Pid, Duration)>) {
    let mut by_time: BTreeMap<Duration, Vec<Pid>> = BTreeMap::new();
    for (pid, time) in children {
        by_time.entry(time).or_default().push(pid);
    }
    let ending = by_time.into_iter();
    join_all(ending.map(|(time, pids)| end_within(supervisor, pids, time))).await;
}

async fn end_within(supervisor: &Process, pids: Vec<Pid>, time: Duration) {
    let exit = |reason: &'static str| {
        for pid in &pids {
            supervisor.exit(pid, Term::atom(reason));
        }
    };
    let mut ended = Box::pin(ends(supervisor.runtime(), &pids));
    if !time.is_zero() {
        exit("shutdown");
        if timeout(time, &mut ended).await.is_ok() {
            return;
        }
        log_throttled!(warn, "a child did not exit within {time:?}; killing it");
    }
    exit("kill");
    let _ = timeout(KILLED, ended).await;
}

/// Waits until all of these processes have ended. Another process gets the `DOWN` messages, because the supervisor would have to
/// look for them among all other messages in its mailbox.
fn ends(runtime: &Runtime, pids: &[Pid]) -> impl Future<Output = ()> + use<> {
    let mut left = pids.len();
    let mut options = SpawnOptions::default();
    options.mailbox = MailboxLimit {
        bytes: usize::MAX,
        ..options.mailbox
    };
    let watcher = runtime.spawn_handle(options, |mut process| {
        for pid in pids {
            process.monitor(Item::from(pid));
        }
        async move {
            while left > 0 {
                if let Received::Down { .. } = process.receive().await {
                    left -= 1;
                }
            }
        }
    });
    async {
        watcher.ended().await;
    }
}
