//! Every effective value with its origin.

use serde::Serialize;

use super::origin::Origin;
use super::table::Setting;
use crate::term::{Term, to_term};

/// One row for each setting that was read. Secrets are shown as fingerprints.
#[derive(Debug, Default)]
pub struct Report(pub Vec<Row>);

#[derive(Debug)]
pub struct Row {
    pub key: &'static str,
    pub value: Term,
    /// Further values that are in use.
    pub also: Option<Term>,
    pub origin: Origin,
}

impl Report {
    pub fn note(&mut self, setting: &Setting, value: &impl Serialize, origin: Origin) {
        self.add(setting.key, value, origin);
    }

    /// Adds a row under any key.
    pub fn add(&mut self, key: &'static str, value: &impl Serialize, origin: Origin) {
        self.0.retain(|row| row.key != key);
        self.0.push(Row {
            key,
            value: to_term(value).unwrap_or(Term::atom("nil")),
            also: None,
            origin,
        });
    }

    /// Adds further values that are in use to the one that was noted for `setting`.
    pub fn note_also(&mut self, setting: &Setting, also: &impl Serialize) {
        if let Some(row) = self.0.iter_mut().find(|row| row.key == setting.key) {
            row.also = to_term(also).ok();
        }
    }

    /// Notes a secret by its fingerprint, which is the text of [`crate::Cookie`] and
    /// [`crate::GossipSecret`].
    pub fn note_secret(&mut self, setting: &Setting, secret: &impl ToString, origin: Origin) {
        self.note(setting, &secret.to_string(), origin);
    }

    pub fn unset(&mut self, setting: &Setting) {
        self.note(setting, &(), Origin::Default);
    }

    pub fn origin(&self, setting: &Setting) -> Option<Origin> {
        self.row(setting).map(|row| row.origin.clone())
    }

    pub fn row(&self, setting: &Setting) -> Option<&Row> {
        self.0.iter().find(|row| row.key == setting.key)
    }
}
