//! Writes a native record of OTP 29 with its fields: `#Record<shop:account{balance = 4200}>`.
//!
//! Erlang's own syntax does not say whether the record is exported, so it could not be read back.

use std::fmt::{self, Formatter};

use super::{print, print_atom, print_key};
use crate::text::{PRIVATE, Syntax, Text};
use crate::{Atom, Decoder, Opaque, Term};

/// The maximum depth of nested records that is written. A deeper record is shown as `#Record<...>`,
/// because each level is a recursive call of [`print()`].
const DEEPEST: u8 = 100;

struct Record {
    is_exported: bool,
    module: Atom,
    name: Atom,
    keys: Vec<Atom>,
    values: Vec<Term>,
}

/// Reads RECORD_EXT: the tag, the number of fields (4 bytes), flags, and then the terms Module,
/// Name, the names of the fields and their values.
fn read(record: &Opaque) -> Option<Record> {
    let bytes = record.bytes();
    let [_, a, b, c, d, flags] = *bytes.first_chunk()?;
    let count = u32::from_be_bytes([a, b, c, d]);
    let mut terms = Decoder::new(bytes.slice(6..));
    let mut atom = || match terms.term() {
        Ok(Term::Atom(atom)) => Some(atom),
        _ => None,
    };
    Some(Record {
        is_exported: flags & 1 == 1,
        module: atom()?,
        name: atom()?,
        keys: (0..count).map(|_| atom()).collect::<Option<_>>()?,
        values: (0..count)
            .map(|_| terms.term().ok())
            .collect::<Option<_>>()?,
    })
}

/// Writes `record` with its fields. `text` is the term being printed, which is or contains the
/// record, and supplies the syntax and the other options.
pub(super) fn print_record(record: &Opaque, text: &Text<'_>, f: &mut Formatter<'_>) -> fmt::Result {
    let Some(record) = read(record).filter(|_| text.records < DEEPEST) else {
        return f.write_str("#Record<...>");
    };
    let private = if record.is_exported { "" } else { PRIVATE };
    write!(f, "#Record<{private}")?;
    print_atom(&record.module, Syntax::Erlang, f)?;
    f.write_str(":")?;
    print_atom(&record.name, Syntax::Erlang, f)?;
    f.write_str("{")?;
    // If the caller supplies strings for structs, hide all fields of the structs inside the record.
    // The node that sent the term has not been asked which fields of these structs are secret.
    let structs = text.structs.map(|outer| outer.hiding(&record.values));
    for (at, (key, term)) in record.keys.iter().zip(&record.values).enumerate() {
        f.write_str(if at == 0 { "" } else { ", " })?;
        match text.syntax {
            Syntax::Elixir => print_key(key, f)?,
            Syntax::Erlang => print_atom(key, text.syntax, f).and_then(|()| f.write_str(" = "))?,
        }
        let field = Text {
            term,
            structs: structs.as_ref(),
            records: text.records + 1,
            ..*text
        };
        print(&field, f)?;
    }
    f.write_str("}>")
}
