//! The screen of `beamlink top NODE`, and what its keys change.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use beamlink::probe::{Load, Process, ProcessInfo};
use jiff::civil::DateTime;
use ratatui::Frame;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::layout::Constraint::{self, Fill, Length};
use ratatui::layout::{Layout, Rect};
use ratatui::style::{Color, Style};
use ratatui::text::Line;
use ratatui::widgets::{Paragraph, Row, Table, TableState, Wrap};
use tokio::sync::watch;

use super::text::{self, Listing, Sort};
use crate::cli::foreign;
use crate::cli::inspect::{account_text, process_rows};
use crate::cli::top::model::Step;
use crate::cli::top::screen::Screen;
use crate::cli::top::style::{BAD, HEAD, key_bar};
use crate::cli::visit::aligned;

const KEYS: [(&str, &str); 9] = [
    ("P", "Reds "),
    ("M", "Memory "),
    ("B", "Binaries "),
    ("L", "Messages "),
    ("A", "Account "),
    ("E", "ETS "),
    ("F5", "Peers "),
    ("Enter", "Open "),
    ("F10", "Quit"),
];
const PROCESS_COLUMNS: [Constraint; 7] = [
    Length(11),
    Fill(3),
    Length(7),
    Length(7),
    Length(7),
    Length(5),
    Fill(2),
];
const TABLE_COLUMNS: [Constraint; 5] = [Fill(1), Length(10), Length(8), Length(7), Fill(1)];
const PEER_COLUMNS: [Constraint; 5] = [Fill(1), Length(8), Length(8), Length(8), Length(14)];
const SUSPENDED_COLUMNS: [Constraint; 4] = [Length(13), Fill(1), Fill(1), Length(14)];
const SELECTED: Style = Style::new().bg(Color::Cyan).fg(Color::Black);

/// The process that the user has opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Opened {
    pub(super) node: String,
    pub(super) pid: String,
}

/// The latest load of a node.
#[derive(Clone)]
pub(super) struct Sample {
    pub(super) load: Load,
    /// When it arrived, in the user's time zone.
    pub(super) time: DateTime,
    /// The time at which the next sample is overdue.
    pub(super) overdue: Instant,
}

pub(super) enum Update {
    Sample(Box<Sample>),
    /// The name of a node, and whether it has stopped answering (`true`) or answers again.
    Silence(String, bool),
    /// `None` if the process has exited.
    Process(Opened, Option<Box<ProcessInfo>>),
    /// A node, and why it has no load.
    Failed(String, String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Page {
    Processes,
    Tables,
    Peers,
    Account,
}

pub(super) struct View {
    is_for_all: bool,
    nodes: BTreeMap<String, Result<Sample, String>>,
    silent: BTreeSet<String>,
    sort: Sort,
    page: Page,
    selected: usize,
    opened: watch::Sender<Option<Opened>>,
    /// The text about the open process.
    details: String,
}

impl View {
    pub(super) fn new(is_for_all: bool, opened: watch::Sender<Option<Opened>>) -> View {
        View {
            is_for_all,
            nodes: BTreeMap::new(),
            silent: BTreeSet::new(),
            sort: Sort::Reductions,
            page: Page::Processes,
            selected: 0,
            opened,
            details: String::new(),
        }
    }

    fn loads(&self) -> Vec<&Load> {
        self.nodes
            .values()
            .flatten()
            .map(|sample| &sample.load)
            .collect()
    }

    fn listing(&self) -> Listing {
        match self.page {
            Page::Processes | Page::Account => text::processes(&self.loads(), self.sort),
            Page::Tables => text::tables(&self.loads()),
            Page::Peers => text::peers(&self.loads()),
        }
    }

    fn accounts(&self) -> String {
        let account =
            |load: &Load| format!("{}\n{}", foreign::line(&load.node), account_text(load));
        let accounts: Vec<String> = self.loads().into_iter().map(account).collect();
        accounts.join("\n\n")
    }

    fn show(&mut self, sort: Sort, page: Page) {
        (self.sort, self.page, self.selected) = (sort, page, 0);
        self.opened.send_replace(None);
    }

    fn toggle(&mut self, page: Page) {
        self.show(
            self.sort,
            if self.page == page {
                Page::Processes
            } else {
                page
            },
        );
    }

    fn sort_by_next(&mut self, step: usize) {
        let next = (self.sort as usize + step) % Sort::ALL.len();
        self.show(Sort::ALL[next], Page::Processes);
    }

    fn select(&mut self, rows: isize) {
        let count = match self.page {
            // Count screen rows rather than lines, because long lines wrap. Assume a width of 80
            // columns.
            Page::Account => self.accounts().lines().map(|it| 1 + it.len() / 80).sum(),
            _ => self.listing().rows.len(),
        };
        let last = count.saturating_sub(1);
        self.selected = self.selected.saturating_add_signed(rows).min(last);
    }

    /// Opens the selected process, or the owner of the selected table.
    fn open(&mut self) {
        let row = self.listing().rows.into_iter().nth(self.selected);
        if let Some((node, pid)) = row.and_then(|row| Some((row.node, row.pid?))) {
            self.details.clear();
            self.opened.send_replace(Some(Opened { node, pid }));
        }
    }

    fn is_open(&self) -> bool {
        self.opened.borrow().is_some()
    }

    /// Returns why the figures of `sample` are not current, if they are not.
    fn outdated(&self, sample: &Sample) -> Option<String> {
        let why = match self.silent.contains(&sample.load.node) {
            true => "does not answer",
            false if sample.overdue < Instant::now() => "does not answer in time",
            false => return None,
        };
        let time = sample.time.time();
        Some(format!("{why}: its figures are from {time:.0}"))
    }

    /// Returns a warning about the first node whose figures are not current.
    fn warning(&self) -> Option<Line<'static>> {
        self.nodes.iter().find_map(|(node, sample)| {
            let why = self.outdated(sample.as_ref().ok()?)?;
            Some(Line::styled(format!("{} {why}", foreign::line(node)), BAD))
        })
    }

    /// Returns the lines about the node, or one line for each node.
    fn summary(&self) -> Vec<Line<'static>> {
        let is_suspending = |load: &Load| load.processes.iter().any(Process::was_suspended);
        if let (false, [load]) = (self.is_for_all, &self.loads()[..]) {
            let mut summary = text::summary(load).map(Line::from);
            let [title, schedulers, .., distribution] = &mut summary;
            title.style = title.style.bold();
            if text::is_stalled(load) {
                schedulers.style = BAD;
            }
            if is_suspending(load) {
                distribution.style = BAD;
            }
            return summary.to_vec();
        }
        let line = |(node, state): (&String, &Result<Sample, String>)| {
            let (words, is_bad) = match state {
                Ok(sample) if let Some(why) = self.outdated(sample) => (why, true),
                Ok(Sample { load, .. }) => (
                    text::in_one_line(load),
                    is_suspending(load) || text::is_stalled(load),
                ),
                Err(why) => (why.clone(), true),
            };
            (vec![node.clone(), words], is_bad)
        };
        let (rows, are_bad): (Vec<_>, Vec<_>) = self.nodes.iter().map(line).unzip();
        let style = |is_bad| if is_bad { BAD } else { Style::new() };
        let text = aligned(&rows);
        let mut lines: Vec<_> = text.lines().zip(are_bad).collect();
        // Put the nodes with problems first, because the lines of a large cluster do not all fit on
        // the screen.
        lines.sort_by_key(|(_, is_bad)| !is_bad);
        let styled = |(line, is_bad): (&str, bool)| Line::styled(line.to_owned(), style(is_bad));
        lines.into_iter().map(styled).collect()
    }

    fn table(
        &self,
        frame: &mut Frame<'_>,
        area: Rect,
        listing: Listing,
        widths: &[Constraint],
        selected: Option<usize>,
    ) {
        let longest = self.nodes.keys().map(|node| node.chars().count()).max();
        let width = u16::try_from(longest.unwrap_or(0)).unwrap_or(u16::MAX);
        let node = self
            .is_for_all
            .then_some(Length(width.max(4).min(area.width / 5)));
        let widths: Vec<_> = node.into_iter().chain(widths.to_vec()).collect();
        let columns = Layout::horizontal(&widths).spacing(1).split(area);
        let with_node = |node: &str, cells: Vec<String>| {
            let node = self.is_for_all.then(|| foreign::line(node).into_owned());
            let cells = node.into_iter().chain(cells).zip(columns.iter());
            Row::new(cells.map(|(cell, column)| text::shortened(cell, column.width.into())))
        };
        let rows = listing
            .rows
            .into_iter()
            .map(|row| with_node(&row.node, row.cells));
        let table = Table::new(rows, &widths)
            .header(with_node("NODE", listing.head).style(HEAD))
            .row_highlight_style(SELECTED);
        let mut state = TableState::new().with_selected(selected);
        frame.render_stateful_widget(table, area, &mut state);
    }
}

impl Screen for View {
    type Answer = Update;

    fn take(&mut self, update: Update) {
        match update {
            Update::Sample(sample) => {
                self.nodes.insert(sample.load.node.clone(), Ok(*sample));
            }
            Update::Silence(node, true) => drop(self.silent.insert(node)),
            Update::Silence(node, false) => drop(self.silent.remove(&node)),
            Update::Failed(node, why) => drop(self.nodes.insert(node, Err(why))),
            Update::Process(process, _) if Some(&process) != self.opened.borrow().as_ref() => {}
            Update::Process(_, Some(info)) => self.details = aligned(&process_rows(&info)),
            Update::Process(process, None) => self.details = format!("{} has exited", process.pid),
        }
        self.select(0);
    }

    fn key(&mut self, key: KeyEvent) -> Step {
        match key.code {
            KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => {
                return Step::Quit;
            }
            KeyCode::F(10) | KeyCode::Char('q') => return Step::Quit,
            KeyCode::Char('P' | 'p') => self.show(Sort::Reductions, Page::Processes),
            KeyCode::Char('M' | 'm') => self.show(Sort::Memory, Page::Processes),
            KeyCode::Char('B' | 'b') => self.show(Sort::Binaries, Page::Processes),
            KeyCode::Char('L' | 'l') => self.show(Sort::Messages, Page::Processes),
            KeyCode::F(6) | KeyCode::Char('>' | '.') => self.sort_by_next(1),
            KeyCode::Char('<' | ',') => self.sort_by_next(Sort::ALL.len() - 1),
            KeyCode::Char('A' | 'a') => self.toggle(Page::Account),
            KeyCode::Char('E' | 'e') => self.toggle(Page::Tables),
            KeyCode::F(5) | KeyCode::Char('t') => self.toggle(Page::Peers),
            KeyCode::Enter | KeyCode::Esc if self.is_open() => drop(self.opened.send_replace(None)),
            KeyCode::Enter if self.page != Page::Account => self.open(),
            KeyCode::Esc => self.show(self.sort, Page::Processes),
            KeyCode::Up | KeyCode::Char('k') => self.select(-1),
            KeyCode::Down | KeyCode::Char('j') => self.select(1),
            KeyCode::PageUp => self.select(-10),
            KeyCode::PageDown => self.select(10),
            KeyCode::Home => self.select(isize::MIN),
            KeyCode::End => self.select(isize::MAX),
            _ => {}
        }
        Step::Continue
    }

    fn draw(&self, frame: &mut Frame<'_>) {
        let summary = self.summary();
        let most = (frame.area().height / 3).max(6);
        let height = u16::try_from(summary.len()).map_or(most, |lines| lines.min(most));
        // Show a warning about outdated figures in the first row. With `--all`, do so only on the
        // account page, because the other pages show the summary, which has those warnings.
        let warning = self.warning();
        let warning = warning.filter(|_| !self.is_for_all || self.page == Page::Account);
        let rows = [warning.is_some().into(), height, 1].map(Length);
        let [first, top, _, middle, bottom] =
            Layout::vertical(rows.into_iter().chain([Fill(1), Length(1)])).areas(frame.area());
        frame.render_widget(warning, first);
        frame.render_widget(key_bar(&KEYS), bottom);
        if self.page == Page::Account {
            // Draw the account over the area of the summary too. The account contains the same
            // figures, and needs the space.
            let scroll = (u16::try_from(self.selected).unwrap_or(u16::MAX), 0);
            let accounts = Paragraph::new(self.accounts()).scroll(scroll);
            let accounts = accounts.wrap(Wrap { trim: false });
            return frame.render_widget(accounts, top.union(middle));
        }
        frame.render_widget(Paragraph::new(summary), top);
        let selected = Some(self.selected);
        match self.page {
            _ if self.is_open() => frame.render_widget(Paragraph::new(&*self.details), middle),
            Page::Processes | Page::Account => {
                self.table(frame, middle, self.listing(), &PROCESS_COLUMNS, selected)
            }
            Page::Tables => self.table(frame, middle, self.listing(), &TABLE_COLUMNS, selected),
            Page::Peers => {
                let [upper, lower] = Layout::vertical([Fill(3), Fill(2)]).areas(middle);
                self.table(frame, upper, self.listing(), &PEER_COLUMNS, selected);
                self.table(
                    frame,
                    lower,
                    text::suspended(&self.loads()),
                    &SUSPENDED_COLUMNS,
                    None,
                );
            }
        }
    }
}
