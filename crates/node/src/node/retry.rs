//! Says of each error whether a retry can help, and whether the other side may have acted.

use super::{ConnectError, Error, ParentError, StartError, ViaError};
use crate::cluster::Refusal;
#[cfg(feature = "eventstore")]
use crate::eventstore::{AppendError, BackupError, StoreError};
use crate::otp::erpc::RpcError;
use crate::otp::eval::EvalError;
use crate::otp::gen_server::{self, CallError};
use crate::otp::pg::JoinError;
use crate::otp::pubsub::PubSubError;
use crate::otp::registry::RegistryError;
use crate::otp::supervisor::SupervisorError;
use crate::runtime::{DialError, NotJoined, SendError, SpawnError};
use crate::term::Term;

impl Error {
    /// Returns whether the same request may succeed later, for example after a timeout or a lost
    /// connection. Returns `false` if the program or a setting must change first, or if the called
    /// code raised an exception.
    ///
    /// Repeat such a request only if it [has had no effect](Error::may_have_acted), or if doing it
    /// twice does no harm.
    ///
    /// ```
    /// use beamlink::{Error, otp::erpc::RpcError};
    ///
    /// let error = Error::from(RpcError::Timeout(std::time::Duration::from_secs(5)));
    /// assert!(error.is_transient() && error.may_have_acted());
    /// ```
    pub fn is_transient(&self) -> bool {
        self.class().0
    }

    /// Returns whether the request may have had an effect, or may still have one.
    ///
    /// `false` guarantees that it has none. `true` means only that an effect cannot be ruled out.
    /// Only a visitor that [reconnects](super::Connect::reconnect) tells a call to a node that is
    /// not connected from a call whose reply was lost.
    pub fn may_have_acted(&self) -> bool {
        self.class().1
    }

    /// Returns the answer, if a call has succeeded and the answer did not fit its type.
    pub fn answer(&self) -> Option<&Term> {
        match self {
            Error::Call(error) | Error::Registry(RegistryError::Call(error)) => error.answer(),
            Error::Rpc(error) => error.answer(),
            Error::Eval(error) => error.answer(),
            _ => None,
        }
    }

    fn class(&self) -> Class {
        match self {
            Error::Name(_) | Error::Register(_) | Error::Serialize(_) | Error::Parse(_) => INVALID,
            Error::Eval(error) => of_eval(error),
            Error::Start(StartError::Listen { .. } | StartError::Epmd(_)) => UNAVAILABLE,
            Error::Start(StartError::NameElsewhere { .. }) => UNAVAILABLE,
            Error::Parent(ParentError::Lost(_) | ParentError::Crashed { .. }) => FAILED,
            Error::Start(_) | Error::Parent(_) => INVALID,
            Error::Connect(error) => of_connect(error),
            Error::Dial(error) => of_dial(error),
            Error::NotJoined(error) => of_joining(error),
            Error::PubSub(PubSubError::NotJoined(error)) => (of_joining(error).0, true),
            Error::Call(error) | Error::Registry(RegistryError::Call(error)) => of_call(error),
            Error::Rpc(error) | Error::Registry(RegistryError::Rpc(error)) => of_rpc(error),
            Error::Send(error)
            | Error::PubSub(PubSubError::Send(error))
            | Error::Registry(RegistryError::Send(error)) => of_send(error),
            Error::Registry(RegistryError::Refused(_)) => INVALID,
            Error::Registry(_) | Error::Supervisor(SupervisorError::Restarting) => UNAVAILABLE,
            Error::PubSub(PubSubError::Unreachable(_) | PubSubError::Unconfirmed(_)) => UNKNOWN,
            Error::PubSub(PubSubError::NotForwarded(_)) => UNKNOWN,
            Error::Join(JoinError::Unconfirmed(_)) => UNKNOWN,
            Error::PubSub(PubSubError::Unanswered(_) | PubSubError::NotRunning(_)) => UNKNOWN,
            Error::PubSub(_) | Error::Join(_) => INVALID,
            Error::Spawn(SpawnError::NoConnection(_)) => UNKNOWN,
            Error::Spawn(SpawnError::NotStarted(why)) if why.as_str() == BUSY => UNAVAILABLE,
            Error::Spawn(_) => INVALID,
            Error::Server(gen_server::StartError::Init(_)) | Error::Child(_) => FAILED,
            Error::Supervisor(SupervisorError::NotStarted(_)) => FAILED,
            Error::Server(_) | Error::Supervisor(_) => INVALID,
            Error::Subscription(_) | Error::Deserialize(_) | Error::Other(_) => FAILED,
            #[cfg(feature = "eventstore")]
            // Assume that the request may have had an effect, because a snapshot or a part of an
            // import may have been stored.
            Error::Store(error) | Error::Backup(BackupError::Store(error)) => {
                (is_transient(error), true)
            }
            #[cfg(feature = "eventstore")]
            Error::Append(error) => match error {
                AppendError::NotStored(error) => (is_transient(error), false),
                AppendError::WrongVersion { .. } | AppendError::Count(_) => INVALID,
                AppendError::Unknown { .. } => UNKNOWN,
                AppendError::Partial { .. } => FAILED,
            },
            #[cfg(feature = "eventstore")]
            Error::Backup(BackupError::Exists(_)) | Error::Payload(_) => INVALID,
            #[cfg(feature = "eventstore")]
            Error::Backup(_) => FAILED,
        }
    }
}

/// Implements `is_transient` and `may_have_acted` of [`Error`] for a more specific error type, by
/// its function `$class`. If `$variant` is given, it also implements `answer`.
macro_rules! questions_of {
    ($type:ident, $class:ident $(, $variant:ident)?) => {
        impl $type {
            /// See [`Error::is_transient`].
            pub fn is_transient(&self) -> bool {
                $class(self).0
            }

            /// See [`Error::may_have_acted`].
            pub fn may_have_acted(&self) -> bool {
                $class(self).1
            }

            $(
                /// See [`Error::answer`].
                pub fn answer(&self) -> Option<&Term> {
                    match self {
                        $type::$variant(error) => error.answer(),
                        _ => None,
                    }
                }
            )?
        }
    };
}

questions_of!(RpcError, of_rpc, Answer);
questions_of!(CallError, of_call, Answer);
questions_of!(EvalError, of_eval, Rpc);
questions_of!(SendError, of_send);
questions_of!(ConnectError, of_connect);

/// Whether an error is transient, and whether the other side may have acted.
type Class = (bool, bool);

const INVALID: Class = (false, false);
const UNAVAILABLE: Class = (true, false);
const UNKNOWN: Class = (true, true);
const FAILED: Class = (false, true);

const BUSY: &str = "system_limit";

fn of_connect(error: &ConnectError) -> Class {
    match error {
        ConnectError::Settings(_) => INVALID,
        ConnectError::NoNode(_) | ConnectError::Timeout(_) => UNAVAILABLE,
        ConnectError::Via(error) => of_via(error),
        ConnectError::Dial(error) => of_dial(error),
    }
}

fn of_dial(error: &DialError) -> Class {
    match error {
        DialError::Via { error, .. } => of_via(error),
        DialError::Stopped { .. } => INVALID,
        _ if Refusal::from(error).kind.wants_quiet() => INVALID,
        _ => UNAVAILABLE,
    }
}

fn of_joining(error: &NotJoined) -> Class {
    match error {
        NotJoined::NotBegun | NotJoined::NoPeers | NotJoined::Stopped => INVALID,
        NotJoined::HeartbeatsRejected | NotJoined::Refused { .. } => INVALID,
        NotJoined::NotFound | NotJoined::Unanswered(_) => UNAVAILABLE,
        NotJoined::Unreachable { .. } | NotJoined::Pending { .. } => UNAVAILABLE,
    }
}

fn of_via(error: &ViaError) -> Class {
    match error {
        ViaError::Empty | ViaError::NoInput | ViaError::Terminal | ViaError::NoRelay => INVALID,
        _ => UNAVAILABLE,
    }
}

fn of_call(error: &CallError) -> Class {
    match error {
        // Treat `noproc` as transient, because a server that has exited is usually restarted. The
        // call may still have had an effect: the server may have received it, and then exited with
        // the reason `noproc` itself.
        CallError::NoProcess(_) => UNKNOWN,
        CallError::NodeDown(_) | CallError::Timeout(_) | CallError::Exit(_) => UNKNOWN,
        CallError::NotSent(_, error) => of_connect(error),
        CallError::Request(_) => INVALID,
        CallError::Answer(_) => FAILED,
    }
}

fn of_eval(error: &EvalError) -> Class {
    match error {
        EvalError::Syntax(_) => INVALID,
        EvalError::Rpc(error) => of_rpc(error),
    }
}

fn of_send(error: &SendError) -> Class {
    match error {
        SendError::NotConnected(_) => UNAVAILABLE,
        SendError::NotJoined(_) => UNKNOWN,
        SendError::Encode(_) => INVALID,
    }
}

fn of_rpc(error: &RpcError) -> Class {
    let stopping = Term::tuple(["shutdown", "not_started"].map(Term::atom));
    match error {
        RpcError::Undefined { .. } | RpcError::Arguments(_) | RpcError::RunsNoCode(_) => INVALID,
        RpcError::NotStarted(why) if why.as_str() == BUSY => UNAVAILABLE,
        RpcError::NotStarted(_) => INVALID,
        RpcError::NotSent(_, error) => of_connect(error),
        RpcError::Exit(reason) if *reason == stopping => UNAVAILABLE,
        RpcError::Timeout(_) | RpcError::NoConnection(_) | RpcError::Signal(_) => UNKNOWN,
        RpcError::Throw(_) | RpcError::Exit(_) | RpcError::Error { .. } => FAILED,
        RpcError::Answer(_) => FAILED,
    }
}

#[cfg(feature = "eventstore")]
fn is_transient(error: &StoreError) -> bool {
    use StoreError::{Failed, NoLeader, NoQuorum, NoWorker, NotConnected, Timeout};

    matches!(
        error,
        NotConnected | NoQuorum { .. } | NoLeader | NoWorker(_) | Timeout(_) | Failed { .. }
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::term::Atom;

    #[test]
    fn only_a_request_that_has_not_run_is_safe_to_repeat() {
        let (node, busy) = (Atom::from_static("a@b"), Atom::from_static(BUSY));
        let peer = node.as_str().parse().unwrap();
        let cases: [(Error, bool, bool); 7] = [
            (SendError::NotConnected(node.clone()).into(), true, false),
            (RpcError::NotStarted(busy).into(), true, false),
            (CallError::NodeDown(node).into(), true, true),
            (CallError::Timeout(Duration::ZERO).into(), true, true),
            (
                EvalError::Rpc(RpcError::Throw(Term::nil())).into(),
                false,
                true,
            ),
            (DialError::Stopped { peer }.into(), false, false),
            (std::io::Error::other("unknown").into(), false, true),
        ];
        for (error, is_transient, may_have_acted) in cases {
            let found = (error.is_transient(), error.may_have_acted());
            assert_eq!(found, (is_transient, may_have_acted), "{error}");
        }
    }
}
