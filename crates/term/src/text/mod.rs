//! Prints and parses terms in Erlang and Elixir syntax.
//!
//! Terms without syntax in either language are written in a form of our own that can be read back:
//! `#Pid<'node@host',Id,Serial,Creation>`, `#Port<'node@host',Id,Creation>`, `#Ref<'node@host',Creation,Word,…>`, and
//! `#Fun<…>` and `#Record<…>` with their bytes in hexadecimal. Lists of characters and structs are written as the lists of
//! numbers and the maps that they are, unless [`Text::as_in_shell`] is used.

mod calendar;
mod exception;
mod hidden;
mod parse;
mod print;
mod special;
mod structs;

pub use exception::{Exception, ExitReason};
pub use hidden::{escape_if, is_hidden};
pub use parse::ParseError;
pub use structs::StructTexts;

use std::fmt;

use super::{Pid, Term};

/// The word that marks a printed native record as not exported by its module.
const PRIVATE: &str = "private ";

/// The language whose syntax is printed or parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Syntax {
    Erlang,
    Elixir,
}

/// Displays a term in Erlang or Elixir syntax. Returned by [`Term::to_erlang`] and
/// [`Term::to_elixir`].
#[derive(Clone, Copy)]
pub struct Text<'a> {
    term: &'a Term,
    syntax: Syntax,
    shell: bool,
    captures: bool,
    structs: Option<&'a StructTexts>,
    /// The number of native records in which the term is nested. It limits the depth of recursion
    /// in `print_record`.
    records: u8,
}

impl<'a> Text<'a> {
    /// Replaces each struct that has an entry in `structs` with the string from that entry.
    #[must_use]
    pub fn with(self, structs: &'a StructTexts) -> Self {
        let structs = Some(structs);
        Text { structs, ..self }
    }
}

impl Text<'_> {
    /// Writes what Erlang's shell or IEx would show. In both, lists of printable characters are text. In Elixir, structs,
    /// dates, times, ranges and sets have their own syntax, too.
    ///
    /// All fields of a struct are shown, sorted by name. IEx may reorder or hide fields, but that
    /// needs the code of the struct's module.
    ///
    /// The output parses back to the same term, with three exceptions:
    /// - A fun is written without the values that it has captured.
    /// - `#DateTime<…>`, a time in a zone other than UTC, cannot be parsed.
    /// - A `MapSet` is parsed to the form of Elixir 1.17 and later, without the `version` field.
    ///
    /// ```
    /// use beamlink::term::Term;
    /// let term = Term::parse_elixir(r#"{~c"25", ~D[2026-01-02], %User{name: "Ada"}}"#).unwrap();
    /// assert_eq!(term.to_elixir().to_string(), "{[50, 53], \
    ///     %{__struct__: Date, calendar: Calendar.ISO, day: 2, month: 1, year: 2026}, %{__struct__: User, name: \"Ada\"}}");
    /// assert_eq!(
    ///     term.to_elixir().as_in_shell().to_string(),
    ///     r#"{~c"25", ~D[2026-01-02], %User{name: "Ada"}}"#
    /// );
    /// ```
    #[must_use]
    pub fn as_in_shell(self) -> Self {
        Text {
            shell: true,
            ..self.without_captures()
        }
    }

    /// Writes funs as a shell does, without the values that they have captured, which may be
    /// secret. Such a fun cannot be read back. Use this for logs and messages.
    ///
    /// A native record of OTP 29 is then written with its fields instead of its bytes, as in
    /// `#Record<shop:account{balance = 4200}>`.
    ///
    /// ```
    /// let reason = beamlink::term::Term::atom("normal");
    /// assert_eq!(reason.to_elixir().without_captures().to_string(), ":normal");
    /// ```
    #[must_use]
    pub fn without_captures(self) -> Self {
        Text {
            captures: false,
            ..self
        }
    }
}

impl fmt::Display for Text<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        print::print(self, f)
    }
}

impl fmt::Debug for Text<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Term {
    /// Returns a value that displays the term in Erlang syntax.
    ///
    /// ```
    /// use beamlink::term::Term;
    /// let term = Term::parse_elixir(r#"%{node: :"a@b.c"}"#).unwrap();
    /// assert_eq!(term.to_erlang().to_string(), "#{node => 'a@b.c'}");
    /// ```
    pub fn to_erlang(&self) -> Text<'_> {
        Text {
            term: self,
            syntax: Syntax::Erlang,
            shell: false,
            captures: true,
            structs: None,
            records: 0,
        }
    }

    /// Returns a value that displays the term like Elixir's `inspect/1`, but with charlists as
    /// lists and structs as maps.
    ///
    /// ```
    /// use beamlink::term::Term;
    /// let term = Term::parse_erlang("[{ok,<<\"text\">>},undefined]").unwrap();
    /// assert_eq!(term.to_elixir().to_string(), r#"[{:ok, "text"}, :undefined]"#);
    /// ```
    pub fn to_elixir(&self) -> Text<'_> {
        Text {
            term: self,
            syntax: Syntax::Elixir,
            shell: false,
            captures: true,
            structs: None,
            records: 0,
        }
    }

    /// Parses a term in Erlang syntax. A trailing full stop is optional.
    ///
    /// # Errors
    /// Fails if `text` is not a valid term, or is nested more than 128 levels deep.
    pub fn parse_erlang(text: &str) -> Result<Term, ParseError> {
        parse::parse(text, Syntax::Erlang, None)
    }

    /// Parses a term in Elixir syntax. Only literals are accepted; no code is evaluated.
    ///
    /// Ranges, `MapSet.new([…])`, structs, and the sigils `~c`, `~s`, `~w`, `~D`, `~T`, `~N` and
    /// `~U` count as literals. A struct such as `%User{name: "Ada"}` gets only the fields that you
    /// write, because the defaults are defined in its Elixir module.
    ///
    /// # Errors
    /// Fails if `text` is not a valid term, or is nested more than 128 levels deep.
    pub fn parse_elixir(text: &str) -> Result<Term, ParseError> {
        parse::parse(text, Syntax::Elixir, None)
    }

    /// Like [`Term::parse_erlang`], but also accepts pids as a BEAM prints them. `pids` gets the
    /// three numbers of each.
    #[doc(hidden)]
    pub fn parse_erlang_with(
        text: &str,
        pids: &dyn Fn([u32; 3]) -> Pid,
    ) -> Result<Term, ParseError> {
        parse::parse(text, Syntax::Erlang, Some(pids))
    }

    /// Like [`Term::parse_elixir`], but also accepts pids as `parse_erlang_with` does.
    #[doc(hidden)]
    pub fn parse_elixir_with(
        text: &str,
        pids: &dyn Fn([u32; 3]) -> Pid,
    ) -> Result<Term, ParseError> {
        parse::parse(text, Syntax::Elixir, Some(pids))
    }
}

impl fmt::Debug for Term {
    /// Writes the term as in Erlang, [without captures](Text::without_captures).
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.to_erlang().without_captures(), f)
    }
}

impl fmt::Display for Term {
    /// Writes the term as in Elixir, [without captures](Text::without_captures).
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = self.to_elixir().without_captures();
        match (f.width(), f.precision()) {
            (None, None) => fmt::Display::fmt(&text, f),
            _ => f.pad(&text.to_string()),
        }
    }
}

macro_rules! display_as_term {
    ($($name:ident in $variant:ident),*) => {
        $(impl fmt::Display for super::$name {
            /// Writes the value in the same way as a [`Term`] that holds it.
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&Term::$variant(Clone::clone(self).into()), f)
            }
        })*
    };
}

display_as_term!(
    Pid in Pid, Port in Port, Reference in Ref, Export in Export, Float in Float, Bits in Bits,
    Tuple in Tuple, List in List, ImproperList in Improper, Map in Map
);

macro_rules! debug_as_term {
    ($($name:ident),*) => {
        $(impl fmt::Debug for super::$name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                // Deep nesting cannot overflow the stack here, because each part is a `Term`, which
                // prints itself with a bounded amount of stack.
                f.debug_list().entries(self.iter()).finish()
            }
        })*
    };
}

debug_as_term!(Tuple, List, ImproperList);

macro_rules! equal_by_parts {
    ($($name:ident),*) => {
        $(impl PartialEq for super::$name {
            fn eq(&self, other: &super::$name) -> bool {
                self.as_slice() == other.as_slice()
            }
        }

        impl Eq for super::$name {})*
    };
}

equal_by_parts!(Tuple, List, ImproperList);

/// The reserved words of Erlang, which are atoms only in quotes.
const ERLANG_RESERVED: &[&str] = &[
    "after", "and", "andalso", "band", "begin", "bnot", "bor", "bsl", "bsr", "bxor", "case",
    "catch", "cond", "div", "else", "end", "fun", "if", "let", "maybe", "not", "of", "or",
    "orelse", "receive", "rem", "try", "when", "xor",
];

/// Returns whether the atom `text` is printed without quotes in Erlang syntax.
fn is_plain_erlang_atom(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_lowercase())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '@')
        && !ERLANG_RESERVED.contains(&text)
}

/// Returns whether the atom `text` is printed without quotes in Elixir syntax, as `:text` or as the
/// key `text:`.
fn is_plain_elixir_atom(text: &str) -> bool {
    let stem = text.strip_suffix(['?', '!']).unwrap_or(text);
    stem.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && stem
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '@')
}

/// Returns whether the function name `text` is printed without quotes in Elixir's `Module.text`.
fn is_elixir_function(text: &str) -> bool {
    is_plain_elixir_atom(text)
        && !text.contains('@')
        && !text.starts_with(|first: char| first.is_ascii_uppercase())
}

/// Returns the alias for an atom, such as `Foo.Bar` for `Elixir.Foo.Bar`, if it has one.
fn elixir_alias(text: &str) -> Option<&str> {
    let path = text.strip_prefix("Elixir.")?;
    let is_segment = |segment: &str| {
        segment.starts_with(|first: char| first.is_ascii_uppercase())
            && segment
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    // Use no alias for an atom such as `Elixir.Elixir.Foo`. Its alias would be `Elixir.Foo`, which
    // Elixir reads back as a different atom, the same as `Foo`.
    let is_alias = path.split('.').all(is_segment) && path.split('.').next() != Some("Elixir");
    is_alias.then_some(path)
}
