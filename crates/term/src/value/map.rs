//! Maps. The pairs are sorted by key, so that equal maps have equal parts in the same order.

use std::cmp::Ordering;
use std::fmt;
use std::mem;

use super::Term;
use super::seq::release;

/// A map. Keys are compared exactly (`1` and `1.0` are two keys). The pairs are sorted by their keys, in one allocation.
///
/// ```
/// use beamlink::term::{Map, Term};
/// let map: Map = [(Term::atom("b"), Term::from(2)), (Term::atom("a"), Term::from(1))].into_iter().collect();
/// assert_eq!(map.get(&Term::atom("b")), Some(&Term::from(2)));
/// assert_eq!(Term::Map(map).to_erlang().to_string(), "#{a => 1,b => 2}");
/// ```
#[derive(Default)]
pub struct Map {
    /// The keys and values, alternating and sorted by key.
    flat: Vec<Term>,
}

impl Map {
    /// Sorts alternating keys and values by key. Returns `false` if a key occurs twice.
    pub(crate) fn sort(flat: &mut [Term]) -> bool {
        let (pairs, _) = flat.as_chunks_mut::<2>();
        if pairs.is_sorted_by(|[before, _], [after, _]| before < after) {
            return true;
        }
        pairs.sort_unstable_by(|[one, _], [other, _]| one.cmp(other));
        pairs.is_sorted_by(|[before, _], [after, _]| before < after)
    }

    /// Creates a map from alternating keys and values that are already sorted by key.
    pub(crate) fn of_sorted(flat: Vec<Term>) -> Map {
        Map { flat }
    }

    /// Returns the keys and values, alternating.
    pub(crate) fn flat(&self) -> &[Term] {
        &self.flat
    }

    fn pairs(&self) -> &[[Term; 2]] {
        self.flat.as_chunks().0
    }

    /// Returns the number of key-value pairs.
    pub fn len(&self) -> usize {
        self.flat.len() / 2
    }

    /// Returns whether the map is empty.
    pub fn is_empty(&self) -> bool {
        self.flat.is_empty()
    }

    /// Returns the value for `key`, if there is one.
    pub fn get(&self, key: &Term) -> Option<&Term> {
        let pairs = self.pairs();
        let at = pairs.binary_search_by(|[known, _]| known.cmp(key)).ok()?;
        pairs.get(at).map(|[_, value]| value)
    }

    /// Returns the value whose key is the atom named `key`, if there is one.
    pub fn get_atom(&self, key: &str) -> Option<&Term> {
        let pairs = self.pairs();
        let at = pairs.binary_search_by(|[known, _]| match known {
            Term::Int(_) | Term::Big(_) | Term::Float(_) => Ordering::Less,
            Term::Atom(atom) => atom.as_str().cmp(key),
            _ => Ordering::Greater,
        });
        pairs.get(at.ok()?).map(|[_, value]| value)
    }

    /// Sets the value for `key`, and returns the previous value if there was one.
    pub fn insert(&mut self, key: Term, value: Term) -> Option<Term> {
        match self.pairs().binary_search_by(|[known, _]| known.cmp(&key)) {
            Ok(at) => Some(mem::replace(&mut self.flat[2 * at + 1], value)),
            Err(at) => {
                self.flat.splice(2 * at..2 * at, [key, value]);
                None
            }
        }
    }

    /// Returns an iterator over the key-value pairs, sorted by key.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&Term, &Term)> {
        self.pairs().iter().map(|[key, value]| (key, value))
    }
}

impl Drop for Map {
    fn drop(&mut self) {
        if !self.flat.is_empty() {
            release(mem::take(&mut self.flat));
        }
    }
}

impl FromIterator<(Term, Term)> for Map {
    /// Collects pairs into a map. If a key occurs more than once, its last value is kept.
    fn from_iter<I: IntoIterator<Item = (Term, Term)>>(pairs: I) -> Map {
        let mut pairs: Vec<(Term, Term)> = pairs.into_iter().collect();
        // The last of equal keys must win. Reversing before the stable sort puts it first, and
        // `dedup_by` keeps the first.
        pairs.reverse();
        pairs.sort_by(|(one, _), (other, _)| one.cmp(other));
        pairs.dedup_by(|(later, _), (earlier, _)| later == earlier);
        let flat = pairs.into_iter().flat_map(|(key, value)| [key, value]);
        Map {
            flat: flat.collect(),
        }
    }
}

impl fmt::Debug for Map {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}
