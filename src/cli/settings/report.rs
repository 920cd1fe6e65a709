//! The output of `--print-config`: every effective value with its origin.

use std::fmt;

use beamlink::term::{Term, from_term};
use beamlink_node::settings::report::{self, Row};
use serde_json::{Map, Value, json};

use super::origin::Origin;
use super::table::{self, Setting};

/// The rows of all settings that were read.
#[derive(Debug)]
pub(crate) struct Report(pub(super) report::Report);

impl Report {
    pub(super) fn origin(&self, setting: &Setting) -> Option<Origin> {
        self.0.origin(setting)
    }

    /// `{"name": {"value": …, "source": "env", "origin": "env BEAMLINK_NAME"}, …}`; `also` has further
    /// values that are in use.
    pub(crate) fn json(&self) -> Value {
        let entry = |row: &Row| {
            let mut entry = json!({
                "value": as_json(&row.value),
                "source": row.origin.kind(),
                "origin": row.origin.to_string(),
            });
            if let Some(also) = &row.also {
                entry["also"] = as_json(also);
            }
            (row.key.to_owned(), entry)
        };
        Value::Object(self.rows().map(entry).collect::<Map<_, _>>())
    }

    /// Returns a report with only the rows of `settings`, and without those that have no value.
    pub(super) fn only(mut self, settings: &[&Setting]) -> Report {
        self.0
            .0
            .retain(|row| ![Value::Null, json!([])].contains(&as_json(&row.value)));
        self.0
            .0
            .retain(|row| settings.iter().any(|it| it.key == row.key));
        self
    }

    /// Returns the rows in the order in which they are shown: first those that are not settings of
    /// `join`, and then those of `join`, in the order of the settings table.
    fn rows(&self) -> impl Iterator<Item = &Row> {
        let settings = || table::ALL.iter().copied().flatten();
        let is_other = move |row: &&Row| settings().all(|setting| setting.key != row.key);
        let of_join = settings().filter_map(|setting| self.0.row(setting));
        self.0.0.iter().filter(is_other).chain(of_join)
    }
}

fn as_json(value: &Term) -> Value {
    from_term(value).unwrap_or_default()
}

fn values_of(row: &Row) -> String {
    let all = std::iter::once(&row.value).chain(&row.also);
    all.map(|value| shown(&as_json(value)))
        .collect::<Vec<_>>()
        .join(",")
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = |text: fn(&Row) -> String| {
            self.rows()
                .map(|row| text(row).chars().count())
                .max()
                .unwrap_or(0)
        };
        let keys = width(|row| row.key.to_owned());
        let values = width(values_of).min(40);
        for row in self.rows() {
            let (key, value, origin) = (row.key, values_of(row), &row.origin);
            writeln!(f, "{key:keys$}  {value:values$}  {origin}")?;
        }
        Ok(())
    }
}

fn shown(value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::String(text) => text.clone(),
        Value::Array(items) if items.is_empty() => "-".into(),
        Value::Array(items) => items.iter().map(shown).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}
