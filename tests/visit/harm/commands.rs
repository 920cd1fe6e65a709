//! The commands of the harm run, and what the manual says that each may cost.

use std::ops::Add;

/// What commands may add to the use of a node.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Budget {
    pub(super) cpu_millis: i64,
    /// The CPU time for each log event.
    pub(super) event_micros: i64,
    pub(super) peak_bytes: i64,
    pub(super) hold_millis: i64,
}

/// Adds the budgets of commands that run at once. Each holds a scheduler by itself.
impl Add for Budget {
    type Output = Budget;

    fn add(self, other: Budget) -> Budget {
        Budget {
            cpu_millis: self.cpu_millis + other.cpu_millis,
            event_micros: self.event_micros + other.event_micros,
            peak_bytes: self.peak_bytes + other.peak_bytes,
            hold_millis: self.hold_millis.max(other.hold_millis),
        }
    }
}

/// A row of the manual's table. Each pair is a fixed part, and one for each process and table.
#[derive(Debug, Clone, Copy)]
struct Cost {
    name: &'static str,
    /// In milliseconds and microseconds.
    cpu: (i64, i64),
    /// The CPU time for each log event.
    event_micros: i64,
    /// In megabytes and bytes.
    peak: (i64, i64),
    hold_millis: i64,
}

const INSPECT: Cost = Cost {
    name: "`inspect`, and each inspection of `--watch`",
    cpu: (1500, 40),
    event_micros: 50,
    peak: (60, 300),
    hold_millis: 300,
};
const TOP: Cost = Cost {
    name: "`top`, for two samples",
    cpu: (600, 30),
    event_micros: 50,
    peak: (60, 300),
    hold_millis: 300,
};
const TRACE: Cost = Cost {
    name: "`trace`, of a rare call",
    cpu: (300, 10),
    event_micros: 0,
    peak: (20, 200),
    hold_millis: 100,
};
const LOGS: Cost = Cost {
    name: "`logs`",
    cpu: (300, 0),
    event_micros: 300,
    peak: (20, 0),
    hold_millis: 100,
};
const RPC: Cost = Cost {
    name: "`rpc` that prints, besides your code",
    cpu: (600, 10),
    event_micros: 50,
    peak: (20, 200),
    hold_millis: 100,
};
const DOCTOR: Cost = Cost {
    name: "`doctor`",
    cpu: (300, 0),
    event_micros: 0,
    peak: (20, 0),
    hold_millis: 100,
};

/// A command that ends by itself after a few seconds, unless it has `--watch`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Command {
    pub(super) words: &'static str,
    /// A part of its output that shows that it has done its work.
    pub(super) proof: &'static str,
    cost: Cost,
    /// How often it has that cost.
    times: i64,
}

const fn command(words: &'static str, proof: &'static str, cost: Cost, times: i64) -> Command {
    Command {
        words,
        proof,
        cost,
        times,
    }
}

/// The cheap ones come first, because the node may still clean up when the next one begins.
pub(super) const COMMANDS: [Command; 6] = [
    command("logs NODE --level info --count 10", "] ", LOGS, 1),
    command("doctor NODE --only nodes", "app@localhost", DOCTOR, 1),
    command("top NODE --delay 1s", "Schedulers", TOP, 1),
    command("trace NODE Fixture.Extreme.work", "work/1", TRACE, 1),
    command("inspect NODE --interval 1s", "Account of", INSPECT, 1),
    command("inspect NODE --watch --interval 1s", "watching", INSPECT, 2),
];

/// The commands that have a logger filter, for long enough to meet many processes that log.
pub(super) const FOLLOWERS: [Command; 5] = [
    command("logs NODE --count 3000", "upstream", LOGS, 1),
    command(PRINTS, "30", RPC, 1),
    COMMANDS[2],
    COMMANDS[4],
    COMMANDS[5],
];

/// The commands that look at terms of the application. Most of these terms take some time to count.
pub(super) const READERS: [Command; 5] = [
    command("logs NODE --level error --count 2", "sessions", LOGS, 2),
    command(
        "pubsub NODE MyApp.PubSub shared --count 10",
        "small",
        LOGS,
        4,
    ),
    command(ARGUMENTS, "TooLarge", TRACE, 4),
    STATE,
    COMMANDS[4],
];
/// It lasts until each request of the extreme `many_maps` has run, even if all events are shown.
pub(super) const REQUESTS: Command = command("logs NODE --level error --count 80", "over", LOGS, 1);
pub(super) const STATE: Command = command("inspect NODE extreme --state", "Memory", INSPECT, 1);
const ARGUMENTS: &str = "trace NODE Fixture.Extreme.share --args --count 2";
const PRINTS: &str = "rpc NODE Enum.each(1..30,&{IO.puts(&1),Process.sleep(100)})";

impl Command {
    /// Beside other tests, the same work takes a node up to twice the CPU time.
    pub(super) fn beside_other_tests(self) -> Command {
        let times = 2 * self.times;
        Command { times, ..self }
    }

    /// Returns its budget on a node with this many processes and tables, of whose dictionaries the
    /// probe copies this much.
    pub(super) fn budget(&self, size: i64, copied_bytes: i64) -> Budget {
        let Cost { cpu, peak, .. } = self.cost;
        let is_probe = self.words.starts_with("inspect") || self.words.starts_with("top");
        Budget {
            cpu_millis: self.times * (cpu.0 + cpu.1 * size / 1000),
            event_micros: self.cost.event_micros,
            peak_bytes: peak.0 * 1_000_000 + peak.1 * size + i64::from(is_probe) * copied_bytes,
            hold_millis: self.cost.hold_millis,
        }
    }
}

#[test]
fn the_manual_states_these_costs() {
    let manual = include_str!("../../../docs/PROBING.md");
    let cell = |(fixed, each), (large, small)| match each {
        0 => format!("{fixed} {large}"),
        _ => format!("{fixed} {large} + {each} {small} × N"),
    };
    for cost in [INSPECT, TOP, TRACE, LOGS, RPC, DOCTOR] {
        let (cpu, peak) = (
            cell(cost.cpu, ("ms", "µs")),
            cell(cost.peak, ("MB", "bytes")),
        );
        let row = format!(
            "| {} | {cpu} | {} µs | {peak} | {} ms |",
            cost.name, cost.event_micros, cost.hold_millis
        );
        assert!(manual.contains(&row), "docs/PROBING.md lacks {row}");
    }
}
