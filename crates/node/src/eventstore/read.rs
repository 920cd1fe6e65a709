//! Reads a stream page by page.

use std::ops::Range;

use futures_util::{FutureExt as _, Stream};

use super::error::StoreError;
use super::event::Event;
use super::exesdb::ReplicaClient;
use super::reading::Reading;
use super::store::Store;

/// The most events in a page, unless the caller sets another.
pub(super) const PAGE: u64 = 200;

impl Store {
    /// Returns a reader for `stream`, which by default reads forwards from the first event. A
    /// stream that does not exist yields no pages.
    pub fn read(&self, stream: &str) -> Pages {
        Pages {
            store: self.clone(),
            stream: stream.to_owned(),
            window: Window {
                start: None,
                backwards: false,
                limit: u64::MAX,
                page: PAGE,
            },
            left: None,
            is_read_again: false,
            reading: Reading::new(),
        }
    }
}

/// Reads the events of a stream page by page. [`Store::read`] returns it.
///
/// Set all options before you read the first page. Events that are appended after that are not
/// included.
///
/// ```no_run
/// # async fn example(store: beamlink::eventstore::Store) -> Result<(), beamlink::eventstore::StoreError> {
/// let newest = store.read("orders").backwards().limit(10).all().await?;
/// let mut pages = store.read("orders").from(5000);
/// while let Some(page) = pages.next().await? {
///     println!("{} events", page.len());
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "nothing is read until a page is asked for"]
pub struct Pages {
    store: Store,
    stream: String,
    window: Window,
    /// The versions that are still to be read, once the length of the stream is known.
    left: Option<Range<u64>>,
    /// Whether the first page was requested again because it was outdated.
    is_read_again: bool,
    /// The read of the next page. Its result is that page, and what `left` was before it.
    reading: Reading<(Vec<Event>, Range<u64>)>,
}

impl Pages {
    /// Starts reading at `version`, inclusive.
    pub fn from(mut self, version: u64) -> Pages {
        self.window_mut().start = Some(version);
        self
    }

    /// Reads from newer events to older ones. Begins with the last event unless [`Pages::from`]
    /// names an earlier one.
    pub fn backwards(mut self) -> Pages {
        self.window_mut().backwards = true;
        self
    }

    /// Sets the maximum number of events to read in total.
    pub fn limit(mut self, events: u64) -> Pages {
        self.window_mut().limit = events;
        self
    }

    /// Sets the maximum number of events per page. The default is 200, and the value is clamped to
    /// between 1 and 10,000.
    ///
    /// A page has fewer events if they would exceed 1 MiB in total. A larger event gets a page of
    /// its own.
    pub fn page_size(mut self, events: u64) -> Pages {
        self.window_mut().page = events.clamp(1, 10_000);
        self
    }

    /// Returns the next page, which is never empty, or `None` at the end. If the future is
    /// dropped, the read goes on, and the next call continues it. No event is skipped, but
    /// those that were appended after the first call began may lie beyond the end.
    ///
    /// # Errors
    /// Fails if no leader answers within the time limit, counted from the start of this call. The
    /// next call asks for the same page.
    pub async fn next(&mut self) -> Result<Option<Vec<Event>>, StoreError> {
        if self.left.as_ref().is_some_and(Range::is_empty) {
            return Ok(None);
        }
        let request =
            |store| read_page(store, self.stream.clone(), self.window, self.left.clone()).boxed();
        let (events, left) = loop {
            let page = self.reading.finish(&self.store, &request).await?;
            // Read an outdated first page again, because it determines where the pages end. Do so
            // only once, so that a caller who always comes late still gets its pages.
            if !page.is_outdated || self.left.is_some() || self.is_read_again {
                break page.value;
            }
            self.is_read_again = true;
        };
        self.left = Some(self.window.rest(left, events.len() as u64));
        Ok((!events.is_empty()).then_some(events))
    }

    /// Returns the events of all pages.
    ///
    /// # Errors
    /// Fails if no leader answers in time.
    pub async fn all(mut self) -> Result<Vec<Event>, StoreError> {
        let mut events = Vec::new();
        while let Some(page) = self.next().await? {
            events.extend(page);
        }
        Ok(events)
    }

    /// Converts the pages to a [`Stream`], which ends after the first error.
    pub fn into_stream(self) -> impl Stream<Item = Result<Vec<Event>, StoreError>> + Send {
        futures_util::stream::try_unfold(self, |mut pages| async {
            Ok(pages.next().await?.map(|page| (page, pages)))
        })
    }

    /// Returns the window for a change, and ends a read that began with the old one.
    fn window_mut(&mut self) -> &mut Window {
        self.reading = Reading::new();
        &mut self.window
    }
}

/// Reads the first page of the versions that are `left`, or of the whole `window` if those are not
/// known yet. Returns these versions, too.
async fn read_page(
    store: Store,
    stream: String,
    window: Window,
    left: Option<Range<u64>>,
) -> Result<(Vec<Event>, Range<u64>), StoreError> {
    let (locator, stream, left) = (&store.shared.locator, &stream, &left);
    let read = |leader: ReplicaClient| async move {
        let page = async {
            let left = match left {
                Some(left) => left.clone(),
                None => window.versions(leader.length(stream).await?),
            };
            Ok((leader.events(stream, &window.page(&left)).await?, left))
        };
        locator.unless_replaced(&leader, page).await
    };
    // Only the first page needs a freshly confirmed leader. That leader gave the stream's length,
    // so the events of later pages are committed. A node that has lost the leadership since then
    // either has the same events, or fails.
    match left {
        None => store.on_leader(read).await,
        Some(_) => store.on_recent_leader(read).await,
    }
}

/// Which part of a stream is read, and in which steps.
#[derive(Debug, Clone, Copy)]
struct Window {
    start: Option<u64>,
    backwards: bool,
    limit: u64,
    page: u64,
}

impl Window {
    fn versions(&self, length: u64) -> Range<u64> {
        if self.backwards {
            let end = self.start.unwrap_or(length).saturating_add(1).min(length);
            end.saturating_sub(self.limit)..end
        } else {
            let start = self.start.unwrap_or(0).min(length);
            start..start.saturating_add(self.limit).min(length)
        }
    }

    /// Returns the versions to ask for next, in the order in which they are read.
    fn page(&self, left: &Range<u64>) -> Vec<u64> {
        let (left, size) = (left.clone(), self.page as usize);
        if self.backwards {
            left.rev().take(size).collect()
        } else {
            left.take(size).collect()
        }
    }

    /// Returns the versions that are left after `read` events.
    fn rest(&self, Range { start, end }: Range<u64>, read: u64) -> Range<u64> {
        if self.backwards {
            start..end - read
        } else {
            start + read..end
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    #[test]
    fn the_pages_cover_the_window() {
        let mut random = StdRng::seed_from_u64(1);
        for round in 0..5000 {
            let mut number = || [0, 1, 2, 5, 8, u64::MAX][random.random_range(0..6)];
            let (length, backwards) = (number().min(9), round % 2 == 0);
            let start = (round % 3 > 0).then(&mut number);
            let window = Window {
                start,
                backwards,
                limit: number(),
                page: number().max(1),
            };
            let in_order = |range: Range<u64>| -> Vec<u64> {
                if backwards {
                    range.rev().collect()
                } else {
                    range.collect()
                }
            };
            let mut expected = in_order(0..length);
            expected
                .retain(|&at| start.is_none_or(|start| at == start || (at < start) == backwards));
            expected.truncate(window.limit as usize);
            let (mut left, mut read) = (window.versions(length), Vec::new());
            while !left.is_empty() {
                let mut page = window.page(&left);
                page.truncate(random.random_range(1..=page.len()));
                left = window.rest(left, page.len() as u64);
                read.extend(page);
            }
            assert_eq!(read, expected, "{window:?} of {length}");
        }
    }
}
