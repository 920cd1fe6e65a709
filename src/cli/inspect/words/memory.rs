//! The words for what holds much memory.

use beamlink::probe::{Problem, SpikeKind};

use super::{Here, Parts, live, restart, with_example};
use crate::cli::inspect::account::{bytes, group, one, percent};
use crate::cli::units::{amount, time};

const COMPARE: &str = "save the output of --json, and compare later with --baseline";

fn growing(bytes_per_second: f64) -> String {
    match bytes_per_second {
        ..1000.0 => String::new(),
        rate => format!(", growing by {} per second", amount(rate)),
    }
}

impl Here<'_> {
    pub(super) fn binaries(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Binaries {
            process,
            bytes: held,
            bytes_per_second,
            ..
        } = problem
        else {
            return None;
        };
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
        Some(("Many binaries", vec![seen], live(remedy)))
    }

    pub(super) fn table(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Table {
            table,
            is_growing,
            bytes_per_second,
            binary_bytes_per_second,
            ..
        } = problem
        else {
            return None;
        };
        let (name, owner, objects) = (&table.name, self.shown(&table.owner), table.objects);
        let size = bytes(table.memory) + &growing(*bytes_per_second);
        let mut seen = vec![format!(
            "the table {name} of {owner} has {objects} objects and {size}"
        )];
        let pinned = table.binaries.filter(|it| *it > table.memory);
        let alive = |it| format!("it keeps about {} of binaries alive", bytes(it));
        seen.extend(pinned.map(alive));
        let binaries = |it| format!("the node's binaries grow by {} per second", amount(it));
        seen.extend(binary_bytes_per_second.map(binaries));
        if binary_bytes_per_second.is_some() && table.binaries.is_none() {
            seen.push("its share of them is unknown, because it cannot be read".to_owned());
        }
        let remedy = match pinned {
            Some(_) => {
                "delete old objects. If they hold parts of larger binaries, insert \
                         :binary.copy/1 of those parts"
            }
            None => "delete old objects",
        };
        let title = if *is_growing {
            "Growing ETS table"
        } else {
            "Large ETS table"
        };
        Some((title, seen, live(remedy)))
    }

    pub(super) fn memory(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Memory {
            processes, share, ..
        } = problem
        else {
            return None;
        };
        let (name, size) = (group(&processes.group), bytes(processes.bytes()));
        let head = format!("{size} ({}) belong to {name}", percent(*share));
        let look = self.inspect(&processes.group.example, "");
        let remedy = format!("look at {look}. To tell a leak from a steady size, {COMPARE}");
        Some((
            "Much memory",
            with_example(head, &processes.group),
            live(remedy),
        ))
    }

    pub(super) fn other_memory(&self, problem: &Problem) -> Option<Parts> {
        let Problem::OtherMemory {
            bytes: all,
            binaries,
            processes,
            port_owner,
            persistent_terms,
            port_limit,
            origin,
            origin_bytes,
            ..
        } = problem
        else {
            return None;
        };
        let other = all.saturating_sub(*binaries).saturating_sub(*processes);
        let (cause, remedy) = if *binaries > other.max(*processes) {
            let cause = format!(
                "{} are binaries, which the buffers of sockets, unread messages, persistent terms \
                 or tables that were not read may hold",
                bytes(*binaries)
            );
            let remedy = live(
                "look for sockets with a large option `buffer`, large persistent terms, \
                          long mailboxes and private tables",
            );
            (cause, remedy)
        } else if *processes > other {
            let cause = format!(
                "{} count as memory of processes, as timers, monitors and the process table do",
                bytes(*processes)
            );
            (
                cause,
                restart("look for needless timers and monitors, and for a very high +P"),
            )
        } else if *persistent_terms > other / 2 {
            let cause = format!("{} are persistent terms", bytes(*persistent_terms));
            (cause, live("erase those that are no longer needed"))
        } else if let Some(origin) = origin {
            let least = bytes(*origin_bytes);
            let cause = format!("the NIF or driver {origin} has allocated at least {least}");
            (
                cause,
                live("find the code that uses it, and keep fewer of its objects open"),
            )
        } else if *port_limit > other / 32 {
            let cause = format!("most is the table for up to {port_limit} ports");
            (
                cause,
                restart("restart with a lower limit, such as +Q 65536"),
            )
        } else {
            let cause = "NIFs, drivers, the buffers of ports or monitors may hold it".to_owned();
            (cause, live(COMPARE))
        };
        let head = format!("{} belong to no process or table: {cause}", bytes(*all));
        let owner = port_owner.as_ref().filter(|_| *binaries > all / 3);
        let owner = owner
            .map(|owner| format!("if it is sockets: {} has {} ports", owner.name, owner.count));
        let seen = [head].into_iter().chain(owner).collect();
        Some(("Much memory", seen, remedy))
    }

    pub(super) fn unused_memory(&self, problem: &Problem) -> Option<Parts> {
        let Problem::UnusedMemory { resident, used, .. } = problem else {
            return None;
        };
        let (resident, used) = (bytes(*resident), bytes(*used));
        let seen = format!("the node is {resident} resident, but uses only {used}");
        let remedy = "look again in a minute. If it stays, a past peak has fragmented the \
                              allocators, or native code has allocated the rest";
        Some(("Unexplained resident memory", vec![seen], live(remedy)))
    }

    pub(super) fn spike(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Spike {
            event,
            amount: figure,
            process,
            ..
        } = problem
        else {
            return None;
        };
        let (name, size, seconds) = (one(process), bytes(*figure), *figure as f64 / 1000.0);
        let (head, remedy) = match event {
            SpikeKind::LargeHeap => (
                format!("{name} reached a heap of {size}"),
                "let it work on less data at once, or give it a max_heap_size",
            ),
            SpikeKind::LongMessageQueue => (
                format!("{name} reached {figure} unread messages"),
                "make it faster, or slow its senders down",
            ),
            SpikeKind::Binaries => (
                match process.count {
                    0 => format!("the binaries of the node rose by {size}"),
                    _ => format!("the binaries rose by {size}, and {name} held most of that"),
                },
                "read large files, uploads and responses in parts",
            ),
            _ => {
                let mut seen = format!("{name} held its scheduler for {}", time(seconds));
                if let [end, begin] = &process.stack[..] {
                    seen += &format!(", somewhere between {begin} and {end}");
                }
                let remedy = "shorten its native calls, or check whether the host paused the node";
                return Some(("Spike", vec![seen], live(remedy)));
            }
        };
        Some(("Spike", with_example(head, process), live(remedy)))
    }
}
