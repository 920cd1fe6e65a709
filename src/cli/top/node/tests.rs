use beamlink::term::{Atom, Pid, Term, from_term};
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::KeyCode;

use super::load::Load;
use super::sample::{Process, Sample};
use super::text;
use super::view::View;
use crate::cli::top::screen::Screen;

/// Returns a sample in which all counters have grown evenly for `seconds`. The peer `new@h` has connected again each time.
fn sample(seconds: u64) -> Sample {
    let socket = format!("%{{recv_oct: {seconds}000, send_oct: {seconds}000000, send_pend: 1000}}");
    let text = format!(
        "%{{uptime: {seconds}000000, otp: \"27\", counts: {{{{50, 100}}, {{1, 100}}, {{9, 10}}}}, memory: nil, \
         schedulers: [{{1, {seconds}, {seconds}}}, {{2, 0, {seconds}}}], run_queues: [3, 4, 1, 2], has_monitor: true, processes: [], \
         schedulers_after: [{{1, {seconds}, {seconds}}}, {{2, 0, {seconds}}}], \
         peers: [%{{node: :\"new@h\", controller: {seconds}, socket: {socket}, buffered: nil, suspensions: 0}}, \
                 %{{node: :\"slow@h\", controller: :port, socket: {socket}, buffered: 4000, suspensions: 7}}]}}"
    );
    let term = |text: &str| Term::parse_elixir(text).unwrap();
    let process = |id, name, (reductions, memory, message_queue_len), waited_for| Process {
        pid: Pid {
            node: Atom::from_static("a@h"),
            id,
            serial: 0,
            creation: 1,
        },
        name: term(name),
        current_function: term("{:gen_server, :loop, 7}"),
        status: Atom::from_static("waiting"),
        memory,
        reductions,
        message_queue_len,
        waited_for: term(waited_for),
    };
    Sample {
        processes: vec![
            process(1, "{App.Large, :init, 1}", (0, 9000, 0), "nil"),
            process(2, r#":"busy\e[2J""#, (600, 10, 0), "nil"),
            process(3, "[{:room, 1}]", (2, 20, 80), ":port"),
        ],
        ..from_term(&term(&text)).unwrap()
    }
}

fn load() -> Load {
    Load::between("a@h", &sample(1), &sample(3))
}

#[test]
fn rates_are_the_differences_of_two_samples() {
    let load = load();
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
    assert_eq!(text::peers(&load)[1..], peers);
    let suspended = [["<0.3.0>", "{:room, 1}", "slow@h", "waiting"]];
    assert_eq!(text::suspended(&load)[1..], suspended);
}

#[test]
fn keys_choose_the_first_row() {
    let mut view = View::new(load());
    for (key, expected) in [
        (KeyCode::Up, "<0.2.0> busy\\u{1b}[2J 300 10 B 0"),
        (KeyCode::Char('M'), "<0.1.0> App.Large.init/1 0 9 kB 0"),
        (KeyCode::F(6), "<0.3.0> {:room, 1} 1 20 B 80"),
        (KeyCode::End, "<0.2.0>"),
        (KeyCode::F(5), "slow@h"),
        (KeyCode::PageDown, "new@h"),
    ] {
        view.key(key.into());
        let mut terminal = Terminal::new(TestBackend::new(80, 24)).unwrap();
        let drawn = terminal.draw(|frame| view.draw(frame)).unwrap();
        let row: String = (0..80).map(|x| drawn.buffer[(x, 8)].symbol()).collect();
        let row = row.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(row.starts_with(expected), "{key}: {row}");
    }
}
