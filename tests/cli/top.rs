//! `beamlink top` ends when it should, whatever becomes of its terminal. What it shows: `tests/http/top.rs`.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::OpenOptionsExt;
use std::process::{Command, ExitStatus};
use std::thread;
use std::time::{Duration, Instant};

use interop::{ChildGuard, SpawnGuarded as _};
use nix::fcntl::OFlag;
use nix::pty::{PtyMaster, grantpt, posix_openpt, ptsname_r, unlockpt};

use crate::cli::http::served;
use crate::cli::join::LONG;

/// Returns both sides of a new pseudo-terminal.
fn terminal() -> (File, PtyMaster) {
    // Another test's child that inherits it would keep the terminal alive.
    let flags = OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_CLOEXEC;
    let screen = posix_openpt(flags).unwrap();
    grantpt(&screen).unwrap();
    unlockpt(&screen).unwrap();
    let terminal = File::options()
        .read(true)
        .write(true)
        .custom_flags(OFlag::O_NOCTTY.bits())
        .open(ptsname_r(&screen).unwrap())
        .unwrap();
    (terminal, screen)
}

/// Starts `beamlink top`, and waits until it shows something. Returns the other side of its
/// terminal, too. It reads keys from `keyboard`, or else from that terminal.
fn top(address: &str, keyboard: Option<File>) -> (ChildGuard, PtyMaster) {
    let (terminal, mut screen) = terminal();
    let top = format!(
        "stty rows 30 cols 120 <&1; exec '{}' top http://{address} --delay 200ms",
        env!("CARGO_BIN_EXE_beamlink")
    );
    let child = Command::new("sh")
        .args(["-c", &top])
        .env("TERM", "xterm")
        .stdin(keyboard.unwrap_or_else(|| terminal.try_clone().unwrap()))
        .stdout(terminal.try_clone().unwrap())
        .stderr(terminal)
        .spawn_guarded()
        .unwrap();
    let mut shown = Vec::new();
    while !String::from_utf8_lossy(&shown).contains("zz_http") {
        let mut piece = [0; 4096];
        let length = screen.read(&mut piece).unwrap();
        shown.extend(&piece[..length]);
    }
    (child, screen)
}

fn end(mut child: ChildGuard) -> ExitStatus {
    let begin = Instant::now();
    loop {
        if let Some(status) = child.try_wait().unwrap() {
            return status;
        }
        assert!(begin.elapsed() <= LONG, "it goes on");
        thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn it_ends_when_its_terminal_is_gone_and_on_sigterm() {
    let (_join, address) = served();
    // It is not the terminal of a session, so no SIGHUP comes.
    let (child, screen) = top(&address, None);
    drop(screen);
    assert_eq!(end(child).code(), Some(0));

    // With keys from another terminal, a failed write is the first sign of the hangup.
    let (keyboard, _other) = terminal();
    let (child, screen) = top(&address, Some(keyboard));
    drop(screen);
    assert_eq!(end(child).code(), Some(0));

    let (child, mut screen) = top(&address, None);
    interop::signal(child.id(), "TERM");
    let reader = thread::spawn(move || {
        let mut shown = Vec::new();
        // The end of a terminal is an error.
        let _ = screen.read_to_end(&mut shown);
        String::from_utf8_lossy(&shown).into_owned()
    });
    assert_eq!(end(child).code(), Some(0));
    // Back from the alternate screen.
    let shown = reader.join().unwrap();
    assert!(shown.contains("\u{1b}[?1049l"));
    assert!(shown.contains("\u{1b}[?25h"), "the cursor is visible");
}
