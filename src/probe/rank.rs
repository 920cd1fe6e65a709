//! Orders findings, puts consequences below their cause, and sums equal ones.

use std::cmp::Reverse;
use std::mem::discriminant;

use super::account::Queue;
use super::finding::{Finding, Inspection, Problem, Resource};
use super::group::Group;
use super::name::ProcessRef;

/// A process serves nobody while its garbage is collected. This many schedulers are a pause of
/// about 100 ms in an inspection.
pub const NOTABLE_COLLECTION: f64 = 0.03;

/// Merges the findings of several nodes, and sorts them with the most serious first.
///
/// Duplicates are removed. A finding that another one explains moves into [`Finding::consequences`]
/// of its cause, and findings of the same problem are grouped in [`Finding::similar`].
pub fn rank(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_by_key(|finding| gravity(&finding.problem));
    let mut causes: Vec<Finding> = Vec::new();
    for finding in findings {
        // If no earlier finding explains this one, check the reverse: move the earlier findings
        // that it explains below it, and let it take their place. A less serious finding can cause
        // more serious ones, as a stuck server causes a long mailbox.
        for finding in explain(&mut causes, vec![finding]) {
            let is_effect = |other: &Finding| is_cause(&finding, other);
            let at = causes.iter().position(is_effect).unwrap_or(causes.len());
            let (effects, others) = causes.into_iter().partition(is_effect);
            let mut cause = [finding];
            causes = others;
            causes.extend(explain(&mut cause, effects));
            causes.splice(at..at, cause);
        }
    }
    let mut ranked: Vec<Finding> = Vec::new();
    for mut finding in causes {
        let mut earlier = ranked.iter_mut();
        match earlier.find(|it| are_similar(&it.problem, &finding.problem)) {
            Some(first) => {
                let more = std::mem::take(&mut finding.similar);
                first.similar.extend([finding].into_iter().chain(more));
            }
            None => ranked.push(finding),
        }
    }
    ranked
}

impl Inspection {
    /// Turns the observations for which `is_chosen` returns true into findings of their own. They
    /// follow the other findings. A chosen problem that a finding has caused is listed there too.
    ///
    /// ```
    /// use beamlink::probe::{Inspection, Problem};
    ///
    /// fn needs_attention(mut inspection: Inspection) -> bool {
    ///     inspection.promote(|it| it.may_leak() || matches!(it, Problem::Throttled { .. }));
    ///     !inspection.findings.is_empty()
    /// }
    /// ```
    pub fn promote(&mut self, is_chosen: impl Fn(&Problem) -> bool) {
        let caused = self.findings.iter().flat_map(|it| it.consequences.clone());
        let mut chosen: Vec<Finding> = caused.filter(|it| is_chosen(&it.problem)).collect();
        let mut others = Vec::new();
        for mut observation in std::mem::take(&mut self.observations) {
            let mut all = std::mem::take(&mut observation.consequences);
            all.append(&mut observation.similar);
            all.insert(0, observation);
            for one in all {
                match is_chosen(&one.problem) {
                    true => chosen.push(one),
                    false => others.push(one),
                }
            }
        }
        self.findings.extend(chosen);
        self.observations = rank(others);
    }
}

/// Moves each of `effects` below the first of `causes` that explains it, and returns the others.
pub(super) fn explain(causes: &mut [Finding], effects: Vec<Finding>) -> Vec<Finding> {
    let mut unexplained = Vec::new();
    for mut effect in effects {
        let explains = |it: &Finding| is_about_the_same(it, &effect) || is_cause(it, &effect);
        let found = causes.iter_mut().find(|it| with_all(it).any(explains));
        let Some(cause) = found else {
            unexplained.push(effect);
            continue;
        };
        let (below, beside) = (
            effect.consequences.split_off(0),
            effect.similar.split_off(0),
        );
        for one in [effect].into_iter().chain(beside).chain(below) {
            let is_repeated = |it: &Finding| {
                discriminant(&it.problem) == discriminant(&one.problem)
                    && (is_about_the_same(it, &one) || *it == one)
            };
            if !with_all(cause).any(is_repeated) {
                cause.consequences.push(one);
            }
        }
    }
    unexplained
}

pub(super) fn with_all(finding: &Finding) -> impl Iterator<Item = &Finding> {
    let others = finding.consequences.iter().chain(&finding.similar);
    [finding].into_iter().chain(others)
}

/// Returns the one process that a problem is about.
pub(super) fn subject(problem: &Problem) -> Option<&ProcessRef> {
    match problem {
        Problem::Deadlock { cycle, .. } => cycle.first(),
        Problem::Mailbox { process, .. }
        | Problem::Blocked { process, .. }
        | Problem::BusyProcess { process, .. }
        | Problem::Binaries { process, .. } => Some(process),
        Problem::Queue { queue, .. } => queue.server.as_ref(),
        Problem::Memory { processes, .. }
        | Problem::Busy {
            processes: Some(processes),
            ..
        } => (processes.group.count == 1).then_some(&processes.group.example),
        Problem::Spike { process, .. } => (process.count == 1).then_some(&process.example),
        Problem::LongWait { work } => {
            (work.processes.count == 1).then_some(&work.processes.example)
        }
        _ => None,
    }
}

/// Returns the type of scheduler that the process of a problem waits for.
pub(super) fn lacked_scheduler(problem: &Problem) -> Option<&str> {
    match problem {
        Problem::Mailbox {
            lacks_scheduler, ..
        }
        | Problem::Blocked {
            lacks_scheduler, ..
        }
        | Problem::Queue {
            lacks_scheduler, ..
        } => lacks_scheduler.as_deref(),
        _ => None,
    }
}

/// Returns the process that the processes of a problem are waiting for, or at which their calls
/// have timed out.
fn callee(problem: &Problem) -> Option<&ProcessRef> {
    match problem {
        Problem::Mailbox { waits_for, .. } => waits_for.as_ref(),
        Problem::Errors { errors } => errors.callee.as_ref(),
        Problem::CrashLoop { callee, .. } => callee.as_ref(),
        _ => None,
    }
}

fn is_about_the_same(one: &Finding, other: &Finding) -> bool {
    let both = subject(&one.problem).zip(subject(&other.problem));
    both.is_some_and(|(one, other)| one.is_same(other))
}

/// Returns whether the probe has evidence that `cause` leads to `effect`. Examples are a shared
/// process, shared callers, a call between them, or errors of the child that a supervisor restarts.
/// It is not enough that both occur at the same time.
fn is_cause(cause: &Finding, effect: &Finding) -> bool {
    use Problem as P;
    let is_here = cause.node == effect.node;
    let calls =
        |process: &ProcessRef| callee(&effect.problem).is_some_and(|it| it.is_same(process));
    let involves = |processes: &[ProcessRef]| {
        let is_subject = |it| subject(&effect.problem).is_some_and(|one| one.is_same(it));
        processes.iter().any(|it| is_subject(it) || calls(it))
    };
    let has = |groups: &[Group], name: &str| groups.iter().any(|group| group.name == name);
    let is_waiting = |queue: &Queue| {
        // Compare the effect's node with that of the callers, not with `cause.node`. The callers
        // run on the inspected node, but their server may run on another one.
        let mut callers = queue.callers.iter();
        callers.any(|it| it.example.node == effect.node)
            && match &effect.problem {
                P::Errors { errors } => queue.may_cause(errors),
                P::Queue { queue: other, .. } if other != queue => {
                    other
                        .holders
                        .first()
                        .is_some_and(|holder| has(&queue.callers, &holder.name))
                        && matches!(cause.problem, P::Blocked { .. })
                }
                P::Memory { processes, .. } => has(&queue.callers, &processes.group.name),
                _ => false,
            }
    };
    match (&cause.problem, &effect.problem) {
        (P::Deadlock { .. }, P::Deadlock { .. }) => false,
        (P::Deadlock { cycle, .. }, _) => involves(cycle),
        (P::Connection { peer, .. }, P::Blocked { is_silent, .. }) if *is_silent => {
            *peer == effect.node
        }
        (P::Connection { peer, senders, .. }, _) => {
            involves(senders)
                || is_here && callee(&effect.problem).is_some_and(|it| it.node == *peer)
        }
        (
            P::CrashLoop { supervisor, .. },
            P::Blocked {
                callers, process, ..
            },
        ) => process == supervisor || callers.contains(supervisor),
        (
            P::Blocked {
                is_silent: true, ..
            },
            P::LongWait { work },
        ) => work.peer.as_ref() == Some(&cause.node),
        (
            P::Blocked {
                process,
                callers,
                queue,
                ..
            },
            _,
        ) => involves(callers) || calls(process) || queue.as_ref().is_some_and(is_waiting),
        (P::Queue { queue, .. }, P::LongWait { work }) => {
            is_here && has(&queue.holders, &work.processes.name)
        }
        (P::Queue { queue, .. }, _) => {
            queue.server.as_ref().is_some_and(calls) || is_waiting(queue)
        }
        (P::Mailbox { process, .. }, P::Errors { .. } | P::CrashLoop { .. }) => calls(process),
        _ if !is_here => false,
        (P::CrashLoop { kinds, .. }, P::Errors { errors }) => kinds.contains(&errors.name),
        (P::Schedulers { pool, .. }, P::Busy { .. } | P::Throttled { .. }) => pool == "normal",
        (P::Schedulers { pool, .. }, other) => lacked_scheduler(other) == Some(pool),
        (P::Busy { .. }, other) => lacked_scheduler(other) == Some("normal"),
        (P::Descriptors { .. }, P::Backlog { .. }) => true,
        (P::Descriptors { .. }, P::Limit { resource, .. }) => *resource == Resource::Ports,
        (P::Limit { owners, .. }, P::Memory { processes, .. }) => {
            has(owners, &processes.group.name)
        }
        (
            P::MemoryLimit { .. },
            P::Memory { .. }
            | P::Binaries { .. }
            | P::Table { .. }
            | P::OtherMemory { .. }
            | P::UnusedMemory { .. },
        ) => true,
        _ => false,
    }
}

fn are_similar(one: &Problem, other: &Problem) -> bool {
    discriminant(one) == discriminant(other)
        && likeness(one).is_some_and(|it| Some(it) == likeness(other))
        && match (one, other) {
            (Problem::LongWait { work }, Problem::LongWait { work: other }) => {
                work.processes.name == other.processes.name
            }
            _ => true,
        }
}

/// Returns what two problems of one kind must share to be summed, or `None` if they never are.
fn likeness(problem: &Problem) -> Option<String> {
    use Problem as P;
    Some(match problem {
        P::Deadlock { .. } | P::Unreadable { .. } => return None,
        // Group these by the innermost frame of application code, or else by the process name. The
        // top frames are useless, because they are the same for all servers that wait in a call.
        P::Mailbox {
            process,
            application_frame,
            ..
        }
        | P::Blocked {
            process,
            application_frame,
            ..
        } => application_frame.as_ref().unwrap_or(&process.name).clone(),
        P::Limit { resource, .. } => format!("{resource:?}"),
        P::CrashLoop { children, .. } => children.first()?.clone(),
        P::Binaries { process, .. } | P::BusyProcess { process, .. } => process.name.clone(),
        P::Table { table, .. } => table.name.clone(),
        P::Queue { queue, .. } => match &queue.server {
            Some(server) => server.name.clone(),
            None => queue.lock.clone()?,
        },
        P::Schedulers { pool, .. } => pool.clone(),
        P::Connection { peer, .. } => peer.clone(),
        P::Backlog { backlog } => backlog.port.to_string(),
        P::Errors { errors } => errors.name.clone(),
        P::Busy { processes, .. } => processes.as_ref()?.group.name.clone(),
        P::Memory { processes, .. } => processes.group.name.clone(),
        P::LongWait { work } => work.function.clone(),
        P::Spike { event, process, .. } => format!("{event:?} {}", process.name),
        P::NotExamined { gap } => gap.part.clone(),
        P::Descriptors { .. }
        | P::MemoryLimit { .. }
        | P::MnesiaPartition { .. }
        | P::Throttled { .. }
        | P::OtherMemory { .. }
        | P::UnusedMemory { .. } => String::new(),
    })
}

impl Problem {
    /// Returns what the problem is about, such as the name of a process. While a problem lasts, its
    /// variant and this string stay the same.
    pub fn topic(&self) -> String {
        match self {
            // Use the process name instead of `likeness`. For these problems, `likeness` returns a
            // stack frame, which can change while the problem lasts.
            Problem::Mailbox { process, .. } | Problem::Blocked { process, .. } => {
                process.name.clone()
            }
            Problem::CrashLoop { supervisor, .. } | Problem::Unreadable { supervisor } => {
                supervisor.name.clone()
            }
            Problem::Deadlock { cycle, .. } => cycle.iter().map(ProcessRef::to_string).collect(),
            other => likeness(other).unwrap_or_default(),
        }
    }
}

/// Returns a key that is the least for the gravest problem: its kind, and then its size.
fn gravity(problem: &Problem) -> (u8, Reverse<u64>) {
    use Problem as P;
    let millionths = |share: f64| (share * 1e6) as u64;
    let (kind, size) = match problem {
        P::Deadlock { cycle, .. } => (0, cycle.len() as u64),
        P::MnesiaPartition { .. } => (1, 0),
        P::Limit {
            seconds_left: Some(seconds),
            ..
        } if *seconds < 3600.0 => (2, (3600.0 - seconds) as u64),
        P::MemoryLimit { usage, .. } | P::Descriptors { usage, .. } => {
            (3, millionths(usage.share()))
        }
        P::Schedulers { queued, .. } => (4, *queued),
        P::Busy {
            is_delaying: true,
            schedulers,
            ..
        } => (5, millionths(*schedulers)),
        P::Connection { senders, .. } => (6, senders.len() as u64),
        P::CrashLoop { restarts, .. } => (7, *restarts),
        P::Mailbox { messages, .. } => (8, *messages),
        // Rank a blocked process lower if it runs no application code and no caller is known to
        // wait for it. Such a process of OTP or a library may have nothing to do with the trouble.
        P::Blocked {
            application_frame: None,
            is_delaying: false,
            queue: None,
            callers,
            ..
        } if callers.is_empty() => (12, 0),
        P::Blocked { callers, .. } => (9, callers.len() as u64),
        P::Queue { queue, .. } => (10, queue.count),
        P::Backlog { .. } => (10, 0),
        P::Busy { schedulers, .. } => (11, millionths(*schedulers)),
        P::Throttled { share } => (12, millionths(*share)),
        P::Memory { processes, .. } => (13, processes.bytes()),
        P::Binaries { bytes, .. } | P::OtherMemory { bytes, .. } => (13, *bytes),
        P::Table { table, .. } => (13, table.bytes()),
        // Rank unused memory after large processes (13), which may be its cause. Collecting the
        // garbage of a large heap leaves unused memory for a while.
        P::UnusedMemory { resident, used } => (14, resident.saturating_sub(*used)),
        // Rank a process with costly garbage collections before large processes (13). Its report
        // also gives its size, and explains why that size matters.
        P::BusyProcess {
            dirty_schedulers: NOTABLE_COLLECTION..,
            ..
        } => (12, 0),
        P::BusyProcess { share, .. } => (14, millionths(*share)),
        P::LongWait { work } => (12, work.processes.count),
        P::Spike { amount, .. } => (13, *amount),
        P::Errors { errors } => (15, millionths(errors.crashes_per_second)),
        P::Limit { usage, .. } => (16, millionths(usage.share())),
        P::Unreadable { .. } | P::NotExamined { .. } => (17, 0),
    };
    (kind, Reverse(size))
}
