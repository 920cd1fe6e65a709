//! Builds khepri's paths to records, and the conditions of writes. It does no I/O.
//!
//! A write that fails does not abort its transaction. So the path of a write leads through the
//! record on which it depends, with a condition on that record, and then back up with `$^`.

use super::format::{Key, Record, created, integer};
use super::table::detached;
use crate::eventstore::records::{as_map, map};
use crate::term::Term;

/// khepri's `$^`, which leads to the parent of an entry.
const PARENT: Term = Term::Int(b'^' as i64);

/// An event that is to take the place of a stored one.
pub(super) struct Swap {
    pub(super) new: Record,
    /// The stored event, or its [`identity`].
    pub(super) old: Term,
    /// khepri's payload version of the stored event.
    pub(super) revision: u64,
}

pub(super) fn path(key: &Key) -> Term {
    Term::list(parts(key, vec![], vec![]))
}

/// Returns the parts of the path to `key`, with conditions on its stream and on its record.
fn parts(key: &Key, on_stream: Vec<Term>, on_record: Vec<Term>) -> Vec<Term> {
    let (stream, record) = (all(key.stream.clone(), on_stream), entry(key, on_record));
    match key.source.clone() {
        None => vec![Term::atom("streams"), stream, record],
        Some(source) => vec![Term::atom("snapshots"), source, stream, record],
    }
}

/// Returns the last part of the path to `key`.
fn entry(key: &Key, conditions: Vec<Term>) -> Term {
    let digits = if key.source.is_some() { 10 } else { 6 };
    all(format!("{:0digits$}", key.version).into(), conditions)
}

fn all(name: Term, mut conditions: Vec<Term>) -> Term {
    if conditions.is_empty() {
        return name;
    }
    conditions.insert(0, name);
    Term::tuple([Term::atom("if_all"), Term::list(conditions)])
}

fn has_length(length: u64) -> Term {
    Term::tuple([Term::atom("if_child_list_length"), integer(length)])
}

fn has_revision(revision: u64) -> Term {
    Term::tuple([Term::atom("if_payload_version"), integer(revision)])
}

/// Returns the id and the time of an event, which tell it from ExESDB's other events.
pub(super) fn identity(value: &Term) -> Option<Term> {
    let id = as_map(value)?.get_atom("event_id")?;
    let id = matches!(id, Term::Binary(_)).then(|| detached(id))?;
    Some(map([
        ("event_id", id),
        ("created_epoch", created(value)?.into()),
    ]))
}

/// Returns the condition that an entry has this event. It names only the event's identity if there
/// is one, which keeps the command small.
fn has_event(value: &Term) -> Term {
    let (pattern, guards) = match identity(value) {
        Some(identity) => (identity, vec![]),
        // Use a guard, because khepri would take the atom `_` in a pattern for a wildcard.
        None => {
            let constant = Term::tuple([Term::atom("const"), value.clone()]);
            let is_equal = Term::tuple([Term::atom("=:="), Term::atom("$1"), constant]);
            (Term::atom("$1"), vec![is_equal])
        }
    };
    let (tag, compiled) = (Term::atom("if_data_matches"), Term::atom("undefined"));
    Term::tuple([tag, pattern, Term::list(guards), compiled])
}

/// Returns the record before `records[index]`, if it is the previous event of the same stream.
fn predecessor(records: &[Record], index: usize) -> Option<&Record> {
    let before = records[..index].last();
    before.filter(|before| records[index].key.continues(&before.key))
}

/// Returns the path of each record that has no predecessor in `records`.
pub(super) fn firsts(records: &[Record]) -> impl Iterator<Item = Term> {
    let indexes = (0..records.len()).filter(|index| predecessor(records, *index).is_none());
    indexes.map(|index| path(&records[index].key))
}

/// Returns the parts of a path that creates `records[index]`. An event is created only at the end
/// of its stream, and only after the record before it in `records`, if that is its predecessor.
fn creation(records: &[Record], index: usize) -> Vec<Term> {
    let key = &records[index].key;
    let is_absent = || Term::tuple([Term::atom("if_node_exists"), false.into()]);
    let on_stream = key.source.is_none().then(|| match key.version {
        0 => is_absent(),
        version => has_length(version),
    });
    let mut parts = parts(key, Vec::from_iter(on_stream), vec![is_absent()]);
    if let Some(before) = predecessor(records, index) {
        let visit = [entry(&before.key, vec![has_event(&before.value)]), PARENT];
        parts.splice(2..2, visit);
    }
    parts
}

/// Returns the path that creates each record.
pub(super) fn creations(records: &[Record]) -> impl Iterator<Item = Term> {
    (0..records.len()).map(|index| Term::list(creation(records, index)))
}

/// Returns the path to a snapshot that still has this payload version.
pub(super) fn unchanged(key: &Key, revision: u64) -> Term {
    Term::list(parts(key, vec![], vec![has_revision(revision)]))
}

/// Returns the paths that create `copies` and then write `swaps`, all or none. Their stream must
/// still have `length` events, and each old event must be unchanged.
pub(super) fn replacement(copies: &[Record], swaps: &[Swap], length: u64) -> Vec<Term> {
    let Some(first) = swaps.first() else {
        return Vec::new();
    };
    let stream = all(first.new.key.stream.clone(), vec![has_length(length)]);
    let stream = [Term::atom("streams"), stream];
    let old = |swap: &Swap| {
        let conditions = vec![has_revision(swap.revision), has_event(&swap.old)];
        entry(&swap.new.key, conditions)
    };
    // This path visits each old event, and returns to the root.
    let visits = swaps.iter().flat_map(|swap| [old(swap), PARENT]);
    let check = stream.iter().cloned().chain(visits).chain([PARENT, PARENT]);
    let check = Vec::from_iter(check);
    let mut paths = Vec::from_iter((0..copies.len()).map(|index| creation(copies, index)));
    if let Some(first_copy) = paths.first_mut() {
        first_copy.splice(..0, check.clone());
    }
    // The first swap needs the last copy, and each further swap needs the first one.
    let copied = copies.last().into_iter().flat_map(|copy| {
        let parts = parts(&copy.key, vec![], vec![has_event(&copy.value)]);
        parts.into_iter().chain([PARENT, PARENT, PARENT])
    });
    let to_first = check.into_iter().chain(copied).chain(stream.clone());
    paths.push(Vec::from_iter(to_first.chain([old(first)])));
    let written = vec![
        has_revision(first.revision + 1),
        has_event(&first.new.value),
    ];
    let after_first = [entry(&first.new.key, written), PARENT];
    for swap in &swaps[1..] {
        paths.push([&stream[..], &after_first, &[old(swap)]].concat());
    }
    paths.into_iter().map(Term::list).collect()
}
