//! Judges who waits for whom. It has three looks: at the start, at the end, and right after.
//!
//! A *look* is a snapshot of which processes wait for which. A pool *lends* a resource, such as a
//! connection, to a *holder*. A *lease* identifies one holder of such a resource, or one use of a
//! lock. A *victim* is a process that a slow server delays.

use super::work::{FREQUENT_CRASHES, FREQUENT_EVENTS, is_congested, lacked_scheduler, waiting};
use super::{Judged, REDUCTIONS_OF_A_READING};
use crate::probe::account::{Queue, backlogs};
use crate::probe::activity::{Activities, Activity, WaitKind};
use crate::probe::finding::Problem;
use crate::probe::load::{Load, Peer};
use crate::probe::measurements::{Measurements, Reading};
use crate::probe::name::{is_behaviour, name, process_ref, sleeps};
use crate::probe::sample;
use crate::term::Term;

/// A call that has waited for this many seconds is slow, whatever it is for.
const LONG: f64 = 0.7;

/// The number of waiting callers from which a queue counts as long. Fewer callers can meet at a
/// healthy server by chance, or wait for a lock as standbys.
const LONG_QUEUE: u64 = 5;

/// The minimum length at which a queue that formed during the inspection is reported as an
/// observation.
const NEW_QUEUE: u64 = 10;

/// The number of messages in a slow server's mailbox that are not taken as a sign of delayed
/// senders. Timers and monitors may leave that many.
const STRAY_MESSAGES: u64 = 2;

/// A stuck server with this many unread messages is a finding, even if no caller is waiting for it
/// at the moment.
const UNREAD_MESSAGES: u64 = 20;

/// The maximum number of reductions that the probe's own queries cost a waiting process in one
/// inspection.
const REDUCTIONS_OF_AN_INSPECTION: u64 = 70;

/// The length from which a mailbox that grows and never shrinks is a finding.
const RISING_MAILBOX: u64 = 100;

/// The length from which a mailbox is reported even if it shrinks at times. Senders with flow
/// control may queue a few hundred messages, but not this many.
const LONG_MAILBOX: u64 = 1000;

/// A mailbox that stays at or above this length is a finding even if it shrinks, unless it will be
/// empty within `DRAINING` seconds.
const HUGE_MAILBOX: u64 = 10_000;

/// The time, in seconds, within which a process should work off a burst of messages.
const DRAINING: f64 = 300.0;

/// If this share of the processes that hold a pool's resources wait for a socket, a port or another
/// node, the queue at the pool is not blamed on busy schedulers.
const MOST_HOLDERS: f64 = 0.5;

/// A pool counts as exhausted during the whole inspection if, on average, this share of the
/// processes that hold its resources waited for a socket, a port or another node.
const NEARLY_ALL_HOLDERS: f64 = 0.8;

/// The number of bytes from which the send buffer of a connection to a peer counts as full. The
/// buffer of a healthy connection is almost empty.
const FULL_BUFFER: u64 = 100_000;

pub(super) fn judge(seen: &Measurements, load: &Load) -> Vec<Judged> {
    let stuck = seen.restarts.stuck.iter();
    let stuck = stuck.map(|supervisor| blocked(seen, load, supervisor, &[]));
    let findings = deadlocks(&seen.looks).into_iter().chain(stuck);
    let mut judged: Vec<Judged> = findings.map(|it| (it, true)).collect();
    judged.extend(chains(seen, load));
    let (queues, processes) = (seen.after.queues.iter(), seen.after.processes.iter());
    // Also judge the queues that only the first sample has. The queue of an overloaded pool that
    // drops requests is empty now and then.
    let is_gone = |it: &&sample::Queue| same_queue(&seen.after, it).is_none();
    let queues = queues.chain(seen.before.queues.iter().filter(is_gone));
    judged.extend(queues.filter_map(|it| queue(seen, load, it)));
    judged.extend(unaccepted(seen));
    judged.extend(processes.filter_map(|it| mailbox(seen, load, it)));
    judged.extend(
        load.peers
            .iter()
            .filter_map(|it| connection(seen, load, it)),
    );
    judged
}

/// Returns the process that `caller` has waited for since the snapshot `earlier`.
fn callee<'a>(
    now: &'a Activities,
    earlier: &Activities,
    caller: &Activity,
) -> Option<&'a Activity> {
    let (callee, before) = (now.callee(caller)?, earlier.get(&caller.id)?);
    // Treat repeated calls to a process on an unresponsive node as one long wait. Each of them
    // fails after some seconds, and the next one waits in the same way.
    let is_still_silent = callee.is_silent()
        && earlier
            .callee(before)
            .is_some_and(|it| it.is_silent() && it.id == callee.id);
    (is_still_silent || caller.is_in_call_since(before)).then_some(callee)
}

/// Returns `first` and the processes that it has waited for, and where they lead back to.
fn follow<'a>(
    now: &'a Activities,
    earlier: &Activities,
    first: &'a Activity,
) -> (Vec<&'a Activity>, Option<usize>) {
    let (mut chain, mut last) = (vec![first], first);
    while let Some(next) = callee(now, earlier, last) {
        if let Some(at) = chain.iter().position(|seen| seen.id == next.id) {
            return (chain, Some(at));
        }
        chain.push(next);
        last = next;
    }
    (chain, None)
}

/// Returns the cycles of processes that wait for each other. A cycle must be the same in two
/// snapshots, because a snapshot reads the processes one after the other.
fn deadlocks([_, second, third]: &[Activities; 3]) -> Vec<Problem> {
    let cycle = |first: &Activity| {
        let (chain, back_to) = follow(third, second, first);
        let cycle: Vec<_> = chain.iter().copied().map(Activity::to_ref).collect();
        // Every process in the cycle finds the same cycle. Report it only for the process that
        // sorts first, so that it appears once.
        let is_reporter = back_to == Some(0) && cycle.iter().min() == cycle.first();
        is_reporter.then(|| Problem::Deadlock {
            cycle,
            to_kill: to_kill(&chain)
                .filter(|_| !blocks_boot(third, first))
                .map(Activity::to_ref),
        })
    };
    third.0.iter().filter_map(cycle).collect()
}

/// Returns whether a process of an application that is still starting waits for `member`. Killing
/// `member` could then make that start fail, which halts the node.
fn blocks_boot(look: &Activities, member: &Activity) -> bool {
    let booting = look.0.iter().filter(|activity| activity.is_booting);
    let mut awaited = booting.flat_map(|activity| follow(look, look, activity).0);
    awaited.any(|activity| activity.id == member.id)
}

/// Chooses the process to kill in order to break the deadlock `cycle`. It is never a supervisor,
/// and preferably a process that is still starting.
///
/// If the cycle contains supervisors, only their children qualify. Any other server may be the
/// front end of such a supervisor, as in the library Horde.
fn to_kill<'a>(cycle: &[&'a Activity]) -> Option<&'a Activity> {
    let (mut workers, supervisors): (Vec<&Activity>, Vec<_>) =
        cycle.iter().partition(|member| member.is_worker);
    if !supervisors.is_empty() {
        let parents = Vec::from_iter(supervisors.iter().map(|supervisor| Some(&supervisor.id)));
        workers.retain(|worker| parents.contains(&worker.parent.as_ref()));
    }
    // The application controller is no supervisor, but the node halts if it exits.
    workers.retain(|worker| {
        worker.name.as_ref().and_then(Term::as_atom) != Some("application_controller")
    });
    workers.into_iter().min_by_key(|worker| {
        let mut waits = cycle.iter().flat_map(|member| &member.wait);
        !waits.any(|wait| wait.kind == WaitKind::Start && wait.callee.as_ref() == Some(&worker.id))
    })
}

fn is_occupied(seen: &Measurements, id: &Term) -> bool {
    let mut looks = seen.looks.iter().map(|look| look.get(id));
    looks.all(|activity| activity.is_some_and(Activity::is_occupied))
}

fn queue_of<'a>(sample: &'a sample::Sample, id: &Term) -> Option<&'a sample::Queue> {
    let is_its = |queue: &&sample::Queue| queue.server.as_ref().is_some_and(|it| it.id == *id);
    sample.queues.iter().find(is_its)
}

/// Returns the longest time for which two of the callers have stayed in their calls.
fn waited(seen: &Measurements, queue: &sample::Queue) -> f64 {
    let time = |caller: &Term| {
        let at = seen.callers.iter().position(|it| it == caller)?;
        let reductions = |reading: &Reading| *reading.callers.get(at)?;
        // Assume that a caller is still in the same call if its reductions rose by no more than the
        // probe's own queries cost it. A new call would cost more.
        let is_same = |pair: &&[Reading]| match [&pair[0], &pair[1]].map(reductions) {
            [Some(earlier), Some(later)] => {
                later.saturating_sub(earlier) <= REDUCTIONS_OF_A_READING
            }
            _ => false,
        };
        let last = seen.readings.windows(2).take_while(is_same).last()?;
        let begin = seen.readings.first()?.vitals.uptime;
        Some(last[1].vitals.uptime.saturating_sub(begin))
    };
    let mut times: Vec<u64> = queue.watched.iter().filter_map(time).collect();
    times.sort_unstable();
    times.iter().nth_back(1).map_or(0.0, |it| *it as f64 / 1e6)
}

/// Returns whether an occupied server has victims, or `None` if nothing waits for it for long.
/// Callers with a short timeout come and go, but their messages stay.
fn has_victims(seen: &Measurements, server: &Activity) -> Option<bool> {
    let id = &server.id;
    let queues = queue_of(&seen.before, id).zip(queue_of(&seen.after, id));
    if !is_occupied(seen, id) {
        return None;
    }
    if queues.is_some_and(|(earlier, _)| waited(seen, earlier) >= LONG) {
        return Some(true);
    }
    let is_caller = |it: &Activity| {
        let wait = it.wait.as_ref().filter(|wait| wait.kind == WaitKind::Call);
        wait.is_some_and(|wait| wait.callee.as_ref() == Some(id))
    };
    let has_caller = seen.looks.iter().any(|look| look.0.iter().any(is_caller));
    let is_server = server.stack.iter().any(is_behaviour);
    let messages = seen.gauge(id, |it| it.messages);
    let callers = queues.map_or(1, |(_, queue)| queue.count);
    let piles_up = (messages.values.is_sorted() || messages.grows())
        && messages.growth() >= STRAY_MESSAGES as f64
        && server.message_queue_len > callers.saturating_add(STRAY_MESSAGES);
    if messages.least() == 0 || !(has_caller || is_server) {
        return None;
    }
    if seen.is_stuck(id) {
        return Some(has_caller || piles_up || messages.least() >= UNREAD_MESSAGES);
    }
    let is_behind = messages.least() > callers.saturating_add(LONG_QUEUE);
    (has_caller && (piles_up || is_behind)).then_some(true)
}

/// Returns whether callers have queued up during the inspection. That may be a burst or the start
/// of an overload, and it is too early to tell which.
fn has_new_queue(seen: &Measurements, server: &Activity) -> bool {
    let count = |sample| queue_of(sample, &server.id).map_or(0, |queue| queue.count);
    server.is_occupied() && count(&seen.before) < LONG_QUEUE && count(&seen.after) >= NEW_QUEUE
}

fn blocked(seen: &Measurements, load: &Load, end: &Activity, callers: &[&Activity]) -> Problem {
    let chain = callers.iter().copied().chain([end]);
    let queues = chain.filter_map(|it| queue_of(&seen.after, &it.id));
    let first = seen.looks[0].get(&end.id);
    let callee = seen.looks[1].callee(end).filter(|it| !it.is_idle());
    let is_same = |first: &Activity| {
        first.stack == end.stack
            && end.reductions.saturating_sub(first.reductions) < REDUCTIONS_OF_AN_INSPECTION
    };
    Problem::Blocked {
        process: end.to_ref(),
        stack: end.frames(),
        is_silent: end.is_silent(),
        callers: callers.iter().map(|caller| caller.to_ref()).collect(),
        waits_for: callee.map(Activity::to_ref),
        is_delaying: false,
        is_stuck: seen.is_stuck(&end.id) || first.is_some_and(is_same),
        messages: end.message_queue_len,
        queue: queues.max_by_key(|queue| queue.count).map(Queue::of),
        application_frame: end.application_frame(),
        lacks_scheduler: lacked_scheduler(seen, load, &end.id),
    }
}

/// To wait long for a task or an rpc is normal, and so is a reply that an idle server has put off.
fn chains(seen: &Measurements, load: &Load) -> Vec<Judged> {
    let [first, second, third] = &seen.looks;
    let blocks = |pair: &[&Activity]| {
        let is_urgent = match pair[0].wait.as_ref()?.kind {
            _ if pair[1].is_silent() => true,
            WaitKind::Start => true,
            WaitKind::Call => false,
            _ => return None,
        };
        is_occupied(seen, &pair[1].id).then_some(is_urgent)
    };
    let chain = |caller: &Activity| {
        let (mut chain, back_to) = follow(second, first, caller);
        // Do not blame an idle server at the end of the chain, because it is not slow. It has
        // deferred its reply, or the request was lost.
        chain.pop_if(|end| end.is_idle());
        let (end, callers) = chain.split_last()?;
        let is_in_deadlock = back_to.is_some()
            || third
                .get(&end.id)
                .is_some_and(|end| follow(third, second, end).1.is_some());
        let victims = chain.iter().filter_map(|it| has_victims(seen, it));
        let victims = victims.chain(has_new_queue(seen, end).then_some(false));
        let is_finding = chain.windows(2).filter_map(blocks).chain(victims).max()?;
        (!is_in_deadlock).then(|| (blocked(seen, load, end, callers), is_finding))
    };
    second.0.iter().filter_map(chain).collect()
}

fn same_queue<'a>(sample: &'a sample::Sample, queue: &sample::Queue) -> Option<&'a sample::Queue> {
    match &queue.server {
        Some(server) => queue_of(sample, &server.id),
        None => sample.queues.iter().find(|it| it.lock == queue.lock),
    }
}

fn queue(seen: &Measurements, load: &Load, last: &sample::Queue) -> Option<Judged> {
    let (queue, earlier) = (Queue::of(last), same_queue(&seen.before, last));
    let mut waited_seconds = earlier.map_or(0.0, |it| waited(seen, it));
    let is_slow = waited_seconds >= LONG;
    let is_finding = match (&last.server, earlier.zip(same_queue(&seen.after, last))) {
        // Skip a server that is slow or stuck while it has work to do. The function `chains`
        // already reports it, together with its queue.
        (Some(server), _)
            if (is_slow || seen.is_stuck(&server.id)) && is_occupied(seen, &server.id) =>
        {
            None
        }
        (Some(_), Some(both)) => server_queue(seen, load, both, is_slow),
        (Some(_), None) => passing_queue(load, last),
        (None, both) => {
            let (earlier, now) = both?;
            let is_held = now.leases.iter().any(|it| earlier.leases.contains(it));
            if is_held {
                waited_seconds = load.interval_seconds;
            }
            // Require more waiters at a `global` lock whose queue does not grow. They may be
            // standby processes, which wait for their leader's lock on purpose.
            let is_standby = queue.lock.as_deref() == Some("global") && now.count <= earlier.count;
            let min_waiters = if is_standby { LONG_QUEUE } else { 2 };
            let has_enough_waiters = now.count >= min_waiters;
            (is_held || is_slow).then_some(has_enough_waiters)
        }
    }?;
    let lacks_scheduler = match &last.server {
        Some(_) if last.is_named_pool() => {
            let is_held = earlier.zip(same_queue(&seen.after, last));
            let is_held = is_held
                .is_some_and(|(one, other)| one.leases.iter().any(|it| other.leases.contains(it)));
            let is_starved = is_congested(seen, load)
                && !is_held
                && !last.holders.iter().any(|it| sleeps(&it.stack))
                && waiting_holders(load, last) < MOST_HOLDERS;
            is_starved.then(|| "normal".to_owned())
        }
        Some(server) => lacked_scheduler(seen, load, &server.id),
        None => None,
    };
    let problem = Problem::Queue {
        queue,
        waited_seconds,
        lacks_scheduler,
    };
    Some((problem, is_finding))
}

/// Returns the average share of the processes that hold a pool's resources which waited for a
/// socket, a port or another node.
fn waiting_holders(load: &Load, queue: &sample::Queue) -> f64 {
    let is_holder = |kind: &str| queue.holders.iter().any(|it| name(&it.name) == kind);
    let work = waiting(load).filter(|it| is_holder(&it.processes.name));
    work.map(|it| it.average).sum::<f64>() / queue.leases.len().max(1) as f64
}

/// Returns whether the callers of a server are victims, or `None` if they are not worth a mention.
fn server_queue(
    seen: &Measurements,
    load: &Load,
    (earlier, now): (&sample::Queue, &sample::Queue),
    is_slow: bool,
) -> Option<bool> {
    let is_caller = |kind: &str| now.callers.iter().any(|it| name(&it.name) == kind);
    let callers_hold = now.holders.iter().any(|it| is_caller(&name(&it.name)));
    // Do not mistake a job queue for an exhausted pool. Its idle workers wait for a job just as
    // requests wait for a pool's resource, but the total of waiting and busy workers is constant.
    let users = |queue: &sample::Queue| queue.count.saturating_add(queue.leases.len() as u64);
    let are_workers = callers_hold && users(now) == users(earlier);
    // If the server seems to have only one borrower, require further evidence that it is a pool.
    // Borrowers are recognized by monitors, and a job queue may monitor its producer as well.
    let has_borrowers = now.leases.len() > 1
        || callers_hold
        || !now.leases.is_empty() && (now.is_heir || now.count > earlier.count);
    let lends = now.is_named_pool() || has_borrowers && !are_workers;
    let is_held =
        now.leases == earlier.leases && now.leases.first().is_some_and(|it| seen.is_stuck(it));
    let is_long = now.count.min(earlier.count) >= LONG_QUEUE;
    let is_exhausted =
        lends && !now.leases.is_empty() && now.count.max(earlier.count) >= LONG_QUEUE;
    let errors = load.account.errors.iter();
    let queue = Queue::of(now);
    let fails = errors.filter(|it| queue.may_cause(it)).any(|errors| {
        let is_related =
            is_slow || is_long || is_exhausted || errors.reason.as_deref() == Some("timeout");
        // At an exhausted pool, count logged errors as well as crashes. A request that the pool
        // refuses may log an error instead of crashing.
        errors.crashes_per_second >= FREQUENT_CRASHES && is_related
            || errors.events_per_second >= FREQUENT_EVENTS && is_exhausted
    });
    let is_finding = lends && (is_slow || is_long && is_held) || fails;
    (is_finding || is_long || is_exhausted).then_some(is_finding)
}

/// Judges a queue that appears in only one of the two samples. Returns `None` unless it is a long
/// queue at a pool whose resources are in use.
///
/// Returns `Some(true)`, a finding, if there were at least as many related errors as waiting
/// callers, or if callers crash often while nearly all holders of the resources wait. Otherwise the
/// queue was a short burst, and the result is `Some(false)`, an observation.
fn passing_queue(load: &Load, queue: &sample::Queue) -> Option<bool> {
    let is_exhausted = waiting_holders(load, queue) >= NEARLY_ALL_HOLDERS;
    let (errors, described) = (load.account.errors.iter(), Queue::of(queue));
    let fails = errors.filter(|it| described.may_cause(it)).any(|errors| {
        let count = (errors.crashes_per_second + errors.events_per_second) * load.interval_seconds;
        count >= queue.count as f64 || is_exhausted && errors.crashes_per_second >= FREQUENT_CRASHES
    });
    (queue.is_named_pool() && !queue.leases.is_empty() && queue.count >= LONG_QUEUE)
        .then_some(fails)
}

fn unaccepted(seen: &Measurements) -> impl Iterator<Item = Judged> {
    let (earlier, mut now) = (backlogs(&seen.before), backlogs(&seen.after));
    now.retain(|now| {
        earlier
            .iter()
            .any(|it| it.port == now.port && it.count.min(now.count) >= LONG_QUEUE)
    });
    now.into_iter()
        .map(|backlog| (Problem::Backlog { backlog }, true))
}

fn mailbox(seen: &Measurements, load: &Load, process: &sample::Process) -> Option<Judged> {
    let (id, look) = (Term::Pid(process.pid.clone()), &seen.looks[1]);
    let (series, messages) = (seen.gauge(&id, |it| it.messages), process.message_queue_len);
    let is_long =
        series.least() >= HUGE_MAILBOX && messages as f64 > -DRAINING * series.per_second();
    let least = if series.values.is_sorted() {
        RISING_MAILBOX
    } else {
        LONG_MAILBOX
    };
    let callers = queue_of(&seen.after, &id).map_or(0, |queue| queue.count);
    let is_crowded = series.least().min(callers) >= LONG_MAILBOX;
    let is_finding = is_long || is_crowded || series.grows() && messages >= least;
    if !is_finding && series.least() < LONG_MAILBOX {
        return None;
    }
    let activity = look.get(&id);
    let problem = Problem::Mailbox {
        process: process_ref(&id, Some(&process.name)),
        messages,
        memory: process.memory,
        per_second: series.per_second(),
        stack: activity.map_or_else(|| vec![name(&process.current_function)], |it| it.frames()),
        waits_for: activity.and_then(|it| Some(look.callee(it)?.to_ref())),
        is_stuck: seen.is_stuck(&id),
        waiting: callers,
        application_frame: activity.and_then(Activity::application_frame),
        lacks_scheduler: lacked_scheduler(seen, load, &id),
    };
    Some((problem, is_finding))
}

/// One sender that is suspended while its data flows is ordinary back-pressure.
fn connection(seen: &Measurements, load: &Load, peer: &Peer) -> Option<Judged> {
    let is_full = |sample: &sample::Sample| {
        let its = sample.peers.iter().find(|it| it.node.as_str() == peer.node);
        let mut processes = sample.processes.iter();
        its.is_some_and(|it| it.suspensions > 0 || it.buffered >= Some(FULL_BUFFER))
            && processes.any(|it| it.status.as_str() == "suspended")
    };
    let is_its = |process: &&sample::Process| {
        let mut peers = seen.after.peers.iter();
        let its = peers.find(|it| it.controller == process.waited_for);
        // If it is unknown which connection suspended the process, count it for this peer. The
        // system monitor does not report a suspension that began before the probe started.
        process.status.as_str() == "suspended" && its.is_none_or(|it| it.node.as_str() == peer.node)
    };
    let senders = seen.after.processes.iter().filter(is_its);
    let senders = senders.map(|it| process_ref(&Term::Pid(it.pid.clone()), Some(&it.name)));
    let senders: Vec<_> = senders.collect();
    let waiting_bytes = peer.waiting_bytes.unwrap_or(0);
    let sent = peer.sent_bytes_per_second.unwrap_or(0) as f64 * load.interval_seconds;
    let is_finding = senders.len() > 1 || sent < waiting_bytes as f64;
    let is_lasting = !senders.is_empty() && is_full(&seen.before) && is_full(&seen.after);
    let problem = Problem::Connection {
        peer: peer.node.clone(),
        waiting_bytes,
        senders,
    };
    is_lasting.then_some((problem, is_finding))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::probe::activity::Waiting;
    use crate::probe::name::tests::pid;
    use crate::term::{Atom, Term};

    fn count_chains(looks: [Activities; 3]) -> usize {
        let seen = Measurements::default();
        let load = Load::between("a@h", &seen.before, &seen.after);
        chains(&Measurements { looks, ..seen }, &load).len()
    }

    /// Returns a look in which process N calls `callees[N]`, with `depth` functions on each stack.
    fn look(callees: &[Option<u32>], reference: &str, depth: usize) -> Activities {
        let id = |number| Term::Pid(pid("a@h", number));
        let activity = |(number, callee): (u32, &Option<u32>)| Activity {
            id: id(number),
            name: None,
            status: Atom::from_static("waiting"),
            stack: vec![(Term::atom("f"), None); if callee.is_some() { 3 } else { depth }],
            own_frame: None,
            message_queue_len: 0,
            reductions: 0,
            parent: None,
            is_worker: true,
            is_booting: false,
            wait: callee.map(|callee| Waiting {
                kind: WaitKind::Call,
                callee: Some(id(callee)),
                reference: Some(reference.to_owned()),
            }),
        };
        Activities((0..).zip(callees).map(activity).collect())
    }

    #[test]
    fn a_chain_needs_the_same_call_and_an_occupied_server() {
        let count = |references: [&str; 3], depth| {
            count_chains(references.map(|reference| look(&[Some(1), None], reference, depth)))
        };
        assert_eq!(count(["a", "a", "a"], 3), 1);
        assert_eq!(count(["a", "b", "c"], 3), 0);
        assert_eq!(count(["a", "a", "a"], 1), 0);
    }

    #[test]
    fn a_chain_ends_before_an_idle_server() {
        let looks = ["a"; 3].map(|reference| look(&[Some(1), Some(2), None], reference, 1));
        let seen = Measurements {
            looks,
            ..Measurements::default()
        };
        let load = Load::between("a@h", &seen.before, &seen.after);
        let [(Problem::Blocked { process, .. }, _)] = &chains(&seen, &load)[..] else {
            panic!("not one blocked call");
        };
        assert_eq!(process.pid, "<0.1.0>");
    }

    #[test]
    fn new_calls_to_a_silent_node_are_one_wait() {
        let to_silent = |reference| {
            let mut look = look(&[Some(1), None], reference, 3);
            look.0[1].status = Atom::from_static("silent");
            look
        };
        assert_eq!(count_chains(["a", "b", "c"].map(to_silent)), 1);
    }

    /// `application_controller` used to be chosen if its pid came first, and that halted the node.
    #[test]
    fn the_application_controller_is_never_killed() {
        for at in [0, 1] {
            let mut cycle = look(&[Some(1), Some(0)], "a", 3).0;
            cycle[at].name = Some(Term::atom("application_controller"));
            let chosen = to_kill(&Vec::from_iter(&cycle)).map(|chosen| &chosen.id);
            assert_eq!(chosen, Some(&cycle[1 - at].id));
            cycle[1 - at].is_worker = false;
            cycle[at].parent = Some(cycle[1 - at].id.clone());
            assert!(to_kill(&Vec::from_iter(&cycle)).is_none());
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(34),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn only_a_worker_is_killed_and_beside_a_supervisor_only_its_child(
            members in prop::array::uniform4((any::<bool>(), 0..4usize, any::<bool>())),
        ) {
            let mut cycle = look(&[Some(1), Some(2), Some(3), Some(0)], "a", 3).0;
            for (at, (is_worker, parent, is_starting)) in members.into_iter().enumerate() {
                cycle[at].is_worker = is_worker;
                cycle[at].parent = Some(cycle[parent].id.clone());
                if is_starting {
                    cycle[(at + 3) % 4].wait.as_mut().unwrap().kind = WaitKind::Start;
                }
            }
            let is_plain = members.iter().all(|member| member.0);
            let is_safe = |at: &usize| members[*at].0 && (is_plain || !members[members[*at].1].0);
            let starting = (0..4).filter(is_safe).find(|at| members[*at].2);
            let expected = starting.or((0..4).find(is_safe)).map(|at| &cycle[at].id);
            prop_assert_eq!(to_kill(&Vec::from_iter(&cycle)).map(|chosen| &chosen.id), expected);
        }

        #[test]
        fn each_caller_is_in_one_deadlock_or_leads_to_one_end(
            callees in prop::collection::vec(prop::option::weighted(0.8, 0..8u32), 8),
        ) {
            let looks = ["a"; 3].map(|reference| look(&callees, reference, 3));
            let after = |steps, at| (0..steps).try_fold(at, |at: u32, _| callees[at as usize]);
            let is_in_cycle = |at: &u32| (1..=8).any(|steps| after(steps, *at) == Some(*at));
            let members = deadlocks(&looks).into_iter().map(|problem| match problem {
                Problem::Deadlock { cycle, .. } => cycle.len(),
                _ => 0,
            });
            prop_assert_eq!(members.sum::<usize>(), (0..8).filter(is_in_cycle).count());
            let ends = |at: &u32| after(1, *at).is_some() && after(9, *at).is_none();
            prop_assert_eq!(count_chains(looks), (0..8).filter(ends).count());
        }
    }
}
