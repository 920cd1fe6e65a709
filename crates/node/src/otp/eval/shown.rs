//! How a value is shown: by the peer, which knows its structs, or here.

use crate::term::Term;

/// The longest line that `inspect/2` leaves whole.
const WIDTH: usize = 80;

/// The largest value whose text the peer is asked for, in elements. For its text a node needs a kilobyte for each of them.
pub(super) const LARGEST: usize = 10_000;

/// The deepest such value: with each level, all lines in it become longer.
const DEEPEST: usize = 50;

/// The number of characters of a text that count as one element.
pub(super) const CHARACTERS: usize = 100;

/// The side that writes the text of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum By {
    /// Ours: the peer would show the same.
    Us,
    /// The peer's.
    Peer,
    /// Ours: the peer's would take it too much memory.
    Size,
}

/// Decides who shows `value`.
pub(super) fn by(value: &Term) -> By {
    let mut size = 0;
    let mut is_plain = true;
    let mut open = vec![(value, 0)];
    // Walk the value with a stack instead of recursion, because the peer chooses how deeply it is
    // nested.
    while let Some((term, depth)) = open.pop() {
        size += 1;
        let inner: &[Term] = match term {
            Term::Int(_) | Term::Atom(_) => &[],
            Term::Binary(bytes) => {
                let is_text = std::str::from_utf8(bytes).is_ok();
                size += bytes.len() / if is_text { CHARACTERS } else { 1 };
                is_plain &= bytes.iter().all(|byte| is_plain_letter(*byte));
                &[]
            }
            Term::Tuple(tuple) => tuple,
            Term::List(list) => {
                // Let the peer format a list that begins with an integer, because it may print such
                // a list as a charlist.
                is_plain &= !matches!(list.first(), Some(Term::Int(_)));
                list
            }
            Term::Map(map) => {
                is_plain = false;
                let depth = depth + 1;
                if size + open.len() + map.len() <= LARGEST {
                    open.extend(
                        map.iter()
                            .flat_map(|(key, item)| [(key, depth), (item, depth)]),
                    );
                } else {
                    size += map.len();
                }
                &[]
            }
            Term::Improper(list) => {
                is_plain = false;
                list.as_slice()
            }
            _ => {
                is_plain = false;
                &[]
            }
        };
        if size + open.len() + inner.len() > LARGEST || depth > DEEPEST {
            return By::Size;
        }
        open.extend(inner.iter().map(|term| (term, depth + 1)));
    }
    if is_plain && value.to_elixir().to_string().len() <= WIDTH {
        By::Us
    } else {
        By::Peer
    }
}

/// Whether every release shows this letter in a text as it is.
fn is_plain_letter(byte: u8) -> bool {
    matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'\\' | b'#')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> By {
        by(&Term::parse_elixir(text).unwrap())
    }

    #[test]
    fn short_plain_values_need_no_peer() {
        for text in [
            "1",
            ":a",
            "\"a b\"",
            "{:ok, [:a, {1, \"x\"}]}",
            "[]",
            "[[], {}]",
        ] {
            assert_eq!(of(text), By::Us, "{text}");
        }
        for text in [
            "[97]",
            "%{a: 1}",
            "\"ä\"",
            "\"a\\\"b\"",
            "1.5",
            "<<1>>",
            "[:a | :b]",
        ] {
            assert_eq!(of(text), By::Peer, "{text}");
        }
        let long = format!("{{\"{}\"}}", "x".repeat(80));
        assert_eq!(of(&long), By::Peer);
    }

    #[test]
    fn large_and_deep_values_are_not_sent_back() {
        let many = Term::list(vec![Term::atom("a"); LARGEST]);
        assert_eq!(by(&many), By::Size);
        let map: crate::term::Map = (0..LARGEST)
            .map(|at| (Term::from(at as i64), Term::nil()))
            .collect();
        assert_eq!(by(&Term::Map(map)), By::Size);
        assert_eq!(by(&Term::from("x".repeat(2_000_000))), By::Size);
        let mut deep = Term::nil();
        for _ in 0..100_000 {
            deep = Term::list([deep]);
        }
        assert_eq!(by(&deep), By::Size);
    }
}
