//! What remote code prints and reads.

use std::cell::RefCell;
use std::collections::HashMap;
use std::future::Future;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use beamlink::NodeName;
use tokio::sync::Notify;

use super::Failure;
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::{console, limits};
use crate::lock::Lock;

/// A [`Printed`] for each node of a command.
#[derive(Default)]
pub(crate) struct PrintedByNode(RefCell<HashMap<Option<NodeName>, Printed>>);

impl PrintedByNode {
    pub(super) fn of(&self, settings: &Visit) -> Printed {
        let mut all = self.0.borrow_mut();
        all.entry(settings.label.clone()).or_default().clone()
    }
}

/// What the remote code prints: to stdout at once, or kept for the answer of `--json` or `--all`.
#[derive(Debug, Clone, Default)]
pub(crate) struct Printed {
    /// None: it is not kept, or no code has begun.
    kept: Arc<Mutex<Option<String>>>,
    /// Whether something went to stdout.
    out: Arc<AtomicBool>,
    /// Notified when the code must stop: stdout is closed, or `failure` is set.
    stop: Arc<Notify>,
    failure: Arc<Mutex<Option<Failure>>>,
}

impl Printed {
    /// What takes it; it waits while nobody reads stdout.
    pub(super) fn print(&self, settings: &Visit) -> impl FnMut(&str) + Send + use<> {
        *self.lock() = (settings.json || settings.label.is_some()).then(String::new);
        let printed = self.clone();
        move |text| {
            if let Some(kept) = &mut *printed.lock() {
                if kept.len() + text.len() <= limits::message() {
                    return kept.push_str(text);
                }
                let more = limits::exceeded(limits::message());
                let message = format!(
                    "the code was stopped: --json and --all buffer its output, and it printed \
                     {more}"
                );
                return printed.fail(Failure::new(Exit::Unwritten, message));
            }
            printed.out.store(true, Ordering::Relaxed);
            // As it is, colours included.
            if console::try_print_bytes(text.as_bytes()).is_err() {
                printed.stop.notify_one();
            }
        }
    }

    /// Returns the function that reads a line of stdin for the code.
    pub(super) fn read(&self) -> impl FnMut() -> Option<String> + Send + 'static {
        let printed = self.clone();
        move || match limits::read_line(io::stdin().lock()) {
            Ok(line) => (!line.is_empty()).then(|| String::from_utf8_lossy(&line).into_owned()),
            Err(error) => {
                printed.fail(Failure::usage(format!("stdin: {error}")));
                // The code must not take this for the end of its input.
                loop {
                    std::thread::park();
                }
            }
        }
    }

    fn fail(&self, failure: Failure) {
        self.failure.lock().unpoisoned().get_or_insert(failure);
        self.stop.notify_one();
    }

    /// Waits for `work`. Returns `None` as soon as nobody reads what its code prints, and fails if
    /// its input or output exceeds a limit. The work is dropped then, which stops the code.
    pub(super) async fn while_read<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<Option<T>, Failure> {
        tokio::select! {
            biased;
            () = self.stop.notified() => {
                self.failure.lock().unpoisoned().take().map_or(Ok(None), Err)
            }
            result = work => Ok(Some(result)),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<String>> {
        self.kept.lock().unpoisoned()
    }

    pub(super) fn kept(&self) -> Option<String> {
        self.lock().take()
    }

    pub(super) fn is_out(&self) -> bool {
        self.out.load(Ordering::Relaxed)
    }
}
