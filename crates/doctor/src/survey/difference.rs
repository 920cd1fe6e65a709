//! The reasons for doubting that a node belongs to the cluster.

use std::fmt;

/// What suggests a second cluster or application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Difference {
    CookieAndSecret,
    BasenameAndCookie,
    BasenameAndNoDiscovery,
    Basename,
    Gossip,
    OwnPeers,
    Untied,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Difference::CookieAndSecret => "has another cookie and another gossip secret",
            Difference::BasenameAndCookie => "has another basename and another cookie",
            Difference::BasenameAndNoDiscovery => "has another basename, and looks for nobody",
            Difference::Basename => "has another basename",
            Difference::Gossip => "has other gossip settings",
            Difference::OwnPeers => "is one of several nodes that are apart from the members",
            Difference::Untied => "is in no member's list or configuration",
        })
    }
}
