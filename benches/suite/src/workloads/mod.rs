//! The workloads, each a group of rows.

mod backup;
mod bulk;
mod calls;
mod commands;
mod crowd;
mod distance;
mod eventstore;
mod gossip;
mod growth;
mod large;
mod memory;
mod messages;
mod probing;
mod pubsub;
mod restore;
mod served;
mod shell;
mod start;
mod supervised;
mod terms;
mod tls;
mod watch;

use crate::failure::Failure;
use crate::lab::Lab;
use crate::plot::Plot;
use crate::row::Row;

/// How much is measured.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Plan {
    pub(crate) rounds: usize,
    /// Of the full numbers of messages and calls.
    pub(crate) share: f64,
}

impl Plan {
    pub(crate) const FULL: Plan = Plan {
        rounds: 3,
        share: 1.0,
    };
    /// To see that all works, while others use the machine.
    pub(crate) const QUICK: Plan = Plan {
        rounds: 1,
        share: 0.02,
    };

    /// Returns `full`, reduced to the share that a quick run measures.
    pub(crate) fn of(self, full: usize) -> usize {
        ((full as f64 * self.share) as usize).max(64)
    }

    /// A length of time, in milliseconds.
    pub(crate) fn millis(self, full: u64) -> u64 {
        ((full as f64 * self.share) as u64).max(300)
    }
}

/// What a group comes to.
#[derive(Debug, Default)]
pub(crate) struct Measured {
    pub(crate) rows: Vec<Row>,
    pub(crate) plots: Vec<Plot>,
}

impl From<Vec<Row>> for Measured {
    fn from(rows: Vec<Row>) -> Measured {
        Measured {
            rows,
            plots: Vec::new(),
        }
    }
}

/// A group of rows, by the name that `--only` takes.
pub(crate) struct Group {
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    pub(crate) measure: fn(&mut Lab, Plan) -> Result<Measured, Failure>,
}

/// All, in the order of the table.
pub(crate) const GROUPS: &[Group] = &[
    Group {
        name: "terms",
        title: "Terms",
        measure: terms::measure,
    },
    Group {
        name: "messages",
        title: "One-way messages",
        measure: messages::measure,
    },
    Group {
        name: "bulk",
        title: "Binaries of 1 MiB",
        measure: bulk::measure,
    },
    Group {
        name: "calls",
        title: "Calls to a BEAM",
        measure: calls::measure,
    },
    Group {
        name: "large",
        title: "Small calls beside a large transfer",
        measure: large::measure,
    },
    Group {
        name: "served",
        title: "Calls from a BEAM",
        measure: served::measure,
    },
    Group {
        name: "supervised",
        title: "Rust beside an Elixir application",
        measure: supervised::measure,
    },
    Group {
        name: "pubsub",
        title: "Phoenix.PubSub",
        measure: pubsub::measure,
    },
    Group {
        name: "eventstore",
        title: "ExESDB",
        measure: eventstore::measure,
    },
    Group {
        name: "backup",
        title: "A continuous backup",
        measure: backup::measure,
    },
    Group {
        name: "restore",
        title: "A restore",
        measure: restore::measure,
    },
    Group {
        name: "tls",
        title: "Over TLS",
        measure: tls::measure,
    },
    Group {
        name: "commands",
        title: "Commands, as processes",
        measure: commands::measure,
    },
    Group {
        name: "distance",
        title: "A distant node",
        measure: distance::measure,
    },
    Group {
        name: "shell",
        title: "A remote shell",
        measure: shell::measure,
    },
    Group {
        name: "probing",
        title: "Probing a node",
        measure: probing::measure,
    },
    Group {
        name: "watch",
        title: "Watching a node",
        measure: watch::measure,
    },
    Group {
        name: "memory",
        title: "Memory",
        measure: memory::measure,
    },
    Group {
        name: "crowd",
        title: "A thousand peers",
        measure: crowd::measure,
    },
    Group {
        name: "gossip",
        title: "Gossip",
        measure: gossip::measure,
    },
    Group {
        name: "start",
        title: "Start",
        measure: start::measure,
    },
    Group {
        name: "growth",
        title: "How the cost grows",
        measure: growth::measure,
    },
];
