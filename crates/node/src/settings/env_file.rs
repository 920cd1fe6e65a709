//! Environment files as docker compose 2 reads them (`compose-go/dotenv`): `KEY=VALUE` or `KEY: VALUE`, comments, `export `,
//! quotes. There are two differences: `$` is never expanded, and a line that docker compose refuses is left out.
//!
//! docker compose 1 differs where a `#` follows a tab (there a comment begins), after a quoted value (the rest of the line
//! must be a comment), and in `KEY: VALUE` and names with a digit in front, which it does not know.

use std::collections::HashMap;

use zeroize::Zeroizing;

/// One variable.
pub struct Entry {
    /// Its value, or why the line cannot be read.
    pub text: Result<Zeroizing<String>, Fault>,
    /// Its line, counted from 1.
    pub line: usize,
    /// Why the value may not be the one that its author wanted.
    pub surprise: Option<Surprise>,
}

/// A rule of docker compose that leads to a value which the author of the file may not expect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Surprise {
    /// A `$` that docker compose would have expanded.
    Dollar,
    /// After an empty value, a comment is taken for the value.
    Comment,
}

/// Why a line cannot be read. Its text is not repeated: it may hold a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    #[error("does not begin with a variable name, as in NAME=value")]
    Name,
    #[error("opens a quote that is never closed")]
    Unclosed,
}

/// The content of a file.
#[derive(Default)]
pub struct Entries {
    /// If a variable is given twice, the last one counts, as in docker compose.
    pub variables: HashMap<String, Entry>,
    /// The lines that belong to no variable, with what is wrong with them.
    pub faults: Vec<(usize, Fault)>,
}

pub fn parse(text: &str) -> Entries {
    // Treat carriage returns as line ends if the file has no line feed, because some editors save
    // files that way.
    if text.contains('\r') && !text.contains('\n') {
        return parse(&Zeroizing::new(text.replace('\r', "\n")));
    }
    let mut entries = Entries::default();
    let mut rest = Cursor {
        rest: text,
        line: 1,
    };
    while rest.skip_to_statement() {
        let line = rest.line;
        let name = match rest.name() {
            Ok(Some(name)) => name,
            // Skip a line that has only a name. It tells docker compose to take the variable from
            // the environment, where we look anyway.
            Ok(None) => continue,
            Err(fault) => {
                entries.faults.push((line, fault));
                rest.skip_line();
                continue;
            }
        };
        let (text, surprise) = rest.value();
        let entry = Entry {
            text,
            line,
            surprise,
        };
        entries.variables.insert(name.to_owned(), entry);
    }
    entries
}

/// The position of the parser: the unread text, and the current line number.
struct Cursor<'t> {
    rest: &'t str,
    line: usize,
}

impl<'t> Cursor<'t> {
    /// Skips blank lines and comments. Returns false at the end of the file.
    fn skip_to_statement(&mut self) -> bool {
        while let Some(c) = self.peek() {
            match c {
                '#' => self.skip_line(),
                c if c.is_whitespace() => {
                    self.next();
                }
                _ => return true,
            }
        }
        false
    }

    /// Reads the name and the `=` or `:` after it. Returns `None` if the line has only a name.
    fn name(&mut self) -> Result<Option<&'t str>, Fault> {
        let exported = self.rest.strip_prefix("export");
        if let Some(name) = exported.filter(|name| name.starts_with(char::is_whitespace)) {
            self.rest = name;
            self.skip_blanks();
        }
        let end = self.rest.find(['=', ':', '\n']).unwrap_or(self.rest.len());
        let (name, rest) = self.rest.split_at(end);
        let name = name.trim_end();
        if !name.chars().all(is_of_name) {
            return Err(Fault::Name);
        }
        self.rest = rest;
        match self.peek() {
            Some('=' | ':') => {
                self.next();
                Ok(Some(name))
            }
            _ => Ok(None),
        }
    }

    fn value(&mut self) -> (Result<Zeroizing<String>, Fault>, Option<Surprise>) {
        self.skip_blanks();
        match self.peek() {
            Some(quote @ ('"' | '\'')) => match self.quoted(quote) {
                Some((text, dollar)) => (Ok(text), dollar.then_some(Surprise::Dollar)),
                None => {
                    self.skip_line();
                    (Err(Fault::Unclosed), None)
                }
            },
            _ => {
                let (text, surprise) = self.unquoted();
                (Ok(text), surprise)
            }
        }
    }

    /// Reads up to the end of the line, or to a `#` that follows a blank.
    fn unquoted(&mut self) -> (Zeroizing<String>, Option<Surprise>) {
        let line = self.rest.split('\n').next().unwrap_or_default();
        let text = line.split(" #").next().unwrap_or_default().trim_end();
        self.skip_line();
        let surprise = match text {
            _ if text.starts_with("# ") => Some(Surprise::Comment),
            _ if text.contains('$') => Some(Surprise::Dollar),
            _ => None,
        };
        (Zeroizing::new(text.to_owned()), surprise)
    }

    /// Reads the text between two quotes, and says whether it has a `$` that docker compose would expand. If the second quote is
    /// missing, nothing is read.
    fn quoted(&mut self, quote: char) -> Option<(Zeroizing<String>, bool)> {
        let mut inner = Cursor { ..*self };
        inner.next();
        let mut text = Zeroizing::new(String::new());
        let mut dollar = false;
        loop {
            match inner.next()? {
                c if c == quote => break,
                '\\' => inner.escaped(quote, &mut text)?,
                c => {
                    dollar |= c == '$' && quote == '"';
                    text.push(c);
                }
            }
        }
        *self = inner;
        Some((text, dollar))
    }

    /// Reads the escape sequence after a backslash, and appends its character to `text`. An unknown
    /// sequence is appended unchanged. In single quotes, only `\'` is known. Returns `None` at the
    /// end of the file.
    fn escaped(&mut self, quote: char, text: &mut String) -> Option<()> {
        let next = self.next()?;
        let meant = match next {
            c if c == quote => Some(c),
            _ if quote == '\'' => None,
            'a' => Some('\u{7}'),
            'b' => Some('\u{8}'),
            'f' => Some('\u{c}'),
            'n' => Some('\n'),
            'r' => Some('\r'),
            't' => Some('\t'),
            'v' => Some('\u{b}'),
            c @ ('\\' | '$') => Some(c),
            '0' => self.octal(),
            _ => None,
        };
        match meant {
            Some(c) => text.push(c),
            None => text.extend(['\\', next]),
        }
        Some(())
    }

    /// Reads three octal digits, and returns the character with that code.
    fn octal(&mut self) -> Option<char> {
        let digits = self.rest.get(..3)?;
        let digits = Some(digits).filter(|digits| digits.bytes().all(|b| b.is_ascii_digit()))?;
        let code = u8::from_str_radix(digits, 8).ok()?;
        self.rest = &self.rest[3..];
        Some(code.into())
    }

    fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    fn next(&mut self) -> Option<char> {
        let c = self.peek()?;
        self.rest = &self.rest[c.len_utf8()..];
        self.line += usize::from(c == '\n');
        Some(c)
    }

    fn skip_blanks(&mut self) {
        let is_blank = |c: char| c.is_whitespace() && c != '\n';
        self.rest = self.rest.trim_start_matches(is_blank);
    }

    fn skip_line(&mut self) {
        while !matches!(self.next(), None | Some('\n')) {}
    }
}

fn is_of_name(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '.' | '-' | '[' | ']')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn value(text: &str) -> String {
        let entries = parse(text);
        entries.variables["KEY"].text.as_ref().unwrap().to_string()
    }

    /// By compose-go 2, `dotenv/parser.go`. Where docker compose 1.29 agrees, `tests/cli/config.rs` asks it.
    #[test]
    fn values_as_docker_compose_reads_them() {
        for (text, expected) in [
            ("KEY=VAL", "VAL"),
            ("  export\tKEY=VAL  \r\n", "VAL"),
            ("# a comment\rOTHER=1\rKEY=VAL\r", "VAL"),
            ("KEY = VAL", "VAL"),
            ("KEY: VAL", "VAL"),
            ("KEY:VAL=1", "VAL=1"),
            ("KEY=VAL:1", "VAL:1"),
            ("KEY=VAL # comment", "VAL"),
            ("KEY=VAL# not a comment", "VAL# not a comment"),
            ("KEY=VAL\t# not a comment", "VAL\t# not a comment"),
            ("KEY=#VAL", "#VAL"),
            ("KEY= # not a comment", "# not a comment"),
            ("KEY=", ""),
            ("KEY=\nNEXT=1", ""),
            ("KEY=a=b", "a=b"),
            ("KEY=two words", "two words"),
            ("KEY=it's", "it's"),
            ("KEY=a\\b", "a\\b"),
            ("KEY=\"VAL\" # comment", "VAL"),
            ("KEY=\"VAL # in\"", "VAL # in"),
            ("KEY=\"VAL\"y", "VAL"),
            ("OTHER=\"x\" KEY=VAL", "VAL"),
            ("KEY='VAL # in'#out", "VAL # in"),
            (
                "KEY=\"a\\nb\\t\\\"\\\\\\$\\x\\0123\\09\"",
                "a\nb\t\"\\$\\xS\\09",
            ),
            ("KEY='a\\nb\\'c'", "a\\nb'c"),
            ("KEY='a\\\\'", "a\\\\"),
            ("KEY='two\nlines'", "two\nlines"),
            ("KEY=first\nKEY=last\n", "last"),
            ("exportKEY=x\nKEY=VAL", "VAL"),
            ("2FA_SECRET=x\nKEY=VAL", "VAL"),
        ] {
            assert_eq!(value(text), expected, "{text:?}");
        }
    }

    #[test]
    fn a_value_that_its_writer_may_not_expect_is_noted() {
        for (text, expected, surprise) in [
            ("KEY=a$B", "a$B", Some(Surprise::Dollar)),
            ("KEY=\"a$B\"", "a$B", Some(Surprise::Dollar)),
            ("KEY='a$B'", "a$B", None),
            ("KEY=\"a\\$B\"", "a$B", None),
            ("KEY= # a port", "# a port", Some(Surprise::Comment)),
            ("KEY=#1", "#1", None),
        ] {
            let entry = &parse(text).variables["KEY"];
            assert_eq!((value(text).as_str(), entry.surprise), (expected, surprise));
        }
    }

    #[test]
    fn comments_and_names_alone_are_passed_over_and_lines_counted() {
        let entries = parse("# one\n\nALONE\n  # four\nMANY='a\nb'\nKEY=VAL\nLAST");
        assert_eq!(entries.variables["KEY"].line, 7);
        assert_eq!(entries.variables["MANY"].line, 5);
        assert_eq!(entries.variables.len(), 2);
        assert!(entries.faults.is_empty());
    }

    #[test]
    fn a_line_that_cannot_be_read_costs_no_other() {
        let entries = parse("A=1\ntwo words=2\nlol$wut\n+\nB=\"x\nKEY=VAL\nC='x\\'\n");
        let faults = [(2, Fault::Name), (3, Fault::Name), (4, Fault::Name)];
        assert_eq!(entries.faults, faults);
        assert_eq!(**entries.variables["KEY"].text.as_ref().unwrap(), "VAL");
        for (name, line) in [("B", 5), ("C", 7)] {
            let entry = &entries.variables[name];
            assert_eq!(
                (entry.line, entry.text.as_ref().err()),
                (line, Some(&Fault::Unclosed))
            );
        }
    }

    proptest! {
        #[test]
        fn any_text_can_be_read(text in "(?s).{0,200}") {
            parse(&text);
        }

        #[test]
        fn a_single_quoted_value_comes_back(text in "[^'\\\\\r]{0,50}") {
            prop_assert_eq!(value(&format!("KEY='{text}'")), text);
        }
    }
}
