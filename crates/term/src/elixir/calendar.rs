//! Dates and times of `Calendar.ISO`.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

use super::ValueError;

/// An Elixir `%Date{}`. Serializing or deserializing a date that does not exist fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Date {
    /// The year; 0 is 1 BC.
    pub year: i32,
    /// 1 to 12.
    pub month: u8,
    /// 1 to 31.
    pub day: u8,
}

/// An Elixir `%Time{}`. Conversions from other types truncate to microseconds and set the precision
/// to 6.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Time {
    /// 0 to 23.
    pub hour: u8,
    /// 0 to 59.
    pub minute: u8,
    /// 0 to 59.
    pub second: u8,
    /// 0 to 999,999.
    pub microsecond: u32,
    /// The number of significant fractional digits, 0 to 6. Ecto's `:utc_datetime` requires 0.
    pub precision: u8,
}

/// `%NaiveDateTime{}`: a date and a time without a time zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NaiveDateTime {
    /// The date.
    pub date: Date,
    /// The time.
    pub time: Time,
}

/// `%DateTime{}`. As in Elixir, `==` compares the fields and not the instants.
///
/// ```
/// use std::time::{Duration, SystemTime};
///
/// use beamlink::term::elixir::DateTime;
///
/// let time = DateTime::try_from(SystemTime::UNIX_EPOCH + Duration::from_secs(86_400))?;
/// assert_eq!(time.to_string(), "1970-01-02T00:00:00.000000Z");
/// # Ok::<(), beamlink::Error>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct DateTime {
    /// The date in the time zone.
    pub date: Date,
    /// The time in the time zone.
    pub time: Time,
    /// The name of the time zone, such as `Europe/Berlin`.
    pub time_zone: String,
    /// The abbreviation of the time zone, such as `CEST`.
    pub zone_abbr: String,
    /// How many seconds the standard time of the zone is ahead of UTC.
    pub utc_offset: i32,
    /// How many seconds daylight saving time adds to `utc_offset`.
    pub std_offset: i32,
}

impl DateTime {
    /// Creates a `DateTime` by interpreting the given date and time as UTC.
    pub fn utc(NaiveDateTime { date, time }: NaiveDateTime) -> DateTime {
        DateTime {
            date,
            time,
            time_zone: "Etc/UTC".to_owned(),
            zone_abbr: "UTC".to_owned(),
            utc_offset: 0,
            std_offset: 0,
        }
    }

    /// Returns the date and the time without the zone.
    pub fn to_naive(&self) -> NaiveDateTime {
        let DateTime { date, time, .. } = *self;
        NaiveDateTime { date, time }
    }

    /// Returns how many seconds the time is ahead of UTC.
    pub(super) fn offset(&self) -> i64 {
        i64::from(self.utc_offset) + i64::from(self.std_offset)
    }
}

impl Date {
    fn checked(self) -> Result<Date, ValueError> {
        let is_leap = self.year % 4 == 0 && (self.year % 100 != 0 || self.year % 400 == 0);
        let days = match self.month {
            1 | 3 | 5 | 7 | 8 | 10 | 12 => 31,
            4 | 6 | 9 | 11 => 30,
            2 => 28 + u8::from(is_leap),
            _ => 0,
        };
        let exists = (1..=days).contains(&self.day);
        exists
            .then_some(self)
            .ok_or(ValueError("this date does not exist"))
    }
}

impl Time {
    pub(super) fn checked(self) -> Result<Time, ValueError> {
        let is_clock = self.hour < 24 && self.minute < 60 && self.second < 60;
        let exists = is_clock && self.microsecond < 1_000_000 && self.precision <= 6;
        exists
            .then_some(self)
            .ok_or(ValueError("this time does not exist"))
    }
}

#[derive(Serialize, Deserialize)]
enum Calendar {
    #[serde(rename = "Elixir.Calendar.ISO")]
    Iso,
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Elixir.Date", expecting = "a Date")]
struct DateFields {
    calendar: Calendar,
    year: i32,
    month: u8,
    day: u8,
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Elixir.Time", expecting = "a Time")]
struct TimeFields {
    calendar: Calendar,
    hour: u8,
    minute: u8,
    second: u8,
    microsecond: (u32, u8),
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Elixir.NaiveDateTime", expecting = "a NaiveDateTime")]
struct NaiveFields {
    calendar: Calendar,
    year: i32,
    month: u8,
    day: u8,
    hour: u8,
    minute: u8,
    second: u8,
    microsecond: (u32, u8),
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Elixir.DateTime", expecting = "a DateTime")]
struct ZonedFields<'a> {
    calendar: Calendar,
    year: i32,
    month: u8,
    day: u8,
    hour: u8,
    minute: u8,
    second: u8,
    microsecond: (u32, u8),
    time_zone: Cow<'a, str>,
    zone_abbr: Cow<'a, str>,
    utc_offset: i32,
    std_offset: i32,
}

/// Returns the valid date in one of the structs above.
macro_rules! date_in {
    ($fields:ident) => {{
        let (year, month, day) = ($fields.year, $fields.month, $fields.day);
        let date = Date { year, month, day };
        date.checked().map_err(de::Error::custom)
    }};
}

/// Returns the valid time in one of the structs above.
macro_rules! time_in {
    ($fields:ident) => {{
        let time = Time {
            hour: $fields.hour,
            minute: $fields.minute,
            second: $fields.second,
            microsecond: $fields.microsecond.0,
            precision: $fields.microsecond.1,
        };
        time.checked().map_err(de::Error::custom)
    }};
}

impl Serialize for Date {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let Date { year, month, day } = self.checked().map_err(ser::Error::custom)?;
        let fields = DateFields {
            calendar: Calendar::Iso,
            year,
            month,
            day,
        };
        fields.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Date {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Date, D::Error> {
        let fields = DateFields::deserialize(from)?;
        date_in!(fields)
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let time = self.checked().map_err(ser::Error::custom)?;
        let fields = TimeFields {
            calendar: Calendar::Iso,
            hour: time.hour,
            minute: time.minute,
            second: time.second,
            microsecond: (time.microsecond, time.precision),
        };
        fields.serialize(to)
    }
}

impl<'de> Deserialize<'de> for Time {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Time, D::Error> {
        let fields = TimeFields::deserialize(from)?;
        time_in!(fields)
    }
}

impl Serialize for NaiveDateTime {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let Date { year, month, day } = self.date.checked().map_err(ser::Error::custom)?;
        let time = self.time.checked().map_err(ser::Error::custom)?;
        let fields = NaiveFields {
            calendar: Calendar::Iso,
            year,
            month,
            day,
            hour: time.hour,
            minute: time.minute,
            second: time.second,
            microsecond: (time.microsecond, time.precision),
        };
        fields.serialize(to)
    }
}

impl<'de> Deserialize<'de> for NaiveDateTime {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<NaiveDateTime, D::Error> {
        let fields = NaiveFields::deserialize(from)?;
        let (date, time) = (date_in!(fields)?, time_in!(fields)?);
        Ok(NaiveDateTime { date, time })
    }
}

impl Serialize for DateTime {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let Date { year, month, day } = self.date.checked().map_err(ser::Error::custom)?;
        let time = self.time.checked().map_err(ser::Error::custom)?;
        let fields = ZonedFields {
            calendar: Calendar::Iso,
            year,
            month,
            day,
            hour: time.hour,
            minute: time.minute,
            second: time.second,
            microsecond: (time.microsecond, time.precision),
            time_zone: Cow::Borrowed(&self.time_zone),
            zone_abbr: Cow::Borrowed(&self.zone_abbr),
            utc_offset: self.utc_offset,
            std_offset: self.std_offset,
        };
        fields.serialize(to)
    }
}

impl<'de> Deserialize<'de> for DateTime {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<DateTime, D::Error> {
        let fields = ZonedFields::deserialize(from)?;
        Ok(DateTime {
            date: date_in!(fields)?,
            time: time_in!(fields)?,
            time_zone: fields.time_zone.into_owned(),
            zone_abbr: fields.zone_abbr.into_owned(),
            utc_offset: fields.utc_offset,
            std_offset: fields.std_offset,
        })
    }
}

/// Formats the date like Elixir's `Date.to_iso8601/1`.
impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.year < 0 { "-" } else { "" };
        let year = self.year.unsigned_abs();
        write!(f, "{sign}{year:04}-{:02}-{:02}", self.month, self.day)
    }
}

/// Formats the time like Elixir's `Time.to_iso8601/1`.
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:02}:{:02}:{:02}", self.hour, self.minute, self.second)?;
        match usize::from(self.precision) {
            0 => Ok(()),
            digits => write!(f, ".{:.digits$}", format!("{:06}", self.microsecond)),
        }
    }
}

/// Formats the value like Elixir's `NaiveDateTime.to_iso8601/1`.
impl fmt::Display for NaiveDateTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}T{}", self.date, self.time)
    }
}

/// Formats the value like Elixir's `DateTime.to_iso8601/1`.
impl fmt::Display for DateTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (naive, offset) = (self.to_naive(), self.offset());
        if offset == 0 && self.time_zone == "Etc/UTC" {
            return write!(f, "{naive}Z");
        }
        let sign = if offset < 0 { '-' } else { '+' };
        let minutes = offset.abs() / 60;
        write!(f, "{naive}{sign}{:02}:{:02}", minutes / 60, minutes % 60)
    }
}
