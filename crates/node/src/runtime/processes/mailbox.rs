//! The mailbox of a process.
//!
//! The reader of a connection never waits for a process, so the size of a mailbox is limited. [`Overflow`] says what happens at
//! the limit.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::mem;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::task::{Context, Poll, Waker, ready};

use tokio::task::coop::poll_proceed;

use super::message::Received;
use super::shrink;
use crate::lock::Lock;
use crate::runtime::memory;

/// What a mailbox does with a message that does not fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Overflow {
    /// The process exits with the reason `mailbox_overflow`.
    ///
    /// GenServer calls never cause this. A call that would fill more than 7/8 of the mailbox is
    /// refused, and its caller exits with `system_limit`.
    #[default]
    End,
    /// The message is dropped, and counted.
    DropNewest,
}

/// The capacity of a mailbox, and its behaviour when it is full.
#[derive(Debug, Clone, Copy)]
pub struct MailboxLimit {
    /// The capacity, in bytes of encoded messages. The default is 64 MiB, or an eighth of the
    /// [`memory`] limit if that is less.
    ///
    /// Each message counts as at least 64 bytes. A `Term` sent by a local process is not measured,
    /// and counts as 64 bytes. An empty mailbox accepts a message of any size.
    ///
    /// Messages from links and monitors count too, but are never dropped. They may fill the mailbox
    /// to twice its capacity. Beyond that, the process exits regardless of `overflow`.
    pub bytes: usize,
    /// What happens to a message that does not fit.
    pub overflow: Overflow,
}

impl Default for MailboxLimit {
    fn default() -> MailboxLimit {
        MailboxLimit {
            bytes: memory::share(8, 64 << 20),
            overflow: Overflow::End,
        }
    }
}

/// The kind of a message, with its size in bytes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Load {
    /// A message that a process sent, or an exit signal that it sent by `exit/2`.
    Message(usize),
    /// A message from a link or a monitor. It must not be dropped.
    Signal(usize),
}

/// Whether a mailbox has accepted a message.
#[derive(Debug)]
pub(crate) enum Put {
    Done,
    /// The mailbox is full. This is the message.
    Refused(Box<Received>),
    /// The mailbox is full, and the process must end.
    Overflowed,
}

/// Whether a message is delivered before those that wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    Ordinary,
    Priority,
}

impl Priority {
    pub(crate) fn when(priority: bool) -> Priority {
        if priority {
            Priority::Priority
        } else {
            Priority::Ordinary
        }
    }
}

/// How many bytes a message counts for at least.
const LEAST_COST: usize = 64;

/// How many messages a process receives for one of the 128 steps after which tokio lets other tasks run. If each message were a
/// step, a reader would deliver more messages in its turn than the process receives in its own.
const STEP: usize = 64;

/// Messages, each with the number of bytes for which it counts.
type Messages = VecDeque<(usize, Received)>;

/// The messages that the receiver has not taken yet.
#[derive(Debug, Default)]
struct Waiting {
    messages: Messages,
    /// Priority messages. They are received before all others ("Priority Messages" in the Erlang Reference Manual).
    first: Messages,
    /// Wakes the process.
    task: Option<Waker>,
}

/// The mailbox of one process.
#[derive(Debug)]
pub(crate) struct Mailbox {
    waiting: Mutex<Waiting>,
    /// The process takes all waiting messages at once and keeps them here, so that it rarely competes with senders for a lock. If
    /// both are locked, this one is locked first.
    taken: Mutex<Messages>,
    /// The length of [`Waiting::first`]. It can be read without the lock.
    urgent: AtomicUsize,
    bytes: AtomicUsize,
    limit: MailboxLimit,
    dropped: AtomicU64,
}

impl Mailbox {
    pub(crate) fn new(limit: MailboxLimit) -> Mailbox {
        Mailbox {
            waiting: Mutex::default(),
            taken: Mutex::default(),
            urgent: AtomicUsize::new(0),
            bytes: AtomicUsize::new(0),
            limit,
            dropped: AtomicU64::new(0),
        }
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unpoisoned()
    }

    fn taken(&self) -> MutexGuard<'_, Messages> {
        self.taken.lock().unpoisoned()
    }

    /// Adds a message at the end, or after the last priority message if it has priority.
    pub(crate) fn put(&self, load: Load, message: Received, priority: Priority) -> Put {
        let (size, limit) = match load {
            Load::Message(size) => (size, self.limit.bytes),
            Load::Signal(size) => (size, self.limit.bytes.saturating_mul(2)),
        };
        let cost = size.max(LEAST_COST);
        let mut waiting = self.waiting();
        let bytes = self.bytes.load(Ordering::Relaxed);
        // Refuse a call that would fill more than 7/8 of the mailbox. That leaves room for other
        // messages, which would make the process exit if they did not fit.
        if self.limit.overflow == Overflow::End
            && bytes > 0
            && bytes.saturating_add(cost) > limit - limit / 8
            && message.is_call()
        {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return Put::Refused(Box::new(message));
        }
        // Apply the limit only if the mailbox is not empty. An empty one can accept any message,
        // because the connection already limits the size of a message.
        if bytes > 0 && bytes.saturating_add(cost) > limit {
            drop(waiting);
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return match (self.limit.overflow, load) {
                (Overflow::DropNewest, Load::Message(_)) => Put::Refused(Box::new(message)),
                _ => Put::Overflowed,
            };
        }
        self.bytes.fetch_add(cost, Ordering::Relaxed);
        match priority {
            Priority::Ordinary => waiting.messages.push_back((cost, message)),
            Priority::Priority => {
                waiting.first.push_back((cost, message));
                self.urgent.fetch_add(1, Ordering::Relaxed);
            }
        }
        let task = waiting.task.take();
        drop(waiting);
        if let Some(task) = task {
            task.wake();
        }
        Put::Done
    }

    /// Removes the next message from the priority messages, or else from `taken`.
    fn pop(&self, taken: &mut Messages) -> Option<Received> {
        let first = self.pop_urgent(&mut 0, |_| true);
        let (cost, message) = first.or_else(|| taken.pop_front())?;
        self.bytes.fetch_sub(cost, Ordering::Relaxed);
        Some(message)
    }

    /// Removes the first priority message that is `wanted`. The first `seen` messages were checked before, and `seen` is updated.
    fn pop_urgent(
        &self,
        seen: &mut usize,
        wanted: impl Fn(&Received) -> bool,
    ) -> Option<(usize, Received)> {
        // Check the counter without taking the lock. That misses no message, because a sender
        // increases the counter before it wakes the process.
        if self.urgent.load(Ordering::Relaxed) == 0 {
            return None;
        }
        let mut waiting = self.waiting();
        let mut fresh = waiting.first.iter().skip(*seen);
        let found = fresh.position(|(_, message)| wanted(message));
        *seen = found.map_or(waiting.first.len(), |at| *seen + at);
        found?;
        self.urgent.fetch_sub(1, Ordering::Relaxed);
        waiting.first.remove(*seen)
    }

    /// Removes and returns the next message, if there is one.
    pub(crate) fn try_take(&self) -> Option<Received> {
        let mut taken = self.taken();
        if taken.is_empty() {
            mem::swap(&mut *taken, &mut self.waiting().messages);
        }
        self.pop(&mut taken)
    }

    /// Waits for the next message, and removes it.
    pub(crate) async fn take(&self) -> Received {
        poll_fn(|context| {
            let mut taken = self.taken();
            if taken.len().is_multiple_of(STEP) || self.urgent.load(Ordering::Relaxed) > 0 {
                let step = ready!(poll_proceed(context));
                if taken.is_empty() {
                    ready!(self.poll_more(&mut taken, 0, context));
                }
                step.made_progress();
            }
            self.pop(&mut taken).map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Moves all waiting messages to `taken`. If there are none, and no priority messages beyond the first `seen`, arranges that
    /// the process is woken by the next one.
    fn poll_more(&self, taken: &mut Messages, seen: usize, context: &Context<'_>) -> Poll<()> {
        let mut waiting = self.waiting();
        if waiting.messages.is_empty() {
            if waiting.first.len() > seen {
                return Poll::Ready(());
            }
            // The process is idle: release the memory that a burst of messages has taken.
            shrink::queue(taken);
            shrink::queue(&mut waiting.messages);
            shrink::queue(&mut waiting.first);
            waiting.task = Some(context.waker().clone());
            return Poll::Pending;
        }
        if taken.is_empty() {
            mem::swap(taken, &mut waiting.messages);
        } else {
            taken.append(&mut waiting.messages);
        }
        Poll::Ready(())
    }

    /// Waits for the next message that is `wanted`, and removes it. The others stay in their order.
    pub(crate) async fn take_where(&self, wanted: impl Fn(&Received) -> bool) -> Received {
        // `checked` and `seen` count the ordinary and the priority messages that `wanted` has
        // rejected, so that each is checked only once. The counts stay valid, because only this
        // process removes messages.
        let (mut checked, mut seen) = (0, 0);
        poll_fn(|context| {
            let mut taken = self.taken();
            loop {
                if let Some((cost, message)) = self.pop_urgent(&mut seen, &wanted) {
                    self.bytes.fetch_sub(cost, Ordering::Relaxed);
                    return Poll::Ready(message);
                }
                let mut fresh = taken.iter().skip(checked);
                let found = fresh.position(|(_, message)| wanted(message));
                checked = found.map_or(taken.len(), |at| checked + at);
                if found.is_some()
                    && let Some((cost, message)) = taken.remove(checked)
                {
                    self.bytes.fetch_sub(cost, Ordering::Relaxed);
                    return Poll::Ready(message);
                }
                ready!(self.poll_more(&mut taken, seen, context));
            }
        })
        .await
    }

    /// Drops all messages, because the process has ended.
    pub(crate) fn clear(&self) {
        let taken = mem::take(&mut *self.taken());
        let waiting = mem::take(&mut *self.waiting());
        self.urgent.store(0, Ordering::Relaxed);
        self.bytes.store(0, Ordering::Relaxed);
        // Drop the messages after both locks are released, because dropping many of them takes a
        // long time.
        drop((taken, waiting));
    }

    /// Returns how many messages wait.
    pub(crate) fn len(&self) -> usize {
        let taken = self.taken();
        let waiting = self.waiting();
        taken.len() + waiting.messages.len() + waiting.first.len()
    }

    /// Returns for how many bytes the waiting messages count.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Returns how many messages were not accepted.
    pub(crate) fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::super::message::Body;
    use super::*;
    use crate::term::Term;

    fn message(number: i64) -> Received {
        Received::Message(Body::Term(Term::from(number)))
    }

    fn limited(overflow: Overflow) -> Mailbox {
        Mailbox::new(MailboxLimit {
            bytes: 2 * LEAST_COST,
            overflow,
        })
    }

    fn put(mailbox: &Mailbox, size: usize, message: Received) -> Put {
        mailbox.put(Load::Message(size), message, Priority::Ordinary)
    }

    #[tokio::test]
    async fn messages_come_out_in_order_and_free_their_room() {
        let mailbox = limited(Overflow::DropNewest);
        assert!(matches!(put(&mailbox, 1, message(1)), Put::Done));
        assert!(matches!(put(&mailbox, 1, message(2)), Put::Done));
        let Put::Refused(lost) = put(&mailbox, 1, message(3)) else {
            panic!("it is full");
        };
        assert_eq!(number(*lost), 3);
        assert_eq!((mailbox.len(), mailbox.dropped()), (2, 1));
        for expected in [1, 2] {
            let Received::Message(body) = mailbox.take().await else {
                panic!("a message");
            };
            assert_eq!(body.term().unwrap(), Term::from(expected));
        }
        assert!(matches!(put(&mailbox, 1, message(4)), Put::Done));
    }

    #[test]
    fn signals_count_and_have_as_much_room_again() {
        for overflow in [Overflow::End, Overflow::DropNewest] {
            let mailbox = limited(overflow);
            let signal = |at| mailbox.put(Load::Signal(1), message(at), Priority::Ordinary);
            assert!(matches!(
                put(&mailbox, 2 * LEAST_COST, message(1)),
                Put::Done
            ));
            assert!(!matches!(put(&mailbox, 1, message(2)), Put::Done));
            assert!(matches!((signal(3), signal(4)), (Put::Done, Put::Done)));
            assert!(matches!(signal(5), Put::Overflowed), "{overflow:?}");
            assert_eq!(mailbox.bytes(), 4 * LEAST_COST);
        }
    }

    fn number(received: Received) -> i64 {
        match received {
            Received::Message(body) => body.term().unwrap().as_int().unwrap(),
            other => panic!("{other:?}"),
        }
    }

    #[tokio::test]
    async fn priority_messages_come_first_in_their_own_order() {
        let mailbox = Mailbox::new(MailboxLimit::default());
        let urgent = |at| mailbox.put(Load::Message(1), message(at), Priority::Priority);
        for at in [1, 2, 3] {
            put(&mailbox, 1, message(at));
        }
        // From here on 2 and 3 lie among those that the process has taken already.
        assert_eq!(number(mailbox.take().await), 1);
        urgent(10);
        urgent(11);
        put(&mailbox, 1, message(4));
        assert_eq!(mailbox.len(), 5);
        let is_odd = |received: &Received| number(received.clone()) % 2 == 1;
        assert_eq!(number(mailbox.take_where(is_odd).await), 11);
        assert_eq!(number(mailbox.take_where(is_odd).await), 3);
        for expected in [10, 2, 4] {
            assert_eq!(number(mailbox.take().await), expected);
        }
        assert_eq!((mailbox.len(), mailbox.bytes()), (0, 0));
        assert!(mailbox.try_take().is_none());
    }

    /// A priority message that the receiver does not want neither wakes it again and again nor hides later messages.
    #[tokio::test]
    async fn a_priority_message_that_is_not_wanted_waits() {
        let mailbox = Mailbox::new(MailboxLimit::default());
        mailbox.put(Load::Message(1), message(2), Priority::Priority);
        let wanted = |at| move |received: &Received| number(received.clone()) == at;
        let waiting = mailbox.take_where(wanted(3));
        let coming = async {
            tokio::task::yield_now().await;
            mailbox.put(Load::Message(1), message(4), Priority::Ordinary);
            tokio::task::yield_now().await;
            mailbox.put(Load::Message(1), message(3), Priority::Priority);
        };
        let (found, ()) = tokio::join!(waiting, coming);
        assert_eq!(number(found), 3);
        assert_eq!(number(mailbox.take().await), 2);
        assert_eq!(number(mailbox.take().await), 4);
    }
}
