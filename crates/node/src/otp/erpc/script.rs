//! The one way to run our own code on a peer: Erlang expressions that it evaluates, so that no
//! module has to be loaded there.
//!
//! A script is a `.erl` file whose first comment names the variables that it is given. Beside it
//! lies its parsed form, a `.etf` file that `scripts/parse-erlang.escript` generates, so a call
//! takes one round trip. A brief script [runs](Script::run) as one call. One that may take long or
//! must clean up becomes a [job](crate::otp::job::JobBuilder), by `From`.
//!
//! Evaluated code must not run in a process of the application, whose heap it would enlarge. Such
//! funs are in a file `callbacks.erl`, whose `.etf` file loads them as a small compiled module.

use bytes::Bytes;

use super::request::Request;
use crate::NodeName;
use crate::term::{Term, decode};

/// Parsed Erlang expressions with the values of their variables.
#[derive(Debug, Clone)]
#[must_use]
pub struct Script {
    code: Term,
    bindings: Vec<(Term, Term)>,
}

impl Script {
    /// The function that evaluates a script. Unlike `exprs/2`, it neither runs the linter nor
    /// returns the variables, which may be large or secret.
    pub(crate) const FUNCTION: (&str, &str) = ("erl_eval", "expr");

    /// Reads a `.etf` file: one abstract expression in the External Term Format.
    pub fn new(parsed: &'static [u8]) -> Script {
        // A test compares each of these files with its source.
        Script::of(decode(Bytes::from_static(parsed)).unwrap_or_else(|_| Term::nil()))
    }

    pub(in crate::otp) fn of(code: Term) -> Script {
        let bindings = Vec::new();
        Script { code, bindings }
    }

    /// Binds a variable. The value travels as a term, so it is never parsed as code.
    pub fn bind(mut self, name: &'static str, value: impl Into<Term>) -> Script {
        self.bindings.push((Term::atom(name), value.into()));
        self
    }

    /// Evaluates `other` first, and binds its value. It sees the variables that are bound by then,
    /// and those that it binds itself stay private. So a large script can consist of files that
    /// export maps of funs.
    pub fn import(mut self, name: &'static str, other: Script) -> Script {
        let form = |tag, parts: &[Term]| {
            Term::tuple(
                [Term::atom(tag), Term::Int(0)]
                    .into_iter()
                    .chain(parts.iter().cloned()),
            )
        };
        let [hd, once] = ["hd", "true"].map(|name| form("atom", &[Term::atom(name)]));
        // A fun is a scope, too, but each fun inside it would carry the code of the whole file.
        let scope = form("lc", &[other.code, Term::list([once])]);
        let value = form("call", &[hd, Term::list([scope])]);
        let binding = form("match", &[form("var", &[Term::atom(name)]), value]);
        let code = form("block", &[Term::list([binding, self.code])]);
        self.bindings.extend(other.bindings);
        Script { code, ..self }
    }

    /// Returns the call that runs the script on `node`.
    pub fn request(self, node: &NodeName) -> Request {
        Request::of(node, Script::FUNCTION, self.arguments())
    }

    /// Returns the arguments of [`Script::FUNCTION`].
    pub(crate) fn arguments(self) -> Vec<Term> {
        let (code, bindings) = self.into_parts();
        let options = ["none", "none", "value"].map(Term::atom);
        [code, bindings].into_iter().chain(options).collect()
    }

    /// Returns the expression, and the map of its variables.
    pub(in crate::otp) fn into_parts(self) -> (Term, Term) {
        (self.code, Term::Map(self.bindings.into_iter().collect()))
    }

    pub(in crate::otp) fn with_code(self, code: Term) -> Script {
        Script { code, ..self }
    }
}

/// A script that is bound to a variable of another script arrives as its abstract expression.
impl From<Script> for Term {
    fn from(script: Script) -> Term {
        script.code
    }
}
