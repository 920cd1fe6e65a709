//! The messages that processes send and receive.

use serde::de::DeserializeOwned;

use crate::NodeName;
use crate::dist::Payload;
use crate::term::{
    Atom, DecodeError, DeserializeError, Fields, Pid, Reference, SerializeError, Term, deserialize,
    from_term,
};

/// The body of a message. It is decoded when the receiver asks for it.
#[derive(Debug, Clone)]
pub enum Body {
    /// A term that needs no decoding, from a process of this node.
    Term(Term),
    /// An encoded term, usually from a peer.
    Encoded(Payload),
}

impl Body {
    /// Returns the message as a term.
    ///
    /// # Errors
    /// Fails if a peer sent bytes that are not a term. The connection continues, because a BEAM of a later release may use tags
    /// that this library does not know.
    pub fn term(self) -> Result<Term, DecodeError> {
        match self {
            Body::Term(term) => Ok(term),
            Body::Encoded(payload) => payload.decode(),
        }
    }

    /// Returns the message as a Rust value, decoded directly from its bytes.
    ///
    /// # Errors
    /// Fails if the bytes are not a term, or not one that `T` accepts.
    pub fn typed<T: DeserializeOwned>(self) -> Result<T, DeserializeError> {
        match self {
            Body::Term(term) => from_term(&term),
            Body::Encoded(payload) => deserialize(&payload.bytes()),
        }
    }

    /// Deserializes the reply to a call as `T`. If the reply does not match `T`, the error contains
    /// the reply as a term.
    pub(crate) fn answer<T: DeserializeOwned>(self) -> Result<T, DeserializeError> {
        match self {
            Body::Term(term) => term.into_answer(),
            Body::Encoded(ref payload) => {
                deserialize(&payload.bytes()).map_err(|error| match self.term() {
                    Ok(answer) => error.with_answer(answer),
                    Err(_) => error,
                })
            }
        }
    }

    /// Returns the size that counts for the limit of a mailbox, in bytes.
    pub(crate) fn size(&self) -> usize {
        match self {
            // Count a decoded term as one byte, because measuring it would take too long.
            Body::Term(_) => 1,
            Body::Encoded(payload) => payload.len().max(1),
        }
    }
}

/// The reason of an exit signal or of a `DOWN` message.
#[derive(Debug, Clone)]
pub(crate) struct Reason {
    pub(crate) term: Term,
    /// The size that counts for the limit of a mailbox, in bytes.
    pub(crate) size: usize,
}

impl From<Term> for Reason {
    fn from(term: Term) -> Reason {
        Reason { term, size: 1 }
    }
}

/// A reason that cannot be decoded becomes `undecodable_reason`.
impl From<Body> for Reason {
    fn from(body: Body) -> Reason {
        let size = body.size();
        let term = body.term();
        Reason {
            term: term.unwrap_or_else(|_| Term::atom("undecodable_reason")),
            size,
        }
    }
}

/// Why a message was not sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SendError {
    /// The node is not connected, or its connection has ended meanwhile.
    #[error("not connected to {:?}: the message was not sent", .0.as_str())]
    NotConnected(Atom),
    /// A group's broadcast has reached only the members that this node knows. The node, which has
    /// this name, has not [joined](crate::Node::joined) a cluster that runs, or has stopped.
    #[error(
        "the message has not reached the whole cluster, because {} has not joined it: \
         Node::joined says why",
        .0.as_str()
    )]
    NotJoined(Atom),
    /// The message cannot be encoded.
    #[error(transparent)]
    Encode(#[from] SerializeError),
}

/// Identifies a process by its pid or by its registered name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Item {
    /// The pid of a process.
    Pid(Pid),
    /// A registered name, and its node.
    Name(Atom, Atom),
}

impl Item {
    /// Returns the node of the process.
    pub fn node(&self) -> &Atom {
        match self {
            Item::Pid(pid) => &pid.node,
            Item::Name(_, node) => node,
        }
    }
}

impl From<Pid> for Item {
    fn from(pid: Pid) -> Item {
        Item::Pid(pid)
    }
}

impl From<&Pid> for Item {
    fn from(pid: &Pid) -> Item {
        Item::Pid(pid.clone())
    }
}

impl From<(&Atom, &NodeName)> for Item {
    fn from((name, node): (&Atom, &NodeName)) -> Item {
        Item::Name(name.clone(), node.atom().clone())
    }
}

/// A name that is too long for an atom becomes `undefined`, which no BEAM can register either.
impl From<(&str, &NodeName)> for Item {
    fn from((name, node): (&str, &NodeName)) -> Item {
        let name = Atom::new(name).unwrap_or_else(|_| Atom::from_static("undefined"));
        Item::Name(name, node.atom().clone())
    }
}

impl From<(&String, &NodeName)> for Item {
    fn from((name, node): (&String, &NodeName)) -> Item {
        Item::from((name.as_str(), node))
    }
}

/// A message in a mailbox.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Received {
    /// A message that a process sent.
    Message(Body),
    /// An exit signal, received as a message because this process traps exits. A linked process has
    /// exited, or a process has called `exit/2`. Erlang's form is `{'EXIT', From, Reason}`.
    Exit {
        /// The process that has ended, or that called `exit/2`.
        from: Pid,
        /// The exit reason.
        reason: Term,
    },
    /// A monitored process has exited, or did not exist. Erlang's form is
    /// `{'DOWN', Reference, process, Item, Reason}`.
    Down {
        /// The reference that was returned when the monitor was created.
        reference: Reference,
        /// The pid or name that was monitored.
        item: Item,
        /// The exit reason: `noproc` if the process did not exist, `noconnection` if its node is not connected.
        reason: Term,
    },
    /// A node has connected (`{nodeup, Node}`). Subscribe with
    /// [`Process::monitor_nodes`](crate::runtime::Process::monitor_nodes).
    NodeUp {
        /// The node that was connected.
        node: Atom,
        /// Whether it is a hidden node.
        hidden: bool,
    },
    /// A node has disconnected (`{nodedown, Node}`). Subscribe with
    /// [`Process::monitor_nodes`](crate::runtime::Process::monitor_nodes) or
    /// [`Process::monitor_node`](crate::runtime::Process::monitor_node).
    NodeDown {
        /// The node whose connection has ended.
        node: Atom,
        /// Whether it was a hidden node.
        hidden: bool,
    },
}

impl Received {
    /// Returns whether this is `{'$gen_call', From, Request}`.
    pub(super) fn is_call(&self) -> bool {
        match self {
            Received::Message(Body::Encoded(payload)) => {
                let bytes = payload.bytes();
                let mut fields = Fields::new(&bytes);
                fields.tuple() == Some(3) && fields.word("$gen_call").is_some()
            }
            Received::Message(Body::Term(term)) => {
                matches!(term.as_tuple(), Some([head, _, _]) if head.as_atom() == Some("$gen_call"))
            }
            _ => false,
        }
    }
}

/// Which nodes [`Process::monitor_nodes`](crate::runtime::Process::monitor_nodes) reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeKinds {
    /// Visible nodes: those in `Node.list()`.
    Visible,
    /// Visible and hidden nodes.
    All,
}

impl NodeKinds {
    pub(crate) fn include(self, hidden: bool) -> bool {
        self == NodeKinds::All || !hidden
    }
}
