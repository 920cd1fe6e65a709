//! Text from peers, files and variables, made safe to show: in a terminal or a log it cannot move the cursor, change colours,
//! turn the direction of writing, or look like a line of our own.

use std::borrow::Cow;
use std::fmt::Write as _;

use beamlink::NodeName;
use beamlink::term::{escape_if, is_hidden};
use serde::Serialize;

/// Returns `text` with every character escaped that is not shown as itself. Line ends and tabs stay.
pub(crate) fn lines(text: &str) -> Cow<'_, str> {
    escape_if(text, |letter| {
        !matches!(letter, '\n' | '\t') && is_hidden(letter)
    })
}

/// Like [`lines`], for a place that has room for one line only: a log entry or a cell of a table.
pub(crate) fn line(text: &str) -> Cow<'_, str> {
    escape_if(text, is_hidden)
}

/// Begins each line of `text` with the name of `node`, if there is one.
pub(crate) fn labelled(node: Option<&NodeName>, text: &str) -> String {
    let Some(node) = node.map(|node| line(node.as_str())) else {
        return text.to_owned();
    };
    let lines = text.split_inclusive('\n');
    lines.flat_map(|line| [&node, ": ", line]).collect()
}

/// Returns a message without the names and passwords in its URLs.
pub(crate) fn without_passwords(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("://") {
        let (scheme, url) = rest.split_at(at + 3);
        let end =
            url.find(|letter: char| letter.is_whitespace() || matches!(letter, '"' | '\'' | '`'));
        let (url, behind) = url.split_at(end.unwrap_or(url.len()));
        shown.push_str(scheme);
        // Hide everything up to the last `@`, because the password itself may contain one.
        match url.rsplit_once('@') {
            Some((_, host)) => shown.extend(["***@", host]),
            None => shown.push_str(url),
        }
        rest = behind;
    }
    shown + rest
}

/// Returns `value` as JSON in one line. What [`line`] would escape stands there as `\u….`: programs read the same value.
///
/// # Errors
/// A key of a map is not a text.
pub(crate) fn json(value: &impl Serialize) -> serde_json::Result<String> {
    Ok(safe_json(&serde_json::to_string(value)?))
}

/// Escapes JSON text. Outside of its strings there are only visible characters, line ends and tabs, which stay.
pub(crate) fn safe_json(json: &str) -> String {
    let mut shown = String::with_capacity(json.len());
    for letter in json.chars() {
        if !matches!(letter, '\n' | '\t') && is_hidden(letter) {
            for unit in letter.encode_utf16(&mut [0; 2]) {
                // Writing to a string does not fail.
                let _ = write!(shown, "\\u{unit:04x}");
            }
        } else {
            shown.push(letter);
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTILE: &str =
        "a\x1b[31mb\r\u{9b}2Jc\u{202e}d\u{2066}e\u{200f}f\u{2028}g\u{7f}\0\u{feff}";

    #[test]
    fn what_a_terminal_acts_on_is_escaped() {
        let shown = "a\\u{1b}[31mb\\r\\u{9b}2Jc\\u{202e}d\\u{2066}e\\u{200f}f\\u{2028}g\\u{7f}\\u{0}\\u{feff}";
        assert_eq!(lines(HOSTILE), shown);
        assert_eq!(line(HOSTILE), shown);
        assert_eq!(lines("a\n\tb"), "a\n\tb");
        assert_eq!(line("a\n\tb"), "a\\n\\tb");
    }

    #[test]
    fn text_of_all_languages_is_left_alone() {
        for text in [
            "",
            "plain ~",
            "äöü ß",
            "日本語",
            "שלום עולם",
            "مرحبا",
            "👩\u{200d}💻",
            "می\u{200c}خواهم",
            "e\u{301}",
        ] {
            assert!(
                matches!(line(text), Cow::Borrowed(same) if same == text),
                "{text}"
            );
        }
    }

    #[test]
    fn a_password_is_not_repeated() {
        for (text, shown) in [
            (
                "\"http://me:pa/ss@host:1/x\" is not a URL",
                "\"http://***@host:1/x\" is not a URL",
            ),
            (
                "https://token@host, http://a:1/ and tcp://u:p@b",
                "https://***@host, http://a:1/ and tcp://***@b",
            ),
            ("app@host: ://", "app@host: ://"),
        ] {
            assert_eq!(without_passwords(text), shown);
        }
    }

    #[test]
    fn json_keeps_its_value() {
        let value = serde_json::json!({HOSTILE: [HOSTILE, "\u{e0041}\n\"\\"]});
        let text = json(&value).unwrap();
        assert!(text.chars().all(|letter| !is_hidden(letter)), "{text}");
        assert_eq!(
            serde_json::from_str::<serde_json::Value>(&text).unwrap(),
            value
        );
        let pretty = safe_json(&format!("{value:#}"));
        assert_eq!(
            serde_json::from_str::<serde_json::Value>(&pretty).unwrap(),
            value
        );
    }
}
