//! `beamlink events read` and `beamlink events tail`.

use std::time::Duration;

use beamlink::eventstore::{Event, Position, Selection, Store, StoreError};
use beamlink::node::Visitor;

use super::action::Action;
use super::line;
use crate::cli::console;
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::signals::Signals;
use crate::cli::visit::follow::{Follow, suspend};
use crate::cli::visit::{Answer, Failure};

#[derive(clap::Args)]
pub(super) struct Read {
    /// The stream
    stream: String,
    /// Begin with this version; the first event has version 0
    #[arg(long, value_name = "VERSION")]
    from: Option<u64>,
    /// Print newer events first
    #[arg(short, long)]
    backwards: bool,
    /// End after so many events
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
            if !print(page, settings.json).await {
                break;
            }
        }
        Ok(Answer::printed())
    }
}

#[derive(clap::Args)]
pub(super) struct Tail {
    /// The stream [default: all streams]
    stream: Option<String>,
    /// Print only events of this type; may be given several times
    #[arg(short, long = "type", value_name = "TYPE")]
    types: Vec<String>,
    /// Begin with this version of STREAM
    #[arg(long, value_name = "VERSION", requires = "stream")]
    from: Option<u64>,
    /// Begin with the first event of each stream
    #[arg(long, conflicts_with = "from")]
    from_start: bool,
    #[command(flatten)]
    follow: Follow,
}

impl Action for Tail {
    fn timed_out(&self, limit: Duration) -> Result<Answer, Failure> {
        self.follow.timed_out(limit)
    }

    async fn run(
        &self,
        store: Store,
        visitor: &Visitor,
        settings: &Visit,
    ) -> Result<Answer, Failure> {
        let mut signals = Signals::new().map_err(not_started)?;
        tokio::select! {
            followed = self.follow(store, visitor, settings) => followed?,
            _ = signals.next() => {}
        }
        Ok(Answer::printed())
    }
}

impl Tail {
    async fn follow(
        &self,
        store: Store,
        visitor: &Visitor,
        settings: &Visit,
    ) -> Result<(), Failure> {
        let mut suspend = suspend::requests().map_err(not_started)?;
        let streams = self
            .stream
            .as_deref()
            .map_or_else(Selection::all, Selection::stream);
        let selection = self
            .types
            .iter()
            .fold(streams, |all, name| all.of_type(name));
        let end = store.end(&selection).await?;
        let position = match self.stream.as_ref().zip(self.from) {
            Some((stream, from)) if from > end.next(stream) => {
                let next = end.next(stream);
                return Err(Failure::usage(format!(
                    "--from {from} is past the end of {stream:?}: its next version is {next}"
                )));
            }
            Some((stream, from)) => end.with(stream, from),
            None if self.from_start => Position::start(),
            None => end,
        };
        let mut events = store.subscribe(selection.clone(), position);
        let mut left = self.follow.begin().unwrap_or(u64::MAX);
        let (mut later_visit, mut printing) = (None, None);
        while left > 0 {
            // The event that is being printed is kept outside of this future, which Ctrl+Z drops.
            let step = async {
                let printing = match &mut printing {
                    Some(printing) => printing,
                    None => {
                        printing.insert(Box::pin(print(vec![events.next().await?], settings.json)))
                    }
                };
                Ok(printing.await)
            };
            tokio::select! {
                printed = step => match printed {
                    Ok(true) => (left, printing) = (left - 1, None),
                    Ok(false) => break,
                    Err(error @ (StoreError::NotConnected | StoreError::Shrunk { .. })) => return Err(error.into()),
                    Err(error) => console::warning(error),
                },
                _ = suspend.recv() => {
                    let next = suspend::until_continued(later_visit.as_ref().unwrap_or(visitor), settings).await?;
                    let visitor = &*later_visit.insert(next);
                    let store = Store::open(visitor, store.name()).await?;
                    events = store.subscribe(selection.clone(), events.position().clone());
                }
            }
        }
        Ok(())
    }
}

fn not_started(error: std::io::Error) -> Failure {
    Failure::new(Exit::NotStarted, error)
}

/// Prints events on another thread, so that ticks go on while nobody reads. Returns whether stdout takes more.
async fn print(events: Vec<Event>, as_json: bool) -> bool {
    let write = if as_json {
        line::as_json
    } else {
        line::as_text
    };
    let printed = tokio::task::spawn_blocking(move || {
        let text: String = events.iter().map(|event| write(event) + "\n").collect();
        console::try_print(&text).is_ok()
    });
    printed.await.unwrap_or(false)
}
