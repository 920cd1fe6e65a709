//! How processes and functions are named.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::term::{Pid, StructTexts, Term, from_term};

/// Stands for a name or a pid that a node has not told.
const UNKNOWN: &str = "unknown";

/// Names a process. It displays as `MyApp.Cache <0.85.0>`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ProcessRef {
    /// The node that it runs on.
    pub node: String,
    /// Its pid as its own node prints it, such as `<0.85.0>`, or `unknown` if the node did not
    /// answer.
    pub pid: String,
    /// Its registered name, its label or its initial call, or `unknown`.
    pub name: String,
}

impl ProcessRef {
    /// Returns whether both refer to the same process. It compares the pids, because a process can
    /// change its name during an inspection. If either pid is unknown, it compares the names.
    pub(super) fn is_same(&self, other: &ProcessRef) -> bool {
        if self.pid == UNKNOWN || other.pid == UNKNOWN {
            let is_named = self.name != UNKNOWN || self.pid == other.pid;
            return is_named && self.node == other.node && self.name == other.name;
        }
        self.has_pid(&other.node, &other.pid)
    }

    /// Returns whether this is the process `pid` on `node`. The node must match too, because a pid
    /// such as `<0.85.0>` can exist on every node.
    pub(super) fn has_pid(&self, node: &str, pid: &str) -> bool {
        self.node == node && self.pid == pid
    }
}

impl fmt::Display for ProcessRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.name.as_str(), self.pid.as_str()) {
            (known, UNKNOWN) | (UNKNOWN, known) => f.write_str(known),
            (name, pid) => write!(f, "{name} {pid}"),
        }
    }
}

/// A process as the scripts name it.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Identity {
    /// A pid, or `{Name, Node}`.
    pub(super) id: Term,
    pub(super) name: Option<Term>,
}

impl Identity {
    pub(super) fn to_ref(&self) -> ProcessRef {
        process_ref(&self.id, self.name.as_ref())
    }
}

pub(super) fn process_ref(id: &Term, known_name: Option<&Term>) -> ProcessRef {
    let (node, pid, known_name) = match (id, id.as_tuple()) {
        (Term::Pid(pid), _) => (pid.node.as_str(), local_pid(pid), known_name),
        (_, Some([name, Term::Atom(node)])) => (node.as_str(), UNKNOWN.into(), Some(name)),
        _ => (UNKNOWN, UNKNOWN.into(), None),
    };
    ProcessRef {
        node: node.to_owned(),
        pid,
        name: known_name.map_or(UNKNOWN.into(), name),
    }
}

/// Returns a pid as its own node prints it.
pub(super) fn local_pid(pid: &Pid) -> String {
    format!("<0.{}.{}>", pid.id, pid.serial)
}

/// A function and a line in it.
pub(super) type Frame = (Term, Option<u32>);

pub(super) fn frame((function, line): &Frame) -> String {
    match line {
        Some(line) => format!("{}, line {line}", name(function)),
        None => name(function),
    }
}

/// Returns whether the process with this stack sleeps.
pub(super) fn sleeps(stack: &[Frame]) -> bool {
    let top = stack.first().and_then(|it| function(&it.0));
    matches!(top, Some(("timer" | "Elixir.Process", "sleep")))
}

/// Returns the module and the name of `{Module, Function, Arity}`.
pub(super) fn function(term: &Term) -> Option<(&str, &str)> {
    match term.as_tuple()? {
        [module, name, Term::Int(_)] => module.as_atom().zip(name.as_atom()),
        _ => None,
    }
}

/// Returns whether a frame belongs to one of OTP's generic servers.
pub(super) fn is_behaviour((term, _): &Frame) -> bool {
    const MODULES: [&str; 5] = [
        "gen_server",
        "gen_server2",
        "gen_statem",
        "gen_event",
        "gen_fsm",
    ];
    function(term).is_some_and(|(module, _)| MODULES.contains(&module))
}

/// Returns whether a stack frame belongs to the code that starts a process or lets it hibernate.
pub(super) fn is_start((term, _): &Frame) -> bool {
    matches!(
        function(term),
        Some(("proc_lib", _) | (_, "hibernate" | "loop_hibernate"))
    )
}

/// Formats the name of a process or function in Elixir or Erlang syntax, depending on its module.
/// `term` is a registered name, `[Label]`, `{Module, Function, Arity}`, `{fun_in, Function}` or
/// `{labelled, Kind, Names}`.
pub(super) fn name(term: &Term) -> String {
    const ELIXIR: &str = "Elixir.";
    let without_prefix = |name: String| name.strip_prefix(ELIXIR).unwrap_or(&name).to_owned();
    let label = match term.as_list() {
        Some([label]) => label,
        _ => term,
    };
    if let Some(name) = label.as_atom() {
        return without_prefix(name.to_owned());
    }
    if let Some([tag, function]) = term.as_tuple()
        && tag.as_atom() == Some("fun_in")
    {
        return format!("fun in {}", name(function));
    }
    if let Some([tag, kind, names]) = term.as_tuple()
        && let (Some("labelled"), Some(names)) = (tag.as_atom(), names.as_list())
    {
        let word = |it: &Term| from_term::<String>(it).map_or_else(|_| name(it), without_prefix);
        let names: Vec<String> = names.iter().map(word).collect();
        return format!("{} ({})", name(kind), names.join(", "));
    }
    if let Some([Term::Atom(module), Term::Atom(function), Term::Int(arity)]) = term.as_tuple() {
        let (module, function) = (module.as_str(), function.as_str());
        return match module.strip_prefix(ELIXIR) {
            Some(module) => format!("{module}.{function}/{arity}"),
            None => format!("{module}:{function}/{arity}"),
        };
    }
    opaque(label)
}

/// Writes a term in Elixir's syntax, without the fields of its structs.
pub(super) fn opaque(term: &Term) -> String {
    let structs = StructTexts::opaque(std::slice::from_ref(term));
    term.to_elixir().as_in_shell().with(&structs).to_string()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::term::Atom;

    pub(in crate::probe) fn pid(node: &'static str, id: u32) -> Pid {
        Pid {
            node: Atom::from_static(node),
            id,
            serial: 0,
            creation: 1,
        }
    }

    #[test]
    fn a_server_that_is_called_by_name_is_the_process_with_that_name() {
        let term = |text| Term::parse_elixir(text).unwrap();
        let called = process_ref(&term("{:db, :b@h}"), None);
        let process = |node, id, name| process_ref(&Term::Pid(pid(node, id)), Some(&term(name)));
        assert!(called.is_same(&process("b@h", 7, ":db")));
        assert!(process("b@h", 7, ":db").is_same(&called));
        assert!(!called.is_same(&process("a@h", 7, ":db")));
        assert!(!called.is_same(&process("b@h", 7, ":cache")));
        assert!(!process("b@h", 8, ":db").is_same(&process("b@h", 7, ":db")));
    }

    #[test]
    fn a_process_is_shown_with_what_is_known_of_it() {
        let term = |text| Term::parse_elixir(text).unwrap();
        let shown = |id: &Term, name: Option<Term>| process_ref(id, name.as_ref()).to_string();
        let id = Term::Pid(pid("a@h", 7));
        assert_eq!(shown(&id, Some(term("App.Cache"))), "App.Cache <0.7.0>");
        assert_eq!(
            shown(&id, Some(term("[%User{pin: 1}]"))),
            "#User<...> <0.7.0>"
        );
        assert_eq!(shown(&id, None), "<0.7.0>");
        assert_eq!(shown(&term("{:db, :b@h}"), None), "db");
    }
}
