//! Subscriptions to topics.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use bytes::Bytes;
use serde::de::DeserializeOwned;

use super::listener::{Listener, Waiting};
use crate::otp::inbox::Missed;
use crate::runtime::{Body, Held};
use crate::term::DeserializeError;

/// Why a subscription has no message here. It continues after each of these.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum SubscriptionError {
    /// Messages were dropped, because they came faster than they were received. This is their number. If the whole node was too
    /// slow, messages on other topics count, too.
    #[error("{0} messages were missed, because they came faster than they were received")]
    Missed(u64),
    /// A message has another type.
    #[error("a message on this topic has another type: {0}")]
    Type(DeserializeError),
}

/// The messages on one topic, as values of `T`. Dropping it ends the subscription.
pub struct Subscription<T> {
    listener: Held<Listener>,
    topic: Bytes,
    waiting: Arc<Waiting>,
    message: PhantomData<fn() -> T>,
}

impl<T> Subscription<T> {
    pub(super) fn new(listener: Held<Listener>, topic: &str, limit: usize) -> Subscription<T> {
        let topic = Bytes::copy_from_slice(topic.as_bytes());
        let waiting = listener.subscribe(&topic, limit);
        Subscription {
            listener,
            topic,
            waiting,
            message: PhantomData,
        }
    }

    pub(super) fn waiting(&self) -> &Arc<Waiting> {
        &self.waiting
    }

    /// Returns the topic.
    pub fn topic(&self) -> &str {
        std::str::from_utf8(&self.topic).unwrap_or_default()
    }
}

impl<T: DeserializeOwned> Subscription<T> {
    /// Waits for the next message. `None` when the node has stopped.
    ///
    /// # Errors
    /// See [`SubscriptionError`]. The subscription continues after each of them.
    pub async fn recv(&mut self) -> Option<Result<T, SubscriptionError>> {
        let message = self.waiting.take().await?;
        Some(match message {
            Ok(payload) => Body::Encoded(payload)
                .typed()
                .map_err(SubscriptionError::Type),
            Err(Missed(count)) => Err(SubscriptionError::Missed(count)),
        })
    }
}

impl<T> Drop for Subscription<T> {
    fn drop(&mut self) {
        self.listener.unsubscribe(&self.topic, &self.waiting);
    }
}

impl<T> fmt::Debug for Subscription<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Subscription").field(&self.topic()).finish()
    }
}
