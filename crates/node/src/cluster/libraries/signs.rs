//! Asks nodes for the *signs* that one of their libraries would give work to this node.

use std::time::Duration;

use beamlink_wire::{HIDDEN_NODE_NUMBERS, RING_SAFE_PREFIX};
use bytes::Bytes;
use serde::Deserialize;

use super::{Library, Warning};
use crate::NodeName;
use crate::cluster::multicall::{Answer, multicall};
use crate::otp::erpc::{Rpc, RpcError, Script};
use crate::runtime::Runtime;
use crate::term::{Atom, Term, from_term};

/// The libraries that have a sign.
pub(super) const WITH_SIGN: [Library; 8] = [
    Library::Quantum,
    Library::Citrine,
    Library::Mnesiac,
    Library::Ecron,
    Library::Horde,
    Library::Pow,
    Library::Libring,
    Library::Cachex,
];

/// After so many seconds, a node has started its applications.
const BOOTED: u64 = 120;
/// After so many seconds, a guest no longer waits for a release, whose boot may never end.
const LONGEST_BOOT: u64 = 30;

/// What a node has found for one guest.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Found")]
pub struct Signs {
    /// The libraries that give work to every visible node.
    pub hides: Vec<Library>,
    /// The hash rings that give keys to the guest, hidden or not, one for each library.
    pub rings: Vec<Ring>,
    /// The libraries with a ring whose state has an unknown shape.
    pub unreadable: Vec<Library>,
    /// An unreadable ring of libring that has the guest among its nodes now.
    pub unreadable_with_guest: Option<Ring>,
    /// Whether a router of Cachex would keep the guest if its cache started beside it.
    pub keeps_guest: bool,
    /// Whether each process that was asked has answered.
    pub is_complete: bool,
    /// Whether a hash ring accepts the names of temporary hidden nodes.
    pub(in crate::cluster) has_ring_for_hidden_node: bool,
    /// Whether the node has run for two minutes, and so has started its applications.
    pub(in crate::cluster) is_booted: bool,
    /// If the node is a release that still boots, a library whose sign may be yet to come.
    pub(in crate::cluster) boots_with: Option<Library>,
}

/// A hash ring that accepts the name of a guest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ring {
    /// The library that runs the ring.
    pub library: Library,
    /// Whether all rings of that node ignore the name that `ring_safe_name` returns.
    pub ignores_safe_name: bool,
    /// The creation of that node, which changes when it restarts.
    pub creation: u32,
}

/// The value of `status.erl`.
#[derive(Debug, Deserialize)]
pub struct LoadedLibraries {
    is_loaded: Vec<bool>,
    uptime: u64,
}

impl LoadedLibraries {
    /// Returns the script whose value this is. It is small, and makes the node load no module.
    pub fn script() -> Script {
        Script::new(include_bytes!("status.etf")).bind("Applications", applications())
    }

    /// Returns whether the node has loaded a library that has a sign.
    pub fn has_any(&self) -> bool {
        self.is_loaded.contains(&true)
    }
}

/// The value of `signs.erl`.
#[derive(Deserialize)]
struct Found {
    /// Each sign, with the application of its library.
    signs: Vec<(Kind, Atom)>,
    creation: u32,
    uptime: u64,
}

/// What `signs.erl` has found about a library.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    /// It gives work to every visible node.
    Hides,
    /// One of its rings accepts the guest's name.
    Ring,
    /// One of its rings accepts the [`ring_safe_name`].
    Alternative,
    /// One of its rings accepts the name of a temporary hidden node.
    Temporary,
    /// One of its routers keeps the nodes that were connected when it started.
    Keeps,
    /// It is loaded in a release without ExESDB that still boots.
    Boots,
    /// One of its processes has a state of an unknown shape.
    Unreadable,
    /// One of its unreadable rings has the guest among its nodes.
    Member,
    /// One of its processes did not answer in time.
    Unanswered,
}

impl From<Found> for Signs {
    fn from(found: Found) -> Signs {
        let has = |kind| found.signs.iter().any(|(other, _)| *other == kind);
        let libraries = |kind| {
            let signs = &found.signs;
            WITH_SIGN.into_iter().filter(move |library| {
                let mut signs = signs.iter();
                signs.any(|(other, name)| *other == kind && name.as_str() == library.application())
            })
        };
        let ring = |library| Ring {
            library,
            ignores_safe_name: !has(Kind::Alternative),
            creation: found.creation,
        };
        // Do not wait beside a ring that accepts the hidden node, because each further question
        // would take keys from it.
        let may_wait = found.uptime < LONGEST_BOOT && !has(Kind::Temporary);
        let starts_late = |library: &Library| *library == Library::Horde || library.has_rings();
        let unreadable = libraries(Kind::Unreadable).filter(|library| library.has_rings());
        Signs {
            hides: libraries(Kind::Hides).collect(),
            rings: libraries(Kind::Ring).map(ring).collect(),
            unreadable: unreadable.collect(),
            unreadable_with_guest: libraries(Kind::Member).map(ring).next(),
            keeps_guest: has(Kind::Keeps),
            is_complete: !has(Kind::Unanswered),
            has_ring_for_hidden_node: has(Kind::Temporary),
            is_booted: found.uptime >= BOOTED,
            boots_with: libraries(Kind::Boots)
                .find(starts_late)
                .filter(|_| may_wait),
        }
    }
}

impl Signs {
    /// Returns the script whose value is the signs for `guest`.
    pub fn script(guest: &NodeName) -> Script {
        let script = Script::new(include_bytes!("signs.etf"));
        let bindings = bindings(guest).into_iter();
        bindings.fold(script, |script, (name, value)| script.bind(name, value))
    }

    /// Asks `peer` about the guest `own`, and waits up to `limit` for each answer. Without a
    /// `relay`, the peer must be connected.
    pub(in crate::cluster) async fn of(
        runtime: &Runtime,
        peer: &NodeName,
        relay: Option<&NodeName>,
        own: &NodeName,
        limit: Duration,
    ) -> Result<Signs, RpcError> {
        // Send `status.erl` first, because `signs.erl` is large and most nodes do not need it.
        let run = |script: Script| {
            let request = script.request(peer).relayed_by(relay).timeout(limit);
            Rpc::new(runtime, Ok(request))
        };
        let loaded: LoadedLibraries = run(LoadedLibraries::script()).value().await?;
        if loaded.has_any() {
            return run(packed_script(own)).value().await;
        }
        Ok(Signs {
            is_complete: true,
            is_booted: loaded.uptime >= BOOTED,
            ..Signs::default()
        })
    }

    /// Lets `peer` ask `nodes` about the guest `own`. Leaves out the nodes that give no answer,
    /// such as other guests.
    pub(in crate::cluster) async fn of_all(
        runtime: &Runtime,
        peer: &NodeName,
        nodes: &[NodeName],
        own: &NodeName,
    ) -> Vec<(NodeName, Signs)> {
        let arguments = packed_script(own).arguments();
        let answers = multicall(runtime, peer, nodes, Script::FUNCTION, arguments).await;
        let signs = |(node, answer): (&NodeName, Answer)| match answer {
            Answer::Value(value) => Some((node.clone(), from_term(&value).ok()?)),
            Answer::Timeout | Answer::Failure(_) => None,
        };
        let answers = nodes.iter().zip(answers.unwrap_or_default());
        answers.filter_map(signs).collect()
    }

    /// Returns whether a library of the node would give work to this node.
    pub(in crate::cluster) fn has_any(&self) -> bool {
        !self.rings.is_empty() || !self.hides.is_empty()
    }

    /// Returns a hash ring that would give keys to the guest `own`. A ring that cannot be read
    /// counts as having the default lists.
    pub(in crate::cluster) fn ring_for(&self, own: &NodeName) -> Option<Ring> {
        let mut unreadable = self.unreadable.iter().copied();
        let by_default = unreadable.find(|library| !library.ignores(own, true));
        let by_default = by_default.map(|library| Ring {
            library,
            ignores_safe_name: true,
            creation: 0,
        });
        self.rings.first().copied().or(by_default)
    }

    /// Returns whether the node has such a ring, has not told, or may be about to start one.
    pub(in crate::cluster) fn may_have_ring_for(&self, own: &NodeName) -> bool {
        self.ring_for(own).is_some() || !self.is_complete || self.boots_with.is_some()
    }

    /// Returns whether the node's visible connection must stay open. Pow and Mnesiac can delete
    /// their tables if a node leaves soon after its `nodeup`.
    pub(in crate::cluster) fn forbids_closing(&self) -> bool {
        self.hides.contains(&Library::Pow) || self.hides.contains(&Library::Mnesiac)
    }

    /// Returns the warnings that even a guest which avoids libraries needs. `own` is its name.
    pub(in crate::cluster) fn doubts(&self, own: &NodeName) -> Vec<Warning> {
        let unreadable = self.unreadable.iter().copied();
        let with_guest = self.unreadable_with_guest.map(|ring| ring.library);
        let unreadable = unreadable
            .filter(|library| !library.ignores(own, false) || with_guest == Some(*library));
        let router = self.keeps_guest.then_some(Warning::CacheKeepsGuests);
        unreadable
            .map(Warning::CountsGuests)
            .chain(router)
            .collect()
    }

    /// Returns the warnings for the guest `own`, which avoids no library.
    pub(in crate::cluster) fn warnings(&self, own: &NodeName, is_hidden: bool) -> Vec<Warning> {
        let counting = self.hides.iter().copied().filter(|_| !is_hidden);
        let counting = counting.chain(self.rings.iter().map(|ring| ring.library));
        let warnings = counting.map(Warning::CountsGuests);
        warnings.chain(self.doubts(own)).collect()
    }
}

fn applications() -> Term {
    Term::list(WITH_SIGN.map(|library| Term::atom(library.application())))
}

/// Returns the variables of `signs.erl` for `guest`.
fn bindings(guest: &NodeName) -> [(&'static str, Term); 4] {
    let temporary = format!("remsh{}@{}", HIDDEN_NODE_NUMBERS.start, guest.host());
    [
        ("Applications", applications()),
        ("Guest", guest.as_str().to_owned().into()),
        ("Alternative", ring_safe_name(guest).into()),
        ("Temporary", temporary.into()),
    ]
}

/// Returns a script that does the same as [`Signs::script`]. The peer decodes `signs.erl`, because
/// as a [`Term`] that file would take about 200 KiB here.
fn packed_script(own: &NodeName) -> Script {
    let bindings = bindings(own).map(|(name, value)| (Term::atom(name), value));
    let code = Bytes::from_static(include_bytes!("signs.etf"));
    Script::new(include_bytes!("decode.etf"))
        .bind("Code", Term::Binary(code))
        .bind("Bindings", Term::Map(bindings.into_iter().collect()))
}

impl Ring {
    /// Returns why the guest `own` stays away from the node with this ring, and what would help.
    pub(in crate::cluster) fn explain(self, own: &NodeName) -> String {
        format!(
            "its ring of {} would give keys to {own}, so this node does not connect there, and \
             asks again once a minute; {}",
            self.library,
            self.advice(own)
        )
    }

    /// Returns advice on how to make the ring ignore `guest`.
    pub fn advice(self, guest: &NodeName) -> String {
        let (excludes, includes) = match self.library {
            Library::Cachex => ("monitor_excludes", "monitor_includes"),
            _ => ("node_blacklist", "node_whitelist"),
        };
        let rename = match self.ignores_safe_name {
            true => format!(
                "take the name {} (--name, BEAMLINK_NAME or Node::builder), or ",
                ring_safe_name(guest)
            ),
            false => String::new(),
        };
        format!(
            "{rename}add ~r/^(remsh|rem-|{}@)/ to the ring's {excludes}, and let nothing in its \
             {includes} match that name",
            guest.name()
        )
    }
}

/// Returns the name in place of `own` that rings ignore by default, such as
/// `remsh_maint_beamlink@host` for `zz_maint_beamlink@host`.
pub(crate) fn ring_safe_name(own: &NodeName) -> String {
    let own = own.as_str();
    let rest = own
        .strip_prefix("zz_maint_")
        .or(own.strip_prefix(RING_SAFE_PREFIX));
    format!("{RING_SAFE_PREFIX}{}", rest.unwrap_or(own))
}

/// Returns whether `own` is such a name.
pub(in crate::cluster) fn is_ring_safe_name(own: &NodeName) -> bool {
    own.name().starts_with(RING_SAFE_PREFIX)
}
