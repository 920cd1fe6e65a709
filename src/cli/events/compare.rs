//! `beamlink events compare`.

use std::path::PathBuf;

use beamlink::eventstore::{Compared, Store};
use beamlink::node::Visitor;
use serde_json::json;

use super::action::Action;
use super::backup::of;
use super::line::timestamp;
use super::restore::command;
use crate::cli::foreign;
use crate::cli::settings::Visit;
use crate::cli::visit::{Answer, Failure};

/// The most streams that the error names. `--json` has all.
const NAMED: usize = 20;

#[derive(clap::Args)]
pub(super) struct Compare {
    /// Files of `events export` or `join --backup`, or the directory of `join --backup`
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// The flags with which the printed command reaches the same store.
    #[arg(skip)]
    pub(super) flags: String,
}

impl Action for Compare {
    async fn run(&self, store: Store, _: &Visitor, _: &Visit) -> Result<Answer, Failure> {
        let compared = store.backup().compare_paths(&self.files).await?;
        // Show how new a backup is, because the store also has all events of one that has stopped.
        let files = compared.files.iter();
        let in_directories = files.filter(|file| !self.files.contains(&file.path));
        let newest = in_directories.filter_map(|file| file.newest).max();
        let newest = newest.map(timestamp);
        let value = json!({
            "store": store.name(),
            "files": compared.files.len(),
            "streams": compared.streams,
            "newest": newest,
            "overwritten": compared.overwritten,
            "omitted_snapshots": compared.omitted_snapshots,
            "gaps": compared.gaps,
            "half_replaced": compared.half_replaced,
        });
        let age = newest.map(|time| format!("the newest event of the backup is from {time}"));
        if !compared.is_intact() {
            let failure = Failure::remote(foreign::line(&self.faults(&store, &compared)));
            return Ok(Answer::new(age.unwrap_or_default(), value).despite(failure));
        }
        let mut text = foreign::line(&self.success(&store, &compared)).to_string();
        text.extend(age.map(|age| format!("\n{age}")));
        Ok(Answer::new(text, value))
    }
}

impl Compare {
    /// Returns the first line of a successful comparison. It counts the overwritten events that the
    /// store lacks, or else the omitted snapshots.
    fn success(&self, store: &Store, compared: &Compared) -> String {
        let (name, files) = (store.name(), of(compared.files.len() as u64, "file"));
        match (compared.overwritten, compared.omitted_snapshots) {
            (0, 0) => format!("{name} has all that is in {files}"),
            (0, omitted) => format!(
                "{name} has all events of {files}. It lacks {} that the application may have \
                 deleted, or that may describe another history",
                of(omitted, "saved snapshot")
            ),
            (overwritten, _) => format!(
                "{name} has overwritten {overwritten} of the events in {files}, and has the \
                 others. `{} --keep-both` stores the overwritten ones in conflict streams",
                command("import", &self.files, store, &self.flags)
            ),
        }
    }

    /// Says why the comparison has failed, and what to do.
    fn faults(&self, store: &Store, compared: &Compared) -> String {
        let (name, mut faults) = (store.name(), Vec::new());
        if !compared.gaps.is_empty() {
            faults.push(format!(
                "{name} has a gap in {}. Keep the writes off, and see \"A stream with a gap\" in \
                 docs/BACKUP.md",
                named(&compared.gaps)
            ));
        }
        if !compared.half_replaced.is_empty() {
            faults.push(format!(
                "{name} has a half-replaced history in {}. Keep the writes off, and see \"An \
                 interrupted restore\" in docs/BACKUP.md",
                named(&compared.half_replaced)
            ));
        }
        if compared.missing > 0 {
            let files = compared.files.iter().filter(|file| file.missing > 0);
            let counts = files.map(|file| {
                let count = of(file.missing, "record");
                format!("{count} of {}", file.path.display())
            });
            let (counts, streams) = (Vec::from_iter(counts), named(&compared.streams));
            let mut lack = format!("{name} lacks {}, in {streams}", counts.join(", and "));
            // Name no restore beside another fault, because it would leave those streams out.
            if faults.is_empty() {
                lack += &format!(
                    ". `{}` stores them; after a split or with lone nodes, repeat the import of \
                     your steps instead",
                    command("restore", &self.files, store, &self.flags)
                );
            }
            faults.push(lack);
        }
        faults.join(". ")
    }
}

/// Returns words such as "the streams a, b".
fn named(streams: &[String]) -> String {
    let mut names = Vec::from_iter(streams.iter().take(NAMED).cloned());
    names.extend((streams.len() > NAMED).then(|| format!("{} more", streams.len() - NAMED)));
    let plural = if streams.len() == 1 { "" } else { "s" };
    format!("the stream{plural} {}", names.join(", "))
}
