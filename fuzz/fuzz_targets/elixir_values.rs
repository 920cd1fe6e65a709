#![no_main]

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::SystemTime;

use beamlink::term::elixir::{DateTime, Decimal, Elixir, IoData, Keyword, MapSet, Range, Record};
use beamlink::term::{Term, deserialize, from_term, to_term};
use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename = "point")]
struct Point {
    x: u8,
    y: Option<u8>,
}

/// Checks that a value that was read is written as the same value.
fn survives<T: Serialize + DeserializeOwned + PartialEq + Debug>(bytes: &Bytes) {
    if let Ok(value) = deserialize::<T>(bytes) {
        assert_eq!(from_term(&to_term(&value).unwrap()), Ok(value));
    }
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(number) = String::from_utf8_lossy(bytes).parse::<Decimal>() {
        assert_eq!(number.to_string().parse(), Ok(number));
    }
    let bytes = Bytes::copy_from_slice(bytes);
    survives::<DateTime>(&bytes);
    survives::<Elixir<SystemTime>>(&bytes);
    survives::<Decimal>(&bytes);
    survives::<MapSet<Term>>(&bytes);
    survives::<Range>(&bytes);
    survives::<Keyword<Point>>(&bytes);
    survives::<Keyword<BTreeMap<String, Term>>>(&bytes);
    survives::<Record<Point>>(&bytes);
    survives::<IoData>(&bytes);
});
