//! What a node prints, made fit for where it goes. A terminal gets colours and movements of the cursor, which IEx and its helpers
//! use. Everything else that a terminal acts on could change its title, read or fill its clipboard, or type an answer for the user:
//! it is shown escaped.

use crate::cli::foreign;

/// The last letters of the sequences that a terminal gets: movements, erasing, colours.
const HARMLESS: &str = "ABCDEFGHJKfm";

/// Returns `text` for a terminal, with or without colours.
pub(super) fn for_terminal(text: &str, colours: bool) -> String {
    let mut shown = String::with_capacity(text.len());
    for part in parts(text) {
        match part {
            Part::Sequence(sequence) if !colours && sequence.ends_with('m') => {}
            Part::Sequence(sequence) if sequence.ends_with(|end| HARMLESS.contains(end)) => {
                shown.push_str(sequence);
            }
            Part::Sequence(text) | Part::Text(text) => {
                // Escape control characters, except carriage return, bell and backspace. Those
                // three can do no more harm than ordinary text.
                for piece in text.split_inclusive(['\r', '\u{7}', '\u{8}']) {
                    let end = piece.trim_end_matches(['\r', '\u{7}', '\u{8}']).len();
                    let (piece, control) = piece.split_at(end);
                    shown.extend([&foreign::lines(piece), control]);
                }
            }
        }
    }
    shown
}

/// Returns what follows the last line break or movement of the cursor, if `text` has one.
pub(super) fn last_line(text: &str) -> Option<&str> {
    let line = text.rfind(['\n', '\r']).map(|end| end + 1);
    let (mut begin, mut at) = (line, line.unwrap_or(0));
    for part in parts(&text[at..]) {
        let (Part::Text(text) | Part::Sequence(text)) = part;
        at += text.len();
        if matches!(part, Part::Sequence(sequence) if !sequence.ends_with('m')) {
            begin = Some(at);
        }
    }
    begin.map(|begin| &text[begin..])
}

/// Returns `text` without colours and movements, for a file or a pipe.
pub(super) fn plain(text: &str) -> String {
    let parts = parts(text).filter_map(|part| match part {
        Part::Text(text) => Some(text),
        Part::Sequence(_) => None,
    });
    parts.collect()
}

#[derive(Clone, Copy)]
enum Part<'a> {
    Text(&'a str),
    /// `ESC [`, parameters, and a letter.
    Sequence(&'a str),
}

fn parts(mut text: &str) -> impl Iterator<Item = Part<'_>> {
    std::iter::from_fn(move || {
        let length = sequence(text);
        let (part, rest) = match length {
            Some(length) => text.split_at(length),
            None => {
                let later = text.char_indices().skip(1);
                let mut starts = later.filter(|(at, _)| sequence(&text[*at..]).is_some());
                text.split_at(starts.next().map_or(text.len(), |(at, _)| at))
            }
        };
        text = rest;
        match length {
            Some(_) => Some(Part::Sequence(part)),
            None => (!part.is_empty()).then_some(Part::Text(part)),
        }
    })
}

/// The length of the sequence with which `text` begins.
fn sequence(text: &str) -> Option<usize> {
    let parameters = text.strip_prefix("\u{1b}[")?;
    let end = parameters.find(|letter: char| !matches!(letter, '0'..='9' | ';' | ':'))?;
    let is_letter = parameters[end..].starts_with(|letter: char| letter.is_ascii_alphabetic());
    is_letter.then_some(end + 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_stay_and_commands_do_not() {
        let text = "\u{1b}[31;1mred ä\u{1b}[0m\n\u{1b}[H\u{1b}[2Jtop\r\n";
        assert_eq!(for_terminal(text, true), text);
        assert_eq!(for_terminal(text, false), "red ä\n\u{1b}[H\u{1b}[2Jtop\r\n");
        assert_eq!(plain(text), "red ä\ntop\r\n");
        assert_eq!(
            last_line("a\n\u{1b}[H\u{1b}[Jb\u{1b}[1mc"),
            Some("b\u{1b}[1mc")
        );
        assert_eq!(last_line("a\u{1b}[1m"), None);
        // A title, a question that the terminal would answer, its state, and half a sequence.
        for hostile in [
            "\u{1b}]0;title\u{7}",
            "\u{1b}[6n",
            "\u{1b}[?1049h",
            "\u{1b}[3",
            "\u{9b}2J",
            "\u{1b}c",
        ] {
            let shown = for_terminal(hostile, true);
            assert!(!shown.contains(['\u{1b}', '\u{9b}']), "{shown:?}");
        }
    }
}
