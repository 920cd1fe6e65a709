//! Why a handshake fails, in words that say what to do.

use std::fmt;
use std::time::Duration;

use crate::NodeName;
use crate::dist::Flags;
use crate::tls::TlsError;

/// A step of the handshake, named after the message that is expected next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Stage {
    /// `send_name`, from the initiator.
    Name,
    /// `send_status`, from the acceptor.
    Status,
    /// The initiator's answer to the status `alive`.
    AliveReply,
    /// `send_challenge`, from the acceptor.
    Challenge,
    /// `send_challenge_reply`, from the initiator.
    ChallengeReply,
    /// `send_challenge_ack`, from the acceptor.
    ChallengeAck,
}

/// Returns the possible causes if the other side closes before it has said anything.
fn why_closed(stage: Stage) -> &'static str {
    match stage {
        Stage::Status => ": the node is stopping, or a tunnel or proxy cannot reach its port",
        _ => "",
    }
}

impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Stage::Name => "its name",
            Stage::Status => "its status",
            Stage::AliveReply => "its answer to 'alive'",
            Stage::Challenge => "its challenge",
            Stage::ChallengeReply => "its challenge reply",
            Stage::ChallengeAck => "its challenge ack",
        })
    }
}

/// Why a handshake failed. The messages call the peer `it`, so name the peer and its address when
/// you report this error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HandshakeError {
    /// The peer's digest does not match this node's cookie.
    #[error("cookie mismatch: its digest does not match our cookie")]
    CookieDiffers,
    /// The peer closed the connection after our digest, as a BEAM does if the cookies differ.
    #[error("cookie mismatch: it refused our digest")]
    CookieRefused,
    /// The peer sent back one of our own challenges. Answering it would let the peer authenticate
    /// without knowing the cookie.
    #[error(
        "it sent back one of our own challenges: somebody is trying to connect without the cookie"
    )]
    OwnChallenge,
    /// The peer lacks capability flags that this node requires.
    #[error("flags rejected: it lacks {0}; OTP 25 or later is needed")]
    FlagsMissing(Flags),
    /// The peer is dialling this node at the same time, and its attempt takes precedence.
    #[error("nok: it is already connecting to us")]
    Nok,
    /// The peer's list of allowed nodes excludes this node, or the peer requires a flag that this
    /// node does not offer.
    #[error(
        "not_allowed: it refuses our name (net_kernel:allow/1) or our flags; its log says which"
    )]
    NotAllowed,
    /// The acceptor already has a connection under the initiator's name. Either that connection
    /// still works, or another node uses the same name.
    #[error(
        "alive: it is already connected to a node with our name; is another node using that name?"
    )]
    Alive,
    /// The peer has the same name as this node.
    #[error("name taken: it has the same name as this node")]
    OwnName,
    /// The node that answered is not the one that was dialled.
    #[error("{}", wrong_name(.wanted, .got))]
    WrongName {
        /// The node that was dialled.
        wanted: NodeName,
        /// The node that answered.
        got: String,
    },
    /// The peer sent an unknown status.
    #[error("unknown status {0:?}")]
    UnknownStatus(String),
    /// The peer asked for a name, but the [`Acceptor`](super::Acceptor) was given none to assign. A
    /// running beamlink node always provides one.
    #[error("it requested a name (NAME_ME), but this node does not assign names")]
    Nameless,
    /// This node asked the peer for a name, but the peer replied with this status instead.
    #[error("it does not assign names to nodes without one (NAME_ME): it replied {0:?}")]
    NotNamed(String),
    /// A handshake message is malformed.
    #[error("malformed at byte {offset} of {stage}")]
    Malformed {
        /// The message that is malformed.
        stage: Stage,
        /// The position of the error, in bytes from the start of the message.
        offset: usize,
    },
    /// The peer requires TLS, but this node is not configured for it.
    #[error(
        "it speaks TLS: give its cluster's TLS options with --tls-optfile, or with --tls-cert, \
         --tls-key and --tls-ca"
    )]
    Tls,
    /// This node uses TLS, and the TLS handshake with the peer failed.
    #[error("TLS: {0}")]
    NoTls(TlsError),
    /// The program that answers is not an Erlang node.
    #[error("not an Erlang node: it sent {0:?}")]
    Garbage(String),
    /// The peer closed the connection at this stage.
    #[error("closed while we waited for {0}{cause}", cause = why_closed(*.0))]
    Closed(Stage),
    /// The peer did not respond in time.
    #[error(
        "silent for {limit:?} while we waited for {stage}: the node hangs, has no free file \
         descriptor, or another program is using its port"
    )]
    Silent {
        /// The message that was expected.
        stage: Stage,
        /// The timeout that elapsed.
        limit: Duration,
    },
}

fn wrong_name(wanted: &NodeName, got: &str) -> String {
    match got.split_once('@') {
        Some((name, _)) if name == wanted.name() => {
            format!("wrong name: that node is called {got}, not {wanted}")
        }
        _ => format!(
            "wrong node: {got} answered for {wanted}; its EPMD has a stale port, or its host name \
             resolves to the wrong address"
        ),
    }
}

impl HandshakeError {
    /// Creates the error for bytes that arrived instead of a handshake message.
    pub fn garbage(first_bytes: &[u8]) -> HandshakeError {
        // Recognize the start of a TLS record: the type handshake (22) or alert (21), and then the
        // major version 3.
        match first_bytes {
            [21 | 22, 3, ..] => HandshakeError::Tls,
            bytes => HandshakeError::Garbage(String::from_utf8_lossy(bytes).into_owned()),
        }
    }
}
