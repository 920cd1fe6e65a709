//! The flags of the settings in the table, for clap.

use std::collections::HashMap;
use std::ffi::{OsStr, OsString};
use std::marker::PhantomData;
use std::path::PathBuf;

pub(crate) use beamlink_node::settings::Flags;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};
use zeroize::Zeroizing;

use super::table::{self, Setting, Shape};

/// The flags whose value is a secret.
const SECRETS: [&str; 2] = [table::COOKIE.flag, table::SECRET.flag];

/// The settings that a command has.
pub(crate) trait Subset {
    const SETTINGS: table::Groups;
    /// The settings whose flags the short help, `-h`, shows. The default is the first group of
    /// `SETTINGS`.
    const COMMON: &'static [&'static Setting] = Self::SETTINGS[0];
}

/// The flags of a command that has only some of the settings.
pub(crate) struct Only<S> {
    pub(crate) flags: Flags,
    of: PhantomData<S>,
}

/// The settings of `join`.
pub(crate) struct Joining;

impl Subset for Joining {
    const SETTINGS: table::Groups = table::ALL;
    const COMMON: &'static [&'static Setting] = table::COMMON_OF_JOIN;
}

/// The settings of `join` and those of a visit.
pub(crate) struct JoiningOrVisiting;

impl Subset for JoiningOrVisiting {
    const SETTINGS: table::Groups = &{
        let mut all: [&[&Setting]; _] = [&[&table::VIA, &table::SETTINGS_OF]; table::ALL.len() + 1];
        all.split_at_mut(table::ALL.len())
            .0
            .copy_from_slice(table::ALL);
        all
    };
    const COMMON: &'static [&'static Setting] = table::COMMON_OF_JOIN;
}

impl<S: Subset> clap::Args for Only<S> {
    fn augment_args(command: Command) -> Command {
        augmented(command, &S::SETTINGS.concat(), S::COMMON)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Only::<S>::augment_args(command)
    }
}

impl<S: Subset> clap::FromArgMatches for Only<S> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Only<S>, clap::Error> {
        Ok(Only {
            flags: given(matches, &S::SETTINGS.concat())?,
            of: PhantomData,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Only::from_arg_matches(matches)?;
        Ok(())
    }
}

fn augmented(command: Command, settings: &[&'static Setting], common: &[&Setting]) -> Command {
    let file = |name, help| {
        Arg::new(name)
            .long(name)
            .value_name("PATH")
            .value_parser(value_parser!(PathBuf))
            .help(help)
    };
    let config = file(
        "config",
        "Read settings from this TOML file [env: BEAMLINK_CONFIG]",
    );
    let env_file = file("env-file", "Read the cluster's variables from this file").long_help(
        "Read unset environment variables from this file, as docker compose does, but without \
         expanding `$` [env: BEAMLINK_ENV_FILE]",
    );
    let is_rare = |setting: &Setting| common.iter().all(|it| it.flag != setting.flag);
    command.args([config.hide_short_help(true), env_file]).args(
        settings
            .iter()
            .map(|it| flag(it).hide_short_help(is_rare(it))),
    )
}

fn given(matches: &ArgMatches, settings: &[&'static Setting]) -> Result<Flags, clap::Error> {
    let mut given = HashMap::new();
    for setting in settings {
        let Some(texts) = matches.get_many::<String>(setting.flag) else {
            continue;
        };
        let texts: Vec<_> = texts.cloned().map(Zeroizing::new).collect();
        given.insert(setting.flag, texts);
    }
    Ok(Flags {
        given,
        config: matches.get_one("config").cloned(),
        env_file: matches.get_one("env-file").cloned(),
    })
}

/// Joins each secret that begins with one dash to its flag: `--cookie=-abc`. Otherwise clap would take it for a flag. A word with
/// two dashes is a flag: in `--cookie --hidden` the cookie is missing, because a shell variable was not set.
pub(crate) fn with_dashed_secrets(words: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut joined: Vec<OsString> = Vec::new();
    let mut words = words.into_iter();
    while let Some(word) = words.next() {
        let bytes = word.as_encoded_bytes();
        let is_dashed = bytes.len() > 1 && bytes[0] == b'-' && bytes[1] != b'-';
        match joined.last_mut() {
            Some(flag) if is_dashed && takes_secret(flag) => {
                flag.push("=");
                flag.push(word);
            }
            // Everything after `--` is an argument, not a flag.
            _ if word == "--" => {
                joined.push(word);
                joined.extend(words);
                break;
            }
            _ => joined.push(word),
        }
    }
    joined
}

/// Returns the words of a command line, except for the flags whose value is a secret.
pub(crate) fn without_secrets(words: impl IntoIterator<Item = OsString>) -> Vec<String> {
    let (mut words, mut kept) = (words.into_iter(), Vec::new());
    while let Some(word) = words.next() {
        let word = word.to_string_lossy();
        match word.split_once('=') {
            Some((flag, _)) if takes_secret(flag.as_ref()) => {}
            None if takes_secret(OsStr::new(&*word)) => drop(words.next()),
            _ => kept.push(word.into_owned()),
        }
    }
    kept
}

fn takes_secret(flag: &OsStr) -> bool {
    let name = flag.to_str().and_then(|flag| flag.strip_prefix("--"));
    name.is_some_and(|name| SECRETS.contains(&name))
}

fn flag(setting: &'static Setting) -> Arg {
    let arg = Arg::new(setting.flag)
        .long(setting.flag)
        .help(setting.help)
        .long_help(long_help(setting))
        .help_heading(setting.heading);
    match setting.shape {
        Shape::Value(name) | Shape::Secret(name) => arg.value_name(name),
        Shape::List(name) => arg.value_name(name).action(ArgAction::Append),
        // `--hidden=false` overrides a variable or a file.
        Shape::Switch => arg
            .value_name("true|false")
            .num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true"),
    }
}

fn long_help(setting: &Setting) -> String {
    let default = setting.default.map(|text| format!(" [default: {text}]"));
    format!(
        "{}{} [env: {}]",
        setting.help,
        default.unwrap_or_default(),
        setting.env.join(", ")
    )
}
