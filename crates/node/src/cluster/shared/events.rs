//! The stream of the events of a node.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::stream::{Stream, StreamExt as _, iter, unfold};
use tokio::sync::broadcast::{Receiver, error::RecvError};

use crate::cluster::Event;
use crate::stream::Items;

/// A [`Stream`] of cluster events, returned by [`Node::events`](crate::Node::events). You can also
/// read it with [`Events::recv`].
#[derive(Debug)]
pub struct Events(Items<Event>);

impl Events {
    /// Returns `first` followed by `rest`, which is absent if the node has stopped.
    pub(super) fn new(first: Vec<Event>, rest: Option<Receiver<Event>>) -> Events {
        let rest = unfold(rest, async |mut rest| {
            let event = match rest.as_mut()?.recv().await {
                Ok(event) => event,
                Err(RecvError::Lagged(count)) => Event::Missed { count },
                Err(RecvError::Closed) => return None,
            };
            Some((event, rest))
        });
        Events(Items::new(iter(first).chain(rest)))
    }

    /// Returns the next event, and `None` once the node has stopped. A reader that is more than
    /// 1,024 events behind gets [`Event::Missed`] for the gap.
    pub async fn recv(&mut self) -> Option<Event> {
        self.next().await
    }
}

impl Stream for Events {
    type Item = Event;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Event>> {
        self.0.poll_next(context)
    }
}
