//! `beamlink events export` and `import`.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use beamlink::eventstore::{BackupError, Counts, FormatError, Imported, Kept, Store, StoreFault};
use beamlink::node::Visitor;
use serde_json::{Value, json};

use super::action::Action;
use super::progress::Progress;
use super::sides;
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::signals::Signals;
use crate::cli::stdio::Blocking;
use crate::cli::visit::{Answer, Failure};
use crate::cli::{console, foreign, limits};

const CONTINUE: &str = "the import is incomplete; run the same command again to continue";
const AFTER_CONFLICT: &str = "If the store was erased, run `beamlink events restore` in place of \
    this command. Otherwise --keep-both imports them under other names";

#[derive(clap::Args)]
pub(super) struct Export {
    /// The file to create, or - for stdout
    file: PathBuf,
    /// Replace FILE if it exists, once the new export is complete. If FILE may have events that the
    /// new export lacks, keep it as FILE.kept-N
    #[arg(short, long)]
    force: bool,
    /// With --force, exit with 17 and leave FILE as it is if it may have events that the new export
    /// lacks. Also exit with 17, after the export, if the store has another side that is empty
    #[arg(long)]
    fail_on_loss: bool,
    /// Export exactly the replica on --node, even if the store is split or has no leader
    #[arg(long)]
    replica: bool,
    /// With --replica, exit with 0 instead of 17 if the replica has no leader and has not applied
    /// its whole log. The export then lacks those events
    #[arg(long, requires = "replica")]
    allow_incomplete: bool,
}

impl Action for Export {
    fn uses_leader(&self) -> bool {
        !self.replica
    }

    fn exports(&self) -> bool {
        true
    }

    fn needs_named_node(&self) -> bool {
        self.replica
    }

    fn check(&mut self) -> Result<(), Failure> {
        if is_dash(&self.file) && io::stdout().is_terminal() {
            return Err(Failure::usage(
                "cannot write a binary export to a terminal: specify a file, or redirect stdout",
            ));
        }
        if is_dash(&self.file) && self.fail_on_loss {
            return Err(Failure::usage(
                "--fail-on-loss has no old file to compare with: specify a file instead of -",
            ));
        }
        Ok(())
    }

    async fn run(&self, store: Store, visitor: &Visitor, _: &Visit) -> Result<Answer, Failure> {
        let (mut backup, mut source) = (store.backup(), store.name().to_owned());
        if self.replica {
            sides::warn_of_follower(&store, visitor.peer());
            backup = backup.replica_of(visitor.peer());
            backup = backup.allow_incomplete(self.allow_incomplete);
            source = format!("the replica of {source} on {}", visitor.peer());
        }
        let progress = Progress::new("exported");
        let backup = backup.on_progress(|done, total| progress.show(done, total));
        let backup = backup.on_warning(|message| {
            progress.erase();
            console::warning(foreign::line(message));
        });
        let export = async {
            if !is_dash(&self.file) {
                let backup = backup.replace(self.force).fail_on_loss(self.fail_on_loss);
                let saved = backup.save(&self.file).await?;
                return Ok((saved.counts, saved.kept));
            }
            let stdout = duplicate(io::stdout()).map_err(BackupError::Write)?;
            Ok((backup.export(Blocking(stdout)).await?, None))
        };
        let result = until_signal(export, Exit::Unwritten, "the export was not completed").await?;
        drop(progress);
        let exported = |counts| format!("exported {} from {source}", described(counts));
        let (counts, kept) = result.map_err(|error| match error {
            BackupError::OtherSide {
                counts,
                is_starting,
                ..
            } => {
                let needs_force = is_starting && !is_dash(&self.file);
                let flag = if needs_force { " with --force" } else { "" };
                Failure::remote(format!("{}, but {error}{flag}", exported(counts)))
            }
            BackupError::Unapplied { counts, .. } => {
                Failure::remote(format!("{}, but {error}", exported(counts)))
            }
            error => error.into(),
        })?;
        let text = exported(counts);
        if is_dash(&self.file) {
            console::note(text);
            return Ok(Answer::printed());
        }
        if self.fail_on_loss && !self.replica {
            let faults = store.last_health().faults;
            let is_split = |it: &&_| matches!(it, StoreFault::Split(_) | StoreFault::Outside(_));
            if let Some(fault) = faults.iter().find(is_split) {
                return Err(Failure::remote(format!(
                    "{text}, but {fault}. The other side has no events yet. Keep the file, stop no \
                     node, and run `beamlink doctor`"
                )));
            }
        }
        let mut value = as_json(&store, counts);
        if let Some(Kept { path, reason, .. }) = kept {
            let path = path.to_string_lossy();
            console::warning(format_args!("kept the old file as {path}: {reason}"));
            value["kept"] = json!({"path": path, "reason": reason});
        }
        Ok(Answer::new(text, value))
    }
}

#[derive(clap::Args)]
pub(super) struct Import {
    /// Files of `events export` or `join --backup`, which are imported in this order, the directory
    /// of `join --backup`, or - for stdin
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// If a stream differs from the one in the store, append the events that the store lacks to
    /// STREAM.conflict-N instead of failing. After an erasure, use `events restore` instead
    #[arg(long)]
    keep_both: bool,
    #[arg(skip)]
    opened: Cell<Vec<File>>,
}

impl Action for Import {
    fn acts(&self) -> bool {
        true
    }

    fn check(&mut self) -> Result<(), Failure> {
        self.opened.set(self.open_all()?);
        Ok(())
    }

    fn timed_out(&self, limit: Duration) -> Result<Answer, Failure> {
        Err(incomplete(Failure::timeout(limit)))
    }

    async fn run(&self, store: Store, _: &Visitor, _: &Visit) -> Result<Answer, Failure> {
        let mut files = self.opened.take();
        if files.is_empty() {
            files = self.open_all()?;
        }
        let mut inputs = Vec::new();
        for (path, file) in self.files.iter().zip(files) {
            inputs.extend(files_of(&store, path, file).await?);
        }
        let (mut imported, count) = (Imported::default(), inputs.len());
        let mut left_out = None;
        for (path, file) in inputs {
            // Go on after a stream was left out. A gap fails the import of every file, so the next
            // ones would never be stored.
            let result = self.import(&store, &path, file, count > 1).await?;
            let Ok(one) = result.map_err(|error| left_out = Some(error)) else {
                continue;
            };
            imported.counts.streams += one.counts.streams;
            imported.counts.events += one.counts.events;
            imported.counts.snapshots += one.counts.snapshots;
            imported.stored_events += one.stored_events;
            imported.stored_snapshots += one.stored_snapshots;
            imported.stored_is_lower_bound |= one.stored_is_lower_bound;
            imported.renamed += one.renamed;
            imported.omitted_snapshots += one.omitted_snapshots;
        }
        if let Some(error) = left_out {
            return Err(Failure::remote(format!(
                "{error}. All other streams are imported"
            )));
        }
        let (events, snapshots) = (imported.stored_events, imported.stored_snapshots);
        let both = format!("{} and {}", of(events, "event"), of(snapshots, "snapshot"));
        let stored = match events + snapshots {
            _ if imported.stored_is_lower_bound => format!("at least {both}"),
            0 => "nothing".to_owned(),
            _ => both,
        };
        let (name, all) = (store.name(), described(imported.counts));
        let exports = match (count, self.files.iter().any(|path| path.is_dir())) {
            (_, true) => format!("all that is in {}", of(count as u64, "file")),
            (1, false) => format!("the whole export: {all}"),
            (count, false) => format!("all {count} exports"),
        };
        let mut text = format!("stored {stored}; {name} now contains {exports}");
        let mut value = as_json(&store, imported.counts);
        if imported.omitted_snapshots > 0 {
            let omitted = of(imported.omitted_snapshots, "snapshot");
            text += &format!(", except {omitted} that may describe another history");
            value["omitted_snapshots"] = imported.omitted_snapshots.into();
        }
        if imported.renamed > 0 {
            text += &format!(
                "\nconflicts with the store: {}. The events that differ are under names that end \
                 in .conflict-N; `beamlink events streams` lists the streams. Let the application \
                 decide how they fit together before the writes start",
                imported.renamed
            );
        }
        value["renamed"] = imported.renamed.into();
        value["stored_events"] = events.into();
        value["stored_snapshots"] = snapshots.into();
        value["stored_is_lower_bound"] = imported.stored_is_lower_bound.into();
        Ok(Answer::new(text, value))
    }
}

impl Import {
    fn open_all(&self) -> Result<Vec<File>, Failure> {
        self.files.iter().map(|path| self.open(path)).collect()
    }

    fn open(&self, path: &Path) -> Result<File, Failure> {
        let file = if is_dash(path) {
            duplicate(io::stdin())
        } else {
            File::open(path)
        };
        let name = Import::name(path);
        let file = file.map_err(|error| Failure::usage(format!("cannot open {name}: {error}")))?;
        if file.is_terminal() {
            return Err(Failure::usage(
                "cannot read an export from a terminal: specify a file, or redirect stdin",
            ));
        }
        if self.keep_both
            && !file
                .metadata()
                .is_ok_and(|file| file.is_file() || file.is_dir())
        {
            return Err(Failure::usage(
                "--keep-both reads the export twice: specify a regular file instead of a pipe",
            ));
        }
        Ok(file)
    }

    /// Imports one file. The inner error says which streams were left out of a finished import.
    async fn import(
        &self,
        store: &Store,
        path: &Path,
        file: File,
        is_one_of_several: bool,
    ) -> Result<Result<Imported, BackupError>, Failure> {
        let is_checked_first = file.metadata().is_ok_and(|file| file.is_file());
        let progress = Progress::new("imported");
        let backup = store.backup().keep_both(self.keep_both);
        let backup = backup.on_progress(|done, total| progress.show(done, total));
        let import = async {
            match is_checked_first {
                true => backup.import_file(file).await,
                false => backup.import(Blocking(file)).await,
            }
        };
        let imported = until_signal(import, Exit::Remote, CONTINUE).await?;
        if let Err(BackupError::Gap(_) | BackupError::HalfReplaced(_)) = imported {
            return Ok(imported);
        }
        imported.map(Ok).map_err(|error| match error {
            BackupError::Store(error) => incomplete(error.into()),
            BackupError::Format(error) => {
                Import::refused(path, &error, is_checked_first, is_one_of_several)
            }
            BackupError::Conflict { .. } if !self.keep_both && is_one_of_several => {
                Failure::remote(format!(
                    "{}: {error}. The next files were not imported. {AFTER_CONFLICT}",
                    Import::name(path)
                ))
            }
            BackupError::Conflict { .. } if !self.keep_both => {
                Failure::remote(format!("{error}. {AFTER_CONFLICT}"))
            }
            error => error.into(),
        })
    }

    fn name(path: &Path) -> String {
        if is_dash(path) {
            return "stdin".to_owned();
        }
        path.display().to_string()
    }

    fn refused(
        path: &Path,
        error: &FormatError,
        is_checked_first: bool,
        is_one_of_several: bool,
    ) -> Failure {
        let stored = match error {
            FormatError::Read(_) => "",
            FormatError::Incomplete { .. }
            | FormatError::Damaged { .. }
            | FormatError::OverLimit(_)
                if !is_checked_first =>
            {
                "; the records before that were stored"
            }
            _ if is_one_of_several => "; nothing of this file or the next ones was stored",
            _ => "; nothing was stored",
        };
        let advice = match error {
            FormatError::OverLimit(_) => limits::advice(),
            _ => "",
        };
        Failure::usage(format!("{}: {error}{stored}{advice}", Import::name(path)))
    }
}

/// Returns the store's files if `file` is the directory of a continuous backup, and else `file`.
async fn files_of(store: &Store, path: &Path, file: File) -> Result<Vec<(PathBuf, File)>, Failure> {
    if !file.metadata().is_ok_and(|file| file.is_dir()) {
        return Ok(vec![(path.to_owned(), file)]);
    }
    Ok(store.backup().open_files(path).await?)
}

/// Returns the failure for a file or a directory that cannot be used.
fn unreadable(error: &BackupError) -> Failure {
    let advice = match error {
        BackupError::File {
            source: FormatError::OverLimit(_),
            ..
        } => limits::advice(),
        BackupError::File {
            source: FormatError::Damaged { .. },
            ..
        } => ", or see \"A damaged file\" in docs/BACKUP.md",
        _ => "",
    };
    Failure::usage(format!("{error}{advice}"))
}

impl From<BackupError> for Failure {
    fn from(error: BackupError) -> Failure {
        match error {
            BackupError::Store(error) => error.into(),
            BackupError::Write(_) => Failure::new(Exit::Unwritten, error),
            BackupError::Exists(_) => {
                Failure::usage(format!("{error}: specify another file, or add --force"))
            }
            BackupError::Loss { .. } => Failure::remote(format!(
                "{error}; if the store was reset, restore that file; to export anyway and keep the \
                 file under another name, omit --fail-on-loss"
            )),
            BackupError::Directory { .. } | BackupError::File { .. } | BackupError::NoFiles(_) => {
                unreadable(&error)
            }
            _ => Failure::remote(error),
        }
    }
}

fn incomplete(failure: Failure) -> Failure {
    Failure::new(failure.exit, format!("{}; {CONTINUE}", failure.message))
}

/// Drops `work` at SIGINT or SIGTERM, so that it can remove its temporary file.
pub(super) async fn until_signal<T>(
    work: impl Future<Output = T>,
    exit: Exit,
    consequence: &str,
) -> Result<T, Failure> {
    let mut signals = Signals::new().map_err(|error| Failure::new(Exit::NotStarted, error))?;
    tokio::select! {
        result = work => Ok(result),
        signal = signals.next() => {
            Err(Failure::new(exit, format!("stopped by {signal}: {consequence}")))
        }
    }
}

fn is_dash(path: &Path) -> bool {
    path.as_os_str() == "-"
}

/// Returns stdin or stdout as a file, without the buffer and the lock of the standard library.
pub(super) fn duplicate(stream: impl AsFd) -> io::Result<File> {
    stream.as_fd().try_clone_to_owned().map(File::from)
}

fn described(counts: Counts) -> String {
    let (events, streams) = (of(counts.events, "event"), of(counts.streams, "stream"));
    let snapshots = of(counts.snapshots, "snapshot");
    format!("{events} in {streams} and {snapshots}")
}

pub(super) fn of(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn as_json(store: &Store, counts: Counts) -> Value {
    json!({
        "store": store.name(),
        "streams": counts.streams,
        "events": counts.events,
        "snapshots": counts.snapshots,
    })
}
