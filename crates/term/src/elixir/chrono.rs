//! Conversions between Elixir's dates and those of `chrono`.

use chrono::{Datelike as _, NaiveDate, NaiveTime, TimeDelta, Timelike as _, Utc};

use super::native::as_elixir;
use super::{Date, DateTime, NaiveDateTime, Time, ValueError};

const OUT_OF_RANGE: ValueError =
    ValueError("the date does not exist, or chrono cannot represent it");

as_elixir! {
    NaiveDate => Date,
    NaiveTime => Time,
    chrono::NaiveDateTime => NaiveDateTime,
    chrono::DateTime<Utc> => DateTime,
}

impl From<NaiveDate> for Date {
    fn from(date: NaiveDate) -> Date {
        Date {
            year: date.year(),
            month: date.month() as u8,
            day: date.day() as u8,
        }
    }
}

impl TryFrom<Date> for NaiveDate {
    type Error = ValueError;

    fn try_from(date: Date) -> Result<NaiveDate, ValueError> {
        NaiveDate::from_ymd_opt(date.year, date.month.into(), date.day.into()).ok_or(OUT_OF_RANGE)
    }
}

impl From<NaiveTime> for Time {
    fn from(time: NaiveTime) -> Time {
        Time {
            hour: time.hour() as u8,
            minute: time.minute() as u8,
            second: time.second() as u8,
            // Clamp a leap second to 999,999 microseconds. chrono represents it as a fraction of
            // one second or more, but Elixir has no leap seconds.
            microsecond: (time.nanosecond() / 1000).min(999_999),
            precision: 6,
        }
    }
}

impl TryFrom<Time> for NaiveTime {
    type Error = ValueError;

    fn try_from(time: Time) -> Result<NaiveTime, ValueError> {
        let time = time.checked()?;
        let [hour, minute, second] = [time.hour, time.minute, time.second].map(u32::from);
        NaiveTime::from_hms_micro_opt(hour, minute, second, time.microsecond).ok_or(OUT_OF_RANGE)
    }
}

impl From<chrono::NaiveDateTime> for NaiveDateTime {
    fn from(both: chrono::NaiveDateTime) -> NaiveDateTime {
        let (date, time) = (both.date().into(), both.time().into());
        NaiveDateTime { date, time }
    }
}

impl TryFrom<NaiveDateTime> for chrono::NaiveDateTime {
    type Error = ValueError;

    fn try_from(both: NaiveDateTime) -> Result<chrono::NaiveDateTime, ValueError> {
        Ok(NaiveDate::try_from(both.date)?.and_time(both.time.try_into()?))
    }
}

impl From<chrono::DateTime<Utc>> for DateTime {
    fn from(instant: chrono::DateTime<Utc>) -> DateTime {
        DateTime::utc(instant.naive_utc().into())
    }
}

impl TryFrom<DateTime> for chrono::DateTime<Utc> {
    type Error = ValueError;

    fn try_from(time: DateTime) -> Result<chrono::DateTime<Utc>, ValueError> {
        let local = chrono::NaiveDateTime::try_from(time.to_naive())?;
        let offset = TimeDelta::try_seconds(time.offset());
        let utc = offset.and_then(|offset| local.checked_sub_signed(offset));
        Ok(utc.ok_or(OUT_OF_RANGE)?.and_utc())
    }
}
