//! A command that prints until it is ended: `pubsub` or `logs`.

use std::io::{BufRead, BufReader, Read};
use std::process::ChildStdout;
use std::time::{Duration, Instant};

use interop::ChildGuard;

use crate::visit::ground::{LIMIT, Target, signal};

pub(crate) struct Listening {
    child: ChildGuard,
    stdout: BufReader<ChildStdout>,
}

impl Listening {
    /// Starts the command, and waits until the node evaluates `listeners` to 1.
    pub(crate) fn start(ground: &mut Target, words: &[&str], listeners: &str) -> Listening {
        let listening = Listening::of(ground.start(words));
        ground.beam.wait_until(listeners, "1", LIMIT);
        listening
    }

    pub(crate) fn of(mut child: ChildGuard) -> Listening {
        let stdout = BufReader::new(child.stdout.take().unwrap());
        Listening { child, stdout }
    }

    pub(crate) fn signal(&self, name: &str) {
        signal(self.child.id(), name);
    }

    /// Waits until the process is stopped.
    pub(crate) fn wait_stopped(&self) {
        let path = format!("/proc/{}/status", self.child.id());
        let begin = Instant::now();
        while !std::fs::read_to_string(&path)
            .unwrap()
            .contains("State:\tT")
        {
            assert!(begin.elapsed() < LIMIT, "it still runs");
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    pub(crate) fn line(&mut self) -> String {
        let mut line = String::new();
        self.stdout.read_line(&mut line).unwrap();
        line
    }

    /// Waits for its end, and returns its status, and what it wrote that was not read yet.
    pub(crate) fn end(mut self) -> (Option<i32>, String, String) {
        let mut rest = String::new();
        self.stdout.read_to_string(&mut rest).unwrap();
        let output = self.child.wait_with_output().unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        (output.status.code(), rest, stderr)
    }
}
