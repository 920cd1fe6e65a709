//! The words for busy schedulers, and for what fails.

use beamlink::doctor::Code;
use beamlink::probe::{NOTABLE_COLLECTION, Problem, Work};

use super::{Here, Parts, live, restart, with_example, with_stack};
use crate::cli::inspect::account::{bytes, doing, failing, group, one, percent};

/// Returns the lines for the function in which most processes were running, and names the others.
fn hot_functions(work: &[Work]) -> Vec<String> {
    let Some((first, others)) = work.split_first() else {
        return Vec::new();
    };
    let (function, kind) = (&first.function, &first.processes.name);
    let head = format!("most often running: {function}, in processes of the kind {kind}");
    let others = others.iter().filter(|it| it.function != *function);
    let others = others.map(|it| format!("also running: {}", it.function));
    with_example(head, &first.processes)
        .into_iter()
        .chain(others)
        .collect()
}

impl Here<'_> {
    pub(super) fn crash_loop(&self, problem: &Problem) -> Option<Parts> {
        let Problem::CrashLoop {
            supervisor,
            children,
            restarts,
            seconds,
            reason,
            ..
        } = problem
        else {
            return None;
        };
        let logs = self.command("logs", " --level error");
        let child = match &children[..] {
            [] => "a child".to_owned(),
            [child] => format!("its child {child}"),
            _ => format!("its children {}", children.join(", ")),
        };
        let supervisor = self.shown(supervisor);
        let mut seen = vec![format!(
            "{supervisor} has restarted {child}: {restarts} restarts in {seconds} s"
        )];
        seen.extend(reason.iter().map(|it| format!("it exits with {it}")));
        let remedy = format!(
            "fix the cause of the exit. {logs} shows crashes, but Elixir logs no exit with \
             :normal or :shutdown"
        );
        Some(("Crash loop", seen, live(remedy)))
    }

    pub(super) fn errors(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Errors { errors, .. } = problem else {
            return None;
        };
        let logs = self.command("logs", " --level error");
        let mut remedy = format!("read the reports: {logs}");
        if let Some(callee) = &errors.callee {
            let callee = self.inspect(callee, "");
            remedy = format!("find out why that server was slow: {callee}. Also {remedy}");
        }
        let has_crashes = errors.crashes_per_second > 0.0;
        let title = if has_crashes {
            "Crashes"
        } else {
            "Error events"
        };
        Some((title, vec![failing(errors)], live(remedy)))
    }

    pub(super) fn busy(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Busy {
            schedulers,
            cores,
            processes,
            share,
            exited_share,
            work,
            ..
        } = problem
        else {
            return None;
        };
        let mut head = format!("the node keeps {schedulers:.1} schedulers busy");
        let most = processes.as_ref().map(|kind| &kind.group);
        if let Some(most) = most {
            head += &format!("; {} of the work is by {}", percent(*share), group(most));
        }
        let mut seen = vec![head];
        // Point to the host if the node got less than half the CPU time that its busy schedulers
        // suggest. A scheduler also counts as busy while the operating system does not run its
        // thread.
        if let Some(cores) = cores.filter(|cores| *cores < schedulers / 2.0) {
            seen.push(format!(
                "it got only {} of a core: check the load of its host, and its CPU quota",
                percent(cores)
            ));
        }
        seen.extend(hot_functions(work));
        match exited_share.filter(|it| *it >= 0.1) {
            Some(share) => seen.push(format!(
                "about {} of the work was done by processes that have exited",
                percent(share)
            )),
            None if most.is_none() && work.is_empty() => {
                seen.push("no kind of process explains much of that".to_owned());
            }
            None => {}
        }
        let remedy = match most {
            Some(it) => {
                format!("see whether it moves on: {}", self.inspect(&it.example, ""))
            }
            None if work.is_empty() => format!("watch {}", self.look_at(&[])),
            None => "make that function faster, or run less of it at once".to_owned(),
        };
        Some(("Busy", seen, live(remedy)))
    }

    pub(super) fn busy_process(&self, problem: &Problem) -> Option<Parts> {
        let Problem::BusyProcess {
            process,
            share,
            memory,
            dirty_schedulers: dirty,
            function,
            ..
        } = problem
        else {
            return None;
        };
        let (share, size) = (percent(*share), bytes(*memory));
        let mut seen = vec![format!("{process} does {share} of the node's work")];
        seen.extend(
            function
                .iter()
                .map(|it| format!("it was seen running in {it}")),
        );
        if *dirty >= NOTABLE_COLLECTION {
            seen.push(format!(
                "it has {size}, and the dirty CPU schedulers work, which collect the garbage of \
                 large processes"
            ));
        }
        let remedy = format!(
            "move work or data out of it, or spread that over several processes. {} shows more",
            self.inspect(process, "")
        );
        Some(("Busy process", seen, live(remedy)))
    }

    pub(super) fn long_wait(&self, problem: &Problem) -> Option<Parts> {
        let Problem::LongWait { work, .. } = problem else {
            return None;
        };
        let (all, function) = (&work.processes, &work.function);
        let head = format!(
            "{} was in {function} at each look, {}",
            one(all),
            doing(work)
        );
        let mut seen = with_stack(head, &all.stack, &all.application_frame);
        if let average @ 1.5.. = work.average {
            seen.push(format!(
                "on average, {average:.0} × {} were there",
                all.name
            ));
        }
        let remedy = format!(
            "find out whether that is one wait that lacks a timeout, or many short ones. {} shows \
             more",
            self.inspect(&work.processes.example, "")
        );
        Some(("Always waiting", seen, live(remedy)))
    }

    pub(super) fn throttled(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Throttled { share, .. } = problem else {
            return None;
        };
        let share = percent(*share);
        let seen = format!("the container has used up its CPU quota in {share} of periods");
        let remedy = "raise the quota, or run fewer schedulers with the flag +S";
        Some(("CPU throttling", vec![seen], restart(remedy)))
    }

    pub(super) fn mnesia_partition(&self, problem: &Problem) -> Option<Parts> {
        let Problem::MnesiaPartition { apart, .. } = problem else {
            return None;
        };
        let apart = apart.join(", ");
        let seen = format!("the node is connected to {apart}, but Mnesia runs apart there");
        let remedy = format!(
            "connect the nodes that are still apart, and {}. {} shows the sides",
            Code::MnesiaSplit.remedy(),
            self.command("doctor", "")
        );
        Some(("Mnesia is partitioned", vec![seen], live(remedy)))
    }

    pub(super) fn unreadable(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Unreadable { supervisor, .. } = problem else {
            return None;
        };
        let seen = format!(
            "{} has a state with an unknown layout",
            self.shown(supervisor)
        );
        let tree = self.inspect(supervisor, " --tree");
        let remedy = format!("check for restarts yourself: {tree}");
        Some(("Supervisor not examined", vec![seen], live(remedy)))
    }

    pub(super) fn not_examined(&self, problem: &Problem) -> Option<Parts> {
        let Problem::NotExamined { gap, .. } = problem else {
            return None;
        };
        let seen = format!("{}: {}", gap.part, gap.reason);
        let remedy = format!("try again: {}", self.command("inspect", ""));
        Some(("Not examined", vec![seen], live(remedy)))
    }

    pub(super) fn schedulers(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Schedulers {
            pool,
            queued,
            is_stuck,
            processes,
            work,
            ..
        } = problem
        else {
            return None;
        };
        let (title, kind, advice) = match pool.as_str() {
            "dirty_cpu" => (
                "Dirty CPU schedulers are full",
                "dirty CPU scheduler",
                live(
                    "limit how many processes call this function at once, or shorten its work. The \
                 garbage collection of large processes waits for these schedulers, too",
                ),
            ),
            "dirty_io" => (
                "Dirty I/O schedulers are full",
                "dirty I/O scheduler",
                restart(
                    "check the disk, or whatever this function waits for. The flag +SDio adds \
                 schedulers",
                ),
            ),
            _ if *is_stuck => (
                "Stuck scheduler",
                "scheduler",
                restart(
                    "move the long call to a dirty scheduler. If it never returns, only a restart of \
                 the node helps",
                ),
            ),
            _ => (
                "Overloaded schedulers",
                "scheduler",
                live("limit how much of this work runs at once, or give the node more cores"),
            ),
        };
        let time = if *is_stuck {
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
                _ => group(one),
            };
            // For overloaded normal schedulers, leave out the example's stack. The kind was chosen
            // for its reductions, and its example may just have been waiting when its stack was
            // read.
            match pool == "normal" && !is_stuck {
                true => seen.push(head),
                false => seen.extend(with_example(head, one)),
            }
        }
        seen.extend(hot_functions(work));
        Some((title, seen, advice))
    }
}
