//! `beamlink join`: a node that stays in the cluster until a signal ends it.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use beamlink::cluster::{Event, Refusal, RefusalKind};
use beamlink::dist::HandshakeError;
use beamlink::epmd::{EpmdError, RegisterError};
use beamlink::gossip::VerdictKind;
use beamlink::node::StartError;
use beamlink::{Node, NodeName};
use beamlink_node::block_on;
use beamlink_node::settings::own_name;
use beamlink_wire::shell::quoted;
use tokio::runtime::Builder;
use tracing::Level;

use super::console;
use super::exit::Exit;
use super::export::Exports;
use super::log::Scribe;
use super::output::{self, Notice, Output, start_log_with};
use super::reload::Reload;
use super::service;
use super::settings::{Flags, Settings};
use super::signals::{Hangup, Signals};
use super::visit::{Failure, tell};
use crate::http::{HttpServer, Limits, View};

/// Runs a node as `settings` say, which came of `flags` among others, to its end.
pub(crate) fn run(settings: Settings, flags: &Flags) -> Exit {
    crate::memory::release_in_background();
    // First, because it ends last: what ends before it has last words too.
    let scribe = match Scribe::start() {
        Ok(scribe) => scribe,
        Err(error) => return tell(Err(Failure::new(Exit::NotStarted, error)), false),
    };
    let mut exports = Exports::start(&settings);
    let spans = exports.as_ref().map(Exports::spans).unwrap_or_default();
    start_log_with(spans, &settings.log, settings.log_format, scribe.lines());
    let exports = match &mut exports {
        Ok(exports) => exports,
        Err(error) => return not_started(error, Exit::NotStarted),
    };
    for warning in &settings.warnings {
        tracing::warn!("{warning}");
    }
    block_on(
        &mut Builder::new_multi_thread(),
        join(settings, flags, exports),
    )
    .unwrap_or_else(|error| not_started(&error, Exit::NotStarted))
}

async fn join(settings: Settings, flags: &Flags, exports: &mut Exports) -> Exit {
    let deadline = settings.timeout.map(|timeout| Instant::now() + timeout);
    let signals = Signals::new().and_then(|signals| Ok((signals, Hangup::new()?)));
    let (mut signals, hangup) = match signals {
        Ok(signals) => signals,
        Err(error) => return not_started(&error, Exit::NotStarted),
    };
    // Before anybody is met: a port that is taken must not make a node that comes and goes.
    let listener = match settings.http.map(listen).transpose() {
        Ok(listener) => listener,
        Err(error) => return not_started(&error, Exit::NotStarted),
    };
    let mut reload = Reload::new(&settings, flags, hangup);
    let mut name = None;
    loop {
        let node = tokio::select! {
            started = start(&settings, name.take()) => match started {
                Ok(node) => node,
                Err(error) => return not_started(&error, status(&error)),
            },
            name = signals.next() => return left_on(name),
            () = until(deadline) => return timed_out(),
        };
        let view = View {
            observer: node.observer(),
            wanted: settings.ready_when,
        };
        exports.watch(&view);
        // It ends with this node.
        let _http = match serve_http(listener.as_ref(), view) {
            Ok(server) => server,
            Err(error) => {
                node.stop().await;
                return not_started(&error, Exit::NotStarted);
            }
        };
        let watch = Watch {
            node: &node,
            output: Output {
                json: settings.json,
            },
            wanted: settings.exit_when,
            cookie_origin: settings.cookie_origin(),
            command_flags: flags.for_command(),
            is_name_open: settings.own_hosts.is_some(),
            is_defect_logged: AtomicBool::new(false),
        };
        let exit = tokio::select! {
            told = watch.run() => Some(told.map_or_else(unwritten, |()| Exit::Done)),
            name = signals.next() => Some(left_on(name)),
            () = until(deadline) => Some(timed_out()),
            () = reload.run(&node) => Some(Exit::Done),
            () = tell_of_silence(&node, &watch.command_flags) => Some(Exit::Done),
            () = service::tell(node.observer()) => Some(Exit::Done),
            corrected = own_name::corrected(&node, &settings, &watch.command_flags) => {
                tracing::info!("starting again as {corrected}, in the form of the cluster's names");
                name = Some(corrected);
                None
            }
        };
        if exit.is_some() {
            service::stopping();
        }
        // Beside ExESDB's defect, stopping can take seconds. A further signal ends the wait.
        tokio::select! {
            () = node.stop() => {}
            name = signals.next() => return exit.unwrap_or_else(|| left_on(name)),
        }
        if let Some(exit) = exit {
            return exit;
        }
    }
}

fn unwritten(error: io::Error) -> Exit {
    tracing::warn!("cannot write events to stdout ({error}): shutting down");
    match console::is_closed(&error) {
        true => Exit::Done,
        false => Exit::Unwritten,
    }
}

/// Nothing, where no HTTP is wanted.
fn serve_http(listener: Option<&TcpListener>, view: View) -> io::Result<Option<HttpServer>> {
    let Some(listener) = listener else {
        return Ok(None);
    };
    let server = HttpServer::start(listener.try_clone()?, Limits::default(), view)?;
    tracing::info!("http://{}/", server.address());
    Ok(Some(server))
}

fn listen(address: SocketAddr) -> Result<TcpListener, HttpNotServed> {
    TcpListener::bind(address).map_err(|error| HttpNotServed { address, error })
}

#[derive(Debug, thiserror::Error)]
#[error("cannot serve HTTP on {address}: {error}; choose another --http")]
struct HttpNotServed {
    address: SocketAddr,
    error: io::Error,
}

/// Starts the node under `name`, or else under the one that suits the nodes that are listed.
async fn start(settings: &Settings, name: Option<String>) -> Result<Node, StartError> {
    let name = match name {
        Some(name) => name,
        None => own_name::by_lists(settings)
            .await
            .unwrap_or(settings.name.to_string()),
    };
    settings.builder().name(&name).start().await
}

/// libcluster's nodes send a heartbeat every 5 s at least, and lists are read as often.
const SILENCE: Duration = Duration::from_secs(10);

/// Says once that nobody was found, which a person would take for a cluster without other nodes. Never ends.
async fn tell_of_silence(node: &Node, command_flags: &str) {
    tokio::time::sleep(SILENCE).await;
    let observer = node.observer();
    let heard = observer.datagrams();
    // The one that the network brings back to us does not count.
    let is_silent = heard.total() == heard.of(VerdictKind::OwnEcho);
    let strategies = observer.strategies().await.unwrap_or_default();
    if is_silent && !strategies.is_empty() && *observer.count().borrow() == 0 {
        let names: Vec<String> = strategies.into_iter().map(|by| by.name).collect();
        tracing::warn!(
            "no node was found by {} in {} s: if the nodes find each other in another way, name \
             one (--peer NODE) or that way (--discover); otherwise run `beamlink \
             doctor{command_flags}` to find out why",
            names.join(", "),
            SILENCE.as_secs()
        );
    }
    std::future::pending().await
}

fn status(error: &StartError) -> Exit {
    match error {
        StartError::Name(_) | StartError::NoCookie | StartError::NoPort => Exit::Usage,
        StartError::Epmd(EpmdError::Register(RegisterError::NameTaken { .. }))
        | StartError::NameElsewhere { .. } => Exit::Refused,
        StartError::Epmd(_) => Exit::EpmdDown,
        _ => Exit::NotStarted,
    }
}

fn not_started(error: &dyn std::error::Error, exit: Exit) -> Exit {
    tracing::error!("not started: {error}");
    exit
}

fn left_on(signal: &str) -> Exit {
    tracing::info!("{signal}: shutting down");
    Exit::Done
}

fn timed_out() -> Exit {
    tracing::error!("--timeout expired: shutting down");
    Exit::Timeout
}

/// Tells what happens, until enough peers are up or nobody listens.
struct Watch<'a> {
    node: &'a Node,
    output: Output,
    wanted: Option<usize>,
    /// Where our cookie came from.
    cookie_origin: String,
    /// The flags that a printed command needs to reach the same nodes.
    command_flags: String,
    /// Whether the form of our name may still change.
    is_name_open: bool,
    is_defect_logged: AtomicBool,
}

impl Watch<'_> {
    async fn run(&self) -> io::Result<()> {
        let mut events = self.node.events();
        let count = self.node.observer().count();
        let ready = Notice::Ready {
            node: self.node.name().to_string(),
            dist_port: self.node.dist_port(),
        };
        self.say(ready).await?;
        loop {
            match events.recv().await {
                Some(event) => self.tell(event).await?,
                None => return Ok(()),
            }
            if self.wanted.is_some_and(|wanted| *count.borrow() >= wanted) {
                return Ok(());
            }
        }
    }

    /// The reader of stdout may stop reading. Signals and everything else must still be handled meanwhile.
    async fn say(&self, notice: Notice) -> io::Result<()> {
        let output = self.output;
        let is_logged = match notice {
            // The library logs this itself.
            Notice::Hidden { .. } => true,
            // One warning has the fix for the whole cluster.
            Notice::ExesdbDefect { .. } => self.is_defect_logged.swap(true, Ordering::Relaxed),
            _ => false,
        };
        let told = tokio::task::spawn_blocking(move || match is_logged {
            true => output.print(&notice),
            false => output.tell(&notice),
        });
        told.await.unwrap_or(Ok(()))
    }

    async fn tell(&self, event: Event) -> io::Result<()> {
        let message = event.to_string();
        let notice = match event {
            Event::Up { node, hidden, .. } => Notice::Nodeup {
                node: node.to_string(),
                hidden,
            },
            Event::Down {
                node,
                hidden,
                reason,
            } => Notice::Nodedown {
                node: node.to_string(),
                hidden,
                reason: reason.to_string(),
            },
            Event::Refused { node, refusal } => self.refused(&node, &refusal),
            Event::SortsBefore { node } => Notice::SortsBefore {
                node: node.to_string(),
                message,
            },
            Event::CountsGuests { node, library } => Notice::CountsGuests {
                node: node.to_string(),
                library: library.to_string(),
                message,
            },
            Event::ExEsdbDefect { node } => Notice::ExesdbDefect {
                node: node.to_string(),
                // The message ends with a command.
                message: message + &self.command_flags,
            },
            Event::Hidden { guest } => Notice::Hidden {
                guest: guest.map(|guest| guest.to_string()),
                message: message + ", and --force-visible ignores it",
            },
            Event::HiddenBySplit { .. } => Notice::Hidden {
                guest: None,
                message,
            },
            Event::Visible => Notice::Visible { message },
            Event::Missed { count } => Notice::Missed { count },
            Event::Stranger {
                address,
                kind,
                detail,
                count,
            } => Notice::Refused {
                node: None,
                address: address.map(|address| address.to_string()),
                reason: kind.as_str(),
                message: detail,
                count,
            },
            Event::HeartbeatRejected {
                address,
                kind,
                detail,
                count,
            } => Notice::HeartbeatRejected {
                source: address,
                reason: kind.as_str(),
                message: detail.map(|detail| detail + remedy_for_secret(kind)),
                count,
            },
            _ => {
                output::log(Level::INFO, &message);
                return Ok(());
            }
        };
        self.say(notice).await
    }

    fn refused(&self, node: &NodeName, refusal: &Refusal) -> Notice {
        // Kept as it is: the cookie is not the fault of this node.
        let is_attack = refusal.detail == HandshakeError::OwnChallenge.to_string();
        let (peer, flags) = (quoted(node.as_str()), &self.command_flags);
        let doctor = format!("`beamlink doctor {peer}{flags}`");
        let message = match refusal.kind {
            RefusalKind::Cookie if is_attack => refusal.detail.clone(),
            RefusalKind::Cookie => format!(
                "cookie mismatch: it does not accept the cookie from {}; {doctor} tries others",
                self.cookie_origin
            ),
            RefusalKind::NameForm => own_name::mismatch(self.node.name(), node, self.is_name_open),
            kind if refusal.detail.is_empty() => kind.to_string(),
            // These are about our own name, which the doctor does not use.
            RefusalKind::AlreadyConnected | RefusalKind::NameTaken => refusal.detail.clone(),
            _ => format!("{}; see {doctor}", refusal.detail),
        };
        Notice::Refused {
            node: Some(node.to_string()),
            address: refusal.address.map(|address| address.to_string()),
            reason: refusal.kind.as_str(),
            message: Some(message),
            count: 1,
        }
    }
}

/// Returns the end of the warning about a heartbeat that our gossip secret does not fit.
fn remedy_for_secret(kind: VerdictKind) -> &'static str {
    match kind {
        VerdictKind::PlainButSecret => "; to join that node, add --no-secret",
        VerdictKind::EncryptedButNoSecret => " (--secret-file, EX_ESDB_CLUSTER_SECRET)",
        VerdictKind::Undecryptable => {
            "; to join that node, give its secret (--secret-file, EX_ESDB_CLUSTER_SECRET)"
        }
        _ => "",
    }
}

async fn until(moment: Option<Instant>) {
    match moment {
        Some(moment) => tokio::time::sleep_until(moment.into()).await,
        None => std::future::pending().await,
    }
}
