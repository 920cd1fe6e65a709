//! Carries integers of more than 64 bits through `serde_json`, which would round them to floats.
//! Between [`quoted`] and [`unquoted`], each is a string that begins with a random mark.

use std::sync::LazyLock;

use beamlink::term::{self, Term};
use serde_json::Value;

static MARK: LazyLock<String> = LazyLock::new(|| format!("{:032x}:", rand::random::<u128>()));

/// The limit for one integer. The time to convert it grows with the square of its length.
const MOST_DIGITS: usize = 100_000;
/// The number of terms for which an object counts. `serde_json` allocates 11 fields at once.
pub(super) const OBJECT: usize = 8;

/// Replaces each large integer in JSON by a marked string. Also returns the number of terms in the
/// JSON, by which the caller can tell how much memory parsing would take.
pub(super) fn quoted(json: &str) -> (String, usize) {
    let (mut quoted, mut rest, mut terms) = (String::with_capacity(json.len()), json, 0);
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_length(rest));
        terms += match token.as_bytes() {
            [b'{'] => OBJECT,
            // A list counts as two terms, itself and the `[]` that ends it. The terms of a message
            // from a node are counted in the same way.
            [b'['] => 2,
            [b'"' | b'-' | b'0'..=b'9' | b't' | b'f' | b'n', ..] => 1,
            _ => 0,
        };
        let digits = token.strip_prefix('-').unwrap_or(token);
        let is_large = digits.starts_with(|first| matches!(first, '1'..='9'))
            && digits.bytes().all(|byte| byte.is_ascii_digit())
            && token.parse::<i64>().is_err()
            && token.parse::<u64>().is_err();
        // Do not quote a number that is followed by `:`. A number is invalid as the key of an
        // object, and quotes would make it valid.
        if is_large && !after.trim_start().starts_with(':') {
            quoted.extend(["\"", &MARK, token, "\""]);
        } else {
            quoted.push_str(token);
        }
        rest = after;
    }
    (quoted, terms)
}

/// Returns the length of the string, the number or the other character at the start of `json`.
fn token_length(json: &str) -> usize {
    if let Some(string) = json.strip_prefix('"') {
        let mut is_escaped = false;
        let end = string.bytes().position(|byte| {
            let is_end = byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            is_end
        });
        return end.map_or(json.len(), |end| end + 2);
    }
    match json.find(|it| !matches!(it, '0'..='9' | '-' | '+' | '.' | 'e' | 'E')) {
        Some(0) => json.chars().next().map_or(0, char::len_utf8),
        end => end.unwrap_or(json.len()),
    }
}

/// Replaces each marked string in JSON by its integer.
pub(super) fn unquoted(json: &str) -> String {
    let opening = format!("\"{}", *MARK);
    let mut parts = json.split(&opening);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |all, part| all + &part.replacen('"', "", 1))
}

/// Returns the digits of a marked string.
pub(super) fn digits(text: &str) -> Option<&str> {
    text.strip_prefix(MARK.as_str())
}

/// Converts a value to a term, with an integer for each marked string.
pub(super) fn to_term(value: &Value) -> Result<Term, String> {
    match value {
        Value::Array(values) => {
            let terms: Result<Vec<_>, _> = values.iter().map(to_term).collect();
            terms.map(Term::list)
        }
        Value::Object(fields) => {
            let pair = |(key, value): (&String, _)| Ok((key.as_str().into(), to_term(value)?));
            let pairs: Result<_, String> = fields.iter().map(pair).collect();
            pairs.map(Term::Map)
        }
        _ => match value.as_str().and_then(digits) {
            Some(digits) if digits.trim_start_matches('-').len() > MOST_DIGITS => Err(format!(
                "an integer has more than the limit of {MOST_DIGITS} digits: write it as a string"
            )),
            Some(digits) => Term::parse_erlang(digits).map_err(|error| error.to_string()),
            None => term::to_term(value).map_err(|error| error.to_string()),
        },
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    #[test]
    fn quoting_keeps_the_meaning_of_any_text() {
        let large = "18446744073709551616";
        let pieces = [
            large, large, "[", "]", "{", "}", ",", ":", "\"", "\\", "-", "0", ".5", "e1", "é", " ",
        ];
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..20_000 {
            let length = random.random_range(0..7);
            let text: String = (0..length)
                .map(|_| pieces[random.random_range(0..pieces.len())])
                .collect();
            assert_eq!(unquoted(&quoted(&text).0), text);
            let is_valid = |text: &str| serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
            assert_eq!(is_valid(&quoted(&text).0), is_valid(&text), "{text}");
        }
    }

    #[test]
    fn only_integers_become_integers() {
        let json = r#"[-9223372036854775809, 18446744073709551615, 100000000000000000000.5,
            "\"18446744073709551616", {"a": [18446744073709551616, null]}]"#;
        let elixir = r#"[-9223372036854775809, 18446744073709551615, 1.0e20,
            "\"18446744073709551616", %{"a" => [18446744073709551616, nil]}]"#;
        let value = serde_json::from_str(&quoted(json).0).unwrap();
        assert_eq!(to_term(&value), Ok(Term::parse_elixir(elixir).unwrap()));
    }
}
