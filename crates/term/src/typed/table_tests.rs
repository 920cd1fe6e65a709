//! Checks each row of the table of conversions in the crate's documentation.

use std::collections::BTreeMap;
use std::fmt::Debug;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{Atom, BigInt, Term, from_term, to_term};

macro_rules! types {
    ($($item:item)*) => { $(#[derive(Debug, PartialEq, Serialize, Deserialize)] $item)* };
}

types! {
    struct Plain { a: u8 }
    #[serde(rename = "Elixir.MyApp.User")] struct User { a: u8 }
    #[serde(rename = "unit")] struct Unit;
    struct Newtype(u8);
    #[serde(rename_all = "snake_case")] enum Tag { Bare, One(u8), Two(u8, u8), Named { a: u8 } }
    struct Undefined(#[serde(with = "crate::undefined")] Option<u8>);
    struct Big(#[serde(with = "crate::as_integer")] BigInt);
    struct Chars(#[serde(with = "crate::charlist")] String);
    struct Word(#[serde(with = "crate::as_atom")] String);
    struct Binary(#[serde(with = "crate::as_binary")] Vec<u8>);
    struct AtomKeys(#[serde(with = "crate::atom_keys")] BTreeMap<String, u8>);
    struct Pairs(#[serde(with = "crate::keyword")] Vec<(String, u8)>);
}

/// The rows that are still to be checked. Each has the Rust type, and whether the column "read also
/// from" is filled in.
struct Table(Vec<(&'static str, bool)>);

impl Table {
    /// Checks a value of the row that contains `row`. It is written as the first of `texts`, read
    /// from all of them, and from none of `refused`.
    #[track_caller]
    fn check<T>(&mut self, row: &str, value: T, texts: &[&str], refused: &[&str])
    where
        T: Serialize + DeserializeOwned + PartialEq + Debug,
    {
        let term = |text: &str| Term::parse_elixir(text).unwrap();
        assert_eq!(to_term(&value).unwrap(), term(texts[0]));
        for text in texts {
            assert_eq!(from_term::<T>(&term(text)).as_ref(), Ok(&value), "{text}");
        }
        for text in refused {
            assert!(from_term::<T>(&term(text)).is_err(), "{text}");
        }
        if let Some(at) = self.0.iter().position(|it| it.0.contains(row)) {
            assert_eq!(self.0.remove(at).1, texts.len() > 1, "read also from");
        }
    }
}

#[test]
fn each_row_of_the_table_holds() {
    let rows = include_str!("../lib.rs")
        .lines()
        .filter_map(|it| it.strip_prefix("//! | "));
    let rows = rows
        .skip(1)
        .map(|row| (row.split('|').next().unwrap(), !row.ends_with("| |")));
    let mut table = Table(rows.collect());
    let map = || BTreeMap::from([("a".to_owned(), 1)]);
    table.check(
        "struct",
        Plain { a: 1 },
        &["%{a: 1}", r#"%{"a" => 1, "b" => 2}"#],
        &[],
    );
    let user = "%{__struct__: MyApp.User, a: 1}";
    table.check(
        "rename",
        User { a: 1 },
        &[user],
        &["%{a: 1}", "%{__struct__: Other, a: 1}"],
    );
    table.check("unit struct", (Unit, Tag::Bare), &["{:unit, :bare}"], &[]);
    table.check("newtype struct", Newtype(1), &["1"], &[]);
    let tags = vec![Tag::One(1), Tag::Two(1, 2), Tag::Named { a: 1 }];
    table.check(
        "struct variant",
        tags,
        &["[{:one, 1}, {:two, 1, 2}, {:named, %{a: 1}}]"],
        &[],
    );
    table.check("`Result`", Ok::<(), ()>(()), &[":ok", "{:ok, nil}"], &[]);
    let results = (Ok::<u8, u8>(1), Err::<u8, u8>(2), Err::<(), ()>(()));
    table.check(
        "`Result`",
        results,
        &["{{:ok, 1}, {:error, 2}, :error}"],
        &[],
    );
    table.check(
        "`Option`",
        (None::<u8>, Some(1)),
        &["{nil, 1}"],
        &["{:undefined, 1}"],
    );
    table.check("undefined", Undefined(None), &[":undefined"], &["nil"]);
    table.check("`()`", (), &["nil", ":ok"], &[":error"]);
    table.check("`bool`", true, &["true"], &["1"]);
    table.check("128", u128::MAX, &[&u128::MAX.to_string()], &["-1"]);
    table.check("BigInt", Big(7.into()), &["7"], &[]);
    table.check("`f32`", 1.0_f64, &["1.0", "1"], &[]);
    let name = "a@h".to_owned();
    table.check(
        "`char`",
        name,
        &[r#""a@h""#, r#":"a@h""#],
        &[":busy", "nil", "[97]"],
    );
    table.check("charlist", Chars("a".into()), &["[97]"], &[]);
    table.check("as_atom", Word("a".into()), &[":a"], &[]);
    table.check("as_binary", Binary(vec![255]), &["<<255>>"], &[]);
    table.check("also `Vec<u8>`", vec![1_u8], &["[1]"], &["<<1>>"]);
    table.check("array", [1, 2], &["{1, 2}"], &["[1, 2]"]);
    table.check(
        "HashMap",
        map(),
        &[r#"%{"a" => 1}"#, "%{a: 1}"],
        &["%{{:a} => 1}"],
    );
    table.check("atom_keys", AtomKeys(map()), &["%{a: 1}"], &[]);
    table.check("keyword", Pairs(vec![("a".into(), 1)]), &["[a: 1]"], &[]);
    table.check(
        "[`Term`]",
        (Term::nil(), Atom::from_static("a")),
        &["{[], :a}"],
        &[],
    );
    assert_eq!(table.0, []);
}

#[test]
fn a_map_with_atom_keys_is_json() {
    let term = Term::parse_elixir(r#"%{a: [1, nil, true], b: %{c: :d, e: {"f"}}}"#).unwrap();
    let json = serde_json::json!({"a": [1, null, true], "b": {"c": "d", "e": ["f"]}});
    assert_eq!(from_term(&term), Ok(json));
    let values = Term::parse_elixir("%{a: :b}").unwrap();
    assert!(from_term::<BTreeMap<String, String>>(&values).is_err());
}
