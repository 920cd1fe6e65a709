//! What a node has left unanswered.

use std::collections::BTreeSet;
use std::fmt;

use super::peer::Known;

/// The topics of public fields that are unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Gaps(pub(crate) BTreeSet<Topic>);

impl Gaps {
    /// Returns the value for a public field about `topic`, and notes if it is unknown.
    pub(super) fn fill<T: Default>(&mut self, topic: Topic, answer: Known<T>) -> T {
        self.0.extend(answer.is_err().then_some(topic));
        answer.unwrap_or_default()
    }
}

/// Something that a node may fail to tell although it answers other questions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    Applications,
    Connections,
    CookieFile,
    Gossip,
    Limits,
    Peers,
    Mnesia,
    Libraries,
    Tls,
    Swarm,
    Discovery,
}

impl fmt::Display for Topic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Topic::Applications => "its applications",
            Topic::Connections => "its connections",
            Topic::CookieFile => "its cookie file",
            Topic::Gossip => "its gossip settings",
            Topic::Limits => "its memory and limits",
            Topic::Peers => "its peers",
            Topic::Mnesia => "Mnesia",
            Topic::Libraries => "its libraries",
            Topic::Tls => "its TLS options",
            Topic::Swarm => "Swarm",
            Topic::Discovery => "its strategies for discovery",
        })
    }
}
