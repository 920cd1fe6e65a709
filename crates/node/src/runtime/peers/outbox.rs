//! The frames that wait to be written to one peer, and the rules for writing them.
//!
//! # Which task writes to the socket, and when
//!
//! Only one task writes to the socket of a peer at a time. [`Outbox`] decides which one: a method that returns a [`Batch`] asks
//! its caller to write it, and to return it by [`Outbox::wrote`].
//!
//! | task | writes |
//! |---|---|
//! | a caller, or a server that replies | its frames at once ([`When::Now`]), if no other task writes or is about to |
//! | the reader | what other tasks have queued while it dispatched a batch of frames. The processes that it wakes often reply at once, and one write carries all replies |
//! | the task that closes the connection | what is queued then, if no other task writes |
//! | the watchdog thread | what is queued while tokio is blocked, if no task writes |
//! | the writer task | everything else: frames that may wait for others ([`When::Soon`]), and what the socket did not take |
//!
//! Only the writer task waits for the socket. The other tasks write what it takes at once, and leave the rest to the writer
//! task. A task that has written also writes what was queued meanwhile, a few times in a row.
//!
//! # Which task waits for room
//!
//! A process waits before it sends while [`Limits::soft`] bytes are queued. The reader must never wait, so the node's own
//! answers (`noproc`, ticks, acknowledgements) are queued beyond that limit. At [`Limits::hard`] the peer is not reading at all,
//! and the connection ends.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::{Mutex, MutexGuard};
use std::task::Poll;

use bytes::{Buf, Bytes};
use tokio::sync::Notify;

use super::batch::{Batch, Piece};
use crate::lock::Lock;
use crate::runtime::memory;

/// How many bytes may be queued for one peer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    /// From here on, processes wait before they add more.
    pub(crate) soft: usize,
    /// From here on, the connection ends. The last signal may exceed this limit by any size.
    pub(crate) hard: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            // This is the size of four fragments. It limits how much of a large signal can be
            // queued ahead of a small one.
            soft: 256 * 1024,
            hard: memory::share(8, 64 << 20),
        }
    }
}

/// Why frames were not queued.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refused {
    /// The connection has ended.
    Closed,
    /// The hard limit is reached: the peer does not read.
    Overflow,
    /// The soft limit is reached: wait for [`Outbox::room`] and try again.
    Full,
}

/// When frames are to be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum When {
    /// Together with the next frames, or within a second.
    Later,
    /// By the writer task, together with the frames that other tasks add until it runs.
    Soon,
    /// At once: the sender waits for an answer, or this is one.
    Now,
}

#[derive(Debug, Default)]
struct Queue {
    pieces: VecDeque<Piece>,
    /// The size of `pieces`.
    bytes: usize,
    closed: bool,
    /// Whether `pieces` must be written now, and not only together with the next frames. A task is then responsible for it.
    due: bool,
    /// Whether a task is writing.
    writing: bool,
    /// Whether the reader is dispatching frames. It will write what is queued meanwhile.
    dispatching: bool,
    /// What the socket did not take. The writer task writes it before everything else.
    rest: Option<Batch>,
    /// Whether a process waits for room.
    crowded: bool,
    /// A buffer for the next small frames.
    spare: Option<Vec<u8>>,
    /// How many bytes were ever taken for writing.
    taken: usize,
}

impl Queue {
    /// Removes everything that is queued. The caller writes it.
    fn take(&mut self) -> Batch {
        self.writing = true;
        if let Some(rest) = self.rest.take() {
            return rest;
        }
        self.due = false;
        self.taken = self.taken.saturating_add(self.bytes);
        self.bytes = 0;
        Batch::new(std::mem::take(&mut self.pieces))
    }

    fn has_more(&self) -> bool {
        self.rest.is_some() || (self.bytes > 0 && (self.due || self.closed))
    }

    /// Keeps the buffers of a written batch, so that the next small frames need no allocation. A large buffer is kept only
    /// while more frames are queued, because they would make a new one grow to that size step by step.
    fn recycle(&mut self, batch: Batch) {
        const KEPT: usize = 64 * 1024;
        const KEPT_MEANWHILE: usize = 1024 * 1024;
        if self.pieces.capacity() == 0 {
            self.pieces = batch.pieces;
        }
        let kept = match self.bytes {
            // Keep no buffer until the connection has written `KEPT` bytes, because a node may have
            // thousands of idle connections.
            0 if self.taken < KEPT => 0,
            0 => KEPT,
            _ => KEPT_MEANWHILE,
        };
        let spare = batch.spent.or_else(|| self.spare.take());
        self.spare = spare.filter(|buffer| buffer.capacity() <= kept);
        self.spare.iter_mut().for_each(Vec::clear);
    }
}

/// The queue between the tasks that send to a peer and the one that writes. See the [module](self) for the rules.
#[derive(Debug)]
pub(crate) struct Outbox {
    queue: Mutex<Queue>,
    /// Wakes the writer task when there is something to write, or when the outbox is closed.
    filled: Notify,
    /// Wakes the processes that wait for room, also when the outbox is closed.
    drained: Notify,
    limits: Limits,
}

impl Outbox {
    pub(crate) fn new(limits: Limits) -> Outbox {
        Outbox {
            queue: Mutex::default(),
            filled: Notify::new(),
            drained: Notify::new(),
            limits,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unpoisoned()
    }

    /// Adds complete frames up to the hard limit: for the node's own answers.
    pub(crate) fn push(&self, frames: &[u8], when: When) -> Result<Option<Batch>, Refused> {
        self.add(frames, Vec::new(), when, self.limits.hard)
    }

    /// Adds complete frames up to the soft limit: for processes.
    pub(crate) fn push_in_room(&self, frames: &[u8], when: When) -> Result<Option<Batch>, Refused> {
        self.add(frames, Vec::new(), when, self.limits.soft)
    }

    /// Adds one piece of a large signal. Its head is copied, its body is shared.
    pub(crate) fn push_piece(&self, head: &[u8], body: Vec<Bytes>) -> Result<(), Refused> {
        let added = self.add(head, body, When::Soon, self.limits.hard);
        added.map(|_| ())
    }

    /// Lets the writer task write what was queued with [`When::Later`].
    pub(crate) fn flush(&self) {
        self.make_due(self.lock());
    }

    fn make_due(&self, mut queue: MutexGuard<'_, Queue>) {
        // Set `due` only if something is queued. Otherwise it would stay set for the next frame,
        // whose sender would assume that another task writes it.
        queue.due |= queue.bytes > 0;
        drop(queue);
        self.filled.notify_one();
    }

    /// Returns whether less than the soft limit is queued, or the outbox is closed.
    pub(crate) fn has_room(&self) -> bool {
        let queue = self.lock();
        queue.closed || queue.bytes < self.limits.soft
    }

    /// Waits until less than the soft limit is queued.
    pub(crate) async fn room(&self) -> Result<(), Refused> {
        loop {
            let drained = self.drained.notified();
            tokio::pin!(drained);
            drained.as_mut().enable();
            {
                let mut queue = self.lock();
                if queue.closed {
                    return Err(Refused::Closed);
                }
                if queue.bytes < self.limits.soft {
                    return Ok(());
                }
                queue.crowded = true;
                // Make the writer task write the queue before we wait for room. All of it may have
                // been queued with `When::Later`, and then no task is about to write it.
                self.make_due(queue);
            }
            drained.await;
        }
    }

    fn add(
        &self,
        head: &[u8],
        body: Vec<Bytes>,
        when: When,
        limit: usize,
    ) -> Result<Option<Batch>, Refused> {
        let mut queue = self.lock();
        if queue.closed {
            return Err(Refused::Closed);
        }
        if queue.bytes >= limit {
            return Err(if limit < self.limits.hard {
                Refused::Full
            } else {
                Refused::Overflow
            });
        }
        queue.bytes += head.len() + body.iter().map(Bytes::len).sum::<usize>();
        if !head.is_empty() {
            if !matches!(queue.pieces.back(), Some(Piece::Small(_))) {
                let fresh = queue.spare.take().unwrap_or_default();
                queue.pieces.push_back(Piece::Small(fresh));
            }
            if let Some(Piece::Small(bytes)) = queue.pieces.back_mut() {
                bytes.extend_from_slice(head);
            }
        }
        queue.pieces.extend(body.into_iter().map(Piece::Body));
        if when == When::Later {
            return Ok(None);
        }
        let was_due = std::mem::replace(&mut queue.due, true);
        if queue.writing || queue.dispatching || was_due || queue.rest.is_some() {
            return Ok(None);
        }
        if when == When::Now {
            return Ok(Some(self.hand_out(queue)));
        }
        drop(queue);
        self.filled.notify_one();
        Ok(None)
    }

    /// Takes everything that is queued, and wakes the processes that wait for room.
    fn hand_out(&self, mut queue: MutexGuard<'_, Queue>) -> Batch {
        let batch = queue.take();
        let crowded = std::mem::take(&mut queue.crowded);
        drop(queue);
        if crowded {
            self.drained.notify_waiters();
        }
        batch
    }

    /// Tells the other tasks that the reader begins to dispatch frames.
    pub(crate) fn begin_dispatch(&self) {
        self.lock().dispatching = true;
    }

    /// Ends what [`Outbox::begin_dispatch`] began. Returns what the reader must write.
    pub(crate) fn end_dispatch(&self) -> Option<Batch> {
        let mut queue = self.lock();
        queue.dispatching = false;
        let is_free = !queue.writing && queue.rest.is_none();
        (is_free && queue.has_more()).then(|| self.hand_out(queue))
    }

    /// Returns what is queued, unless a task is writing. The caller must write it.
    pub(crate) fn take_now(&self) -> Option<Batch> {
        let queue = self.lock();
        (!queue.writing).then(|| self.hand_out(queue))
    }

    /// Returns whether nothing is queued or being written.
    pub(crate) fn is_idle(&self) -> bool {
        let queue = self.lock();
        !queue.writing && !queue.has_more()
    }

    /// Takes a batch back after it was written. If the socket did not take all of it, the writer task continues. Otherwise,
    /// returns what was queued meanwhile, for the caller to write, unless `turns` is 0.
    pub(crate) fn wrote(&self, batch: Batch, turns: u32) -> Option<Batch> {
        let mut queue = self.lock();
        queue.writing = false;
        if batch.pieces.is_empty() {
            queue.recycle(batch);
        } else {
            queue.rest = Some(batch);
        }
        if queue.rest.is_none() && turns > 0 && queue.has_more() {
            return Some(self.hand_out(queue));
        }
        if queue.has_more() || queue.closed {
            drop(queue);
            self.filled.notify_one();
        }
        None
    }

    /// Refuses all further frames, and lets the writer task end once everything is written. Returns what the caller must
    /// write. Only the first call does so, because a write that fails closes the outbox again.
    pub(crate) fn close(&self) -> Option<Batch> {
        let mut queue = self.lock();
        let is_first = !std::mem::replace(&mut queue.closed, true);
        queue.crowded = true;
        let last = (is_first && !queue.writing && queue.has_more()).then(|| queue.take());
        drop(queue);
        self.filled.notify_one();
        self.drained.notify_waiters();
        last
    }

    /// Returns how many bytes are queued.
    pub(crate) fn len(&self) -> usize {
        let queue = self.lock();
        queue.bytes + queue.rest.as_ref().map_or(0, Buf::remaining)
    }

    /// Waits until the writer task must write, and returns what. Returns `None` if the outbox is closed and empty.
    pub(crate) async fn take(&self) -> Option<Batch> {
        loop {
            {
                let queue = self.lock();
                if !queue.writing {
                    if queue.has_more() {
                        return Some(self.hand_out(queue));
                    }
                    if queue.closed {
                        return None;
                    }
                }
            }
            self.filled.notified().await;
            others_first().await;
        }
    }
}

/// Lets all other tasks run that wait in this thread. tokio first runs the task that was woken last, so the writer task would
/// run before the processes that were woken together with it.
pub(super) async fn others_first() {
    let mut is_back = false;
    poll_fn(|context| {
        if is_back {
            return Poll::Ready(());
        }
        is_back = true;
        // Wake this task and return `Pending`. tokio puts a task that wakes itself at the end of
        // its run queue.
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

#[cfg(test)]
mod tests {
    use std::io::IoSlice;

    use super::*;

    const TIGHT: Limits = Limits { soft: 8, hard: 16 };

    #[tokio::test]
    async fn frames_are_written_in_order_and_in_one_batch() {
        let outbox = Outbox::new(Limits::default());
        outbox.push(b"ab", When::Soon).unwrap();
        outbox.push(b"cd", When::Soon).unwrap();
        outbox
            .push_piece(b"head", vec![Bytes::from_static(b"body")])
            .unwrap();
        outbox.push(b"ef", When::Soon).unwrap();
        let mut batch = outbox.take().await.unwrap();
        let mut slices = [IoSlice::new(&[]); 8];
        assert_eq!(batch.chunks_vectored(&mut slices), 3);
        assert_eq!(&*batch.copy_to_bytes(batch.remaining()), b"abcdheadbodyef");
        assert_eq!(outbox.len(), 0);
    }

    #[tokio::test]
    async fn a_buffer_is_kept_only_after_much_was_written() {
        let outbox = Outbox::new(Limits::default());
        for is_kept in [false, true] {
            outbox.push(&[7; 40_000], When::Soon).unwrap();
            let written = written(outbox.take().await.unwrap());
            assert!(outbox.wrote(written, 1).is_none());
            assert_eq!(outbox.lock().spare.is_some(), is_kept);
        }
    }

    #[tokio::test]
    async fn a_full_outbox_makes_processes_wait_and_then_ends_the_connection() {
        let outbox = Outbox::new(TIGHT);
        outbox.push(b"12345678", When::Soon).unwrap();
        assert!(is_pending(outbox.room()).await);
        outbox.push(b"12345678", When::Soon).unwrap();
        assert_eq!(refused(outbox.push(b"x", When::Now)), Refused::Overflow);
        let written = written(outbox.take().await.unwrap());
        outbox.room().await.unwrap();
        assert!(outbox.wrote(written, 1).is_none());
    }

    #[tokio::test]
    async fn a_process_that_waits_for_room_flushes_the_outbox() {
        let outbox = Outbox::new(TIGHT);
        outbox.push(b"12345678", When::Later).unwrap();
        assert!(is_pending(outbox.take()).await);
        assert!(is_pending(outbox.room()).await);
        let written = written(outbox.take().await.unwrap());
        assert!(outbox.wrote(written, 1).is_none());
        outbox.room().await.unwrap();
        outbox.flush();
        assert!(outbox.push(b"x", When::Now).unwrap().is_some());
    }

    #[tokio::test]
    async fn one_task_writes_at_a_time_and_leaves_the_rest_to_the_writer_task() {
        let outbox = Outbox::new(Limits::default());
        let mut mine = outbox.push(b"ab", When::Now).unwrap().unwrap();
        assert!(outbox.push(b"cd", When::Now).unwrap().is_none());
        mine.advance(1);
        assert!(outbox.wrote(mine, 1).is_none());
        assert!(outbox.push(b"ef", When::Now).unwrap().is_none());
        let rest = outbox.take().await.unwrap();
        assert_eq!(rest.chunk(), b"b");
        let next = outbox.wrote(written(rest), 1).unwrap();
        assert_eq!(next.chunk(), b"cdef");
        assert!(is_pending(outbox.take()).await);
        assert!(outbox.wrote(written(next), 1).is_none());
        assert!(outbox.push(b"gh", When::Now).unwrap().is_some());
    }

    #[tokio::test]
    async fn the_reader_writes_what_is_queued_while_it_dispatches() {
        let outbox = Outbox::new(Limits::default());
        outbox.begin_dispatch();
        assert!(outbox.push(b"ab", When::Now).unwrap().is_none());
        assert!(outbox.push(b"cd", When::Soon).unwrap().is_none());
        let batch = outbox.end_dispatch().unwrap();
        assert_eq!(batch.chunk(), b"abcd");
        assert!(outbox.wrote(written(batch), 1).is_none());
        outbox.begin_dispatch();
        outbox.push(b"ef", When::Later).unwrap();
        assert!(outbox.end_dispatch().is_none());
        assert!(outbox.push(b"gh", When::Now).unwrap().is_some());
    }

    #[tokio::test]
    async fn closing_returns_the_rest_and_wakes_the_processes_that_wait() {
        let outbox = Outbox::new(TIGHT);
        outbox.push(b"12345678", When::Soon).unwrap();
        let last = outbox.close().unwrap();
        assert_eq!(refused(outbox.push(b"x", When::Now)), Refused::Closed);
        assert_eq!(outbox.room().await, Err(Refused::Closed));
        assert_eq!(last.chunk(), b"12345678");
        outbox.wrote(last, 0);
        assert!(outbox.close().is_none());
        let last = outbox.take().await.unwrap();
        outbox.wrote(written(last), 0);
        assert!(outbox.take().await.is_none());
    }

    fn written(mut batch: Batch) -> Batch {
        batch.advance(batch.remaining());
        batch
    }

    fn refused(result: Result<Option<Batch>, Refused>) -> Refused {
        result.unwrap_err()
    }

    async fn is_pending(future: impl Future) -> bool {
        tokio::select! {
            biased;
            _ = future => false,
            () = tokio::task::yield_now() => true,
        }
    }
}
