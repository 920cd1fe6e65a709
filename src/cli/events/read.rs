//! `beamlink events read`.

use beamlink::eventstore::{Event, Store, StoreError};
use beamlink::node::Visitor;

use super::action::Action;
use super::line;
use crate::cli::console;
use crate::cli::settings::Visit;
use crate::cli::visit::{Answer, Failure};

#[derive(clap::Args)]
pub(super) struct Read {
    /// The stream
    stream: String,
    /// Start at this version; the first event has version 0
    #[arg(long, value_name = "VERSION")]
    from: Option<u64>,
    /// Print newer events first
    #[arg(short, long)]
    backwards: bool,
    /// Maximum number of events to print
    #[arg(short, long, value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
}

impl Action for Read {
    async fn run(&self, store: Store, _: &Visitor, settings: &Visit) -> Result<Answer, Failure> {
        let stream = &self.stream;
        if store.version(stream).await?.is_none() {
            return Err(Failure::remote(format!(
                "{} has no stream {stream:?}: `beamlink events streams` lists them",
                store.name()
            )));
        }
        let mut pages = store.read(stream).limit(self.count.unwrap_or(u64::MAX));
        if let Some(version) = self.from {
            pages = pages.from(version);
        }
        if self.backwards {
            pages = pages.backwards();
        }
        while let Some(page) = pages.next().await? {
            if !print(page, settings.json).await? {
                break;
            }
        }
        Ok(Answer::printed())
    }
}

/// Prints events on another thread, so that ticks go on while nobody reads. Returns whether stdout
/// takes more. Fails at an event that is too large, after it has printed those before it.
pub(super) async fn print(events: Vec<Event>, as_json: bool) -> Result<bool, StoreError> {
    let printed = tokio::task::spawn_blocking(move || {
        let mut text = String::new();
        let written = events.iter().try_for_each(|event| {
            let line = if as_json {
                line::as_json(event)?
            } else {
                line::as_text(event)
            };
            text.extend([&line, "\n"]);
            Ok(())
        });
        let is_open = console::try_print(&text).is_ok();
        written.map(|()| is_open)
    });
    printed.await.unwrap_or(Ok(false))
}
