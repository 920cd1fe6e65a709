//! Elixir code that is a single call with literals as arguments. It can be called without a compiler.

use crate::term::{Atom, Term};

/// Returns `source` and, if a dot ends it as in Erlang, `source` without the dot and any comment behind it. This is a guess: the dot
/// of `?.` does not end the code. The first of the texts that Elixir can parse is right.
pub fn without_dot(source: &str) -> Vec<String> {
    let source = source.trim_end();
    let ends = |text: &str| text.trim_end().strip_suffix('.').map(str::to_owned);
    let comments = source.match_indices('#').take(MOST_COMMENTS);
    let mut texts = vec![source.to_owned()];
    texts.extend(comments.filter_map(|(at, _)| ends(&source[..at])));
    texts.extend(ends(source));
    texts
}

/// How many marks of comments are tried: each of them may be part of a string.
const MOST_COMMENTS: usize = 16;

/// What `source` calls, if it is such a call. A macro looks the same, but there is no function of its name.
pub fn call(source: &str) -> Option<(Atom, Atom, Vec<Term>)> {
    let (callee, arguments) = source.trim().strip_suffix(')')?.split_once('(')?;
    let (module, function) = callee.rsplit_once('.').unwrap_or(("Kernel", callee));
    let is_name = |text: &str| {
        let first = text.starts_with(|c: char| c.is_ascii_lowercase() || c == '_');
        first && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    let is_module = |text: &str| match text.strip_prefix(':') {
        Some(atom) => is_name(atom),
        None => text.split('.').all(|part| {
            part.starts_with(|c: char| c.is_ascii_uppercase()) && is_name(&part.to_lowercase())
        }),
    };
    if !is_module(module) || !is_name(function) || !is_literal(arguments) {
        return None;
    }
    let Ok(Term::Atom(module)) = Term::parse_elixir(module) else {
        return None;
    };
    let arguments = Term::parse_elixir(&format!("[{arguments}]")).ok()?;
    Some((
        module,
        Atom::new(function).ok()?,
        arguments.as_list()?.to_vec(),
    ))
}

/// Whether `text` is for [`Term::parse_elixir`] what it is for Elixir: without keywords, escapes, interpolation, operators
/// and the dots of calls.
fn is_literal(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || " _.,:@\"[]{}".contains(c);
    let calls = |at: usize| {
        let next = text[at + 1..].chars().next();
        next.is_none_or(|c| !c.is_ascii_uppercase() && !c.is_ascii_digit())
    };
    text.chars().all(is_plain)
        && !text.contains(": ")
        && !text.trim_end().ends_with(',')
        && !text.match_indices('.').any(|(at, _)| calls(at))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dot_at_the_end() {
        for (source, expected) in [
            ("1", &["1"][..]),
            ("1 .\n", &["1 .", "1 "]),
            ("?.", &["?.", "?"]),
            ("1. # one", &["1. # one", "1"]),
            ("1.\n# one.", &["1.\n# one.", "1", "1.\n# one"]),
            ("\"#\"", &["\"#\""]),
        ] {
            assert_eq!(without_dot(source), expected, "{source}");
        }
    }

    #[test]
    fn calls_with_literals() {
        for (source, module, function, arguments) in [
            ("node()", "Elixir.Kernel", "node", "[]"),
            ("Node.list( )", "Elixir.Node", "list", "[]"),
            (
                ":erlang.phash2({1, \"a b\"}, 10)",
                "erlang",
                "phash2",
                "[{1, \"a b\"}, 10]",
            ),
            (
                "My.App.get([:a, nil, B.C, 1.5])",
                "Elixir.My.App",
                "get",
                "[[:a, nil, B.C, 1.5]]",
            ),
        ] {
            let (m, f, a) = call(source).expect(source);
            assert_eq!((m.as_str(), f.as_str()), (module, function), "{source}");
            assert_eq!(
                Term::list(a),
                Term::parse_elixir(arguments).unwrap(),
                "{source}"
            );
        }
    }

    #[test]
    fn all_else_is_for_the_compiler() {
        for source in [
            "",
            "1",
            "node",
            "Node.list",
            "f(x)",
            "f(1) + g(2)",
            "a.b(1)",
            "x = f()",
            "f(A.b)",
            "f(a: 1)",
            "f(1, a: 2)",
            "f(\"#{x}\")",
            "f(\"\\n\")",
            "f('a')",
            "f(1 + 1)",
            "f(-1)",
            "f(1,)",
            "f(%{})",
            "f.()",
            "&f(&1)",
            "f(g(1))",
            "f(1)\ng(2)",
            "fn -> f()",
            "A.{B}.f()",
            "@a.f()",
            "f(1 2)",
            "f([1][0])",
            "f(~D[2026-01-01])",
            "f(1.)",
            "!f()",
            "Elixir.f()x)",
            "f(\"a\" \"b\")",
            "f([)",
            ":\"a b\".f()",
            "1.f()",
            "é()",
        ] {
            assert_eq!(call(source), None, "{source}");
        }
    }
}
