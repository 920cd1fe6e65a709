//! Keeps the processes that a test spawns itself from outliving it.

use std::io;
use std::ops::{Deref, DerefMut};
use std::process::{Child, Command, Output};

use crate::child::WATCHDOG;

/// Replaces [`Command::spawn`] in tests.
pub trait SpawnGuarded {
    /// Starts a process that is killed when its guard is dropped. The processes that it starts are
    /// killed only when the test program exits, so a test can still check that none is left.
    ///
    /// # Errors
    /// Fails if the program cannot be run.
    fn spawn_guarded(&mut self) -> io::Result<ChildGuard>;
}

impl SpawnGuarded for Command {
    fn spawn_guarded(&mut self) -> io::Result<ChildGuard> {
        WATCHDOG.mark(self);
        Ok(ChildGuard(Some(self.spawn()?)))
    }
}

/// A [`Child`] that is killed when it is dropped.
#[derive(Debug)]
pub struct ChildGuard(Option<Child>);

const HAS_CHILD: &str = "only wait_with_output takes the child, and it consumes the guard";

impl ChildGuard {
    /// Calls [`Child::wait_with_output`].
    ///
    /// # Errors
    /// Fails if the output cannot be read.
    pub fn wait_with_output(mut self) -> io::Result<Output> {
        self.0.take().expect(HAS_CHILD).wait_with_output()
    }
}

impl Deref for ChildGuard {
    type Target = Child;

    fn deref(&self) -> &Child {
        self.0.as_ref().expect(HAS_CHILD)
    }
}

impl DerefMut for ChildGuard {
    fn deref_mut(&mut self) -> &mut Child {
        self.0.as_mut().expect(HAS_CHILD)
    }
}

impl Drop for ChildGuard {
    fn drop(&mut self) {
        if let Some(child) = &mut self.0 {
            // Ignore the errors of `kill` and `wait`, which fail only if the process has already
            // exited.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
