//! Asks nodes for the *signs* that one of their libraries would give work to this node.

use std::time::Duration;

use beamlink_wire::{HIDDEN_NODE_NUMBERS, RING_SAFE_PREFIX};
use bytes::Bytes;
use serde::Deserialize;

use super::Library;
use crate::NodeName;
use crate::cluster::multicall::{Answer, multicall};
use crate::otp::erpc::{RpcError, Script};
use crate::runtime::Runtime;
use crate::term::{Atom, Term, from_term};

/// The libraries that have a sign.
const WITH_SIGN: [Library; 8] = [
    Library::Quantum,
    Library::Citrine,
    Library::Mnesiac,
    Library::Ecron,
    Library::Horde,
    Library::Pow,
    Library::Libring,
    Library::Cachex,
];

/// What a node has found.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Found")]
pub(in crate::cluster) struct Signs {
    /// The libraries that give work to every visible node.
    pub(in crate::cluster) hides: Vec<Library>,
    /// A hash ring that gives keys to this node, hidden or not.
    pub(in crate::cluster) ring: Option<Ring>,
    /// Whether a hash ring accepts the names of temporary hidden nodes.
    pub(in crate::cluster) has_ring_for_hidden_node: bool,
    /// Whether each process that was asked has answered.
    pub(in crate::cluster) is_complete: bool,
    /// Whether the node has run for two minutes, and so has started its applications.
    pub(in crate::cluster) is_booted: bool,
}

/// A hash ring that accepts the name of this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cluster) struct Ring {
    pub(in crate::cluster) library: Library,
    /// Whether all rings of that node ignore the [`ring_safe_name`].
    pub(in crate::cluster) ignores_safe_name: bool,
    /// The creation of that node, which changes when it restarts.
    pub(in crate::cluster) creation: u32,
}

/// The value of `status.erl`.
#[derive(Deserialize)]
struct Status {
    is_loaded: Vec<bool>,
    is_booted: bool,
}

/// The value of `signs.erl`.
#[derive(Deserialize)]
struct Found {
    hides: Vec<Atom>,
    rings: Vec<Atom>,
    rings_of_alternative: Vec<Atom>,
    rings_of_temporary: Vec<Atom>,
    creation: u32,
    is_complete: bool,
    is_booted: bool,
}

impl From<Found> for Signs {
    fn from(found: Found) -> Signs {
        let libraries = |applications: Vec<Atom>| {
            let is_named = move |library: &Library| {
                let mut names = applications.iter().map(Atom::as_str);
                names.any(|name| name == library.application())
            };
            WITH_SIGN.into_iter().filter(is_named)
        };
        let ring = libraries(found.rings).next().map(|library| Ring {
            library,
            ignores_safe_name: found.rings_of_alternative.is_empty(),
            creation: found.creation,
        });
        Signs {
            hides: libraries(found.hides).collect(),
            ring,
            has_ring_for_hidden_node: !found.rings_of_temporary.is_empty(),
            is_complete: found.is_complete,
            is_booted: found.is_booted,
        }
    }
}

impl Signs {
    /// Asks the connected `peer` about the guest `own`, and waits up to `limit` for each answer.
    pub(in crate::cluster) async fn of(
        runtime: &Runtime,
        peer: &NodeName,
        own: &NodeName,
        limit: Duration,
    ) -> Result<Signs, RpcError> {
        // Send `status.erl` first, because `signs.erl` has 12 KB and most nodes do not need it.
        let status = Script::new(include_bytes!("status.etf")).bind("Applications", applications());
        let status: Status = status.run(runtime, peer, limit).await?;
        if status.is_loaded.contains(&true) {
            return script(own).run(runtime, peer, limit).await;
        }
        Ok(Signs {
            is_complete: true,
            is_booted: status.is_booted,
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
        let arguments = script(own).arguments();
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
        self.ring.is_some() || !self.hides.is_empty()
    }

    /// Returns whether the node's visible connection must stay open. Pow and Mnesiac can delete
    /// their tables if a node leaves soon after its `nodeup`.
    pub(in crate::cluster) fn forbids_closing(&self) -> bool {
        self.hides.contains(&Library::Pow) || self.hides.contains(&Library::Mnesiac)
    }
}

fn applications() -> Term {
    Term::list(WITH_SIGN.map(|library| Term::atom(library.application())))
}

/// Returns a script that runs `signs.erl` for the guest `own`. The peer decodes that file, because
/// as a [`Term`] it would take about 170 KiB here.
fn script(own: &NodeName) -> Script {
    let temporary = format!("remsh{}@{}", HIDDEN_NODE_NUMBERS.start, own.host());
    let bindings = [
        ("Applications", applications()),
        ("Guest", own.as_str().to_owned().into()),
        ("Alternative", ring_safe_name(own).into()),
        ("Temporary", temporary.into()),
    ];
    let bindings = bindings.map(|(name, value)| (Term::atom(name), value));
    let code = Bytes::from_static(include_bytes!("signs.etf"));
    Script::new(include_bytes!("decode.etf"))
        .bind("Code", Term::Binary(code))
        .bind("Bindings", Term::Map(bindings.into_iter().collect()))
}

impl Ring {
    /// Returns why the guest `own` stays away from the node with this ring, and what would help.
    pub(in crate::cluster) fn explain(self, own: &NodeName) -> String {
        let Ring { library, .. } = self;
        let (excludes, includes) = match library {
            Library::Cachex => ("monitor_excludes", "monitor_includes"),
            _ => ("node_blacklist", "node_whitelist"),
        };
        let rename = match self.ignores_safe_name {
            true => format!(
                "set --name or BEAMLINK_NAME to {}, or ",
                ring_safe_name(own)
            ),
            false => String::new(),
        };
        format!(
            "its ring of {library} would give keys to {own}, so this node does not connect there, \
             and asks again once a minute; {rename}add ~r/^(remsh|rem-|{}@)/ to the ring's \
             {excludes}, and let nothing in its {includes} match that name",
            own.name()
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
