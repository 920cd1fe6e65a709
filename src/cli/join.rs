//! `beamlink join`: a node that stays in the cluster until a signal ends it.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::time::Instant;

use beamlink::Node;
use beamlink::cluster::Event;
use beamlink::epmd::{EpmdError, RegisterError};
use beamlink::node::{StartError, Unjoined};
use beamlink_node::block_on;
use beamlink_node::cluster::notice::Notice;
use beamlink_node::settings::own_name;
use tokio::runtime::Builder;

use super::exit::Exit;
use super::export::Exports;
use super::log::Scribe;
use super::output::start_log_with;
use super::reload::Reload;
use super::settings::{Flags, Settings};
use super::signals::{Hangup, Signals};
use super::visit::{Failure, tell};
use super::{console, foreign, service};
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
            started = prepare(&settings, name.take()) => match started {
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
            Err(error) => return not_started(&error, Exit::NotStarted),
        };
        // From here on, the node's own tasks find the members, connect to them, and write the log.
        let node = node.join();
        let exit = tokio::select! {
            printed = print_events(&node, &settings) => {
                Some(printed.map_or_else(unwritten, |()| Exit::Done))
            }
            name = signals.next() => Some(left_on(name)),
            () = until(deadline) => Some(timed_out()),
            () = reload.run(&node) => Some(left_on("SIGHUP")),
            () = service::tell(node.observer()) => Some(Exit::Done),
            corrected = own_name::corrected(&node, &settings) => {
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

/// Starts the node outside the cluster, under its `corrected` name if it has one.
async fn prepare(settings: &Settings, corrected: Option<String>) -> Result<Unjoined, StartError> {
    let builder = match corrected {
        Some(name) => settings.builder().name(&name),
        None => own_name::builder(settings).await,
    };
    builder.prepare().await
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
        // The node has logged all other events itself.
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
    // The reader of stdout may stop reading. Signals must still be handled meanwhile.
    let printed = tokio::task::spawn_blocking(move || console::try_print(&line));
    printed.await.unwrap_or(Ok(()))
}

async fn until(moment: Option<Instant>) {
    match moment {
        Some(moment) => tokio::time::sleep_until(moment.into()).await,
        None => std::future::pending().await,
    }
}
