//! Characters that are not seen where they are written.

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
