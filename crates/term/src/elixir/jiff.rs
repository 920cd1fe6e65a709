//! Conversions between Elixir's dates and those of `jiff` and the standard library.

use std::time::SystemTime;

use jiff::tz::Offset;
use jiff::{Timestamp, civil};

use super::native::as_elixir;
use super::{Date, DateTime, NaiveDateTime, Time, ValueError};

const OUT_OF_RANGE: ValueError =
    ValueError("the date does not exist, or is not between the years -9999 and 9999");

as_elixir! {
    civil::Date => Date,
    civil::Time => Time,
    civil::DateTime => NaiveDateTime,
    Timestamp => DateTime,
    SystemTime => DateTime,
}

impl From<civil::Date> for Date {
    fn from(date: civil::Date) -> Date {
        Date {
            year: date.year().into(),
            month: date.month().cast_unsigned(),
            day: date.day().cast_unsigned(),
        }
    }
}

impl TryFrom<Date> for civil::Date {
    type Error = ValueError;

    fn try_from(date: Date) -> Result<civil::Date, ValueError> {
        let year = date.year.try_into().map_err(|_| OUT_OF_RANGE)?;
        civil::Date::new(year, date.month.cast_signed(), date.day.cast_signed())
            .map_err(|_| OUT_OF_RANGE)
    }
}

impl From<civil::Time> for Time {
    fn from(time: civil::Time) -> Time {
        Time {
            hour: time.hour().cast_unsigned(),
            minute: time.minute().cast_unsigned(),
            second: time.second().cast_unsigned(),
            microsecond: time.subsec_nanosecond().cast_unsigned() / 1000,
            precision: 6,
        }
    }
}

impl TryFrom<Time> for civil::Time {
    type Error = ValueError;

    fn try_from(time: Time) -> Result<civil::Time, ValueError> {
        let time = time.checked()?;
        let [hour, minute, second] = [time.hour, time.minute, time.second].map(u8::cast_signed);
        let nanosecond = (time.microsecond * 1000).cast_signed();
        civil::Time::new(hour, minute, second, nanosecond).map_err(|_| OUT_OF_RANGE)
    }
}

impl From<civil::DateTime> for NaiveDateTime {
    fn from(both: civil::DateTime) -> NaiveDateTime {
        let (date, time) = (both.date().into(), both.time().into());
        NaiveDateTime { date, time }
    }
}

impl TryFrom<NaiveDateTime> for civil::DateTime {
    type Error = ValueError;

    fn try_from(both: NaiveDateTime) -> Result<civil::DateTime, ValueError> {
        let (date, time) = (both.date.try_into()?, both.time.try_into()?);
        Ok(civil::DateTime::from_parts(date, time))
    }
}

impl From<Timestamp> for DateTime {
    fn from(instant: Timestamp) -> DateTime {
        DateTime::utc(Offset::UTC.to_datetime(instant).into())
    }
}

impl TryFrom<DateTime> for Timestamp {
    type Error = ValueError;

    fn try_from(time: DateTime) -> Result<Timestamp, ValueError> {
        let seconds = i32::try_from(time.offset()).ok();
        let offset = seconds.and_then(|seconds| Offset::from_seconds(seconds).ok());
        let offset = offset.ok_or(ValueError("the offset from UTC is more than a day"))?;
        let instant = offset.to_timestamp(time.to_naive().try_into()?);
        instant.map_err(|_| OUT_OF_RANGE)
    }
}

impl TryFrom<SystemTime> for DateTime {
    type Error = ValueError;

    fn try_from(time: SystemTime) -> Result<DateTime, ValueError> {
        let instant = Timestamp::try_from(time).map_err(|_| OUT_OF_RANGE)?;
        Ok(instant.into())
    }
}

impl TryFrom<DateTime> for SystemTime {
    type Error = ValueError;

    fn try_from(time: DateTime) -> Result<SystemTime, ValueError> {
        let instant = Timestamp::try_from(time)?;
        SystemTime::try_from(instant)
            .map_err(|_| ValueError("SystemTime cannot represent the time"))
    }
}
