//! Tuples, lists and improper lists. Each keeps its elements in one allocation.

use std::cell::{Cell, RefCell};
use std::mem;
use std::ops::Deref;

use super::Term;

/// The maximum depth of recursion in dropping a term. Deeper containers are queued and dropped
/// later.
const DEEPEST_DROP: u32 = 100;

thread_local! {
    /// The number of nested calls of `release` that are running on this thread.
    static DEPTH: Cell<u32> = const { Cell::new(0) };
    /// Whether there is anything in [`DEFERRED`].
    static ANY_DEFERRED: Cell<bool> = const { Cell::new(false) };
    static DEFERRED: RefCell<Vec<Vec<Term>>> = const { RefCell::new(Vec::new()) };
}

/// Drops `terms` without using more stack than [`DEEPEST_DROP`] levels need, however deep they are.
pub(crate) fn release(terms: Vec<Term>) {
    let depth = DEPTH.get();
    if depth >= DEEPEST_DROP && terms.iter().any(Term::is_container) {
        return defer(terms);
    }
    DEPTH.set(depth + 1);
    drop(terms);
    while depth == 0 && ANY_DEFERRED.get() {
        let next = DEFERRED.try_with(|deferred| deferred.borrow_mut().pop());
        let next = next.unwrap_or_default();
        ANY_DEFERRED.set(next.is_some());
        drop(next);
    }
    DEPTH.set(depth);
}

#[cold]
fn defer(terms: Vec<Term>) {
    let mut terms = Some(terms);
    // If the thread is exiting and the queue is already destroyed, the terms are dropped by
    // recursion instead.
    let deferred = DEFERRED.try_with(|deferred| deferred.borrow_mut().extend(terms.take()));
    ANY_DEFERRED.set(deferred.is_ok());
}

macro_rules! sequence {
    ($(#[$about:meta])* $name:ident) => {
        $(#[$about])*
        pub struct $name(Vec<Term>);

        impl $name {
            pub(crate) fn of(terms: Vec<Term>) -> $name {
                $name(terms)
            }

            /// Returns the elements as a `Vec`. An improper list has its tail at the end.
            pub fn into_vec(mut self) -> Vec<Term> {
                mem::take(&mut self.0)
            }

            /// Returns the elements as a slice. An improper list has its tail at the end.
            pub fn as_slice(&self) -> &[Term] {
                &self.0
            }
        }

        impl Drop for $name {
            fn drop(&mut self) {
                if !self.0.is_empty() {
                    release(mem::take(&mut self.0));
                }
            }
        }

        impl Deref for $name {
            type Target = [Term];

            fn deref(&self) -> &[Term] {
                &self.0
            }
        }
    };
}

sequence! {
    /// A tuple.
    #[derive(Default)]
    Tuple
}

sequence! {
    /// A proper list. Without elements it is `[]`.
    #[derive(Default)]
    List
}

sequence! {
    /// An improper list such as `[alias | Ref]`: at least one element, and a tail that is not a list.
    ImproperList
}

impl From<Vec<Term>> for Tuple {
    fn from(terms: Vec<Term>) -> Tuple {
        Tuple(terms)
    }
}

impl From<Vec<Term>> for List {
    fn from(terms: Vec<Term>) -> List {
        List(terms)
    }
}

impl FromIterator<Term> for Tuple {
    fn from_iter<I: IntoIterator<Item = Term>>(terms: I) -> Tuple {
        Tuple(terms.into_iter().collect())
    }
}

impl FromIterator<Term> for List {
    fn from_iter<I: IntoIterator<Item = Term>>(terms: I) -> List {
        List(terms.into_iter().collect())
    }
}

impl ImproperList {
    /// The elements before the tail.
    pub fn elements(&self) -> &[Term] {
        self.0.split_last().map_or(&[], |(_, elements)| elements)
    }

    /// Returns the tail: the term after the `|` in `[a, b | tail]`.
    pub fn tail(&self) -> Option<&Term> {
        self.0.last()
    }
}
