//! UNLINK_ID: `{35, Id, From, To}`, and UNLINK: `{4, From, To}`, which has the id 0 in [`Control::UnlinkId`].

use bytes::BytesMut;

use super::element::Element;
use super::{Control, write as write_tuple};
use crate::term::{EncodeError, Part, Pid, Term};

pub(super) fn read(tuple: &[Term]) -> Option<Control> {
    let (id, from, to) = match tuple {
        [Term::Int(4), from, to] => (0, from, to),
        [Term::Int(35), id, from, to] => (Element::read(id)?, from, to),
        _ => return None,
    };
    Some(Control::UnlinkId {
        id,
        from: Element::read(from)?,
        to: Element::read(to)?,
    })
}

pub(super) fn write(id: &u64, from: &Pid, to: &Pid, out: &mut BytesMut) -> Result<(), EncodeError> {
    let (from, to) = (Part::Pid(from), Part::Pid(to));
    match id {
        0 => write_tuple(&[Part::Int(4), from, to], out),
        id => write_tuple(&[Part::Int(35), Part::Unsigned(*id), from, to], out),
    }
}
