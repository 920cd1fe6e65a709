//! Builds and recognizes the Elixir structs that have a syntax of their own.

use crate::{Map, Term};

/// Builds a struct of `module` with these fields.
pub(super) fn structure(
    module: &'static str,
    fields: impl IntoIterator<Item = (&'static str, Term)>,
) -> Term {
    let fields = fields
        .into_iter()
        .chain([("__struct__", Term::atom(module))]);
    Term::Map(
        fields
            .map(|(name, value)| (Term::atom(name), value))
            .collect(),
    )
}

/// Builds `first..last//step`. Returns `None` unless all three are integers and `step` is not 0.
pub(super) fn range(first: Term, last: Term, step: Term) -> Option<Term> {
    let is_integer = |term: &Term| matches!(term, Term::Int(_) | Term::Big(_));
    let is_range = [&first, &last, &step].into_iter().all(is_integer) && step != Term::from(0);
    let fields = [("first", first), ("last", last), ("step", step)];
    is_range.then(|| structure("Elixir.Range", fields))
}

/// Builds the `MapSet` whose members are the keys of `members`, in the form of Elixir 1.17 and
/// later. Older releases accept it too, although their own sets also have a `version` field.
pub(super) fn set(members: Map) -> Term {
    structure("Elixir.MapSet", [("map", Term::Map(members))])
}

/// Returns the first, last and step of `map` if it is a valid `Range`.
pub(super) fn as_range(map: &Map) -> Option<[&Term; 3]> {
    let parts = [
        map.get_atom("first")?,
        map.get_atom("last")?,
        map.get_atom("step")?,
    ];
    let [first, last, step] = parts.map(Term::clone);
    is(map, &range(first, last, step)?).then_some(parts)
}

/// Returns the inner map, whose keys are the members, if `map` is a valid `MapSet`.
pub(super) fn as_set(map: &Map) -> Option<&Map> {
    let is_set = map.get_atom("__struct__").and_then(Term::as_atom) == Some("Elixir.MapSet");
    let fields = match map.get_atom("version") {
        Some(version) if *version == Term::from(2) => 3,
        Some(_) => return None,
        None => 2,
    };
    match map.get_atom("map") {
        Some(Term::Map(members)) if is_set && map.len() == fields => {
            let is_member = |(_, value): (&Term, &Term)| *value == Term::nil();
            members.iter().all(is_member).then_some(members)
        }
        _ => None,
    }
}

/// Returns whether `term` is a map that equals `map`.
pub(super) fn is(map: &Map, term: &Term) -> bool {
    matches!(term, Term::Map(other) if map.len() == other.len() && map.iter().eq(other.iter()))
}
