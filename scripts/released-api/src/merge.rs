//! Merges rustdoc's descriptions of several crates into one. rustdoc does not follow a re-export
//! into another crate, and neither do `public-api` and `cargo-semver-checks`.

use std::collections::HashMap;

use serde_json::{Map, Value, json};

/// The fields that hold an item's id, or a list of ids.
const IDS: &[&str] = &[
    "fields",
    "id",
    "implementations",
    "impls",
    "items",
    "tuple",
    "variants",
];

/// The ids of each crate are moved by a multiple of this.
const STRIDE: u64 = 1 << 24;

/// Returns the first crate as if it contained the items of the others.
pub(crate) fn merge(crates: &[Value]) -> Value {
    let name = |entry: &Value| format!("{} {}", entry["kind"], entry["path"]);
    let numbered = || (0..).map(|at| at * STRIDE).zip(crates);
    let mut defined = HashMap::new();
    for (offset, description) in numbered() {
        let own = entries(&description["paths"]).filter(|(_, entry)| entry["crate_id"] == 0);
        defined.extend(own.map(|(id, entry)| (name(entry), id + offset)));
    }
    let mut merged = crates.first().cloned().unwrap_or_default();
    for table in ["index", "paths"] {
        let mut all = Map::new();
        for (offset, description) in numbered() {
            let new_id = |id: u64| {
                let entry = &description["paths"][id.to_string()];
                defined.get(&name(entry)).copied().unwrap_or(id + offset)
            };
            // What another of these crates defines is taken from there.
            let own = entries(&description[table]).filter(|(id, _)| new_id(*id) == id + offset);
            for (id, entry) in own {
                let mut entry = entry.clone();
                renumber(&mut entry, false, &new_id);
                all.insert((id + offset).to_string(), entry);
            }
        }
        merged[table] = Value::Object(all);
    }
    let root = merged["root"].to_string();
    adopt_modules(&mut merged["index"], &root);
    merged
}

/// Turns the modules that the root re-exports into its own. `public-api` names an item that has
/// two paths by the one without a re-export.
fn adopt_modules(index: &mut Value, root: &str) {
    let items = index[root]["inner"]["module"]["items"].as_array().cloned();
    for (at, id) in items.into_iter().flatten().enumerate() {
        let import = index[id.to_string()]["inner"]["use"].clone();
        let target = import["id"].to_string();
        if index[&target]["inner"]["module"].is_object() {
            index[&target]["name"] = import["name"].clone();
            index[root]["inner"]["module"]["items"][at] = import["id"].clone();
        }
    }
}

fn entries(table: &Value) -> impl Iterator<Item = (u64, &Value)> {
    let entries = table.as_object().into_iter().flatten();
    entries.filter_map(|(id, entry)| Some((id.parse().ok()?, entry)))
}

fn renumber(value: &mut Value, is_id: bool, new_id: &impl Fn(u64) -> u64) {
    match value {
        Value::Number(id) if is_id => *value = json!(id.as_u64().map(new_id)),
        Value::Array(list) => list.iter_mut().for_each(|one| renumber(one, is_id, new_id)),
        Value::Object(fields) => {
            for (key, field) in fields {
                renumber(field, IDS.contains(&key.as_str()), new_id);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_re_export_leads_to_the_item_of_the_other_crate() {
        let path = |of| json!({"crate_id": of, "kind": "struct", "path": ["low", "Atom"]});
        let top = json!({
            "root": 0,
            "index": {"1": {"id": 1, "inner": {"use": {"id": 2}}}},
            "paths": {"2": path(7)},
        });
        let low = json!({
            "index": {"1": {"id": 1, "inner": {"struct": {"impls": [2]}}}},
            "paths": {"1": path(0)},
        });
        let index = &merge(&[top, low])["index"];
        let atom = &index[index["1"]["inner"]["use"]["id"].to_string()];
        assert_eq!(atom["inner"]["struct"]["impls"], json!([STRIDE + 2]));
    }
}
