//! How the fields of a control message are read and written.

use crate::dist::Target;
use crate::term::{Atom, Fields, Part, Pid, Reference, Term};

/// The type of a field that is one element of a control message.
pub(super) trait Element: Sized {
    /// Reads the field from its term. `None`: the term is of another type.
    fn read(term: &Term) -> Option<Self>;

    /// Reads the field straight from the bytes of the message. `None` is not an error: the message is decoded as a term then.
    fn take(fields: &mut Fields<'_>) -> Option<Self>;

    /// Returns the element to write.
    fn part(&self) -> Part<'_>;
}

impl Element for Pid {
    fn read(term: &Term) -> Option<Pid> {
        match term {
            Term::Pid(pid) => Some(pid.clone()),
            _ => None,
        }
    }

    fn take(fields: &mut Fields<'_>) -> Option<Pid> {
        fields.pid()
    }

    fn part(&self) -> Part<'_> {
        Part::Pid(self)
    }
}

impl Element for Atom {
    fn read(term: &Term) -> Option<Atom> {
        match term {
            Term::Atom(atom) => Some(atom.clone()),
            _ => None,
        }
    }

    fn take(fields: &mut Fields<'_>) -> Option<Atom> {
        fields.atom()
    }

    fn part(&self) -> Part<'_> {
        Part::Atom(self)
    }
}

impl Element for Reference {
    fn read(term: &Term) -> Option<Reference> {
        match term {
            Term::Ref(reference) => Some(reference.clone()),
            _ => None,
        }
    }

    fn take(fields: &mut Fields<'_>) -> Option<Reference> {
        fields.reference()
    }

    fn part(&self) -> Part<'_> {
        Part::Reference(self)
    }
}

/// An alias is read only where the flags of the message say that it is one (ALTACT_SIG_SEND).
impl Element for Target {
    fn read(term: &Term) -> Option<Target> {
        match term {
            Term::Pid(pid) => Some(Target::Pid(pid.clone())),
            Term::Atom(name) => Some(Target::Name(name.clone())),
            _ => None,
        }
    }

    fn take(fields: &mut Fields<'_>) -> Option<Target> {
        let mut ahead = fields.clone();
        match ahead.pid() {
            Some(pid) => {
                *fields = ahead;
                Some(Target::Pid(pid))
            }
            None => fields.atom().map(Target::Name),
        }
    }

    fn part(&self) -> Part<'_> {
        match self {
            Target::Pid(pid) => Part::Pid(pid),
            Target::Name(name) => Part::Atom(name),
            Target::Alias(alias) => Part::Reference(alias),
        }
    }
}

/// The reason of an exit signal.
impl Element for Term {
    fn read(term: &Term) -> Option<Term> {
        Some(term.clone())
    }

    fn take(_: &mut Fields<'_>) -> Option<Term> {
        None
    }

    fn part(&self) -> Part<'_> {
        Part::Term(self)
    }
}

/// The id of an unlink: 1 to 2^64 - 1.
impl Element for u64 {
    fn read(term: &Term) -> Option<u64> {
        match term {
            Term::Int(id) => u64::try_from(*id).ok().filter(|id| *id > 0),
            Term::Big(id) => u64::try_from(id).ok(),
            _ => None,
        }
    }

    fn take(_: &mut Fields<'_>) -> Option<u64> {
        None
    }

    fn part(&self) -> Part<'_> {
        Part::Unsigned(*self)
    }
}

impl<T: Element> Element for Box<T> {
    fn read(term: &Term) -> Option<Box<T>> {
        T::read(term).map(Box::new)
    }

    fn take(fields: &mut Fields<'_>) -> Option<Box<T>> {
        T::take(fields).map(Box::new)
    }

    fn part(&self) -> Part<'_> {
        T::part(self)
    }
}
