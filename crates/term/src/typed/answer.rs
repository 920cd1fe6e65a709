//! Describes a call's answer that does not match the Rust type. The error shows the answer, because
//! the call has run nevertheless.

use std::fmt::{self, Write};

use crate::Term;

/// The maximum number of characters of a call's answer that an error message shows.
const MOST_SHOWN: usize = 300;

/// Writes the end of the error message. It shows the answer, and suggests a Rust type that can hold
/// the mismatched value at `path`.
pub(super) fn describe(
    answer: &Term,
    reason: &str,
    path: &str,
    f: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    let mut shown = Bounded(String::new());
    let is_cut = write!(shown, "{}", answer.to_elixir().as_in_shell()).is_err();
    let found = reason.strip_prefix("invalid type: ").unwrap_or_default();
    let payload = match answer.as_tuple() {
        Some([tag, payload]) if matches!(tag.as_atom(), Some("ok" | "error")) => Some(payload),
        _ => None,
    };
    // Decide whether the mismatch concerns the whole answer. An empty path is not enough, because
    // an error in the payload of `{:ok, payload}` or `{:error, payload}` also has an empty path.
    // For such an answer, require that the error says it found a tuple.
    let is_whole = path.is_empty() && (payload.is_none() || found.starts_with("a tuple"));
    let is_text = |list: &[Term]| list.iter().all(|it| it.as_int().is_some());
    let is_charlist = path.is_empty() && payload.unwrap_or(answer).as_list().is_some_and(is_text);
    let fitting = match payload {
        Some(payload) if is_whole && payload.as_tuple().is_none() => "a `Result`",
        Some(_) if is_whole => "a `Result<Term, Term>`",
        _ if found.starts_with("the atom \"nil\"") => "an `Option`",
        _ if found.starts_with("the atom") || answer.as_atom().is_some() => "an `Atom`",
        _ if found.starts_with("a list, expected a string") && is_charlist => "a `Charlist`",
        _ => "a `Term`, which holds any value",
    };
    let dots = if is_cut { "…" } else { "" };
    let part = if is_whole { "it" } else { "that part" };
    write!(
        f,
        "; the answer was {}{dots}; read {part} as {fitting}",
        shown.0
    )
}

/// A writer that fails once it is full, which stops the printing of a large term.
struct Bounded(String);

impl Write for Bounded {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let mut letters = text.chars();
        let room = MOST_SHOWN - self.0.chars().count();
        self.0.extend(letters.by_ref().take(room));
        letters.next().map_or(Ok(()), |_| Err(fmt::Error))
    }
}

#[cfg(test)]
mod tests {
    use serde::de::DeserializeOwned;

    use super::*;

    fn error<T: DeserializeOwned + fmt::Debug>(text: &str) -> String {
        let answer = Term::parse_elixir(text).unwrap();
        let error = answer.clone().into_answer::<T>().unwrap_err();
        assert_eq!(error.answer(), Some(&answer));
        assert!(format!("{error:?}").len() < 1000);
        error.to_string()
    }

    #[test]
    fn an_answer_is_shown_with_a_type_that_fits() {
        for (error, end) in [
            (
                error::<()>("{:error, :enoent}"),
                "was {:error, :enoent}; read it as a `Result`",
            ),
            (
                error::<i64>("{:ok, 1}"),
                "was {:ok, 1}; read it as a `Result`",
            ),
            (
                error::<Result<(), String>>("{:error, :enoent}"),
                "as an `Atom`",
            ),
            (error::<String>(":busy"), "was :busy; read it as an `Atom`"),
            (error::<String>(":ok"), "as an `Atom`"),
            (error::<Result<Term, Term>>(":ok"), "as an `Atom`"),
            (
                error::<Result<String, ()>>("{:ok, 1}"),
                "that part as a `Term`, which holds any value",
            ),
            (error::<String>("[%{}]"), "holds any value"),
            (error::<String>("nil"), "as an `Option`"),
            (error::<String>("[104, 105]"), "as a `Charlist`"),
            (
                error::<Vec<i64>>("[1, {2}]"),
                "that part as a `Term`, which holds any value",
            ),
        ] {
            assert!(error.ends_with(end), "{error}");
        }
        let long = error::<i64>(&format!("\"\\e[2J{}\"", "é".repeat(9000)));
        assert!(
            long.chars().count() < 450 && long.contains('…') && !long.contains('\x1b'),
            "{long}"
        );
    }
}
