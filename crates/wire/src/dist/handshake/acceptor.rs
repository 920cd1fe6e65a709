//! The side that is dialled.

use super::error::{HandshakeError, Stage};
use super::message::{Reader, challenge_ack, send_challenge, send_named, send_status};
use super::{Connected, Local, digest, digest_is_right};
use crate::dist::Flags;
use crate::{Cookie, NodeName};

/// The identity that the initiator (the connecting node) announces in its first message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hello {
    /// The initiator's full node name.
    pub name: NodeName,
    /// The initiator's creation, which distinguishes this run of the node from earlier ones.
    pub creation: u32,
    /// The capabilities that the initiator offers.
    pub flags: Flags,
}

/// The acceptor's response to a [`Hello`]. It depends on the node's other connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    /// `ok`: the handshake continues.
    Ok,
    /// `ok_simultaneous`: both nodes are connecting to each other. This handshake continues,
    /// because the initiator's name is greater.
    OkSimultaneous,
    /// `nok`: both nodes are connecting to each other. This handshake is aborted, because the
    /// acceptor's name is greater.
    Nok,
    /// `alive`: a node of that name is already connected. The initiator must say whether the old
    /// connection is dead.
    Alive,
}

/// What the acceptor has to do next.
#[derive(Debug, PartialEq, Eq)]
pub enum AcceptProgress {
    /// Check for other connections to this peer, and then call [`Acceptor::decide`].
    Decide(Hello),
    /// Send this, and wait for the next message.
    Send(Vec<u8>),
    /// Send this message. The handshake is then complete.
    Done(Vec<u8>, Connected),
}

/// The state machine for the handshake of an incoming connection.
///
/// It does no I/O. The caller sends and receives the messages, adds and removes their two-byte
/// length prefix, and enforces timeouts.
#[derive(Debug)]
pub struct Acceptor {
    local: Local,
    challenge: u32,
    /// The name before the `@` and the creation for an initiator that asks for them.
    assigned: Option<(String, u32)>,
    state: State,
}

#[derive(Debug)]
enum State {
    Name,
    Deciding(Hello),
    AliveReply(Hello),
    Reply(Hello),
}

impl Acceptor {
    /// Creates an acceptor. `challenge` must be a cryptographically secure random number.
    pub fn new(local: Local, challenge: u32) -> Acceptor {
        Acceptor {
            local,
            challenge,
            assigned: None,
            state: State::Name,
        }
    }

    /// Sets the name before the `@` and the creation for an initiator that asks for a name
    /// (NAME_ME). No other node may have this name. Without it such an initiator is refused.
    pub fn assign(&mut self, name: String, creation: u32) {
        self.assigned = Some((name, creation));
    }

    /// Returns whether the initiator has asked for a name.
    pub fn is_nameless(&self) -> bool {
        self.local.flags.contains(Flags::NAME_ME)
    }

    /// Sets the cookie for this handshake. To use a cookie per peer, call it when the acceptor asks
    /// for a [`Decision`]: the initiator's name is known by then.
    pub fn set_cookie(&mut self, cookie: Cookie) {
        self.local.cookie = cookie;
    }

    /// Returns which message the acceptor expects next.
    pub fn stage(&self) -> Stage {
        match self.state {
            State::Name | State::Deciding(_) => Stage::Name,
            State::AliveReply(_) => Stage::AliveReply,
            State::Reply(_) => Stage::ChallengeReply,
        }
    }

    /// Returns the name of the initiator, once it is known.
    pub fn peer(&self) -> Option<&NodeName> {
        match &self.state {
            State::Name => None,
            State::Deciding(hello) | State::AliveReply(hello) | State::Reply(hello) => {
                Some(&hello.name)
            }
        }
    }

    /// Processes the initiator's next message, and returns what the caller must do.
    ///
    /// # Errors
    /// Returns an error if the handshake has failed. Send the message from [`Acceptor::farewell`],
    /// if there is one, and close the socket.
    pub fn receive(&mut self, message: &[u8]) -> Result<AcceptProgress, HandshakeError> {
        let mut reader = Reader::new(message, self.stage());
        match &self.state {
            State::Name | State::Deciding(_) => {
                let mut named = reader.name()?;
                if named.flags.contains(Flags::NAME_ME) {
                    let (name, creation) = self.assigned.take().ok_or(HandshakeError::Nameless)?;
                    // An initiator that asks for a name has sent only its host, so put the assigned
                    // name before it.
                    (named.name, named.creation) = (format!("{name}@{}", named.name), creation);
                    self.local.flags = self.local.flags | Flags::NAME_ME;
                }
                let malformed = |_| HandshakeError::Malformed {
                    stage: Stage::Name,
                    offset: 15,
                };
                let hello = Hello {
                    name: NodeName::new(&named.name).map_err(malformed)?,
                    creation: named.creation,
                    flags: named.flags,
                };
                self.state = State::Deciding(hello.clone());
                if hello.name == self.local.name {
                    return Err(HandshakeError::OwnName);
                }
                let missing = hello.flags.expanded().missing(Flags::MANDATORY);
                if missing != Flags::default() {
                    return Err(HandshakeError::FlagsMissing(missing));
                }
                Ok(AcceptProgress::Decide(hello))
            }
            State::AliveReply(hello) => {
                if reader.status()? != "true" {
                    return Err(HandshakeError::Alive);
                }
                self.state = State::Reply(hello.clone());
                Ok(AcceptProgress::Send(self.send_challenge()))
            }
            State::Reply(hello) => {
                let (challenge, given) = reader.reply()?;
                if !digest_is_right(&self.local.cookie, self.challenge, &given) {
                    return Err(HandshakeError::CookieDiffers);
                }
                let connected = Connected::new(
                    self.local.flags,
                    hello.name.clone(),
                    hello.creation,
                    hello.flags,
                );
                let ack = challenge_ack(digest(&self.local.cookie, challenge));
                Ok(AcceptProgress::Done(ack, connected))
            }
        }
    }

    /// Continues the handshake with `decision`, and returns the messages to send, in order.
    ///
    /// # Errors
    /// Fails for [`Decision::Nok`], which aborts the handshake: send the message from
    /// [`Acceptor::farewell`]. Also fails if the acceptor is not waiting for a decision.
    pub fn decide(&mut self, decision: Decision) -> Result<Vec<Vec<u8>>, HandshakeError> {
        let State::Deciding(hello) = &self.state else {
            return Err(HandshakeError::Closed(self.stage()));
        };
        let status = match decision {
            Decision::Nok => return Err(HandshakeError::Nok),
            Decision::Alive => {
                self.state = State::AliveReply(hello.clone());
                return Ok(vec![send_status("alive")]);
            }
            _ if self.is_nameless() => send_named(hello.name.as_str(), hello.creation),
            Decision::Ok => send_status("ok"),
            Decision::OkSimultaneous => send_status("ok_simultaneous"),
        };
        self.state = State::Reply(hello.clone());
        Ok(vec![status, self.send_challenge()])
    }

    fn send_challenge(&self) -> Vec<u8> {
        let local = &self.local;
        send_challenge(
            local.name.as_str(),
            local.flags,
            self.challenge,
            local.creation,
        )
    }

    /// Returns the status message, if any, to send after `error` before closing the socket. There
    /// is none for a wrong cookie, because a BEAM sends none.
    pub fn farewell(error: &HandshakeError) -> Option<Vec<u8>> {
        match error {
            HandshakeError::Nok => Some(send_status("nok")),
            HandshakeError::FlagsMissing(_)
            | HandshakeError::OwnName
            | HandshakeError::NotAllowed => Some(send_status("not_allowed")),
            _ => None,
        }
    }
}
