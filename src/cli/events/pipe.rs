//! I/O: finds out when the reader of stdout has taken all that was written to its pipe.
//!
//! Linux lets a pipe shrink to one page. Such a pipe is writable only while it is empty.

use std::io::{self, ErrorKind};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::ioctl_fionread;
#[cfg(target_os = "linux")]
use rustix::pipe::{fcntl_getpipe_size, fcntl_setpipe_size};
use tokio::net::unix::pipe::Sender;

use super::backup::duplicate;

/// The pause between two checks of a pipe that holds too much to shrink.
const RETRY: Duration = Duration::from_millis(10);

/// The pipe of stdout. Dropping it restores its capacity, because other programs may share it.
pub(super) struct Pipe {
    /// A duplicate of stdout. We only poll it and never write to it, so it can stay blocking.
    end: Sender,
    /// The original capacity in bytes.
    capacity: usize,
}

impl Pipe {
    /// Returns `None` unless stdout is a pipe on Linux.
    pub(super) fn of_stdout() -> io::Result<Option<Pipe>> {
        let end = duplicate(io::stdout())?;
        let Ok(capacity) = fcntl_getpipe_size(&end) else {
            return Ok(None);
        };
        let end = Sender::from_file_unchecked(end)?;
        Ok(Some(Pipe { end, capacity }))
    }

    /// Returns whether a process still has the pipe open for reading.
    pub(super) fn has_reader(&self) -> bool {
        // Ask for no event, because `poll` always reports the error of a pipe without a reader.
        let mut ends = [PollFd::new(&self.end, PollFlags::empty())];
        poll(&mut ends, Some(&Timespec::default())) == Ok(0)
    }

    /// Waits until the pipe is empty. Returns `false` if its reader has exited before that.
    pub(super) async fn wait_until_empty(&self) -> bool {
        loop {
            // Check for the reader first, so that one which takes the rest and exits at once counts
            // as having taken it.
            let has_reader = self.has_reader();
            if ioctl_fionread(&self.end) == Ok(0) {
                return true;
            }
            if !has_reader {
                return false;
            }
            // Shrink the pipe before each wait, because some readers enlarge it.
            if fcntl_setpipe_size(&self.end, 1).is_err() {
                tokio::time::sleep(RETRY).await;
                continue;
            }
            if self.end.writable().await.is_err() {
                return false;
            }
            // Make tokio forget this readiness, so that the next wait lasts until a new one.
            let _ = self
                .end
                .try_io(|| Err::<(), _>(ErrorKind::WouldBlock.into()));
        }
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        // Ignore an error, because a small pipe is only slower.
        let _ = fcntl_setpipe_size(&self.end, self.capacity);
    }
}

#[cfg(not(target_os = "linux"))]
fn fcntl_getpipe_size(_: &std::fs::File) -> io::Result<usize> {
    Err(ErrorKind::Unsupported.into())
}

#[cfg(not(target_os = "linux"))]
fn fcntl_setpipe_size(_: &Sender, _: usize) -> io::Result<usize> {
    Err(ErrorKind::Unsupported.into())
}
