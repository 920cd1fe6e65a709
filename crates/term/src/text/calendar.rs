//! Parses and formats the dates and times of Elixir's ISO calendar, in the syntax of its sigils.

use jiff::civil;

use super::special::{is, structure};
use crate::{Map, Term};

type Fields = Vec<(&'static str, Term)>;

/// Parses the contents of `~D[…]`, `~T[…]`, `~N[…]` or `~U[…]`. Returns `None` if the text is
/// malformed, or if the date or time does not exist.
pub(super) fn read(sigil: &str, text: &str) -> Option<Term> {
    let (module, mut fields) = match sigil {
        "D" => ("Elixir.Date", date(text)?),
        "T" => ("Elixir.Time", time(text.strip_prefix('T').unwrap_or(text))?),
        "N" => ("Elixir.NaiveDateTime", date_time(text)?),
        "U" => {
            let utc = text.strip_suffix('Z').or(text.strip_suffix("+00:00"))?;
            let mut fields = date_time(utc)?;
            fields.extend([
                ("std_offset", Term::from(0)),
                ("time_zone", Term::from("Etc/UTC")),
                ("utc_offset", Term::from(0)),
                ("zone_abbr", Term::from("UTC")),
            ]);
            ("Elixir.DateTime", fields)
        }
        _ => return None,
    };
    fields.push(("calendar", Term::atom("Elixir.Calendar.ISO")));
    Some(structure(module, fields))
}

fn date_time(text: &str) -> Option<Fields> {
    let (day, hour) = text.split_once([' ', 'T'])?;
    let mut fields = date(day)?;
    fields.extend(time(hour)?);
    Some(fields)
}

fn date(text: &str) -> Option<Fields> {
    let (sign, digits) = match text.strip_prefix('-') {
        Some(digits) => (-1, digits),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    let [year, month, day] = three(digits, '-', [4, 2, 2])?;
    let year = sign * year;
    civil::Date::new(year, month.try_into().ok()?, day.try_into().ok()?).ok()?;
    Some(vec![
        ("year", Term::from(i64::from(year))),
        ("month", Term::from(i64::from(month))),
        ("day", Term::from(i64::from(day))),
    ])
}

fn time(text: &str) -> Option<Fields> {
    let (clock, fraction) = match text.split_once(['.', ',']) {
        Some((clock, fraction)) => (clock, Some(fraction)),
        None => (text, None),
    };
    let [hour, minute, second] = three(clock, ':', [2, 2, 2])?;
    if hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    let (microseconds, precision) = match fraction {
        None => (0, 0),
        Some("") => return None,
        Some(digits) if !digits.bytes().all(|digit| digit.is_ascii_digit()) => return None,
        Some(digits) => {
            let digits = &digits[..digits.len().min(6)];
            (format!("{digits:0<6}").parse().ok()?, digits.len() as i64)
        }
    };
    let microsecond = Term::tuple([Term::Int(microseconds), Term::Int(precision)]);
    Some(vec![
        ("hour", Term::from(i64::from(hour))),
        ("minute", Term::from(i64::from(minute))),
        ("second", Term::from(i64::from(second))),
        ("microsecond", microsecond),
    ])
}

/// Parses three decimal numbers with `separator` between them. `lengths` gives the number of digits
/// of each.
fn three(text: &str, separator: char, lengths: [usize; 3]) -> Option<[i16; 3]> {
    let mut parts = text.split(separator);
    let mut numbers = [0; 3];
    for (number, length) in numbers.iter_mut().zip(lengths) {
        let part = parts.next().filter(|part| part.len() == length)?;
        let digits = part.bytes().all(|digit| digit.is_ascii_digit());
        *number = part.parse().ok().filter(|_| digits)?;
    }
    parts.next().is_none().then_some(numbers)
}

/// Formats a date or time struct as IEx does: as a sigil, or as `#DateTime<…>` if it is a
/// `DateTime` in a zone other than UTC. Even Elixir cannot parse the latter form. Returns `None` if
/// neither form can express the struct.
pub(super) fn write(map: &Map) -> Option<String> {
    let number = |name| map.get_atom(name)?.as_int();
    let date = || {
        let (year, month, day) = (number("year")?, number("month")?, number("day")?);
        let sign = if year < 0 { "-" } else { "" };
        Some(format!(
            "{sign}{:04}-{month:02}-{day:02}",
            year.unsigned_abs()
        ))
    };
    let time = || {
        let (hour, minute, second) = (number("hour")?, number("minute")?, number("second")?);
        let [Term::Int(microseconds), Term::Int(precision)] =
            map.get_atom("microsecond")?.as_tuple()?
        else {
            return None;
        };
        let fraction = match *precision {
            0 => String::new(),
            precision => {
                let digits = format!("{microseconds:06}");
                format!(".{}", digits.get(..usize::try_from(precision).ok()?)?)
            }
        };
        Some(format!("{hour:02}:{minute:02}:{second:02}{fraction}"))
    };
    let (sigil, text) = match map.get_atom("__struct__")?.as_atom()? {
        "Elixir.Date" => ("D", date()?),
        "Elixir.Time" => ("T", time()?),
        "Elixir.NaiveDateTime" => ("N", format!("{} {}", date()?, time()?)),
        "Elixir.DateTime" => ("U", format!("{} {}Z", date()?, time()?)),
        _ => return None,
    };
    // Parse the text back and compare, so that an impossible date such as 30 February, or a struct
    // with other fields, is not shown as a sigil.
    let read = read(sigil, &text)?;
    if is(map, &read) {
        return Some(format!("~{sigil}[{text}]"));
    }
    zoned(map, &read, text.strip_suffix('Z')?)
}

/// Formats a `DateTime` in a zone other than UTC. `local` is its date and time as text, and `utc`
/// is the struct with the same date and time but with the zone fields of UTC.
fn zoned(map: &Map, utc: &Term, local: &str) -> Option<String> {
    let text = |name| std::str::from_utf8(map.get_atom(name)?.as_binary()?).ok();
    let (zone, abbreviation) = (text("time_zone")?, text("zone_abbr")?);
    let offset = |name| map.get_atom(name)?.as_int();
    let offset = offset("utc_offset")?.checked_add(offset("std_offset")?)?;
    let Term::Map(utc) = utc else {
        return None;
    };
    let of_zone = ["time_zone", "zone_abbr", "utc_offset", "std_offset"];
    let differs = |((key, value), (other, there)): ((&Term, &Term), (&Term, &Term))| {
        key != other || value != there && !of_zone.contains(&key.as_atom().unwrap_or_default())
    };
    let is_name = |text: &str| {
        text.chars()
            .all(|c| c.is_ascii_graphic() && !matches!(c, '<' | '>'))
    };
    if map.len() != utc.len()
        || map.iter().zip(utc.iter()).any(differs)
        || !is_name(zone)
        || !is_name(abbreviation)
        || offset.unsigned_abs() >= 24 * 3600
    {
        return None;
    }
    let sign = if offset < 0 { '-' } else { '+' };
    let (hours, minutes) = (offset.abs() / 3600, offset.abs() / 60 % 60);
    Some(format!(
        "#DateTime<{local}{sign}{hours:02}:{minutes:02} {abbreviation} {zone}>"
    ))
}
