//! One error for programs that do several things.

use std::fmt;

#[cfg(feature = "eventstore")]
use crate::eventstore::{AppendError, BackupError, PayloadError, StoreError};
use crate::node::{ConnectError, ParentError, StartError, ViaError};
use crate::otp::erpc::RpcError;
use crate::otp::eval::EvalError;
use crate::otp::gen_server::{self, CallError};
use crate::otp::pg::JoinError;
use crate::otp::pubsub::{PubSubError, SubscriptionError};
use crate::otp::registry::RegistryError;
use crate::otp::supervisor::{ChildError, SupervisorError};
use crate::runtime::{DialError, Exit, NameError, NotJoined, SendError, SpawnError};
use crate::term::{AtomError, DecodeError, DeserializeError, ParseError, SerializeError, Term};
use crate::{NodeNameError, dist, epmd, gossip, otp, runtime, term, tls};

/// Any error of a node. A function that returns this type can use `?` on all operations of the
/// library.
///
/// It also converts into an [`Exit`], so a process or server can exit with it. If the called
/// process exited, its exit reason is passed on unchanged. A missing process, a timeout and a lost
/// connection become `noproc`, `timeout` and `{nodedown, Node}`, as in Erlang. Any other error
/// becomes `{rust_error, Text}`.
///
/// ```no_run
/// use std::time::Duration;
/// use beamlink::{Cookie, Error, Node};
///
/// async fn example() -> Result<(), Error> {
///     let app = "app@localhost".parse()?;
///     let node = Node::builder("zz_maint_rust@localhost").cookie(Cookie::new("clique")).start().await?;
///     node.connect(&app).await?;
///     let limit = Duration::from_secs(5);
///     let count: i64 = node.call_server(("counter", &app), &("add", 2), limit).await?;
///     println!("{count}");
///     Ok(())
/// }
/// ```
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A string is not a valid node name.
    #[error(transparent)]
    Name(#[from] NodeNameError),
    /// The node did not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The node has not joined its cluster.
    #[error(transparent)]
    NotJoined(#[from] NotJoined),
    /// Connecting to a peer failed.
    #[error(transparent)]
    Dial(#[from] DialError),
    /// A GenServer call failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// A remote function call failed.
    #[error(transparent)]
    Rpc(#[from] RpcError),
    /// Evaluating code on a peer failed.
    #[error(transparent)]
    Eval(#[from] EvalError),
    /// A message was not sent.
    #[error(transparent)]
    Send(#[from] SendError),
    /// A process was not registered.
    #[error(transparent)]
    Register(#[from] NameError),
    /// A process did not join a group.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// A PubSub broadcast or subscription failed.
    #[error(transparent)]
    PubSub(#[from] PubSubError),
    /// A subscription missed messages, or received one of an unexpected type.
    #[error(transparent)]
    Subscription(#[from] SubscriptionError),
    /// Looking up, calling or registering a `global` or `via` name failed.
    #[error(transparent)]
    Registry(#[from] RegistryError),
    /// A server did not start.
    #[error(transparent)]
    Server(#[from] gen_server::StartError),
    /// A process was not spawned on a peer.
    #[error(transparent)]
    Spawn(#[from] SpawnError),
    /// A value cannot be expressed as a term.
    #[error(transparent)]
    Serialize(#[from] SerializeError),
    /// A term cannot be converted to the requested Rust type.
    #[error(transparent)]
    Deserialize(#[from] DeserializeError),
    /// A string cannot be parsed as a term.
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// A request to an event store failed.
    #[cfg(feature = "eventstore")]
    #[error(transparent)]
    Store(#[from] StoreError),
    /// An append was not acknowledged.
    #[cfg(feature = "eventstore")]
    #[error(transparent)]
    Append(#[from] AppendError),
    /// An export or an import was not completed.
    #[cfg(feature = "eventstore")]
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The payload of an event cannot be converted to or from a Rust value.
    #[cfg(feature = "eventstore")]
    #[error(transparent)]
    Payload(#[from] PayloadError),
    /// A supervised program received no settings from its parent node, or cannot continue to serve
    /// it.
    #[error(transparent)]
    Parent(#[from] ParentError),
    /// A supervisor did not start, because one of its children did not.
    #[error(transparent)]
    Child(#[from] ChildError),
    /// A supervisor refused a request.
    #[error(transparent)]
    Supervisor(#[from] SupervisorError),
    /// [`connect`](crate::connect) has failed.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// Any other error of the library, or an I/O error. `downcast_ref` returns the original.
    #[error(transparent)]
    Other(Box<dyn std::error::Error + Send + Sync>),
}

/// Writes the message, because Rust prints an error that `main` returns in this form.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

macro_rules! other {
    ($($error:ty),+ $(,)?) => {
        $(impl From<$error> for Error {
            fn from(error: $error) -> Error {
                Error::Other(Box::new(error))
            }
        })+
        exit_from!($($error),+);
    };
}

impl From<ViaError> for Error {
    fn from(error: ViaError) -> Error {
        Error::Connect(error.into())
    }
}

impl From<DecodeError> for Error {
    fn from(error: DecodeError) -> Error {
        Error::Deserialize(error.into())
    }
}

impl From<AtomError> for Error {
    fn from(error: AtomError) -> Error {
        Error::Serialize(error.into())
    }
}

impl From<Error> for Exit {
    fn from(error: Error) -> Exit {
        let reason = match error {
            Error::Registry(RegistryError::Call(error)) => return error.into(),
            Error::Registry(RegistryError::Send(error)) => return error.into(),
            Error::Registry(RegistryError::Rpc(error)) => return error.into(),
            Error::Registry(RegistryError::NotRegistered(_)) => Term::atom("noproc"),
            Error::Call(CallError::Exit(reason)) => reason,
            Error::Call(CallError::NoProcess(_)) => Term::atom("noproc"),
            Error::Call(CallError::Timeout(_)) | Error::Rpc(RpcError::Timeout(_)) => {
                Term::atom("timeout")
            }
            Error::Call(CallError::NodeDown(node)) | Error::Send(SendError::NotConnected(node)) => {
                Term::tuple([Term::atom("nodedown"), Term::Atom(node)])
            }
            Error::Rpc(RpcError::NoConnection(node) | RpcError::NotSent(node, _))
            | Error::Call(CallError::NotSent(node, _)) => {
                Term::tuple([Term::atom("nodedown"), Term::Atom(node.atom().clone())])
            }
            Error::Rpc(RpcError::Exit(reason) | RpcError::Signal(reason)) => reason,
            Error::Rpc(RpcError::Error { reason, stack }) => Term::tuple([reason, stack]),
            error => Term::tuple([Term::atom("rust_error"), Term::from(error.to_string())]),
        };
        Exit::with(reason)
    }
}

macro_rules! exit_from {
    ($($error:ty),+ $(,)?) => {
        $(impl From<$error> for Exit {
            fn from(error: $error) -> Exit {
                Error::from(error).into()
            }
        })+
    };
}

exit_from!(
    NodeNameError,
    ConnectError,
    ViaError,
    DialError,
    CallError,
    RpcError,
    EvalError,
    SendError,
    NameError,
    JoinError,
    PubSubError,
    SubscriptionError,
    RegistryError,
    gen_server::StartError,
    SpawnError,
    SerializeError,
    DeserializeError,
    DecodeError,
    AtomError,
    ParseError,
    StartError,
    NotJoined,
    ParentError,
    ChildError,
    SupervisorError,
);
#[cfg(feature = "eventstore")]
exit_from!(StoreError, AppendError, BackupError, PayloadError);

other!(
    std::io::Error,
    dist::ControlError,
    dist::FrameError,
    dist::HandshakeError,
    epmd::AskError,
    epmd::CodecError,
    epmd::CodecFault,
    epmd::EpmdError,
    epmd::LookupError,
    epmd::NameInUse,
    epmd::Refusal,
    epmd::RegisterError,
    epmd::ServeError,
    epmd::UnknownMode,
    gossip::GossipError,
    gossip::Malformed,
    gossip::NameFault,
    gossip::SendError,
    gossip::Turn,
    otp::pubsub::PayloadError,
    otp::pubsub::PayloadFault,
    runtime::DownReason,
    runtime::HandshakeFailure,
    term::DeserializeFault,
    term::EncodeError,
    term::Fault,
    term::elixir::ValueError,
    tls::CertificateFault,
    tls::TlsError,
);
#[cfg(feature = "eetf")]
other!(term::EetfError);
#[cfg(feature = "eventstore")]
other!(crate::eventstore::FormatError);
#[cfg(feature = "kubernetes")]
other!(crate::discovery::UnknownKubernetesMode);
#[cfg(feature = "tls")]
other!(
    tls::InvalidFingerprint,
    tls::OptionFault,
    tls::PemFault,
    tls::TlsFileError,
);
