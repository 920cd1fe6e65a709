//! Pids, ports and references, which identify processes, ports and calls across nodes.

use std::cmp::Ordering;
use std::hash::{Hash, Hasher};

use super::Atom;

/// A process identifier. It is valid for one incarnation of a node, that is, until it restarts.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Pid {
    /// The node on which the process runs.
    pub node: Atom,
    /// The number of the process on its node.
    pub id: u32,
    /// How often the process numbers have wrapped around.
    pub serial: u32,
    /// Identifies the incarnation of the node.
    pub creation: u32,
}

/// Identifies an Erlang port (a handle to a socket, a driver or an external program) in one
/// incarnation of a node.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Port {
    /// The node that owns the port.
    pub node: Atom,
    /// The number of the port on its node.
    pub id: u64,
    /// Identifies the incarnation of the node.
    pub creation: u32,
}

/// The number of words in a reference. It is an enum instead of a `u8` to keep `Term` small: the
/// compiler can store the discriminant of `Term` in the values that this enum does not use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[repr(u8)]
enum Words {
    One = 1,
    Two,
    Three,
    Four,
    Five,
}

/// A unique value created by one incarnation of a node, as by Erlang's `make_ref/0`.
///
/// Its ID has one to five 32-bit words: three for a plain reference, five for an alias. References
/// that differ only in trailing zero words are equal, even by Erlang's `=:=`.
#[derive(Debug, Clone)]
pub struct Reference {
    /// The node that created the reference.
    pub node: Atom,
    /// Identifies the incarnation of the node.
    pub creation: u32,
    words: [u32; 5],
    length: Words,
}

impl Reference {
    /// Creates a plain reference from three ID words. A BEAM uses only 18 bits of the first word.
    pub fn new(node: Atom, creation: u32, words: [u32; 3]) -> Reference {
        let [first, second, third] = words;
        Reference {
            node,
            creation,
            words: [first, second, third, 0, 0],
            length: Words::Three,
        }
    }

    /// Creates a reference from one to five ID words. Returns `None` for any other number of words.
    pub fn from_words(node: Atom, creation: u32, words: &[u32]) -> Option<Reference> {
        let length = match words.len() {
            1 => Words::One,
            2 => Words::Two,
            3 => Words::Three,
            4 => Words::Four,
            5 => Words::Five,
            _ => return None,
        };
        let mut all = [0; 5];
        all.get_mut(..words.len())?.copy_from_slice(words);
        Some(Reference {
            node,
            creation,
            words: all,
            length,
        })
    }

    /// Returns the ID words, in the order in which they are encoded.
    pub fn words(&self) -> &[u32] {
        &self.words[..self.length as usize]
    }
}

impl PartialEq for Reference {
    fn eq(&self, other: &Reference) -> bool {
        // Unused words are zero, so the lengths need not be compared.
        self.words == other.words && self.creation == other.creation && self.node == other.node
    }
}

impl Eq for Reference {}

impl Hash for Reference {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.words.hash(state);
        self.creation.hash(state);
        self.node.hash(state);
    }
}

// The orders of pids, ports and references below are those of the BEAM: see `erts_cmp_compound()`
// in `erts/emulator/beam/utils.c`.

impl Ord for Pid {
    fn cmp(&self, other: &Pid) -> Ordering {
        (self.serial, self.id)
            .cmp(&(other.serial, other.id))
            .then_with(|| self.node.cmp(&other.node))
            .then_with(|| self.creation.cmp(&other.creation))
    }
}

impl Ord for Port {
    fn cmp(&self, other: &Port) -> Ordering {
        self.node
            .cmp(&other.node)
            .then_with(|| self.creation.cmp(&other.creation))
            .then_with(|| self.id.cmp(&other.id))
    }
}

impl Ord for Reference {
    fn cmp(&self, other: &Reference) -> Ordering {
        // Compare the words in reverse, because the last word is the most significant. A word that
        // a shorter reference lacks counts as 0.
        let words = self.words.iter().rev().cmp(other.words.iter().rev());
        self.node
            .cmp(&other.node)
            .then_with(|| self.creation.cmp(&other.creation))
            .then(words)
    }
}

macro_rules! partial_order {
    ($($name:ident),*) => {
        $(impl PartialOrd for $name {
            fn partial_cmp(&self, other: &$name) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        })*
    };
}

partial_order!(Pid, Port, Reference);

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn zeros_at_the_end_make_no_other_reference() {
        let node = Atom::from_static("a@b");
        let of = |words: &[u32]| Reference::from_words(node.clone(), 2, words).unwrap();
        let [short, long, other] = [of(&[1, 2, 3]), of(&[1, 2, 3, 0]), of(&[1, 2, 3, 1])];
        assert_eq!((&short, short.cmp(&long)), (&long, Ordering::Equal));
        assert_ne!(long, other);
        assert_eq!(HashSet::from([short, long, other]).len(), 2);
    }
}
