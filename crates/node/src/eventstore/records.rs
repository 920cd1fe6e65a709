//! The terms of ExESDB 0.11: events, snapshots, and the names that it can take. It does no I/O.

use std::time::{Duration, UNIX_EPOCH};

use super::error::StoreError;
use super::event::{Event, NewEvent, Original, Payload};
use super::link::tagged;
use crate::term::{Atom, Map, Term};

/// Checks the name of a stream. ExESDB's writer makes an atom of it, so Elixir code could not
/// append to a stream with a longer one.
pub(super) fn check_stream(store: &Atom, stream: &str) -> Result<(), StoreError> {
    check_name(
        &format!("streams_writer_worker_{}_", store.as_str()),
        stream,
    )
}

/// Checks the names of a snapshot, which become one atom.
pub(super) fn check_snapshot(store: &Atom, [source, stream]: [&str; 2]) -> Result<(), StoreError> {
    let prefix = format!("snapshots_writer_{}__", store.as_str());
    check_name(&prefix, source)?;
    check_name(&(prefix + source), stream)
}

fn check_name(prefix: &str, name: &str) -> Result<(), StoreError> {
    let most = 255_usize.saturating_sub(prefix.chars().count());
    match name.chars().count() {
        length if (1..=most).contains(&length) => Ok(()),
        length => Err(StoreError::Name { length, most }),
    }
}

/// Wraps the state in a map. khepri would interpret some other terms, such as funs.
pub(super) fn snapshot_record(state: &Payload) -> Term {
    map([
        ("data", state.term.clone()),
        ("data_content_type", Term::Int(state.content_type)),
    ])
}

/// Returns the state in a record of [`snapshot_record`], and the whole of any other record.
pub(super) fn snapshot_state(record: Term) -> Payload {
    let state = as_map(&record).and_then(|map| payload(map, "data", "data_content_type"));
    state
        .filter(|state| snapshot_record(state) == record)
        .unwrap_or_else(|| record.into())
}

pub(super) fn new_event(event: &NewEvent) -> Term {
    map([
        ("__struct__", Term::atom("Elixir.ExESDB.Schema.NewEvent")),
        ("event_id", event.id_term()),
        ("event_type", event.type_term()),
        ("data", event.data.term.clone()),
        ("data_content_type", event.data.content_type_term()),
        ("metadata", event.metadata.term.clone()),
        ("metadata_content_type", event.metadata.content_type_term()),
    ])
}

/// Reads `{ok, EventRecord}`. The store does not check the fields, so each may be any term.
pub(super) fn event(stream: &str, version: u64, answer: &Term) -> Option<Event> {
    let record = as_map(tagged(answer, "ok")?.first()?)?;
    let (id, original_id) = Original::split(record.get_atom("event_id")?);
    let (event_type, original_type) = Original::split(record.get_atom("event_type")?);
    let micros = record.get_atom("created_epoch")?.as_int()?;
    Some(Event {
        stream: stream.to_owned(),
        version,
        id,
        original_id,
        event_type,
        original_type,
        data: payload(record, "data", "data_content_type")?,
        metadata: payload(record, "metadata", "metadata_content_type")?,
        created: UNIX_EPOCH.checked_add(Duration::from_micros(micros.try_into().unwrap_or(0)))?,
    })
}

fn payload(record: &Map, key: &str, type_key: &str) -> Option<Payload> {
    let payload = Payload::from(record.get_atom(key)?.clone());
    Some(match record.get_atom(type_key) {
        Some(content_type) => payload.with_content_type_term(content_type.clone()),
        None => payload,
    })
}

pub(super) fn map<const N: usize>(fields: [(&'static str, Term); N]) -> Term {
    Term::Map(
        fields
            .into_iter()
            .map(|(key, value)| (Term::atom(key), value))
            .collect(),
    )
}

pub(super) fn as_map(term: &Term) -> Option<&Map> {
    match term {
        Term::Map(map) => Some(map),
        _ => None,
    }
}

pub(super) fn utf8(term: &Term) -> Option<&str> {
    std::str::from_utf8(term.as_binary()?).ok()
}
