//! Shows the answer of a call that does not fit its type: the call has run all the same.

use std::fmt::{self, Write};

use crate::Term;

/// The most characters of an answer that an error prints.
const MOST_SHOWN: usize = 300;

/// Writes the end of the message: the answer, and a type that would take the part at `path`.
pub(super) fn describe(
    answer: &Term,
    reason: &str,
    path: &str,
    f: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    let mut shown = Bounded(String::new());
    let is_cut = write!(shown, "{}", answer.to_elixir().as_in_shell()).is_err();
    let tag = answer
        .as_tuple()
        .filter(|it| it.len() == 2)
        .map(|it| &it[0]);
    let is_result = matches!(tag.unwrap_or(answer).as_atom(), Some("ok" | "error"));
    let fitting = match reason.strip_prefix("invalid type: ").unwrap_or_default() {
        _ if is_result && path.is_empty() => "a `Result`",
        found if found.starts_with("the atom \"nil\"") => "an `Option`",
        found if found.starts_with("the atom") => "an `Atom`",
        found if found.starts_with("a list, expected a string") => "a `Charlist`",
        _ => "a `Term`, which holds any value",
    };
    let (dots, part) = (
        if is_cut { "…" } else { "" },
        if path.is_empty() { "it" } else { "that part" },
    );
    write!(
        f,
        "; the answer was {}{dots}; read {part} as {fitting}",
        shown.0
    )
}

/// Fails once it is full, which ends the printing of a large term.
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
