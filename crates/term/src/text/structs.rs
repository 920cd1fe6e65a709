//! Strings that are written in place of structs, because only a node knows what their `Inspect`
//! hides.

use std::collections::HashMap;

use super::{calendar, special};
use crate::{Atom, Map, Pid, Term};

/// Strings to display in place of individual structs in a term. Pass them to
/// [`Text::with`](crate::Text::with).
///
/// Structs are identified by their address in memory, so do not move or change the term meanwhile.
#[derive(Debug, Default)]
pub struct StructTexts {
    texts: HashMap<usize, String>,
    /// The name and the creation of the node that the term came from.
    node: Option<(Atom, u32)>,
}

impl StructTexts {
    /// Creates an empty set of strings for terms from the node `name`. The pids of that node are
    /// displayed as the node itself would display them: `#PID<0.85.0>` or `<0.85.0>`.
    pub fn of_node(name: &Atom, creation: u32) -> StructTexts {
        let (texts, node) = (HashMap::new(), Some((name.clone(), creation)));
        StructTexts { texts, node }
    }

    pub(super) fn is_local(&self, pid: &Pid) -> bool {
        let is_its =
            |(name, creation): &(Atom, u32)| (name, *creation) == (&pid.node, pid.creation);
        self.node.as_ref().is_some_and(is_its)
    }

    /// Returns the outermost structs in `terms` whose module `is_wanted` accepts. Dates, times,
    /// ranges and sets are not returned, because they have no fields to hide.
    pub fn find(terms: &[Term], mut is_wanted: impl FnMut(&Atom) -> bool) -> Vec<&Map> {
        let mut found = Vec::new();
        let mut open = vec![terms.iter()];
        while let Some(parts) = open.last_mut() {
            match parts.next() {
                None => drop(open.pop()),
                Some(Term::Map(map)) if module(map).is_some_and(&mut is_wanted) => found.push(map),
                Some(term) => open.push(term.parts().iter()),
            }
        }
        found
    }

    /// Returns strings that hide all fields of each struct in `terms`: `#Module<...>`.
    pub fn opaque(terms: &[Term]) -> StructTexts {
        let mut texts = StructTexts::default();
        for map in StructTexts::find(terms, |_| true) {
            texts.hide(map);
        }
        texts
    }

    /// Returns strings that hide all fields of each struct in `terms`, as `opaque` does. The result
    /// keeps the node of `self`, because `terms` come from the same node.
    pub(super) fn hiding(&self, terms: &[Term]) -> StructTexts {
        StructTexts {
            node: self.node.clone(),
            ..StructTexts::opaque(terms)
        }
    }

    /// Hides all fields of a struct.
    pub fn hide(&mut self, map: &Map) {
        if let Some(module) = map.get_atom("__struct__") {
            self.insert(map, format!("#{}<...>", module.to_elixir()));
        }
    }

    /// Sets the string for a struct.
    pub fn insert(&mut self, map: &Map, text: String) {
        self.texts.insert(std::ptr::from_ref(map).addr(), text);
    }

    /// Returns the string for a struct.
    pub fn get(&self, map: &Map) -> Option<&str> {
        self.texts
            .get(&std::ptr::from_ref(map).addr())
            .map(String::as_str)
    }
}

fn module(map: &Map) -> Option<&Atom> {
    let Term::Atom(module) = map.get_atom("__struct__")? else {
        return None;
    };
    let is_known = calendar::write(map).is_some()
        || special::as_range(map).is_some()
        || special::as_set(map).is_some();
    (!is_known).then_some(module)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn structs_are_hidden_wherever_they_are() {
        let text = "{[a: %A{x: %B{}}], %{%C{k: 1} => MapSet.new([%D{}])}, [1..2 | %E{}]}";
        let terms = [Term::parse_elixir(text).unwrap()];
        let texts = StructTexts::opaque(&terms);
        assert_eq!(
            terms[0].to_elixir().as_in_shell().with(&texts).to_string(),
            "{[a: #A<...>], %{#C<...> => MapSet.new([#D<...>])}, [1..2 | #E<...>]}"
        );
        let inner = StructTexts::find(&terms, |module| module.as_str() == "Elixir.B");
        assert_eq!(inner.len(), 1);
    }
}
