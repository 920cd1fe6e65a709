//! The settings that are given on a command line.

use std::collections::HashMap;
use std::path::PathBuf;

use beamlink_wire::shell::quoted;
use zeroize::Zeroizing;

use super::table::{self, Setting};

/// The settings that are given on the command line.
#[derive(Default, Clone)]
pub struct Flags {
    pub given: HashMap<&'static str, Vec<Zeroizing<String>>>,
    pub config: Option<PathBuf>,
    pub env_file: Option<PathBuf>,
}

impl Flags {
    /// Adds nodes to those of `--peer`.
    pub fn add_peers(&mut self, nodes: &[String]) {
        let nodes = nodes.iter().cloned().map(Zeroizing::new);
        if nodes.len() > 0 {
            self.given
                .entry(table::PEER.flag)
                .or_default()
                .extend(nodes);
        }
    }

    /// Adds a setting whose flag the command defines itself. An empty value counts as none.
    pub fn with(mut self, setting: &Setting, text: Option<&str>) -> Flags {
        if let Some(text) = text.filter(|text| !text.is_empty()) {
            let texts = vec![Zeroizing::new(text.to_owned())];
            self.given.insert(setting.flag, texts);
        }
        self
    }

    pub fn get(&self, setting: &Setting) -> Option<&[Zeroizing<String>]> {
        self.given.get(setting.flag).map(Vec::as_slice)
    }

    /// Returns the given flags that another command needs to reach the same nodes, as shell words
    /// with a space before each. Secrets are left out.
    pub fn for_command(&self) -> String {
        let files = [("config", &self.config), ("env-file", &self.env_file)];
        let files = files.map(|(flag, path)| Some((flag, path.as_ref()?.to_str()?)));
        let own = [table::COOKIE, table::TIMEOUT, table::JSON, table::LOG].map(|it| it.flag);
        let settings = table::VISIT
            .concat()
            .into_iter()
            .filter(|it| !own.contains(&it.flag));
        let given = settings.flat_map(|setting| {
            let texts = self.get(setting).unwrap_or_default().iter();
            texts.map(|text| (setting.flag, text.as_str()))
        });
        let words = files.into_iter().flatten().chain(given);
        let words = words.map(|(flag, text)| format!(" --{flag}={}", quoted(text)));
        words.collect()
    }

    /// Returns the same without these settings.
    pub fn without(&self, settings: &[&Setting]) -> Flags {
        let kept = |flag: &&str| settings.iter().all(|setting| setting.flag != *flag);
        let given = self.given.iter().filter(|(flag, _)| kept(flag));
        Flags {
            given: given.map(|(flag, texts)| (*flag, texts.clone())).collect(),
            config: self.config.clone(),
            env_file: self.env_file.clone(),
        }
    }
}
