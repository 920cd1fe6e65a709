//! Atoms: names that are compared by their text. Cloning one only increments a reference count.

use std::cell::RefCell;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use super::tag;

/// The longest atom that a BEAM accepts, in Unicode code points.
pub(crate) const MAX_ATOM_CHARS: usize = 255;

/// The error returned when a string is not a valid atom.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AtomError {
    /// The string has more than 255 code points, the limit of the BEAM. Contains their number.
    #[error("an atom can have at most {MAX_ATOM_CHARS} characters, but this string has {0}")]
    TooLong(usize),
    /// The bytes are not valid UTF-8. Contains the offset of the first invalid byte.
    #[error("an atom must be valid UTF-8, but byte {0} is invalid")]
    NotUtf8(usize),
}

/// An Erlang atom: a named constant such as `:ok`.
///
/// The name has at most 255 Unicode code points. Atoms are ordered by their code points.
///
/// ```
/// use beamlink::term::Atom;
/// let ok = Atom::new("ok").unwrap();
/// assert_eq!(ok.as_str(), "ok");
/// assert_eq!(format!("{ok:>3}"), " ok");
/// assert_eq!(ok, Atom::from_static("ok"));
/// ```
#[derive(Clone)]
pub struct Atom(Arc<Text>);

struct Text {
    /// The first eight bytes of the name, so that most comparisons need only compare two integers.
    prefix: u64,
    /// The name, preceded by its tag and length if it has at most 127 bytes, so that the atom can
    /// be encoded with a single copy. Those two bytes are then ASCII, so a `str` can hold them.
    wire: Box<str>,
    /// The offset in `wire` at which the name begins.
    at: usize,
}

impl Text {
    fn new(text: &str) -> Text {
        let mut wire = String::with_capacity(HEAD + text.len());
        if let Some(length) = u8::try_from(text.len()).ok().filter(u8::is_ascii) {
            wire.push(char::from(tag::SMALL_ATOM_UTF8));
            wire.push(char::from(length));
        }
        let at = wire.len();
        wire.push_str(text);
        Text {
            prefix: prefix(text.as_bytes()),
            wire: wire.into(),
            at,
        }
    }
}

/// The size in bytes of the tag and the length before a short name.
const HEAD: usize = 2;

/// The number of slots in each thread's cache of recent atoms, which saves allocating them again.
/// The size is fixed, so that a peer cannot make the cache grow.
const CACHE_SIZE: usize = 1024;

thread_local! {
    static CACHE: RefCell<Box<[Option<Atom>]>> =
        RefCell::new(std::iter::repeat_with(|| None).take(CACHE_SIZE).collect());
}

impl Atom {
    /// Creates an atom with the name `text`.
    ///
    /// # Errors
    /// Returns [`AtomError::TooLong`] if `text` has more than 255 code points.
    pub fn new(text: &str) -> Result<Atom, AtomError> {
        Atom::from_utf8(text.as_bytes())
    }

    /// Creates an atom from UTF-8 bytes. It does not allocate if the atom is in this thread's
    /// cache.
    pub(crate) fn from_utf8(bytes: &[u8]) -> Result<Atom, AtomError> {
        let slot = slot(bytes);
        CACHE
            .try_with(|cache| match cache.borrow_mut().get_mut(slot) {
                Some(Some(atom)) if atom.as_str().as_bytes() == bytes => Ok(atom.clone()),
                Some(place) => {
                    let atom = Atom::fresh(bytes)?;
                    *place = Some(atom.clone());
                    Ok(atom)
                }
                None => Atom::fresh(bytes),
            })
            // Create the atom without the cache if the thread is exiting and has already destroyed
            // its cache.
            .unwrap_or_else(|_| Atom::fresh(bytes))
    }

    fn fresh(bytes: &[u8]) -> Result<Atom, AtomError> {
        let text = std::str::from_utf8(bytes);
        let text = text.map_err(|error| AtomError::NotUtf8(error.valid_up_to()))?;
        let chars = text.chars().count();
        if chars > MAX_ATOM_CHARS {
            return Err(AtomError::TooLong(chars));
        }
        Ok(Atom(Arc::new(Text::new(text))))
    }

    /// Creates an atom from a string literal.
    ///
    /// # Panics
    /// Panics if `text` has more than 255 code points.
    pub fn from_static(text: &'static str) -> Atom {
        Atom::new(text).expect("a literal atom of at most 255 characters")
    }

    /// Returns the atom for a name that a program gives to something of its own.
    ///
    /// # Panics
    /// Panics if the name has more than 255 characters.
    #[doc(hidden)]
    #[track_caller]
    pub fn named(name: &str) -> Atom {
        Atom::new(name).expect("a name has at most 255 characters")
    }

    /// Returns the atom's name.
    pub fn as_str(&self) -> &str {
        self.0.wire.get(self.0.at..).unwrap_or_default()
    }

    /// Returns the encoded atom, including its tag and length. Returns `None` if the name has more
    /// than 127 bytes, because such a name is stored without the tag and length.
    pub(super) fn wire(&self) -> Option<&[u8]> {
        (self.0.at == HEAD).then(|| self.0.wire.as_bytes())
    }
}

/// Returns the first eight bytes, padded with zeros, as an integer that sorts as they do.
fn prefix(bytes: &[u8]) -> u64 {
    match bytes.first_chunk::<8>() {
        Some(first) => u64::from_be_bytes(*first),
        None => bytes.iter().enumerate().fold(0, |prefix, (at, byte)| {
            prefix | u64::from(*byte) << (56 - 8 * at)
        }),
    }
}

/// Returns the cache slot for an atom. It hashes only the length and a few bytes from the start,
/// the middle and the end, so the cost does not grow with the length. Atoms that share a slot
/// merely evict each other.
fn slot(bytes: &[u8]) -> usize {
    const FACTOR: u64 = 0x9E37_79B9_7F4A_7C15;
    let (begin, end) = match (bytes.first_chunk::<8>(), bytes.last_chunk::<8>()) {
        (Some(begin), Some(end)) => (u64::from_le_bytes(*begin), u64::from_le_bytes(*end)),
        _ => match (bytes.first_chunk::<4>(), bytes.last_chunk::<4>()) {
            (Some(begin), Some(end)) => (
                u64::from(u32::from_le_bytes(*begin)),
                u64::from(u32::from_le_bytes(*end)),
            ),
            _ => {
                let byte = |at| u64::from(bytes.get::<usize>(at).copied().unwrap_or_default());
                (byte(0), byte(1) << 8 | byte(2))
            }
        },
    };
    let middle = bytes
        .get(bytes.len() / 2..)
        .and_then(|half| half.first_chunk::<8>())
        .map_or(0, |middle| u64::from_le_bytes(*middle));
    let hash = (begin ^ (bytes.len() as u64) << 56).wrapping_mul(FACTOR);
    let hash = (hash.rotate_left(29) ^ end).wrapping_mul(FACTOR);
    let hash = (hash.rotate_left(29) ^ middle).wrapping_mul(FACTOR);
    (hash >> 54) as usize
}

impl PartialEq for Atom {
    fn eq(&self, other: &Atom) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
            || (self.0.prefix == other.0.prefix
                // Compare `at` as well as `wire`. A long name is stored without tag and length, so
                // it could have the same bytes as the tag, length and name of a short atom.
                && self.0.at == other.0.at
                && self.0.wire == other.0.wire)
    }
}

impl Eq for Atom {}

impl Hash for Atom {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_str().hash(state);
    }
}

impl Ord for Atom {
    // Comparing the bytes is correct, because UTF-8 sorts in the order of its code points.
    fn cmp(&self, other: &Atom) -> Ordering {
        let prefixes = self.0.prefix.cmp(&other.0.prefix);
        prefixes.then_with(|| self.as_str().cmp(other.as_str()))
    }
}

impl PartialOrd for Atom {
    fn partial_cmp(&self, other: &Atom) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Writes the text, without a colon or quotes.
impl fmt::Display for Atom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for Atom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Atom({:?})", self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_atom_is_not_the_short_one_whose_bytes_it_has() {
        let short = Atom::new(&"w~".repeat(63)).unwrap();
        let long = Atom::new(&"w~".repeat(64)).unwrap();
        assert_eq!(short.0.wire, long.0.wire);
        assert_ne!(short, long);
    }
}
