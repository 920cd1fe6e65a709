//! A subscription as a [`Stream`].

use futures_util::stream::{Stream, StreamExt as _, unfold};

use super::error::StoreError;
use super::event::Event;
use super::subscription::Subscription;

impl Subscription {
    /// Returns a stream of what [`Subscription::next`] returns. It continues after an error, and
    /// never ends. Use `next` instead if you store the [position](Subscription::position).
    pub fn into_stream(self) -> impl Stream<Item = Result<Event, StoreError>> + Send + Unpin {
        unfold(self, async |mut events| Some((events.next().await, events))).boxed()
    }
}
