//! Findings in words: what was seen, and what to do. They are not escaped yet.

use std::collections::BTreeMap;

use beamlink::probe::{Finding, Group, Kind, Problem, ProcessRef, Queue, Resource};
use beamlink_wire::shell::quoted;

use super::account::{awaited, bytes, counted, failing, group, percent, trend};
use crate::cli::units::{amount, time};

/// How many stack frames a finding shows.
const FRAMES: usize = 4;

pub(super) struct Words {
    pub(super) title: &'static str,
    /// The first line must make sense alone, because a consequence shows only that.
    pub(super) seen: Vec<String>,
    pub(super) remedy: String,
}

/// What a printed command needs to reach the nodes in the way that this one has.
#[derive(Debug, Default)]
pub(super) struct Targets {
    /// The argument with the port, by the name of each node that was reached at one.
    pub(super) with_port: BTreeMap<String, String>,
    /// Shell words, with a space before each.
    pub(super) flags: String,
}

pub(super) fn words(finding: &Finding, targets: &Targets) -> Words {
    let (here, problem) = (Here(&finding.node, targets), &finding.problem);
    let found = (here.waiting(problem))
        .or_else(|| here.limit(problem))
        .or_else(|| here.work(problem))
        .or_else(|| here.memory(problem));
    let unknown = || ("Problem", vec![format!("{problem:?}")], "see --json".into());
    let (title, seen, remedy) = found.unwrap_or_else(unknown);
    Words {
        title,
        seen,
        remedy,
    }
}

/// The title, the lines of what was seen, and the remedy.
type Parts = (&'static str, Vec<String>, String);

/// The node of a finding.
struct Here<'a>(&'a str, &'a Targets);

fn with_stack(head: String, stack: &[String]) -> Vec<String> {
    let frames = stack.iter().take(FRAMES).map(|it| format!("  in {it}"));
    [head].into_iter().chain(frames).collect()
}

fn callers(queue: &Queue) -> Option<String> {
    Some(format!("most callers are {}", queue.callers.first()?.name))
}

impl Here<'_> {
    fn shown(&self, process: &ProcessRef) -> String {
        super::process::shown(process, self.0)
    }

    fn command(&self, name: &str, rest: &str) -> String {
        let Targets { with_port, flags } = self.1;
        let target = quoted(with_port.get(self.0).map_or(self.0, String::as_str));
        format!("`beamlink {name} {target}{flags}{rest}`")
    }

    fn inspect(&self, process: &ProcessRef, flags: &str) -> String {
        if process.pid == "unknown" {
            return Here(&process.node, self.1).command("inspect", "");
        }
        Here(&process.node, self.1).command("inspect", &format!(" '{}'{flags}", process.pid))
    }

    fn apply(&self, function: &str, process: &ProcessRef, more: &str) -> String {
        let code = format!("{function}(list_to_pid(\"{}\"){more})", process.pid);
        Here(&process.node, self.1).command("rpc", &format!(" --erlang '{code}'"))
    }

    /// Returns the command that shows one of the first group, or else `top`.
    fn look_at(&self, groups: &[Group]) -> String {
        let first = groups.first().map(|it| self.inspect(&it.example, ""));
        first.unwrap_or_else(|| self.command("top", ""))
    }

    fn chain(&self, chain: &[&ProcessRef]) -> Vec<String> {
        let line = |pair: &[&ProcessRef]| {
            format!("{} waits for {}", self.shown(pair[0]), self.shown(pair[1]))
        };
        chain.windows(2).map(line).collect()
    }

    fn waiting(&self, problem: &Problem) -> Option<Parts> {
        Some(match problem {
            Problem::Deadlock { cycle, .. } => {
                let kill = self.apply("exit", cycle.first()?, ", kill");
                let remedy = format!(
                    "replace one of these calls with a cast. To recover now, kill a process: {kill}"
                );
                let chain: Vec<_> = cycle.iter().chain(cycle.first()).collect();
                ("Deadlock", self.chain(&chain), remedy)
            }
            Problem::Mailbox {
                process,
                messages,
                memory,
                per_second,
                stack,
                waits_for,
                is_stuck,
                waiting,
                ..
            } => {
                let (name, trend) = (self.shown(process), trend(*messages, *per_second));
                let mut seen =
                    with_stack(format!("{name} has {messages} messages, {trend}"), stack);
                seen.extend(
                    waits_for
                        .iter()
                        .map(|it| format!("it waits for {}", self.shown(it))),
                );
                let advice = match waits_for {
                    Some(_) => "it spends its time in calls, so make those faster or fewer",
                    None if *is_stuck => {
                        "it reads next to no messages. Find out why that function takes so \
                         long, and give it a timeout"
                    }
                    None if *waiting >= messages / 2 => {
                        "its callers already wait for it. Move work out of it, or spread the calls \
                         over several processes"
                    }
                    None => "make it faster, or slow its senders down with calls instead of casts",
                };
                let flag = if *memory < 6_000_000 {
                    " --messages"
                } else {
                    ""
                };
                let remedy = format!("{advice}. {} shows more", self.inspect(process, flag));
                let title = if *per_second > 0.0 {
                    "Growing mailbox"
                } else {
                    "Long mailbox"
                };
                (title, seen, remedy)
            }
            Problem::Blocked {
                process,
                is_silent: true,
                callers,
                ..
            } => {
                let head = format!(
                    "{} runs on a node that does not answer",
                    self.shown(process)
                );
                let chain: Vec<_> = callers.iter().chain([process]).collect();
                let remedy = format!("check that node: {}", self.command("doctor", ""));
                (
                    "Blocked call",
                    [vec![head], self.chain(&chain)].concat(),
                    remedy,
                )
            }
            Problem::Blocked {
                process,
                stack,
                callers: chain,
                is_stuck,
                messages,
                queue,
                ..
            } => {
                let state = match (is_stuck, messages) {
                    (false, _) => "keeps its callers waiting".to_owned(),
                    (true, 0) => "makes next to no progress".to_owned(),
                    (true, _) => {
                        format!(
                            "makes next to no progress, with {} unread",
                            counted(*messages, "message")
                        )
                    }
                };
                let mut seen = with_stack(format!("{} {state}", self.shown(process)), stack);
                seen.extend(self.chain(&chain.iter().chain([process]).collect::<Vec<_>>()));
                if let Some(queue) = queue {
                    let (count, server) = (queue.count, awaited(queue, self.0));
                    seen.push(format!("{count} callers wait for {server}"));
                    seen.extend(callers(queue));
                }
                let advice = match is_stuck {
                    true => "find out why that function takes so long, and give it a timeout",
                    false => "move the slow work out of it, or spread it over several processes",
                };
                let remedy = format!("{advice}. {} shows more", self.inspect(process, ""));
                ("Blocked call", seen, remedy)
            }
            Problem::Queue {
                queue,
                waited_seconds,
                ..
            } => self.queue(queue, *waited_seconds),
            Problem::Connection {
                peer,
                waiting_bytes,
                senders,
                ..
            } => {
                let (count, unsent) = (senders.len() as u64, bytes(*waiting_bytes));
                let count = counted(count, "process");
                let seen = vec![
                    format!("the connection to {peer} is full, and has suspended {count}"),
                    format!(
                        "{unsent} are not sent yet; one sender is {}",
                        senders.first()?
                    ),
                ];
                let remedy = format!(
                    "check that node and the network: {}. If both are well, send less, or raise \
                     the buffer with the flag +zdbbl",
                    self.command("doctor", "")
                );
                ("Full connection", seen, remedy)
            }
            _ => return None,
        })
    }

    fn queue(&self, queue: &Queue, waited_seconds: f64) -> Parts {
        let time = match waited_seconds {
            0.0 => String::new(),
            seconds => format!(", some for at least {}", time(seconds)),
        };
        let verb = if queue.count == 1 { "waits" } else { "wait" };
        let (count, awaited) = (counted(queue.count, "process"), awaited(queue, self.0));
        let mut seen = vec![format!("{count} {verb} for {awaited}{time}")];
        seen.extend(callers(queue));
        for holders in queue.holders.iter().take(2) {
            let name = match holders.count {
                1 => self.shown(&holders.example),
                _ => group(holders),
            };
            seen.extend(with_stack(format!("held by {name}"), &holders.stack));
        }
        let holder = self.look_at(&queue.holders);
        let (title, remedy) = match &queue.server {
            None => (
                "Held lock",
                format!("find out why the holder keeps it: {holder}"),
            ),
            Some(server) if queue.holders.is_empty() => {
                let server = self.inspect(server, "");
                (
                    "Waiting callers",
                    format!("find out why it puts off its replies: {server}"),
                )
            }
            Some(_) => (
                "Waiting for a pool",
                format!(
                    "find out why the holders take so long: {holder}. A larger pool helps only if \
                     they are quick"
                ),
            ),
        };
        (title, seen, remedy)
    }

    fn limit(&self, problem: &Problem) -> Option<Parts> {
        let ports = |owners: &[Group]| {
            let owner = owners.first().filter(|it| it.count >= 10)?;
            let (count, name, example) = (owner.count, &owner.name, &owner.example);
            Some(format!(
                "about {count} ports belong to {name}, such as {example}"
            ))
        };
        let (seen, remedy) = match problem {
            Problem::Limit {
                resource,
                usage,
                per_second,
                seconds_left,
                spawner,
                owners,
                ..
            } => {
                let one = self.look_at(owners);
                let (what, owner, remedy) = match resource {
                    Resource::Processes => (
                        "processes",
                        owners
                            .first()
                            .map(|it| format!("the most numerous are {}", group(it))),
                        format!(
                            "find out why they do not exit: {one}. The flag +P raises the limit"
                        ),
                    ),
                    Resource::Ports => (
                        "ports",
                        ports(owners),
                        format!("find out why they stay open: {one}. The flag +Q raises the limit"),
                    ),
                    Resource::Atoms => (
                        "atoms",
                        None,
                        format!(
                            "restart the node before it crashes, and find the code that creates \
                             atoms: on OTP 27 or later, run {}. The flag +t raises the limit",
                            self.command("trace", " erlang:binary_to_atom erlang:list_to_atom")
                        ),
                    ),
                };
                let (count, limit, share) = (usage.count, usage.limit, percent(usage.share()));
                let mut seen = vec![format!("{count} of {limit} {what} are in use ({share})")];
                seen.push(match seconds_left {
                    Some(left) => format!(
                        "growing by {per_second:.1} per second, the limit is reached in {}",
                        time(*left)
                    ),
                    None => "the number is not growing".to_owned(),
                });
                seen.extend(owner);
                let spawned = |it| format!("{} has spawned most of the new ones", self.shown(it));
                seen.extend(spawner.as_ref().map(spawned));
                (seen, remedy)
            }
            Problem::Descriptors { usage, owners, .. } => {
                let (count, limit, share) = (usage.count, usage.limit, percent(usage.share()));
                let head = format!("{count} of {limit} file descriptors are open ({share})");
                let owners = if 2 * owners.iter().map(|it| it.count).sum::<u64>() > count {
                    &owners[..]
                } else {
                    &[]
                };
                let find = match owners {
                    [] => {
                        "most are not sockets, so list /proc/PID/fd on the node's host".to_owned()
                    }
                    _ => format!("find out why they stay open: {}", self.look_at(owners)),
                };
                let remedy = format!("{find}. To allow more, restart with a higher ulimit -n");
                ([head].into_iter().chain(ports(owners)).collect(), remedy)
            }
            Problem::MemoryLimit {
                usage,
                seconds_left,
                ..
            } => {
                let (used, limit) = (bytes(usage.count), bytes(usage.limit));
                let head = format!("the container uses {used} of its {limit} of memory");
                let left = seconds_left.map(|it| format!("the limit is reached in {}", time(it)));
                let remedy = "free what the account lists first, or raise the limit. The kernel \
                              kills the node at that limit, without a crash dump";
                ([head].into_iter().chain(left).collect(), remedy.to_owned())
            }
            _ => return None,
        };
        Some(("Near a limit", seen, remedy))
    }

    fn work(&self, problem: &Problem) -> Option<Parts> {
        let logs = self.command("logs", "");
        Some(match problem {
            Problem::CrashLoop {
                supervisor,
                children,
                restarts,
                seconds,
                reason,
                ..
            } => {
                let child = match &children[..] {
                    [] => "a child".to_owned(),
                    _ => children.join(", "),
                };
                let supervisor = self.shown(supervisor);
                let mut seen = vec![format!(
                    "{supervisor} has restarted {child}: {restarts} restarts in {seconds} s"
                )];
                seen.extend(reason.iter().map(|it| format!("it exits with {it}")));
                let remedy = format!(
                    "fix the cause of the exit. {logs} shows crashes, but Elixir logs no \
                     {{:shutdown, _}}"
                );
                ("Crash loop", seen, remedy)
            }
            Problem::Errors { errors, .. } => {
                let has_crashes = errors.crashes_per_second > 0.0;
                let title = if has_crashes {
                    "Crashes"
                } else {
                    "Error events"
                };
                (
                    title,
                    vec![failing(errors)],
                    format!("read the reports: {logs}"),
                )
            }
            Problem::Schedulers {
                pool,
                queued,
                is_stuck,
                processes,
                ..
            } => self.schedulers(pool, *queued, *is_stuck, processes),
            Problem::Busy {
                schedulers,
                processes,
                ..
            } => {
                let head = format!("the node keeps {schedulers:.1} schedulers busy");
                let Some(Kind { group: most, .. }) = processes else {
                    let head = head + ", with short-lived processes or with native code";
                    return Some(("Busy", vec![head], format!("watch {}", self.look_at(&[]))));
                };
                let head = format!("{head}, most of all with {}", group(most));
                let remedy = format!(
                    "see whether it moves on: {}",
                    self.inspect(&most.example, "")
                );
                ("Busy", with_stack(head, &most.stack), remedy)
            }
            Problem::Throttled { share, .. } => {
                let share = percent(*share);
                let seen = format!("the container has used up its CPU quota in {share} of periods");
                let remedy = "raise the quota, or run fewer schedulers with the flag +S";
                ("CPU throttling", vec![seen], remedy.to_owned())
            }
            Problem::MnesiaPartition { apart, .. } => {
                let apart = apart.join(", ");
                let seen = format!("the node is connected to {apart}, but Mnesia runs apart there");
                let remedy = format!(
                    "decide which side loses its changes, and restart Mnesia on that side. {} \
                     shows the sides",
                    self.command("doctor", "")
                );
                ("Mnesia is partitioned", vec![seen], remedy)
            }
            Problem::Unreadable { supervisor, .. } => {
                let seen = format!(
                    "{} has a state with an unknown layout",
                    self.shown(supervisor)
                );
                let tree = self.inspect(supervisor, " --tree");
                let remedy = format!("check for restarts yourself: {tree}");
                ("Supervisor not examined", vec![seen], remedy)
            }
            Problem::NotExamined { gap, .. } => {
                let seen = format!("{}: {}", gap.part, gap.reason);
                let remedy = format!("try again: {}", self.command("inspect", ""));
                ("Not examined", vec![seen], remedy)
            }
            _ => return None,
        })
    }

    fn schedulers(&self, pool: &str, queued: u64, is_stuck: bool, processes: &[Group]) -> Parts {
        let (title, kind, advice) = match pool {
            "dirty_cpu" => (
                "Dirty CPU schedulers are full",
                "dirty CPU scheduler",
                "limit how many processes call this function at once, or shorten its work. The \
                 garbage collection of large processes waits for these schedulers, too",
            ),
            "dirty_io" => (
                "Dirty I/O schedulers are full",
                "dirty I/O scheduler",
                "check the disk, or whatever this function waits for. The flag +SDio adds \
                 schedulers",
            ),
            _ if is_stuck => (
                "Stuck scheduler",
                "scheduler",
                "move the long call to a dirty scheduler. If it never returns, only a restart of \
                 the node helps",
            ),
            _ => (
                "Overloaded schedulers",
                "scheduler",
                "limit how much of this work runs at once, or give the node more cores",
            ),
        };
        let time = if is_stuck {
            "over a second"
        } else {
            "over 100 ms"
        };
        let mut seen = vec![format!(
            "work waits {time} for a {kind}; {queued} are queued"
        )];
        let most = processes.first().map_or(0, |it| it.count);
        for one in processes.iter().filter(|it| it.count >= most / 10) {
            let head = match (one.count, one.stack.is_empty()) {
                (1, true) => format!("{} runs {}", one.example, one.name),
                (1, false) => one.example.to_string(),
                _ => format!("{}, such as {}", group(one), one.example),
            };
            seen.extend(with_stack(head, &one.stack));
        }
        (title, seen, advice.to_owned())
    }

    fn memory(&self, problem: &Problem) -> Option<Parts> {
        let growing = |rate: f64| match rate {
            ..1000.0 => String::new(),
            rate => format!(", growing by {} per second", amount(rate)),
        };
        let compare = "save the output of --json, and compare later with --baseline";
        Some(match problem {
            Problem::Binaries {
                process,
                bytes: held,
                bytes_per_second,
                ..
            } => {
                let (name, size) = (self.shown(process), bytes(*held));
                let seen = format!(
                    "{name} holds {size} of binaries{}",
                    growing(*bytes_per_second)
                );
                let remedy = format!(
                    "collect its garbage: {}. If that helps, let it hibernate. If not, it keeps \
                     the binaries, or parts of them that need :binary.copy/1",
                    self.apply("garbage_collect", process, "")
                );
                ("Many binaries", vec![seen], remedy)
            }
            Problem::Table {
                table,
                objects_per_second,
                bytes_per_second,
                binary_bytes_per_second,
                ..
            } => {
                let (name, owner, objects) = (&table.name, self.shown(&table.owner), table.objects);
                let size = bytes(table.memory) + &growing(*bytes_per_second);
                let mut seen = vec![format!(
                    "the table {name} of {owner} has {objects} objects and {size}"
                )];
                let pinned = table.binaries.filter(|it| *it > table.memory);
                let alive = |it| format!("it keeps about {} of binaries alive", bytes(it));
                seen.extend(pinned.map(alive));
                let binaries =
                    |it| format!("the node's binaries grow by {} per second", amount(it));
                seen.extend(binary_bytes_per_second.map(binaries));
                let remedy = match pinned {
                    Some(_) => {
                        "delete old objects. If they hold parts of larger binaries, insert \
                         :binary.copy/1 of those parts"
                    }
                    None => "delete old objects",
                };
                let grows = *objects_per_second > 0.0 || *bytes_per_second > 0.0;
                let title = if grows {
                    "Growing ETS table"
                } else {
                    "Large ETS table"
                };
                (title, seen, remedy.to_owned())
            }
            Problem::Memory {
                processes, share, ..
            } => {
                let (name, size) = (group(&processes.group), bytes(processes.bytes()));
                let head = format!("{size} ({}) belong to {name}", percent(*share));
                let one = self.inspect(&processes.group.example, "");
                let remedy = format!("look at {one}. To tell a leak from a steady size, {compare}");
                (
                    "Much memory",
                    with_stack(head, &processes.group.stack),
                    remedy,
                )
            }
            Problem::OtherMemory {
                bytes: other,
                persistent_terms,
                port_limit,
                ..
            } => {
                let (cause, remedy) = if *persistent_terms > other / 2 {
                    let cause = format!("{} are persistent terms", bytes(*persistent_terms));
                    (cause, "erase those that are no longer needed")
                } else if *port_limit > other / 32 {
                    let cause = format!("most is the table for up to {port_limit} ports");
                    (cause, "restart with a lower limit, such as +Q 65536")
                } else {
                    let cause = "NIFs, drivers or the buffers of ports may hold it".to_owned();
                    (cause, compare)
                };
                let seen = format!("{} belong to no process or table: {cause}", bytes(*other));
                ("Much memory", vec![seen], remedy.to_owned())
            }
            Problem::UnusedMemory { resident, used, .. } => {
                let (resident, used) = (bytes(*resident), bytes(*used));
                let seen = format!("the node is {resident} resident, but uses only {used}");
                let remedy = "look again in a minute. If it stays, a past peak has fragmented the \
                              allocators, or native code has allocated the rest";
                ("Unused memory", vec![seen], remedy.to_owned())
            }
            _ => return None,
        })
    }
}
