//! The table of nodes, with as many columns as there is room for.

use ratatui::Frame;
use ratatui::layout::{Constraint, Rect};
use ratatui::style::{Color, Style};
use ratatui::widgets::{Cell, Row, Table, TableState};

use super::model::{Sort, Top};
use super::style::{BAD, HEAD, SOFT};
use crate::cli::units::{amount, time};
use crate::http::{Node, State, shorten};

/// The least room for names.
const NAME: u16 = 20;

struct Column {
    head: &'static str,
    width: u16,
    /// A column of lower rank goes first when there is no room.
    rank: u8,
    cell: fn(&Top, &Node) -> Cell<'static>,
}

const COLUMNS: [Column; 10] = [
    Column {
        head: "STATE",
        width: 13,
        rank: 9,
        cell: |_, node| state(node),
    },
    Column {
        head: "OTP",
        width: 8,
        rank: 0,
        cell: |_, node| Cell::from(node.otp.clone().unwrap_or("–".to_owned())),
    },
    Column {
        head: "STORE",
        width: 6,
        rank: 5,
        cell: |top, node| Cell::from(top.part(&node.name)).style(Style::new().fg(Color::Yellow)),
    },
    Column {
        head: "UP FOR",
        width: 7,
        rank: 8,
        cell: |_, node| span(node.uptime),
    },
    Column {
        head: "HEARTBEAT",
        width: 10,
        rank: 4,
        cell: |_, node| span(node.heartbeat),
    },
    Column {
        head: "FRAME",
        width: 7,
        rank: 2,
        cell: |_, node| span(node.silent),
    },
    Column {
        head: "IN/s",
        width: 7,
        rank: 7,
        cell: |top, node| flow(top, node, |node| node.received),
    },
    Column {
        head: "OUT/s",
        width: 7,
        rank: 6,
        cell: |top, node| flow(top, node, |node| node.sent),
    },
    Column {
        head: "OUTBOX",
        width: 7,
        rank: 3,
        cell: |_, node| Cell::from(amount(node.outbox as f64)),
    },
    Column {
        head: "LISTS",
        width: 5,
        rank: 1,
        cell: |_, node| {
            let lists = node.lists.as_ref().map(Vec::len);
            Cell::from(lists.map_or("–".to_owned(), |count| count.to_string()))
        },
    },
];

pub(super) fn nodes(frame: &mut Frame<'_>, top: &Top, area: Rect) {
    let columns = fitting(area.width, top.sort);
    let others: u16 = columns.iter().map(|column| column.width + 1).sum();
    let room = usize::from(area.width.saturating_sub(others).max(8));
    let head = |name: &'static str| {
        if name == top.sort.name() {
            let arrow = if top.reversed { "▲" } else { "▼" };
            Cell::from(format!("{name}{arrow}")).style(HEAD.bold())
        } else {
            Cell::from(name)
        }
    };
    let heads = columns.iter().map(|column| head(column.head));
    let heads = std::iter::once(head(Sort::Name.name())).chain(heads);
    let nodes = top.nodes();
    let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
    let names = shorten(&names, room);
    let rows = nodes.iter().zip(names).map(|(node, name)| {
        let cells = columns.iter().map(|column| (column.cell)(top, node));
        Row::new(std::iter::once(Cell::from(name)).chain(cells))
    });
    let widths = columns
        .iter()
        .map(|column| Constraint::Length(column.width));
    let widths = std::iter::once(Constraint::Fill(1)).chain(widths);
    let table = Table::new(rows, widths)
        .header(Row::new(heads).style(HEAD))
        .row_highlight_style(Style::new().bg(Color::Cyan).fg(Color::Black));
    let mut state = TableState::new().with_selected(top.selected);
    frame.render_stateful_widget(table, area, &mut state);
}

/// Returns the columns for which there is room beside the names. That by which the nodes are sorted comes first.
fn fitting(width: u16, sort: Sort) -> Vec<&'static Column> {
    let mut columns: Vec<&Column> = COLUMNS.iter().collect();
    columns.sort_by_key(|column| std::cmp::Reverse((column.head == sort.name(), column.rank)));
    let mut left = width.saturating_sub(NAME);
    let fits = |column: &&&Column| match left.checked_sub(column.width + 1) {
        Some(rest) => {
            left = rest;
            true
        }
        None => false,
    };
    let chosen: Vec<&str> = columns
        .iter()
        .take_while(fits)
        .map(|column| column.head)
        .collect();
    let all = COLUMNS.iter();
    all.filter(|column| chosen.contains(&column.head)).collect()
}

fn state(node: &Node) -> Cell<'static> {
    let (state, style) = match node.state {
        _ if node.own => ("this node", Style::new().fg(Color::Blue)),
        State::Up if node.unresponsive => ("no answer", BAD),
        State::Up if node.hidden => ("hidden", SOFT),
        State::Up => ("connected", Style::new().fg(Color::Green)),
        State::Connecting => ("connecting", Style::new().fg(Color::Yellow)),
        State::Down => ("not connected", BAD),
        State::OnlyListed => ("only listed", BAD),
    };
    Cell::from(state).style(style)
}

fn span(seconds: Option<f64>) -> Cell<'static> {
    Cell::from(seconds.map_or("–".to_owned(), time))
}

fn flow(top: &Top, node: &Node, count: fn(&Node) -> u64) -> Cell<'static> {
    Cell::from(top.rate(node, count).map_or("–".to_owned(), amount))
}
