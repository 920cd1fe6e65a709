//! I/O: the log of commands that keep running. A thread of its own writes it to stderr, because its reader may stop reading,
//! and ticks, answers and signals must not wait for that.

use std::io::{self, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::Duration;

use super::stdio::Blocking;
use crate::lock::Lock;

/// The number of bytes that may wait for the reader. Further lines are lost and counted.
const ROOM: usize = 1 << 20;

/// How long the last lines have to come out when the command ends.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// What the log is written to; `Arc<Lines>` is a writer for `tracing`.
#[derive(Debug, Default)]
pub(super) struct Lines {
    waiting: Mutex<Waiting>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Waiting {
    bytes: Vec<u8>,
    lost: u64,
    /// The thread has taken lines that are not out yet.
    writing: bool,
}

impl Lines {
    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unpoisoned()
    }

    /// Waits for lines, and takes them all; with them the number of those that were lost.
    fn take(&self) -> (Vec<u8>, u64) {
        let mut waiting = self.waiting();
        waiting.writing = false;
        self.changed.notify_all();
        let nothing = |waiting: &mut Waiting| waiting.bytes.is_empty();
        let waited = self.changed.wait_while(waiting, nothing);
        let mut waiting = waited.unpoisoned();
        waiting.writing = true;
        (
            std::mem::take(&mut waiting.bytes),
            std::mem::take(&mut waiting.lost),
        )
    }

    fn write_out(&self, mut to: impl Write) {
        loop {
            let (lines, lost) = self.take();
            // Ignore a failed write. A closed stderr means that no log is wanted, so the command
            // continues.
            let _ = to.write_all(&lines);
            if lost > 0 {
                tracing::warn!(
                    "{lost} log lines were dropped, because stderr was not read fast enough"
                );
            }
        }
    }
}

impl Write for &Lines {
    /// Takes a whole line, or loses it; never waits.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut waiting = self.waiting();
        if waiting.bytes.len() + line.len() <= ROOM {
            waiting.bytes.extend_from_slice(line);
        } else {
            waiting.lost += 1;
        }
        self.changed.notify_all();
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The thread that writes, as a value to be kept until the command ends: dropped, it lets the last lines come out.
#[derive(Debug)]
pub(super) struct Scribe(Arc<Lines>);

impl Scribe {
    /// # Errors
    /// What the system says when it has no thread for it.
    pub(super) fn start() -> io::Result<Scribe> {
        Scribe::writing_to(Blocking(io::stderr()))
    }

    fn writing_to(to: impl Write + Send + 'static) -> io::Result<Scribe> {
        let lines = Arc::<Lines>::default();
        let taken = lines.clone();
        std::thread::Builder::new()
            .name("log".to_owned())
            .spawn(move || taken.write_out(to))
            .map_err(super::threads::refused)?;
        Ok(Scribe(lines))
    }

    /// Where lines come in.
    pub(super) fn lines(&self) -> Arc<Lines> {
        self.0.clone()
    }
}

impl Drop for Scribe {
    fn drop(&mut self) {
        let unwritten = |waiting: &mut Waiting| waiting.writing || !waiting.bytes.is_empty();
        let waiting = self.0.waiting();
        // Wait up to `LAST_WORDS` for the remaining lines to be written. The result is ignored,
        // because the command exits whether or not they were.
        let _ = self
            .0
            .changed
            .wait_timeout_while(waiting, LAST_WORDS, unwritten);
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn a_reader_that_stops_costs_lines_and_no_time() {
        let (reader, mut writer) = io::pipe().unwrap();
        // As much as a pipe takes (pipe(7)).
        writer.write_all(&[b'\n'; 65536]).unwrap();
        let scribe = Scribe::writing_to(writer).unwrap();
        let mut lines = &*scribe.lines();
        lines.write_all(b"the thread is stuck with this\n").unwrap();
        while !scribe.0.waiting().writing {
            std::thread::yield_now();
        }
        for _ in 0..ROOM / 1024 + 7 {
            lines.write_all(&[b'x'; 1024]).unwrap();
        }
        let waiting = scribe.0.waiting();
        assert_eq!((waiting.bytes.len(), waiting.lost), (ROOM, 7));
        drop(waiting);
        drop(reader);
    }

    #[test]
    fn the_last_lines_come_out() {
        let (mut reader, writer) = io::pipe().unwrap();
        let scribe = Scribe::writing_to(writer).unwrap();
        (&*scribe.lines()).write_all(b"leaving\n").unwrap();
        drop(scribe);
        let mut read = [0; 8];
        reader.read_exact(&mut read).unwrap();
        assert_eq!(&read, b"leaving\n");
    }
}
