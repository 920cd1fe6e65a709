//! Text on a terminal: colours, and lines that are no longer than it is wide. Piped text has neither.

use std::io::{self, IsTerminal};

use ratatui::crossterm::style::{StyledContent, Stylize};
use ratatui::crossterm::terminal;

use super::foreign;

/// Longer lines are hard to read.
const WIDEST: usize = 110;
const NARROWEST: usize = 40;

/// The terminal that stdout is.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Terminal {
    width: usize,
}

/// Returns whether text for `stream` is in colour: it is a terminal, and `NO_COLOR` is not set (<https://no-color.org>).
pub(crate) fn is_in_colour(stream: &impl IsTerminal) -> bool {
    let no_color = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    !no_color && stream.is_terminal()
}

impl Terminal {
    /// Returns the terminal that stdout is, or `None` if text for stdout must be plain.
    pub(crate) fn of_stdout() -> Option<Terminal> {
        is_in_colour(&io::stdout()).then(|| {
            let columns = terminal::size().map_or(0, |(columns, _)| usize::from(columns));
            // Assume 80 columns if the width is 0, which is what a terminal reports if it does not
            // know it.
            let width = if columns == 0 { 80 } else { columns };
            Terminal {
                width: width.clamp(NARROWEST, WIDEST),
            }
        })
    }

    /// Writes rows of a label and a text, with the texts below each other.
    pub(crate) fn rows(self, rows: &[(&str, &str)]) -> String {
        let labels = rows.iter().map(|(label, _)| label.chars().count());
        let column = labels.max().unwrap_or_default().min(self.width / 3);
        let row = |(label, text): &(&str, &str)| {
            let label = format!("{:column$}", foreign::line(label)).dark_cyan();
            let lines = wrapped(text, self.width.saturating_sub(column + 4));
            let margin = " ".repeat(column + 4);
            format!("  {label}  {}\n", lines.join(&format!("\n{margin}")))
        };
        rows.iter().map(row).collect()
    }

    /// Writes a paragraph of Markdown: what is in backticks gets a colour.
    pub(crate) fn paragraph(self, markdown: &str) -> String {
        let text = wrapped(markdown, self.width).join("\n");
        let parts = text.split('`').enumerate();
        let parts = parts.map(|(at, part)| match at % 2 {
            0 => part.to_owned(),
            _ => part.cyan().to_string(),
        });
        parts.collect::<String>() + "\n"
    }
}

/// Writes a table with the words in red that report a fault.
pub(crate) fn table(text: &str, alarms: &[&str]) -> String {
    let mut text = foreign::lines(text).into_owned();
    for alarm in alarms {
        text = text.replace(alarm, &alarm.red().bold().to_string());
    }
    text
}

/// Returns `text` with the colour of a fault.
pub(crate) fn fault(text: &str) -> StyledContent<String> {
    foreign::line(text).into_owned().red().bold()
}

/// Returns `text` with the colour of a hint.
pub(crate) fn hint(text: &str) -> StyledContent<String> {
    foreign::line(text).into_owned().yellow().bold()
}

/// Returns `text` with the colour of something healthy.
pub(crate) fn healthy(text: &str) -> StyledContent<String> {
    foreign::line(text).into_owned().green().bold()
}

/// Returns `text` as a heading.
pub(crate) fn heading(text: &str) -> StyledContent<String> {
    foreign::line(text).into_owned().bold()
}

/// Breaks `text` between words into lines of `width` characters. A word that is longer has a line of its own.
fn wrapped(text: &str, width: usize) -> Vec<String> {
    let text = foreign::lines(text);
    let mut lines = vec![String::new()];
    let mut length = 0;
    for word in text.split_whitespace() {
        let letters = word.chars().count();
        if length > 0 && length + 1 + letters > width {
            lines.push(String::new());
            length = 0;
        }
        let Some(line) = lines.last_mut() else {
            break;
        };
        if length > 0 {
            line.push(' ');
            length += 1;
        }
        line.push_str(word);
        length += letters;
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The text without what a terminal acts on.
    fn seen(text: &str) -> String {
        let mut parts = text.split('\u{1b}');
        let first = parts.next().unwrap_or_default().to_owned();
        let rest = parts.map(|part| part.split_once('m').map_or("", |(_, text)| text));
        first + &rest.collect::<String>()
    }

    #[test]
    fn texts_stand_below_each_other_and_fit() {
        let terminal = Terminal { width: 24 };
        let shown = terminal.rows(&[("means", "one two three four five"), ("to", "six")]);
        let expected = "  means  one two three\n         four five\n  to     six\n";
        assert_eq!(seen(&shown), expected);
        assert_eq!(wrapped("a-long-word b", 5), ["a-long-word", "b"]);
        assert_eq!(wrapped("", 5), [""]);
        let shown = terminal.paragraph("Ask `erl_epmd`\nthere.\n");
        assert_eq!(seen(&shown), "Ask erl_epmd there.\n");
    }

    #[test]
    fn text_of_a_peer_cannot_control_the_terminal() {
        let hostile = "a\u{1b}[2Jb";
        let terminal = Terminal { width: 80 };
        for shown in [
            terminal.rows(&[(hostile, hostile)]),
            terminal.paragraph(hostile),
            table(hostile, &[]),
            fault(hostile).to_string(),
        ] {
            assert!(!shown.contains("\u{1b}[2J"), "{shown:?}");
            assert!(shown.contains("a\\u{1b}[2Jb"), "{shown:?}");
        }
    }
}
