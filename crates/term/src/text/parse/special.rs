//! Parses the maps for which Elixir has a special syntax: structs, ranges and sets.

use super::{ParseError, Parser};
use crate::text::{Syntax, special};
use crate::{Atom, Map, Term};

impl Parser<'_> {
    /// Parses `%{…}` or `%Module{…}`. A struct gets only the fields that are written, because only
    /// its module knows the defaults.
    pub(super) fn map_or_struct(&mut self) -> Result<Term, ParseError> {
        let start = self.at;
        self.at += 1;
        if self.eat("{") {
            return self.map();
        }
        let module = self.struct_module()?;
        let fields = self.map()?;
        struct_of(module, fields).ok_or(ParseError {
            offset: start,
            expected: "a struct whose keys are atoms, without __struct__",
        })
    }

    /// Parses the `Module{` of a struct, and returns the module.
    fn struct_module(&mut self) -> Result<Atom, ParseError> {
        let start = self.at;
        let path = self.take_while(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.'));
        if !path.starts_with(|first: char| first.is_ascii_uppercase()) || !super::is_module(path) {
            self.at = start;
            return Err(self.expected("{, or the module of a struct"));
        }
        let module = self.module(path)?;
        if self.eat("{") {
            Ok(module)
        } else {
            Err(self.expected("{"))
        }
    }

    /// Parses the rest of a range that begins with `first`, such as `1..3` or `1..9//2`. Returns
    /// `first` itself if no range follows.
    pub(super) fn maybe_range(&mut self, first: Term) -> Result<Term, ParseError> {
        let end = self.at;
        self.blank();
        let is_range = self.syntax == Syntax::Elixir
            && self.rest().starts_with("..")
            && !self.rest().starts_with("...");
        if !is_range {
            self.at = end;
            return Ok(first);
        }
        self.at += 2;
        let last = self.bound()?;
        self.blank();
        let step = match self.eat("//") {
            true => self.bound()?,
            false if first > last => Term::from(-1),
            false => Term::from(1),
        };
        let range = special::range(first, last, step);
        range.ok_or(ParseError {
            offset: end,
            expected: "a range of integers, with a step that is not 0",
        })
    }

    fn bound(&mut self) -> Result<Term, ParseError> {
        self.blank();
        self.number()
    }

    /// Parses the parentheses and the list after `MapSet.new`, and returns the set.
    pub(super) fn map_set(&mut self) -> Result<Term, ParseError> {
        if !self.eat("(") {
            return Err(self.expected("( and a list"));
        }
        self.blank();
        let members = if self.rest().starts_with(')') {
            Term::nil()
        } else {
            self.term()?
        };
        self.want(")")?;
        let Term::List(members) = members else {
            return Err(self.expected("a list of members before this position"));
        };
        let members = members.into_vec().into_iter();
        let members: Map = members.map(|member| (member, Term::nil())).collect();
        Ok(special::set(members))
    }
}

fn struct_of(module: Atom, fields: Term) -> Option<Term> {
    let Term::Map(mut fields) = fields else {
        return None;
    };
    let is_struct = fields.iter().all(|(key, _)| matches!(key, Term::Atom(_)))
        && fields
            .insert(Term::atom("__struct__"), Term::Atom(module))
            .is_none();
    is_struct.then_some(Term::Map(fields))
}
