//! What a node has left unanswered.
//!
//! A *gap* is a topic, such as its cookie or its limits, about which a node gave no usable answer
//! although it answered other questions.

use std::collections::BTreeMap;
use std::fmt;

use super::peer::Unknown;

/// The topics about which a node gave no usable answer, each with the cause. The public fields for
/// these topics are empty, and cannot themselves express "unknown".
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Gaps(pub(crate) BTreeMap<Topic, Cause>);

impl Gaps {
    /// Returns the value in `answer`. If `answer` is an error, records its cause under `topic` and
    /// returns the default value.
    pub(super) fn fill<T: Default>(
        &mut self,
        topic: Topic,
        answer: Result<T, impl Into<Cause>>,
    ) -> T {
        answer.unwrap_or_else(|cause| {
            self.0.insert(topic, cause.into());
            T::default()
        })
    }
}

/// Why a topic is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cause {
    /// The question got no answer in time.
    NoAnswer,
    /// The answer contains a secret, and the node cannot use `crypto` to encrypt it.
    NoCrypto,
    /// The node has too few free atoms for our script, or for `crypto`.
    NoAtoms,
    /// The answer contains a secret, and the cookie is `nocookie`, from which anybody could derive
    /// the key.
    NoCookie,
    /// The answer is encrypted, and the cookie of our connection does not decrypt it.
    OtherKey,
    /// The node refuses to evaluate our script.
    NoScript,
    /// The question has raised an error in our script.
    Failed,
}

impl From<Unknown> for Cause {
    fn from(Unknown: Unknown) -> Cause {
        Cause::NoAnswer
    }
}

/// Completes the words "a question about …".
impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Cause::NoAnswer => "got no answer in time",
            Cause::NoCrypto => {
                "got no answer, because the node cannot use OTP's crypto to encrypt a secret"
            }
            Cause::NoAtoms => "got no answer, because the node has too few free atoms",
            Cause::NoCookie => {
                "got no answer, because the node's cookie is nocookie, which protects no secret"
            }
            Cause::OtherKey => {
                "got an answer that our cookie does not decrypt, as when the node's cookie has \
                 just changed"
            }
            Cause::NoScript => "got no answer, because the node does not evaluate our script",
            Cause::Failed => "failed on the node",
        })
    }
}

/// Something that a node may fail to tell although it answers other questions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    Applications,
    Connections,
    Cookie,
    PeerCookies,
    CookieFile,
    Gossip,
    SecretVariable,
    Limits,
    Peers,
    Mnesia,
    Libraries,
    Tls,
    Swarm,
    Streams,
    Discovery,
}

impl fmt::Display for Topic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Topic::Applications => "its applications",
            Topic::Connections => "its connections",
            Topic::Cookie => "its cookie",
            Topic::PeerCookies => "its cookies for other nodes",
            Topic::SecretVariable => "its variable EX_ESDB_CLUSTER_SECRET",
            Topic::CookieFile => "its cookie file",
            Topic::Gossip => "its gossip settings",
            Topic::Limits => "its memory and limits",
            Topic::Peers => "its peers",
            Topic::Mnesia => "Mnesia",
            Topic::Libraries => "its libraries",
            Topic::Tls => "its TLS options",
            Topic::Swarm => "Swarm",
            Topic::Streams => "the versions in its streams",
            Topic::Discovery => "its strategies for discovery",
        })
    }
}
