//! The message by which Phoenix.PubSub forwards a broadcast to another node: `{forward_to_local, Topic, Message, Dispatcher}`.

use bytes::{BufMut, Bytes, BytesMut};
use serde::Serialize;

use crate::dist::Payload;
use crate::term::{
    Decoder, Encode, Part, SerializeError, Term, Typed, append, has_written_record, skip,
};

/// Lets each subscriber have the message as it is.
pub(super) const PLAIN: &str = "Elixir.Phoenix.PubSub";
/// Lets channels pass the message to their browsers.
pub(super) const CHANNELS: &str = "Elixir.Phoenix.Channel.Server";
/// How the names of the structs begin that channels take for their own messages.
const SOCKET: &str = "Elixir.Phoenix.Socket.";

/// A message that was encoded once for all nodes.
#[derive(Debug, Clone)]
pub(super) enum Content {
    Encoded(Bytes),
    /// It has a record of OTP 29 in it. It must be encoded for each node, because older ones do not know records.
    Record(Term),
}

impl Content {
    pub(super) fn of(message: &(impl Serialize + Sync)) -> Result<Content, SerializeError> {
        // Reset the thread's flag for native records, which an earlier message may have set. The
        // check below must see only this message.
        has_written_record();
        let payload = Payload::of(&Typed(message))?;
        if has_written_record()
            && let Ok(term) = payload.clone().decode()
        {
            return Ok(Content::Record(term));
        }
        Ok(Content::Encoded(payload.bytes()))
    }

    /// Returns the message for the subscribers of this node.
    pub(super) fn payload(&self) -> Result<Payload, SerializeError> {
        match self {
            Content::Encoded(bytes) => Ok(Payload::from(bytes.clone())),
            Content::Record(term) => Payload::of(term),
        }
    }

    /// Returns whether it is a struct of `Phoenix.Socket`, such as `%Phoenix.Socket.Broadcast{}`.
    pub(super) fn is_socket_message(&self) -> bool {
        match self {
            Content::Encoded(bytes) => has_socket_struct(bytes).unwrap_or(false),
            Content::Record(Term::Map(map)) => {
                let module = map.get_atom("__struct__").and_then(Term::as_atom);
                module.is_some_and(|module| module.starts_with(SOCKET))
            }
            Content::Record(_) => false,
        }
    }
}

/// Looks for the key `__struct__` of a map without decoding the map.
fn has_socket_struct(bytes: &[u8]) -> Option<bool> {
    const MAP: u8 = 116;
    const KEY: &[u8] = b"\x77\x0a__struct__";
    let (&MAP, rest) = bytes.split_first()? else {
        return None;
    };
    let (count, mut rest) = rest.split_first_chunk::<4>()?;
    for _ in 0..u32::from_be_bytes(*count) {
        if let Some(value) = rest.strip_prefix(KEY) {
            // Skip the atom's tag and length, one byte each, to get to the name of the struct.
            return Some(value.get(2..)?.starts_with(SOCKET.as_bytes()));
        }
        for _key_and_value in 0..2 {
            rest = rest.get(skip(rest).ok()?..)?;
        }
    }
    Some(false)
}

/// What is sent to the worker of a PubSub.
pub(super) struct Forward<'a> {
    pub(super) topic: &'a str,
    pub(super) message: &'a Content,
    pub(super) dispatcher: &'static str,
}

impl Encode for Forward<'_> {
    fn encode_to(&self, out: &mut BytesMut) -> Result<(), SerializeError> {
        const BINARY: u8 = 109;
        Part::write(&[Part::Tuple(4), Part::Word("forward_to_local")], out)?;
        out.put_u8(BINARY);
        // The fallback value is never sent: a message with a topic of 4 GiB would be longer than a
        // frame can be.
        out.put_u32(u32::try_from(self.topic.len()).unwrap_or(u32::MAX));
        append(out, self.topic.as_bytes());
        match self.message {
            Content::Encoded(bytes) => append(out, bytes),
            Content::Record(term) => term.encode_to(out)?,
        }
        Ok(Part::write(&[Part::Word(self.dispatcher)], out)?)
    }
}

/// A broadcast of another node.
#[derive(Debug)]
pub(super) struct Forwarded {
    pub(super) topic: Bytes,
    /// The message, and what is behind it.
    rest: Bytes,
}

impl Forwarded {
    /// Reads the topic. `None` if it is not a broadcast.
    pub(super) fn of(payload: &Payload) -> Option<Forwarded> {
        let bytes = payload.bytes();
        if !bytes.starts_with(&[104, 4]) {
            return None;
        }
        let mut decoder = Decoder::new(bytes.slice(2..));
        if decoder.term().ok()?.as_atom() != Some("forward_to_local") {
            return None;
        }
        let Term::Binary(topic) = decoder.term().ok()? else {
            return None;
        };
        let rest = decoder.remaining();
        Some(Forwarded { topic, rest })
    }

    /// Returns the message. `None` if it is not a term.
    pub(super) fn message(&self) -> Option<Payload> {
        let length = skip(&self.rest).ok()?;
        Some(Payload::from(self.rest.slice(..length)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broadcast_is_read_as_it_was_written() {
        let message = Content::of(&("hi", 7)).unwrap();
        let forward = Forward {
            topic: "room:ä",
            message: &message,
            dispatcher: PLAIN,
        };
        let payload = Payload::of(&forward).unwrap();
        let shown = payload.clone().decode().unwrap().to_elixir().to_string();
        let expected = "{:forward_to_local, \"room:ä\", {\"hi\", 7}, Phoenix.PubSub}";
        assert_eq!(shown, expected);
        let forwarded = Forwarded::of(&payload).unwrap();
        assert_eq!(forwarded.topic, "room:ä".as_bytes());
        let heard = forwarded.message().unwrap().decode().unwrap();
        assert_eq!(heard, Term::tuple([Term::from("hi"), Term::from(7)]));
    }

    #[test]
    fn structs_of_sockets_are_recognized() {
        for (text, expected) in [
            ("%{__struct__: Phoenix.Socket.Broadcast, a: 1}", true),
            ("%{1 => [%{}], __struct__: Phoenix.Socket.Message}", true),
            ("%{__struct__: Phoenix.Sockets, a: 1}", false),
            ("%{a: Phoenix.Socket.Broadcast}", false),
            ("%{\"__struct__\" => Phoenix.Socket.Broadcast}", false),
            ("[Phoenix.Socket.Broadcast]", false),
            (
                "%{__struct__: Phoenix.Socket.Broadcast, a: #Record<430000000001770161770162>}",
                true,
            ),
            ("%{a: #Record<430000000001770161770162>}", false),
        ] {
            let message = Term::parse_elixir(text).unwrap();
            let content = Content::of(&message).unwrap();
            assert_eq!(content.is_socket_message(), expected, "{text}");
        }
    }
}
