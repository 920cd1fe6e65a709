//! Colours are for terminals.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::OpenOptionsExt;
use std::process::Command;

use interop::SpawnGuarded as _;
use nix::fcntl::OFlag;
use nix::pty::{PtyMaster, grantpt, posix_openpt, ptsname_r, unlockpt};

use crate::cli::{beamlink, stdout};

const ESCAPE: char = '\u{1b}';

/// Opens a terminal, and returns both of its sides.
fn terminal() -> (PtyMaster, File) {
    let screen = posix_openpt(OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_CLOEXEC).unwrap();
    grantpt(&screen).unwrap();
    unlockpt(&screen).unwrap();
    let mut inner = File::options();
    let inner = inner.read(true).write(true);
    let inner = inner.custom_flags(OFlag::O_NOCTTY.bits());
    let inner = inner.open(ptsname_r(&screen).unwrap()).unwrap();
    (screen, inner)
}

/// What `beamlink` writes to a terminal.
fn on_terminal(words: &[&str], vars: &[(&str, &str)]) -> String {
    let (mut screen, terminal) = terminal();
    let mut command = Command::new(env!("CARGO_BIN_EXE_beamlink"));
    command
        .args(words)
        .env_clear()
        .envs(vars.iter().copied())
        .stdout(terminal.try_clone().unwrap())
        .stderr(terminal);
    let mut child = command.spawn_guarded().unwrap();
    // It has the inner side, and would keep the terminal open.
    drop(command);
    let mut shown = Vec::new();
    // The end of a terminal is an error.
    let _ = screen.read_to_end(&mut shown);
    child.wait().unwrap();
    String::from_utf8(shown).unwrap().replace('\r', "")
}

#[test]
fn the_doctor_and_explain_have_colours_on_a_terminal_alone() {
    let port = interop::tcp().to_string();
    let doctor = [
        "doctor",
        "a@localhost",
        "--only",
        "nodes",
        "--epmd-port",
        &port,
    ];
    let cookie = ("RELEASE_COOKIE", "monster_cookie");
    for words in [&doctor[..], &["explain"], &["explain", "epmd-down"]] {
        let shown = on_terminal(words, &[cookie]);
        assert!(shown.contains(ESCAPE), "{shown}");
        let piped = beamlink(words, &[cookie]);
        assert!(!stdout(&piped).contains(ESCAPE), "{piped:?}");
    }
    for words in [&["explain"][..], &["explain", "epmd-down"]] {
        let plain = on_terminal(words, &[("NO_COLOR", "1")]);
        assert_eq!(plain, stdout(&beamlink(words, &[])));
    }
    let json = on_terminal(&[&doctor[..], &["--json"]].concat(), &[cookie]);
    assert!(json.starts_with('{') && !json.contains(ESCAPE), "{json}");
}
