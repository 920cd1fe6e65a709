//! I/O: reads stdin of a supervised program, and watches the node that started it.

use std::io::{self, IsTerminal};
use std::thread;

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{oneshot, watch};

use super::handle::NodeHandle;
use super::parent_error::ParentError;
use super::start_packet::StartPacket;
use crate::NodeName;
use crate::cluster::Event;
use crate::term::{Atom, Pid};

/// The node that started this program.
#[derive(Debug, Clone)]
pub(super) struct Parent {
    pub(super) node: NodeName,
    /// The process that waits until the program is ready.
    process: Pid,
    /// Its sender is dropped when stdin ends.
    stdin: watch::Receiver<()>,
}

impl Parent {
    pub(super) async fn from_stdin() -> Result<(Parent, StartPacket), ParentError> {
        if io::stdin().is_terminal() {
            return Err(ParentError::NoSettings);
        }
        let (deliver, packet) = oneshot::channel();
        let (open, stdin) = watch::channel(());
        // Not a blocking task of tokio: the runtime would wait for that, and `main` could not return while stdin is open.
        let reader = thread::Builder::new().name("beamlink-stdin".to_owned());
        let spawned = reader.spawn(move || {
            let packet = StartPacket::read(io::stdin());
            let is_valid = packet.is_ok();
            if deliver.send(packet).is_ok() && is_valid {
                // An error counts as the end, too.
                let _ = io::copy(&mut io::stdin(), &mut io::sink());
            }
            drop(open);
        });
        spawned.map_err(ParentError::Io)?;
        let packet = packet.await.map_err(|_| ParentError::NoSettings)??;
        let node = NodeName::new(packet.parent.node.as_str());
        let parent = Parent {
            node: node.map_err(|_| ParentError::Invalid("parent".to_owned()))?,
            process: packet.parent.clone(),
            stdin,
        };
        Ok((parent, packet))
    }

    async fn stdin_ends(&self) {
        let _ = self.stdin.clone().changed().await;
    }

    pub(super) async fn connect(&self, node: &NodeHandle) -> Result<(), ParentError> {
        tokio::select! {
            biased;
            () = self.stdin_ends() => Err(ParentError::Abandoned(self.node.clone())),
            connected = node.connect(&self.node) => connected.map_err(|error| ParentError::Dial(error.into())),
        }
    }

    /// Reports that the program is ready, and waits until it has to end.
    pub(super) async fn serve(&self, node: &NodeHandle) -> Result<(), ParentError> {
        let mut terminate = signal(SignalKind::terminate()).map_err(ParentError::Io)?;
        // Subscribe first: a loss then either fails the message or appears as an event.
        let mut events = node.events();
        let lost = async {
            let ready = Atom::from_static("beamlink_ready");
            if node.send(&self.process, &ready).await.is_err() {
                return;
            }
            while let Some(event) = events.recv().await {
                if matches!(event, Event::Down { node, .. } if node == self.node) {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            () = self.stdin_ends() => Ok(()),
            _ = terminate.recv() => Ok(()),
            () = lost => Err(ParentError::Lost(self.node.clone())),
        }
    }
}
