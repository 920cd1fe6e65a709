use std::time::{Duration, Instant};

use beamlink::probe::Load;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::KeyCode;
use serde_json::json;
use tokio::sync::watch;

use super::text;
use super::view::{Opened, Sample, Update, View};
use crate::cli::top::screen::Screen;

fn load(node: &str) -> Load {
    let process = |id, name, [reductions, memory, binaries, messages]: [u64; 4], waited_for| {
        json!({
            "pid": format!("<0.{id}.0>"), "name": name, "current_function": "gen_server:loop/7",
            "status": "waiting", "memory": memory, "binaries": binaries, "waited_for": waited_for,
            "reductions_per_second": reductions, "message_queue_len": messages,
        })
    };
    let usage = |count, limit| json!({"count": count, "limit": limit});
    let owner = json!({"node": node, "pid": "<0.9.0>", "name": "Cache"});
    serde_json::from_value(json!({
        "node": node, "otp": "27", "uptime_seconds": 3.0, "interval_seconds": 2.0,
        "process_table": usage(50, 100), "port_table": usage(1, 100), "atom_table": usage(9, 10),
        "schedulers": [1.0, 0.0], "counts_suspensions": true,
        "run_queues": {"normal": [3, 4], "dirty_cpu": 1, "dirty_io": 2},
        "processes": [
            process(1, "App.Large.init/1", [0, 9000, 0, 0], None),
            process(2, "busy\x1b[2J", [300, 10, 0, 0], None),
            process(3, "{:room, 1}", [1, 20, 0, 80], Some("slow@h")),
            process(4, "holder", [0, 30, 300_000_000, 0], None),
        ],
        "tables": [{"name": "cache", "owner": owner, "objects": 7, "memory": 5000}],
        "peers": [
            {"node": "new@h", "waiting_bytes": 1000, "suspensions": 0},
            {"node": "slow@h", "waiting_bytes": 5000, "suspensions": 7,
             "received_bytes_per_second": 1000, "sent_bytes_per_second": 1_000_000},
        ],
    }))
    .unwrap()
}

/// Returns a sample from 14:02:11, whose successor is overdue in `seconds`.
fn sample(load: Load, seconds: u64) -> Update {
    Update::Sample(Box::new(Sample {
        load,
        time: "2026-11-23T14:02:11.5".parse().unwrap(),
        overdue: Instant::now() + Duration::from_secs(seconds),
    }))
}

/// Returns a line of the screen with single blanks.
fn line(view: &View, y: u16) -> String {
    let mut terminal = Terminal::new(TestBackend::new(80, 24)).unwrap();
    let drawn = terminal.draw(|frame| view.draw(frame)).unwrap();
    let row: String = (0..80).map(|x| drawn.buffer[(x, y)].symbol()).collect();
    row.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_load_is_summarized() {
    let load = load("a@h");
    let expected = [
        "a@h  OTP 27  up for 3.0 s  measured over 2.0 s",
        "Schedulers  50% of 2  █▁",
        "Run queues  7 (longest 4), dirty CPU 1, dirty I/O 2",
        "Memory      –",
        "Processes   50 (50%), ports 1 (1%), atoms 9 (90%)",
        "Peers       2: in 1 kB/s, out 1 MB/s, waiting 6 kB, 1 suspended",
    ];
    assert_eq!(text::summary(&load), expected);
    let peers = [
        ["slow@h", "1 kB", "1 MB", "5 kB", "7"],
        ["new@h", "–", "–", "1 kB", "0"],
    ];
    assert_eq!(text::peers(&[&load]).cells(2)[1..], peers);
    let suspended = [["<0.3.0>", "{:room, 1}", "slow@h", "waiting"]];
    assert_eq!(text::suspended(&[&load]).cells(2)[1..], suspended);
}

#[test]
fn keys_choose_the_first_row() {
    let mut view = View::new(false, watch::Sender::new(None));
    view.take(sample(load("a@h"), 600));
    for (key, expected) in [
        (KeyCode::Up, "<0.2.0> busy\\u{1b}[2J 300 10 B 0 B 0"),
        (KeyCode::Char('M'), "<0.1.0> App.Large.init/1 0 9 kB 0 B 0"),
        (KeyCode::F(6), "<0.4.0> holder 0 30 B 300 MB 0"),
        (KeyCode::Char('L'), "<0.3.0> {:room, 1} 1 20 B 0 B 80"),
        (KeyCode::Char('E'), "cache 7 5 kB – Cache <0.9.0>"),
        (KeyCode::F(5), "slow@h"),
    ] {
        view.key(key.into());
        assert!(
            line(&view, 8).starts_with(expected),
            "{key}: {}",
            line(&view, 8)
        );
    }
}

#[test]
fn enter_opens_the_selected_process_of_its_node() {
    let (open, opened) = watch::channel(None);
    let mut view = View::new(true, open);
    for node in ["a@h", "b@h"] {
        view.take(sample(load(node), 600));
    }
    view.take(Update::Failed("c@h".into(), "timeout".into()));
    assert_eq!(
        line(&view, 0),
        "a@h schedulers 50%, run queue 7, memory –, 50 processes"
    );
    assert_eq!(line(&view, 2), "c@h timeout");
    let mut press = |keys: &[KeyCode]| {
        for key in keys {
            view.key((*key).into());
        }
        opened
            .borrow()
            .clone()
            .map(|Opened { node, pid }| node + &pid)
    };
    assert_eq!(
        press(&[KeyCode::Down, KeyCode::Enter]).unwrap(),
        "b@h<0.2.0>"
    );
    assert_eq!(press(&[KeyCode::Esc]), None);
    assert_eq!(
        press(&[KeyCode::End, KeyCode::Enter]).unwrap(),
        "b@h<0.4.0>"
    );
    assert_eq!(
        press(&[KeyCode::Char('e'), KeyCode::Enter]).unwrap(),
        "a@h<0.9.0>"
    );
}

#[test]
fn long_names_keep_their_ends() {
    let mut load = load("a@h");
    load.processes[1].name = "Flow.Pipe.Broadway.Processor_default_12".to_owned();
    load.processes[1].reductions_per_second = 123_456_789;
    let mut view = View::new(false, watch::Sender::new(None));
    view.take(sample(load, 600));
    let expected = "<0.2.0> Flow.…essor_default_12 123M 10 B 0 B 0 gen…rver:loop/7";
    assert_eq!(line(&view, 8), expected);
    let cut = [0, 1, 2].map(|width| text::shortened("abc".to_owned(), width));
    assert_eq!(cut, ["…", "…", "…c"]);
}

#[test]
fn the_account_has_a_page() {
    let mut view = View::new(false, watch::Sender::new(None));
    view.take(sample(load("a@h"), 600));
    view.key(KeyCode::Char('a').into());
    assert!(
        line(&view, 1).contains("with 7 queued"),
        "{}",
        line(&view, 1)
    );
    assert!(line(&view, 23).ends_with("F10Quit"), "{}", line(&view, 23));
}

#[test]
fn old_figures_are_marked_on_each_page() {
    for is_for_all in [false, true] {
        for key in ['p', 'e', 't', 'a'] {
            let mut view = View::new(is_for_all, watch::Sender::new(None));
            view.key(KeyCode::Char(key).into());
            view.take(sample(load("a@h"), 600));
            view.take(Update::Silence("a@h".into(), true));
            let expected = "a@h does not answer: its figures are from 14:02:11";
            assert_eq!(line(&view, 0), expected);
            view.take(Update::Silence("a@h".into(), false));
            assert!(!line(&view, 0).contains("answer"));
            view.take(sample(load("a@h"), 0));
            assert!(line(&view, 0).contains("does not answer in time"));
        }
    }
}
