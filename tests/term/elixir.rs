//! The values of `term::elixir` against each Elixir release, in both directions.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt::Debug;
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::{Duration, SystemTime};

use beamlink::term::elixir::{
    Charlist, Date, DateTime, Decimal, Elixir, IoData, Keyword, MapSet, NaiveDateTime, Range,
    Record, Time,
};
use beamlink::term::{BigInt, Term, decode, from_term, to_term};
use data_encoding::HEXUPPER;
use interop::{BeamNode, Otp};
use proptest::prelude::*;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::harness::{Loopback, on_ground};

struct Judge(BeamNode);

impl Judge {
    /// Returns the value of an expression.
    #[track_caller]
    fn read<T: DeserializeOwned>(&mut self, elixir: &str) -> T {
        let hex = format!("({elixir}) |> :erlang.term_to_binary() |> Base.encode16()");
        let hex = self.0.value(&hex);
        let bytes = HEXUPPER.decode(hex.trim_matches('"').as_bytes()).unwrap();
        from_term(&decode(bytes.into()).unwrap()).expect(elixir)
    }

    /// Asserts a condition in which `value` is bound.
    #[track_caller]
    fn holds(&mut self, value: &impl Serialize, condition: &str) {
        let hex = HEXUPPER.encode(&to_term(value).unwrap().to_external().unwrap());
        let value = format!("\"{hex}\" |> Base.decode16!() |> :erlang.binary_to_term()");
        let check = format!("value = {value}; ({condition}) || {{:not, value}}");
        assert_eq!(self.0.value(&check), "true", "{condition}");
    }

    #[track_caller]
    fn is<T: Serialize + DeserializeOwned + PartialEq + Debug>(&mut self, value: T, elixir: &str) {
        self.holds(&value, &format!("value === ({elixir})"));
        assert_eq!(self.read::<T>(elixir), value, "{elixir}");
    }

    /// Reads a value, writes it back, and compares its string with that of Elixir.
    #[track_caller]
    fn round_trip<T: Serialize + DeserializeOwned + ToString>(&mut self, elixir: &str, show: &str) {
        let value: T = self.read(elixir);
        self.holds(&value, &format!("value === ({elixir})"));
        let shown: String = self.read(&format!("{show}({elixir})"));
        assert_eq!(value.to_string(), shown);
    }
}

#[test]
fn values_are_those_of_each_elixir() {
    for otp in Otp::each() {
        let host = otp.and_then(|otp| Loopback::new(&otp, "values", Duration::from_secs(20)));
        on_ground(host, |host| {
            let mut judge = Judge(host.beams(&["judge"]).remove(0));
            dates(&mut judge);
            collections(&mut judge);
            wrappers(&mut judge);
            decimals(&mut judge);
        });
    }
}

const DATE: Date = Date {
    year: 2024,
    month: 2,
    day: 29,
};
const TIME: Time = Time {
    hour: 23,
    minute: 5,
    second: 7,
    microsecond: 120_000,
    precision: 6,
};
const NAIVE: NaiveDateTime = NaiveDateTime {
    date: DATE,
    time: TIME,
};
const UTC: &str = "~U[2024-02-29 23:05:07.120000Z]";
/// The same instant.
const SYDNEY: &str = "%{~U[2024-03-01 10:05:07.12Z] | time_zone: \"Australia/Sydney\", \
    zone_abbr: \"AEDT\", utc_offset: 36000, std_offset: 3600}";

fn dates(judge: &mut Judge) {
    judge.is(DATE, "~D[2024-02-29]");
    judge.is(TIME, "~T[23:05:07.120000]");
    judge.is(NAIVE, "~N[2024-02-29 23:05:07.120000]");
    judge.is(DateTime::utc(NAIVE), UTC);
    judge.round_trip::<Date>("~D[-0044-03-15]", "Date.to_iso8601");
    for time in ["~T[00:00:00]", "~T[01:02:03.004]", "~T[23:59:59.999999]"] {
        judge.round_trip::<Time>(time, "Time.to_iso8601");
    }
    judge.round_trip::<NaiveDateTime>("~N[9999-12-31 23:59:59]", "NaiveDateTime.to_iso8601");
    let west = "%{~U[2024-01-01 00:00:00Z] | time_zone: \"America/St_Johns\", utc_offset: -12600}";
    for time in [UTC, SYDNEY, west] {
        judge.round_trip::<DateTime>(time, "DateTime.to_iso8601");
    }

    let instant = SystemTime::UNIX_EPOCH + Duration::from_millis(1_709_247_907_120);
    judge.is(Elixir(instant), UTC);
    assert_eq!(judge.read::<Elixir<SystemTime>>(SYDNEY).0, instant);
    let timestamp = jiff::Timestamp::try_from(instant).unwrap();
    judge.is(
        Elixir(vec![Some(timestamp), None]),
        &format!("[{UTC}, nil]"),
    );
    let civil = jiff::civil::date(2024, 2, 29).at(23, 5, 7, 120_000_000);
    judge.is(Elixir(civil), "~N[2024-02-29 23:05:07.120000]");
    judge.is(Elixir(civil.date()), "~D[2024-02-29]");
    judge.is(Elixir(civil.time()), "~T[23:05:07.120000]");
    #[cfg(feature = "chrono")]
    {
        let instant = chrono::DateTime::from_timestamp_millis(1_709_247_907_120).unwrap();
        judge.is(Elixir(instant), UTC);
        assert_eq!(judge.read::<Elixir<_>>(SYDNEY), Elixir(instant));
        let naive = instant.naive_utc();
        judge.is(Elixir(naive), "~N[2024-02-29 23:05:07.120000]");
        judge.is(Elixir(naive.date()), "~D[2024-02-29]");
        judge.is(Elixir(naive.time()), "~T[23:05:07.120000]");
    }
}

fn collections(judge: &mut Judge) {
    for elixir in ["MapSet.new()", "MapSet.new([1, 2])", "MapSet.new(1..100)"] {
        let set: MapSet<i64> = judge.read(elixir);
        judge.holds(&set, &format!("value === {elixir}"));
    }
    let mut new = MapSet::from_iter([1, 2]);
    let works = "MapSet.equal?(value, MapSet.new([1, 2])) and 2 in value \
        and MapSet.subset?(value, MapSet.new(1..3)) and inspect(value) == \"MapSet.new([1, 2])\" \
        and Enum.sort(MapSet.union(value, MapSet.new([3]))) == [1, 2, 3] \
        and Enum.sort(MapSet.difference(MapSet.new(1..3), value)) == [3] \
        and Enum.sort(MapSet.intersection(value, MapSet.new([2]))) == [2] \
        and MapSet.size(MapSet.put(value, 3)) == 3";
    judge.holds(&new, works);
    judge.holds(&Elixir(HashSet::from([1, 2])), works);
    judge.holds(&Elixir(BTreeSet::from([1, 2])), works);
    if judge.read::<String>("System.version()").starts_with("1.14") {
        new = new.for_elixir_1_14();
    }
    judge.is(new, "MapSet.new([1, 2])");
    let names: Elixir<BTreeSet<String>> = judge.read("MapSet.new([\"a\"])");
    assert_eq!(names.0, BTreeSet::from(["a".to_owned()]));

    judge.is(Elixir(-1..=3), "-1..3");
    for elixir in ["1..10//4", "9..1//-4", "1..0//1", "5..5"] {
        let range: Range = judge.read(elixir);
        judge.is(range, elixir);
        judge.is(
            Vec::from_iter(range.iter()),
            &format!("Enum.to_list({elixir})"),
        );
    }
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Options {
    round: Option<u8>,
    #[serde(default)]
    strict: bool,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename = "point")]
struct Point {
    x: i32,
    y: i32,
}

fn wrappers(judge: &mut Judge) {
    let options = |round, strict| Keyword(Options { round, strict });
    judge.is(options(Some(2), true), "[round: 2, strict: true]");
    assert_eq!(judge.read::<Keyword<_>>("[]"), options(None, false));
    let twice = "[round: 2, other: 1] ++ [round: 0, other: :x]";
    assert_eq!(judge.read::<Keyword<_>>(twice), options(Some(2), false));
    let Keyword::<BTreeMap<String, u8>>(map) = judge.read(twice);
    assert_eq!(Vec::from_iter(map.into_values()), [1, 2]);
    let pairs = vec![("a".to_owned(), 1), ("a".to_owned(), 2)];
    judge.is(Keyword(pairs), "[a: 1, a: 2]");

    judge.is(Record(Point { x: 1, y: -2 }), "{:point, 1, -2}");
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(rename = "line")]
    struct Line(Record<Point>, Record<Id>);
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(rename = "id")]
    struct Id(u8);
    let line = Record(Line(Record(Point { x: 1, y: 2 }), Record(Id(7))));
    judge.is(line, "{:line, {:point, 1, 2}, {:id, 7}}");

    judge.is(Charlist("hé日本".to_owned()), "~c\"hé日本\"");
    judge.is(Charlist(String::new()), "[]");
    judge.is(IoData("ab".into()), "\"ab\"");
    for elixir in [
        "[]",
        "~c\"ab\"",
        "[255, [\"é\", [], [?a | \"b\"]], \"\" | \"c\"]",
    ] {
        let bytes: IoData = judge.read(elixir);
        judge.holds(&bytes, &format!("value === IO.iodata_to_binary({elixir})"));
    }
}

/// The string that Decimal writes, and `sign`, `coef` and `exp`.
const DECIMALS: [(&str, i8, &str, i64); 11] = [
    ("19.90", 1, "1990", -2),
    ("-0", -1, "0", 0),
    ("0.00", 1, "0", -2),
    ("0.000001", 1, "1", -6),
    ("1.5E-7", 1, "15", -8),
    ("-1E+3", -1, "1", 3),
    ("12", 1, "12", 0),
    (
        "1234567890123456789012345.678",
        1,
        "1234567890123456789012345678",
        -3,
    ),
    ("NaN", 1, ":NaN", 0),
    ("Infinity", 1, ":inf", 0),
    ("-Infinity", -1, ":inf", 0),
];

/// Compiles the library if `DECIMAL_PATH` names its sources.
fn load_decimal(judge: &mut Judge) -> bool {
    let Some(sources) = std::env::var_os("DECIMAL_PATH") else {
        interop::used("recorded structs of Decimal");
        return false;
    };
    for file in [
        "decimal/macros",
        "decimal/error",
        "decimal/context",
        "decimal",
    ] {
        let source = std::fs::read(Path::new(&sources).join(format!("lib/{file}.ex"))).unwrap();
        let source = HEXUPPER.encode(&source);
        let compile = format!("\"{source}\" |> Base.decode16!() |> Code.compile_string(); :ok");
        judge.0.value(&compile);
    }
    interop::used("the real Decimal");
    true
}

fn decimals(judge: &mut Judge) {
    let is_real = load_decimal(judge);
    for (text, sign, coef, exp) in DECIMALS {
        let number: Decimal = text.parse().unwrap();
        assert_eq!(number.to_string(), text);
        let fields = format!("%{{__struct__: Decimal, sign: {sign}, coef: {coef}, exp: {exp}}}");
        judge.is(number.clone(), &fields);
        if is_real {
            judge.is(number, &format!("Decimal.new({text:?})"));
            judge.round_trip::<Decimal>(&fields, "Decimal.to_string");
        }
    }
    if is_real {
        judge.round_trip::<Decimal>("Decimal.div(1, 3)", "Decimal.to_string");
        let sum = "Decimal.add(value, \"0.1\") === Decimal.new(\"20.00\")";
        judge.holds(&Decimal::new(1990, -2), sum);
    }
    #[cfg(feature = "rust_decimal")]
    judge.is(
        Elixir(rust_decimal::Decimal::new(-1990, 2)),
        "%{__struct__: Decimal, sign: -1, coef: 1990, exp: -2}",
    );
}

#[track_caller]
fn refuses<T: DeserializeOwned + Debug>(elixir: &str, message: &str) {
    let error = from_term::<T>(&Term::parse_elixir(elixir).unwrap()).unwrap_err();
    assert!(error.to_string().contains(message), "{elixir}: {error}");
}

#[test]
fn other_terms_are_refused_with_the_reason() {
    let date = |rest| format!("%{{__struct__: Date, year: 2023, month: 2, {rest}}}");
    refuses::<Date>(&date("day: 29, calendar: Calendar.ISO"), "does not exist");
    refuses::<Date>(&date("day: 1, calendar: Other"), "in calendar");
    refuses::<Date>("\"2024-02-29\"", "a binary, expected a Date");
    refuses::<Date>(UTC, "Elixir.Date");
    refuses::<Vec<Decimal>>("[1.5]", "a float, expected a Decimal, in [0]");
    let negative = "%{__struct__: Decimal, sign: 1, coef: -1, exp: 0}";
    refuses::<Decimal>(negative, "invalid sign or coef");
    refuses::<MapSet<u8>>("[1]", "a list, expected a MapSet");
    refuses::<Elixir<RangeInclusive<i64>>>("1..9//2", "must be 1");
    refuses::<Keyword<Options>>("%{round: 1}", "a map, expected");
    refuses::<Keyword<Options>>("[{\"round\", 1}]", "a binary");
    refuses::<Record<Point>>("{:line, 1, 2}", "expected the record point");
    refuses::<Record<Point>>("{:point, 1}", "invalid length");
    refuses::<Record<Point>>("{:point, 1, 2, 3}", "more than 3");
    refuses::<Record<Point>>("{}", "invalid length");
    for not_iodata in ["1", "[256]", "[:a]", "[\"a\" | 1]", "[-1]"] {
        refuses::<IoData>(not_iodata, "expected iodata");
    }
    assert!(to_term(&Date { day: 30, ..DATE }).is_err());
    assert!(to_term(&Time { hour: 24, ..TIME }).is_err());
    assert!(to_term(&Record(1)).is_err());
    for text in [
        "",
        "-",
        ".",
        "1_0",
        "+-1",
        "1e",
        "1.2.3",
        " 1",
        "1e99999999999999999999",
    ] {
        assert!(text.parse::<Decimal>().is_err(), "{text}");
    }
}

/// serde buffers the content of an untagged enum before it knows the type.
#[test]
fn structs_are_read_in_untagged_enums() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Cell {
        Time(DateTime),
        Number(Decimal),
        Set(MapSet<u8>),
    }
    let cells = vec![
        Cell::Time(DateTime::utc(NAIVE)),
        Cell::Number("NaN".parse().unwrap()),
        Cell::Number(Decimal::new(u128::MAX, 1)),
        Cell::Set(MapSet::from_iter([1])),
    ];
    assert_eq!(from_term(&to_term(&cells).unwrap()), Ok(cells));
}

#[cfg(feature = "rust_decimal")]
#[test]
fn rust_decimal_gets_the_exact_number_or_an_error() {
    let convert = |text: &str| {
        let number = rust_decimal::Decimal::try_from(text.parse::<Decimal>().unwrap());
        number.ok().map(|number| number.to_string())
    };
    assert_eq!(convert("-1.5e3").unwrap(), "-1500");
    assert_eq!(convert("0e999999999999").unwrap(), "0");
    assert_eq!(
        convert("1000e-30").unwrap(),
        format!("0.{}10", "0".repeat(26))
    );
    for inexact in ["1e-29", "1e29", "1e999999999999", "NaN", &"3".repeat(34)] {
        assert_eq!(convert(inexact), None, "{inexact}");
    }
}

proptest! {
    #[test]
    fn a_decimal_survives_its_string(
        coefficient in prop_oneof![any::<i128>(), -999..999i128],
        exponent in prop_oneof![any::<i64>(), -50..50i64],
    ) {
        let number = Decimal::new(coefficient, exponent);
        prop_assert_eq!(number.parts(), Some((BigInt::from(coefficient), exponent)));
        prop_assert_eq!(number.to_string().parse(), Ok(number));
    }
}
