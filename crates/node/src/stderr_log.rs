//! The log of a program that has installed no subscriber of `tracing`.

use std::fmt::{self, Write as _};
use std::io::{self, Write as _};

use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::NoSubscriber;
use tracing::{Event, Level, Metadata, Subscriber};

use crate::term::escape_if;

/// Returns whether events of `tracing` go nowhere.
pub(crate) fn is_needed() -> bool {
    tracing::dispatcher::get_default(|current| current.is::<NoSubscriber>())
}

/// Writes the events from `INFO` up to stderr from now on, unless there is a subscriber.
pub(crate) fn install() {
    if is_needed() {
        // Ignore an error: it means that another thread has just installed a subscriber.
        let _ = tracing::subscriber::set_global_default(Stderr);
    }
}

/// Writes `text` as one line. Unlike `eprintln!`, it does not panic once the reader is gone.
pub(crate) fn write(text: &str) {
    let _ = io::stderr().write_all(line(text).as_bytes());
}

fn line(text: &str) -> String {
    format!("{}\n", escape_if(text.trim_end(), char::is_control))
}

struct Stderr;

impl Subscriber for Stderr {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && *metadata.level() <= Level::INFO
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::INFO)
    }

    fn event(&self, event: &Event<'_>) {
        let metadata = event.metadata();
        let mut text = format!("{} {}:", metadata.level(), metadata.target());
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            let _ = match field.name() {
                "message" => write!(text, " {value:?}"),
                name => write!(text, " {name}={value:?}"),
            };
        });
        write(&text);
    }

    // The methods for spans do nothing, because `enabled` accepts only events.
    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }
    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

#[cfg(test)]
mod tests {
    #[test]
    fn text_stays_text_on_one_line() {
        let line = super::line("é\nERROR \x1b[2J\n");
        assert_eq!(line, "é\\nERROR \\u{1b}[2J\n");
    }
}
