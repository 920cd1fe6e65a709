//! The structs of Elixir that have a syntax of their own.

use crate::{Map, Term};

/// The struct of `module` with these fields.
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

/// `first..last//step`; `None` unless they are integers and `step` is not 0.
pub(super) fn range(first: Term, last: Term, step: Term) -> Option<Term> {
    let is_integer = |term: &Term| matches!(term, Term::Int(_) | Term::Big(_));
    let is_range = [&first, &last, &step].into_iter().all(is_integer) && step != Term::from(0);
    let fields = [("first", first), ("last", last), ("step", step)];
    is_range.then(|| structure("Elixir.Range", fields))
}

/// The `MapSet` whose members are the keys of `members`, as Elixir has it since 1.17. Older releases take it, too: they
/// write a field `version` beside.
pub(super) fn set(members: Map) -> Term {
    structure("Elixir.MapSet", [("map", Term::Map(members))])
}

/// The bounds and the step of a range.
pub(super) fn as_range(map: &Map) -> Option<[&Term; 3]> {
    let parts = [
        map.get_atom("first")?,
        map.get_atom("last")?,
        map.get_atom("step")?,
    ];
    let [first, last, step] = parts.map(Term::clone);
    is(map, &range(first, last, step)?).then_some(parts)
}

/// The members of a set, as keys of a map.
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

/// Whether `map` is the map `term`.
pub(super) fn is(map: &Map, term: &Term) -> bool {
    matches!(term, Term::Map(other) if map.len() == other.len() && map.iter().eq(other.iter()))
}
