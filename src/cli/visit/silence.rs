//! I/O: notices that the node of a visit is silent. A frozen node and a dead link would otherwise
//! look like slow code, or like a node without events, until `net_ticktime` has passed.
//!
//! Each connection of a command is watched. The user gets a warning on stderr, unless the command
//! has a [`Listener`] and tells them in its own way.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use beamlink::NodeName;
use beamlink::node::Visitor;
use beamlink::otp::gen_server;
use beamlink::runtime::{Item, Runtime};
use beamlink::term::Term;
use tokio::sync::watch::{Receiver, Sender};

use crate::cli::console;
use crate::lock::Lock;

/// How often a connection is checked. Silence is measured in checks and not by the clock, so that
/// it does not grow while this process is stopped or blocked on stdout.
const PERIOD: Duration = Duration::from_millis(250);

/// After this many checks in a row without a byte from the node, we send it a request to make it
/// answer.
const QUIET: u32 = 4;

/// After this many checks in a row without a byte from the node, it counts as silent.
const SILENT: u32 = 12;

/// Whether each node is silent.
static NODES: Mutex<BTreeMap<NodeName, Sender<bool>>> = Mutex::new(BTreeMap::new());

fn state(node: &NodeName) -> Sender<bool> {
    let mut nodes = NODES.lock().unpoisoned();
    nodes.entry(node.clone()).or_default().clone()
}

/// Returns whether `node` is silent, or was when its connection ended.
pub(crate) fn is_silent(node: &NodeName) -> bool {
    *state(node).borrow()
}

/// Returns the first sentence of a warning about a silent node.
pub(crate) fn warning(node: &NodeName) -> String {
    format!("{node} does not answer: it is frozen or overloaded, or the way to it has failed")
}

/// Tells a command when its node falls silent or answers again.
pub(crate) struct Listener(Receiver<bool>);

impl Listener {
    /// Creates a listener for `node`. While it exists, this module prints no warnings about that
    /// node.
    pub(crate) fn of(node: &NodeName) -> Listener {
        Listener(state(node).subscribe())
    }

    /// Waits for a change, and returns whether the node is silent now.
    pub(crate) async fn next(&mut self) -> bool {
        // `NODES` keeps the sender, so this does not fail.
        let _ = self.0.changed().await;
        *self.0.borrow_and_update()
    }
}

/// Watches the connection of `visitor` until it ends.
pub(super) fn watch(visitor: &Visitor) {
    // Reset the state to "not silent", because an earlier connection may have left it set.
    state(visitor.peer()).send_if_modified(std::mem::take);
    // Watch only BEAMs. A node in C or Java would pass the request of `ask` on to its application.
    if super::is_beam(visitor.runtime()) {
        tokio::spawn(run(visitor.runtime().clone(), visitor.peer().clone()));
    }
}

async fn run(runtime: Runtime, node: NodeName) {
    let state = state(&node);
    let (mut received, mut checks) = (0, 0_u32);
    loop {
        tokio::time::sleep(PERIOD).await;
        if runtime.peers().is_empty() {
            return;
        }
        // Count any received byte as a sign that the node is alive, because the answer to `ask` may
        // be queued behind a large message.
        let before = std::mem::replace(&mut received, runtime.traffic().0);
        checks = match received == before {
            true => checks.saturating_add(1),
            false => 0,
        };
        if checks == QUIET {
            tokio::spawn(ask(runtime.clone(), node.clone()));
        }
        let is_silent = checks >= SILENT;
        if is_silent == *state.borrow() {
            continue;
        }
        state.send_replace(is_silent);
        match (state.receiver_count(), is_silent) {
            (0, true) => console::warning(format_args!("{}. Still waiting", warning(&node))),
            (0, false) => console::note(format_args!("{node} answers again")),
            _ => {}
        }
    }
}

/// Makes the node send something, by calling the name `undefined`, which no process can register.
/// The VM itself answers with `noproc`, without starting a process.
async fn ask(runtime: Runtime, node: NodeName) {
    let nobody = Item::from(("undefined", &node));
    // Ignore the result. `run` only needs to see that some bytes have arrived.
    let _ = gen_server::call(&runtime, nobody, &Term::nil(), Duration::MAX).await;
}
