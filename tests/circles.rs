//! Checks that the modules of one folder do not import each other in a circle. It reads the text of the sources: every path
//! that begins with `crate::`, `super::` or `self::` outside comments and unit tests. A path through the re-exports of a
//! parent counts as a path to the module that has the item. A parent and its children may use each other.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// Circles that are allowed: the folder, and the modules in it that import each other.
const KNOWN: &[(&str, &[&str])] = &[
    // Servers that call each other.
    ("otp", &["erpc", "gen_server", "logger", "user"]),
];

/// The names from the root of the crate to a module.
type Module = Vec<String>;

#[test]
fn no_modules_of_one_folder_import_each_other_in_a_circle() {
    let mut circles = BTreeSet::new();
    for package in [
        ".",
        "crates/term",
        "crates/wire",
        "crates/node",
        "crates/doctor",
    ] {
        let src = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join(package)
            .join("src");
        let mut sources = Sources::default();
        for path in rust_files(&src) {
            let inside = path.strip_prefix(&src).unwrap();
            sources.add(module_of(inside), &fs::read_to_string(&path).unwrap());
        }
        assert!(sources.0.len() > 20, "{} files", sources.0.len());
        circles.extend(sources.circles());
    }
    let known: BTreeSet<String> = KNOWN
        .iter()
        .map(|(folder, modules)| shown(folder, modules))
        .collect();
    let new: Vec<&String> = circles.difference(&known).collect();
    assert!(new.is_empty(), "{new:#?}");
    let gone: Vec<&String> = known.difference(&circles).collect();
    assert!(gone.is_empty(), "delete from KNOWN: {gone:#?}");
}

fn shown(folder: &str, modules: &[&str]) -> String {
    format!("{folder}/{{{}}}", modules.join(", "))
}

/// What the text of a module says about others.
#[derive(Default)]
struct Source {
    /// Each path that it names, from the root of the crate.
    paths: Vec<Module>,
    /// The items that it re-exports, and where they are.
    exports: BTreeMap<String, Module>,
}

#[derive(Default)]
struct Sources(BTreeMap<Module, Source>);

impl Sources {
    fn add(&mut self, module: Module, text: &str) {
        // Unit tests stand at the end of a file, or in files of their own.
        let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        if module.iter().any(|name| name == "tests") {
            return;
        }
        let words = words(text);
        let source = self.0.entry(module.clone()).or_default();
        for at in 0..words.len() {
            let begins = at == 0 || words[at - 1] != "::";
            let is_path = words.get(at + 1).is_some_and(|next| next == "::");
            if begins && is_path && ["crate", "super", "self"].contains(&&*words[at]) {
                let paths = tree(&words, &mut at.clone());
                source
                    .paths
                    .extend(paths.into_iter().map(|(path, _)| absolute(&module, path)));
            }
            if words[at] == "use" {
                let paths = tree(&words, &mut (at + 1));
                let paths = paths.into_iter();
                source
                    .exports
                    .extend(paths.map(|(path, name)| (name, absolute(&module, path))));
            }
        }
    }

    /// Returns the module that has the item of a path.
    fn owner(&self, path: &[String]) -> Option<Module> {
        let mut module = Module::new();
        let mut rest: Vec<String> = path.iter().rev().cloned().collect();
        for _ in 0..32 {
            let Some(next) = rest.pop() else { break };
            let mut child = module.clone();
            child.push(next.clone());
            if self.0.contains_key(&child) {
                module = child;
                continue;
            }
            let export = self
                .0
                .get(&module)
                .and_then(|source| source.exports.get(&next));
            match export {
                // A name that is imported from another crate leads nowhere here.
                Some(export) if *export != child => {
                    rest.extend(export.iter().rev().cloned());
                    module.clear();
                }
                _ => break,
            }
        }
        Some(module).filter(|module| !module.is_empty())
    }

    /// Returns the circles of all folders.
    fn circles(&self) -> BTreeSet<String> {
        let mut folders: BTreeMap<Module, BTreeMap<String, BTreeSet<String>>> = BTreeMap::new();
        for (from, source) in &self.0 {
            for to in source.paths.iter().filter_map(|path| self.owner(path)) {
                let shared = from.iter().zip(&to).take_while(|(one, other)| one == other);
                let shared = shared.count();
                if let (Some(one), Some(other)) = (from.get(shared), to.get(shared)) {
                    let folder = folders.entry(from[..shared].to_vec()).or_default();
                    folder.entry(one.clone()).or_default().insert(other.clone());
                }
            }
        }
        let circles = folders.iter().flat_map(|(folder, imports)| {
            let circles = circles(imports).into_iter();
            circles.map(|circle| {
                let names: Vec<&str> = circle.iter().map(String::as_str).collect();
                shown(&folder.join("/"), &names)
            })
        });
        circles.collect()
    }
}

/// Returns the groups of modules that reach each other.
fn circles(imports: &BTreeMap<String, BTreeSet<String>>) -> BTreeSet<BTreeSet<String>> {
    let reached = |start: &String| {
        let mut reached = BTreeSet::new();
        let mut waiting = vec![start];
        while let Some(module) = waiting.pop() {
            for next in imports.get(module).into_iter().flatten() {
                if reached.insert(next.clone()) {
                    waiting.push(next);
                }
            }
        }
        reached
    };
    let reached: BTreeMap<&String, BTreeSet<String>> = imports
        .keys()
        .map(|module| (module, reached(module)))
        .collect();
    let circle = |(module, others): (&&String, &BTreeSet<String>)| {
        let back = others.iter().filter(|other| {
            let theirs = reached.get(other);
            theirs.is_some_and(|theirs| theirs.contains(*module))
        });
        Some(back.cloned().collect::<BTreeSet<String>>()).filter(|circle| circle.len() > 1)
    };
    reached.iter().filter_map(circle).collect()
}

/// Resolves `super` and `self` at the beginning of a path.
fn absolute(module: &Module, path: Module) -> Module {
    let mut found = module.clone();
    for (at, name) in path.into_iter().enumerate() {
        match &*name {
            "crate" => found.clear(),
            "super" => drop(found.pop()),
            "self" if at == 0 => {}
            _ => found.push(name),
        }
    }
    found
}

/// Reads `a::{b::C, d as e}` and returns each path with the name that it gets.
fn tree(words: &[String], at: &mut usize) -> Vec<(Module, String)> {
    let mut path = Module::new();
    loop {
        let word = words.get(*at).map_or("", String::as_str);
        *at += 1;
        if word == "{" {
            let mut all = Vec::new();
            while words.get(*at).is_some_and(|word| word != "}") {
                for (inner, name) in tree(words, at) {
                    // `self` in a group is the module before it.
                    let is_self = inner == ["self"];
                    let mut whole = path.clone();
                    let name = if is_self {
                        path.last().cloned().unwrap_or_default()
                    } else {
                        name
                    };
                    whole.extend(inner.into_iter().filter(|_| !is_self));
                    all.push((whole, name));
                }
                if words.get(*at).is_some_and(|word| word == ",") {
                    *at += 1;
                }
            }
            *at += 1;
            return all;
        }
        if !word.starts_with(|c: char| c.is_alphabetic() || c == '_') {
            // `*`, or something else than a path.
            return vec![(path, String::new())];
        }
        path.push(word.to_owned());
        match words.get(*at).map_or("", String::as_str) {
            "::" => *at += 1,
            "as" => {
                let name = words.get(*at + 1).cloned().unwrap_or_default();
                *at += 2;
                return vec![(path, name)];
            }
            _ => return vec![(path, word.to_owned())],
        }
    }
}

/// Splits the text into names, `::` and single characters. Comments and strings are left out.
fn words(text: &str) -> Vec<String> {
    let lines = text.lines().map(|line| line.split("//").next().unwrap());
    let text = lines.collect::<Vec<_>>().join("\n");
    let mut words = Vec::new();
    let mut rest = text.as_str();
    while let Some(first) = rest.chars().next() {
        let is_name = |c: char| c.is_alphanumeric() || c == '_';
        let length = match first {
            '"' => {
                let mut escaped = false;
                let end = rest[1..].find(|c| {
                    let ends = c == '"' && !escaped;
                    escaped = c == '\\' && !escaped;
                    ends
                });
                end.map_or(rest.len(), |end| end + 2)
            }
            ':' if rest.starts_with("::") => 2,
            c if is_name(c) => rest.find(|c| !is_name(c)).unwrap_or(rest.len()),
            c => c.len_utf8(),
        };
        let word = &rest[..length];
        if first != '"' && !first.is_whitespace() {
            words.push(word.to_owned());
        }
        rest = &rest[length..];
    }
    words
}

/// `doctor/host/mod.rs` and `doctor/host.rs` are both the module `doctor::host`.
fn module_of(inside: &Path) -> Module {
    let names = inside.with_extension("");
    let names = names.iter().map(|name| name.to_str().unwrap().to_owned());
    names
        .filter(|name| !["mod", "lib", "main"].contains(&&**name))
        .collect()
}

fn rust_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(rust_files(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    files
}

mod the_test_can_fail {
    use super::*;

    fn circles(files: &[(&str, &str)]) -> Vec<String> {
        let mut sources = Sources::default();
        for (path, text) in files {
            sources.add(module_of(Path::new(path)), text);
        }
        sources.circles().into_iter().collect()
    }

    #[test]
    fn on_each_way_to_write_a_path() {
        for back in [
            "use super::a::A;",
            "use crate::room::a;",
            "use crate::{\n    other,\n    room::{self, a::{A, self}},\n};",
            "fn f() { super::a::f() }",
            "use super::A;",
            "use super::Other as D;",
        ] {
            let files = [
                ("room/mod.rs", "mod a; mod b;\npub use a::{A, C as Other};"),
                ("room/a.rs", "use super::b::B;"),
                ("room/b.rs", back),
            ];
            assert_eq!(circles(&files), ["room/{a, b}"], "{back}");
        }
        let three = [
            ("room/mod.rs", ""),
            ("room/a/mod.rs", "use super::b;"),
            ("room/b.rs", "use crate::room::c;"),
            ("room/c/mod.rs", ""),
            ("room/c/deep.rs", "use super::super::a::A;"),
        ];
        assert_eq!(circles(&three), ["room/{a, b, c}"]);
    }

    #[test]
    fn and_passes_what_is_allowed() {
        for back in [
            "// super::a::A",
            "let a = \"super::a::A\";",
            "use super::Limits;",
            "#[cfg(test)]\nmod tests {\n    use super::super::a::A;\n}",
        ] {
            let files = [
                (
                    "room/mod.rs",
                    "mod a; mod b;\npub use a::A;\nuse b::B;\nstruct Limits;",
                ),
                ("room/a.rs", "use super::b::B;\nuse super::Limits;"),
                ("room/b.rs", back),
            ];
            assert_eq!(circles(&files), [""; 0], "{back}");
        }
    }
}
