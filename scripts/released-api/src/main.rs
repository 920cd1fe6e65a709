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
        Ok(items) => BTreeSet::from_iter(items.iter().map(|item| with_former_paths(item))),
        Err(error) => return failed(&format!("{}: {error}", files.join(", "))),
    };
    let released: BTreeSet<String> = match fs::read_to_string(&list) {
        Ok(text) => text.lines().map(str::to_owned).collect(),
        Err(error) => return failed(&format!("{}: {error}", list.display())),
    };
    if is_release {
        // The items of earlier releases must stay, also those that are hidden today.
        let lines = released.union(&items).map(|item| format!("{item}\n"));
        return match fs::write(&list, String::from_iter(lines)) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => failed(&format!("{}: {error}", list.display())),
        };
    }
    let faults = faults(&released, &items);
    for fault in &faults {
        println!("{fault}");
    }
    println!("{} released items, {} faults", released.len(), faults.len());
    ExitCode::from(u8::from(!faults.is_empty()))
}

/// Some items also have a former path, which is hidden. rustdoc writes that one in signatures if it
/// shows hidden items, which it does for a check, and not for a release.
fn with_former_paths(item: &str) -> String {
    let item = item.replace("protocols::dist::", "dist::");
    let item = item.replace("protocols::epmd::", "epmd::");
    if item.starts_with("pub struct ") {
        return item;
    }
    let item = item.replace("node::ServerBuilder<", "node::Starting<");
    item.replace("gen_server::ReplyTo<", "gen_server::From<")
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

/// Each error converts into a box, so this bound accepts all that the released one did.
fn taking_boxed_errors(item: &str) -> String {
    let wider =
        "impl<'a, E: core::convert::Into<alloc::boxed::Box<(dyn core::error::Error + 'a)>>>";
    item.replace("impl<E: core::error::Error>", wider)
}

/// Returns an `async fn` as the function that it stands for. Only that can have `#[track_caller]`.
fn returning_a_future(item: &str) -> String {
    let function = item.strip_prefix("pub async fn ");
    match function.and_then(|function| function.split_once(") -> ")) {
        Some((head, output)) => {
            format!("pub fn {head}) -> impl core::future::future::Future<Output = {output}>")
        }
        None => item.to_owned(),
    }
}

/// The released list has no public path for a hidden type, but today's list has one.
fn is_only_spelled_out(item: &str, items: &BTreeSet<String>) -> bool {
    if let Some(path) = item.strip_prefix("pub use ") {
        return items.iter().any(|it| it.ends_with(&format!(" {path}")));
    }
    let without_modules = |item: &str| {
        let is_module = |part: &&str| part.chars().all(|it| it.is_lowercase() || it == '_');
        let words = item.split([' ', '<', '>', '(', ')']);
        let words = words.map(|word| word.split("::").skip_while(is_module).collect());
        words.collect::<Vec<String>>()
    };
    (item.contains("crate::") || item.contains("beamlink_"))
        && items
            .iter()
            .any(|it| without_modules(it) == without_modules(item))
}

/// What would keep a program from compiling that was written for the `released` items.
fn faults(released: &BTreeSet<String>, items: &BTreeSet<String>) -> Vec<String> {
    let released = &with_new_names(released, items);
    let gone = released.difference(items);
    let gone = gone.filter(|item| !items.contains(&taking_any_str(item)));
    let gone = gone.filter(|item| !items.contains(&taking_boxed_errors(item)));
    let gone = gone.filter(|item| !items.contains(&returning_a_future(item)));
    // No program can call `drop`.
    let gone =
        gone.filter(|item| !item.contains("::Drop for ") && !item.ends_with("::drop(&mut self)"));
    let gone = gone.filter(|item| !is_only_spelled_out(item, items));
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

/// Returns a function or a `From` with `&str` for each parameter that was a `&'static str`. It
/// accepts all that it accepted before.
fn taking_any_str(item: &str) -> String {
    let starts = ["pub fn ", "pub async fn ", "impl core::convert::From<"];
    if !starts.iter().any(|start| item.starts_with(start)) {
        return item.to_owned();
    }
    let (parameters, result) = item.split_at(item.find(" -> ").unwrap_or(item.len()));
    parameters.replace("&'static str", "&str") + result
}

/// Returns the released items with the new names of types that have one. Programs can use the old name as long as there is a
/// `pub type Old = New`.
fn with_new_names(released: &BTreeSet<String>, items: &BTreeSet<String>) -> BTreeSet<String> {
    let aliases = items.difference(released).filter_map(|item| {
        let (old, new) = item.strip_prefix("pub type ")?.split_once(" = ")?;
        Some((old, new))
    });
    let aliases: Vec<(&str, &str)> = aliases.collect();
    let rename = |item: &String| {
        let mut item = item.clone();
        for (old, new) in &aliases {
            let mut from = 0;
            while let Some(at) = item[from..].find(old).map(|at| at + from) {
                let end = at + old.len();
                let is_longer = item[end..].starts_with(|c: char| c.is_alphanumeric() || c == '_');
                from = if is_longer { end } else { at + new.len() };
                if !is_longer {
                    item.replace_range(at..end, new);
                }
            }
        }
        item
    };
    released.iter().map(rename).collect()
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
    fn only_a_parameter_may_lose_its_static_lifetime() {
        let released = set(&["pub fn beamlink::a(&'static str) -> &'static str"]);
        let faults_with = |item| faults(&released, &set(&[item])).len();
        assert_eq!(faults_with("pub fn beamlink::a(&str) -> &'static str"), 0);
        assert_eq!(faults_with("pub fn beamlink::a(&str) -> &str"), 1);
    }

    #[test]
    fn an_async_function_may_return_its_future() {
        let released = set(&["pub async fn beamlink::a(&str) -> u8"]);
        let faults_with = |item| faults(&released, &set(&[item])).len();
        let future = "pub fn beamlink::a(&str) -> impl core::future::future::Future<Output = u8>";
        assert_eq!(faults_with(future), 0);
        assert_eq!(faults_with("pub fn beamlink::a(&str) -> u8"), 1);
    }

    #[test]
    fn a_type_may_get_another_name_if_the_old_one_stays() {
        let released = set(&[
            "pub struct beamlink::A",
            "pub fn beamlink::A::f(&beamlink::A, beamlink::AB)",
        ]);
        let items = |alias: &'static str| {
            set(&[
                "pub struct beamlink::New",
                "pub fn beamlink::New::f(&beamlink::New, beamlink::AB)",
                alias,
            ])
        };
        let faults_with = |alias| faults(&released, &items(alias)).len();
        assert_eq!(faults_with("pub type beamlink::A = beamlink::New"), 0);
        assert_eq!(faults_with("pub type beamlink::B = beamlink::New"), 2);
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
