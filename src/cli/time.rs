//! Times on the command line: `3`, `3s`, `500ms`, `2m`, `1h`.

use std::time::Duration;

use super::settings;

/// Reads the value of a flag.
///
/// # Errors
/// It is not a time, or longer than a year.
pub(super) fn time(text: &str) -> Result<Duration, String> {
    let time = settings::time(text).map(Duration::from_secs_f64);
    time.ok_or_else(|| "expected a duration such as 3, 3s or 500ms, of at most a year".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_people_type_them() {
        for (text, millis) in [
            ("3", 3000),
            ("3s", 3000),
            ("4.7", 4700),
            ("500ms", 500),
            ("2m", 120_000),
            ("0", 0),
            ("0s", 0),
        ] {
            assert_eq!(time(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        for bad in [
            "", "s", "soon", "-1", "NaN", "inf", "1.8e19", "9000h", "3 weeks",
        ] {
            assert!(time(bad).is_err(), "{bad}");
        }
    }
}
