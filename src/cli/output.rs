//! I/O: what a command says: log lines for people on stderr, one JSON object a line for programs on stdout.

use std::fmt;
use std::io;
use std::net::IpAddr;

use beamlink::throttle::Throttle;
use serde::Serialize;
use tracing::field::Field;
use tracing::{Level, Subscriber};
use tracing_subscriber::field::MakeExt as _;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::{Writer, debug_fn};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Layer, Registry};

use super::terminal::is_in_colour;
use super::{console, foreign};

/// Something worth telling, with the fields of its JSON object.
#[derive(Debug, Serialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub(crate) enum Notice {
    /// The node listens, is registered, and tells others of itself.
    Ready {
        node: String,
        dist_port: u16,
    },
    Nodeup {
        node: String,
        hidden: bool,
    },
    Nodedown {
        node: String,
        hidden: bool,
        reason: String,
    },
    Refused {
        /// None: it did not come as far as a name.
        node: Option<String>,
        /// None: nowhere, or many.
        address: Option<String>,
        reason: &'static str,
        /// `None` for a repetition of an earlier one.
        message: Option<String>,
        count: u64,
    },
    HeartbeatRejected {
        /// None: many.
        source: Option<IpAddr>,
        reason: &'static str,
        /// `None` for a repetition of an earlier one.
        message: Option<String>,
        count: u64,
    },
    /// Our name sorts before that of `node`.
    SortsBefore {
        node: String,
        message: String,
    },
    /// A library on `node` gives work to this node.
    CountsGuests {
        node: String,
        library: String,
        message: String,
    },
    /// ExESDB on `node` has the defect by which guests can erase its store.
    ExesdbDefect {
        node: String,
        message: String,
    },
    /// This node works as a hidden node, because `guest` is visible.
    Hidden {
        guest: Option<String>,
        message: String,
    },
    /// This node was hidden, and connects again as a visible node.
    Visible {
        message: String,
    },
    /// The number of notices that were lost.
    Missed {
        count: u64,
    },
}

impl Notice {
    fn level(&self) -> Level {
        match self {
            Notice::Ready { .. }
            | Notice::Nodeup { .. }
            | Notice::Nodedown { .. }
            | Notice::Visible { .. } => Level::INFO,
            _ => Level::WARN,
        }
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::Ready { node, dist_port } => {
                write!(f, "ready: {node} is listening on port {dist_port}")
            }
            Notice::Nodeup { node, hidden } => write!(f, "nodeup: {node}{}", hidden_mark(*hidden)),
            Notice::Nodedown {
                node,
                hidden,
                reason,
            } => {
                write!(f, "nodedown: {node}{}: {reason}", hidden_mark(*hidden))
            }
            Notice::Refused {
                node,
                address,
                reason,
                message,
                count,
            } => {
                let node = node.as_deref().unwrap_or("an unknown node");
                let address = address.as_deref().unwrap_or("an unknown address");
                write!(
                    f,
                    "no connection with {node} at {address}: {}",
                    told(message, reason, *count)
                )
            }
            Notice::HeartbeatRejected {
                source,
                reason,
                message,
                count,
            } => {
                let source = source.map_or_else(|| "many sources".to_owned(), |ip| ip.to_string());
                write!(
                    f,
                    "heartbeat rejected from {source}: {}",
                    told(message, reason, *count)
                )
            }
            Notice::SortsBefore { message, .. }
            | Notice::CountsGuests { message, .. }
            | Notice::ExesdbDefect { message, .. }
            | Notice::Hidden { message, .. }
            | Notice::Visible { message } => f.write_str(message),
            Notice::Missed { count } => write!(
                f,
                "{count} events were dropped, because they arrived too fast"
            ),
        }
    }
}

fn hidden_mark(hidden: bool) -> &'static str {
    if hidden { " (hidden)" } else { "" }
}

fn told(message: &Option<String>, reason: &str, count: u64) -> String {
    match message {
        Some(message) => message.clone(),
        None => format!("{reason}, {count} more"),
    }
}

/// A node that comes and goes without a pause must not fill the disk. A thousand nodes may come at once.
static LOGGED: Throttle = Throttle::with_most(2_000);

/// Writes to the log what happened, unless very much happens.
pub(crate) fn log(level: Level, event: &dyn fmt::Display) {
    match (LOGGED.pass(), level) {
        (Some(withheld), Level::WARN) => tracing::warn!(withheld, "{event}"),
        (Some(withheld), _) => tracing::info!(withheld, "{event}"),
        (None, _) => {}
    }
}

/// Where notices go.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Output {
    pub(crate) json: bool,
}

impl Output {
    /// Writes `notice` to the log, and with `json` to stdout.
    ///
    /// # Errors
    /// Stdout is closed or full: whoever wanted the events is gone.
    pub(crate) fn tell(self, notice: &Notice) -> io::Result<()> {
        log(notice.level(), notice);
        self.print(notice)
    }

    /// Does what [`Output::tell`] does, without the log.
    pub(crate) fn print(self, notice: &Notice) -> io::Result<()> {
        if !self.json {
            return Ok(());
        }
        let line = foreign::json(notice)? + "\n";
        console::try_print(&line)
    }
}

/// A layer that takes spans.
pub(crate) type SpanLayer = Box<dyn Layer<Registry> + Send + Sync>;

/// Starts the log on stderr, in colour on a terminal unless `NO_COLOR` is set.
pub(crate) fn start_log(filter: &str, format: LogFormat) {
    start_log_with(None, filter, format, io::stderr);
}

/// The same by way of `stderr`; spans go to `spans`, whatever is logged.
pub(crate) fn start_log_with(
    spans: Option<SpanLayer>,
    filter: &str,
    format: LogFormat,
    stderr: impl for<'a> MakeWriter<'a> + Send + Sync + 'static,
) {
    let filter = EnvFilter::new(filter);
    let subscriber = tracing_subscriber::registry().with(spans);
    match format {
        LogFormat::Text => {
            let log = text_lines(stderr, is_in_colour(&io::stderr()));
            subscriber.with(log.with_filter(filter)).init();
        }
        LogFormat::Json => subscriber
            .with(json_lines(stderr).with_filter(filter))
            .init(),
    }
}

fn text_lines<S, W>(to: W, in_colour: bool) -> impl Layer<S>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    tracing_subscriber::fmt::layer()
        .with_writer(to)
        .with_ansi(in_colour)
        .with_target(false)
        .fmt_fields(debug_fn(write_field).delimited(" "))
}

fn json_lines<S, W>(to: W) -> impl Layer<S>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    tracing_subscriber::fmt::layer()
        .with_writer(SafeJson(to))
        .json()
        .flatten_event(true)
}

/// Writes one field of a log line. Its value may come from a peer.
fn write_field(to: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug) -> fmt::Result {
    let value = foreign::without_passwords(&format!("{value:?}"));
    let value = foreign::line(&value);
    match field.name() {
        "message" => to.write_str(&value),
        name if to.has_ansi_escapes() => write!(to, "\x1b[3m{name}\x1b[0m\x1b[2m=\x1b[0m{value}"),
        name => write!(to, "{name}={value}"),
    }
}

/// Escapes the JSON that is written to `W`, a whole line at a time.
#[derive(Debug)]
struct SafeJson<W>(W);

impl<'a, M: MakeWriter<'a>> MakeWriter<'a> for SafeJson<M> {
    type Writer = SafeJson<M::Writer>;

    fn make_writer(&'a self) -> Self::Writer {
        SafeJson(self.0.make_writer())
    }
}

impl<W: io::Write> io::Write for SafeJson<W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let line_text = foreign::without_passwords(&String::from_utf8_lossy(line));
        let safe = foreign::safe_json(&line_text);
        self.0.write_all(safe.as_bytes())?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// How log lines look.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum LogFormat {
    /// For people.
    #[default]
    Text,
    /// One JSON object a line.
    Json,
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Sender, channel};

    use super::*;

    struct Lines(Sender<Vec<u8>>);

    impl io::Write for Lines {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            self.0.send(line.to_vec()).map_err(io::Error::other)?;
            Ok(line.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// The log line for text that a peer made up.
    fn logged(format: LogFormat) -> String {
        let (lines, log) = channel();
        let subscriber = tracing_subscriber::registry();
        let writer = move || Lines(lines.clone());
        let hostile = "a\u{1b}[2J\u{202e}b\nINFO nodeup: c http://me:hush@d/";
        let log_it = || tracing::info!(name = hostile, reason = %hostile, "nodeup: {hostile}");
        match format {
            LogFormat::Text => {
                let subscriber = subscriber.with(text_lines(writer, false));
                tracing::subscriber::with_default(subscriber, log_it);
            }
            LogFormat::Json => {
                let subscriber = subscriber.with(json_lines(writer));
                tracing::subscriber::with_default(subscriber, log_it);
            }
        }
        String::from_utf8(log.try_iter().flatten().collect()).unwrap()
    }

    #[test]
    fn text_of_a_peer_stays_in_its_line() {
        let line = logged(LogFormat::Text);
        let safe = r"a\u{1b}[2J\u{202e}b\nINFO nodeup: c http://***@d/";
        assert_eq!(line.matches(safe).count(), 3, "{line:?}");
        assert!(
            line.ends_with('\n') && line.lines().count() == 1,
            "{line:?}"
        );

        let line = logged(LogFormat::Json);
        let told: serde_json::Value = serde_json::from_str(&line).unwrap();
        assert!(
            told["reason"]
                .as_str()
                .unwrap()
                .starts_with("a\u{1b}[2J\u{202e}b\nINFO"),
            "{line}"
        );
        assert!(
            line.contains("\\u202e") && !line.contains("hush") && line.lines().count() == 1,
            "{line:?}"
        );
    }
}
