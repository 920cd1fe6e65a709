//! Answers the requests to an EPMD: which client may request what, and what happens to the connection. It does no I/O.

use super::codec::{CodecError, CodecFault, Request};
use super::registry::Registry;
use super::reply::{AliveReply, PortReply};

/// The client that sent a request to EPMD.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Asker {
    /// Whether the request comes from this host; only then may it change anything.
    pub local: bool,
    /// A number that no other open connection has.
    pub connection: u64,
}

/// What to do with the connection that brought a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// Write these bytes and close the connection. A BEAM waits up to 7 s for it to close.
    Reply(Vec<u8>),
    /// Send the reply in one write, and keep the connection open. Unregister the name when the
    /// client closes the connection or sends more data.
    Registered {
        /// The bytes to write.
        reply: Vec<u8>,
        /// The name that now belongs to the connection.
        name: String,
    },
    /// The name is already registered. Send the reply, and then treat the connection as idle: close
    /// it no later than one that has sent no request.
    Taken {
        /// The bytes to write.
        reply: Vec<u8>,
        /// The name that was asked for.
        name: String,
    },
    /// Close without an answer, as epmd does.
    Refuse(Refusal),
}

/// Why a request is not answered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The bytes are not a valid request.
    #[error("sent something other than an EPMD request: {0}")]
    Malformed(#[from] CodecError),
    /// The named request came from another host, but only local clients may send it.
    #[error("requested {0} from another host, but only this host may do that")]
    OffHost(&'static str),
    /// The request is STOP, which is not supported. OTP's `epmd` accepts it only with
    /// `-relaxed_command_check`.
    #[error("asked to stop the node {0:?}, which this EPMD does not support")]
    Stop(String),
}

/// Handles one request to an EPMD that listens on `epmd_port`.
///
/// `body` is the request without its two-byte length prefix. `seed` is a random number, from which
/// the first creation of a new name is derived.
///
/// The reply to KILL is always `NO`, because this process is itself a node. OTP's `epmd` replies
/// the same while a node is registered.
pub fn answer(
    registry: &mut Registry,
    body: &[u8],
    asker: Asker,
    epmd_port: u16,
    seed: u32,
) -> Answer {
    let request = match Request::decode(body) {
        Ok(request) => request,
        Err(error) => {
            let reply = overlong_name(body, &error).filter(|_| asker.local);
            return reply.map_or(Answer::Refuse(error.into()), |it| {
                Answer::Reply(it.encode())
            });
        }
    };
    let host_only = match request {
        Request::PortPlease2(_) | Request::Names => None,
        Request::Alive2(_) => Some("ALIVE2"),
        Request::Dump => Some("DUMP"),
        Request::Kill => Some("KILL"),
        Request::Stop(_) => Some("STOP"),
    };
    if let (Some(what), false) = (host_only, asker.local) {
        return Answer::Refuse(Refusal::OffHost(what));
    }
    match request {
        Request::Alive2(entry) => {
            let (name, wide) = (entry.name.clone(), entry.highest_version >= 6);
            match registry.register(entry, asker.connection, seed) {
                Ok(creation) => Answer::Registered {
                    reply: AliveReply {
                        result: 0,
                        creation,
                        wide,
                    }
                    .encode(),
                    name,
                },
                Err(_) => Answer::Taken {
                    reply: AliveReply::refused(wide).encode(),
                    name,
                },
            }
        }
        Request::PortPlease2(name) => {
            let found = registry.lookup(&name).cloned();
            match found
                .map_or(PortReply::Unknown(1), PortReply::Found)
                .encode()
            {
                Ok(reply) => Answer::Reply(reply),
                Err(error) => Answer::Refuse(error.into()),
            }
        }
        Request::Names => Answer::Reply(registry.names(epmd_port).encode()),
        Request::Dump => Answer::Reply(registry.dump(epmd_port)),
        Request::Kill => Answer::Reply(b"NO".to_vec()),
        Request::Stop(name) => Answer::Refuse(Refusal::Stop(name)),
    }
}

/// Returns the reply to an ALIVE2 whose name is too long. epmd refuses it like one that is taken.
fn overlong_name(body: &[u8], error: &CodecError) -> Option<AliveReply> {
    match (body, &error.fault) {
        ([b'x', _, _, _, _, high, low, ..], CodecFault::NameLength(_)) => {
            Some(AliveReply::refused(u16::from_be_bytes([*high, *low]) >= 6))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
