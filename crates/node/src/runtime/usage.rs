//! Reports the memory and CPU time of the operating system process, and the state of the processes of the runtime.

use std::fs;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use super::Runtime;
use super::processes::Link;
use crate::term::{Atom, Pid};

/// The memory and CPU time of the operating system process. Zero if the system does not report them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// Resident memory, in bytes.
    pub resident: u64,
    /// The CPU time used by all threads, including those that have exited.
    pub cpu: Duration,
}

impl Usage {
    /// Returns the current values.
    pub fn now() -> Usage {
        Usage {
            resident: resident().unwrap_or(0),
            cpu: clock_gettime(ClockId::ProcessCPUTime)
                .try_into()
                .unwrap_or_default(),
        }
    }
}

/// Returns `VmRSS` of `status` (proc(5)) in bytes. `statm` counts pages, whose size differs between arm64 kernels.
fn resident() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let (_, rest) = status.split_once("\nVmRSS:")?;
    let kib: u64 = rest.split_whitespace().next()?.parse().ok()?;
    Some(kib * 1024)
}

/// The state of a process, as `erlang:process_info/1` reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProcessInfo {
    /// Its registered names.
    pub names: Vec<Atom>,
    /// How many messages wait in its mailbox.
    pub waiting: usize,
    /// The total size of the waiting messages in bytes, as counted for the mailbox limit.
    pub waiting_bytes: usize,
    /// The processes that are linked to it.
    pub links: Vec<Pid>,
    /// The processes that it monitors by pid. Monitors by name are not listed.
    pub monitors: Vec<Pid>,
    /// The processes that monitor it.
    pub monitored_by: Vec<Pid>,
    /// Whether exit signals become messages.
    pub trap_exit: bool,
    /// Its group leader, the process that prints its output.
    pub group_leader: Option<Pid>,
}

impl Runtime {
    /// Returns the state of a process of this node. `None` if it has ended.
    pub fn process_info(&self, pid: &Pid) -> Option<ProcessInfo> {
        let entry = self.entry(pid)?;
        // Look up `user` before locking the process. Registering a name locks the names first and
        // the process second, and this function must use the same order.
        let user = self.whereis(&Atom::from_static("user"));
        let state = entry.alive()?;
        let ties = state.ties();
        let links = ties.links.iter().filter(|(_, link)| **link == Link::Active);
        let monitors = ties.monitors.values().filter_map(|item| match item {
            super::Item::Pid(pid) => Some(pid.clone()),
            super::Item::Name(..) => None,
        });
        let leader = ties.group_leader.clone();
        Some(ProcessInfo {
            names: ties.names.clone(),
            waiting: entry.mailbox.len(),
            waiting_bytes: entry.mailbox.bytes(),
            links: links.map(|(pid, _)| pid.clone()).collect(),
            monitors: monitors.collect(),
            monitored_by: ties
                .monitored_by
                .values()
                .map(|(pid, _)| pid.clone())
                .collect(),
            trap_exit: state.trap_exit,
            group_leader: leader.or(user),
        })
    }

    /// Returns the pids of all processes of this node.
    pub fn processes(&self) -> Vec<Pid> {
        self.entries()
            .iter()
            .map(|entry| entry.pid.clone())
            .collect()
    }

    /// Returns how many bytes were received from, and sent to, the peers that are connected now.
    pub fn traffic(&self) -> (u64, u64) {
        let connections = self.connections();
        let each = connections.iter().map(|connection| connection.traffic());
        each.fold((0, 0), |sum, (received, sent)| {
            (sum.0 + received, sum.1 + sent)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_does_not_fall_when_a_thread_exits() {
        let work = || {
            while clock_gettime(ClockId::ThreadCPUTime).tv_nsec < 50_000_000 {}
            Usage::now().cpu
        };
        let before = std::thread::spawn(work).join().unwrap();
        std::thread::sleep(Duration::from_millis(10));
        assert!(before >= Duration::from_millis(50));
        assert!(Usage::now().cpu >= before);
    }
}
