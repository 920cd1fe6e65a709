//! The type `Term`, with its constructors, accessors and conversions.

mod map;
mod seq;

use bytes::Bytes;
use num_bigint::BigInt;

use super::{Atom, Bits, Float, Pid, Port, Reference};

pub use map::Map;
pub use seq::{ImproperList, List, Tuple};

/// Any Erlang term. `{}` prints it in Elixir's notation, and `{:?}` in Erlang's.
///
/// `==`, [`Hash`] and [`Ord`] are exact, like Erlang's `=:=`: `1` and `1.0` differ, and integers
/// sort before floats, as they do in map keys. For the behaviour of Erlang's `==` and `<`, use
/// [`Term::eq_numeric`] and [`Term::cmp_numeric`].
///
/// Since OTP 26, the order of some nested maps is undefined. If a map key contains a map with
/// several atom keys, for example, it depends on which atom the VM created first. Both of our
/// orders compare atoms by their text, as OTP 25 does, so a node may sort such terms differently.
pub enum Term {
    /// An integer that fits in an `i64`.
    Int(i64),
    /// An integer that does not fit in an `i64`. Create it with [`Term::integer`], which chooses
    /// the right variant.
    Big(BigInt),
    /// A float.
    Float(Float),
    /// An atom.
    Atom(Atom),
    /// A reference.
    Ref(Reference),
    /// A fun (a closure) with the values that it has captured, kept in encoded form.
    Fun(Opaque),
    /// A reference to an exported function: `fun Module:Function/Arity`.
    Export(Box<Export>),
    /// A port.
    Port(Port),
    /// A pid.
    Pid(Pid),
    /// An OTP 29 native record, kept in encoded form.
    Record(Opaque),
    /// A tuple.
    Tuple(Tuple),
    /// A map.
    Map(Map),
    /// A proper list; `[]` when it is empty.
    List(List),
    /// An improper list.
    Improper(ImproperList),
    /// A binary.
    Binary(Bytes),
    /// A bitstring whose length is not a multiple of eight bits.
    Bits(Box<Bits>),
}

/// A term that beamlink does not interpret. It keeps the encoded bytes, including the tag, and
/// sends them on unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Opaque(pub(super) Bytes);

impl Opaque {
    /// The bytes in the External Term Format, without the version byte.
    pub fn bytes(&self) -> &Bytes {
        &self.0
    }
}

/// A reference to an exported function: `fun Module:Function/Arity`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Export {
    /// The module.
    pub module: Atom,
    /// The function.
    pub function: Atom,
    /// How many arguments it takes.
    pub arity: u8,
}

impl Term {
    /// Creates an atom from a string literal. For a name that is known only at run time, and may be
    /// too long, write `Term::Atom(Atom::new(name)?)`.
    ///
    /// # Panics
    /// Panics if `text` has more than 255 code points.
    pub fn atom(text: &'static str) -> Term {
        Term::Atom(Atom::from_static(text))
    }

    /// Returns `[]`, which Erlang calls nil. Elixir's `nil` is `Term::atom("nil")`.
    pub fn nil() -> Term {
        Term::List(List::default())
    }

    /// Creates an integer: a `Term::Int` if `value` fits in an `i64`, and otherwise a `Term::Big`.
    pub fn integer(value: BigInt) -> Term {
        match i64::try_from(&value) {
            Ok(small) => Term::Int(small),
            Err(_) => Term::Big(value),
        }
    }

    /// Creates a float. Returns `None` for infinities and NaN.
    pub fn float(value: f64) -> Option<Term> {
        Float::new(value).map(Term::Float)
    }

    /// Creates a tuple from `terms`.
    pub fn tuple(terms: impl IntoIterator<Item = Term>) -> Term {
        Term::Tuple(terms.into_iter().collect())
    }

    /// Creates a proper list from `terms`.
    pub fn list(terms: impl IntoIterator<Item = Term>) -> Term {
        Term::List(terms.into_iter().collect())
    }

    /// Creates the list `[terms… | tail]`, which is proper only if `tail` is a proper list. Returns
    /// `tail` itself if `terms` is empty.
    pub fn list_with_tail(terms: impl IntoIterator<Item = Term>, tail: Term) -> Term {
        let mut all: Vec<Term> = terms.into_iter().collect();
        match tail {
            tail if all.is_empty() => tail,
            Term::List(rest) => {
                all.extend(rest.into_vec());
                Term::List(all.into())
            }
            Term::Improper(rest) => {
                all.extend(rest.into_vec());
                Term::Improper(ImproperList::of(all))
            }
            tail => {
                all.push(tail);
                Term::Improper(ImproperList::of(all))
            }
        }
    }

    /// Creates a list of the code points of `text`: an Erlang string, or an Elixir charlist.
    pub fn charlist(text: &str) -> Term {
        Term::list(
            text.chars()
                .map(|letter| Term::Int(i64::from(u32::from(letter)))),
        )
    }

    /// Returns the name if the term is an atom.
    pub fn as_atom(&self) -> Option<&str> {
        match self {
            Term::Atom(atom) => Some(atom.as_str()),
            _ => None,
        }
    }

    /// Returns the value if the term is an integer that fits in an `i64`.
    pub fn as_int(&self) -> Option<i64> {
        match self {
            Term::Int(value) => Some(*value),
            _ => None,
        }
    }

    /// Returns the bytes if the term is a binary.
    pub fn as_binary(&self) -> Option<&Bytes> {
        match self {
            Term::Binary(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// Returns the elements if the term is a tuple.
    pub fn as_tuple(&self) -> Option<&[Term]> {
        match self {
            Term::Tuple(tuple) => Some(tuple),
            _ => None,
        }
    }

    /// Returns the elements if the term is a proper list.
    pub fn as_list(&self) -> Option<&[Term]> {
        match self {
            Term::List(list) => Some(list),
            _ => None,
        }
    }

    /// Returns the pid if the term is a pid.
    pub fn as_pid(&self) -> Option<&Pid> {
        match self {
            Term::Pid(pid) => Some(pid),
            _ => None,
        }
    }

    /// Returns the reference if the term is a reference.
    pub fn as_reference(&self) -> Option<&Reference> {
        match self {
            Term::Ref(reference) => Some(reference),
            _ => None,
        }
    }

    /// Returns whether the term is a tuple, a map or a list, and so can contain other terms.
    pub(super) fn is_container(&self) -> bool {
        matches!(
            self,
            Term::Tuple(_) | Term::Map(_) | Term::List(_) | Term::Improper(_)
        )
    }

    /// Returns the terms directly inside this one: the elements, followed by the tail of an
    /// improper list, or the alternating keys and values of a map.
    pub(super) fn parts(&self) -> &[Term] {
        match self {
            Term::Tuple(tuple) => tuple,
            Term::List(list) => list,
            Term::Improper(list) => list,
            Term::Map(map) => map.flat(),
            _ => &[],
        }
    }
}

macro_rules! from_small {
    ($($type:ty),*) => {
        $(impl From<$type> for Term {
            fn from(value: $type) -> Term {
                Term::Int(i64::from(value))
            }
        })*
    };
}

from_small!(i8, i16, i32, i64, u8, u16, u32);

macro_rules! from_large {
    ($($type:ty),*) => {
        $(impl From<$type> for Term {
            fn from(value: $type) -> Term {
                match i64::try_from(value) {
                    Ok(small) => Term::Int(small),
                    Err(_) => Term::Big(BigInt::from(value)),
                }
            }
        })*
    };
}

from_large!(u64, i128, u128, usize);

macro_rules! from_part {
    ($($type:ty => $variant:ident),*) => {
        $(impl From<$type> for Term {
            fn from(value: $type) -> Term {
                Term::$variant(value)
            }
        })*
    };
}

from_part!(Float => Float, Atom => Atom, Reference => Ref, Port => Port, Pid => Pid, Tuple => Tuple, Map => Map, List => List, ImproperList => Improper, Bytes => Binary);

impl From<bool> for Term {
    fn from(value: bool) -> Term {
        Term::atom(if value { "true" } else { "false" })
    }
}

impl From<&str> for Term {
    /// Creates a binary, which is how Elixir represents strings.
    fn from(text: &str) -> Term {
        Term::Binary(Bytes::copy_from_slice(text.as_bytes()))
    }
}

impl From<String> for Term {
    /// Creates a binary, which is how Elixir represents strings.
    fn from(text: String) -> Term {
        Term::Binary(text.into())
    }
}

impl From<BigInt> for Term {
    fn from(value: BigInt) -> Term {
        Term::integer(value)
    }
}
