//! The states of a node that has a record.
//!
//! # States
//!
//! | [state](State) | meaning | if nothing happens |
//! |---|---|---|
//! | unseen | no sign of life: no heartbeat, no connected peer lists the node, EPMD does not know it | it is looked up if it is [searched for](super::Search), and otherwise forgotten |
//! | seen | signs of life, but not for the whole `grace`, or a wait is not over | looked up each second if it is searched for or followed, and otherwise unseen after `expiry` |
//! | due | the node is dialled when its turn comes | dialled, or missed if the last sign is older than a second |
//! | missed | its turn has passed, and it is dialled after the next sign of life | as in seen |
//! | connected | a connection exists | nothing |
//!
//! # Transitions
//!
//! | from | sign of life | attempt finds nobody | attempt fails otherwise | connection made | connection lost |
//! |---|---|---|---|---|---|
//! | unseen | seen | unseen | unseen | connected | |
//! | seen | due, if `grace` and all waits are over | unseen | seen | connected | |
//! | due | due | unseen | seen | connected | |
//! | missed | due, with its old turn | unseen | seen | connected | |
//! | connected | connected | connected | connected | connected | unseen |
//!
//! A sign of life that comes after too long a silence counts as the first one.
//!
//! An attempt is a dial or a look-up. It is not a state, because the node can be heard, and can connect to us, while the attempt is
//! under way. Until it ends, nothing else is done about the node.

use std::time::Duration;

use crate::cluster::event::Direction;

/// See the [module](self) for what leads from one state to another.
#[derive(Debug)]
pub(super) enum State {
    Unseen,
    Seen(Signs),
    /// With the time from which on the node may be dialled.
    Due(Signs, Duration),
    /// With the time of the turn that it missed.
    Missed(Signs, Duration),
    Connected(Link),
}

/// The signs of life since the node was last unseen.
#[derive(Debug, Clone, Copy)]
pub(super) struct Signs {
    pub(super) first: Duration,
    pub(super) last: Duration,
    /// Whether all of them are from look-ups.
    pub(super) looked_up: bool,
    /// When a look-up last found the node.
    pub(super) found: Option<Duration>,
    /// The interval of the look-ups that a heartbeat has started, if it has started any.
    pub(super) followed_every: Option<Duration>,
}

#[derive(Debug)]
pub(in crate::cluster) struct Link {
    pub(in crate::cluster) since: Duration,
    pub(in crate::cluster) hidden: bool,
    pub(in crate::cluster) direction: Direction,
}

impl State {
    pub(super) fn signs(&self) -> Option<&Signs> {
        match self {
            State::Seen(signs) | State::Due(signs, _) | State::Missed(signs, _) => Some(signs),
            State::Unseen | State::Connected(_) => None,
        }
    }

    pub(super) fn link(&self) -> Option<&Link> {
        match self {
            State::Connected(link) => Some(link),
            _ => None,
        }
    }

    /// The node is due, but its last sign of life is too old for a dial.
    pub(super) fn miss_turn(&mut self) {
        if let State::Due(signs, turn) = *self {
            *self = State::Missed(signs, turn);
        }
    }

    /// The node must wait again before it is due.
    pub(super) fn give_up_turn(&mut self) {
        if let State::Due(signs, _) | State::Missed(signs, _) = *self {
            *self = State::Seen(signs);
        }
    }
}
