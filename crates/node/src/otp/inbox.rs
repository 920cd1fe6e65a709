//! A queue for a reader that may be slow. It has a limit, and a reader that was too slow learns how many items it has missed.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard};

use tokio::sync::Notify;

use crate::lock::Lock;

/// For how many bytes an item counts at least.
const LEAST_COST: usize = 64;

/// The queue of one reader.
#[derive(Debug)]
pub(super) struct Inbox<T> {
    state: Mutex<State<T>>,
    filled: Notify,
    /// How many bytes may wait.
    limit: usize,
}

#[derive(Debug)]
struct State<T> {
    queue: VecDeque<Entry<T>>,
    bytes: usize,
    is_closed: bool,
}

#[derive(Debug)]
enum Entry<T> {
    Item(usize, T),
    /// The number of items that were dropped here.
    Missed(u64),
}

/// The number of items that were dropped, because their reader was too slow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Missed(pub(super) u64);

impl<T> Inbox<T> {
    pub(super) fn new(limit: usize) -> Inbox<T> {
        let state = State {
            queue: VecDeque::new(),
            bytes: 0,
            is_closed: false,
        };
        Inbox {
            state: Mutex::new(state),
            filled: Notify::new(),
            limit,
        }
    }

    fn lock(&self) -> MutexGuard<'_, State<T>> {
        self.state.lock().unpoisoned()
    }

    /// Returns for how many bytes the waiting items count.
    pub(super) fn bytes(&self) -> usize {
        self.lock().bytes
    }

    /// Adds an item of `size` bytes. If it does not fit, it is dropped. An empty queue accepts an item of any size.
    pub(super) fn put(&self, size: usize, item: T) {
        let cost = size.max(LEAST_COST);
        let mut state = self.lock();
        if state.is_closed {
            return;
        }
        if state.bytes > 0 && state.bytes.saturating_add(cost) > self.limit {
            state.missed(1);
        } else {
            state.bytes += cost;
            state.queue.push_back(Entry::Item(cost, item));
        }
        drop(state);
        self.filled.notify_one();
    }

    /// Reports items that were dropped before they came here.
    pub(super) fn miss(&self, count: u64) {
        self.lock().missed(count);
        self.filled.notify_one();
    }

    /// Lets the reader take what waits, and then ends.
    pub(super) fn close(&self) {
        self.lock().is_closed = true;
        self.filled.notify_one();
    }

    /// Waits for the next item. `None` after [`Inbox::close`]. Only one reader may wait.
    pub(super) async fn take(&self) -> Option<Result<T, Missed>> {
        loop {
            {
                let mut state = self.lock();
                match state.queue.pop_front() {
                    Some(Entry::Item(cost, item)) => {
                        state.bytes -= cost;
                        return Some(Ok(item));
                    }
                    Some(Entry::Missed(count)) => return Some(Err(Missed(count))),
                    None if state.is_closed => return None,
                    // The queue is empty, so release the memory that a burst of items has taken.
                    None => state.queue.shrink_to(LEAST_COST),
                }
            }
            self.filled.notified().await;
        }
    }
}

impl<T> State<T> {
    fn missed(&mut self, more: u64) {
        match self.queue.back_mut() {
            Some(Entry::Missed(count)) => *count += more,
            _ => self.queue.push_back(Entry::Missed(more)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_slow_reader_learns_where_it_missed_how_much() {
        let inbox = Inbox::new(2 * LEAST_COST);
        for item in 1..=5 {
            inbox.put(1, item);
        }
        assert_eq!(inbox.take().await, Some(Ok(1)));
        inbox.put(1, 6);
        inbox.put(1, 7);
        inbox.miss(2);
        inbox.close();
        inbox.put(1, 8);
        for expected in [Ok(2), Err(Missed(3)), Ok(6), Err(Missed(3))] {
            assert_eq!(inbox.take().await, Some(expected));
        }
        assert_eq!((inbox.take().await, inbox.bytes()), (None, 0));
    }

    #[tokio::test]
    async fn an_empty_queue_accepts_an_item_of_any_size() {
        let inbox = Inbox::new(10);
        inbox.put(1000, 1);
        inbox.put(1, 2);
        assert_eq!(inbox.take().await, Some(Ok(1)));
        assert_eq!(inbox.take().await, Some(Err(Missed(1))));
    }
}
