//! `beamlink events compare`.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::PathBuf;

use beamlink::eventstore::{BackupError, FormatError, Store};
use beamlink::node::Visitor;
use serde_json::json;

use super::action::Action;
use super::backup::{files_of, of};
use super::line::timestamp;
use super::restore;
use crate::cli::settings::Visit;
use crate::cli::visit::{Answer, Failure};
use crate::cli::{console, foreign};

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
        let (mut lacking, mut streams, mut unread) = (Vec::new(), BTreeSet::new(), Vec::new());
        let (mut files, mut newest) = (0, None);
        for given in &self.files {
            let opened = match File::open(given) {
                Ok(file) => files_of(&store, given, file)
                    .await
                    .map_err(|failure| failure.message),
                Err(error) => Err(format!("{}: {}", given.display(), FormatError::Read(error))),
            };
            for (path, file) in opened
                .map_err(|message| unread.push(message))
                .unwrap_or_default()
            {
                let name = path.display();
                files += 1;
                match store.backup().compare(file).await {
                    Ok(compared) => {
                        let count = of(compared.missing, "record");
                        lacking
                            .extend((compared.missing > 0).then(|| format!("{count} of {name}")));
                        streams.extend(compared.streams);
                        newest = newest.max(compared.newest.filter(|_| given.is_dir()));
                    }
                    Err(BackupError::Format(error)) => unread.push(format!("{name}: {error}")),
                    Err(error) => return Err(error.into()),
                }
            }
        }
        let (name, newest) = (store.name(), newest.map(timestamp));
        let value = json!({"store": name, "files": files, "streams": streams, "newest": newest});
        // Show how new a backup is, because the store also has all events of one that has stopped.
        let age = newest.map(|time| format!("the newest event of the backup is from {time}"));
        if !lacking.is_empty() {
            unread.iter().for_each(console::warning);
            let mut named = Vec::from_iter(streams.iter().take(NAMED).cloned());
            named
                .extend((streams.len() > NAMED).then(|| format!("{} more", streams.len() - NAMED)));
            let noun = if streams.len() == 1 {
                "stream"
            } else {
                "streams"
            };
            let message = format!(
                "{name} lacks {}, in the {noun} {}. `{}` stores them; after a split or with lone \
                 nodes, repeat the import of your steps instead",
                lacking.join(", and "),
                named.join(", "),
                restore::command(&self.files, &store, &self.flags),
            );
            let failure = Failure::remote(foreign::line(&message));
            return Ok(Answer::new(age.unwrap_or_default(), value).despite(failure));
        }
        if !unread.is_empty() {
            return Err(Failure::usage(unread.join("; ")));
        }
        let mut text = format!("{name} has all that is in {}", of(files, "file"));
        text.extend(age.map(|age| format!("\n{age}")));
        Ok(Answer::new(text, value))
    }
}
