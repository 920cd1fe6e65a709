//! Node names: `name@host`, short and long.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::term::{Atom, Term};

/// The error returned when a string is not a valid node name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NodeNameError {
    /// There must be exactly one `@`.
    #[error("node name {0:?} must have exactly one '@', as in name@host")]
    At(String),
    /// The part before or after the `@` is empty.
    #[error("node name {0:?} needs a name before and a host after the '@'")]
    Empty(String),
    /// The name has more than 255 characters, the limit for atoms. Contains their number.
    #[error("node name of {0} characters: at most 255 are allowed")]
    TooLong(usize),
    /// The name contains a character that a BEAM does not accept in that position.
    #[error(
        "node name {0:?}: only 0-9, A-Z, a-z, '_' and '-' are allowed before the '@', and no \
         spaces after it"
    )]
    Character(String),
}

/// The full name of a node, `name@host`.
///
/// It has exactly one `@`, and neither part is empty. The part before the `@` may contain only
/// ASCII letters, digits, `_` and `-`, because a BEAM refuses connections to and from other names.
///
/// ```
/// use beamlink::NodeName;
/// let node: NodeName = "ex_esdb@node0".parse().unwrap();
/// assert_eq!((node.name(), node.host()), ("ex_esdb", "node0"));
/// assert!(!node.is_long());
/// assert!("nohost@".parse::<NodeName>().is_err());
/// assert!("my.app@node0".parse::<NodeName>().is_err());
/// ```
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NodeName(Atom);

impl NodeName {
    /// Returns the node names in a list of atoms, such as `erlang:nodes/0` returns. Leaves out everything else.
    pub fn all_in(list: &Term) -> Vec<NodeName> {
        let atoms = list.as_list().unwrap_or_default().iter();
        atoms
            .filter_map(|node| NodeName::new(node.as_atom()?).ok())
            .collect()
    }

    /// Parses and validates a node name.
    pub fn new(text: &str) -> Result<NodeName, NodeNameError> {
        let Some((name, host)) = text.split_once('@') else {
            return Err(NodeNameError::At(text.into()));
        };
        if host.contains('@') {
            return Err(NodeNameError::At(text.into()));
        }
        if name.is_empty() || host.is_empty() {
            return Err(NodeNameError::Empty(text.into()));
        }
        // Apply the rule of `is_node_name` in erts/emulator/beam/dist.c, which restricts only the
        // characters before the `@`. It leaves the host to the resolver.
        let is_name = name
            .bytes()
            .all(|c| c.is_ascii_alphanumeric() || c == b'_' || c == b'-');
        if !is_name || host.chars().any(|c| c.is_control() || c.is_whitespace()) {
            return Err(NodeNameError::Character(text.into()));
        }
        match Atom::new(text) {
            Ok(atom) => Ok(NodeName(atom)),
            Err(_) => Err(NodeNameError::TooLong(text.chars().count())),
        }
    }

    /// Returns the part before the `@`, under which the node registers with EPMD.
    pub fn name(&self) -> &str {
        self.as_str().split_once('@').map_or("", |(name, _)| name)
    }

    /// Returns the part after the `@`: a host name or an IP address.
    pub fn host(&self) -> &str {
        self.as_str().split_once('@').map_or("", |(_, host)| host)
    }

    /// Returns whether this is a long name: its host contains a dot, or a colon as in IPv6.
    pub fn is_long(&self) -> bool {
        self.host().contains('.') || self.host().contains(':')
    }

    /// Returns whether the name is that of a short-lived client: a beamlink command, an Erlang
    /// remote shell (`remsh…`), or a command of an Elixir release (`rem-…`, `rpc-…`). A
    /// name that begins with `remsh_maint_` is that of a guest, which stays.
    ///
    /// ```
    /// let node = |text: &str| text.parse::<beamlink::NodeName>();
    /// assert!(node("remsh3@host")?.is_visitor() && node("rem-1a2b-app@host")?.is_visitor());
    /// assert!(!node("remote_worker@host")?.is_visitor());
    /// assert!(!node("remsh_maint_beamlink@host")?.is_visitor());
    /// # Ok::<(), beamlink::NodeNameError>(())
    /// ```
    pub fn is_visitor(&self) -> bool {
        is_of_visitor(self.name())
    }

    /// Returns whether the name looks like that of a regular cluster member. This excludes
    /// [short-lived clients](NodeName::is_visitor) and guests such as beamlink, which are
    /// recognized by `_maint_` before the `@`.
    pub fn is_of_member(&self) -> bool {
        !self.is_visitor() && !is_of_guest(self.name())
    }

    /// The full text, `name@host`.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// The name as an atom.
    pub fn atom(&self) -> &Atom {
        &self.0
    }
}

/// Whether the part before the `@` is that of a guest such as beamlink, which is not a member of a cluster.
pub fn is_of_guest(name: &str) -> bool {
    name.contains("_maint_")
}

/// The same as [`NodeName::is_visitor`] for the part before the `@`.
pub fn is_of_visitor(name: &str) -> bool {
    let prefixes = ["remsh", "rem-", "rpc-"];
    prefixes.iter().any(|prefix| name.starts_with(prefix)) && !name.starts_with(RING_SAFE_PREFIX)
}

/// The beginning of a guest's name that Swarm and the default lists of hash rings ignore.
#[doc(hidden)]
pub const RING_SAFE_PREFIX: &str = "remsh_maint_";

/// The numbers in the names of temporary hidden nodes, `remsh16` to `remsh31`. One-shot commands
/// use the lower ones.
#[doc(hidden)]
pub const HIDDEN_NODE_NUMBERS: std::ops::Range<u32> = 16..32;

/// Returns whether `node` is the temporary hidden node of any guest.
#[doc(hidden)]
pub fn is_hidden_node(node: &NodeName) -> bool {
    let number = node.name().strip_prefix("remsh").map(str::parse);
    matches!(number, Some(Ok(number)) if HIDDEN_NODE_NUMBERS.contains(&number))
}

impl FromStr for NodeName {
    type Err = NodeNameError;

    fn from_str(text: &str) -> Result<NodeName, NodeNameError> {
        NodeName::new(text)
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Serializes the name as an atom in an Erlang term, and as a string in other formats.
impl Serialize for NodeName {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.atom().serialize(serializer)
    }
}

/// Reads an atom or a string.
impl<'de> Deserialize<'de> for NodeName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<NodeName, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged, expecting = "a node name")]
        enum Name {
            Atom(Atom),
            Text(String),
        }

        let name = match Name::deserialize(deserializer)? {
            Name::Atom(atom) => NodeName::new(atom.as_str()),
            Name::Text(text) => NodeName::new(&text),
        };
        name.map_err(de::Error::custom)
    }
}

impl fmt::Debug for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NodeName({})", self.as_str())
    }
}
