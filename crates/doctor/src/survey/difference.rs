//! The reasons for doubting that a node belongs to the cluster.

use std::fmt;

/// What suggests a second cluster or application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Difference {
    CookieAndSecret,
    CookieAndUnreadable,
    BasenameAndCookie,
    BasenameAndNoDiscovery,
    Basename,
    Gossip,
    Unreadable,
    OwnPeers,
    Untied,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Difference::CookieAndSecret => "has another cookie and another gossip secret",
            Difference::CookieAndUnreadable => {
                "has another cookie, and sends heartbeats that we cannot decrypt"
            }
            Difference::BasenameAndCookie => "has another basename and another cookie",
            Difference::BasenameAndNoDiscovery => "has another basename, and looks for nobody",
            Difference::Basename => "has another basename",
            Difference::Gossip => "has other gossip settings",
            Difference::Unreadable => "sends heartbeats that we cannot decrypt",
            Difference::OwnPeers => "is one of several nodes that are apart from the members",
            Difference::Untied => "is in no member's list or configuration",
        })
    }
}
