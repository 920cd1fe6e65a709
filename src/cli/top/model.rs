//! The state of `beamlink top`: what is shown, and what the keys change. It needs no terminal.

use std::cmp::Ordering;

use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers};

use crate::http::{ClusterView, Edge, Node};

/// Whether a key ends the program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Continue,
    Quit,
}

/// The column by which nodes are sorted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sort {
    Name,
    State,
    Uptime,
    Heartbeat,
    Received,
    Sent,
    Outbox,
}

impl Sort {
    pub(super) const ALL: [Sort; 7] = [
        Sort::Name,
        Sort::State,
        Sort::Uptime,
        Sort::Heartbeat,
        Sort::Received,
        Sort::Sent,
        Sort::Outbox,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Sort::Name => "NODE",
            Sort::State => "STATE",
            Sort::Uptime => "UP FOR",
            Sort::Heartbeat => "HEARTBEAT",
            Sort::Received => "IN/s",
            Sort::Sent => "OUT/s",
            Sort::Outbox => "OUTBOX",
        }
    }
}

/// The middle part of the screen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pane {
    Nodes,
    Edges,
    Events,
    Findings,
    Help,
}

#[derive(Debug)]
pub(super) struct Top {
    pub(super) view: ClusterView,
    before: Option<ClusterView>,
    /// Why the last request failed.
    pub(super) error: Option<String>,
    pub(super) pane: Pane,
    pub(super) selected: usize,
    pub(super) sort: Sort,
    pub(super) reversed: bool,
    pub(super) filter: String,
    /// Whether keys are added to the filter.
    pub(super) filtering: bool,
}

impl Top {
    pub(super) fn new(view: ClusterView) -> Top {
        Top {
            view,
            before: None,
            error: None,
            pane: Pane::Nodes,
            selected: 0,
            sort: Sort::Name,
            reversed: false,
            filter: String::new(),
            filtering: false,
        }
    }

    /// Takes the answer of the node.
    pub(super) fn take(&mut self, answer: Result<ClusterView, String>) {
        match answer {
            Ok(view) => {
                self.before = Some(std::mem::replace(&mut self.view, view));
                self.error = None;
            }
            Err(error) => self.error = Some(error),
        }
        self.clamp();
    }

    /// Returns by how much `count` grew in a second, since the previous answer.
    pub(super) fn rate(&self, node: &Node, count: fn(&Node) -> u64) -> Option<f64> {
        let before = self.before.as_ref()?;
        let span = self.view.at.saturating_sub(before.at) as f64 / 1000.0;
        let old = before.nodes.iter().find(|old| old.name == node.name)?;
        let more = count(node).checked_sub(count(old))?;
        (span > 0.0).then(|| more as f64 / span)
    }

    /// Returns the nodes that match the filter, sorted.
    pub(super) fn nodes(&self) -> Vec<&Node> {
        let all = self.view.nodes.iter();
        let mut nodes: Vec<&Node> = all
            .filter(|node| node.name.contains(&self.filter))
            .collect();
        let number = |node: &Node| match self.sort {
            Sort::Name | Sort::State => 0.0,
            Sort::Uptime => node.uptime.unwrap_or(-1.0),
            Sort::Heartbeat => node.heartbeat.unwrap_or(-1.0),
            Sort::Received => self.rate(node, |node| node.received).unwrap_or(-1.0),
            Sort::Sent => self.rate(node, |node| node.sent).unwrap_or(-1.0),
            Sort::Outbox => node.outbox as f64,
        };
        nodes.sort_by(|one, other| {
            let by_column = match self.sort {
                Sort::Name => Ordering::Equal,
                Sort::State => (one.state as u8).cmp(&(other.state as u8)),
                // Sort numeric columns in descending order, as htop does.
                _ => number(other).total_cmp(&number(one)),
            };
            by_column.then_with(|| one.name.cmp(&other.name))
        });
        if self.reversed {
            nodes.reverse();
        }
        nodes
    }

    /// Returns the connections of which one end matches the filter, missing ones first.
    pub(super) fn edges(&self) -> Vec<&Edge> {
        let matches = |name: &String| name.contains(&self.filter);
        let all = self.view.edges.iter();
        let mut edges: Vec<&Edge> = all
            .filter(|edge| matches(&edge.from) || matches(&edge.to))
            .collect();
        edges.sort_by_key(|edge| edge.up);
        edges
    }

    /// Returns whether the node is a member of a store, or its leader.
    pub(super) fn part(&self, node: &str) -> &'static str {
        let mut stores = self.view.stores.iter();
        if stores
            .clone()
            .any(|store| store.leaders.iter().any(|leader| leader == node))
        {
            return "leader";
        }
        if stores.any(|store| store.members.iter().any(|member| member == node)) {
            "member"
        } else {
            ""
        }
    }

    pub(super) fn key(&mut self, key: KeyEvent) -> Step {
        if key.kind == KeyEventKind::Release {
            return Step::Continue;
        }
        if key.modifiers.contains(KeyModifiers::CONTROL) && key.code == KeyCode::Char('c') {
            return Step::Quit;
        }
        if self.filtering {
            self.filter_key(key.code);
            return Step::Continue;
        }
        match key.code {
            KeyCode::F(10) | KeyCode::Char('q') => return Step::Quit,
            KeyCode::F(1) | KeyCode::Char('h' | '?') => self.toggle(Pane::Help),
            KeyCode::F(5) | KeyCode::Char('t') => self.toggle(Pane::Edges),
            KeyCode::F(3) | KeyCode::Char('f') => self.toggle(Pane::Findings),
            KeyCode::F(7) | KeyCode::Char('e') => self.toggle(Pane::Events),
            KeyCode::Esc => self.show(Pane::Nodes),
            KeyCode::F(4) | KeyCode::Char('\\') => self.filtering = true,
            KeyCode::F(6) | KeyCode::Char('>' | '.') => self.sort_by_next(1),
            KeyCode::Char('<' | ',') => self.sort_by_next(Sort::ALL.len() - 1),
            KeyCode::Char('I') => self.reversed = !self.reversed,
            KeyCode::Up | KeyCode::Char('k') => self.selected = self.selected.saturating_sub(1),
            KeyCode::Down | KeyCode::Char('j') => self.selected += 1,
            KeyCode::PageUp => self.selected = self.selected.saturating_sub(10),
            KeyCode::PageDown => self.selected += 10,
            KeyCode::Home => self.selected = 0,
            KeyCode::End => self.selected = usize::MAX,
            _ => {}
        }
        self.clamp();
        Step::Continue
    }

    fn filter_key(&mut self, code: KeyCode) {
        match code {
            KeyCode::Enter => self.filtering = false,
            KeyCode::Esc => {
                self.filtering = false;
                self.filter.clear();
            }
            KeyCode::Backspace => drop(self.filter.pop()),
            KeyCode::Char(c) => self.filter.push(c),
            _ => {}
        }
        self.clamp();
    }

    fn toggle(&mut self, pane: Pane) {
        self.show(if self.pane == pane { Pane::Nodes } else { pane });
    }

    fn show(&mut self, pane: Pane) {
        if self.pane != pane {
            self.selected = 0;
        }
        self.pane = pane;
    }

    fn sort_by_next(&mut self, step: usize) {
        let at = self.sort as usize + step;
        self.sort = Sort::ALL[at % Sort::ALL.len()];
    }

    fn clamp(&mut self) {
        let rows = match self.pane {
            Pane::Nodes => self.nodes().len(),
            Pane::Edges => self.edges().len(),
            Pane::Events => self.view.history.len(),
            Pane::Findings => self.view.findings.len(),
            Pane::Help => 0,
        };
        self.selected = self.selected.min(rows.saturating_sub(1));
    }
}
