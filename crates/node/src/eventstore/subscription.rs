//! Follows streams. Each event is read from its stream: a push of the store only says that it is time to look.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::error::StoreError;
use super::event::Event;
use super::locator::PAUSE;
use super::position::{Position, Selection, Step};
use super::read::PAGE;
use super::reading::Reading;
use super::store::Store;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The shortest and the longest pause that a scan enforces before the next one.
const REST: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(10));
/// A process that waits for a push ends after this time, even if the poll interval is longer.
const LONGEST_WAIT: Duration = Duration::from_secs(60);
/// The number of streams whose last id one request asks for.
const IDS_AT_ONCE: usize = 1000;

impl Store {
    /// Follows the selected events from a position. The store keeps no record of the subscription.
    pub fn subscribe(&self, selection: Selection, from: Position) -> Subscription {
        Subscription {
            store: Store {
                is_polling: true,
                ..self.clone()
            },
            selection,
            position: from,
            last_step: None,
            interval: POLL_INTERVAL,
            page: VecDeque::new(),
            behind: VecDeque::new(),
            shrunk: HashSet::new(),
            listing: Reading::new(),
            reading: Reading::new(),
            push: JoinSet::new(),
            appended: self.shared.appended.subscribe(),
            is_due: true,
            has_scanned: false,
            last_taken: Duration::MAX,
            rest_until: Instant::now(),
        }
    }

    /// Returns the position after the last event of each selected stream. Subscribe from it to
    /// receive only new events.
    ///
    /// # Errors
    /// Fails if no leader answers in time.
    pub async fn end(&self, selection: &Selection) -> Result<Position, StoreError> {
        let stream = selection.stream.as_deref();
        let lengths = self.on_leader(|leader| async move { leader.lengths(stream).await });
        let lengths = lengths.await?;
        let mut position = Position::start();
        let mut places = Vec::new();
        for (stream, length) in &lengths {
            position.set(stream, *length, None);
            places.extend(length.checked_sub(1).map(|last| (stream.as_str(), last)));
        }
        for places in places.chunks(IDS_AT_ONCE) {
            let ids = self.on_leader(|leader| async move { leader.ids(places).await });
            for (&(stream, last), id) in places.iter().zip(ids.await?) {
                position.set(stream, last + 1, id.as_deref());
            }
        }
        Ok(position)
    }
}

/// A subscription to the events of a store. [`Store::subscribe`] returns it.
///
/// It delivers each event once, in the order of its stream. It buffers at most 200 events or 1 MiB,
/// or one larger event, and reads no more until you have consumed them.
///
/// ```no_run
/// # use beamlink::eventstore::{Position, Selection, Store, StoreError};
/// # async fn example(store: Store) -> Result<(), StoreError> {
/// let mut payments = store.subscribe(Selection::all().of_type("paid"), Position::start());
/// loop {
///     let event = payments.next().await?;
///     println!("{} is paid; continue from {:?}", event.stream, payments.position());
/// }
/// # }
/// ```
#[derive(Debug)]
#[must_use = "nothing is read until an event is asked for"]
pub struct Subscription {
    store: Store,
    selection: Selection,
    position: Position,
    last_step: Option<Step>,
    interval: Duration,
    /// Events that are read and not yet delivered.
    page: VecDeque<Event>,
    /// The streams whose length differed from the position at the last scan, with that length.
    behind: VecDeque<(String, u64)>,
    /// The streams that were reported as shrunk.
    shrunk: HashSet<String>,
    /// Lists the length of each stream, and measures how long that takes.
    listing: Reading<(BTreeMap<String, u64>, Duration)>,
    /// Reads the last delivered id and the next page of the first stream in `behind`.
    reading: Reading<(Vec<Option<String>>, Vec<Event>)>,
    /// At most one task, which ends at a push or after the poll interval.
    push: JoinSet<()>,
    appended: watch::Receiver<()>,
    /// Whether there is a reason to scan the streams.
    is_due: bool,
    /// Whether a scan has succeeded. An error resets it, and so does an outdated result that shows
    /// a change.
    has_scanned: bool,
    /// How long the last listing took.
    last_taken: Duration,
    rest_until: Instant,
}

impl Subscription {
    /// Sets how often to poll for events for which the store sent no notification. The default
    /// interval is 500 ms, and the maximum is one minute.
    pub fn poll_interval(mut self, interval: Duration) -> Subscription {
        self.interval = interval.min(LONGEST_WAIT);
        self
    }

    /// Returns the position after the last delivered event. To resume later, save it together with
    /// the result of handling that event.
    pub fn position(&self) -> &Position {
        &self.position
    }

    /// Returns the position before the event that [`Subscription::next`] has just returned. Store
    /// this one if you have to stop before that event is handled.
    pub fn previous_position(&self) -> Position {
        let mut position = self.position.clone();
        if let Some(step) = &self.last_step {
            position.undo(step);
        }
        position
    }

    /// Returns what [`Position::undo`] needs to step back over the event that
    /// [`Subscription::next`] has just returned. Unlike a position, it is cheap to keep.
    #[doc(hidden)]
    pub fn last_step(&self) -> Option<Step> {
        self.last_step.clone()
    }

    /// Returns whether the subscription has delivered all selected events that the store had at the
    /// last poll. Returns `false` before the first poll, after an error, and while a stream is
    /// [missing events](StoreError::Shrunk).
    ///
    /// The subscription polls, and skips events of other types, only inside [`Subscription::next`].
    /// Call this method after `next` has returned or was cancelled, for example by a timeout.
    pub fn is_caught_up(&self) -> bool {
        let is_wanted = |event| self.selection.accepts(event);
        let is_read = self.has_scanned && self.behind.is_empty() && self.shrunk.is_empty();
        is_read && !self.listing.is_repeated() && !self.page.iter().any(is_wanted)
    }

    /// Waits for the next event. It can be used in `tokio::select!`: if the future is dropped, no
    /// event is lost, and a running request goes on for the next call. Dropping the subscription
    /// ends that request.
    ///
    /// # Errors
    /// Fails if this call has waited the whole time limit for a leader. Also returns
    /// [`StoreError::Shrunk`] once for each stream that has lost events, and delivers nothing from
    /// that stream until they are restored. After any error, the next call continues from the same
    /// position.
    pub async fn next(&mut self) -> Result<Event, StoreError> {
        loop {
            if let Some(event) = self.page.pop_front() {
                self.last_step = Some(self.position.advance(&event));
                if self.selection.accepts(&event) {
                    return Ok(event);
                }
                continue;
            }
            let step = match self.behind.front().cloned() {
                Some((stream, length)) => self.read(stream, length).await,
                None => self.scan().await,
            };
            if let Err(error) = step {
                // Make the next call scan again, but only after a pause, so that a caller who
                // retries at once does not spin.
                (self.is_due, self.rest_until) = (true, Instant::now() + PAUSE);
                self.has_scanned = false;
                return Err(error);
            }
        }
    }

    /// Reads a page of the first stream that is behind, and then lets the other streams have their turn.
    async fn read(&mut self, stream: String, length: u64) -> Result<(), StoreError> {
        if self.reading.is_repeated() {
            // An earlier read has failed, so drop its retry and scan again. The stream may have
            // lost the events that we ask for, and each retry would then fail, too.
            (self.reading, self.is_due, self.has_scanned) = (Reading::new(), true, false);
            self.behind.pop_front();
            return Ok(());
        }
        let position = self.position.next(&stream);
        let size = if self.shrunk.contains(&stream) {
            0
        } else {
            PAGE
        };
        let versions: Vec<u64> = (position..position.saturating_add(size).min(length)).collect();
        // Also read the id of the event just before the position, if the position knows which id to
        // expect. A different id shows that the stream was reset or overwritten.
        let knows_last = self.position.knows_last(&stream);
        let last = knows_last.then(|| position - 1);
        let request = |store| read_page(store, stream.clone(), last, versions.clone()).boxed();
        let read = if length < position {
            Ok(((Vec::new(), Vec::new()), false))
        } else {
            let read = self.reading.finish(&self.store, &request).await;
            read.map(|read| (read.value, read.is_outdated))
        };
        // Remove the stream from the queue even if the read failed. The next scan finds it again.
        self.behind.pop_front();
        let ((last_id, page), is_outdated) = read?;
        let is_known = |id: &String| self.position.follows(&stream, id);
        if length < position || !last_id.iter().all(|id| id.as_ref().is_some_and(is_known)) {
            if is_outdated {
                // Look again before reporting the loss, because the events may be back by now.
                (self.is_due, self.has_scanned) = (true, false);
            } else if self.shrunk.insert(stream.clone()) {
                return Err(StoreError::Shrunk {
                    stream,
                    length,
                    position,
                });
            }
            return Ok(());
        }
        let end = position + page.len() as u64;
        self.page = page.into();
        self.shrunk.remove(&stream);
        if end < length {
            self.behind.push_back((stream, length));
        }
        Ok(())
    }

    /// Waits until there is a reason to scan, and the rest after the last scan is over.
    async fn wait_until_due(&mut self) {
        if !self.is_due {
            tokio::select! {
                _ = self.push.join_next() => {}
                _ = self.appended.changed() => {}
            }
            self.is_due = true;
        }
        sleep_until(self.rest_until).await;
    }

    /// Waits for a reason, and then compares the length of each stream with the position.
    async fn scan(&mut self) -> Result<(), StoreError> {
        let is_continued = self.listing.is_pending();
        if !is_continued {
            self.wait_until_due().await;
            self.appended.mark_unchanged();
            // Listen for the store's notification before the scan, so that an event which the scan
            // just misses still ends the next wait.
            self.listen();
        }
        let request = |store| list(store, self.selection.stream.clone()).boxed();
        let listing = self.listing.finish(&self.store, &request).await?;
        let (mut lengths, mut taken) = listing.value;
        let last_taken = std::mem::replace(&mut self.last_taken, taken);
        if is_continued {
            // Count at most the time of the previous listing. A caller that cancelled this one may
            // have blocked the runtime afterwards, and that time was not the leader's.
            taken = taken.min(last_taken);
        }
        // Pause for twenty times as long as the scan took, because the leader writes nothing while
        // it lists streams. Scans then use about a twentieth of its time.
        self.rest_until = listing.at + (taken * 20).clamp(REST.0, REST.1);
        let stream = self.selection.stream.as_deref();
        for seen in self.position.streams() {
            if stream.is_none_or(|stream| stream == seen) && !lengths.contains_key(seen) {
                lengths.insert(seen.clone(), 0);
            }
        }
        lengths.retain(|stream, length| {
            *length != self.position.next(stream) || self.shrunk.contains(stream)
        });
        self.is_due = listing.is_outdated;
        if listing.is_outdated {
            // Use an outdated listing only to find new events. If it shows any change, the next
            // scan decides whether we have caught up, and whether a stream has shrunk.
            self.has_scanned &= lengths.is_empty();
            lengths.retain(|stream, length| *length > self.position.next(stream));
        } else {
            self.has_scanned = true;
        }
        self.behind = lengths.into_iter().collect();
        Ok(())
    }

    fn listen(&mut self) {
        self.push.try_join_next();
        if !self.push.is_empty() {
            return;
        }
        let (leader, interval) = (self.store.shared.locator.last_leader(), self.interval);
        self.push.spawn(async move {
            match leader {
                Some(leader) if leader.wait_for_push(interval).await.is_ok() => {}
                _ => sleep(interval.min(POLL_INTERVAL)).await,
            }
        });
    }
}

/// Returns the length of one stream or of all, and the time that the leader needed for that.
async fn list(
    store: Store,
    stream: Option<String>,
) -> Result<(BTreeMap<String, u64>, Duration), StoreError> {
    let (locator, stream) = (&store.shared.locator, stream.as_deref());
    let listing = store.on_leader(|leader| async move {
        let begin = Instant::now();
        let lengths = locator.unless_replaced(&leader, leader.lengths(stream));
        Ok((lengths.await?, begin.elapsed()))
    });
    listing.await
}

/// Returns the id of the event at the version `last`, if given, and the events at `versions`.
async fn read_page(
    store: Store,
    stream: String,
    last: Option<u64>,
    versions: Vec<u64>,
) -> Result<(Vec<Option<String>>, Vec<Event>), StoreError> {
    let last = last.map(|version| (stream.as_str(), version));
    let (stream, versions, last) = (&stream, &versions, last.as_slice());
    let locator = &store.shared.locator;
    let page = store.on_leader(|leader| async move {
        let page = async { tokio::try_join!(leader.ids(last), leader.events(stream, versions)) };
        locator.unless_replaced(&leader, page).await
    });
    page.await
}
