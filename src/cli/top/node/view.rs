//! The screen of `beamlink top NODE`, and what its keys change.

use ratatui::Frame;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::layout::Constraint::{self, Fill, Length};
use ratatui::layout::Layout;
use ratatui::text::Line;
use ratatui::widgets::{Paragraph, Row, Table};

use super::load::{Load, Process};
use super::text::{self, Rows, Sort};
use crate::cli::top::model::Step;
use crate::cli::top::screen::Screen;
use crate::cli::top::style::{BAD, HEAD, key_bar};

const KEYS: [(&str, &str); 5] = [
    ("P", "Reductions "),
    ("M", "Memory "),
    ("L", "Messages "),
    ("F5", "Peers "),
    ("F10", "Quit"),
];
const PROCESS_COLUMNS: [Constraint; 6] = [
    Length(13),
    Fill(3),
    Length(10),
    Length(7),
    Length(7),
    Fill(2),
];
const PEER_COLUMNS: [Constraint; 5] = [Fill(1), Length(8), Length(8), Length(8), Length(14)];
const SUSPENDED_COLUMNS: [Constraint; 4] = [Length(13), Fill(1), Fill(1), Length(14)];

pub(super) struct View {
    load: Load,
    sort: Sort,
    shows_peers: bool,
    /// How many rows have left the screen at its top.
    scrolled: usize,
}

impl View {
    pub(super) fn new(load: Load) -> View {
        View {
            load,
            sort: Sort::Reductions,
            shows_peers: false,
            scrolled: 0,
        }
    }

    fn show(&mut self, sort: Sort, shows_peers: bool) {
        (self.sort, self.shows_peers, self.scrolled) = (sort, shows_peers, 0);
    }

    fn sort_by_next(&mut self, step: usize) {
        let next = (self.sort as usize + step) % Sort::ALL.len();
        self.show(Sort::ALL[next], false);
    }

    fn scroll(&mut self, rows: isize) {
        let count = if self.shows_peers {
            self.load.peers.len()
        } else {
            self.load.processes.len()
        };
        let scrolled = self.scrolled.saturating_add_signed(rows);
        self.scrolled = scrolled.min(count.saturating_sub(1));
    }
}

impl Screen for View {
    type Answer = Load;

    fn take(&mut self, load: Load) {
        self.load = load;
        self.scroll(0);
    }

    fn key(&mut self, key: KeyEvent) -> Step {
        match key.code {
            KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => {
                return Step::Quit;
            }
            KeyCode::F(10) | KeyCode::Char('q') => return Step::Quit,
            KeyCode::Char('P' | 'p') => self.show(Sort::Reductions, false),
            KeyCode::Char('M' | 'm') => self.show(Sort::Memory, false),
            KeyCode::Char('L' | 'l') => self.show(Sort::Messages, false),
            KeyCode::F(6) | KeyCode::Char('>' | '.') => self.sort_by_next(1),
            KeyCode::Char('<' | ',') => self.sort_by_next(Sort::ALL.len() - 1),
            KeyCode::F(5) | KeyCode::Char('t') => self.show(self.sort, !self.shows_peers),
            KeyCode::Esc => self.show(self.sort, false),
            KeyCode::Up | KeyCode::Char('k') => self.scroll(-1),
            KeyCode::Down | KeyCode::Char('j') => self.scroll(1),
            KeyCode::PageUp => self.scroll(-10),
            KeyCode::PageDown => self.scroll(10),
            KeyCode::Home => self.scroll(isize::MIN),
            KeyCode::End => self.scroll(isize::MAX),
            _ => {}
        }
        Step::Continue
    }

    fn draw(&self, frame: &mut Frame<'_>) {
        let load = &self.load;
        let [top, middle, bottom] =
            Layout::vertical([Length(7), Fill(1), Length(1)]).areas(frame.area());
        let mut summary = text::summary(load).map(Line::from);
        let [title, .., distribution] = &mut summary;
        title.style = title.style.bold();
        if load.processes.iter().any(Process::was_suspended) {
            distribution.style = BAD;
        }
        frame.render_widget(Paragraph::new(summary.to_vec()), top);
        if self.shows_peers {
            let [upper, lower] = Layout::vertical([Fill(3), Fill(2)]).areas(middle);
            frame.render_widget(
                table(text::peers(load), &PEER_COLUMNS, self.scrolled),
                upper,
            );
            frame.render_widget(table(text::suspended(load), &SUSPENDED_COLUMNS, 0), lower);
        } else {
            let rows = text::processes(load, self.sort);
            frame.render_widget(table(rows, &PROCESS_COLUMNS, self.scrolled), middle);
        }
        frame.render_widget(key_bar(&KEYS), bottom);
    }
}

fn table(rows: Rows, columns: &[Constraint], scrolled: usize) -> Table<'static> {
    let mut rows = rows.into_iter().map(Row::new);
    let head = rows.next().unwrap_or_default().style(HEAD);
    Table::new(rows.skip(scrolled), columns).header(head)
}
