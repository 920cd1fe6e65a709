//! `beamlink events append`.

use std::cell::{Cell, RefCell};
use std::io::{self, BufReader, IsTerminal as _, Seek as _, SeekFrom};
use std::sync::Arc;
use std::time::{Duration, Instant};

use beamlink::eventstore::{AppendError, Expected, NewEvent, Payload, Store, StoreError};
use beamlink::node::Visitor;
use serde_json::json;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};

use super::action::Action;
use super::backup::duplicate;
use super::input::{self, Refusal};
use super::line;
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::signals::Signals;
use crate::cli::visit::pids::{self, Pids};
use crate::cli::visit::{AT_ONCE, Answer, Failure, words};
use crate::cli::{console, limits, stdio};

/// The most events of one request. The store applies nothing else while it writes them.
const BATCH: usize = 20;

#[derive(clap::Args)]
pub(super) struct Append {
    /// The stream
    stream: String,
    /// The type of the event. Without it, events are read from stdin
    #[arg(value_name = "TYPE")]
    event_type: Option<String>,
    /// A JSON object, which is stored as a string, or an Elixir or Erlang term [default: %{}]
    #[arg(allow_negative_numbers = true)]
    data: Option<String>,
    /// The metadata, written as DATA is [default: %{}]
    #[arg(short, long, requires = "event_type")]
    metadata: Option<String>,
    /// The id of the event [default: a new UUID]
    #[arg(long, requires = "event_type")]
    id: Option<String>,
    /// The version of the stream's last event, or any, none or exists
    #[arg(short, long, value_name = "VERSION", default_value = "any", value_parser = expected, allow_negative_numbers = true)]
    expect: Expected,
    /// Accept lines that were read from several streams
    #[arg(long, conflicts_with = "event_type")]
    merge: bool,
    #[arg(skip)]
    stored: Cell<u64>,
    /// The number of events that were in their place already, in a repeated copy.
    #[arg(skip)]
    skipped: Cell<u64>,
    /// The events of the request that is under way, and the number of the last line that was sent.
    #[arg(skip)]
    pending: RefCell<(Vec<NewEvent>, u64)>,
    #[arg(skip = Instant::now())]
    begun: Instant,
    /// The value of `--timeout`.
    #[arg(skip)]
    limit: Cell<Option<Duration>>,
    #[arg(skip)]
    as_json: Cell<bool>,
}

fn expected(text: &str) -> Result<Expected, &'static str> {
    match text {
        "any" => Ok(Expected::Any),
        "none" | "-1" => Ok(Expected::NoStream),
        "exists" => Ok(Expected::Exists),
        _ => text
            .parse()
            .map(Expected::Version)
            .map_err(|_| "expected a version (0 or higher), any, none or exists"),
    }
}

fn payload(word: Option<&str>, pids: &Pids) -> Result<Payload, Failure> {
    let Some(word) = word else {
        return Ok(Payload::default());
    };
    let mut text = Payload::from(beamlink::term::Term::from(word));
    text.content_type = Payload::JSON;
    if word.trim_start().starts_with('{') && text.as_json().is_some() {
        return Ok(text);
    }
    words::term_with(word, pids).map(Payload::from)
}

/// Refuses a file with lines of several streams before any is stored. A pipe can be read only once.
fn check_streams() -> Result<(), Failure> {
    let check = || {
        let mut file = duplicate(io::stdin())?;
        if !file.metadata()?.is_file() {
            return Ok(Ok(()));
        }
        let start = file.stream_position()?;
        let read = input::read(BufReader::new(&file), false, &mut |_, _| true);
        file.seek(SeekFrom::Start(start)).map(|_| read)
    };
    match check() {
        Ok(Err(Refusal::Streams(message))) => Err(Failure::usage(message)),
        Ok(_) => Ok(()),
        Err(error) => Err(Failure::usage(format!("cannot read stdin: {error}"))),
    }
}

impl Action for Append {
    fn acts(&self) -> bool {
        true
    }

    fn check(&mut self) -> Result<(), Failure> {
        if self.event_type.is_none() {
            if std::io::stdin().is_terminal() {
                return Err(Failure::usage(
                    "specify TYPE and DATA, or pipe JSON lines into the command",
                ));
            }
            return if self.merge { Ok(()) } else { check_streams() };
        }
        self.event(&Pids::default()).map(drop)
    }

    fn timed_out(&self, limit: Duration) -> Result<Answer, Failure> {
        Err(self.interrupted(&format!("timed out after {limit:?}")))
    }

    async fn run(
        &self,
        store: Store,
        visitor: &Visitor,
        settings: &Visit,
    ) -> Result<Answer, Failure> {
        self.as_json.set(settings.json);
        self.limit.set(settings.timeout);
        let event = pids::on_node(visitor, AT_ONCE, |pids| self.event(pids)).await?;
        let mut signals = Signals::new().map_err(|error| Failure::new(Exit::NotStarted, error))?;
        tokio::select! {
            answer = self.append_all(&store, event) => answer,
            signal = signals.next() => Err(self.interrupted(&format!("stopped by {signal}"))),
        }
    }
}

impl Append {
    /// Returns the event that the arguments describe, or `None` if the events come from stdin.
    fn event(&self, pids: &Pids) -> Result<Option<NewEvent>, Failure> {
        let Some(event_type) = &self.event_type else {
            return Ok(None);
        };
        let mut event = NewEvent::from_payload(event_type, payload(self.data.as_deref(), pids)?);
        event.metadata = payload(self.metadata.as_deref(), pids)?;
        event.id = self.id.clone().unwrap_or(event.id);
        Ok(Some(event))
    }

    async fn append_all(&self, store: &Store, event: Option<NewEvent>) -> Result<Answer, Failure> {
        // Read the stream's version first, so that we can tell stored events from those that were
        // present already. An append with an exact version also succeeds if the stream has the same
        // events at that version.
        let existing = match self.expect {
            Expected::NoStream | Expected::Version(_) => store.version(&self.stream).await,
            _ => Ok(None),
        };
        let existing = existing.map_err(|error| self.refused(AppendError::NotStored(error)))?;
        let version = match event {
            Some(event) => {
                let events = vec![(0, event)];
                Some(self.append(store, self.expect, events, existing).await?)
            }
            None => self.append_stdin(store, existing).await?,
        };
        let (stream, done) = (&self.stream, self.done());
        let text = match version.max(version.and(existing)) {
            Some(version) => format!("{done}; {stream} is at version {version}"),
            None => "0 stored: the input has no events".to_owned(),
        };
        let (stored, skipped) = (self.stored.get(), self.skipped.get());
        let value =
            json!({"stream": stream, "stored": stored, "skipped": skipped, "version": version});
        Ok(Answer::new(text, value))
    }

    /// Appends the lines as they arrive, and returns the version of the last one.
    async fn append_stdin(
        &self,
        store: &Store,
        existing: Option<u64>,
    ) -> Result<Option<u64>, Failure> {
        let ((sender, mut lines), merge) = (mpsc::channel(BATCH), self.merge);
        // The semaphore limits the memory of the lines that are read but not yet stored. Each line
        // takes as many permits as its `weight`, and the total is the limit for a single line.
        let (room, tokio) = (Arc::new(Semaphore::new(limits::text())), Handle::current());
        let reading = tokio::task::spawn_blocking(move || {
            input::read(stdio::stdin(), merge, &mut |number, line| {
                let permit = tokio.block_on(room.clone().acquire_many_owned(line.weight as u32));
                sender.blocking_send(((number, line.event), permit)).is_ok()
            })
        });
        let (mut batch, mut version) = (Vec::new(), None);
        while lines.recv_many(&mut batch, BATCH).await > 0 {
            let expected = match (self.expect, version) {
                (Expected::NoStream | Expected::Version(_), Some(last)) => Expected::Version(last),
                (expected, _) => expected,
            };
            let (batch, _permits): (_, Vec<_>) = batch.drain(..).unzip();
            version = Some(self.append(store, expected, batch, existing).await?);
        }
        let read = reading.await;
        match read.unwrap_or_else(|error| Err(Refusal::Line(error.to_string()))) {
            Ok(()) => Ok(version),
            Err(Refusal::Line(message) | Refusal::Streams(message)) => {
                Err(self.failure(Exit::Usage, &message))
            }
        }
    }

    /// Appends numbered lines. `existing` is the version of the stream before the command.
    async fn append(
        &self,
        store: &Store,
        expected: Expected,
        lines: Vec<(u64, NewEvent)>,
        existing: Option<u64>,
    ) -> Result<u64, Failure> {
        let last_line = lines.last().map_or(0, |(number, _)| *number);
        let events: Vec<NewEvent> = lines.into_iter().map(|(_, event)| event).collect();
        self.pending.replace((events.clone(), last_line));
        // Give the store 3/4 of the remaining time, so that it times out before the command does.
        // Its error names the version of the stream, and that of the command does not.
        let left = self
            .limit
            .get()
            .map(|it| it.saturating_sub(self.begun.elapsed()));
        let store = left.map_or_else(|| store.clone(), |left| store.with_timeout(left * 3 / 4));
        let version = store.append(&self.stream, expected, &events).await;
        let version = version.map_err(|error| self.refused(error))?;
        self.pending.replace((Vec::new(), last_line));
        let count = events.len() as u64;
        let stored = existing.map_or(count, |last| version.saturating_sub(last).min(count));
        self.stored.update(|all| all + stored);
        self.skipped.update(|all| all + count - stored);
        Ok(version)
    }

    fn refused(&self, error: AppendError) -> Failure {
        match error {
            AppendError::Unknown { .. } => self.unknown(error.to_string()),
            AppendError::NotStored(StoreError::Name { .. }) => Failure::usage(error),
            _ => self.failure(Exit::Remote, &error.to_string()),
        }
    }

    fn interrupted(&self, cause: &str) -> Failure {
        let (is_pending, last_line) = {
            let (events, last_line) = &*self.pending.borrow();
            (!events.is_empty(), *last_line)
        };
        let message = match last_line {
            _ if is_pending => {
                return self.unknown(format!(
                    "outcome unknown, events may be stored now or later: {cause}; read the stream \
                     before you append again"
                ));
            }
            0 => format!("{cause}; nothing was sent"),
            line => format!("{cause}; nothing after line {line} of stdin was sent"),
        };
        self.failure(Exit::Timeout, &message)
    }

    /// Prints the events whose outcome is unknown. Their ids may exist nowhere else.
    fn unknown(&self, mut message: String) -> Failure {
        let (events, last_line) = self.pending.take();
        let Some(first) = events.first() else {
            return self.failure(Exit::Timeout, &message);
        };
        let lines: String = events.iter().map(|it| line::pending(it) + "\n").collect();
        let place = if self.as_json.get() {
            "in \"output\""
        } else {
            console::print(&lines);
            "on stdout"
        };
        message += &format!("; the first id is {}, and the lines are {place}", first.id);
        if last_line > 0 {
            message += &format!("; nothing after line {last_line} of stdin was sent");
        }
        self.failure(Exit::Timeout, &message).with_output(lines)
    }

    fn done(&self) -> String {
        match (self.stored.get(), self.skipped.get()) {
            (stored, 0) => format!("{stored} stored"),
            (stored, skipped) => format!("{stored} stored, {skipped} already present"),
        }
    }

    fn failure(&self, exit: Exit, message: &str) -> Failure {
        match self.stored.get() + self.skipped.get() {
            0 => Failure::new(exit, message),
            _ => Failure::new(exit, format!("{}, then: {message}", self.done())),
        }
    }
}
