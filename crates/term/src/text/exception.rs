//! Formats exit reasons and exceptions in the words of Elixir's `Exception.format_banner/3`, on one
//! line and without the stacktrace.
//!
//! The real message of an exception comes from its module, whose code we cannot run. So the message
//! here is the field `message`, or is derived from the fields for some of Elixir's own exceptions.

use std::fmt;

use super::{elixir_alias, is_elixir_function, is_hidden};
use crate::{Atom, Map, Term};

/// An exit reason that is displayed as `Exception.format_exit/1` does: `no process: …`, `an exception was raised: ** (KeyError) …`.
#[derive(Debug)]
pub struct ExitReason<'a>(pub &'a Term);

impl fmt::Display for ExitReason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Reasons can be nested to any depth, so this loops instead of recursing.
        let mut reason = self.0;
        while let Some(inner) = next(reason, f)? {
            f.write_str(" ** (EXIT) ")?;
            reason = inner;
        }
        Ok(())
    }
}

/// Writes the outermost level of an exit reason. If another reason is nested in it, returns that
/// reason, which the caller writes next.
fn next<'a>(reason: &'a Term, f: &mut fmt::Formatter<'_>) -> Result<Option<&'a Term>, fmt::Error> {
    if let Some([head, rest]) = reason.as_tuple() {
        if is_stack(rest) {
            write!(f, "an exception was raised: {}", Exception(head, rest))?;
            return Ok(None);
        }
        if let Some(
            [
                module @ Term::Atom(_),
                Term::Atom(function),
                Term::List(arguments),
            ],
        ) = rest.as_tuple()
        {
            f.write_str("exited in: ")?;
            write_function(f, module, function)?;
            f.write_str("(")?;
            write_all(f, arguments.as_slice())?;
            f.write_str(")")?;
            return Ok(Some(head));
        }
        if let (Some("shutdown"), Some([failed, child, why])) = (head.as_atom(), rest.as_tuple())
            && failed.as_atom() == Some("failed_to_start_child")
        {
            write!(f, "shutdown: failed to start child: {}", shown(child))?;
            return Ok(Some(match why.as_tuple() {
                Some([exit, inner]) if exit.as_atom() == Some("EXIT") => inner,
                _ => why,
            }));
        }
        let known = match head.as_atom() {
            Some("shutdown") => "shutdown",
            Some("nodedown") if rest.as_atom().is_some() => {
                let node = Escaped(rest.as_atom().unwrap_or_default());
                write!(f, "no connection to {node}")?;
                return Ok(None);
            }
            Some("already_started") => "already started",
            Some("bad_return_value") => "bad return value",
            Some("bad_call") => "bad call",
            Some("bad_cast") => "bad cast",
            _ => {
                write!(f, "{}", shown(reason))?;
                return Ok(None);
            }
        };
        write!(f, "{known}: {}", shown(rest))?;
        return Ok(None);
    }
    let words = match reason.as_atom() {
        Some("normal") => "normal",
        Some("shutdown") => "shutdown",
        Some("calling_self") => "process attempted to call itself",
        Some("timeout") => "time out",
        Some("killed") => "killed",
        Some("noconnection") => "no connection",
        Some("noproc") => {
            "no process: the process is not alive or there's no process currently associated with the given name, \
             possibly because its application isn't started"
        }
        _ => {
            write!(f, "{}", shown(reason))?;
            return Ok(None);
        }
    };
    f.write_str(words)?;
    Ok(None)
}

/// An error reason and its stacktrace, displayed as in Elixir: `** (RuntimeError) …`.
#[derive(Debug)]
pub struct Exception<'a>(pub &'a Term, pub &'a Term);

impl fmt::Display for Exception<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Exception(reason, stack) = self;
        match reason {
            Term::Map(fields) => match name(fields) {
                Some(name) => raised(f, name, fields, reason),
                None => erlang_error(f, reason),
            },
            _ => converted(f, reason, stack),
        }
    }
}

/// Returns the name of the exception, or `None` if the map is not an exception.
fn name(fields: &Map) -> Option<&str> {
    let is_exception = fields.get_atom("__exception__")?.as_atom() == Some("true");
    let name = fields.get_atom("__struct__")?.as_atom()?;
    is_exception.then(|| elixir_alias(name).unwrap_or(name))
}

/// Writes an Elixir exception struct.
fn raised(f: &mut fmt::Formatter<'_>, name: &str, fields: &Map, whole: &Term) -> fmt::Result {
    write!(f, "** ({}) ", Escaped(name))?;
    let message = fields.get_atom("message").and_then(Term::as_binary);
    if let Some(message) = message {
        return write!(f, "{}", Escaped(&String::from_utf8_lossy(message)));
    }
    let field = |name| fields.get_atom(name);
    let function = || Frame::new(field("module")?, field("function")?, field("arity")?);
    match (name, field("term")) {
        ("KeyError", term) => {
            let term = term.filter(|term| term.as_atom() != Some("nil"));
            no_key(f, field("key").unwrap_or(whole), term)
        }
        ("ArithmeticError", _) => f.write_str(BAD_ARITHMETIC),
        ("ErlangError", _) => write!(
            f,
            "Erlang error: {}",
            shown(field("original").unwrap_or(whole))
        ),
        ("FunctionClauseError", _) if let Some(function) = function() => {
            write!(f, "{NO_FUNCTION_CLAUSE} {function}")
        }
        ("UndefinedFunctionError", _) if let Some(function) = function() => {
            write!(f, "function {function} is undefined")
        }
        (_, Some(term)) if let Some(words) = about_term(name) => {
            write!(f, "{words}: {}", shown(term))
        }
        _ => write!(f, "{}", shown(whole)),
    }
}

const BAD_ARITHMETIC: &str = "bad argument in arithmetic expression";
const NO_FUNCTION_CLAUSE: &str = "no function clause matching in";

/// The Erlang error reasons `{Tag, Value}` whose message ends with the value. Each row has the tag,
/// the exception that Elixir converts it to, and the start of the message.
const ABOUT_TERM: [(&str, &str, &str); 6] = [
    (
        "badmatch",
        "MatchError",
        "no match of right hand side value",
    ),
    ("badmap", "BadMapError", "expected a map, got"),
    ("badfun", "BadFunctionError", "expected a function, got"),
    ("case_clause", "CaseClauseError", "no case clause matching"),
    ("with_clause", "WithClauseError", "no with clause matching"),
    ("try_clause", "TryClauseError", "no try clause matching"),
];

fn about_term(exception: &str) -> Option<&'static str> {
    let row = ABOUT_TERM.iter().find(|(_, name, _)| *name == exception);
    row.map(|(_, _, words)| *words)
}

/// Writes an Erlang error as the exception that Elixir converts it to.
fn converted(f: &mut fmt::Formatter<'_>, reason: &Term, stack: &Term) -> fmt::Result {
    if let Some([head, value, rest @ ..]) = reason.as_tuple() {
        let head = head.as_atom().unwrap_or_default();
        let row = ABOUT_TERM.iter().find(|(reason, ..)| *reason == head);
        return match (row, rest) {
            (Some((_, name, words)), []) => write!(f, "** ({name}) {words}: {}", shown(value)),
            (None, []) if head == "badkey" => {
                f.write_str("** (KeyError) ")?;
                no_key(f, value, None)
            }
            (None, [map]) if head == "badkey" => {
                f.write_str("** (KeyError) ")?;
                no_key(f, value, Some(map))
            }
            _ => erlang_error(f, reason),
        };
    }
    let words = match reason.as_atom() {
        Some("badarg") => "** (ArgumentError) argument error",
        Some("badarith") => return write!(f, "** (ArithmeticError) {BAD_ARITHMETIC}"),
        Some("system_limit") => "** (SystemLimitError) a system limit has been reached",
        Some("cond_clause") => "** (CondClauseError) no cond clause evaluated to a truthy value",
        Some("function_clause") if let Some(frame) = Frame::first(stack) => {
            return write!(f, "** (FunctionClauseError) {NO_FUNCTION_CLAUSE} {frame}");
        }
        Some("undef") if let Some(frame) = Frame::first(stack) => {
            return write!(
                f,
                "** (UndefinedFunctionError) function {frame} is undefined"
            );
        }
        _ => return erlang_error(f, reason),
    };
    f.write_str(words)
}

fn erlang_error(f: &mut fmt::Formatter<'_>, reason: &Term) -> fmt::Result {
    write!(f, "** (ErlangError) Erlang error: {}", shown(reason))
}

fn no_key(f: &mut fmt::Formatter<'_>, key: &Term, map: Option<&Term>) -> fmt::Result {
    write!(f, "key {} not found", shown(key))?;
    match map {
        Some(map) => write!(f, " in: {}", shown(map)),
        None => Ok(()),
    }
}

/// The function in a stacktrace entry, `{Module, Function, ArityOrArguments, Location}`.
struct Frame<'a> {
    module: &'a Term,
    function: &'a Atom,
    arity: i64,
}

impl<'a> Frame<'a> {
    fn new(module: &'a Term, function: &'a Term, called: &Term) -> Option<Frame<'a>> {
        let (Term::Atom(_), Term::Atom(function)) = (module, function) else {
            return None;
        };
        let arity = match called {
            Term::List(arguments) => i64::try_from(arguments.as_slice().len()).ok()?,
            called => called.as_int()?,
        };
        Some(Frame {
            module,
            function,
            arity,
        })
    }

    fn of(term: &'a Term) -> Option<Frame<'a>> {
        match term.as_tuple()? {
            [module, function, called, Term::List(_)] => Frame::new(module, function, called),
            _ => None,
        }
    }

    fn first(stack: &'a Term) -> Option<Frame<'a>> {
        Frame::of(stack.as_list()?.first()?)
    }
}

impl fmt::Display for Frame<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_function(f, self.module, self.function)?;
        write!(f, "/{}", self.arity)
    }
}

fn is_stack(term: &Term) -> bool {
    let frames = term.as_list().unwrap_or_default();
    !frames.is_empty() && frames.iter().all(|frame| Frame::of(frame).is_some())
}

/// Writes `GenServer.call`, or `:erlang.+`.
fn write_function(f: &mut fmt::Formatter<'_>, module: &Term, function: &Atom) -> fmt::Result {
    let function = function.as_str();
    write!(f, "{}.", shown(module))?;
    if is_elixir_function(function) || OPERATORS.contains(&function) {
        return f.write_str(function);
    }
    write!(f, "{}", shown(&Term::from(function)))
}

const OPERATORS: &[&str] = &[
    "+", "-", "*", "/", "++", "--", "==", "/=", "=<", "<", ">=", ">", "=:=", "=/=", "!",
];

fn write_all(f: &mut fmt::Formatter<'_>, terms: &[Term]) -> fmt::Result {
    for (at, term) in terms.iter().enumerate() {
        let comma = if at == 0 { "" } else { ", " };
        write!(f, "{comma}{}", shown(term))?;
    }
    Ok(())
}

fn shown(term: &Term) -> super::Text<'_> {
    term.to_elixir().as_in_shell()
}

/// Displays a peer's string on one line. Line breaks become spaces, and characters that a terminal
/// would interpret or hide are escaped.
struct Escaped<'a>(&'a str);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = self.0.lines().map(str::trim);
        for (at, line) in lines.filter(|line| !line.is_empty()).enumerate() {
            if at > 0 {
                f.write_str(" ")?;
            }
            for letter in line.chars() {
                if is_hidden(letter) {
                    write!(f, "{}", letter.escape_unicode())?;
                } else {
                    fmt::Write::write_char(f, letter)?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_of_a_peer_stay_in_one_line_and_cannot_act_on_a_terminal() {
        let reason =
            r#"%{__exception__: true, __struct__: RuntimeError, message: "a\n\n  b\e[2J"}"#;
        let reason = Term::parse_elixir(reason).unwrap();
        let shown = Exception(&reason, &Term::nil()).to_string();
        assert_eq!(shown, "** (RuntimeError) a b\\u{1b}[2J");
    }

    #[test]
    fn a_reason_may_contain_any_number_of_others() {
        let mut reason = Term::atom("noproc");
        for _ in 0..100_000 {
            let call = Term::tuple([Term::atom("m"), Term::atom("f"), Term::nil()]);
            reason = Term::tuple([reason, call]);
        }
        let shown = ExitReason(&reason).to_string();
        assert!(shown.starts_with("exited in: :m.f() ** (EXIT) exited in: "));
        assert!(shown.ends_with("application isn't started"));
    }
}
