//! Reads the file of `--baseline`, an earlier output of `--json`. docs/PROBING.md has its format.

use std::path::Path;

use beamlink::probe::{Account, Load};
use beamlink_wire::host::file;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use crate::cli::visit::Failure;
use crate::encoding::in_utf8;

/// The size limit of a baseline. The account of one node has about 100 kB.
const LARGEST_MIB: u64 = 64;

/// The accounts in an output of `inspect --json` or `top --json`, with or without `--all`.
#[derive(Debug, Default)]
pub(super) struct Baseline {
    pub(super) loads: Vec<Load>,
    /// The nodes whose account cannot be used, and why.
    unreadable: Vec<(String, String)>,
}

pub(super) fn read(path: &Path) -> Result<Baseline, Failure> {
    let content = file::read_large::<LARGEST_MIB>(path);
    let content = content.map_err(|error| Failure::usage(format!("--baseline: {error}")))?;
    parse(&String::from_utf8_lossy(&in_utf8(content.bytes))).map_err(|why| {
        let advice = "create it with `beamlink inspect NODE --json`";
        Failure::usage(format!("--baseline {}: {why}; {advice}", path.display()))
    })
}

/// Parses the text of a baseline file. Fails with the reason if it contains no usable account.
pub(super) fn parse(text: &str) -> Result<Baseline, String> {
    let mut baseline = Baseline::default();
    let not_json = |error| format!("it is not JSON: {error}");
    let mut objects = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let mut begin = 0;
    while objects.next().transpose().map_err(not_json)?.is_some() {
        let end = objects.byte_offset();
        let object = &text[std::mem::replace(&mut begin, end)..end];
        if !may_have_accounts(object) {
            continue;
        }
        let object: Value = serde_json::from_str(object).map_err(not_json)?;
        let value = &object["value"];
        let loads = value["loads"].as_array();
        let loads = loads.map_or(std::slice::from_ref(value), Vec::as_slice);
        for value in loads.iter().filter(|it| it["account"].is_object()) {
            match load(value) {
                Ok(load) => baseline.loads.push(load),
                Err(why) => {
                    let node = value["node"].as_str().unwrap_or("a node");
                    let why = format!("the account of {node} in the baseline {why}");
                    baseline.unreadable.push((node.to_owned(), why));
                }
            }
        }
    }
    match (baseline.loads.is_empty(), baseline.unreadable.first()) {
        (false, _) => Ok(baseline),
        (true, Some((_, why))) => Err(why.clone()),
        (true, None) => Err("it has no account".to_owned()),
    }
}

/// Returns whether a JSON object has `value.loads` or `value.account`, without building a `Value`.
/// Parsed into a `Value`, unrelated JSON can take 30 times its size in memory.
fn may_have_accounts(object: &str) -> bool {
    #[derive(Deserialize)]
    struct Output {
        value: Outline,
    }
    #[derive(Deserialize)]
    struct Outline {
        loads: Option<IgnoredAny>,
        account: Option<IgnoredAny>,
    }
    let output = serde_json::from_str::<Output>(object);
    let has_any = |Output { value }| value.loads.or(value.account).is_some();
    object.trim_start().starts_with('{') && output.is_ok_and(has_any)
}

fn load(value: &Value) -> Result<Load, String> {
    let (version, known) = (value["account"]["version"].as_u64(), Account::VERSION);
    if let Some(version) = version.filter(|it| *it > known.into()) {
        return Err(format!(
            "has version {version}, and this beamlink reads up to {known}"
        ));
    }
    match serde_json::from_value::<Load>(value.clone()) {
        Ok(load) if load.account.kinds.is_empty() => Err("is that of a stuck node".to_owned()),
        Ok(load) => Ok(load),
        Err(error) => Err(format!("cannot be read: {error}")),
    }
}

impl Baseline {
    /// Returns the first account of a node, or why there is none.
    pub(super) fn of(&self, node: &str) -> Result<&Load, String> {
        let load = self.loads.iter().find(|it| it.node == node);
        load.ok_or_else(|| match self.unreadable.iter().find(|it| it.0 == node) {
            Some((_, why)) => why.clone(),
            None => format!("the baseline lacks {node}"),
        })
    }
}
