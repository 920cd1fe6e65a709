//! How a node was started: the environment variables from which ExESDB takes its gossip settings, and the flags that decide
//! which nodes it can connect to.

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use super::gaps::Cause;
use super::peer::Peer;
use super::secrets;
use super::terms::{ok, text};
use crate::GossipSecret;
use crate::term::Term;

const SECRET: &str = "EX_ESDB_CLUSTER_SECRET";
const ADDRESS: &str = "EX_ESDB_GOSSIP_MULTICAST_ADDR";
/// The first variable that is set counts.
const PORTS: [&str; 2] = ["EX_ESDB_CLUSTER_PORT", "GOSSIP_PORT"];
const INTERFACE: &str = "EX_ESDB_CLUSTER_INTERFACE";
/// The variables that hold no secret, so that a node may send their values unencrypted.
const NAMES: [&str; 4] = [ADDRESS, PORTS[0], PORTS[1], INTERFACE];
/// A variable that Kubernetes sets in each container. It shows that the node runs in a pod.
const KUBERNETES: &str = "KUBERNETES_SERVICE_HOST";

/// The environment variables that configure ExESDB's gossip on a node. The secret is shown only as
/// a fingerprint.
#[derive(Clone, Default)]
pub struct Environment {
    secret: Option<GossipSecret>,
    others: Vec<(&'static str, String)>,
    flags: StartFlags,
    is_in_kubernetes: bool,
}

/// The flags of `erl` that decide which nodes a node can connect to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct StartFlags {
    long_names: Option<bool>,
    peer_port: Option<u16>,
}

impl StartFlags {
    async fn ask(peer: Peer<'_>) -> StartFlags {
        // `listen_port_please/2` ignores its arguments, so pass placeholders.
        let any = vec![Term::charlist("node"), Term::charlist("host")];
        let (long_names, port) = tokio::join!(
            peer.get("net_kernel", "longnames", vec![]),
            peer.get("erl_epmd", "listen_port_please", any),
        );
        let port = port.and_then(ok).and_then(|port| port.as_int());
        StartFlags {
            long_names: match long_names.as_ref().and_then(Term::as_atom) {
                Some("true") => Some(true),
                Some("false") => Some(false),
                _ => None,
            },
            // Treat port 0 as no fixed port. It means that the node asks EPMD for its peers' ports.
            peer_port: port
                .and_then(|port| u16::try_from(port).ok())
                .filter(|port| *port != 0),
        }
    }
}

/// Compares only the environment variables, and ignores the flags that the node was started with.
impl PartialEq for Environment {
    fn eq(&self, other: &Environment) -> bool {
        (&self.secret, &self.others) == (&other.secret, &other.others)
    }
}

impl Eq for Environment {}

impl Environment {
    /// Asks the node for the value of `EX_ESDB_CLUSTER_SECRET`, which it returns encrypted.
    pub(super) async fn ask_secret(peer: Peer<'_>) -> Result<Option<GossipSecret>, Cause> {
        let value = secrets::variable(peer, SECRET).await?;
        Ok(value.map(GossipSecret::new))
    }

    pub(super) fn with_secret(self, secret: Option<GossipSecret>) -> Environment {
        Environment { secret, ..self }
    }

    /// Asks the node for its start flags, and for all variables except the secret.
    pub(super) async fn ask(peer: Peer<'_>) -> Environment {
        let names = Vec::from_iter(NAMES.into_iter().chain([KUBERNETES]).map(Term::charlist));
        let (values, flags) =
            tokio::join!(peer.map(("os", "getenv"), names), StartFlags::ask(peer));
        let values = values.unwrap_or_default();
        // Skip a variable that is empty or not set. `os:getenv/1` returns the atom `false` for the
        // latter.
        let set = |(name, value): (&'static str, &Term)| match value {
            Term::Atom(_) => None,
            value => Some((name, text(value).filter(|value| !value.is_empty())?)),
        };
        Environment {
            flags,
            is_in_kubernetes: values
                .get(NAMES.len())
                .is_some_and(|host| host.as_atom().is_none()),
            ..Environment::of(NAMES.into_iter().zip(&values).filter_map(set))
        }
    }

    /// Returns the environment of a node that was started with these flags.
    #[cfg(test)]
    pub(crate) fn of_flags(long_names: Option<bool>, peer_port: Option<u16>) -> Environment {
        Environment {
            flags: StartFlags {
                long_names,
                peer_port,
            },
            ..Environment::default()
        }
    }

    /// Returns whether the node was started with a long name (`-name`, not `-sname`); `None` if it did not say.
    pub(crate) fn long_names(&self) -> Option<bool> {
        self.flags.long_names
    }

    /// Returns the port at which the node dials all others instead of asking EPMD (`-erl_epmd_port`).
    pub(crate) fn peer_port(&self) -> Option<u16> {
        self.flags.peer_port
    }

    pub(crate) fn is_in_kubernetes(&self) -> bool {
        self.is_in_kubernetes
    }

    pub(super) fn of(set: impl Iterator<Item = (&'static str, String)>) -> Environment {
        let mut environment = Environment::default();
        for (name, value) in set {
            match name {
                SECRET => environment.secret = Some(GossipSecret::new(value)),
                name => environment.others.push((name, value)),
            }
        }
        environment
    }

    fn get(&self, name: &str) -> Option<&str> {
        let found = self.others.iter().find(|(known, _)| *known == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Returns the name and value of each variable that is set, with a fingerprint for the secret.
    pub fn shown(&self) -> impl Iterator<Item = (&'static str, String)> {
        let secret = self
            .secret
            .iter()
            .map(|secret| (SECRET, secret.to_string()));
        secret.chain(self.others.iter().cloned())
    }

    /// Returns whether they set the address.
    pub(crate) fn sets_address(&self) -> bool {
        self.get(ADDRESS).is_some()
    }

    /// Returns whether they set the port.
    pub(crate) fn sets_port(&self) -> bool {
        PORTS.iter().any(|name| self.get(name).is_some())
    }

    pub(super) fn secret(&self) -> Option<&GossipSecret> {
        self.secret.as_ref()
    }

    pub(super) fn address(&self) -> Option<&str> {
        self.get(ADDRESS)
    }

    pub(super) fn port(&self) -> Option<u16> {
        PORTS.iter().find_map(|name| self.get(name)?.parse().ok())
    }

    pub(super) fn interface(&self) -> Option<&str> {
        self.get(INTERFACE)
    }
}

impl std::fmt::Debug for Environment {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_map().entries(self.shown()).finish()
    }
}

impl Serialize for Environment {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        for (name, value) in self.shown() {
            map.serialize_entry(name, &value)?;
        }
        map.end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_secret_is_shown_as_a_fingerprint() {
        let set = [(SECRET, "open sesame"), (PORTS[1], "45893")];
        let set = set.map(|(name, value)| (name, value.to_owned()));
        let environment = Environment::of(set.into_iter());
        assert!(environment.sets_port() && !environment.sets_address());
        let shown = serde_json::to_string(&environment).unwrap();
        assert!(
            shown.contains("sha256:") && shown.contains("45893"),
            "{shown}"
        );
        assert!(!format!("{shown}{environment:?}").contains("sesame"));
    }
}
