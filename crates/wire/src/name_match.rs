//! Which nodes may answer for a name that a user has written.

use std::net::IpAddr;

use crate::NodeName;

/// How the host in a node's name may differ from the host that was dialled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameMatch {
    /// The names are equal, as a BEAM requires.
    Exact,
    /// The hosts are the same, but one of them may lack the domain.
    Fitting,
    /// The node may have any host.
    AnyHost,
}

impl NameMatch {
    /// Describes the names that may answer for `dialled`.
    pub fn describe(self, dialled: &NodeName) -> String {
        match self {
            NameMatch::Exact => "only this name".to_owned(),
            NameMatch::Fitting => "this name, with or without a domain".to_owned(),
            NameMatch::AnyHost => format!("{} with any host", dialled.name()),
        }
    }

    /// Returns whether `own` may answer for `dialled`.
    pub fn allows(self, dialled: &NodeName, own: &NodeName) -> bool {
        let (wanted, host) = (dialled.host(), own.host());
        let is_short_for =
            |short, long| domain(long).is_some() && is_same(short, first_label(long));
        let fits = match self {
            NameMatch::Exact => wanted == host,
            NameMatch::Fitting => {
                is_same(wanted, host) || is_short_for(wanted, host) || is_short_for(host, wanted)
            }
            NameMatch::AnyHost => true,
        };
        fits && dialled.name() == own.name()
    }
}

/// Returns whether two hosts or domains are the same. It ignores case, a trailing dot, and the
/// notation of an IP address.
pub(crate) fn is_same(one: &str, other: &str) -> bool {
    match (address(one), address(other)) {
        (Some(one), Some(other)) => one == other,
        _ => one
            .trim_end_matches('.')
            .eq_ignore_ascii_case(other.trim_end_matches('.')),
    }
}

/// Returns a host name up to its first dot.
pub(crate) fn first_label(host: &str) -> &str {
    host.split_once('.').map_or(host, |(label, _)| label)
}

/// Returns a host name after its first dot. An address has no domain.
pub(crate) fn domain(host: &str) -> Option<&str> {
    let (_, domain) = host.split_once('.')?;
    (address(host).is_none() && !domain.is_empty()).then_some(domain)
}

/// Returns the host of a node name as an IP address, if it is one.
pub(crate) fn address(host: &str) -> Option<IpAddr> {
    host.trim_matches(['[', ']']).parse().ok()
}

/// Returns whether `host` is `localhost` or a loopback address.
pub fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || address(host).is_some_and(|ip| ip.is_loopback())
}
