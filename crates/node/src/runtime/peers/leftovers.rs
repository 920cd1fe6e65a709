//! Fragmented signals whose sender has given up, or has ended, before all fragments were sent.
//!
//! The peer would keep the first fragments forever, so another task sends the others. Later signals of the same process,
//! including its exit signals, must not overtake them ("Signals" in the Erlang Reference Manual).

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::watch;

use crate::term::Pid;

/// The senders of such signals.
#[derive(Debug, Default)]
pub(crate) struct Leftovers {
    /// The length of `senders`. It is nearly always 0, and then no lock is needed.
    count: AtomicUsize,
    senders: watch::Sender<Vec<Pid>>,
}

impl Leftovers {
    /// Notes that the rest of a signal of `sender` is being sent.
    pub(crate) fn begun(&self, sender: &Pid) {
        self.senders
            .send_modify(|senders| senders.push(sender.clone()));
        self.count.fetch_add(1, Ordering::Release);
    }

    /// Notes that such a signal is complete.
    pub(crate) fn ended(&self, sender: &Pid) {
        self.count.fetch_sub(1, Ordering::Release);
        self.senders.send_modify(|senders| {
            if let Some(at) = senders.iter().position(|known| known == sender) {
                senders.swap_remove(at);
            }
        });
    }

    /// Waits until all such signals of `sender` are complete, or those of all senders if it is `None`.
    pub(crate) async fn none_of(&self, sender: Option<&Pid>) {
        if self.count.load(Ordering::Acquire) == 0 {
            return;
        }
        let is_its = |known: &Pid| sender.is_none_or(|sender| sender == known);
        let mut senders = self.senders.subscribe();
        // `wait_for` cannot fail, because `self` owns the sending half of the channel.
        let _ = senders
            .wait_for(|senders| !senders.iter().any(is_its))
            .await;
    }
}
