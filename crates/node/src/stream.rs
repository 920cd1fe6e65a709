//! Turns an `async fn` that receives items into a [`Stream`] that a struct can hold.

use std::fmt;
use std::sync::Mutex;
use std::task::{Context, Poll};

use futures_util::stream::{BoxStream, Stream, StreamExt as _};

use crate::lock::Lock;

/// A boxed stream that may be polled after its end. The mutex is never locked: it only makes the
/// owner `Sync`.
pub(crate) struct Items<T>(Mutex<BoxStream<'static, T>>);

impl<T> Items<T> {
    pub(crate) fn new(items: impl Stream<Item = T> + Send + 'static) -> Items<T> {
        Items(Mutex::new(items.fuse().boxed()))
    }

    pub(crate) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.get_mut().unpoisoned().poll_next_unpin(context)
    }
}

impl<T> fmt::Debug for Items<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
