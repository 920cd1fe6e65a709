//! Reads records in pages that fit into memory.
//!
//! The runtime closes a connection on which a message exceeds its limit. So the node measures the
//! records before it sends them, and sends them encoded: the client counts their terms before it
//! decodes them.

use std::ops::Range;

use super::error::StoreError;
use super::event::{Event, NewEvent};
use super::exesdb::{ReplicaClient, event_path};
use super::link::Link;
use super::records::{event, map};
use crate::otp::erpc::Script;
use crate::term::{Term, count, decode};

/// The most bytes of a page that has more than one record.
const PAGE_BYTES: usize = 1 << 20;
/// The bytes of a message that are reserved for everything but the records.
const ENVELOPE: usize = 4096;

/// The size of the largest record that this program can hold.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limit {
    /// The limit for the External Term Format.
    pub(super) bytes: usize,
    /// A decoded term takes 40 bytes, even if it is encoded in one.
    pub(super) terms: usize,
}

impl Limit {
    pub(super) const NONE: Limit = Limit {
        bytes: usize::MAX,
        terms: usize::MAX,
    };

    /// Returns the limit that the runtime of `link` sets for messages.
    pub(super) fn of(link: &Link) -> Limit {
        let runtime = link.runtime();
        Limit {
            bytes: runtime.largest_message().saturating_sub(ENVELOPE),
            terms: runtime.most_terms(),
        }
    }
}

/// Returns the number of terms in an encoded term with its version byte; 0 if it is invalid.
pub(super) fn terms_in(encoded: &[u8]) -> usize {
    let terms = count(encoded.get(1..).unwrap_or_default());
    usize::try_from(terms.unwrap_or(0)).unwrap_or(usize::MAX)
}

/// Describes a record that exceeds a limit.
pub(super) fn excess(record: &str, size: usize, limit: usize, unit: &str) -> String {
    format!("{record} has {size} {unit}, more than the limit of {limit} {unit}")
}

impl ReplicaClient {
    /// Returns what `khepri:get/3` answers for the first of `paths`: at least one answer, and as
    /// many as fit into a page. `first` describes the first path for [`StoreError::TooLarge`].
    pub(super) async fn fetch(
        &self,
        paths: Vec<Term>,
        first: impl Fn() -> String,
    ) -> Result<Vec<Term>, StoreError> {
        let (limit, asked) = (Limit::of(&self.link), paths.len());
        if asked == 0 {
            return Ok(Vec::new());
        }
        let too_large = |size, most, unit| StoreError::TooLarge(excess(&first(), size, most, unit));
        let integer = |bytes: usize| Term::integer(bytes.into());
        let script = Script::new(include_bytes!("fetch.etf"))
            .bind("Paths", Term::list(paths))
            .bind("Page", integer(PAGE_BYTES.min(limit.bytes)))
            .bind("Largest", integer(limit.bytes));
        let answer: Term = self.evaluate(script).await?;
        if let Some(Ok(size)) = answer.as_int().map(usize::try_from) {
            return Err(too_large(size, limit.bytes, "bytes"));
        }
        let invalid = || StoreError::failed(&self.node, "it answered with an invalid page");
        let parts = answer.as_list().unwrap_or_default();
        // Count the terms only if the page has more bytes than the limit allows terms. Each term
        // takes at least one byte, so a smaller page cannot exceed that limit.
        let bytes = parts.iter().filter_map(Term::as_binary).map(|it| it.len());
        let must_count = bytes.sum::<usize>() > limit.terms;
        let (mut answers, mut terms) = (Vec::new(), 0);
        for part in parts {
            let Term::Binary(part) = part else {
                return Err(invalid());
            };
            terms += if must_count { terms_in(part) } else { 0 };
            if terms > limit.terms {
                if answers.is_empty() {
                    return Err(too_large(terms, limit.terms, "terms"));
                }
                break;
            }
            let Ok(Term::List(part)) = decode(part.clone()) else {
                return Err(invalid());
            };
            answers.extend(part.into_vec());
        }
        let is_valid = (1..=asked).contains(&answers.len());
        is_valid.then_some(answers).ok_or_else(invalid)
    }

    /// Returns the events of the first `versions`: at least one, and as many as fit into a page.
    /// Fails if one is missing.
    pub(super) async fn events(
        &self,
        stream: &str,
        versions: &[u64],
    ) -> Result<Vec<Event>, StoreError> {
        let paths = versions.iter().map(|at| event_path(stream, *at)).collect();
        let first = || format!("event {} of stream {stream:?}", versions[0]);
        let answers = self.fetch(paths, first).await?;
        let events = versions.iter().zip(&answers).map(|(version, answer)| {
            event(stream, *version, answer).ok_or_else(|| self.unexpected(answer))
        });
        events.collect()
    }

    /// Returns the ids of those first `events` that are stored at `versions`. The node compares
    /// them, because an event of another writer may be too large to read.
    pub(super) async fn stored<'a>(
        &self,
        stream: &str,
        versions: Range<u64>,
        events: &'a [NewEvent],
    ) -> Result<Vec<&'a str>, StoreError> {
        if versions.is_empty() {
            return Ok(Vec::new());
        }
        // Compare the type and the data as well as the id. The store does not keep ids unique, and
        // Elixir code may leave them out, so by its id alone another writer's event could pass for
        // ours.
        let expected = versions.zip(events).map(|(version, event)| {
            let fields = map([
                ("event_id", event.id_term()),
                ("event_type", event.type_term()),
                ("data", event.data.term.clone()),
            ]);
            Term::tuple([event_path(stream, version), fields])
        });
        let script = Script::new(include_bytes!("stored.etf")).bind("Events", Term::list(expected));
        let stored = events.iter().take(self.evaluate(script).await?);
        Ok(stored.map(|event| &*event.id).collect())
    }
}
