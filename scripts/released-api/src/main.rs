//! Compares the public items of the library with `released.txt`, those of the last release. Called by `scripts/check-api`,
//! which has rustdoc describe the library and the crates that it re-exports in JSON files.
//!
//! A released program stops to compile if an item is gone or has another signature, if an enum that it matches completely
//! gets a variant, and if a struct that it builds from all its fields gets one more.

mod merge;

use std::collections::BTreeSet;
use std::error::Error;
use std::path::Path;
use std::process::ExitCode;
use std::{env, fs};

/// Traits that the compiler implements by itself, and on which no program of a user relies.
const LEFT_OUT: &[&str] = &[
    "Freeze",
    "Unpin",
    "UnsafeUnpin",
    "UnwindSafe",
    "RefUnwindSafe",
    "StructuralPartialEq",
];

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let list = Path::new(env!("CARGO_MANIFEST_DIR")).join("released.txt");
    let (files, is_release) = match &arguments[..] {
        [flag, files @ ..] if flag == "--write" => (files, true),
        files => (files, false),
    };
    if files.is_empty() {
        return failed("usage: released-api [--write] LIBRARY.json [RE-EXPORTED.json...]");
    }
    let items = match items(files) {
        Ok(items) => items,
        Err(error) => return failed(&format!("{}: {error}", files.join(", "))),
    };
    if is_release {
        let lines = items.iter().map(|item| format!("{item}\n"));
        return match fs::write(&list, String::from_iter(lines)) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => failed(&format!("{}: {error}", list.display())),
        };
    }
    let released: BTreeSet<String> = match fs::read_to_string(&list) {
        Ok(text) => text.lines().map(str::to_owned).collect(),
        Err(error) => return failed(&format!("{}: {error}", list.display())),
    };
    let faults = faults(&released, &items);
    for fault in &faults {
        println!("{fault}");
    }
    println!("{} released items, {} faults", released.len(), faults.len());
    ExitCode::from(u8::from(!faults.is_empty()))
}

fn failed(message: &str) -> ExitCode {
    eprintln!("released-api: {message}");
    ExitCode::from(2)
}

/// Marks a struct that programs can build from all its fields.
const BUILT_WHOLE: &str = "built whole: ";

/// The public items of the crate that the first file describes, each with its signature.
fn items(files: &[String]) -> Result<BTreeSet<String>, Box<dyn Error>> {
    let mut crates = Vec::new();
    for file in files {
        crates.push(serde_json::from_slice(&fs::read(file)?)?);
    }
    let descriptions = merge::merge(&crates);
    let json = tempfile::NamedTempFile::new()?;
    fs::write(&json, descriptions.to_string())?;
    let described = |without_derived: bool| {
        public_api::Builder::from_rustdoc_json(json.path())
            .omit_blanket_impls(true)
            .omit_auto_trait_impls(without_derived)
            .omit_auto_derived_impls(without_derived)
            .build()
    };
    let written = described(true)?;
    let all = described(false)?;
    let structs = written.items().filter_map(|item| {
        let description = &descriptions["index"][item.id().0.to_string()];
        let fields = &description["inner"]["struct"]["kind"]["plain"];
        let name = item.to_string();
        let name = name.strip_prefix("pub struct ")?;
        (fields["has_stripped_fields"] == false).then(|| format!("{BUILT_WHOLE}{name}"))
    });
    let structs: Vec<String> = structs.collect();
    // Of a derived trait the line that names it is enough, without its methods.
    let traits = all.items().map(ToString::to_string);
    let traits = traits.filter(|item| item.starts_with("impl") && !is_left_out(item));
    let written = written
        .items()
        .map(|item| without_private_fields(&item.to_string()));
    Ok(written.chain(traits).chain(structs).collect())
}

/// `pub struct Node(_, _)` is `pub struct Node`: nobody can name its fields.
fn without_private_fields(item: &str) -> String {
    let is_private = |fields: &str| fields.split(", ").all(|field| field == "_");
    match item
        .strip_suffix(')')
        .and_then(|item| item.rsplit_once('('))
    {
        Some((item, fields)) if is_private(fields) => item.to_owned(),
        _ => item.to_owned(),
    }
}

fn is_left_out(item: &str) -> bool {
    let implemented = item.split(" for ").next().unwrap_or(item);
    let name = implemented.rsplit("::").next().unwrap_or(implemented);
    LEFT_OUT.contains(&name)
}

/// What would keep a program from compiling that was written for the `released` items.
fn faults(released: &BTreeSet<String>, items: &BTreeSet<String>) -> Vec<String> {
    let gone = released.difference(items);
    // No program can call `drop`.
    let gone =
        gone.filter(|item| !item.contains("::Drop for ") && !item.ends_with("::drop(&mut self)"));
    let gone = gone.map(|item| format!("gone or changed: {item}"));
    let grown = items.difference(released).filter_map(|item| {
        let path = item.strip_prefix("pub beamlink::")?;
        let (parent, _) = path
            .split(['(', ' '])
            .next()?
            .trim_end_matches(':')
            .rsplit_once("::")?;
        let is_released = |kind: &str| {
            let whole = format!("{kind}beamlink::{parent}");
            released.iter().any(|item| {
                let rest = item.strip_prefix(&whole);
                rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('<'))
            })
        };
        if is_released("pub enum ") {
            Some(format!(
                "a variant more, which programs do not match: {item}"
            ))
        } else if is_released(BUILT_WHOLE) {
            Some(format!("a field more, which programs do not give: {item}"))
        } else {
            None
        }
    });
    gone.chain(grown).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(items: &[&str]) -> BTreeSet<String> {
        items.iter().map(|item| (*item).to_owned()).collect()
    }

    #[test]
    fn new_items_are_welcome() {
        let released = set(&[
            "pub fn beamlink::a()",
            "#[non_exhaustive] pub enum beamlink::E",
        ]);
        let mut items = released.clone();
        items.extend(set(&["pub fn beamlink::b()", "pub beamlink::E::New"]));
        assert_eq!(faults(&released, &items), Vec::<String>::new());
    }

    #[test]
    fn a_missing_item_and_a_new_signature_are_faults() {
        let released = set(&["pub fn beamlink::a()", "pub fn beamlink::b()"]);
        let items = set(&["pub fn beamlink::b(u8)"]);
        assert_eq!(faults(&released, &items).len(), 2);
    }

    #[test]
    fn a_variant_more_is_a_fault_where_programs_match_all() {
        let released = set(&["pub enum beamlink::m::E", "pub beamlink::m::E::Old"]);
        let mut items = released.clone();
        items.extend(set(&[
            "pub beamlink::m::E::New(u8)",
            "pub beamlink::m::F::x: u8",
        ]));
        let faults = faults(&released, &items);
        assert_eq!(faults.len(), 1, "{faults:?}");
    }

    #[test]
    fn private_fields_may_change() {
        let shown = "pub struct beamlink::Node";
        assert_eq!(without_private_fields(&format!("{shown}(_, _)")), shown);
        let with_public = format!("{shown}(_, pub u8)");
        assert_eq!(without_private_fields(&with_public), with_public);
    }

    #[test]
    fn traits_that_nobody_relies_on_are_left_out() {
        assert!(is_left_out("impl !core::marker::Freeze for beamlink::Node"));
        assert!(!is_left_out("impl core::marker::Send for beamlink::Node"));
    }

    #[test]
    fn a_field_more_is_a_fault_where_programs_give_all() {
        let released = set(&[
            "pub struct beamlink::Whole",
            "built whole: beamlink::Whole",
            "pub struct beamlink::Part",
        ]);
        let mut items = released.clone();
        items.extend(set(&[
            "pub beamlink::Whole::new: u8",
            "pub beamlink::Part::new: u8",
        ]));
        let faults = faults(&released, &items);
        assert_eq!(faults.len(), 1, "{faults:?}");
    }
}
