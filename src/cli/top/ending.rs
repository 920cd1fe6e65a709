//! I/O: ends `beamlink top` on a signal, or if its terminal is gone.

use std::fs::File;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use beamlink_node::block_on;
use ratatui::crossterm::terminal::disable_raw_mode;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use tokio::runtime::Builder;

use crate::cli::exit::Exit;
use crate::cli::signals::{Hangup, Signals};

/// The time in which the main thread must restore the terminal after a signal. It may hang in a write.
const RESTORE_LIMIT: Duration = Duration::from_secs(1);

/// Returns a flag that becomes true when a signal arrives. Then the main thread must restore the terminal and end. If it does
/// not do that in time, or if the terminal is gone, the process ends at once.
pub(super) fn watch() -> Arc<AtomicBool> {
    let stop = Arc::new(AtomicBool::new(false));
    let flag = stop.clone();
    // If the signal handlers cannot be installed, this thread just returns. A signal then has its
    // default effect and terminates the process.
    std::thread::spawn(move || {
        wait_for_signal()?;
        flag.store(true, Ordering::Relaxed);
        std::thread::sleep(RESTORE_LIMIT);
        let _ = disable_raw_mode();
        end()
    });
    // Exit from a separate thread when the terminal is gone. The main thread cannot do it, because
    // crossterm's `poll` then tries to read from the terminal forever.
    std::thread::spawn(|| {
        wait_for_hangup()?;
        end()
    });
    stop
}

fn end() -> io::Result<()> {
    std::process::exit(Exit::Done.status().into())
}

fn wait_for_signal() -> io::Result<()> {
    block_on(&mut Builder::new_current_thread(), async {
        let (mut signals, mut hangup) = (Signals::new()?, Hangup::new()?);
        tokio::select! {
            _ = signals.next() => {}
            () = hangup.next() => {}
        }
        Ok(())
    })?
}

/// Waits until the terminal that crossterm reads keys from is gone.
fn wait_for_hangup() -> io::Result<()> {
    let stdin = io::stdin();
    let tty;
    let terminal = if stdin.is_terminal() {
        stdin.as_fd()
    } else {
        tty = File::open("/dev/tty")?;
        tty.as_fd()
    };
    // Request no events, because `poll` always reports a hangup.
    let mut watched = [PollFd::from_borrowed_fd(terminal, PollFlags::empty())];
    loop {
        match poll(&mut watched, None) {
            // Some systems cannot poll a terminal, and return `POLLNVAL` at once. Do not mistake
            // that for a hangup.
            Ok(_) if watched[0].revents().contains(PollFlags::NVAL) => {
                return Err(io::ErrorKind::Unsupported.into());
            }
            Ok(_) => return Ok(()),
            Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
}
