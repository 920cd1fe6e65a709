//! Compares a store with saved files, and gives it what it lacks. `restore`, `import --keep-both`
//! and `compare` share this code.
//!
//! The files are indexed (`saved.rs`), and the store is read (`stored.rs`). Both are kept as
//! fingerprints, from which `family.rs`, `plan.rs` and `snapshots.rs` make a plan. `apply.rs`
//! carries it out, and `compare.rs` only counts.

mod apply;
mod compare;
mod family;
mod plan;
mod saved;
mod snapshots;
mod stored;
mod wait;

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

pub(super) use saved::SavedFile;
pub(super) use wait::Wait;

use super::continuous::open_unchecked;
use super::error::BackupError;
use super::import::Imported;
use super::input::read_blocking;
use super::report::{Compared, RestorePlan, RestoreStage};
use super::requests::Records;
use super::writer::compact_after;
use crate::eventstore::fetch::Limit;
use apply::{Work, apply};
use family::Winner;
use plan::Plan;
use stored::Stored;

/// How often an import plans and writes. Writers can make a plan out of date.
const ATTEMPTS: usize = 3;

async fn plan(
    store: &impl Records,
    files: &Arc<[SavedFile]>,
    winner: Winner,
    progress: impl Fn(u64, Option<u64>),
) -> Result<Arc<Work>, BackupError> {
    let (stored, files) = (Stored::read(store, files, progress).await?, files.clone());
    let planning = read_blocking(move || {
        let plan = Plan::new(&stored, &files, winner)?;
        Ok(Arc::new(Work {
            plan,
            stored,
            files,
        }))
    });
    planning.await
}

/// Reads and checks each file of `paths`, and the files of `store` in each directory among them.
pub(super) fn read_files(
    paths: &[PathBuf],
    store: &str,
    limit: Limit,
) -> Result<Vec<SavedFile>, BackupError> {
    if paths.is_empty() {
        return Err(BackupError::NoPaths);
    }
    let mut files = Vec::new();
    for path in paths {
        let metadata = path.metadata().map_err(BackupError::at(path))?;
        if metadata.is_dir() {
            files.extend(open_unchecked(path, store)?);
        } else if metadata.is_file() {
            files.push((
                path.clone(),
                File::open(path).map_err(BackupError::at(path))?,
            ));
        } else {
            let reason = "it is read twice, so specify a regular file instead of a pipe";
            return Err(BackupError::at(path)(io::Error::other(reason)));
        }
    }
    let read = |(path, file): (PathBuf, File)| {
        let saved = SavedFile::read(path.clone(), file, limit);
        saved.map_err(|source| BackupError::File { path, source })
    };
    files.into_iter().map(read).collect()
}

/// Gives each stream its longest history, and checks the result.
pub(super) async fn restore(
    store: &impl Records,
    files: Vec<SavedFile>,
    may_replace: bool,
    report: impl Fn(RestoreStage),
    progress: impl Fn(u64, Option<u64>),
) -> Result<RestorePlan, BackupError> {
    let files = Arc::from(files);
    report(RestoreStage::Comparing);
    let work = plan(store, &files, Winner::Longest, &progress).await?;
    let (mut result, total) = (Box::new(work.plan.report.clone()), work.plan.len());
    if total == 0 {
        return unless_left_out(result);
    }
    if !may_replace && (!result.conflicts.is_empty() || result.unsaved_events > 0) {
        return Err(BackupError::NeedsReplace(result));
    }
    report(RestoreStage::Writing);
    Box::pin(apply(store, &work, |done| progress(done, Some(total)))).await?;
    drop(work);
    report(RestoreStage::Comparing);
    let again = plan(store, &files, Winner::Longest, &progress).await;
    compact_after(store, total).await;
    let again = &again?.plan;
    // Report the streams that the second plan leaves out, because a late write can add one.
    result.gaps.clone_from(&again.report.gaps);
    result.half_replaced.clone_from(&again.report.half_replaced);
    match again.len() {
        0 => unless_left_out(result),
        left => Err(BackupError::Unfinished { left, plan: result }),
    }
}

/// Returns the result of a restore that has carried out all of `plan`.
fn unless_left_out(plan: Box<RestorePlan>) -> Result<RestorePlan, BackupError> {
    match (plan.gaps.is_empty(), plan.half_replaced.is_empty()) {
        (true, true) => Ok(*plan),
        (true, false) => Err(BackupError::HalfReplaced(plan)),
        (false, _) => Err(BackupError::Gap(plan)),
    }
}

/// Stores what the store lacks of a file, and replaces nothing.
pub(super) async fn keep_both(
    store: &impl Records,
    file: SavedFile,
    progress: impl Fn(u64, Option<u64>),
) -> Result<Imported, BackupError> {
    let mut imported = Imported {
        counts: file.fingerprints.counts(),
        ..Imported::default()
    };
    let (files, mut attempts) = (Arc::from([file]), 0..ATTEMPTS);
    let mut left_before = u64::MAX;
    loop {
        let work = plan(store, &files, Winner::Stored, |_, _| {}).await?;
        imported.renamed = imported.renamed.max(work.plan.renamed);
        let (left, plan) = (work.plan.len(), &work.plan.report);
        if left == 0 {
            imported.omitted_snapshots = plan.omitted_snapshots;
            return unless_left_out(Box::new(plan.clone())).map(|_| imported);
        }
        // Stop if the last attempt met no obstacle and the store lacks as many records as before,
        // because another attempt would only add copies.
        if attempts.next().is_none() || left >= left_before {
            let plan = Box::new(plan.clone());
            return Err(BackupError::Unfinished { left, plan });
        }
        let writer = Box::pin(apply(store, &work, |done| progress(done, Some(left)))).await?;
        left_before = if writer.obstacles.is_empty() {
            left
        } else {
            u64::MAX
        };
        compact_after(store, left).await;
        imported.stored_events += writer.events;
        imported.stored_snapshots += writer.snapshots;
        imported.stored_is_lower_bound |= writer.is_lower_bound;
    }
}

/// Plans a restore, and says what the store lacks.
pub(super) async fn compare(
    store: &impl Records,
    files: Vec<SavedFile>,
    progress: impl Fn(u64, Option<u64>),
) -> Result<Compared, BackupError> {
    let work = plan(store, &Arc::from(files), Winner::Longest, progress).await?;
    read_blocking(move || Ok(compare::compare(&work))).await
}
