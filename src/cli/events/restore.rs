//! `beamlink events restore`.

use std::fs::File;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use beamlink::eventstore::{BackupError, RestoreStage, Store};
use beamlink::node::Visitor;
use beamlink_wire::shell::quoted;

use super::action::Action;
use super::backup::until_signal;
use super::plan;
use super::progress::Progress;
use crate::cli::exit::Exit;
use crate::cli::settings::{Events, SettingsError, Visit};
use crate::cli::visit::{Answer, Failure};
use crate::cli::{console, foreign};

const CONTINUE: &str = "the restore may be incomplete; keep the writes off until you have run \
    the same command again, with the same paths";
/// A note that precedes the first write, because SIGKILL leaves no time for `CONTINUE`.
const WRITING: &str = "writing to the store; if this is interrupted, keep the writes off until you \
    have repeated it with the same paths";

#[derive(clap::Args)]
pub(super) struct Restore {
    /// The directory of `join --backup`, or files of `events export` or `join --backup`
    #[arg(value_name = "PATH", required = true)]
    paths: Vec<PathBuf>,
    /// Carry out a plan in which stored events move to STREAM.conflict-N, a saved history loses
    /// the name of its stream, or the store has events that no file has
    #[arg(long)]
    replace: bool,
    /// Do not wait for a second member of the store
    #[arg(long)]
    alone: bool,
    /// Do not set the application key that protects ExESDB nodes from their defect [env:
    /// BEAMLINK_NO_PROTECT_EXESDB]
    #[arg(long)]
    no_protect_exesdb: bool,
    /// The flags with which the printed command reaches the same store.
    #[arg(skip)]
    flags: String,
    /// The reason for which the command waits now.
    #[arg(skip)]
    waiting: Mutex<Option<String>>,
}

impl Restore {
    /// Takes over the settings that only a restore has.
    pub(super) fn configure(&mut self, settings: &mut Events) -> Result<(), SettingsError> {
        self.no_protect_exesdb |= !std::mem::replace(&mut settings.protects_exesdb, Ok(true))?;
        self.flags.clone_from(&settings.command_flags);
        Ok(())
    }

    /// Returns this command with `--replace`.
    fn with_replace(&self, store: &Store) -> String {
        let switches = [
            (self.alone, " --alone"),
            (self.no_protect_exesdb, " --no-protect-exesdb"),
        ];
        let switches =
            String::from_iter(switches.map(|(is_set, flag)| if is_set { flag } else { "" }));
        let command = command("restore", &self.paths, store, &self.flags);
        format!("{command}{switches} --replace")
    }

    fn note_stage(&self, stage: &RestoreStage, progress: &Progress) {
        if let Ok(mut waiting) = self.waiting.lock() {
            match stage {
                RestoreStage::Waiting(reason) => *waiting = Some(reason.clone()),
                RestoreStage::Protected(_) => {}
                _ => *waiting = None,
            }
        }
        match stage {
            RestoreStage::Comparing => progress.begin("compared"),
            RestoreStage::Writing => {
                progress.begin("restored");
                console::note(WRITING);
            }
            stage => console::note(foreign::line(&stage.to_string())),
        }
    }
}

/// Returns the command `events VERB` for `paths`. `flags` has a space before each word.
pub(super) fn command(verb: &str, paths: &[PathBuf], store: &Store, flags: &str) -> String {
    let word = |path: &PathBuf| match path.to_string_lossy() {
        path if path.starts_with('-') => format!(" {}", quoted(&format!("./{path}"))),
        path => format!(" {}", quoted(&path)),
    };
    let (paths, store) = (
        String::from_iter(paths.iter().map(word)),
        quoted(store.name()),
    );
    format!("beamlink events {verb}{paths} --store {store}{flags}")
}

impl Action for Restore {
    /// Returns `false`, because the restore itself waits for a store that it can use.
    fn uses_leader(&self) -> bool {
        false
    }

    fn acts(&self) -> bool {
        true
    }

    fn refuses_lone_node(&self) -> bool {
        false
    }

    fn check(&mut self) -> Result<(), Failure> {
        self.waiting = Mutex::new(Some("it had not begun to check the store".to_owned()));
        // Do not open a pipe, because that blocks until somebody writes to it.
        let is_pipe = |path: &PathBuf| path.exists() && !path.is_file() && !path.is_dir();
        for path in self.paths.iter().filter(|path| !is_pipe(path)) {
            let failed = |error| format!("cannot open {}: {error}", path.display());
            File::open(path).map_err(failed).map_err(Failure::usage)?;
        }
        Ok(())
    }

    fn timed_out(&self, limit: Duration) -> Result<Answer, Failure> {
        let message = Failure::timeout(limit).message;
        let message = match self.waiting.lock().ok().and_then(|reason| reason.clone()) {
            Some(reason) => format!("{message}, and nothing was restored: {reason}"),
            None => format!("{message}; {CONTINUE}"),
        };
        Err(Failure::new(Exit::Timeout, message))
    }

    async fn run(&self, store: Store, _: &Visitor, visit: &Visit) -> Result<Answer, Failure> {
        let progress = Progress::new("compared");
        let mut backup = store.backup().replace(self.replace).alone(self.alone);
        if let Some(limit) = visit.timeout {
            backup = backup.wait(limit);
        }
        let backup = backup.protect_exesdb(!self.no_protect_exesdb);
        let backup = backup.on_stage(|stage| self.note_stage(&stage, &progress));
        let backup = backup.on_progress(|done, total| progress.show(done, total));
        let restore = Box::pin(backup.restore(&self.paths));
        let result = until_signal(restore, Exit::Remote, CONTINUE).await?;
        drop(progress);
        let error = match result {
            Ok(done) => return Ok(plan::result(store.name(), &done)),
            Err(error) => error,
        };
        match &error {
            BackupError::NeedsReplace(planned) => {
                let answer = plan::proposal(store.name(), planned, &self.with_replace(&store));
                let error = match planned.conflicts.is_empty() {
                    true => "nothing was restored, because the store has events that no file has",
                    false => {
                        "nothing was restored, because the store and the files have different \
                         histories"
                    }
                };
                if visit.json {
                    return Ok(answer.despite(Failure::remote(error)));
                }
                // Print the error first, so that the output ends with the command.
                console::error(error);
                Ok(answer.with_status(Exit::Remote))
            }
            BackupError::Gap(done) | BackupError::HalfReplaced(done) => {
                Ok(plan::result(store.name(), done).despite(Failure::remote(error)))
            }
            BackupError::NotReady { .. } => Err(Failure::new(Exit::Timeout, error)),
            BackupError::Store(_) | BackupError::Reset(_) | BackupError::Format(_) => {
                let failure = Failure::from(error);
                Err(Failure::new(
                    failure.exit,
                    format!("{}; {CONTINUE}", failure.message),
                ))
            }
            _ => Err(error.into()),
        }
    }
}
