//! The members of the cluster that are connected, and the stream of their changes.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::Stream;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::Shared;
use crate::NodeName;
use crate::cluster::Event;

/// A [member](crate::Node::members) of the cluster has come or gone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberEvent {
    /// It is connected, and can be called.
    Up(NodeName),
    /// Its connection has ended. [`Node::events`](crate::Node::events) has the reason.
    Down(NodeName),
}

/// The [`Stream`] that [`Node::member_events`](crate::Node::member_events) returns. It keeps each
/// event until it is read.
#[derive(Debug)]
pub struct MemberEvents(UnboundedReceiver<MemberEvent>);

impl MemberEvents {
    /// Returns the next event, and `None` once the node has stopped.
    pub async fn recv(&mut self) -> Option<MemberEvent> {
        self.0.recv().await
    }

    /// Returns the next member that comes up, and passes over those that go down.
    pub async fn next_up(&mut self) -> Option<NodeName> {
        loop {
            if let MemberEvent::Up(member) = self.recv().await? {
                return Some(member);
            }
        }
    }
}

impl Stream for MemberEvents {
    type Item = MemberEvent;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<MemberEvent>> {
        self.0.poll_recv(context)
    }
}

#[derive(Debug, Default)]
pub(super) struct OfCluster {
    up: BTreeSet<NodeName>,
    readers: Vec<UnboundedSender<MemberEvent>>,
}

impl OfCluster {
    /// Updates the connected members from `event`, and sends any change to the readers. `hides_all`
    /// says that this node is hidden. All its connections are then hidden, so hidden peers count
    /// too.
    pub(super) fn note(&mut self, event: &Event, hides_all: bool) {
        let change = match event {
            Event::Up { node, hidden, .. }
                if node.is_of_member()
                    && (hides_all || !hidden)
                    && self.up.insert(node.clone()) =>
            {
                MemberEvent::Up(node.clone())
            }
            Event::Down { node, .. } if self.up.remove(node) => MemberEvent::Down(node.clone()),
            _ => return,
        };
        self.readers
            .retain(|reader| reader.send(change.clone()).is_ok());
    }
}

impl Shared {
    pub(crate) fn members(&self) -> Vec<NodeName> {
        self.lock().of_cluster.up.iter().cloned().collect()
    }

    pub(crate) fn member_events(&self) -> MemberEvents {
        let (reader, events) = unbounded_channel();
        let mut members = self.lock();
        for member in &members.of_cluster.up {
            let _ = reader.send(MemberEvent::Up(member.clone()));
        }
        if members.events.is_some() {
            members
                .of_cluster
                .readers
                .retain(|reader| !reader.is_closed());
            members.of_cluster.readers.push(reader);
        }
        MemberEvents(events)
    }
}
