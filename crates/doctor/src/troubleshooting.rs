//! Generates `docs/TROUBLESHOOTING.md` from the table of codes.

use std::fmt::Write as _;

use super::code::Code;

/// The beginning of each remedy that lets a node join.
const JOINING: &str = "with ExESDB, \
    [stop the writes](guides/operate-exesdb.md#restart-or-start-a-member) first. Then ";

/// Returns the text of `docs/TROUBLESHOOTING.md`: the explanations of all codes.
pub fn troubleshooting() -> String {
    let mut text = "# Why does my cluster not form?\n\n\
        `beamlink doctor [NODE…]` reports these findings, the likeliest cause first.\n\
        `beamlink explain` lists them, and `beamlink explain CODE` shows one.\n\
        `beamlink explain --all` generates this page.\n\n\
        **An ExESDB node deletes its replica when it stops.** Before you restart one, read\n\
        [the guide](guides/operate-exesdb.md#restart-or-start-a-member). If it is alone in its\n\
        store, it also does so when it meets another node, so\n\
        [save its events](BACKUP.md#a-node-that-is-alone) before you follow any remedy.\n"
        .to_owned();
    for code in Code::ALL {
        // Ignore the result, because writing to a `String` cannot fail.
        let _ = write!(
            text,
            "\n## {code}\n\n**{}.** {}",
            code.title(),
            code.explanation_with(JOINING)
        );
    }
    text.lines().map(|line| wrapped(line) + "\n").collect()
}

/// The width of the page, in characters.
const WIDTH: usize = 100;

/// Wraps a paragraph at `WIDTH`. The page has no lists, code blocks or tables, and its headings
/// are short.
fn wrapped(paragraph: &str) -> String {
    // First split the paragraph into pieces between which a line may break. A code span stays in
    // one piece. A word that Markdown might read as the start of a block, such as `-`, stays with
    // the word before it.
    let mut pieces: Vec<String> = Vec::new();
    for word in paragraph.split(' ') {
        match pieces.last_mut() {
            Some(last) if last.matches('`').count() % 2 == 1 || is_marker(word) => {
                last.push(' ');
                last.push_str(word);
            }
            _ => pieces.push(word.to_owned()),
        }
    }
    let mut lines: Vec<String> = Vec::new();
    for piece in pieces {
        match lines.last_mut() {
            Some(line) if line.chars().count() + piece.chars().count() < WIDTH => {
                line.push(' ');
                line.push_str(&piece);
            }
            _ => lines.push(piece),
        }
    }
    lines.join("\n")
}

/// Returns whether Markdown might read `word` as the start of a block, such as a list item.
fn is_marker(word: &str) -> bool {
    let after_number = word.trim_start_matches(|c: char| c.is_ascii_digit());
    word.starts_with(['-', '+', '*', '#', '>', '<', '=', '|', '~'])
        || matches!(after_number, "." | ")")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_break_outside_code_spans_and_not_before_markers() {
        let long = "x".repeat(WIDTH - 2);
        assert_eq!(wrapped(&format!("{long} a b")), format!("{long} a\nb"));
        for rest in ["` a `", "a - b", "a 6. b"] {
            let text = format!("{long} {rest}");
            assert_eq!(wrapped(&text), format!("{long}\n{rest}"));
        }
        for line in troubleshooting().lines() {
            assert!(line.chars().count() <= WIDTH, "{line}");
        }
    }

    #[test]
    fn the_document_is_what_the_table_says() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/TROUBLESHOOTING.md");
        let written = std::fs::read_to_string(path).unwrap_or_default();
        assert_eq!(
            written,
            troubleshooting(),
            "regenerate it: cargo run -- explain --all > docs/TROUBLESHOOTING.md"
        );
    }
}
