//! `beamlink events tail`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use beamlink::eventstore::{Position, Selection, Store, StoreError, Subscription};
use beamlink::node::Visitor;
use tokio::sync::Mutex;

use super::action::Action;
use super::position_file;
use super::read::print;
use crate::cli::console;
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::signals::Signals;
use crate::cli::visit::follow::{Follow, suspend};
use crate::cli::visit::{Answer, Failure};

/// The shortest time between two writes of the position while events are printed.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(clap::Args)]
pub(super) struct Tail {
    /// The stream [default: all streams]
    stream: Option<String>,
    /// Print only events of this type; may be repeated
    #[arg(short, long = "type", value_name = "TYPE")]
    types: Vec<String>,
    /// Begin with this version of STREAM
    #[arg(long, value_name = "VERSION", requires = "stream")]
    from: Option<u64>,
    /// Begin with the first event of each stream
    #[arg(long, conflicts_with = "from")]
    from_start: bool,
    /// Keep the position in this file, and continue from it if it exists. An event counts once it
    /// is written, so the next run skips those that still waited in a pipe. docs/EVENTSTORE.md
    /// shows batches that miss nothing
    #[arg(long, value_name = "FILE")]
    position: Option<PathBuf>,
    #[command(flatten)]
    follow: Follow,
    #[arg(skip)]
    saved: Option<Position>,
    /// Outlives the future that follows the store, which a signal or `--timeout` drops.
    #[arg(skip)]
    reader: Mutex<Option<Reader>>,
}

struct Reader {
    events: Subscription,
    /// The stream and the version of an event that is delivered and not yet printed.
    unprinted: Option<(String, u64)>,
    /// The version of each selected stream when the command started.
    at_start: BTreeMap<String, u64>,
    /// Whether the last request to the store has failed.
    has_failed: bool,
}

impl Reader {
    /// Returns the position after the last printed event.
    fn position(&self) -> Position {
        let Some((stream, version)) = &self.unprinted else {
            return self.events.position().clone();
        };
        match self.events.previous_position() {
            position if position.next(stream) == *version => position,
            // After Ctrl+Z the subscription is a new one, which did not deliver the unprinted event
            // and cannot step back over it. Set the stream's version by hand.
            position => position.with(stream, *version),
        }
    }

    /// Describes the events that are left, unless the command has caught up.
    fn left(&self) -> Option<String> {
        let position = self.position();
        let streams = self.at_start.iter();
        let left = streams.map(|(name, last)| (last + 1).saturating_sub(position.next(name)));
        match left.sum::<u64>() {
            0 if self.has_failed && !self.events.is_caught_up() => {
                Some("the store did not answer the last request".to_owned())
            }
            0 => None,
            left => Some(format!(
                "{left} of the events that existed at the start are unread"
            )),
        }
    }
}

impl Action for Tail {
    fn check(&mut self) -> Result<(), Failure> {
        if let Some(path) = &self.position {
            self.saved = position_file::load(path)?;
        }
        Ok(())
    }

    fn timed_out(&self, limit: Duration) -> Result<Answer, Failure> {
        match self.finish()? {
            None => self.follow.timed_out(None, limit),
            Some(left) => Err(Failure::new(
                Exit::Timeout,
                format!("timeout: not caught up within {limit:?}: {left}; raise --timeout"),
            )),
        }
    }

    async fn run(
        &self,
        store: Store,
        visitor: &Visitor,
        settings: &Visit,
    ) -> Result<Answer, Failure> {
        let mut signals = Signals::new().map_err(not_started)?;
        let is_read = tokio::select! {
            followed = self.follow(store, visitor, settings) => followed,
            _ = signals.next() => Ok(true),
        };
        let left = self.finish();
        if let (true, Some(left)) = (is_read?, left?) {
            console::note(format_args!("stopped before catching up: {left}"));
        }
        Ok(Answer::printed())
    }
}

impl Tail {
    /// Prints events until `--count` is reached. Returns `false` if nobody reads them any more.
    async fn follow(
        &self,
        store: Store,
        visitor: &Visitor,
        settings: &Visit,
    ) -> Result<bool, Failure> {
        let mut suspend = suspend::requests().map_err(not_started)?;
        let mut reader = self.reader.lock().await;
        let reader = reader.insert(self.subscribe(&store).await?);
        self.save(reader)?;
        let mut left = self.follow.begin(None).unwrap_or(u64::MAX);
        let (mut later_visit, mut printing, mut saved) = (None, None, Instant::now());
        while left > 0 {
            // `step` waits for an event and prints it. Ctrl+Z drops `step`, so an unfinished print
            // is kept outside of it, in `printing`, and the next `step` resumes it.
            let step = async {
                let printing = match &mut printing {
                    Some(printing) => printing,
                    None => {
                        let event = reader.events.next().await?;
                        reader.unprinted = Some((event.stream.clone(), event.version));
                        printing.insert(Box::pin(print(vec![event], settings.json)))
                    }
                };
                printing.await
            };
            let printed = tokio::select! {
                printed = step => printed,
                _ = suspend.recv() => {
                    let visitor = later_visit.as_ref().unwrap_or(visitor);
                    let next = suspend::until_continued(visitor, settings).await?;
                    let store = Store::open(&*later_visit.insert(next), store.name()).await?;
                    let position = reader.events.position().clone();
                    reader.events = store.subscribe(self.selection(), position);
                    continue;
                }
            };
            reader.has_failed = printed.is_err();
            match printed {
                Ok(true) => (left, printing, reader.unprinted) = (left - 1, None, None),
                Ok(false) => return Ok(false),
                Err(
                    error @ (StoreError::NotConnected
                    | StoreError::Shrunk { .. }
                    | StoreError::TooLarge(_)),
                ) => {
                    return Err(error.into());
                }
                Err(error) => console::warning(error),
            }
            if saved.elapsed() >= SAVE_INTERVAL {
                self.save(reader)?;
                saved = Instant::now();
            }
        }
        Ok(true)
    }

    fn selection(&self) -> Selection {
        let stream = self.stream.as_deref();
        let streams = stream.map_or_else(Selection::all, Selection::stream);
        let types = self.types.iter();
        types.fold(streams, |all, name| all.of_type(name))
    }

    async fn subscribe(&self, store: &Store) -> Result<Reader, Failure> {
        let at_start = match &self.stream {
            Some(name) => {
                let version = store.version(name).await?;
                version.map(|it| (name.clone(), it)).into_iter().collect()
            }
            None => store.streams().await?,
        };
        let position = match (&self.saved, self.stream.as_ref().zip(self.from)) {
            (Some(saved), _) => saved.clone(),
            (None, Some((stream, from))) => {
                let next = at_start.get(stream).map_or(0, |last| last + 1);
                if from > next {
                    return Err(Failure::usage(format!(
                        "--from {from} is past the end of {stream:?}: its next version is {next}"
                    )));
                }
                Position::start().with(stream, from)
            }
            (None, None) if self.from_start => Position::start(),
            (None, None) => store.end(&self.selection()).await?,
        };
        Ok(Reader {
            events: store.subscribe(self.selection(), position),
            unprinted: None,
            at_start,
            has_failed: false,
        })
    }

    fn save(&self, reader: &Reader) -> Result<(), Failure> {
        match &self.position {
            Some(path) => position_file::save(path, &reader.position()),
            None => Ok(()),
        }
    }

    /// Saves the position after the command has stopped following, and returns [`Reader::left`].
    fn finish(&self) -> Result<Option<String>, Failure> {
        match self.reader.try_lock().ok().and_then(|mut it| it.take()) {
            Some(reader) => self.save(&reader).map(|()| reader.left()),
            None => Ok(Some("no event was read".to_owned())),
        }
    }
}

fn not_started(error: std::io::Error) -> Failure {
    Failure::new(Exit::NotStarted, error)
}
