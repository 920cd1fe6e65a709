//! The last hour: a line with a sign for each minute, and the same in words.

use ratatui::style::{Color, Style};
use ratatui::text::{Line, Span};

use super::style::{BAD, SOFT};
use crate::cli::units::time;
use crate::http::{Entry, EntryKind};

const MINUTES: usize = 60;

/// Returns the sign of a kind, the more important one with the higher rank.
fn sign(kind: EntryKind) -> (u8, &'static str, Style) {
    match kind {
        EntryKind::Lost => (4, "-", BAD),
        EntryKind::Finding => (3, "!", Style::new().fg(Color::Yellow)),
        EntryKind::Leader => (2, "★", Style::new().fg(Color::Yellow)),
        EntryKind::Joined => (1, "+", Style::new().fg(Color::Green)),
        EntryKind::Solved => (0, "·", SOFT),
    }
}

/// Returns a line with one sign for each minute, the latest last.
pub(super) fn strip(history: &[Entry]) -> Line<'static> {
    let mut minutes = [(0, "·", SOFT); MINUTES];
    for entry in history {
        let minute = (entry.ago / 60.0) as usize;
        let sign = sign(entry.kind);
        if let Some(place) = MINUTES.checked_sub(minute + 1)
            && sign.0 > minutes[place].0
        {
            minutes[place] = sign;
        }
    }
    let signs = minutes.map(|(_, sign, style)| Span::styled(sign, style));
    let mut spans = vec![Span::from("Last hour ")];
    spans.extend(signs);
    spans.push(Span::from(" now"));
    Line::from(spans)
}

/// Returns a line for each event, the latest first.
pub(super) fn events(history: &[Entry]) -> Vec<Line<'static>> {
    let lines = history.iter().rev().map(|entry| {
        let nodes = entry.nodes.join(", ");
        let detail = &entry.detail;
        let text = match entry.kind {
            EntryKind::Joined => format!("{nodes} joined"),
            EntryKind::Lost => format!("{nodes} lost: {detail}"),
            EntryKind::Leader => format!("{nodes} leads {detail}"),
            EntryKind::Finding => format!("{detail}: {nodes}"),
            EntryKind::Solved => format!("{detail} solved: {nodes}"),
        };
        let earliest = entry.earliest.map(|at| format!("{} to ", time(at)));
        let when = format!("{}{} ago", earliest.unwrap_or_default(), time(entry.ago));
        let (_, sign, style) = sign(entry.kind);
        Line::from(vec![
            Span::styled(format!("{sign} "), style),
            Span::from(format!("{when:>12}  {text}")),
        ])
    });
    lines.collect()
}
