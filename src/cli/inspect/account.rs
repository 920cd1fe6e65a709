//! The account of a node as text, for `inspect` and `top`.

use std::cmp::Reverse;

use beamlink::probe::{Backlog, Errors, Group, Kind, Load, Process, Queue, Usage, Work, WorkState};

use crate::cli::units::{amount, time};
use crate::cli::visit::aligned;

/// The account lists the three largest holders of memory, and further ones only if they have at
/// least this share of the node's memory.
const LARGE_SHARE: f64 = 0.05;

/// Processes of OTP or Elixir, such as the code server, are not listed as holders of memory below
/// this many bytes. Every node has such processes.
const USUAL_FOR_PLATFORM: u64 = 50_000_000;

/// The usage of a limit is shown only if it reaches this share of the limit.
const NOTABLE_SHARE: f64 = 0.5;

/// The minimum load, as a number of busy schedulers, at which the account lists the processes that
/// do the work. Below it, the node is almost idle.
const NOTABLE_WORK: f64 = 0.1;

/// The maximum length of a process name that is shown. A longer name is taken for a label with data
/// of that one process, and the name of its group is shown instead.
const LONGEST_NAME: usize = 50;

/// Returns the account as text that is escaped for a terminal. Empty sections are left out.
pub(crate) fn text(load: &Load) -> String {
    let sections = [
        ("Memory", memory(load)),
        ("CPU", cpu(load)),
        ("Working", work(load)),
        ("Waiting", waiting(load)),
        ("Peers", peers(load)),
        ("Limits", limits(load)),
        ("Failures", failures(load)),
        ("Not examined", gaps(load)),
    ];
    let rows = sections.into_iter().flat_map(|(label, lines)| {
        let labels = [label].into_iter().chain(std::iter::repeat(""));
        labels
            .zip(lines)
            .map(|(label, line)| vec![label.to_owned(), line])
    });
    aligned(&rows.collect::<Vec<_>>()).trim_end().to_owned()
}

pub(super) fn bytes(count: u64) -> String {
    match count as f64 {
        large @ 1e9.. => format!("{:.1} GB", large / 1e9),
        small => amount(small),
    }
}

pub(super) fn percent(share: f64) -> String {
    format!("{:.0}%", 100.0 * share)
}

/// Returns `1 process` or `2 processes`.
pub(super) fn counted(count: u64, one: &str) -> String {
    match count {
        1 => format!("1 {one}"),
        _ if one.ends_with('s') => format!("{count} {one}es"),
        _ => format!("{count} {one}s"),
    }
}

/// Names a single process by itself, and several by their number and kind.
pub(super) fn group(group: &Group) -> String {
    match group.count {
        1 => one(group),
        count => format!("{count} × {}", group.name),
    }
}

/// Returns the name and the pid of a group's example process.
pub(super) fn one(group: &Group) -> String {
    match group.example.name.chars().count() {
        ..=LONGEST_NAME => group.example.to_string(),
        _ => format!("{} {}", group.name, group.example.pid),
    }
}

/// Returns the name of a group, followed by the function that its example process is in. A function
/// of the application is preferred to the top stack frame.
fn with_place(processes: &Group) -> String {
    let top = processes.stack.first().filter(|_| !processes.is_idle);
    let frame = processes.application_frame.as_ref().or(top);
    let function = frame.and_then(|it| it.split(", ").next());
    let who = if processes.count > 1 { "one " } else { "" };
    let place = function.map(|function| format!(", {who}in {function}"));
    group(processes) + &place.unwrap_or_default()
}

/// Returns the state of the processes in `work` as a phrase, such as `waiting for a socket`.
pub(super) fn doing(work: &Work) -> String {
    match (work.state, &work.peer) {
        (WorkState::Running, _) => "running".to_owned(),
        (WorkState::Socket, _) => "waiting for a socket".to_owned(),
        (WorkState::Port, _) => "waiting for another program".to_owned(),
        (_, Some(peer)) => format!("waiting for {peer}"),
        (_, None) => "waiting for another node".to_owned(),
    }
}

/// Returns what the processes of a queue wait for.
pub(super) fn awaited(queue: &Queue, here: &str) -> String {
    match (&queue.server, queue.lock.as_deref()) {
        (Some(server), _) => super::process::shown(server, here),
        (None, Some("mnesia")) => "a lock of Mnesia".to_owned(),
        (None, lock) => format!("a lock of {}", lock.unwrap_or_default()),
    }
}

pub(super) fn unaccepted(backlog: &Backlog) -> String {
    let connections = counted(backlog.count, "connection");
    format!("port {} has not accepted {connections}", backlog.port)
}

/// Returns how a mailbox changes.
pub(super) fn trend(messages: u64, per_second: f64) -> String {
    match per_second {
        rate if rate >= 0.5 => format!("growing by {rate:.0} per second"),
        rate if rate <= -0.5 => format!("empty in {} at this rate", time(messages as f64 / -rate)),
        _ => "not shrinking".to_owned(),
    }
}

/// Returns how often the processes of a kind fail, and where.
pub(super) fn failing(errors: &Errors) -> String {
    let (rate, what) = match errors.crashes_per_second {
        0.0 => (errors.events_per_second, "error events"),
        crashes => (crashes, "crashes"),
    };
    let reason = errors.reason.as_ref().map(|it| format!(": {it}"));
    let function = errors.function.as_ref().map(|it| format!(", in {it}"));
    let (reason, function) = (reason.unwrap_or_default(), function.unwrap_or_default());
    let callee = errors.callee.as_ref().map(|it| format!(", calling {it}"));
    let (name, callee) = (&errors.name, callee.unwrap_or_default());
    let is_named = !(reason.is_empty() && function.is_empty());
    let which = (errors.is_mixed && is_named).then_some(", for example");
    let which = which.unwrap_or_default();
    format!("{rate:.1} {what} a second of {name}{which}{reason}{function}{callee}")
}

/// Returns the greatest of `items` that reach `least`.
fn greatest<T>(items: &[T], count: usize, least: u64, size: impl Fn(&T) -> u64) -> Vec<&T> {
    let mut items: Vec<&T> = items.iter().filter(|it| size(it) >= least).collect();
    items.sort_by_key(|it| Reverse(size(it)));
    items.truncate(count);
    items
}

fn memory(load: &Load) -> Vec<String> {
    let Some(memory) = load.memory else {
        return Vec::new();
    };
    let resident = load.account.resident;
    let resident = resident.map(|it| format!(", {} resident", bytes(it)));
    let [total, processes, binary, ets, code, other] = [
        memory.total,
        memory.processes,
        memory.binary,
        memory.ets,
        memory.code,
        memory.other(),
    ]
    .map(bytes);
    let resident = resident.unwrap_or_default();
    let machine = load
        .account
        .machine_memory
        .filter(|it| it.share() >= NOTABLE_SHARE);
    let container = load.account.container_memory.map(|it| ("container", it));
    let whole = container.or(machine.map(|it| ("machine", it)));
    let whole =
        whole.map(|(name, it)| format!("; {name} {} of {}", bytes(it.count), bytes(it.limit)));
    let resident = resident + &whole.unwrap_or_default();
    let is_estimated = load.account.is_estimated;
    let note = is_estimated.then_some("; the sums are estimates");
    let mut lines = vec![
        format!("{total} used{resident}{}", note.unwrap_or_default()),
        format!("processes {processes}, binaries {binary}, ETS {ets}, code {code}, other {other}"),
    ];
    let least = (memory.total / 50).max(5_000_000);
    let is_usual = |kind: &Kind| kind.is_platform && kind.bytes() < USUAL_FOR_PLATFORM;
    let kinds = load.account.kinds.iter();
    let kinds = kinds.filter(|it| it.group.count > 1 && !is_usual(it));
    let name = |process: &Process| {
        let mut groups = kinds.clone().map(|it| &it.group);
        let its = groups.find(|it| it.name == process.name || it.example.pid == process.pid);
        let part = its.map(|it| format!(", one of the {}", it.count));
        format!(
            "{} {}{}",
            process.name,
            process.pid,
            part.unwrap_or_default()
        )
    };
    let kinds = kinds
        .clone()
        .map(|it| (it.memory, it.binaries, group(&it.group)));
    let single = load.processes.iter().filter(|process| {
        let mut usual = load.account.kinds.iter().filter(|it| is_usual(it));
        !usual.any(|it| it.group.example.pid == process.pid)
    });
    let held = |process: &Process| process.binaries.min(memory.binary);
    let single = single.map(|it| (it.memory, held(it), name(it)));
    let tables = load.tables.iter();
    let tables = tables.map(|it| {
        (
            it.memory,
            it.binaries.unwrap_or(0),
            format!("table {}", it.name),
        )
    });
    let terms = (
        load.account.persistent_terms,
        0,
        "persistent terms".to_owned(),
    );
    let holders: Vec<_> = kinds.chain(single).chain(tables).chain([terms]).collect();
    let holders = greatest(&holders, 10, least, |it| it.0.saturating_add(it.1));
    for (at, (own, binaries, name)) in holders.into_iter().enumerate() {
        let all = own.saturating_add(*binaries);
        let share = (all as f64 / memory.total.max(1) as f64).min(1.0);
        if at >= 3 && share < LARGE_SHARE {
            break;
        }
        let binaries = (*binaries >= all / 10).then(|| format!(" ({} binaries)", bytes(*binaries)));
        let (share, all, binaries) = (percent(share), bytes(all), binaries.unwrap_or_default());
        lines.push(format!("{share:>4} {all:>6}  {name}{binaries}"));
    }
    lines
}

fn cpu(load: &Load) -> Vec<String> {
    let (account, queues) = (&load.account, &load.run_queues);
    let busy: f64 = load.schedulers.iter().sum();
    let normal = (!load.schedulers.is_empty()).then(|| busy / load.schedulers.len() as f64);
    let queued = queues.normal.iter().copied().fold(0, u64::saturating_add);
    let pool = |name: &str, share: Option<f64>, queued: u64| {
        let queued = (queued > 0).then(|| format!(" with {queued} queued"));
        let share = share.map_or("–".to_owned(), percent);
        format!("{name} {share}{}", queued.unwrap_or_default())
    };
    let mut pools = pool("schedulers", normal, queued);
    for (name, share, queued) in [
        (", dirty CPU", account.dirty_cpu, queues.dirty_cpu),
        (", dirty I/O", account.dirty_io, queues.dirty_io),
    ] {
        if share >= Some(0.005) || queued > 0 {
            pools += &pool(name, share, queued);
        }
    }
    let mut lines = vec![pools];
    let dirty = account.dirty_cpu.unwrap_or(0.0) * load.schedulers.len() as f64;
    if normal.is_some() && busy + dirty < NOTABLE_WORK {
        return lines;
    }
    let rate = |kind: &Kind| kind.reductions_per_second;
    // If it is unknown how much work was done by processes that have exited, say that the shares
    // refer only to the living processes.
    let whole = match account.exited_share {
        Some(_) => "the work",
        None => "the living processes' work",
    };
    for kind in greatest(&account.kinds, 3, 100_000, rate) {
        if account.share_of_work(rate(kind)) >= 0.1 {
            let kind = load.narrowed(kind);
            let share = account.share_of_work(rate(&kind));
            let (share, name) = (percent(share), group(&kind.group));
            lines.push(format!("{share:>4} of {whole}  {name}"));
        }
    }
    if let Some(share @ 0.1..) = account.exited_share {
        let share = percent(share);
        lines.push(format!("{share:>4} of {whole}  processes that have exited"));
    }
    lines
}

fn work(load: &Load) -> Vec<String> {
    let line = |it: &Work| {
        let (average, kind, function) = (it.average, &it.processes.name, &it.function);
        let place = (kind != function).then(|| format!(" in {function}"));
        let place = place.unwrap_or_default();
        format!("{average:>4.0} × {kind}{place}, {}", doing(it))
    };
    let rows = load.account.work.iter().filter(|it| it.average >= 0.95);
    at_most(rows.map(line).collect(), 4)
}

fn peers(load: &Load) -> Vec<String> {
    let nodes = &load.account.nodes;
    let named = |(label, names): (&str, &Vec<String>)| {
        let more = names.len().checked_sub(3).filter(|it| *it > 0);
        let more = more.map(|it| format!(" and {it} more")).unwrap_or_default();
        let first = names[..names.len().min(3)].join(", ");
        (!names.is_empty()).then(|| format!("{label} {first}{more}"))
    };
    let others = [
        ("connecting to", &nodes.connecting),
        ("no connection to", &nodes.lost),
        ("Mnesia does not replicate with", &nodes.mnesia_stopped),
    ];
    let connected = format!("{} connected", nodes.connected.len());
    let parts: Vec<_> = [connected]
        .into_iter()
        .chain(others.into_iter().filter_map(named))
        .collect();
    match load.account.kinds.is_empty() {
        true => Vec::new(),
        false => vec![parts.join("; ")],
    }
}

fn at_most(mut lines: Vec<String>, most: usize) -> Vec<String> {
    if lines.len() > most {
        let more = lines.len() - most + 1;
        lines.truncate(most - 1);
        lines.push(format!("and {more} more, which --json lists"));
    }
    lines
}

fn waiting(load: &Load) -> Vec<String> {
    let queues = load.account.queues.iter().map(|queue| {
        let holder = queue.holders.first();
        let holder = holder.map(|it| format!(", held by {}", with_place(it)));
        let (count, awaited) = (queue.count, awaited(queue, &load.node));
        format!("{count} for {awaited}{}", holder.unwrap_or_default())
    });
    let is_suspended = |process: &&Process| process.status == "suspended";
    let suspended = load.processes.iter().filter(is_suspended).count();
    let fullest = greatest(&load.peers, 1, 100_000, |it| it.waiting_bytes.unwrap_or(0));
    let senders = fullest.into_iter().filter(|_| suspended > 0);
    let senders = senders.map(|it| format!("{suspended} suspended, sending to {}", it.node));
    let mailboxes = greatest(&load.processes, 50, 100, |it| it.message_queue_len);
    let mailboxes = mailboxes.into_iter().map(|it| {
        let messages = it.message_queue_len;
        let trend = it
            .messages_per_second
            .map(|rate| trend(messages, rate as f64));
        let trend = trend.unwrap_or("new".to_owned());
        format!("{messages} messages for {} {}, {trend}", it.name, it.pid)
    });
    let backlogs = load.account.backlogs.iter().map(unaccepted);
    let lines = senders
        .chain(backlogs)
        .chain(queues)
        .chain(mailboxes)
        .collect();
    at_most(lines, 6)
}

fn limits(load: &Load) -> Vec<String> {
    let account = &load.account;
    let limits = [
        ("processes", Some(load.process_table)),
        ("ports", Some(load.port_table)),
        ("atoms", Some(load.atom_table)),
        ("file descriptors", account.descriptors),
    ];
    let limits = limits.into_iter().filter_map(|(name, usage)| {
        let Usage { count, limit } = usage.filter(|it| it.share() >= NOTABLE_SHARE)?;
        Some(format!("{name} {count} of {limit}"))
    });
    let throttled = account.throttled.filter(|it| *it >= 0.05).map(percent);
    let throttled = throttled.map(|share| format!("CPU throttled in {share} of periods"));
    limits.chain(throttled).collect()
}

fn failures(load: &Load) -> Vec<String> {
    let account = &load.account;
    let apart = account.mnesia_apart.join(", ");
    let apart = (!apart.is_empty()).then(|| format!("Mnesia runs apart from {apart}"));
    let lines = apart.into_iter().chain(account.errors.iter().map(failing));
    at_most(lines.collect(), 4)
}

fn gaps(load: &Load) -> Vec<String> {
    let gaps = load.account.gaps.iter();
    gaps.map(|gap| format!("{}: {}", gap.part, gap.reason))
        .collect()
}
