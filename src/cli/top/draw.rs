//! Draws the state on the terminal.

use beamlink::doctor::without_precaution;
use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Style, Stylize};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Paragraph, Wrap};

use super::hour;
use super::model::{Pane, Sort, Top};
use super::style::{BAD, HEAD, SOFT, cut, key_bar};
use super::table;
use crate::cli::units::{amount, time};
use crate::http::State;

pub(super) fn draw(frame: &mut Frame<'_>, top: &Top) {
    // The findings need a row for the title, and two rows each or one row if there are none. Limit
    // their height so that the list of nodes keeps up to half of the free rows.
    let wanted = match top.pane {
        Pane::Findings => 0,
        _ => (top.view.findings.len() * 2).max(1) + 1,
    };
    let free = usize::from(frame.area().height.saturating_sub(6));
    let rows = (top.view.nodes.len() + 1).min(free / 2);
    let findings = u16::try_from(wanted.min(free - rows)).unwrap_or(u16::MAX);
    let areas = Layout::vertical([
        Constraint::Length(5),
        Constraint::Min(0),
        Constraint::Length(findings),
        Constraint::Length(1),
    ]);
    let [figures_area, middle, findings_area, keys_area] = areas.areas(frame.area());
    figures(frame, top, figures_area);
    match top.pane {
        Pane::Nodes => table::nodes(frame, top, middle),
        Pane::Edges => edges(frame, top, middle),
        Pane::Events => {
            let events = hour::events(&top.view.history);
            text(frame, "THE LAST HOUR", events, top.selected, middle);
        }
        Pane::Findings => {
            let findings = top.view.findings.iter().skip(top.selected);
            let lines = findings.flat_map(whole).collect();
            text(frame, "FINDINGS", lines, 0, middle);
        }
        Pane::Help => help(frame, middle),
    }
    findings_of(frame, top, findings_area);
    keys(frame, top, keys_area);
}

fn figures(frame: &mut Frame<'_>, top: &Top, area: Rect) {
    let view = &top.view;
    let own = view.nodes.iter().find(|node| node.own);
    // Count only visible peers, unless the observed node is hidden itself. All connections of a
    // hidden node are hidden.
    let counts = |hidden: bool| !hidden || own.is_some_and(|own| own.hidden);
    let up = view.nodes.iter();
    let up = up.filter(|node| node.state == State::Up && !node.own && counts(node.hidden));
    let missing = view.edges.iter().filter(|edge| !edge.up).count();
    let ready = if top.error.is_some() {
        Span::styled("does not answer; these are its last figures", BAD)
    } else if view.ready && !view.warnings.is_empty() {
        Span::styled(format!("ready, but {}", view.warnings.join("; ")), BAD)
    } else if view.ready {
        Span::styled("ready", Style::new().fg(Color::Green))
    } else {
        Span::styled(format!("not ready: {}", view.reasons.join("; ")), BAD)
    };
    let heard = |kind: &str| view.gossip.received.get(kind).copied().unwrap_or(0);
    let all: u64 = view.gossip.received.values().sum();
    let rejected = all - heard("heartbeat") - heard("own_echo");
    let mark = |count: u64| match count {
        0 => Style::new(),
        _ => BAD,
    };
    let flow = |count| {
        own.and_then(|own| top.rate(own, count))
            .map_or("–".to_owned(), amount)
    };
    let lines = vec![
        Line::from(vec![
            Span::from(view.node.as_str()).bold(),
            format!("  up for {}  ", time(view.uptime)).into(),
            ready,
        ]),
        Line::from(vec![
            "Peers ".into(),
            Span::from(up.count().to_string()).bold(),
            match view.wanted {
                0 => "".into(),
                wanted => format!(" of {wanted} wanted").into(),
            },
            "   Connections ".into(),
            Span::from((view.edges.len() - missing).to_string()).bold(),
            "   Missing ".into(),
            Span::styled(missing.to_string(), mark(missing as u64)),
            format!(
                "   In {}  Out {}",
                flow(|own| own.received),
                flow(|own| own.sent)
            )
            .into(),
        ]),
        Line::from(vec![
            format!(
                "Gossip: heard {}, sent {}",
                heard("heartbeat"),
                view.gossip.sent
            )
            .into(),
            ", rejected ".into(),
            Span::styled(rejected.to_string(), mark(rejected)),
            format!(
                "   Calls: made {}, served {}",
                view.calls.made, view.calls.served
            )
            .into(),
        ]),
        match &top.error {
            Some(error) => Line::styled(error.as_str(), BAD),
            None => Line::from(stores(top)),
        },
        hour::strip(&top.view.history),
    ];
    frame.render_widget(Paragraph::new(lines), area);
}

fn stores(top: &Top) -> String {
    let stores = top.view.stores.iter().map(|store| {
        let leader = if store.leaders.is_empty() {
            "nobody".to_owned()
        } else {
            store.leaders.join(", ")
        };
        let members = match store.members.len() {
            1 => "1 member".to_owned(),
            count => format!("{count} members"),
        };
        let streams = match store.streams {
            Some(1) => "1 stream, ".to_owned(),
            Some(count) => format!("{count} streams, "),
            None => String::new(),
        };
        format!("Store {}: {members}, {streams}led by {leader}", store.name)
    });
    stores.collect::<Vec<_>>().join("   ")
}

fn edges(frame: &mut Frame<'_>, top: &Top, area: Rect) {
    let lines = top.edges().into_iter().map(|edge| {
        if edge.up {
            Line::from(format!("{} ─── {}", edge.from, edge.to))
        } else {
            Line::styled(format!("{} ─ ╳ ─ {}  missing", edge.from, edge.to), BAD)
        }
    });
    text(frame, "CONNECTIONS", lines.collect(), top.selected, area);
}

/// Shows lines under a title, from the line `first` on.
fn text(frame: &mut Frame<'_>, title: &str, lines: Vec<Line<'_>>, first: usize, area: Rect) {
    let block = Block::new().title_top(Line::styled(title, HEAD));
    let lines: Vec<Line<'_>> = lines.into_iter().skip(first).collect();
    let text = Paragraph::new(lines).block(block);
    frame.render_widget(text.wrap(Wrap { trim: false }), area);
}

fn help(frame: &mut Frame<'_>, area: Rect) {
    let sorts = Sort::ALL.map(Sort::name).join(", ");
    let text = format!(
        "F1 h ?    this help\nF3 f      all findings, in full\n\
         F4 \\      show only nodes whose names contain a string\n\
         F5 t      connections instead of nodes, missing ones first\n\
         F6 > <    sort by another column: {sorts}\nF7 e      what happened in the last hour\nI         reverse the order\n↑ ↓ PgUp PgDn Home End    move\nEsc       back to the nodes\nF10 q     quit"
    );
    let block = Block::new().title_top(Line::styled("HELP", HEAD));
    let help = Paragraph::new(text).block(block);
    frame.render_widget(help.wrap(Wrap { trim: false }), area);
}

/// Shows as many findings as there is room for, and the number of the others.
fn findings_of(frame: &mut Frame<'_>, top: &Top, area: Rect) {
    let findings = &top.view.findings;
    let mut title = format!("FINDINGS {}", findings.len());
    // Show the advice to save ExESDB's events once in the title, and remove it from the remedies.
    // Each remedy has only one line here, which that advice would fill.
    let mut remedies = findings.iter().map(remedy_of);
    if remedies.any(|remedy| without_precaution(remedy) != remedy) {
        title += "  First save the events of each ExESDB node that runs alone: F3";
    }
    let room = usize::from(area.height.saturating_sub(1));
    let shown = if findings.len() * 2 <= room {
        findings.len()
    } else {
        room.saturating_sub(1) / 2
    };
    let lines = findings.iter().take(shown).flat_map(|finding| {
        let [head, ..] = whole(finding);
        let remedy = without_precaution(remedy_of(finding));
        let remedy = Line::from(format!("  to do: {remedy}"));
        [head, remedy].map(|line| Line::styled(cut(line.to_string(), area.width), line.style))
    });
    let mut lines: Vec<Line<'_>> = lines.collect();
    let is_well = findings.is_empty() && top.view.ready && top.view.warnings.is_empty();
    match findings.len() - shown {
        0 if is_well => lines.push(Line::styled(
            "Nothing is wrong, as far as this node can see.",
            Style::new().fg(Color::Green),
        )),
        0 => {}
        1 => lines.push(Line::styled("1 more finding: F3", SOFT)),
        more => lines.push(Line::styled(format!("{more} more findings: F3"), SOFT)),
    }
    let block = Block::new().title_top(Line::styled(title, HEAD));
    frame.render_widget(Paragraph::new(lines).block(block), area);
}

fn remedy_of(finding: &serde_json::Value) -> &str {
    finding["remedy"].as_str().unwrap_or_default()
}

/// Returns what was seen, what it means, and what to do.
fn whole(finding: &serde_json::Value) -> [Line<'static>; 3] {
    let text = |key: &str| finding[key].as_str().unwrap_or_default();
    let style = match text("severity") {
        "fault" => BAD,
        _ => Style::new().fg(Color::Yellow),
    };
    let subject = &finding["subject"];
    let nodes = subject["nodes"].as_array().into_iter().flatten();
    let names = nodes.chain([&subject["node"], &subject["host"]]);
    let names = Vec::from_iter(names.filter_map(serde_json::Value::as_str)).join(", ");
    let mut head = vec![text("code"), &names, text("seen")];
    head.retain(|part| !part.is_empty());
    [
        Line::styled(head.join(": "), style),
        Line::from(format!("  it means: {}", text("means"))),
        Line::from(format!("  to do: {}", text("remedy"))),
    ]
}

fn keys(frame: &mut Frame<'_>, top: &Top, area: Rect) {
    let line = if top.filtering {
        Line::from(vec![
            "Filter: ".into(),
            Span::from(top.filter.as_str()).bold(),
            "█  Enter, Esc".into(),
        ])
    } else {
        let keys = [
            ("F1", "Help "),
            ("F3", "Findings"),
            ("F4", "Filter"),
            ("F5", "Edges "),
            ("F6", "SortBy"),
            ("F7", "Events"),
            ("F10", "Quit"),
        ];
        key_bar(&keys)
    };
    frame.render_widget(Paragraph::new(line).wrap(Wrap { trim: false }), area);
}

#[cfg(test)]
mod tests {
    use ratatui::Terminal;
    use ratatui::backend::TestBackend;
    use ratatui::crossterm::event::{KeyCode, KeyEvent};
    use serde_json::json;

    use super::super::model::Step;
    use super::*;
    use crate::http::{ClusterView, Entry, Node};

    fn node(name: &str, state: &str, received: u64) -> serde_json::Value {
        json!({"name": name, "state": state, "own": name.starts_with("zz"), "hidden": false, "named": false,
            "unresponsive": false, "cut_off": false,
            "received": received, "sent": 0, "outbox": 0, "otp": "27", "uptime": 61.0})
    }

    fn view(at: u64, received: u64) -> ClusterView {
        let view = json!({
            "node": "zz@h", "version": "1", "at": at, "uptime": 3.0, "ready": false, "wanted": 3,
            "reasons": ["1 of 3 peers are up"], "warnings": [], "backups": [], "history": [],
            "verdict": {"state": "faults", "headline": "1 fault", "detail": "", "listing": ""},
            "commands_need_cookie": false,
            "nodes": [node("a@h", "up", received), node("b@h", "down", 0), node("zz@h", "up", 0)],
            "edges": [{"from": "zz@h", "to": "a@h", "up": true}, {"from": "zz@h", "to": "b@h", "up": false}],
            "stores": [{"name": "reg_gh", "members": ["a@h", "b@h"], "leaders": ["a@h"],
                "streams": 7, "absent": []}],
            "gossip": {"received": {"heartbeat": 5, "undecryptable": 2}, "sent": 7, "not_sent": 0},
            "calls": {"made": 1, "made_failed": 0, "served": 4, "served_failed": 0},
            "findings": [{"code": "cookie-mismatch", "seen": "b@h says no", "severity": "fault",
                "remedy": "give it ours", "subject": {"nodes": ["a@h", "b@h"]}}],
        });
        serde_json::from_value(view).unwrap()
    }

    fn shown(top: &Top) -> String {
        shown_at(top, 130)
    }

    fn shown_at(top: &Top, width: u16) -> String {
        let mut terminal = Terminal::new(TestBackend::new(width, 24)).unwrap();
        terminal.draw(|frame| draw(frame, top)).unwrap();
        let cells = terminal.backend().buffer().content().iter();
        let cells: Vec<&str> = cells.map(|cell| cell.symbol()).collect();
        let lines = cells.chunks(width.into()).map(|line| line.concat());
        lines.collect::<Vec<_>>().join("\n")
    }

    fn press(top: &mut Top, code: KeyCode) -> Step {
        top.key(KeyEvent::from(code))
    }

    #[test]
    fn a_node_with_a_warning_does_not_say_that_nothing_is_wrong() {
        let mut top = Top::new(view(1000, 0));
        (top.view.ready, top.view.findings) = (true, Vec::new());
        assert!(shown(&top).contains("Nothing is wrong"));
        top.view.warnings.push("not in Node.list()".to_owned());
        assert!(!shown(&top).contains("Nothing is wrong"));
    }

    #[test]
    fn a_precaution_stands_once_and_hides_no_remedy() {
        let mut top = Top::new(view(1000, 0));
        assert!(!shown(&top).contains("First save"));
        top.view.findings[0]["remedy"] = "export it. The other advice: stop no node".into();
        let screen = shown_at(&top, 80);
        assert!(screen.contains("runs alone: F3"), "{screen}");
        assert!(screen.contains("to do: stop no node"), "{screen}");
        press(&mut top, KeyCode::F(3));
        assert!(shown(&top).contains("to do: export it"));
    }

    #[test]
    fn the_cluster_is_drawn() {
        let mut top = Top::new(view(1000, 0));
        top.take(Ok(view(3000, 5000)));
        let screen = shown(&top);
        for part in [
            "not ready: 1 of 3 peers are up",
            "Missing 1",
            "rejected 2",
            "2 members, 7 streams, led by a@h",
            "2 kB",
            "not connected",
            "leader",
            "cookie-mismatch: a@h, b@h: b@h says no",
            "to do: give it ours",
            "F10Quit",
        ] {
            assert!(screen.contains(part), "{part} is not in\n{screen}");
        }
        top.take(Err("nobody answers".to_owned()));
        assert!(shown(&top).contains("nobody answers"));
        assert!(!shown(&top).contains("ready"));
    }

    #[test]
    fn it_fits_a_terminal_of_80_columns() {
        let mut first = view(1000, 0);
        let finding = first.findings[0].clone();
        first.findings = vec![finding; 9];
        let names = |at: usize| format!("payments_worker_{at}@host.example.com");
        let node = |at: usize| {
            let node = node(&names(at), "up", 1300 * at as u64);
            serde_json::from_value::<Node>(node).unwrap()
        };
        first.nodes = (0..30).map(node).collect();
        let entry = |kind: &str, ago: f64| {
            let entry = json!({"kind": kind, "ago": ago, "nodes": ["a@h"], "detail": "x"});
            serde_json::from_value::<Entry>(entry).unwrap()
        };
        first.history = vec![
            entry("joined", 3599.0),
            entry("lost", 61.0),
            entry("solved", 60.5),
        ];
        let mut before = view(0, 0);
        before.nodes = (0..30).map(node).collect();
        before.nodes.iter_mut().for_each(|node| node.received = 0);
        let mut top = Top::new(before);
        top.take(Ok(first));
        let screen = shown_at(&top, 80);
        for part in [
            "Last hour +·········",
            "·-· now",
            "payments_worker_10 ",
            "13 kB",
            "6 more findings: F3",
            "F10Quit",
        ] {
            assert!(screen.contains(part), "{part} is not in\n{screen}");
        }
        press(&mut top, KeyCode::F(7));
        assert!(shown_at(&top, 80).contains("61 s ago  a@h lost: x"));
        press(&mut top, KeyCode::F(3));
        assert!(shown_at(&top, 80).contains("it means"));
    }

    #[test]
    fn keys_are_those_of_htop() {
        let mut top = Top::new(view(1000, 0));
        let names = |top: &Top| {
            top.nodes()
                .iter()
                .map(|node| node.name.clone())
                .collect::<Vec<_>>()
        };
        assert_eq!(names(&top), ["a@h", "b@h", "zz@h"]);
        press(&mut top, KeyCode::Char('I'));
        assert_eq!(names(&top), ["zz@h", "b@h", "a@h"]);
        press(&mut top, KeyCode::F(6));
        assert_eq!(names(&top)[0], "b@h");
        press(&mut top, KeyCode::End);
        assert_eq!(top.selected, 2);
        press(&mut top, KeyCode::F(4));
        for c in "zz".chars() {
            press(&mut top, KeyCode::Char(c));
        }
        press(&mut top, KeyCode::Enter);
        assert_eq!((names(&top), top.selected), (vec!["zz@h".to_owned()], 0));
        press(&mut top, KeyCode::F(5));
        assert!(shown(&top).contains("zz@h ─ ╳ ─ b@h  missing"));
        press(&mut top, KeyCode::F(1));
        assert!(shown(&top).contains("reverse the order"));
        assert_eq!(press(&mut top, KeyCode::Char('q')), Step::Quit);
    }
}
