//! The words for processes that wait: deadlocks, mailboxes, pools, locks and connections.

use beamlink::probe::{Problem, ProcessRef, Queue};

use super::{Here, Parts, live, restart, with_example, with_stack};
use crate::cli::inspect::account::{awaited, bytes, counted, group, trend, unaccepted};
use crate::cli::units::time;

fn callers(queue: &Queue) -> Option<String> {
    Some(format!("most callers are {}", queue.callers.first()?.name))
}

impl Here<'_> {
    fn chain(&self, chain: &[&ProcessRef]) -> Vec<String> {
        let line = |pair: &[&ProcessRef]| {
            format!("{} waits for {}", self.shown(pair[0]), self.shown(pair[1]))
        };
        chain.windows(2).map(line).collect()
    }

    pub(super) fn deadlock(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Deadlock { cycle, to_kill, .. } = problem else {
            return None;
        };
        let recovery = match to_kill {
            Some(process) => format!(
                "Killing the process in the command below ends the deadlock, at a risk. Processes \
                 that are linked to it die, and the callers that wait for it exit, too. Too many \
                 restarts then stop their supervisor with all its children, or halt the node. A \
                 restart can also bring the deadlock back. To recover now all the same, run {}",
                self.apply("exit", process, ", kill")
            ),
            None => "Killing any of these processes could stop a supervision tree".to_owned(),
        };
        let remedy = format!("replace one of these calls with a cast. {recovery}");
        let remedy = match to_kill {
            Some(_) => restart(remedy),
            None => live(remedy),
        };
        let chain: Vec<_> = cycle.iter().chain(cycle.first()).collect();
        Some(("Deadlock", self.chain(&chain), remedy))
    }

    pub(super) fn mailbox(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Mailbox {
            process,
            messages,
            per_second,
            stack,
            waits_for,
            is_stuck,
            waiting,
            application_frame,
            ..
        } = problem
        else {
            return None;
        };
        let (name, trend) = (self.shown(process), trend(*messages, *per_second));
        let mut seen = with_stack(
            format!("{name} has {messages} messages, {trend}"),
            stack,
            application_frame,
        );
        seen.extend(
            waits_for
                .iter()
                .map(|it| format!("it waits for {}", self.shown(it))),
        );
        seen.extend((*waiting > 1).then(|| format!("{waiting} callers wait for it")));
        let advice = match waits_for {
            Some(_) => "it spends its time in calls, so make those faster or fewer",
            None if *is_stuck => {
                "it reads few messages or none. Find out why that function takes so long, and \
                 give it a timeout"
            }
            None if *waiting >= (messages / 2).min(100) => {
                "its callers already wait for it. Move work out of it, or spread the calls \
                         over several processes"
            }
            None if *waiting > 0 => "make it faster, or give it less to do",
            None => "make it faster, or slow its senders down with calls instead of casts",
        };
        let remedy = format!(
            "{advice}. {} shows more; add --messages to see the oldest",
            self.inspect(process, "")
        );
        let title = if *per_second >= 0.5 {
            "Growing mailbox"
        } else {
            "Long mailbox"
        };
        Some((title, seen, live(remedy)))
    }

    fn silent_callee(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Blocked {
            process,
            is_silent: true,
            callers,
            ..
        } = problem
        else {
            return None;
        };
        let head = format!(
            "{} runs on a node that does not answer",
            self.shown(process)
        );
        let chain: Vec<_> = callers.iter().chain([process]).collect();
        let remedy = format!("check that node: {}", self.command("doctor", ""));
        Some((
            "Blocked call",
            [vec![head], self.chain(&chain)].concat(),
            live(remedy),
        ))
    }

    pub(super) fn blocked(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Blocked {
            process,
            stack,
            callers: chain,
            is_silent: false,
            waits_for,
            is_stuck,
            messages,
            queue,
            application_frame,
            ..
        } = problem
        else {
            return self.silent_callee(problem);
        };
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
        let mut seen = with_stack(
            format!("{} {state}", self.shown(process)),
            stack,
            application_frame,
        );
        seen.extend(
            waits_for
                .iter()
                .map(|it| format!("it was calling {}", self.shown(it))),
        );
        if chain.len() > 1 || queue.is_none() {
            seen.extend(self.chain(&chain.iter().chain([process]).collect::<Vec<_>>()));
        }
        if let Some(queue) = queue {
            let (count, server) = (queue.count, awaited(queue, self.0));
            seen.push(format!("{count} callers wait for {server}"));
            seen.extend(callers(queue));
        }
        let slow = waits_for.as_ref().filter(|_| !is_stuck).unwrap_or(process);
        let advice = match is_stuck {
            true => "find out why that function takes so long, and give it a timeout",
            false if waits_for.is_some() => "make those calls faster or fewer",
            false => "move the slow work out of it, or spread it over several processes",
        };
        let remedy = format!("{advice}. {} shows more", self.inspect(slow, ""));
        Some(("Blocked call", seen, live(remedy)))
    }

    pub(super) fn connection(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Connection {
            peer,
            waiting_bytes,
            senders,
            ..
        } = problem
        else {
            return None;
        };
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
        Some(("Full connection", seen, restart(remedy)))
    }

    pub(super) fn backlog(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Backlog { backlog, .. } = problem else {
            return None;
        };
        let seen = vec![
            unaccepted(backlog),
            format!("the socket belongs to {}", backlog.owner),
        ];
        let remedy = format!(
            "check whether the server has reached its limit of connections, such as \
                     max_connections, or has lost its acceptors: {}",
            self.command("inspect", " --tree")
        );
        Some(("Connections are not accepted", seen, live(remedy)))
    }

    pub(super) fn queue(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Queue {
            queue,
            waited_seconds,
            ..
        } = problem
        else {
            return None;
        };
        let time = match *waited_seconds {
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
            seen.extend(with_example(format!("held by {name}"), holders));
        }
        let holder = self.look_at(&queue.holders);
        let (title, remedy) = match &queue.server {
            None if queue.holders.is_empty() => (
                "Contended lock",
                format!(
                    "let fewer processes compete for it, because each sleeps for up to seconds \
                     before it tries again. {} shows one",
                    self.look_at(&queue.callers)
                ),
            ),
            None => (
                "Held lock",
                format!("find out why the holder keeps it, or so many need it: {holder}"),
            ),
            Some(server) if queue.holders.is_empty() => {
                let server = self.inspect(server, "");
                (
                    "Waiting callers",
                    format!("find out why it does not reply sooner: {server}"),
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
        Some((title, seen, live(remedy)))
    }
}
