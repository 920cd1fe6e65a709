//! I/O: reads `beamlink.toml`, the file of `--config`.

use std::path::Path;

use toml::Value;
use zeroize::Zeroizing;

use super::error::{Problem, SettingsError};
use super::file;
use super::origin::Origin;
use super::source::Config;
use super::table::{self, Setting, Shape};
use crate::encoding::in_utf8;

/// The tables of the file. The key of a setting begins with the name of its table: `gossip.port`.
const TABLES: [&str; 4] = ["events", "gossip", "reckon", "tls"];

pub(super) fn read(path: &Path) -> Result<Config, SettingsError> {
    let bytes = in_utf8(file::read(path)?.bytes);
    let text = str::from_utf8(&bytes).map_err(|error| SettingsError::Toml {
        path: path.into(),
        line: line_of(&bytes, error.valid_up_to()),
        message: "invalid UTF-8".to_owned(),
    })?;
    // Report only the parser's message and the line number. The full error quotes the line, which
    // may contain a secret.
    let root: toml::Table = text
        .parse()
        .map_err(|error: toml::de::Error| SettingsError::Toml {
            path: path.into(),
            line: line_of(&bytes, error.span().map_or(0, |span| span.start)),
            message: error.message().to_owned(),
        })?;
    let mut config = Config::new();
    for (key, value) in root {
        match (TABLES.into_iter().find(|table| *table == key), value) {
            (Some(table), Value::Table(inner)) => {
                for (inner_key, value) in inner {
                    add(&mut config, path, format!("{table}.{inner_key}"), value)?;
                }
            }
            (Some(key), _) => {
                let origin = Origin::Config {
                    path: path.into(),
                    key,
                };
                return Err(SettingsError::Value {
                    origin,
                    problem: Problem::NotTable(key),
                });
            }
            (None, value) => add(&mut config, path, key, value)?,
        }
    }
    Ok(config)
}

fn add(config: &mut Config, path: &Path, key: String, value: Value) -> Result<(), SettingsError> {
    let Some(setting) = table::all().find(|setting| setting.key == key) else {
        return Err(SettingsError::UnknownKey {
            path: path.into(),
            nearest: nearest(&key),
            key,
        });
    };
    let texts = texts(setting, value).map_err(|problem| SettingsError::Value {
        origin: Origin::Config {
            path: path.into(),
            key: setting.key,
        },
        problem,
    })?;
    config.insert(setting.key, texts);
    Ok(())
}

fn texts(setting: &Setting, value: Value) -> Result<Vec<Zeroizing<String>>, Problem> {
    match (setting.shape, value) {
        (Shape::List(_), Value::Array(values)) => values.into_iter().map(text_of).collect(),
        (Shape::Secret(_), value @ Value::String(_)) => Ok(vec![text_of(value)?]),
        (Shape::Secret(_), _) => Err(Problem::Quotes),
        (_, value) => Ok(vec![text_of(value)?]),
    }
}

fn text_of(value: Value) -> Result<Zeroizing<String>, Problem> {
    match value {
        Value::String(text) => Ok(Zeroizing::new(text)),
        Value::Integer(_) | Value::Float(_) | Value::Boolean(_) => {
            Ok(Zeroizing::new(value.to_string()))
        }
        Value::Datetime(_) | Value::Array(_) | Value::Table(_) => {
            Err(Problem::Shape(value.type_str()))
        }
    }
}

/// Returns the key with the same name in the other table, or the one with the most similar spelling.
fn nearest(key: &str) -> &'static str {
    let last = |key: &'static str| key.rsplit('.').next().unwrap_or(key);
    let keys = || table::all().map(|setting| setting.key).chain(TABLES);
    let moved = keys().find(|ours| last(ours) == key.rsplit('.').next().unwrap_or(key));
    moved
        .or_else(|| keys().min_by_key(|ours| strsim::osa_distance(ours, key)))
        .unwrap_or("name")
}

fn line_of(text: &[u8], offset: usize) -> usize {
    let before = text.iter().take(offset);
    1 + before.filter(|byte| **byte == b'\n').count()
}
