//! `beamlink join`: starts a node, and keeps it in the cluster until it is told to stop.
//!
//! This file finds and dials no peer. After [`Unjoined::join`], the node's own tasks do that, as
//! [`beamlink::cluster`] describes.

use std::convert::Infallible;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::time::Instant;

use beamlink::Node;
use beamlink::cluster::Event;
use beamlink::epmd::{EpmdError, RegisterError};
use beamlink::eventstore::{BackupDirectory, BackupError};
use beamlink::node::{StartError, Unjoined};
use beamlink_node::cluster::notice::Notice;
use beamlink_node::on_thread;
use beamlink_node::settings::own_name;

use super::exit::Exit;
use super::export::Exports;
use super::log::Scribe;
use super::output::start_log_with;
use super::reload::Reload;
use super::settings::{Flags, Settings};
use super::signals::{Hangup, Signals};
use super::visit::{Failure, tell};
use super::{console, foreign, service, threads};
use crate::http::{HttpServer, Limits, View, export_losses};

/// Why a node stops.
enum Stop {
    /// The command exits with this status.
    Exit(Exit),
    /// The node starts again under this name. The name has the form, short or long, that the
    /// cluster's nodes use, or is one that hash rings ignore.
    Rename(String),
}

/// Runs the command. `flags` are needed to read the `settings` again at SIGHUP.
pub(crate) fn run(settings: Settings, flags: &Flags) -> Exit {
    crate::memory::release_in_background();
    // Create the thread that writes the log first, so that it is dropped last. The values that are
    // created after it still log while they are dropped.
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
    threads::on_workers(join(settings, flags, exports))
        .unwrap_or_else(|error| not_started(&error, Exit::NotStarted))
}

/// Starts the node, lets it join, and stops it. Repeats that if the node needs another name.
async fn join(settings: Settings, flags: &Flags, exports: &mut Exports) -> Exit {
    let deadline = settings.timeout.map(|timeout| Instant::now() + timeout);
    let signals = Signals::new().and_then(|signals| Ok((signals, Hangup::new()?)));
    let (mut signals, hangup) = match signals {
        Ok(signals) => signals,
        Err(error) => return not_started(&error, Exit::NotStarted),
    };
    // Bind the HTTP port before joining. If it is taken, the cluster would otherwise get a `nodeup`
    // and a `nodedown` for nothing.
    let listener = match settings.http.map(listen).transpose() {
        Ok(listener) => listener,
        Err(error) => return not_started(&error, Exit::NotStarted),
    };
    // Open the backup's directory before joining, for the same reason.
    let backup = tokio::select! {
        opened = open_backup(&settings) => match opened {
            Ok(backup) => backup.map(|backup| {
                let cookie = super::settings::cookie_for_command(flags);
                backup.with_command_flags(flags.for_command() + cookie)
            }),
            Err(error) => return not_started(&error, Exit::NotStarted),
        },
        signal = signals.next() => return left_on(signal),
    };
    let mut reload = Reload::new(&settings, flags, hangup);
    let mut corrected_name = None;
    loop {
        // Starting can wait for DNS or EPMD, so a signal and `--timeout` must interrupt it.
        let node = tokio::select! {
            started = prepare(&settings, corrected_name.take()) => match started {
                Ok(node) => node,
                Err(error) => return not_started(&error, status(&error)),
            },
            signal = signals.next() => return left_on(signal),
            () = until(deadline) => return timed_out(),
        };
        let view = View {
            observer: node.observer(),
            wanted: settings.ready_when,
            backup: backup.clone(),
            command_flags: flags.for_command(),
            has_cookie_flag: flags.get(&beamlink_node::settings::table::COOKIE).is_some(),
        };
        exports.watch(&view);
        // Start the HTTP server inside the loop, because it reports on one particular node. After a
        // rename, the new node gets a new server on the same listener.
        let http = match serve_http(listener.as_ref(), view) {
            Ok(server) => server,
            Err(error) => return not_started(&error, Exit::NotStarted),
        };
        export_losses(&node, backup.clone(), http.as_ref());
        let node = node.join();
        let stop = tokio::select! {
            stop = stay_joined(&node, &settings, &mut reload, &mut signals, deadline) => stop,
            never = back_up(&node, backup.as_ref(), &settings) => match never {},
        };
        // Tell systemd that we are stopping only if the command exits. After a rename the node
        // starts again, and systemd must not take that for the end of the service.
        if matches!(stop, Stop::Exit(_)) {
            service::stopping();
        }
        let interrupted_by = leave(node, &mut signals).await;
        match (stop, interrupted_by) {
            (Stop::Exit(exit), _) => return exit,
            (Stop::Rename(_), Some(signal)) => return left_on(signal),
            (Stop::Rename(name), None) => corrected_name = Some(name),
        }
    }
}

/// Prints the events of the joined `node` until there is a reason to stop it, and returns that
/// reason.
async fn stay_joined(
    node: &Node,
    settings: &Settings,
    reload: &mut Reload<'_>,
    signals: &mut Signals,
    deadline: Option<Instant>,
) -> Stop {
    tokio::select! {
        signal = signals.next() => Stop::Exit(left_on(signal)),
        () = until(deadline) => Stop::Exit(timed_out()),
        // Printing finishes if `--exit-when` is reached, or if stdout cannot be written.
        printed = print_events(node, settings) => {
            Stop::Exit(printed.map_or_else(unwritten, |()| Exit::Done))
        }
        // `reload.run` reloads the secrets at each SIGHUP. It returns only if the SIGHUP means that
        // our terminal has closed, and then the command exits.
        () = reload.run(node) => Stop::Exit(left_on("SIGHUP")),
        // This never returns. It is polled here so that systemd gets the node's status.
        () = service::tell(node.observer()) => Stop::Exit(Exit::Done),
        // Start again under a corrected name if we had to guess between a short and a long node
        // name, and a BEAM turns out to use the other form.
        corrected = own_name::corrected(node, settings) => {
            tracing::info!(
                "starting again as {corrected}, in the form of the cluster's names; if that form \
                 is wrong, set --name or BEAMLINK_NAME to {}",
                node.name()
            );
            Stop::Rename(corrected)
        }
        (name, peer, library) = own_name::beside_ring(node) => {
            tracing::warn!(
                "starting again as {name}, because a ring of {library} on {peer} may give keys \
                 to {}; --visible keeps that name",
                node.name()
            );
            Stop::Rename(name)
        }
    }
}

async fn open_backup(settings: &Settings) -> Result<Option<BackupDirectory>, BackupError> {
    match &settings.backup {
        Some(path) => BackupDirectory::open(path).await.map(Some),
        None => Ok(None),
    }
}

/// Keeps the continuous backup, if `--backup` has asked for one.
async fn back_up(node: &Node, backup: Option<&BackupDirectory>, settings: &Settings) -> Infallible {
    match backup {
        Some(backup) => Box::pin(backup.follow_stores(node, settings.store.as_deref())).await,
        None => std::future::pending().await,
    }
}

/// Stops the node. That can take seconds if a peer has the ExESDB defect, because the node then
/// waits for the cluster to settle. A signal interrupts the wait, and its name is returned.
async fn leave(node: Node, signals: &mut Signals) -> Option<&'static str> {
    tokio::select! {
        () = node.stop() => None,
        signal = signals.next() => Some(signal),
    }
}

/// Returns the exit status after a failed write to stdout. A closed pipe counts as success.
fn unwritten(error: io::Error) -> Exit {
    tracing::warn!("cannot write events to stdout ({error}): shutting down");
    match console::is_closed(&error) {
        true => Exit::Done,
        false => Exit::Unwritten,
    }
}

/// Starts the HTTP server, if `--http` has asked for one.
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

/// Starts the node, but does not join the cluster yet. The node gets the name `corrected`, if that
/// is given.
async fn prepare(settings: &Settings, corrected: Option<String>) -> Result<Unjoined, StartError> {
    own_name::builder(settings, corrected).await.prepare().await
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

/// Prints the events for `--json`. Returns once the peers of `--exit-when` are up.
async fn print_events(node: &Node, settings: &Settings) -> io::Result<()> {
    let (mut events, count) = (node.events(), node.observer().count());
    let ready = Notice::Ready {
        node: node.name().to_string(),
        dist_port: node.dist_port(),
    };
    print(&ready, settings).await?;
    while let Some(event) = events.recv().await {
        let is_gap = matches!(event, Event::Missed { .. });
        let notice = settings.wording.notice(event);
        // Log only the notice that events were missed. The node has logged all other events itself.
        if is_gap {
            tracing::warn!("{notice}");
        }
        print(&notice, settings).await?;
        if settings
            .exit_when
            .is_some_and(|wanted| *count.borrow() >= wanted)
        {
            break;
        }
    }
    Ok(())
}

async fn print(notice: &Notice, settings: &Settings) -> io::Result<()> {
    if !settings.json {
        return Ok(());
    }
    let line = foreign::json(notice)? + "\n";
    // Print on another thread, because the write blocks if nobody reads stdout, and signals must
    // still be handled meanwhile. If no thread can start, blocking is better than a lost event.
    let copy = line.clone();
    let printed = on_thread(move || console::try_print(&copy)).await;
    printed.unwrap_or_else(|_| console::try_print(&line))
}

async fn until(moment: Option<Instant>) {
    match moment {
        Some(moment) => tokio::time::sleep_until(moment.into()).await,
        None => std::future::pending().await,
    }
}
