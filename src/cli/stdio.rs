//! I/O: stdin, stdout and stderr, which block even if they are in non-blocking mode.
//!
//! That mode belongs to the pipe or terminal, which other programs share. OpenSSH sets it on its
//! stderr, which is also our stdout after `2>&1`. We do not clear it, because they rely on it.

use std::io::{self, BufRead, ErrorKind, Read, StderrLock, StdinLock, StdoutLock, Write};
use std::os::fd::AsFd;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;

/// The most bytes of one write. Rust's stdout searches all bytes of each write for a newline, so a
/// long line that a pipe takes in parts would need quadratic time.
const LARGEST_WRITE: usize = 1 << 20;

/// The pause before the next attempt on a stream that cannot be polled, such as a terminal on
/// macOS.
const RETRY: Duration = Duration::from_millis(10);

pub(crate) fn stdin() -> Blocking<StdinLock<'static>> {
    Blocking(io::stdin().lock())
}

pub(crate) fn stdout() -> Blocking<StdoutLock<'static>> {
    Blocking(io::stdout().lock())
}

pub(crate) fn stderr() -> Blocking<StderrLock<'static>> {
    Blocking(io::stderr().lock())
}

/// A stream that waits until it is ready, instead of failing with `WouldBlock`.
pub(crate) struct Blocking<S>(pub(crate) S);

impl<S: AsFd> Blocking<S> {
    /// Runs `operation`, and repeats it after one of the `events` for as long as it would block.
    fn retry<T>(
        &mut self,
        events: PollFlags,
        mut operation: impl FnMut(&mut S) -> io::Result<T>,
    ) -> io::Result<T> {
        loop {
            match operation(&mut self.0) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                result => return result,
            }
            let mut streams = [PollFd::new(&self.0, events)];
            match poll(&mut streams, None) {
                Ok(_) if streams[0].revents().contains(PollFlags::NVAL) => {
                    std::thread::sleep(RETRY);
                }
                Ok(_) | Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}

impl<S: AsFd + Read> Read for Blocking<S> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.retry(PollFlags::IN, |stream| stream.read(buffer))
    }
}

impl<S: AsFd + BufRead> BufRead for Blocking<S> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        // Do not read again at the end of the input, because a terminal would wait for more.
        if self.retry(PollFlags::IN, |stream| Ok(stream.fill_buf()?.is_empty()))? {
            return Ok(&[]);
        }
        self.0.fill_buf()
    }

    fn consume(&mut self, amount: usize) {
        self.0.consume(amount);
    }
}

impl<S: AsFd + Write> Write for Blocking<S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let bytes = &bytes[..bytes.len().min(LARGEST_WRITE)];
        self.retry(PollFlags::OUT, |stream| stream.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.retry(PollFlags::OUT, S::flush)
    }
}
