//! Reads terms from text. Nothing is evaluated: literals only.

mod form;
mod literal;
mod record;
mod sigil;
mod special;

use bytes::Bytes;

use super::Syntax;
use crate::value::Export;
use crate::{Atom, Bits, Map, Pid, Term};

/// The error returned when a string cannot be parsed as a term.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid term at byte {offset}: expected {expected}")]
pub struct ParseError {
    /// The position of the error, in bytes from the start of the input.
    pub offset: usize,
    /// A description of what the parser expected at that position.
    pub expected: &'static str,
}

/// The maximum depth of nesting. The parser recurses, and text that people type needs no more.
const DEEPEST: usize = 128;

/// A function that builds a `Pid` from the three numbers of a pid as a BEAM prints it, such as
/// `<0.85.0>`.
type Pids<'a> = &'a dyn Fn([u32; 3]) -> Pid;

pub(super) fn parse(
    text: &str,
    syntax: Syntax,
    pids: Option<Pids<'_>>,
) -> Result<Term, ParseError> {
    let mut parser = Parser {
        pids,
        text,
        at: 0,
        syntax,
        depth: 0,
    };
    let term = parser.term()?;
    parser.blank();
    parser.eat(".");
    parser.blank();
    if parser.rest().is_empty() {
        Ok(term)
    } else {
        Err(parser.expected("the end of the input"))
    }
}

/// The operators that may follow the colon of an atom without quotes. The first match wins, so an
/// operator must come before any that is a prefix of it.
const ELIXIR_OPERATORS: &[&str] = &[
    "%{}", "<<<", "<<>>", "<<~", "<|>", "<~>", "<~", "<>", "<=", "<-", "<", ">>>", ">=", ">",
    "===", "==", "=~", "=>", "=", "!==", "!=", "!", "&&&", "&&", "&", "|||", "||", "|>", "|",
    "+++", "++", "+", "---", "--", "->", "-", "**", "*", "/", "^^^", "^", "~>>", "~>", "~~~",
    "...", "..", ".", "{}", "%", "@",
];

/// Returns whether `text` begins like a pid that a BEAM has printed.
fn is_printed_pid(text: &str) -> bool {
    let text = text.strip_prefix("#PID").unwrap_or(text);
    matches!(text.as_bytes(), [b'<', b'0'..=b'9', ..])
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
    syntax: Syntax,
    depth: usize,
    pids: Option<Pids<'a>>,
}

impl<'a> Parser<'a> {
    fn rest(&self) -> &'a str {
        self.text.get(self.at..).unwrap_or_default()
    }

    fn expected(&self, expected: &'static str) -> ParseError {
        let offset = self.at;
        ParseError { offset, expected }
    }

    /// Skips white space and comments.
    fn blank(&mut self) {
        let comment = if self.syntax == Syntax::Erlang {
            '%'
        } else {
            '#'
        };
        loop {
            let trimmed = self.rest().trim_start();
            self.at = self.text.len() - trimmed.len();
            let is_form = trimmed.starts_with("#{")
                || [
                    "#Pid<",
                    "#PID<",
                    "#Port<",
                    "#Ref<",
                    "#Reference<",
                    "#Fun<",
                    "#Record<",
                ]
                .iter()
                .any(|form| trimmed.starts_with(form));
            let is_map = trimmed.starts_with("%{");
            if !trimmed.starts_with(comment) || is_form || is_map {
                return;
            }
            self.at += trimmed.find('\n').unwrap_or(trimmed.len());
        }
    }

    fn eat(&mut self, token: &str) -> bool {
        let found = self.rest().starts_with(token);
        if found {
            self.at += token.len();
        }
        found
    }

    fn want(&mut self, token: &'static str) -> Result<(), ParseError> {
        self.blank();
        if self.eat(token) {
            Ok(())
        } else {
            Err(self.expected(token))
        }
    }

    fn take_while(&mut self, wanted: impl Fn(char) -> bool) -> &'a str {
        let rest = self.rest();
        let end = rest.find(|c| !wanted(c)).unwrap_or(rest.len());
        self.at += end;
        &rest[..end]
    }

    fn term(&mut self) -> Result<Term, ParseError> {
        if self.depth == DEEPEST {
            return Err(self.expected("at most 128 levels"));
        }
        self.depth += 1;
        self.blank();
        let term = self.any();
        self.depth -= 1;
        term
    }

    fn any(&mut self) -> Result<Term, ParseError> {
        let rest = self.rest();
        let elixir = self.syntax == Syntax::Elixir;
        let first = rest.chars().next().ok_or_else(|| self.expected("a term"))?;
        match first {
            '{' => {
                self.at += 1;
                self.until("}", Parser::term).map(Term::tuple)
            }
            '[' => {
                self.at += 1;
                self.list()
            }
            '%' if elixir => self.map_or_struct(),
            '#' if !elixir && rest.starts_with("#{") => {
                self.want("#{")?;
                self.map()
            }
            '#' if self.is_at_record() => self.record(),
            _ => self.flat(first),
        }
    }

    /// Parses the terms that [`Parser::any`] does not treat as containers. It is a separate
    /// function to keep the stack frame of `any` small, because `any` recurses for each level of
    /// nesting.
    fn flat(&mut self, first: char) -> Result<Term, ParseError> {
        let elixir = self.syntax == Syntax::Elixir;
        match first {
            '#' | '<' if is_printed_pid(self.rest()) => self.printed_pid(),
            '#' => self.form(),
            '<' => self.binary(),
            '"' if elixir => Ok(Term::Binary(self.quoted_bytes('"')?.into())),
            '"' => Ok(Term::charlist(&self.quoted('"')?)),
            '\'' if elixir => Ok(Term::charlist(&self.quoted('\'')?)),
            '\'' => {
                let text = self.quoted('\'')?;
                self.atom_of(&text)
            }
            '~' if elixir => self.sigil(),
            ':' if elixir => {
                self.at += 1;
                self.elixir_atom()
            }
            '&' if elixir => self.elixir_export(),
            '?' | '$' if (first == '?') == elixir => {
                self.at += 1;
                let letter = self.letter()?;
                Ok(Term::from(u32::from(letter)))
            }
            '0'..='9' | '-' | '+' => {
                let number = self.number()?;
                self.maybe_range(number)
            }
            first if first.is_alphabetic() || first == '_' => self.word(),
            _ => Err(self.expected("a term")),
        }
    }

    /// Parses comma-separated elements with `element`, up to and including `close`.
    fn until<T>(
        &mut self,
        close: &'static str,
        mut element: impl FnMut(&mut Self) -> Result<T, ParseError>,
    ) -> Result<Vec<T>, ParseError> {
        let mut elements = Vec::new();
        self.blank();
        if self.eat(close) {
            return Ok(elements);
        }
        loop {
            elements.push(element(self)?);
            self.blank();
            if self.eat(close) {
                return Ok(elements);
            }
            if !self.eat(",") {
                return Err(self.expected("a comma or a closing bracket"));
            }
            if self.ends_behind_a_comma(close) {
                return Ok(elements);
            }
        }
    }

    fn ends_behind_a_comma(&mut self, close: &str) -> bool {
        self.blank();
        self.syntax == Syntax::Elixir && self.eat(close)
    }

    fn list(&mut self) -> Result<Term, ParseError> {
        let mut elements = Vec::new();
        self.blank();
        if self.eat("]") {
            return Ok(Term::nil());
        }
        loop {
            match self.key()? {
                Some(key) => elements.push(Term::tuple([Term::Atom(key), self.term()?])),
                None => elements.push(self.term()?),
            }
            self.blank();
            if self.eat("]") {
                return Ok(Term::list(elements));
            }
            if self.eat("|") {
                let tail = self.term()?;
                self.want("]")?;
                return Ok(Term::list_with_tail(elements, tail));
            }
            if !self.eat(",") {
                return Err(self.expected("a comma, a bar or ]"));
            }
            if self.ends_behind_a_comma("]") {
                return Ok(Term::list(elements));
            }
        }
    }

    fn map(&mut self) -> Result<Term, ParseError> {
        let start = self.at;
        let pairs = self.until("}", |parser| {
            if let Some(key) = parser.key()? {
                return Ok((Term::Atom(key), parser.term()?));
            }
            let key = parser.term()?;
            parser.want("=>")?;
            Ok((key, parser.term()?))
        })?;
        let count = pairs.len();
        let map: Map = pairs.into_iter().collect();
        if map.len() != count {
            let offset = start;
            let expected = "a map without duplicate keys";
            return Err(ParseError { offset, expected });
        }
        Ok(Term::Map(map))
    }

    /// Parses an Elixir keyword key, `key:`. Returns `None` if something else follows.
    fn key(&mut self) -> Result<Option<Atom>, ParseError> {
        if self.syntax == Syntax::Erlang {
            return Ok(None);
        }
        self.blank();
        let start = self.at;
        // Read bytes, because a quoted string may turn out to be a binary instead of a key, and a
        // binary need not be UTF-8.
        let text = if self.rest().starts_with('"') {
            self.quoted_bytes('"')?
        } else {
            let mut word = self.take_while(is_word).to_owned();
            if !word.is_empty() && self.rest().starts_with(['?', '!']) {
                word.extend(self.rest().chars().next());
                self.at += 1;
            }
            word.into_bytes()
        };
        let is_key = self.rest().starts_with(':') && !self.rest().starts_with("::");
        if text.is_empty() && self.at == start || !is_key {
            self.at = start;
            return Ok(None);
        }
        let text = String::from_utf8(text)
            .map_err(|_| self.expected("a UTF-8 key before this position"))?;
        self.at += 1;
        self.atom(&text).map(Some)
    }

    fn atom(&self, text: &str) -> Result<Atom, ParseError> {
        Atom::new(text).map_err(|_| self.expected("an atom of at most 255 characters"))
    }

    fn atom_of(&self, text: &str) -> Result<Term, ParseError> {
        self.atom(text).map(Term::Atom)
    }

    fn elixir_atom(&mut self) -> Result<Term, ParseError> {
        if self.rest().starts_with('"') {
            let text = self.quoted('"')?;
            return self.atom_of(&text);
        }
        if self.rest().starts_with('\'') {
            let text = self.quoted('\'')?;
            return self.atom_of(&text);
        }
        if let Some(operator) = ELIXIR_OPERATORS.iter().find(|operator| self.eat(operator)) {
            return self.atom_of(operator);
        }
        let word = self.take_while(is_word);
        if word.is_empty() {
            return Err(self.expected("an atom"));
        }
        let mut text = word.to_owned();
        if self.rest().starts_with(['?', '!']) {
            text.extend(self.rest().chars().next());
            self.at += 1;
        }
        self.atom_of(&text)
    }

    /// Parses a term that begins with a bare word: an atom or `fun m:f/a` in Erlang, and `nil`,
    /// `true`, `false`, an alias or `MapSet.new(…)` in Elixir.
    fn word(&mut self) -> Result<Term, ParseError> {
        let start = self.at;
        let path = self.syntax == Syntax::Elixir;
        let word = self.take_while(|c| is_word(c) || path && c == '.');
        match (self.syntax, word) {
            (Syntax::Erlang, "fun") => {
                let module = self.erlang_atom()?;
                self.want(":")?;
                let function = self.erlang_atom()?;
                self.arity(module, function)
            }
            (Syntax::Erlang, word) if word.starts_with(|c: char| c.is_lowercase()) => {
                self.atom_of(word)
            }
            (Syntax::Elixir, "MapSet.new") => self.map_set(),
            (Syntax::Elixir, word) if is_module(word.trim_end_matches('.')) => {
                let word = word.trim_end_matches('.');
                self.at = start + word.len();
                self.module(word).map(Term::Atom)
            }
            (Syntax::Elixir, word) if word.starts_with(char::is_uppercase) => {
                Err(self.expected("a term, not a call"))
            }
            _ => {
                self.at = start;
                Err(self.expected("a term, not a variable or a call"))
            }
        }
    }

    /// Returns the atom for a name that Elixir writes without colon or quotes. An alias gets the
    /// prefix `Elixir.` unless its first segment is `Elixir`.
    fn module(&self, path: &str) -> Result<Atom, ParseError> {
        let is_whole = !path.starts_with(|first: char| first.is_ascii_uppercase())
            || path == "Elixir"
            || path.starts_with("Elixir.");
        if is_whole {
            self.atom(path)
        } else {
            self.atom(&format!("Elixir.{path}"))
        }
    }

    fn erlang_atom(&mut self) -> Result<Atom, ParseError> {
        self.blank();
        if self.rest().starts_with('\'') {
            let text = self.quoted('\'')?;
            self.atom(&text)
        } else {
            let word = self.take_while(is_word);
            if word.is_empty() {
                Err(self.expected("an atom"))
            } else {
                self.atom(word)
            }
        }
    }

    /// Parses `&Module.function/arity`.
    fn elixir_export(&mut self) -> Result<Term, ParseError> {
        self.want("&")?;
        let module = if self.eat(":") {
            self.elixir_atom()?
        } else {
            let rest = self.rest();
            let end = rest.find(|c| !is_word(c) && c != '.');
            let rest = &rest[..end.unwrap_or(rest.len())];
            let is_end = |dot: usize| !rest[dot + 1..].starts_with(char::is_uppercase);
            let mut dots = rest.match_indices('.').map(|(dot, _)| dot);
            let path = &rest[..dots.find(|dot| is_end(*dot)).unwrap_or(rest.len())];
            if !is_module(path) {
                return Err(self.expected("a module"));
            }
            self.at += path.len();
            self.module(path).map(Term::Atom)?
        };
        let Term::Atom(module) = module else {
            return Err(self.expected("a module"));
        };
        self.want(".")?;
        let function = if self.rest().starts_with('"') {
            self.quoted('"')?
        } else {
            self.take_while(|c| is_word(c) || matches!(c, '?' | '!'))
                .to_owned()
        };
        if self.rest().starts_with('/')
            && function.is_empty()
            && !self.text[..self.at].ends_with('"')
        {
            return Err(self.expected("the name of a function"));
        }
        let function = self.atom(&function)?;
        self.arity(module, function)
    }

    fn arity(&mut self, module: Atom, function: Atom) -> Result<Term, ParseError> {
        self.want("/")?;
        let arity = self.take_while(|c| c.is_ascii_digit()).parse();
        let arity = arity.map_err(|_| self.expected("an arity of 0 to 255"))?;
        Ok(Term::Export(Box::new(Export {
            module,
            function,
            arity,
        })))
    }

    /// Reads `<<…>>` with numbers, or with a text. The last number may have a size.
    fn binary(&mut self) -> Result<Term, ParseError> {
        self.want("<<")?;
        let mut bytes = Vec::new();
        let mut odd_bits = None;
        self.until(">>", |parser| {
            if odd_bits.is_some() {
                return Err(parser.expected("a partial byte only at the end"));
            }
            parser.blank();
            if parser.rest().starts_with('"') {
                let text = parser.quoted_bytes('"')?;
                if parser.eat("/utf8") || parser.syntax == Syntax::Elixir {
                    bytes.extend(text);
                    return Ok(());
                }
                return parser.latin1(&text, &mut bytes);
            }
            let value = parser.take_while(|c| c.is_ascii_digit()).parse::<u8>();
            let value = value.map_err(|_| parser.expected("a number from 0 to 255"))?;
            let colon = if parser.syntax == Syntax::Erlang {
                ":"
            } else {
                "::"
            };
            if parser.eat(colon) {
                let size = parser.take_while(|c| c.is_ascii_digit()).parse::<u8>();
                let size = size.ok().filter(|size| matches!(size, 1..=8));
                let size = size.ok_or_else(|| parser.expected("a size of 1 to 8 bits"))?;
                if size < 8 {
                    odd_bits = Some(size);
                    bytes.push(value << (8 - size));
                    return Ok(());
                }
            }
            bytes.push(value);
            Ok(())
        })?;
        let bytes = Bytes::from(bytes);
        let bits = odd_bits.and_then(|last| Bits::new(bytes.clone(), last));
        Ok(match bits {
            Some(bits) => Term::Bits(Box::new(bits)),
            None => Term::Binary(bytes),
        })
    }

    /// Appends `text` to `bytes` as Latin-1, one byte per character, as Erlang does for
    /// `<<"text">>`.
    fn latin1(&self, text: &[u8], bytes: &mut Vec<u8>) -> Result<(), ParseError> {
        for letter in String::from_utf8_lossy(text).chars() {
            let byte = u8::try_from(u32::from(letter));
            bytes.push(byte.map_err(|_| {
                self.expected("/utf8 after a string with characters outside latin-1")
            })?);
        }
        Ok(())
    }
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_' || c == '@'
}

/// Returns whether Elixir writes the module name `path` without colon or quotes: an alias such as
/// `Foo.Bar`, or `nil`, `true` or `false`, which are ordinary atoms there.
fn is_module(path: &str) -> bool {
    let is_part = |part: &str| {
        part.starts_with(|first: char| first.is_ascii_uppercase())
            && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    matches!(path, "nil" | "true" | "false") || path.split('.').all(is_part)
}
