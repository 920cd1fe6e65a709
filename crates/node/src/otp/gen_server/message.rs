//! What comes to a `gen_server`: calls, casts, system messages, and anything else. Requests are not decoded here.

use std::fmt::Display;

use bytes::{BufMut, BytesMut};

use crate::dist::Payload;
use crate::log;
use crate::runtime::{Body, Destination, Process, Runtime, SendError};
use crate::term::{Decoder, Encode, Pid, Pieces, Reference, SerializeError, Term};

/// A call that waits for its reply.
#[derive(Debug, Clone, PartialEq)]
pub struct Call {
    from: Pid,
    /// To be echoed exactly: a reference, `[alias|Ref]`, `{Ref, Node}` or `[[alias|Alias]|Ref]`.
    tag: Term,
}

impl Call {
    /// Returns the caller.
    pub fn from(&self) -> &Pid {
        &self.from
    }

    /// Sends `value` as the reply (`{Tag, value}`), with `pid` as the sender.
    ///
    /// If the caller supplied an alias, the reply goes to that alias. A late reply is then
    /// discarded instead of staying in the caller's mailbox.
    ///
    /// # Errors
    /// Fails if the caller's node is no longer connected, or if the value cannot be encoded.
    pub async fn reply(
        &self,
        runtime: &Runtime,
        pid: &Pid,
        value: &dyn Encode,
    ) -> Result<(), SendError> {
        let to = self.destination();
        let tagged = Tagged {
            tag: &self.tag,
            value,
        };
        runtime.reply(pid, &to, &tagged).await
    }

    /// The same for a service of this node: it never waits, so that a peer that does not read holds up nobody else.
    pub(crate) fn answer(self, process: &Process, value: &Term) {
        let to = self.destination();
        let tagged = Term::tuple([self.tag, value.clone()]);
        process.runtime().answer(process.pid(), &to, tagged);
    }

    /// Where the reply goes.
    fn destination(&self) -> Destination {
        match alias(&self.tag) {
            Some(alias) => Destination::Alias(alias.clone()),
            None => Destination::Pid(self.from.clone()),
        }
    }

    /// `{Pid, Tag}`
    fn of(term: &Term) -> Option<Call> {
        match term.as_tuple()? {
            [Term::Pid(from), tag] => Some(Call {
                from: from.clone(),
                tag: tag.clone(),
            }),
            _ => None,
        }
    }
}

/// `{Tag, Value}`, written without a tree.
struct Tagged<'a> {
    tag: &'a Term,
    value: &'a dyn Encode,
}

impl Encode for Tagged<'_> {
    fn encode_to(&self, out: &mut BytesMut) -> Result<(), SerializeError> {
        out.put_slice(&PAIR);
        self.tag.encode_to(out)?;
        self.value.encode_to(out)
    }

    fn encode_in_pieces(&self, out: &mut Pieces) -> Result<(), SerializeError> {
        out.buffer().put_slice(&PAIR);
        self.tag.encode_to(out.buffer())?;
        self.value.encode_in_pieces(out)
    }
}

/// A tuple of two, and of three.
const PAIR: [u8; 2] = [104, 2];
const TRIPLE: [u8; 2] = [104, 3];

/// An incoming message, classified according to the GenServer protocol.
#[derive(Debug, Clone)]
pub enum Message {
    /// A request that expects a reply: `{'$gen_call', {Pid, Tag}, Request}`.
    Call(Call, Body),
    /// A request that expects no reply: `{'$gen_cast', Request}`.
    Cast(Body),
    /// A debugging or control request from OTP's `sys` module: `{system, {Pid, Tag}, Request}`.
    System(Call, Body),
    /// Anything else.
    Info(Body),
}

impl Message {
    /// Classifies `body`, without decoding the request in it.
    pub fn of(body: Body) -> Message {
        let known = match &body {
            Body::Encoded(payload) => encoded(payload),
            Body::Term(term) => plain(term),
        };
        known.unwrap_or(Message::Info(body))
    }
}

fn encoded(payload: &Payload) -> Option<Message> {
    let bytes = payload.bytes();
    let is_call = bytes.starts_with(&TRIPLE);
    if !is_call && !bytes.starts_with(&PAIR) {
        return None;
    }
    let mut decoder = Decoder::new(bytes.slice(PAIR.len()..));
    let head = decoder.term().ok()?;
    match (head.as_atom()?, is_call) {
        ("$gen_cast", false) => Some(Message::Cast(rest(&decoder))),
        ("$gen_call", true) => {
            let call = Call::of(&decoder.term().ok()?)?;
            Some(Message::Call(call, rest(&decoder)))
        }
        ("system", true) => {
            let call = Call::of(&decoder.term().ok()?)?;
            Some(Message::System(call, rest(&decoder)))
        }
        _ => None,
    }
}

fn rest(decoder: &Decoder) -> Body {
    Body::Encoded(Payload::from(decoder.remaining()))
}

fn plain(term: &Term) -> Option<Message> {
    let body = |term: &Term| Body::Term(term.clone());
    match term.as_tuple()? {
        [head, request] if head.as_atom() == Some("$gen_cast") => {
            Some(Message::Cast(body(request)))
        }
        [head, from, request] if head.as_atom() == Some("$gen_call") => {
            Some(Message::Call(Call::of(from)?, body(request)))
        }
        [head, from, request] if head.as_atom() == Some("system") => {
            Some(Message::System(Call::of(from)?, body(request)))
        }
        _ => None,
    }
}

/// The alias in a tag, if it has one.
fn alias(mut tag: &Term) -> Option<&Reference> {
    while let Term::Improper(list) = tag {
        match list.as_slice() {
            [head, Term::Ref(alias)] if head.as_atom() == Some("alias") => return Some(alias),
            [inner, _] => tag = inner,
            _ => return None,
        }
    }
    None
}

/// What a caller hears in place of an answer: `{error, {Kind, Text}}`.
pub(super) fn refusal(kind: &'static str, error: &dyn Display) -> Term {
    let reason = Term::tuple([Term::atom(kind), Term::from(error.to_string())]);
    Term::tuple([Term::atom("error"), reason])
}

/// Ignores the error: nobody waits for a reply that cannot be sent.
pub(crate) fn sent(result: Result<(), SendError>) {
    if let Err(error) = result {
        log!(debug, %error, "an answer was not sent");
    }
}
