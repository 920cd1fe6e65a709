//! Libraries of Elixir applications that spread work over all nodes they see, and so also give some to a guest.
//!
//! Each peer is asked twice which applications it has loaded and which names are registered there: when it connects, and
//! [again](AGAIN) when its applications have started. [`LibrariesInUse::of`] tells from the answers which libraries are in use.
//! That serves the warnings. The [signs] decide whether a guest hides.

mod signs;

use std::collections::HashSet;
use std::fmt;
use std::time::Duration;

use serde::de::{DeserializeOwned, IgnoredAny};

pub(crate) use self::signs::ring_safe_name;
pub(super) use self::signs::{Ring, Signs, is_ring_safe_name};
use crate::NodeName;
use crate::dist::Flags;
use crate::log;
use crate::otp::erpc::{Request, Rpc};
use crate::runtime::{PeerInfo, Runtime};
use crate::term::Atom;

/// How long after its nodeup a peer is asked again. libcluster may connect a node before its applications have started.
pub(super) const AGAIN: Duration = Duration::from_secs(5);
/// How many more times a peer with ecron is asked for its registered names.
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
    /// The libraries of which a guest that does not hide is warned.
    const ALL: [Library; 6] = [
        Library::Horde,
        Library::Quantum,
        Library::Libring,
        Library::Cachex,
        Library::Swarm,
        Library::Ecron,
    ];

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

    /// Whether the process `name` of those that are `registered` is a sign that the library watches nodes. An application may
    /// be loaded only because another one depends on it.
    fn is_used_by(self, name: &str, registered: &[&str]) -> bool {
        match self {
            Library::Horde => name.ends_with(".NodeListener"),
            Library::Quantum => name.ends_with(".NodeSelectorBroadcaster"),
            // Ignore the ring `HashRing.Worker`. The application always starts it, and it has no
            // nodes.
            Library::Libring => {
                name.starts_with("libring_") && name != "libring_Elixir.HashRing.Worker"
            }
            // Look for a cache with a ring. The ring of the cache `sessions` is registered as
            // `sessions_router`.
            Library::Cachex => name
                .strip_suffix("_router")
                .is_some_and(|cache| registered.contains(&cache)),
            Library::Swarm => name == "Elixir.Swarm.Tracker",
            // Look for the monitor, which ecron starts only if it has global jobs.
            Library::Ecron => name == "ecron_monitor",
            Library::Citrine | Library::Mnesiac | Library::Pow => false,
        }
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
                "choose a name that begins with remsh (--name remsh_beamlink@host)"
            }
            Library::Swarm => "choose a name that contains _maint_ or begins with remsh (--name)",
            _ => "join as a hidden node (--hidden)",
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
        "joining as a hidden node: beside a visible one, {library} on {node} {}; --visible \
         overrides this",
        library.effect()
    )
}

/// What a peer runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LibrariesInUse {
    /// Whether it may be harmed by guests that come and go.
    pub(super) restricts_guests: bool,
    /// The libraries in use, each once.
    pub libraries: Vec<Library>,
}

impl LibrariesInUse {
    /// Judges by the applications that a node has loaded and the names that are registered there.
    pub fn of(applications: &[&str], registered: &[&str]) -> LibrariesInUse {
        let is_used = |library: &Library| {
            applications.contains(&library.application())
                && registered
                    .iter()
                    .any(|name| library.is_used_by(name, registered))
        };
        LibrariesInUse {
            restricts_guests: false,
            libraries: Library::ALL.into_iter().filter(is_used).collect(),
        }
    }

    /// Removes Horde unless the connected `peer` confirms that it has a quorum. Names do not show
    /// that, and a guest does not harm Horde's default strategy.
    pub async fn confirmed(mut self, runtime: &Runtime, peer: &NodeName) -> LibrariesInUse {
        if self.libraries.contains(&Library::Horde) {
            let signs = Signs::of(runtime, peer, runtime.name(), super::multicall::LIMIT).await;
            if !signs.is_ok_and(|signs| signs.hides.contains(&Library::Horde)) {
                self.libraries.retain(|library| *library != Library::Horde);
            }
        }
        self
    }
}

/// The peers that have answered, and the libraries that users were warned of.
#[derive(Debug, Default)]
pub(super) struct LibrariesOfPeers {
    peers: HashSet<NodeName>,
    told: Vec<Library>,
}

impl LibrariesOfPeers {
    /// Notes what `peer` runs, and returns the libraries that no peer was known to run before.
    pub(super) fn note(&mut self, peer: &NodeName, survey: LibrariesInUse) -> Vec<Library> {
        let mut new = survey.libraries;
        new.retain(|library| !self.told.contains(library));
        self.told.extend(&new);
        if self.peers.len() >= KEPT && !self.peers.contains(peer) {
            self.peers.clear();
        }
        self.peers.insert(peer.clone());
        new
    }

    pub(super) fn has_answered(&self, peer: &NodeName) -> bool {
        self.peers.contains(peer)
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
/// Both functions read tables of the peer, and nothing is logged if a function is missing.
pub(super) async fn ask(
    runtime: &Runtime,
    peer: &NodeName,
    restrict_guests: impl Fn(&[&str]) -> bool,
) -> Option<LibrariesInUse> {
    let (applications, registered) = tokio::join!(
        list::<(Atom, IgnoredAny, IgnoredAny)>(
            runtime,
            peer,
            ("application", "loaded_applications")
        ),
        list::<Atom>(runtime, peer, ("erlang", "registered")),
    );
    let (applications, mut registered) = (applications?, registered?);
    let applications: Vec<&str> = applications.iter().map(|it| it.0.as_str()).collect();
    let restricts_guests = restrict_guests(&applications);
    // Ask again if ecron's monitor is missing. Our own nodeup crashes it, so it may be restarting.
    // Do not wait for that on a peer that restricts guests. The check for a second visible guest
    // beside ExESDB begins only when this function has returned.
    if applications.contains(&Library::Ecron.application()) && !restricts_guests {
        let is_monitor = |name: &Atom| Library::Ecron.is_used_by(name.as_str(), &[]);
        for _ in 0..ECRON_RETRIES {
            if registered.iter().any(is_monitor) {
                break;
            }
            tokio::time::sleep(ECRON_PAUSE).await;
            let again = list(runtime, peer, ("erlang", "registered")).await;
            registered = again.unwrap_or(registered);
        }
    }
    let registered: Vec<&str> = registered.iter().map(Atom::as_str).collect();
    let in_use = LibrariesInUse {
        restricts_guests,
        ..LibrariesInUse::of(&applications, &registered)
    };
    Some(in_use.confirmed(runtime, peer).await)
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
    fn a_library_is_in_use_if_it_watches_nodes() {
        let applications = [
            "kernel", "horde", "quantum", "libring", "cachex", "swarm", "ecron", "ex_esdb",
        ];
        let idle = [
            "libring_Elixir.HashRing.Worker",
            "Elixir.Cachex.Supervisor",
            "Elixir.App.Horde",
            "my_router",
            "ecron_local",
        ];
        let survey = LibrariesInUse::of(&applications, &idle);
        assert_eq!(survey.libraries, []);

        let busy = [
            "Elixir.App.Horde.NodeListener",
            "Elixir.App.Scheduler.NodeSelectorBroadcaster",
            "libring_jobs",
            "sessions",
            "sessions_router",
            "Elixir.Swarm.Tracker",
            "ecron_monitor",
        ];
        assert_eq!(
            LibrariesInUse::of(&applications, &busy).libraries,
            Library::ALL
        );
        // The names alone say little.
        assert_eq!(
            LibrariesInUse::of(&["kernel"], &busy),
            LibrariesInUse::default()
        );
    }

    #[test]
    fn each_library_is_told_once() {
        let (a, b) = ("a@h".parse().unwrap(), "b@h".parse().unwrap());
        let mut surveys = LibrariesOfPeers::default();
        let horde = LibrariesInUse {
            restricts_guests: true,
            libraries: vec![Library::Horde],
        };
        assert!(!surveys.has_answered(&a));
        assert_eq!(surveys.note(&a, horde.clone()), [Library::Horde]);
        assert_eq!(surveys.note(&b, horde), []);
        assert_eq!(surveys.note(&b, LibrariesInUse::default()), []);
        assert!(surveys.has_answered(&a));
        assert!(surveys.has_answered(&b));
    }

    #[test]
    fn surveys_are_bounded() {
        let mut surveys = LibrariesOfPeers::default();
        for at in 0..=KEPT {
            let node = format!("n{at}@h").parse().unwrap();
            surveys.note(&node, LibrariesInUse::default());
        }
        assert_eq!(surveys.peers.len(), 1);
    }

    #[test]
    fn exclude_lists_cover_these_names() {
        let ignored_by = |name: &str, hidden| {
            let name: NodeName = name.parse().unwrap();
            let all = Library::ALL.into_iter();
            all.filter(|library| library.ignores(&name, hidden))
                .collect::<Vec<_>>()
        };
        assert_eq!(ignored_by("zz_beamlink@h", false), []);
        assert_eq!(ignored_by("zz_maint_beamlink@h", false), [Library::Swarm]);
        assert_eq!(
            ignored_by("remsh_beamlink@h", false),
            [Library::Libring, Library::Cachex, Library::Swarm]
        );
        assert_eq!(
            ignored_by("zz_beamlink@h", true),
            [Library::Horde, Library::Quantum, Library::Ecron]
        );
        assert_eq!(ignored_by("remsh_beamlink@h", true), Library::ALL);
    }
}
