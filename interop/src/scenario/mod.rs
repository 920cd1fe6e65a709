//! Scenarios: a cluster and what happens to it, as values. So the same steps can run with a guest and without one.
//!
//! A *stranger* is a node that does not belong to the cluster, such as one with another cookie. The
//! *probe* here is `Fixture.Probe`, which times calls from a node to its cluster. Each kind of call
//! is a *question*.

mod cause;
mod compare;
mod ground;
mod outcome;
mod peer;
mod rule;
mod settled;
mod start;
mod strangers;

use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use crate::impairment::Impairment;

pub use cause::Incident;
pub use outcome::{Figure, Harm, Kind, Outcome};
pub use peer::{Change, Peer};
pub use rule::Comparison;
pub use strangers::Names;

/// The cookie and the secret of the cluster.
const COOKIE: &str = "reg_greenhouse_clique";
const SECRET: &str = "dev_cluster_secret_2025";
const EPMD_PORT: u16 = 4369;
/// The time limit for waits. A cluster recovers sooner, although a guest waits 10 s between a loss and its next dial.
const HEALED: Duration = Duration::from_secs(120);
/// The most pairs of runs. One run of each pair has a guest.
const PAIRS: usize = 5;
/// The names and hosts of the guests. Most scenarios use only the first.
const GUESTS: [(&str, &str); 4] = [
    ("zz_maint_beamlink", "rust0"),
    ("zz_maint_second", "rust1"),
    ("zz_maint_third", "rust2"),
    ("zz_maint_fourth", "rust3"),
];

/// The node to which something happens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Who {
    /// The real node with this number, on a host of its own.
    Node(usize),
    /// The guest. In a run without a guest, its steps are skipped.
    Guest,
    /// Another guest: number 1, 2 or 3.
    Another(usize),
}

impl Who {
    /// The number of a guest, the first being 0.
    fn guest(self) -> Option<usize> {
        match self {
            Who::Node(_) => None,
            Who::Guest => Some(0),
            Who::Another(number) => Some(number),
        }
    }

    /// All guests that there may be.
    fn guests() -> impl Iterator<Item = Who> {
        let others = (1..GUESTS.len()).map(Who::Another);
        std::iter::once(Who::Guest).chain(others)
    }
}

/// The guest of a run.
#[derive(Debug, Clone, Copy)]
pub enum Guest<'a> {
    /// The built `beamlink`.
    Beamlink(&'a Path),
    /// A real node in place of beamlink, which evaluates this Elixir expression at its start. It harms the cluster on purpose, to
    /// test the scenarios themselves.
    Beam(&'a str),
}

/// One step of a scenario.
#[derive(Debug, Clone)]
pub enum Step {
    /// Starts these nodes at the same time.
    Starts(Vec<Who>),
    /// Stops the node normally.
    Stops(Who),
    /// Kills the node (SIGKILL).
    Killed(Who),
    /// Suspends the node (SIGSTOP).
    Freezes(Who),
    /// Resumes the node (SIGCONT).
    Thaws(Who),
    /// Gives the node only a tenth of a processor.
    Starves(Who),
    /// Ends [`Step::Starves`].
    Feeds(Who),
    /// Keeps the guest from opening more files and sockets.
    FilesRunOut,
    /// Ends [`Step::FilesRunOut`].
    FilesReturn,
    /// Changes a setting with which the node is started next.
    Changes(Who, Change),
    /// Takes the network interfaces of these nodes down.
    Unplugged(Vec<Who>),
    /// Takes them up again.
    Plugged(Vec<Who>),
    /// Gives the host of the node another address, and tells it to all hosts.
    Readdressed(Who),
    /// Drops all packets between these two groups of nodes.
    Parted(Vec<Who>, Vec<Who>),
    /// Drops the packets from the first node to the second, but not the other way.
    Deafened(Who, Who),
    /// Ends [`Step::Parted`] and [`Step::Deafened`].
    Healed,
    /// Delays, drops and reorders the packets to and from this node.
    Impaired(Who, Impairment),
    /// Keeps the host of the first node from resolving that of the second.
    Forgets(Who, Who),
    /// Ends [`Step::Forgets`].
    Remembered,
    /// Kills the EPMD on the host of this node.
    EpmdKilled(Who),
    /// Starts an EPMD on the host of this node.
    EpmdStarts(Who),
    /// Registers 500 names with the EPMD on the host of this node. No node listens at their port.
    StaleNames(Who),
    /// Sends the guest 10,000 forged heartbeats a second for this time.
    Flooded(Names, Duration),
    /// Starts a second beamlink with the name of the guest on its host. It must end with an error.
    NameTaken,
    /// Evaluates this Elixir expression on a real node, and ignores the result.
    Does(Who, &'static str),
    /// In the run with a guest, waits until this Elixir expression has this value on a real node.
    Sees(Who, &'static str, &'static str),
    /// Waits for this time.
    Passes(Duration),
    /// Measures on one node how long calls to its cluster take now (`Fixture.Probe`), and records the longest under this name.
    Asked(&'static str),
    /// Checks that no real node has lost the guest.
    Kept,
    /// Waits until all running nodes list each other, and records the time under this name.
    Whole(&'static str),
}

/// A cluster, and what happens to it.
#[derive(Debug, Clone)]
pub struct Scenario {
    /// Its name: a sentence that begins in lower case and has no full stop.
    pub name: &'static str,
    /// Real nodes.
    pub peers: Vec<Peer>,
    /// `net_ticktime` of the guests, in seconds.
    pub ticktime: u32,
    /// The seed of random choices.
    pub seed: u64,
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// Whether the nodes connect over IPv6.
    pub ipv6: bool,
    /// Whether the nodes connect over TLS. Each checks certificate and host of the other.
    pub tls: bool,
    /// Whether the guest is the program `interop/examples/member.rs`, which has processes in groups of `pg`.
    pub members: bool,
    /// The domain in the names of the hosts; `None` for short names.
    pub domain: Option<&'static str>,
    /// The secret of the heartbeats; `None` for plain ones.
    pub secret: Option<&'static str>,
    /// Whether the guest has a state folder, which remembers when it left.
    pub remembers: bool,
    /// Whether it also runs in a cluster with nodes of several OTP releases.
    pub mixed: bool,
    /// Whether its nodes can start RabbitMQ (`Fixture.Rabbit`). It then runs on this host's own OTP only.
    pub rabbitmq: bool,
    /// Whether real nodes may log that they cannot reach each other, because it separates them.
    pub losses_are_random: bool,
    /// The least and the most pairs of runs.
    pub pairs: RangeInclusive<usize>,
    /// Slower answers are not harm if they take less than this. It is for builds that are not
    /// optimized.
    pub tolerated_delay: Duration,
    /// Questions of the final probe that are left out, because they hang even without a guest.
    pub spared: Option<&'static str>,
    /// What may be worse with a guest, with the reason why no guest can prevent it.
    pub excuses: Vec<(Kind, &'static str)>,
}

impl Scenario {
    /// Makes a scenario with this number of real nodes, which have `net_ticktime` 4.
    pub fn new(name: &'static str, nodes: usize, steps: Vec<Step>) -> Scenario {
        Scenario {
            name,
            peers: (0..nodes).map(Peer::numbered).collect(),
            ticktime: 4,
            seed: std::env::var("SEED").map_or(1, |seed| seed.parse().unwrap_or(1)),
            steps,
            ipv6: false,
            tls: false,
            members: false,
            domain: None,
            secret: Some(SECRET),
            remembers: false,
            mixed: false,
            rabbitmq: false,
            losses_are_random: false,
            pairs: 1..=PAIRS,
            tolerated_delay: Duration::ZERO,
            spared: None,
            excuses: Vec::new(),
        }
    }

    /// Changes all real nodes.
    #[must_use]
    pub fn each(mut self, change: impl Fn(Peer) -> Peer) -> Scenario {
        self.peers = self.peers.into_iter().map(change).collect();
        self
    }

    /// Adds a node. It does not belong to the cluster if it is a [`Peer::stranger`].
    #[must_use]
    pub fn peer(mut self, peer: Peer) -> Scenario {
        self.peers.push(peer);
        self
    }

    /// Sets `net_ticktime` of all nodes.
    #[must_use]
    pub fn ticktime(mut self, seconds: u32) -> Scenario {
        self.ticktime = seconds;
        self.each(|peer| peer.ticktime(seconds))
    }

    /// Also runs it in a cluster with nodes of several OTP releases.
    #[must_use]
    pub fn mixed(mut self) -> Scenario {
        self.mixed = true;
        self
    }

    /// Lets its nodes start RabbitMQ, with the flag for `erl` that `rabbitmq-server` sets.
    #[must_use]
    pub fn rabbitmq(mut self) -> Scenario {
        self.rabbitmq = true;
        self.each(|peer| peer.erl("-kernel prevent_overlapping_partitions false"))
    }

    /// Says that it is chance how often real nodes lose each other: `global` of each node disconnects others in the order in which
    /// it hears of losses (`prevent_overlapping_partitions`).
    #[must_use]
    pub fn losses_are_random(mut self) -> Scenario {
        self.losses_are_random = true;
        self
    }

    /// Allows that something is worse with a guest, for this reason. Lost connections and resets
    /// cannot be excused.
    #[must_use]
    pub fn excused(mut self, kind: Kind, reason: &'static str) -> Scenario {
        self.excuses.push((kind, reason));
        self
    }

    /// Returns the shortest time that it takes.
    pub fn length(&self) -> Duration {
        let waits = self.steps.iter().map(|step| match step {
            Step::Passes(time) | Step::Flooded(_, time) => *time,
            // Allow 10 s for the start of a guest with a state directory, because it remembers when
            // it left and waits before it joins again.
            Step::Starts(who) if self.remembers && *who == [Who::Guest] => Duration::from_secs(10),
            Step::Starts(_) => Duration::from_secs(2),
            // After a fault ends, allow 5 s for a node to receive a gossip heartbeat and reconnect.
            Step::Healed | Step::Thaws(_) | Step::Plugged(_) => Duration::from_secs(5),
            _ => Duration::ZERO,
        });
        waits.sum()
    }

    /// Returns the name of a host, with the domain of the scenario.
    fn host(&self, name: &str) -> String {
        match self.domain {
            Some(domain) => format!("{name}.{domain}"),
            None => name.to_owned(),
        }
    }

    /// Returns the full name of a guest.
    fn guest(&self, number: usize) -> String {
        let (name, host) = GUESTS[number];
        format!("{name}@{}", self.host(host))
    }

    /// Returns the full name of a real node or a guest.
    fn name(&self, who: Who) -> String {
        match who {
            Who::Node(at) => self.name_of(&self.peers[at]),
            Who::Guest => self.guest(0),
            Who::Another(number) => self.guest(number),
        }
    }

    fn name_of(&self, peer: &Peer) -> String {
        format!("{}@{}", peer.name, self.host(&peer.host))
    }
}
