//! Parses numbers, and the characters and escape sequences of quoted text.

use num_bigint::BigInt;

use super::{ParseError, Parser};
use crate::Term;
use crate::text::Syntax;

impl Parser<'_> {
    pub(super) fn number(&mut self) -> Result<Term, ParseError> {
        let start = self.at;
        let negative = self.eat("-") || {
            self.eat("+");
            false
        };
        let digits = self.digits()?;
        if self.syntax == Syntax::Elixir && digits == "0" {
            for (mark, radix) in [("x", 16), ("b", 2), ("o", 8)] {
                if self.eat(mark) {
                    return self.radix(radix, negative);
                }
            }
        }
        if self.syntax == Syntax::Erlang && self.eat("#") {
            let radix = digits.parse().unwrap_or(0);
            return self.radix(radix, negative);
        }
        let fraction = self.rest().strip_prefix('.');
        if fraction.is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit())) {
            return self.float(start);
        }
        if self.syntax == Syntax::Elixir && self.rest().starts_with('#') {
            // Refuse a `#` directly after a number. Elixir would read `16#FF` as 16 followed by a
            // comment, but a user who types that means Erlang's notation for 255.
            return Err(self.expected("a space before a comment (0xFF is Elixir, 16#FF is Erlang)"));
        }
        let value = integer(&digits, 10).ok_or_else(|| self.expected("a number"))?;
        Ok(Term::integer(if negative { -value } else { value }))
    }

    /// Reads decimal digits that may have single underscores between them, and returns the digits.
    fn digits(&mut self) -> Result<String, ParseError> {
        let digits = self.take_while(|c| c.is_ascii_digit() || c == '_');
        let is_number = digits.starts_with(|c: char| c.is_ascii_digit())
            && !digits.ends_with('_')
            && !digits.contains("__");
        if is_number {
            Ok(digits.replace('_', ""))
        } else {
            Err(self.expected("a number"))
        }
    }

    fn radix(&mut self, radix: u32, negative: bool) -> Result<Term, ParseError> {
        let digits = self.take_while(|c| c.is_ascii_alphanumeric());
        let value = match radix {
            2..=36 => integer(digits, radix),
            _ => None,
        };
        let value = value.ok_or_else(|| self.expected("digits of that base (2 to 36)"))?;
        Ok(Term::integer(if negative { -value } else { value }))
    }

    fn float(&mut self, start: usize) -> Result<Term, ParseError> {
        self.at += 1;
        self.digits()?;
        if self.rest().starts_with(['e', 'E']) {
            self.at += 1;
            if !self.eat("-") {
                self.eat("+");
            }
            self.digits()?;
        }
        let text = self
            .text
            .get(start..self.at)
            .unwrap_or_default()
            .replace('_', "");
        let value = text.parse().ok().and_then(Term::float);
        value.ok_or_else(|| self.expected("a finite float"))
    }

    /// Reads the quoted text of an atom, a key or a charlist, which must be valid UTF-8.
    pub(super) fn quoted(&mut self, quote: char) -> Result<String, ParseError> {
        let text = String::from_utf8(self.quoted_bytes(quote)?);
        text.map_err(|_| ParseError {
            offset: self.at - quote.len_utf8(),
            expected: "a UTF-8 string before this position",
        })
    }

    /// Reads quoted text as bytes. They are UTF-8, except that an Elixir escape such as `\xFF`
    /// stands for a single byte.
    pub(super) fn quoted_bytes(&mut self, quote: char) -> Result<Vec<u8>, ParseError> {
        self.at += quote.len_utf8();
        self.bytes_until(quote)
    }

    /// Reads the text before `close` and resolves its escapes. It also consumes `close`.
    pub(super) fn bytes_until(&mut self, close: char) -> Result<Vec<u8>, ParseError> {
        let mut text = Vec::new();
        loop {
            if self.eat(close.encode_utf8(&mut [0; 4])) {
                return Ok(text);
            }
            if self.syntax == Syntax::Elixir && (self.eat("\\\n") || self.eat("\\\r\n")) {
                continue;
            }
            if self.syntax == Syntax::Elixir && self.rest().starts_with("#{") {
                return Err(self.expected("no interpolation: nothing is evaluated"));
            }
            let start = self.at;
            let letter = self.letter()?;
            let escape = self.text.get(start..self.at).unwrap_or_default();
            let is_byte = escape.starts_with("\\x") && !escape.starts_with("\\x{");
            match u8::try_from(u32::from(letter)) {
                Ok(byte) if is_byte && self.syntax == Syntax::Elixir => text.push(byte),
                _ => text.extend(letter.encode_utf8(&mut [0; 4]).as_bytes()),
            }
        }
    }

    /// Reads one character or one escape sequence.
    pub(super) fn letter(&mut self) -> Result<char, ParseError> {
        let letter = self.rest().chars().next();
        let letter = letter.ok_or_else(|| self.expected("the closing quote"))?;
        self.at += letter.len_utf8();
        if letter != '\\' {
            return Ok(letter);
        }
        let escaped = self.rest().chars().next();
        let escaped = escaped.ok_or_else(|| self.expected("an escape"))?;
        self.at += escaped.len_utf8();
        Ok(match escaped {
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            's' => ' ',
            'b' => '\u{8}',
            'e' => '\u{1b}',
            'f' => '\u{c}',
            'v' => '\u{b}',
            'd' => '\u{7f}',
            'a' if self.syntax == Syntax::Elixir => '\u{7}',
            '0' if self.syntax == Syntax::Elixir => '\0',
            'x' => return self.hex_letter(2),
            'u' if self.syntax == Syntax::Elixir => return self.hex_letter(4),
            '^' if self.syntax == Syntax::Erlang => return self.control_letter(),
            first @ '0'..='7' if self.syntax == Syntax::Erlang => self.octal_letter(first),
            other => other,
        })
    }

    /// Reads the letter after `\^`, and returns the control character that it stands for.
    fn control_letter(&mut self) -> Result<char, ParseError> {
        let letter = self.rest().bytes().next();
        let letter = letter.filter(|letter| matches!(letter, b'@'..=b'_' | b'a'..=b'z'));
        let letter = letter.ok_or_else(|| self.expected("the letter of a control character"))?;
        self.at += 1;
        Ok(char::from(letter & 31))
    }

    /// Reads an octal escape of up to three digits. The digit `first` has already been read.
    fn octal_letter(&mut self, first: char) -> char {
        let rest = self.rest().bytes();
        let more = rest
            .take(2)
            .take_while(|digit| matches!(digit, b'0'..=b'7'));
        let digits: Vec<u32> = more.map(|digit| u32::from(digit - b'0')).collect();
        self.at += digits.len();
        let first = first.to_digit(8).unwrap_or(0);
        let value = digits.iter().fold(first, |value, digit| value * 8 + digit);
        // This cannot fail: the value is at most 511, which is below the surrogates.
        char::from_u32(value).unwrap_or_default()
    }

    /// Reads the hexadecimal code after `\x` or `\u`: `count` digits, or any number of digits in
    /// braces.
    fn hex_letter(&mut self, count: usize) -> Result<char, ParseError> {
        let digits = if self.eat("{") {
            let digits = self.take_while(|c| c.is_ascii_hexdigit());
            self.want("}")?;
            digits
        } else {
            let digits = self.rest().get(..count).unwrap_or_default();
            self.at += digits.len();
            digits
        };
        let letter = u32::from_str_radix(digits, 16)
            .ok()
            .and_then(char::from_u32);
        letter.ok_or_else(|| self.expected("a character code"))
    }
}

/// The maximum number of digits that are parsed in one step, unless the base is a power of two. A
/// longer number is split into chunks, which are combined in pairs by multiplication, so that the
/// time does not grow with the square of the length.
const DIGITS_AT_ONCE: usize = 512;

/// Parses `digits` as an unsigned integer in base `radix`.
fn integer(digits: &str, radix: u32) -> Option<BigInt> {
    let is_digit = |digit: &u8| char::from(*digit).is_digit(radix);
    if digits.is_empty() || !digits.as_bytes().iter().all(is_digit) {
        return None;
    }
    if radix.is_power_of_two() {
        return BigInt::parse_bytes(digits.as_bytes(), radix);
    }
    // `rchunks` starts at the end, so the least significant chunk comes first.
    let parts = digits.as_bytes().rchunks(DIGITS_AT_ONCE);
    let mut parts: Vec<BigInt> = parts
        .map(|part| BigInt::parse_bytes(part, radix))
        .collect::<Option<_>>()?;
    let mut weight = BigInt::from(radix).pow(DIGITS_AT_ONCE as u32);
    while parts.len() > 1 {
        let mut halves = parts.into_iter();
        let mut wholes = Vec::with_capacity(halves.len().div_ceil(2));
        while let Some(low) = halves.next() {
            wholes.push(match halves.next() {
                Some(high) => high * &weight + low,
                None => low,
            });
        }
        parts = wholes;
        if parts.len() > 1 {
            weight = &weight * &weight;
        }
    }
    parts.pop()
}
