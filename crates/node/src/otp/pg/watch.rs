//! Streams of the changes in a scope.

use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

use futures_util::stream::{Stream, StreamExt as _, unfold};

use super::members::Change;
use crate::otp::inbox::{Inbox, Missed};
use crate::stream::Items;
use crate::term::{Pid, Term};

/// How many bytes of events may wait for a reader.
const LIMIT: usize = 4 * 1024 * 1024;

/// A change in the members of a group.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum GroupEvent {
    /// These processes have joined the group.
    Joined {
        /// The group.
        group: Term,
        /// The processes.
        pids: Vec<Pid>,
    },
    /// These processes have left the group, have ended, or their node is not connected any more.
    Left {
        /// The group.
        group: Term,
        /// The processes.
        pids: Vec<Pid>,
    },
    /// This many events were dropped because the stream was read too slowly. Call
    /// [`Groups::members`](super::Groups::members) to get the current members.
    Missed(u64),
}

/// A [`Stream`] of membership changes, returned by [`Groups::monitor`](super::Groups::monitor).
///
/// It yields the same events as [`GroupEvents::recv`].
#[derive(Debug)]
pub struct GroupEvents(Items<GroupEvent>);

impl GroupEvents {
    /// Waits for the next event. `None` when the node has stopped, or the last [`Groups`](super::Groups) of this scope was dropped.
    pub async fn recv(&mut self) -> Option<GroupEvent> {
        self.next().await
    }
}

impl Stream for GroupEvents {
    type Item = GroupEvent;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<GroupEvent>> {
        self.0.poll_next(context)
    }
}

/// The streams of one scope.
#[derive(Debug, Default)]
pub(super) struct Watchers(Vec<Weak<Inbox<GroupEvent>>>);

impl Watchers {
    /// Adds a stream that begins with the members of today.
    pub(super) fn add(&mut self, members: impl Iterator<Item = (Term, Vec<Pid>)>) -> GroupEvents {
        let inbox = Arc::new(Inbox::new(LIMIT));
        for (group, pids) in members {
            put(&inbox, GroupEvent::Joined { group, pids });
        }
        self.0.push(Arc::downgrade(&inbox));
        GroupEvents(Items::new(unfold(inbox, async |inbox| {
            let event = inbox.take().await?;
            let event = event.unwrap_or_else(|Missed(count)| GroupEvent::Missed(count));
            Some((event, inbox))
        })))
    }

    pub(super) fn tell(&mut self, change: &Change) {
        self.0.retain(|inbox| {
            let Some(inbox) = inbox.upgrade() else {
                return false;
            };
            let (group, joined, left) = (&change.group, &change.joined, &change.left);
            if !left.is_empty() {
                let (group, pids) = (group.clone(), left.clone());
                put(&inbox, GroupEvent::Left { group, pids });
            }
            if !joined.is_empty() {
                let (group, pids) = (group.clone(), joined.clone());
                put(&inbox, GroupEvent::Joined { group, pids });
            }
            true
        });
    }

    pub(super) fn close(&mut self) {
        for inbox in self.0.drain(..).filter_map(|inbox| inbox.upgrade()) {
            inbox.close();
        }
    }
}

fn put(inbox: &Inbox<GroupEvent>, event: GroupEvent) {
    let count = match &event {
        GroupEvent::Joined { pids, .. } | GroupEvent::Left { pids, .. } => pids.len(),
        GroupEvent::Missed(_) => 0,
    };
    inbox.put(size_of::<Pid>() * (1 + count), event);
}
