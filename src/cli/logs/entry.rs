//! One log event, as text and as JSON.

use beamlink::NodeName;
use beamlink::otp::chardata;
use beamlink::otp::logger::Level;
use beamlink::term::{Pid, Term};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::json;

use crate::cli::{foreign, terminal};

pub(super) struct Entry<'a> {
    level: Level,
    time: Option<Timestamp>,
    pid: Option<&'a Pid>,
    message: String,
}

impl Entry<'_> {
    /// Reads `{Level, Microseconds, Pid, Text}`. The process that logs can set time and pid to any term.
    pub(super) fn read(term: &Term) -> Entry<'_> {
        let part = |index| term.as_tuple().and_then(|parts| parts.get(index));
        let level = part(0).and_then(Term::as_atom).and_then(Level::from_name);
        let time = part(1).and_then(Term::as_int);
        let mut message = part(3).and_then(chardata::unicode).unwrap_or_default();
        message.truncate(message.trim_end().len());
        Entry {
            level: level.unwrap_or(Level::Info),
            time: time.and_then(|time| Timestamp::from_microsecond(time).ok()),
            pid: part(2).and_then(Term::as_pid),
            message,
        }
    }

    /// Returns `12:00:00.000 [info] message`. Further lines are indented, so that none of them looks like another event.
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
        format!("{time} {level} {message}")
    }

    pub(super) fn json(&self, node: &NodeName) -> String {
        let own_pid = self.pid.filter(|pid| pid.node == *node.atom());
        let object = json!({
            "time": self.time.map(|time| format!("{time:.6}")),
            "level": self.level.as_str(),
            "node": node.as_str(),
            "pid": own_pid.map(|pid| format!("<0.{}.{}>", pid.id, pid.serial)),
            "message": self.message,
        });
        foreign::safe_json(&object.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_can_neither_forge_an_event_nor_control_the_terminal() {
        let term = r#"{error, 1500000, x, <<"a\e[2J\n00:00:02.000 [info] b\n">>}"#;
        let term = Term::parse_erlang(term).unwrap();
        let entry = Entry::read(&term);
        assert_eq!(
            entry.text(&TimeZone::UTC, false),
            "00:00:01.500 [error] a\\u{1b}[2J\n    00:00:02.000 [info] b"
        );
        assert_eq!(
            entry.json(&"a@b".parse().unwrap()),
            r#"{"level":"error","message":"a\u001b[2J\n00:00:02.000 [info] b","node":"a@b","pid":null,"time":"1970-01-01T00:00:01.500000Z"}"#
        );
    }

    #[test]
    fn an_event_without_a_valid_time_is_shown() {
        let term = Term::parse_erlang("{info, 9000000000000000000, x, <<\"a\">>}").unwrap();
        let text = Entry::read(&term).text(&TimeZone::UTC, false);
        assert_eq!(text, "--:--:--.--- [info] a");
    }
}
