//! Control messages: the signals that processes on different nodes send each other
//! ("Protocol between Connected Nodes" in the Erlang Distribution Protocol).
//!
//! The table in this file says what each message consists of. [`Control`], its readers and its writer are made from it.

// To add a control message:
//
// 1. Add a row to the table below. The enum `Control`, its readers and its writer are generated
//    from it.
// 2. Run `cargo check`. The compiler names the two places that must handle the message.
// 3. Add an example to `controls` in `crates/wire/src/dist/tests.rs`, and a row to section 3.4 of
//    docs/PROTOCOL.md.
// 4. Run `cargo test --lib dist`.

mod altact_sig;
mod element;
mod spawn_reply;
mod spawn_request;
mod unlink_id;

use bytes::BytesMut;

use crate::term::{Atom, EncodeError, Fields, Part, Pid, Reference, Term};
use element::Element;
pub use spawn_reply::Spawned;
pub use spawn_request::Spawn;

/// The error returned when a term is not a valid control message. Like a BEAM, beamlink closes the
/// connection in each of these cases.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ControlError {
    /// The term is not a tuple that begins with a small integer.
    #[error("a control message must be a tuple that begins with its operation")]
    Shape,
    /// The operation code is unknown, or is the obsolete code 5.
    #[error("operation {0} is unknown")]
    Operation(i64),
    /// The operation is known, but its arguments are invalid.
    #[error("operation {0} has invalid arguments")]
    Arguments(i64),
}

/// The process or name that a signal concerns.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Target {
    /// A process.
    Pid(Pid),
    /// A registered name on the node that the signal goes to, or comes from.
    Name(Atom),
    /// An alias of a process.
    Alias(Reference),
}

/// Makes [`Control`], its readers and its writer from a table. The rows under `plain` look like this:
///
/// ```text
/// Name { field: Type, … } = (operation, element, …) | (operation, element, …) + payload;
/// ```
///
/// - An element is the name of a field, or `_` for one without a meaning, which is written as the atom `''`.
/// - The tuple after `|` has a token for sequential tracing. It is read, and the token is ignored. It is never written.
/// - `+ payload` says which term follows the message.
///
/// The rows under `special` are for messages whose elements are not their fields one by one. They name the module that reads and
/// writes them.
macro_rules! controls {
    (
        plain {$(
            $(#[$doc:meta])*
            $name:ident { $($field:ident: $type:ty),* } =
                ($operation:literal $(, $element:tt)*) $(| ($traced:literal $(, $traced_element:tt)*))?
                $(+ $payload:ident)?;
        )*}
        special {$(
            $(#[$special_doc:meta])*
            $special:ident $(($content:ident: $content_type:ty))? $({ $($part:ident: $part_type:ty),* })? =
                $($number:literal)|+ by $module:ident
                $(+ $special_payload:ident)?;
        )*}
    ) => {
        /// A control message: the part of a signal that gives its type, sender and recipient.
        ///
        /// Sequential trace tokens (`seq_trace`) are ignored and never sent. Large fields are boxed
        /// to keep the message cheap to move.
        #[derive(Debug, Clone, PartialEq)]
        #[allow(missing_docs, reason = "the fields are those of the protocol's description")]
        pub enum Control {
            $(
                $(#[$doc])*
                #[doc = concat!(
                    "\n\nOperation ", $operation $(, ", or ", $traced, " with a token")?
                    $(, ". *Payload*: the ", stringify!($payload))?, ".",
                )]
                $name { $($field: $type),* },
            )*
            $(
                $(#[$special_doc])*
                #[doc = concat!("\n\nOperations:" $(, " ", $number)+ $(, ". *Payload*: the ", stringify!($special_payload))?, ".")]
                $special $(($content_type))? $({ $($part: $part_type),* })?,
            )*
        }

        impl Control {
            /// The names of all control messages.
            #[cfg(test)]
            pub(super) const NAMES: &[&str] = &[$(stringify!($name),)* $(stringify!($special)),*];

            /// Returns whether a payload follows this control message.
            pub fn has_payload(&self) -> bool {
                match self {
                    $(Control::$name { .. } => is_given!($($payload)?),)*
                    $(Control::$special { .. } => is_given!($($special_payload)?),)*
                }
            }

            /// Whether a message begins with this operation.
            fn is_known(operation: i64) -> bool {
                matches!(operation, $($operation $(| $traced)?)|* $(| $($number)|+)*)
            }

            /// Reads a message from the elements of its tuple, the operation included.
            fn read(tuple: &[Term]) -> Option<Control> {
                Some(match tuple {
                    $(
                        [Term::Int($operation) $(, $element)*] $(| [Term::Int($traced) $(, $traced_element)*])? => {
                            Control::$name { $($field: Element::read($field)?),* }
                        }
                    )*
                    $([Term::Int($($number)|+), ..] => $module::read(tuple)?,)*
                    _ => return None,
                })
            }

            /// Reads a message straight from its bytes, without the version byte, and returns its length, too. It knows only the
            /// forms that current nodes send often. `None` is not an error: use [`Control::from_term`] then.
            pub(super) fn at_once(bytes: &[u8]) -> Option<(Control, usize)> {
                let mut fields = Fields::new(bytes);
                let (arity, operation) = (usize::from(fields.tuple()?), fields.integer()?);
                let control = match operation {
                    $($operation if arity == [$operation $(, element!(count $element))*].len() => {
                        $(element!(take $element, fields);)*
                        Control::$name { $($field),* }
                    })*
                    _ => return None,
                };
                Some((control, fields.position()))
            }

            /// Writes the message without the version byte.
            ///
            /// # Errors
            /// See [`Term::encode`]. Only an exit reason in the message can cause an error.
            pub fn encode(&self, out: &mut BytesMut) -> Result<(), EncodeError> {
                match self {
                    $(Control::$name { $($field),* } => {
                        write(&[Part::Int($operation) $(, element!(part $element))*], out)
                    })*
                    $(Control::$special $(($content))? $({ $($part),* })? => {
                        $module::write($($content,)? $($($part,)*)? out)
                    })*
                }
            }
        }
    };
}

/// What the readers and the writer do with one element of a row: a field, or `_`.
macro_rules! element {
    (count $element:tt) => {
        0
    };
    (take _, $fields:ident) => {
        $fields.atom()?;
    };
    (take $field:ident, $fields:ident) => {
        let $field = Element::take(&mut $fields)?;
    };
    (part _) => {
        Part::Word("")
    };
    (part $field:ident) => {
        Element::part($field)
    };
}

/// Whether a row has a payload.
macro_rules! is_given {
    () => {
        false
    };
    ($payload:ident) => {
        true
    };
}

controls! {
    plain {
        /// LINK: `from` links itself to `to`.
        Link { from: Pid, to: Pid } = (1, from, to);
        /// SEND: a message that does not name its sender.
        Send { to: Pid } = (2, _, to) | (12, _, to, _) + message;
        /// EXIT: `from` exited, and `to` is linked to it.
        Exit { from: Pid, to: Pid, reason: Box<Term> } = (3, from, to, reason) | (13, from, to, _, reason);
        /// REG_SEND: a message to a registered name.
        RegSend { from: Pid, to: Atom } = (6, from, _, to) | (16, from, _, to, _) + message;
        /// GROUP_LEADER: `leader` becomes the group leader of `to`.
        GroupLeader { leader: Pid, to: Pid } = (7, leader, to);
        /// EXIT2: `from` called `exit/2`.
        Exit2 { from: Pid, to: Pid, reason: Box<Term> } = (8, from, to, reason) | (18, from, to, _, reason);
        /// MONITOR_P: `from` monitors `to`.
        MonitorP { from: Pid, to: Target, reference: Box<Reference> } = (19, from, to, reference);
        /// DEMONITOR_P: `from` stops monitoring `to`.
        DemonitorP { from: Pid, to: Target, reference: Box<Reference> } = (20, from, to, reference);
        /// MONITOR_P_EXIT: the monitored process `from` exited.
        MonitorPExit { from: Target, to: Pid, reference: Box<Reference>, reason: Box<Term> } =
            (21, from, to, reference, reason);
        /// SEND_SENDER: a message to a process.
        SendSender { from: Pid, to: Pid } = (22, from, to) | (23, from, to, _) + message;
        /// PAYLOAD_EXIT: `from` exited, and `to` is linked to it.
        PayloadExit { from: Pid, to: Pid } = (24, from, to) | (25, from, to, _) + reason;
        /// PAYLOAD_EXIT2: `from` called `exit/2`.
        PayloadExit2 { from: Pid, to: Pid } = (26, from, to) | (27, from, to, _) + reason;
        /// PAYLOAD_MONITOR_P_EXIT: the monitored process `from` exited.
        PayloadMonitorPExit { from: Target, to: Pid, reference: Box<Reference> } = (28, from, to, reference) + reason;
        /// ALIAS_SEND: a message to an alias.
        AliasSend { from: Pid, to: Reference } = (33, from, to) | (34, from, to, _) + message;
        /// UNLINK_ID_ACK: the answer to [`Control::UnlinkId`].
        UnlinkIdAck { id: u64, from: Pid, to: Pid } = (36, id, from, to);
    }
    special {
        /// SPAWN_REQUEST: asks for a new process.
        SpawnRequest(request: Box<Spawn>) = 29 | 30 by spawn_request + arguments;
        /// SPAWN_REPLY: the result of a [`Control::SpawnRequest`].
        SpawnReply { reference: Box<Reference>, to: Pid, link: bool, monitor: bool, result: Spawned } = 31 | 32 by spawn_reply;
        /// UNLINK_ID: `from` removes its link to `to`. With the id 0 it is UNLINK, which has no id and is not acknowledged. Nodes
        /// without the flag UNLINK_ID send it.
        UnlinkId { id: u64, from: Pid, to: Pid } = 4 | 35 by unlink_id;
        /// ALTACT_SIG_SEND: a message or an exit signal with options. The payload of an exit signal is its reason.
        AltactSig { from: Pid, to: Target, exit: bool, priority: bool } = 37 by altact_sig + message;
    }
}

impl Control {
    /// Reads a control message.
    ///
    /// # Errors
    /// See [`ControlError`]. Close the connection after any of them, because what follows cannot be trusted.
    pub fn from_term(term: &Term) -> Result<Control, ControlError> {
        let Some(tuple @ [Term::Int(operation), ..]) = term.as_tuple() else {
            return Err(ControlError::Shape);
        };
        if !Control::is_known(*operation) {
            return Err(ControlError::Operation(*operation));
        }
        Control::read(tuple).ok_or(ControlError::Arguments(*operation))
    }

    /// Returns the process that sent the signal, or `None` if the message does not name it.
    pub fn sender(&self) -> Option<&Pid> {
        match self {
            Control::Link { from, .. }
            | Control::Exit { from, .. }
            | Control::RegSend { from, .. }
            | Control::Exit2 { from, .. }
            | Control::MonitorP { from, .. }
            | Control::DemonitorP { from, .. }
            | Control::SendSender { from, .. }
            | Control::PayloadExit { from, .. }
            | Control::PayloadExit2 { from, .. }
            | Control::AliasSend { from, .. }
            | Control::UnlinkId { from, .. }
            | Control::UnlinkIdAck { from, .. }
            | Control::AltactSig { from, .. } => Some(from),
            Control::MonitorPExit { from, .. } | Control::PayloadMonitorPExit { from, .. } => {
                match from {
                    Target::Pid(from) => Some(from),
                    Target::Name(_) | Target::Alias(_) => None,
                }
            }
            Control::SpawnRequest(spawn) => Some(&spawn.from),
            Control::Send { .. } | Control::GroupLeader { .. } | Control::SpawnReply { .. } => None,
        }
    }
}

/// Writes a tuple of these elements.
fn write(elements: &[Part<'_>], out: &mut BytesMut) -> Result<(), EncodeError> {
    // The cast to `u8` is safe, because every control message has fewer than ten elements.
    Part::write(&[Part::Tuple(elements.len() as u8)], out)?;
    Part::write(elements, out)
}
