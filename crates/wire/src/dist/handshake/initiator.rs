//! The side that dials.

use super::error::{HandshakeError, Stage};
use super::message::{Reader, Status, challenge_reply, send_name, send_status};
use super::{Connected, Local, digest, digest_is_right};
use crate::dist::Flags;
use crate::{Cookie, NameMatch, NodeName};

/// What the initiator has to do next.
#[derive(Debug, PartialEq, Eq)]
pub enum InitiateProgress {
    /// Wait for the next message.
    Wait,
    /// Send this, and wait for the next message.
    Send(Vec<u8>),
    /// The acceptor already has a connection under this node's name. Call [`Initiator::alive`] to
    /// say whether that connection is dead.
    Alive,
    /// The handshake is complete.
    Done(Connected),
}

/// The state machine for the handshake of an outgoing connection.
///
/// It does no I/O. The caller sends and receives the messages, adds and removes their two-byte
/// length prefix, and enforces timeouts.
#[derive(Debug)]
pub struct Initiator {
    identity: Identity,
    flags: Flags,
    cookie: Cookie,
    peer: NodeName,
    name_match: NameMatch,
    challenge: u32,
    state: State,
}

/// The name of this node in the handshake.
#[derive(Debug)]
enum Identity {
    /// We have this name and creation.
    Named(NodeName, u32),
    /// The acceptor will assign us a name on this host.
    Nameless(String),
}

#[derive(Debug)]
enum State {
    Status,
    /// The acceptor said `alive`, and we have to answer.
    Asked,
    Challenge,
    Ack {
        creation: u32,
        flags: Flags,
        challenge: u32,
    },
}

impl Initiator {
    /// Starts a handshake with `peer`, and returns the initiator and the first message to send.
    /// `challenge` must be a cryptographically secure random number.
    pub fn new(local: Local, peer: NodeName, challenge: u32) -> (Initiator, Vec<u8>) {
        let first = send_name(local.name.as_str(), local.flags, local.creation);
        let initiator = Initiator {
            identity: Identity::Named(local.name, local.creation),
            flags: local.flags,
            cookie: local.cookie,
            peer,
            name_match: NameMatch::Exact,
            challenge,
            state: State::Status,
        };
        (initiator, first)
    }

    /// Like [`Initiator::new`], but asks `peer` to assign this node a name on `host`.
    ///
    /// This uses the flag `NAME_ME`, as `erl_call -R` and `erl -sname undefined` do. The peer
    /// reuses the names that it assigns, so repeated connections do not fill its atom table.
    pub fn nameless(
        host: &str,
        flags: Flags,
        cookie: Cookie,
        peer: NodeName,
        challenge: u32,
    ) -> (Initiator, Vec<u8>) {
        let flags = flags | Flags::NAME_ME;
        let first = send_name(host, flags, 0);
        let initiator = Initiator {
            identity: Identity::Nameless(host.to_owned()),
            flags,
            cookie,
            peer,
            name_match: NameMatch::Exact,
            challenge,
            state: State::Status,
        };
        (initiator, first)
    }

    /// Accepts a peer whose name differs from the dialled one only after the `@`. Use it to dial a
    /// host by an alias or an address. [`Connected::peer`] then has the peer's real name.
    pub fn accept_any_host(&mut self) {
        self.accept(NameMatch::AnyHost);
    }

    /// Sets how the peer's name may differ from the dialled one.
    #[doc(hidden)]
    pub fn accept(&mut self, name_match: NameMatch) {
        self.name_match = name_match;
    }

    /// Returns this node's name and creation, or `None` if the peer has yet to assign them.
    pub fn name(&self) -> Option<(&NodeName, u32)> {
        match &self.identity {
            Identity::Named(name, creation) => Some((name, *creation)),
            Identity::Nameless(_) => None,
        }
    }

    /// Returns the acceptor's challenge, once it has arrived.
    ///
    /// Check it before sending the reply, and abort if this node issued the same challenge in
    /// another handshake. The reply would let the peer authenticate without the cookie.
    pub fn challenged(&self) -> Option<u32> {
        match self.state {
            State::Ack { challenge, .. } => Some(challenge),
            _ => None,
        }
    }

    /// Returns the acceptor's creation, once its challenge has arrived.
    #[doc(hidden)]
    pub fn peer_creation(&self) -> Option<u32> {
        match self.state {
            State::Ack { creation, .. } => Some(creation),
            _ => None,
        }
    }

    /// Returns which message the initiator expects next.
    pub fn stage(&self) -> Stage {
        match self.state {
            State::Status | State::Asked => Stage::Status,
            State::Challenge => Stage::Challenge,
            State::Ack { .. } => Stage::ChallengeAck,
        }
    }

    /// Processes the acceptor's next message, and returns what the caller must do.
    ///
    /// # Errors
    /// Returns an error if the handshake has failed. The caller must close the socket.
    pub fn receive(&mut self, message: &[u8]) -> Result<InitiateProgress, HandshakeError> {
        let mut reader = Reader::new(message, self.stage());
        match self.state {
            State::Status | State::Asked => self.status(reader.initiator_status()?),
            State::Challenge => {
                let named = reader.challenge()?;
                if named.name != self.peer.as_str() {
                    let own = NodeName::new(&named.name).ok();
                    let own = own.filter(|own| self.name_match.allows(&self.peer, own));
                    self.peer = own.ok_or_else(|| HandshakeError::WrongName {
                        wanted: self.peer.clone(),
                        got: named.name,
                    })?;
                }
                let missing = named.flags.expanded().missing(Flags::MANDATORY);
                if missing != Flags::default() {
                    return Err(HandshakeError::FlagsMissing(missing));
                }
                self.state = State::Ack {
                    creation: named.creation,
                    flags: named.flags,
                    challenge: named.challenge,
                };
                let digest = digest(&self.cookie, named.challenge);
                Ok(InitiateProgress::Send(challenge_reply(
                    self.challenge,
                    digest,
                )))
            }
            State::Ack {
                creation, flags, ..
            } => {
                // Accept the status `nok` in place of the ack. Another beamlink node sends it this
                // late if its own dial to us has succeeded meanwhile. A BEAM would just close the
                // connection.
                if message == b"snok" {
                    return Err(HandshakeError::Nok);
                }
                let given = reader.ack()?;
                if !digest_is_right(&self.cookie, self.challenge, &given) {
                    return Err(HandshakeError::CookieDiffers);
                }
                let connected = Connected::new(self.flags, self.peer.clone(), creation, flags);
                Ok(InitiateProgress::Done(connected))
            }
        }
    }

    fn status(&mut self, status: Status) -> Result<InitiateProgress, HandshakeError> {
        let status = match (status, &self.identity) {
            (Status::Named { name, creation, at }, Identity::Nameless(host)) => {
                let name = NodeName::new(&name).ok().filter(|name| name.host() == host);
                let stage = Stage::Status;
                let name = name.ok_or(HandshakeError::Malformed { stage, offset: at })?;
                self.identity = Identity::Named(name, creation);
                self.state = State::Challenge;
                return Ok(InitiateProgress::Wait);
            }
            (Status::Named { name, .. }, Identity::Named(..)) => {
                return Err(HandshakeError::UnknownStatus(format!("named:{name}")));
            }
            (Status::Word(word), Identity::Nameless(_)) if word != "not_allowed" => {
                return Err(HandshakeError::NotNamed(word));
            }
            (Status::Word(word), _) => word,
        };
        match status.as_str() {
            "ok" | "ok_simultaneous" => {
                self.state = State::Challenge;
                Ok(InitiateProgress::Wait)
            }
            "alive" => {
                self.state = State::Asked;
                Ok(InitiateProgress::Alive)
            }
            "nok" => Err(HandshakeError::Nok),
            "not_allowed" => Err(HandshakeError::NotAllowed),
            _ => Err(HandshakeError::UnknownStatus(status)),
        }
    }

    /// Returns the reply to the status `alive`, which says whether the old connection is `dead`.
    /// Send it in either case. If `dead` is false, the handshake does not continue.
    pub fn alive(&mut self, dead: bool) -> Vec<u8> {
        self.state = State::Challenge;
        send_status(if dead { "true" } else { "false" })
    }

    /// Returns the error to report if the acceptor closes the connection at the current stage.
    pub fn closed(&self) -> HandshakeError {
        match self.stage() {
            // Report a close after our digest as a wrong cookie, because a BEAM answers a wrong
            // digest only by closing the connection.
            Stage::ChallengeAck => HandshakeError::CookieRefused,
            stage => HandshakeError::Closed(stage),
        }
    }
}
