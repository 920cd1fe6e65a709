//! Reads a native record with its fields, as `print/record.rs` writes it.

use std::collections::HashSet;

use bytes::{BufMut as _, BytesMut};

use super::{ParseError, Parser};
use crate::text::{PRIVATE, Syntax};
use crate::{Atom, Opaque, Term, tag};

const OPEN: &str = "#Record<";

impl Parser<'_> {
    /// Returns whether a record with its fields follows, as opposed to one in hexadecimal.
    pub(super) fn is_at_record(&self) -> bool {
        self.rest().strip_prefix(OPEN).is_some_and(|rest| {
            let after_digits = rest.trim_start_matches(|c: char| c.is_ascii_hexdigit());
            !after_digits.starts_with('>')
        })
    }

    pub(super) fn record(&mut self) -> Result<Term, ParseError> {
        let wrong = self.expected("a record without duplicate fields");
        self.want(OPEN)?;
        let is_exported = !self.eat(PRIVATE);
        let module = self.record_atom()?;
        self.want(":")?;
        let name = self.record_atom()?;
        self.want("{")?;
        let fields = self.until("}", |parser| Ok((parser.field()?, parser.term()?)))?;
        self.want(">")?;
        encoded(is_exported, [module, name], fields).ok_or(wrong)
    }

    /// Parses the name of a field: `name =` in Erlang, or `name:` in Elixir.
    fn field(&mut self) -> Result<Atom, ParseError> {
        if self.syntax == Syntax::Elixir {
            return self.key()?.ok_or_else(|| self.expected("a field"));
        }
        let name = self.erlang_atom()?;
        self.want("=").map(|()| name)
    }

    /// Parses the module or the name of a record. Both are written as Erlang atoms in either
    /// syntax.
    fn record_atom(&mut self) -> Result<Atom, ParseError> {
        let syntax = std::mem::replace(&mut self.syntax, Syntax::Erlang);
        let atom = self.erlang_atom();
        self.syntax = syntax;
        atom
    }
}

fn encoded(is_exported: bool, names: [Atom; 2], fields: Vec<(Atom, Term)>) -> Option<Term> {
    let (keys, values): (Vec<_>, Vec<_>) = fields.into_iter().unzip();
    if keys.iter().collect::<HashSet<_>>().len() < keys.len() {
        return None;
    }
    let mut bytes = BytesMut::new();
    bytes.put_u8(tag::RECORD);
    bytes.put_u32(keys.len().try_into().ok()?);
    bytes.put_u8(is_exported.into());
    for term in names.into_iter().chain(keys).map(Term::Atom).chain(values) {
        term.encode(&mut bytes).ok()?;
    }
    Some(Term::Record(Opaque(bytes.freeze())))
}
