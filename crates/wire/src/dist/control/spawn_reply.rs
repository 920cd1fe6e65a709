//! SPAWN_REPLY: `{31, Reference, To, Flags, PidOrError}`.

use bytes::BytesMut;

use super::element::Element;
use super::{Control, write as write_tuple};
use crate::term::{Atom, EncodeError, Part, Pid, Reference, Term};

/// Bits of the flags.
const LINK: i64 = 1;
const MONITOR: i64 = 2;

/// The result of a SPAWN_REQUEST.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Spawned {
    /// The new process.
    Pid(Pid),
    /// The reason why no process was spawned, such as `notsup`, `badopt` or `system_limit`.
    Error(Atom),
}

pub(super) fn read(tuple: &[Term]) -> Option<Control> {
    let ([Term::Int(31), reference, to, Term::Int(flags), result]
    | [Term::Int(32), reference, to, Term::Int(flags), result, _]) = tuple
    else {
        return None;
    };
    Some(Control::SpawnReply {
        reference: Element::read(reference)?,
        to: Element::read(to)?,
        link: flags & LINK != 0,
        monitor: flags & MONITOR != 0,
        result: match result {
            Term::Pid(pid) => Spawned::Pid(pid.clone()),
            error => Spawned::Error(Element::read(error)?),
        },
    })
}

pub(super) fn write(
    reference: &Reference,
    to: &Pid,
    link: &bool,
    monitor: &bool,
    result: &Spawned,
    out: &mut BytesMut,
) -> Result<(), EncodeError> {
    let flags = i64::from(*link) * LINK + i64::from(*monitor) * MONITOR;
    let result = match result {
        Spawned::Pid(pid) => Part::Pid(pid),
        Spawned::Error(error) => Part::Atom(error),
    };
    let elements = [
        Part::Int(31),
        Part::Reference(reference),
        Part::Pid(to),
        Part::Int(flags),
        result,
    ];
    write_tuple(&elements, out)
}
