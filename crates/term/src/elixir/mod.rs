//! Values of Elixir's standard library, and `Decimal`, as Rust types.
//!
//! | Elixir | type | converts from and to |
//! |---|---|---|
//! | `Date` | [`Date`] | `jiff::civil::Date`, `chrono::NaiveDate` |
//! | `Time` | [`Time`] | `jiff::civil::Time`, `chrono::NaiveTime` |
//! | `NaiveDateTime` | [`NaiveDateTime`] | `jiff::civil::DateTime`, `chrono::NaiveDateTime` |
//! | `DateTime` | [`DateTime`] | `SystemTime`, `jiff::Timestamp`, `chrono::DateTime<Utc>` |
//! | `Decimal` | [`Decimal`] | `rust_decimal::Decimal` |
//! | `MapSet` | [`MapSet`] | `HashSet`, `BTreeSet` |
//! | `1..10//2` | [`Range`] | `RangeInclusive<i64>` |
//! | `[round: 2]` | [`Keyword`] | |
//! | `{:point, 1, 2}` | [`Record`] | |
//! | iodata | [`IoData`] | |
//! | `~c"text"` | [`Charlist`] | |
//!
//! `chrono` and `rust_decimal` need the features of the same names. To use a type of the last
//! column directly, put `#[serde(with = "beamlink::term::elixir")]` on the field, or wrap the value
//! in [`Elixir`].
//!
//! ```
//! use std::collections::BTreeSet;
//!
//! use beamlink::term::elixir::{Date, Keyword};
//! use beamlink::term::{Term, from_term};
//!
//! #[derive(serde::Deserialize)]
//! struct Options {
//!     due: Date,
//!     #[serde(default, with = "beamlink::term::elixir")]
//!     tags: BTreeSet<String>,
//! }
//!
//! let term = Term::parse_elixir(r#"[due: ~D[2026-12-24], tags: MapSet.new(["gift"])]"#)?;
//! let Keyword::<Options>(options) = from_term(&term)?;
//! assert_eq!((options.due.month, options.tags.len()), (12, 1));
//! # Ok::<(), beamlink::Error>(())
//! ```

mod calendar;
#[cfg(feature = "chrono")]
mod chrono;
mod collections;
mod decimal;
mod jiff;
mod native;
mod wrappers;

pub use calendar::{Date, DateTime, NaiveDateTime, Time};
pub use collections::{MapSet, Range};
pub use decimal::Decimal;
pub use native::{AsElixir, Elixir, deserialize, serialize};
pub use wrappers::{Charlist, IoData, Keyword, Record};

/// A value is invalid, or the type that it is converted to cannot hold it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ValueError(&'static str);
