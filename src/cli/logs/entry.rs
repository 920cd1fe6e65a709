//! One log event, as text and as JSON.

use beamlink::NodeName;
use beamlink::otp::chardata;
use beamlink::otp::logger::Level;
use beamlink::term::{Pid, Term};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Map, Value, json};

use crate::cli::visit::json::json as as_json;
use crate::cli::{foreign, terminal};

pub(super) struct Entry<'a> {
    level: Level,
    time: Option<Timestamp>,
    pid: Option<&'a Pid>,
    metadata: Map<String, Value>,
    message: String,
    /// Whether the node logs only through handlers whose masking we cannot apply.
    pub(super) is_unmasked: bool,
}

impl Entry<'_> {
    /// Reads `{Level, Microseconds, Pid, Metadata, Text}`, which may end with `unmasked`. Time and
    /// pid can be any term.
    pub(super) fn read(term: &Term) -> Entry<'_> {
        let part = |index| term.as_tuple().and_then(|parts| parts.get(index));
        let level = part(0).and_then(Term::as_atom).and_then(Level::from_name);
        let time = part(1).and_then(Term::as_int);
        let metadata = part(3).and_then(Term::as_list).unwrap_or_default().iter();
        let metadata = metadata.filter_map(|pair| match pair.as_tuple()? {
            [key, value] => Some((key.as_atom()?.to_owned(), as_json(value))),
            _ => None,
        });
        let mut message = part(4).and_then(chardata::unicode).unwrap_or_default();
        message.truncate(message.trim_end().len());
        Entry {
            level: level.unwrap_or(Level::Info),
            time: time.and_then(|time| Timestamp::from_microsecond(time).ok()),
            pid: part(2).and_then(Term::as_pid),
            metadata: metadata.collect(),
            message,
            is_unmasked: part(5).and_then(Term::as_atom) == Some("unmasked"),
        }
    }

    /// Returns `12:00:00.000 key=value [info] message`. Further lines are indented, so that none of
    /// them looks like another event.
    pub(super) fn text(&self, zone: &TimeZone, in_colour: bool) -> String {
        let time = match self.time {
            Some(time) => format!("{:.3}", zone.to_datetime(time).time()),
            None => "--:--:--.---".to_owned(),
        };
        let level = format!("[{}]", self.level);
        let level = match self.level {
            Level::Warning if in_colour => terminal::hint(&level).to_string(),
            severe if in_colour && severe >= Level::Error => terminal::fault(&level).to_string(),
            _ => level,
        };
        let message = foreign::lines(&self.message).replace('\n', "\n    ");
        let pairs = self.metadata.iter().map(|(key, value)| match value {
            Value::String(text) => format!(" {}={}", word(key), word(text)),
            value => format!(" {}={value}", word(key)),
        });
        format!("{time}{} {level} {message}", pairs.collect::<String>())
    }

    pub(super) fn json(&self, node: &NodeName) -> String {
        let own_pid = self.pid.filter(|pid| pid.node == *node.atom());
        let object = json!({
            "time": self.time.map(|time| format!("{time:.6}")),
            "level": self.level.as_str(),
            "node": node.as_str(),
            "pid": own_pid.map(|pid| format!("<0.{}.{}>", pid.id, pid.serial)),
            "metadata": self.metadata,
            "message": self.message,
        });
        foreign::safe_json(&object.to_string())
    }
}

/// Returns `text`, in quotes if it could be mistaken for more than one value.
fn word(text: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_graphic() && !"\"=[".contains(letter);
    if text.chars().all(is_plain) {
        return text.to_owned();
    }
    foreign::line(&format!("{text:?}")).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_can_neither_forge_an_event_nor_control_the_terminal() {
        let term = r#"{error, 1500000, x, [{id, <<"F1">>}, {n, 2}, {user, <<"a [b]\n">>}],
            <<"a\e[2J\n00:00:02.000 [info] b\n">>}"#;
        let term = Term::parse_erlang(term).unwrap();
        let entry = Entry::read(&term);
        assert_eq!(
            entry.text(&TimeZone::UTC, false),
            "00:00:01.500 id=F1 n=2 user=\"a [b]\\n\" [error] a\\u{1b}[2J\n    \
             00:00:02.000 [info] b"
        );
        assert_eq!(
            entry.json(&"a@b".parse().unwrap()),
            concat!(
                r#"{"level":"error","message":"a\u001b[2J\n00:00:02.000 [info] b","#,
                r#""metadata":{"id":"F1","n":2,"user":"a [b]\n"},"#,
                r#""node":"a@b","pid":null,"time":"1970-01-01T00:00:01.500000Z"}"#
            )
        );
    }

    #[test]
    fn an_event_without_a_valid_time_is_shown() {
        let term = Term::parse_erlang("{info, 9000000000000000000, x, [], <<\"a\">>}").unwrap();
        let text = Entry::read(&term).text(&TimeZone::UTC, false);
        assert_eq!(text, "--:--:--.--- [info] a");
    }
}
