//! I/O: reads stdin of a supervised program, and watches the node that started it.

use std::io::{self, IsTerminal, Read as _};
use std::net::IpAddr;
use std::thread;
use std::time::Duration;

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{oneshot, watch};
use tokio::time::{sleep, timeout};

use super::follow;
use super::handle::NodeHandle;
use super::parent_error::ParentError;
use super::start_packet::StartPacket;
use crate::cluster::Event;
use crate::otp::{direct, pg, pubsub};
use crate::runtime::{DialError, Phase, Runtime};
use crate::term::{Atom, Pid, Term};
use crate::{NodeName, log, stderr_log};

/// How long a frozen node can delay the report that the program is ready.
const ANNOUNCING: Duration = Duration::from_secs(2);

/// How long the program waits after SIGTERM, so that a parent that got it too has begun to stop.
const AFTER_SIGTERM: Duration = Duration::from_secs(1);

/// How long the parent may take to say whether it is stopping.
const STATUS_LIMIT: Duration = Duration::from_secs(5);

/// The node that started this program.
#[derive(Debug, Clone)]
pub(super) struct Parent {
    pub(super) node: NodeName,
    /// The process that waits until the program is ready.
    process: Pid,
    /// Its sender is dropped when stdin ends, or when the parent writes its order to stop there.
    stdin: watch::Receiver<()>,
    /// The time from SIGTERM to SIGKILL, if the parent has told it.
    pub(super) shutdown: Option<Duration>,
    /// The address on which the parent listens, if it is a particular one.
    address: Option<IpAddr>,
    is_followed: bool,
}

impl Parent {
    pub(super) async fn from_stdin() -> Result<(Parent, StartPacket), ParentError> {
        if io::stdin().is_terminal() {
            return Err(ParentError::NoSettings);
        }
        let (deliver, packet) = oneshot::channel();
        let (open, stdin) = watch::channel(());
        // Read stdin in a plain thread, not in a blocking task. tokio's runtime would wait for such
        // a task at shutdown, so `main` could not return while stdin is open.
        let reader = thread::Builder::new().name("beamlink-stdin".to_owned());
        let spawned = reader.spawn(move || {
            let packet = StartPacket::read(io::stdin());
            let is_valid = packet.is_ok();
            if deliver.send(packet).is_ok() && is_valid {
                // Wait for the first byte of the order, or until stdin is closed. Treat a read
                // error as the end of stdin, too.
                let _ = io::copy(&mut io::stdin().take(1), &mut io::sink());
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
            shutdown: packet.shutdown.map(|ms| Duration::from_millis(ms.into())),
            address: packet.address.as_ref().map(|address| address.0),
            is_followed: packet.follow.unwrap_or(true),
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
            dialled = self.dial(node) => dialled.map_err(|error| ParentError::Dial(error.into())),
        }?;
        self.adopt_leader(node).await;
        if self.is_followed {
            follow::start(node, &self.node).await;
        }
        Ok(())
    }

    /// The parent runs on this host, even if the host in its name is unknown or leads elsewhere.
    async fn dial(&self, node: &NodeHandle) -> Result<(), DialError> {
        let connected = node.connect(&self.node).await;
        let Err(
            DialError::Unresolvable { .. } | DialError::Epmd { .. } | DialError::Connect { .. },
        ) = &connected
        else {
            return connected;
        };
        let address = self.address.filter(|address| !address.is_unspecified());
        let host = address.map_or("localhost".to_owned(), |address| address.to_string());
        node.runtime.look_at(&self.node, &host);
        node.connect(&self.node).await.or(connected)
    }

    /// Lets the functions that the program calls print and log as the parent's application does.
    async fn adopt_leader(&self, node: &NodeHandle) {
        let arguments = vec![Term::Pid(self.process.clone()), Term::atom("group_leader")];
        let info = node.apply::<(Atom, Pid)>(&self.node, "erlang", "process_info", arguments);
        match info.await {
            Ok((_, leader)) => node.runtime.set_default_leader(leader),
            Err(error) => log!(debug, %error, "the parent's group leader is unknown"),
        }
    }

    /// Waits after a SIGTERM until the program must stop. It waits for ever if the parent is
    /// stopping: systemd signals all processes at once, and the program must then serve
    /// its callers until its supervisor orders the stop.
    async fn heed_sigterm(&self, node: &NodeHandle) {
        sleep(AFTER_SIGTERM).await;
        let status = node.apply::<(Atom, Term)>(&self.node, "init", "get_status", ());
        let status = status.timeout(STATUS_LIMIT).await;
        if status.is_ok_and(|(status, _)| status.as_str() == "stopping") {
            std::future::pending().await
        }
    }

    /// Reports that the program is ready, and waits until it has to end.
    pub(super) async fn serve(&self, node: &NodeHandle) -> Result<(), ParentError> {
        let mut terminate = signal(SignalKind::terminate()).map_err(ParentError::Io)?;
        // Subscribe to events before sending the ready message, so that losing the parent cannot go
        // unnoticed: either the send fails, or a `Down` event arrives.
        let mut events = node.events();
        let runtime = &node.runtime;
        stderr_log::install();
        let lost = async {
            announce_members(runtime).await;
            runtime.set_phase(Phase::Serving);
            // Tell the parent which version of direct calls we serve, and then that we are ready.
            let calls = Term::tuple([Term::atom(direct::NAME), Term::from(direct::VERSION)]);
            for message in [calls, Term::atom("beamlink_ready")] {
                if node.send(&self.process, &message).await.is_err() {
                    return;
                }
            }
            while let Some(event) = events.recv().await {
                if matches!(event, Event::Down { node, .. } if node == self.node) {
                    return;
                }
            }
        };
        let terminated = async {
            terminate.recv().await;
            self.heed_sigterm(node).await;
        };
        tokio::select! {
            biased;
            () = self.stdin_ends() => Ok(()),
            () = terminated => Ok(()),
            (name, reason) = runtime.root_crash() => Err(ParentError::Crashed { name, reason }),
            () = lost => Err(ParentError::Lost(self.node.clone())),
        }
    }
}

/// Waits until the cluster knows the subscriptions and the group members of the program.
async fn announce_members(runtime: &Runtime) {
    let both = async { tokio::try_join!(pubsub::all_ready(runtime), pg::all_ready(runtime)) };
    if !matches!(timeout(ANNOUNCING, both).await, Ok(Ok(_))) {
        log!(
            warn,
            "a node has not confirmed our subscriptions and groups in {ANNOUNCING:?}"
        );
    }
}
