//! `beamlink epmd`: an EPMD and nothing else.

use beamlink::epmd::{EpmdServer, ServeError, ServerSettings};

use super::exit::Exit;
use super::log::Scribe;
use super::output::{LogFormat, start_log_with};
use super::service;
use super::settings::{ServeEpmd, ServeFlags, Surroundings};
use super::signals::Signals;
use super::threads::on_workers;
use super::visit::{Failure, tell};

/// Serve as the EPMD of this host until SIGTERM, SIGINT or `epmd -kill`
#[derive(clap::Args)]
pub(crate) struct EpmdArgs {
    #[command(flatten)]
    flags: ServeFlags,
}

pub(crate) fn run(args: &EpmdArgs) -> Exit {
    let settings = match ServeEpmd::resolve(&args.flags, &Surroundings::of_this_process()) {
        Ok(settings) => settings,
        Err(error) => return tell(Err(Failure::usage(error)), false),
    };
    let scribe = match Scribe::start() {
        Ok(scribe) => scribe,
        Err(error) => return tell(Err(Failure::new(Exit::NotStarted, error)), false),
    };
    start_log_with(None, &settings.log, LogFormat::Text, scribe.lines());
    let serving = serve(ServerSettings {
        port: settings.port,
        addresses: settings.addresses,
        ..ServerSettings::default()
    });
    match on_workers(serving) {
        Err(error) => tell(Err(Failure::new(Exit::NotStarted, error)), false),
        Ok(Ok(signal)) => {
            tracing::info!("{signal}: shutting down");
            Exit::Done
        }
        Ok(Err(error)) => {
            tracing::error!("not started: {error}");
            Exit::NotStarted
        }
    }
}

/// Returns what has stopped it.
async fn serve(settings: ServerSettings) -> Result<&'static str, NotServed> {
    let mut signals = Signals::new()?;
    let server = EpmdServer::bind(settings)?;
    tracing::info!("ready: EPMD on port {}", server.port());
    service::ready();
    tokio::select! {
        () = server.run_until_killed() => Ok("epmd -kill"),
        signal = signals.next() => Ok(signal),
    }
}

#[derive(Debug, thiserror::Error)]
enum NotServed {
    #[error(transparent)]
    Signals(#[from] std::io::Error),
    #[error(transparent)]
    Serve(#[from] ServeError),
}
