//! Shows the continuous backup in the metrics, in the warnings of `/readyz`, and on the page.

use std::collections::BTreeSet;
use std::time::Duration;

use beamlink::doctor::Loss;
use beamlink::eventstore::{BackupDirectory, BackupStatus};
use serde::{Deserialize, Serialize};

use super::exposition::{Exposition, Kind};

/// The age from which a backup counts as old. The alert `BeamlinkBackupOld` has the same limit.
const OLD: Duration = Duration::from_secs(60);

/// The backup of one store, as in [`BackupStatus`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Backup {
    store: String,
    /// In seconds; `None` until the first copy is complete.
    age: Option<f64>,
    missing_events: Option<u64>,
    overwritten_events: Option<u64>,
    error: Option<String>,
    /// What to do about the missing events, and about the overwritten ones.
    #[serde(skip)]
    advice: [Option<String>; 2],
}

impl From<BackupStatus> for Backup {
    fn from(status: BackupStatus) -> Backup {
        Backup {
            advice: [status.loss_advice(), status.overwrite_advice()],
            store: status.store,
            age: status.age.map(|age| age.as_secs_f64()),
            missing_events: status.missing_events,
            overwritten_events: status.overwritten_events,
            error: status.error,
        }
    }
}

impl Backup {
    /// Returns the warnings, each of which continues "This node is".
    pub(super) fn warnings(&self) -> impl Iterator<Item = String> + use<> {
        let store = match self.store.as_str() {
            "" => "any store",
            store => store,
        };
        let cause = self.error.as_ref().map(|error| format!(": {error}"));
        let cause = cause.unwrap_or_default();
        let old = match self.age {
            None => Some(format!("still without a complete backup of {store}{cause}")),
            Some(age) if age > OLD.as_secs_f64() => Some(format!(
                "{age:.0} s behind with the backup of {store}{cause}"
            )),
            Some(_) => None,
        };
        let kept = |count: Option<u64>, verb, advice: &Option<String>| {
            let (count, advice) = count.zip(advice.as_ref())?;
            Some(format!(
                "keeping saved events that {store} {verb}, {count} in all: {advice}"
            ))
        };
        let missing = kept(self.missing_events, "lacks", &self.advice[0]);
        let overwritten = kept(self.overwritten_events, "has overwritten", &self.advice[1]);
        missing.into_iter().chain(old).chain(overwritten)
    }
}

/// Returns a loss for each store that lacks events of `backup`, or is among the `erased` ones.
pub(super) fn losses(backup: Option<&BackupDirectory>, erased: &BTreeSet<&str>) -> Vec<Loss> {
    let statuses = Vec::from_iter(backup.into_iter().flat_map(BackupDirectory::status));
    let lacking = statuses
        .iter()
        .filter(|status| status.missing_events > Some(0));
    let lacking = BTreeSet::from_iter(lacking.map(|status| status.store.as_str()));
    let loss = |store: &&str| {
        let status = statuses.iter().find(|status| status.store == *store);
        let directory = status.and(backup).map(BackupDirectory::path);
        Loss {
            store: (*store).to_owned(),
            directory: directory.map(|path| path.to_string_lossy().into_owned()),
            missing_events: status.and_then(|status| status.missing_events).unwrap_or(0),
            had_one_member: false,
        }
    };
    lacking.union(erased).map(loss).collect()
}

/// Adds the metrics of `backups`, if there are any.
pub(super) fn metrics(page: &mut Exposition, backups: &[Backup]) {
    if backups.is_empty() {
        return;
    }
    let help = "Time since the backup had all of the store; +Inf until its first copy is complete.";
    page.metric("beamlink_backup_age_seconds", Kind::Gauge, help);
    for backup in backups {
        let age = backup.age.unwrap_or(f64::INFINITY);
        page.sample(&[("store", &backup.store)], age);
    }
    let help = "Saved events that the store has lost; absent while that is unknown.";
    page.metric("beamlink_backup_missing_events", Kind::Gauge, help);
    for backup in backups {
        if let Some(count) = backup.missing_events {
            page.sample(&[("store", &backup.store)], count);
        }
    }
    let help = "Saved events that the store has overwritten; absent while that is unknown.";
    page.metric("beamlink_backup_overwritten_events", Kind::Gauge, help);
    for backup in backups {
        if let Some(count) = backup.overwritten_events {
            page.sample(&[("store", &backup.store)], count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_that_was_never_complete_counts_as_old() {
        for (age, missing_events, warnings, samples) in [
            (Some(0.25), Some(0), 0, "0.25 0"),
            (Some(61.0), Some(0), 1, "61 0"),
            (Some(1.0), Some(7), 1, "1 7"),
            (Some(99.0), Some(7), 2, "99 7"),
            (None, None, 1, "+Inf"),
        ] {
            let backup = Backup {
                store: "reg_gh".to_owned(),
                age,
                missing_events,
                overwritten_events: None,
                error: None,
                advice: [(missing_events > Some(0)).then(String::new), None],
            };
            assert_eq!(backup.warnings().count(), warnings, "{backup:?}");
            let mut page = Exposition::default();
            metrics(&mut page, &[backup]);
            let text = page.text();
            let values = text
                .lines()
                .filter_map(|line| line.split_once("\"reg_gh\"} "));
            let values = Vec::from_iter(values.map(|(_, value)| value));
            assert_eq!(values.join(" "), samples);
        }
    }
}
