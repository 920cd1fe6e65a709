//! Colours and keys, as all parts of the screen show them.

use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};

pub(super) const HEAD: Style = Style::new().fg(Color::Black).bg(Color::Green);
pub(super) const BAD: Style = Style::new().fg(Color::Red).add_modifier(Modifier::BOLD);
pub(super) const SOFT: Style = Style::new().fg(Color::DarkGray);

/// Cuts a text that is wider than `width` columns.
pub(super) fn cut(text: String, width: u16) -> String {
    let width = usize::from(width);
    if text.chars().count() <= width {
        return text;
    }
    let rest = text.chars().take(width.saturating_sub(1));
    rest.chain(['…']).collect()
}

/// Returns the last line of the screen: keys, and what each does.
pub(super) fn key_bar(keys: &[(&'static str, &'static str)]) -> Line<'static> {
    let style = Style::new().bg(Color::Cyan).fg(Color::Black);
    let spans = keys
        .iter()
        .flat_map(|&(key, name)| [Span::from(key), Span::styled(name, style)]);
    spans.collect()
}
