//! ALTACT_SIG_SEND (OTP 28): `{37, Flags, From, To}`. Later releases may add elements, which are ignored.

use bytes::BytesMut;

use super::element::Element;
use super::{Control, Target, write as write_tuple};
use crate::term::{EncodeError, Part, Pid, Term};

/// Bits of the flags (`erts/emulator/beam/dist.h`, `ERTS_DOP_ALTACT_SIG_FLG_*`).
const PRIORITY: i64 = 1;
const TOKEN: i64 = 2;
const ALIAS: i64 = 4;
const NAME: i64 = 8;
const EXIT: i64 = 16;

pub(super) fn read(tuple: &[Term]) -> Option<Control> {
    let [_, flags, from, to, rest @ ..] = tuple else {
        return None;
    };
    // The flags may be an integer of any size. Of a big integer, take only the low 64 bits, which
    // contain all flags that we know.
    let flags = match flags {
        Term::Int(flags) => *flags,
        Term::Big(flags) => flags.iter_u64_digits().next()?.cast_signed(),
        _ => return None,
    };
    let is_set = |flag| flags & flag != 0;
    if is_set(TOKEN) && rest.is_empty() {
        return None;
    }
    let to = if is_set(ALIAS) {
        Target::Alias(Element::read(to)?)
    } else if is_set(NAME) {
        Target::Name(Element::read(to)?)
    } else {
        Target::Pid(Element::read(to)?)
    };
    Some(Control::AltactSig {
        from: Element::read(from)?,
        to,
        exit: is_set(EXIT),
        priority: is_set(PRIORITY),
    })
}

pub(super) fn write(
    from: &Pid,
    to: &Target,
    exit: &bool,
    priority: &bool,
    out: &mut BytesMut,
) -> Result<(), EncodeError> {
    let kind = match to {
        Target::Pid(_) => 0,
        Target::Alias(_) => ALIAS,
        Target::Name(_) => NAME,
    };
    let flags = kind + i64::from(*exit) * EXIT + i64::from(*priority) * PRIORITY;
    write_tuple(
        &[Part::Int(37), Part::Int(flags), Part::Pid(from), to.part()],
        out,
    )
}
