//! SPAWN_REQUEST: `{29, Reference, From, GroupLeader, {Module, Function, Arity}, Options}`.

use bytes::BytesMut;

use super::element::Element;
use super::{Control, write as write_tuple};
use crate::term::{Atom, EncodeError, Part, Pid, Reference, Term};

/// The parameters of a SPAWN_REQUEST, which starts a process on another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Spawn {
    /// Identifies the request, and also the monitor if `monitor` is set.
    pub reference: Reference,
    /// The process that asks.
    pub from: Pid,
    /// The new process's group leader.
    pub group_leader: Pid,
    /// The module of the function to run.
    pub module: Atom,
    /// The function to run.
    pub function: Atom,
    /// The number of arguments in the payload.
    pub arity: u8,
    /// Whether to link the new process to the process that asks.
    pub link: bool,
    /// Whether the process that asks monitors the new process.
    pub monitor: bool,
}

pub(super) fn read(tuple: &[Term]) -> Option<Control> {
    let ([Term::Int(29), reference, from, leader, mfa, options]
    | [Term::Int(30), reference, from, leader, mfa, options, _]) = tuple
    else {
        return None;
    };
    let [module, function, Term::Int(arity)] = mfa.as_tuple()? else {
        return None;
    };
    let asked = |name| {
        let options = options.as_list().unwrap_or_default();
        options.iter().any(|option| match option.as_tuple() {
            Some([head, ..]) => head.as_atom() == Some(name),
            _ => option.as_atom() == Some(name),
        })
    };
    Some(Control::SpawnRequest(Box::new(Spawn {
        reference: Element::read(reference)?,
        from: Element::read(from)?,
        group_leader: Element::read(leader)?,
        module: Element::read(module)?,
        function: Element::read(function)?,
        arity: u8::try_from(*arity).ok()?,
        link: asked("link"),
        monitor: asked("monitor"),
    })))
}

pub(super) fn write(request: &Spawn, out: &mut BytesMut) -> Result<(), EncodeError> {
    let mfa = Term::tuple([
        Term::Atom(request.module.clone()),
        Term::Atom(request.function.clone()),
        Term::from(i64::from(request.arity)),
    ]);
    let options = [(request.link, "link"), (request.monitor, "monitor")];
    let options = options.into_iter().filter(|(asked, _)| *asked);
    let options = Term::list(options.map(|(_, name)| Term::atom(name)));
    let elements = [
        Part::Int(29),
        Part::Reference(&request.reference),
        Part::Pid(&request.from),
        Part::Pid(&request.group_leader),
        Part::Term(&mfa),
        Part::Term(&options),
    ];
    write_tuple(&elements, out)
}
