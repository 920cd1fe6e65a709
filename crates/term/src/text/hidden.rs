//! Detects and escapes control characters and invisible characters.

use std::borrow::Cow;

use unicode_properties::{GeneralCategory, UnicodeGeneralCategory as _};

/// Returns whether `letter` is a control character or is invisible in a terminal.
///
/// Such characters are escaped when a term is printed. The joiners U+200C and U+200D do not count
/// as hidden, because some languages and emoji need them.
///
/// ```
/// use beamlink::term::{Term, is_hidden};
/// assert!(is_hidden('\u{ad}') && !is_hidden('é'));
/// let soft_hyphen = Term::from("a\u{ad}b");
/// assert_eq!(soft_hyphen.to_elixir().to_string(), r#""a\u{AD}b""#);
/// assert_eq!(soft_hyphen.to_erlang().to_string(), r#"<<"a\x{AD}b"/utf8>>"#);
/// ```
#[must_use]
pub fn is_hidden(letter: char) -> bool {
    use GeneralCategory::{Control, Format, LineSeparator, ParagraphSeparator};
    match letter {
        ' '..='~' | '\u{200c}' | '\u{200d}' => false,
        _ => matches!(
            letter.general_category(),
            Control | Format | LineSeparator | ParagraphSeparator
        ),
    }
}

/// Returns `text` with each character escaped for which `is_escaped` returns true.
#[doc(hidden)]
pub fn escape_if(text: &str, is_escaped: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&is_escaped) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len());
    for letter in text.chars() {
        match is_escaped(letter) {
            true => shown.extend(letter.escape_default()),
            false => shown.push(letter),
        }
    }
    Cow::Owned(shown)
}
