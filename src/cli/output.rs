//! I/O: the log of a command on stderr, as lines for people or as JSON.

use std::fmt;
use std::io;

use serde::Serialize;
use tracing::Subscriber;
use tracing::field::Field;
use tracing_subscriber::field::MakeExt as _;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::{Writer, debug_fn};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Layer, Registry};

use super::terminal::is_in_colour;
use super::{foreign, stdio};

/// A layer that takes spans.
pub(crate) type SpanLayer = Box<dyn Layer<Registry> + Send + Sync>;

/// Starts the log on stderr, in colour on a terminal unless `NO_COLOR` is set.
pub(crate) fn start_log(filter: &str, format: LogFormat) {
    start_log_with(None, filter, format, stdio::stderr);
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
