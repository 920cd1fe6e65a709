//! Libraries of Elixir applications that spread work over all nodes they see, and so also give some to a guest.
//!
//! The [signs] decide whether a guest hides, stays away or warns. Besides, each peer gets a
//! [survey](ask) for Swarm and ExESDB, which have no sign: when it connects, and [again](AGAIN)
//! when its applications have started.

mod signs;

use std::collections::HashSet;
use std::fmt;
use std::time::Duration;

use serde::de::{DeserializeOwned, IgnoredAny};

use self::signs::WITH_SIGN;
pub(super) use self::signs::is_ring_safe_name;
pub(crate) use self::signs::ring_safe_name;
pub use self::signs::{LoadedLibraries, Ring, Signs};
use super::multicall::LIMIT;
use crate::NodeName;
use crate::dist::Flags;
use crate::log;
use crate::otp::erpc::{Request, Rpc};
use crate::runtime::{PeerInfo, Runtime};
use crate::term::Atom;

/// How long after its nodeup a peer is asked again. libcluster may connect a node before its applications have started.
pub(super) const AGAIN: Duration = Duration::from_secs(5);
/// How many more times a peer with ecron is asked for its signs.
const ECRON_RETRIES: usize = 5;
/// The pause before each of these retries.
const ECRON_PAUSE: Duration = Duration::from_millis(200);
/// How many peers are asked at the same time. A question takes some KiB until it is answered.
pub(super) const AT_ONCE: usize = 32;
/// How many surveys are kept. When there are more, all are forgotten, and nothing is known of these peers.
const KEPT: usize = 4096;

/// An Elixir library that treats a beamlink node as if it ran the application too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Library {
    /// Horde with `UniformQuorumDistribution`, whose quorum counts every visible node.
    Horde,
    /// Quantum: the strategies `Random` and `All` with `:cluster` choose among all visible nodes.
    Quantum,
    /// A managed ring of libring with `monitor_nodes: true`, which assigns keys to every connected
    /// node.
    Libring,
    /// Cachex with `Cachex.Router.Ring` and `monitor: true`, which assigns keys to every connected
    /// node.
    Cachex,
    /// Swarm: it asks every connected node whether Swarm runs there, and logs a warning if not.
    Swarm,
    /// ecron with global jobs, which crashes when a visible node does not run ecron.
    Ecron,
    /// Citrine, which spreads its jobs over all visible nodes.
    Citrine,
    /// Mnesiac, which copies its tables from a visible node when it starts.
    Mnesiac,
    /// Pow with `MnesiaCache.Unsplit`, which compares its tables with each node that connects.
    Pow,
}

impl Library {
    /// The name of its OTP application.
    fn application(self) -> &'static str {
        match self {
            Library::Horde => "horde",
            Library::Quantum => "quantum",
            Library::Libring => "libring",
            Library::Cachex => "cachex",
            Library::Swarm => "swarm",
            Library::Ecron => "ecron",
            Library::Citrine => "citrine",
            Library::Mnesiac => "mnesiac",
            Library::Pow => "pow",
        }
    }

    /// Returns whether the library has hash rings, which take hidden nodes, too.
    fn has_rings(self) -> bool {
        matches!(self, Library::Libring | Library::Cachex)
    }

    /// Returns whether the library, with its default settings, ignores a node with the name `own`
    /// and the given visibility.
    pub fn ignores(self, own: &NodeName, hidden: bool) -> bool {
        let name = own.as_str();
        match self {
            Library::Libring | Library::Cachex => {
                name.starts_with("remsh") || name.starts_with("rem-")
            }
            Library::Swarm => {
                name.starts_with("remsh")
                    || ["_maint_", "_upgrader_"].iter().any(|part| {
                        // Swarm's pattern is `^.+_maint_.+$`, so require a character on both sides.
                        let at = name.find(part);
                        at.is_some_and(|at| at > 0 && at + part.len() < name.len())
                    })
            }
            _ => hidden,
        }
    }

    /// Returns a human-readable description of how the library treats a beamlink node.
    pub fn effect(self) -> &'static str {
        match self {
            Library::Horde => {
                "counts this node in its quorum, so that processes may not run after another node \
                 is lost"
            }
            Library::Quantum => {
                "may choose this node for a job that runs anywhere in the :cluster, and the job is lost"
            }
            Library::Libring | Library::Cachex => {
                "gives keys to this node, hidden or not, if its ring monitors nodes"
            }
            Library::Swarm => "logs a warning about this node, hidden or not",
            Library::Ecron => {
                "has global jobs and crashes beside this node, which stops all its jobs and can \
                 stop its node"
            }
            Library::Citrine => "gives this node a share of its jobs, which are lost",
            Library::Mnesiac => "may delete its Mnesia tables to copy those of this node",
            Library::Pow => "may delete its Mnesia tables if this node connects and leaves",
        }
    }

    /// Returns human-readable advice on how to make the library ignore a beamlink node.
    pub fn remedy(self) -> &'static str {
        match self {
            Library::Libring | Library::Cachex => {
                "choose a name that begins with remsh (--name remsh_beamlink@host, BEAMLINK_NAME \
                 or Node::builder)"
            }
            Library::Swarm => {
                "choose a name that contains _maint_ or begins with remsh (--name, BEAMLINK_NAME \
                 or Node::builder)"
            }
            _ => "join as a hidden node (--hidden, BEAMLINK_HIDDEN or NodeBuilder::hidden)",
        }
    }
}

impl fmt::Display for Library {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Library::Horde => "Horde",
            Library::Quantum => "Quantum",
            Library::Libring => "libring",
            Library::Cachex => "Cachex",
            Library::Swarm => "Swarm",
            Library::Ecron => "ecron",
            Library::Citrine => "Citrine",
            Library::Mnesiac => "Mnesiac",
            Library::Pow => "Pow",
        })
    }
}

/// Writes the line that warns of `library`, which runs on `node`.
pub(super) fn warn(f: &mut fmt::Formatter<'_>, library: Library, node: &NodeName) -> fmt::Result {
    let (effect, remedy) = (library.effect(), library.remedy());
    write!(f, "{library} on {node} {effect}; {remedy}")
}

/// Writes the line which says that this node hides from `library`, which runs on `node`.
pub(super) fn explain_hiding(
    f: &mut fmt::Formatter<'_>,
    library: Library,
    node: &NodeName,
) -> fmt::Result {
    write!(
        f,
        "joining as a hidden node: beside a visible one, {library} on {node} {}; --visible, \
         BEAMLINK_VISIBLE or NodeBuilder::visible overrides this",
        library.effect()
    )
}

/// What a router of Cachex without `nodes` and without a monitor does to a guest.
pub const ROUTER_EFFECT: &str = "has a router that takes all connected nodes: a cache that starts \
    while the guest is connected keeps it, even after it has left, and fails for its share of the \
    keys";
/// The advice that goes with [`ROUTER_EFFECT`].
pub const ROUTER_REMEDY: &str = "list the application's nodes in the router's option `nodes`";

/// What users are told about a library, once for the whole cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Warning {
    CountsGuests(Library),
    CacheKeepsGuests,
}

/// What a peer runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct PeerLibraries {
    /// Whether it may be harmed by guests that come and go.
    pub(super) restricts_guests: bool,
    /// Whether Swarm's tracker runs.
    pub(super) has_swarm: bool,
    /// The loaded libraries that have a sign.
    pub(super) loaded: Vec<Library>,
}

/// The peers that have answered, and the warnings that users have got.
#[derive(Debug, Default)]
pub(super) struct LibrariesOfPeers {
    peers: HashSet<NodeName>,
    told: HashSet<Warning>,
}

impl LibrariesOfPeers {
    /// Notes that `peer` has answered.
    pub(super) fn note(&mut self, peer: &NodeName) {
        if self.peers.len() >= KEPT && !self.peers.contains(peer) {
            self.peers.clear();
        }
        self.peers.insert(peer.clone());
    }

    pub(super) fn has_answered(&self, peer: &NodeName) -> bool {
        self.peers.contains(peer)
    }

    /// Notes `warning`, and returns whether users have not got it before.
    pub(super) fn is_news(&mut self, warning: Warning) -> bool {
        self.told.insert(warning)
    }
}

/// When to ask `peer`, counted from its nodeup; never if it does not run functions for others, as C nodes do not.
pub(super) fn moments(peer: &PeerInfo) -> &'static [Duration] {
    if peer.flags.contains(Flags::SPAWN) {
        &[Duration::ZERO, AGAIN]
    } else {
        &[]
    }
}

/// Asks `peer` over the connection that exists; `None` if it does not answer, or is not a BEAM.
///
/// The two calls only read tables of the peer, which logs nothing if it lacks their functions.
pub(super) async fn ask(
    runtime: &Runtime,
    peer: &NodeName,
    restrict_guests: impl Fn(&[&str]) -> bool,
) -> Option<PeerLibraries> {
    let loaded = ("application", "loaded_applications");
    let (applications, registered) = tokio::join!(
        list::<(Atom, IgnoredAny, IgnoredAny)>(runtime, peer, loaded),
        list::<Atom>(runtime, peer, ("erlang", "registered")),
    );
    let (applications, registered) = (applications?, registered?);
    let has_tracker = (registered.iter()).any(|name| name.as_str() == "Elixir.Swarm.Tracker");
    let applications = Vec::from_iter(applications.iter().map(|(name, ..)| name.as_str()));
    let is_loaded = |library: &Library| applications.contains(&library.application());
    Some(PeerLibraries {
        restricts_guests: restrict_guests(&applications),
        has_swarm: is_loaded(&Library::Swarm) && has_tracker,
        loaded: WITH_SIGN.into_iter().filter(is_loaded).collect(),
    })
}

/// Reads the signs of `peer`, which has `loaded` these libraries, and returns the warnings for a
/// guest that avoids none of them.
pub(super) async fn warnings(
    runtime: &Runtime,
    peer: &PeerInfo,
    loaded: &[Library],
) -> Vec<Warning> {
    let (own, mut warnings) = (runtime.name(), Vec::new());
    for _ in 0..=ECRON_RETRIES {
        let Ok(signs) = Signs::of(runtime, &peer.name, None, own, LIMIT).await else {
            break;
        };
        warnings = signs.warnings(own, peer.hidden);
        // Ask again if ecron shows no sign. Our own `nodeup` crashes its monitor, so that may be
        // restarting.
        let may_have_crashed = loaded.contains(&Library::Ecron) && !peer.hidden;
        if !may_have_crashed || signs.hides.contains(&Library::Ecron) {
            break;
        }
        tokio::time::sleep(ECRON_PAUSE).await;
    }
    warnings
}

async fn list<T: DeserializeOwned>(
    runtime: &Runtime,
    peer: &NodeName,
    function: (&'static str, &'static str),
) -> Option<Vec<T>> {
    let list = Rpc::new(runtime, Ok(Request::of(peer, function, Vec::new())))
        .value()
        .await;
    list.inspect_err(|error| log!(debug, %peer, %error, "the peer did not report what it runs"))
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn surveys_are_bounded() {
        let mut surveys = LibrariesOfPeers::default();
        for at in 0..=KEPT {
            surveys.note(&format!("n{at}@h").parse().unwrap());
        }
        assert_eq!(surveys.peers.len(), 1);
    }

    #[test]
    fn exclude_lists_cover_these_names() {
        use Library::{Cachex, Ecron, Horde, Libring, Quantum, Swarm};
        let all = [Horde, Quantum, Libring, Cachex, Swarm, Ecron];
        let ignored_by = |name: &str, hidden| {
            let name: NodeName = name.parse().unwrap();
            Vec::from_iter(
                all.into_iter()
                    .filter(|library| library.ignores(&name, hidden)),
            )
        };
        assert_eq!(ignored_by("zz_beamlink@h", false), []);
        assert_eq!(ignored_by("zz_maint_beamlink@h", false), [Swarm]);
        assert_eq!(
            ignored_by("remsh_beamlink@h", false),
            [Libring, Cachex, Swarm]
        );
        assert_eq!(ignored_by("zz_beamlink@h", true), [Horde, Quantum, Ecron]);
        assert_eq!(ignored_by("remsh_beamlink@h", true), all);
    }
}
