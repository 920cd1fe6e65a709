//! Reads the terms with which a node answers.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::Cookie;
use crate::term::Term;

/// Returns the value of `{ok, Value}`.
pub(super) fn ok(term: Term) -> Option<Term> {
    match term.as_tuple()? {
        [tag, value] if tag.as_atom() == Some("ok") => Some(value.clone()),
        _ => None,
    }
}

/// Returns the value of `key` in a list of pairs or in a map.
pub(super) fn field<'a>(term: &'a Term, key: &str) -> Option<&'a Term> {
    if let Term::Map(map) = term {
        return map.get_atom(key);
    }
    term.as_list()?
        .iter()
        .find_map(|pair| match pair.as_tuple()? {
            [name, value] if name.as_atom() == Some(key) => Some(value),
            _ => None,
        })
}

/// Returns the text of a binary, a charlist or an atom.
pub(super) fn text(term: &Term) -> Option<String> {
    match term {
        Term::Binary(bytes) => String::from_utf8(bytes.to_vec()).ok(),
        Term::Atom(atom) => Some(atom.as_str().to_owned()),
        Term::List(list) => {
            let char = |term: &Term| char::from_u32(u32::try_from(term.as_int()?).ok()?);
            list.iter().map(char).collect()
        }
        _ => None,
    }
}

/// Reads an address in the form of `inet`, `{A, B, C, D}`, or as text.
pub(super) fn address(term: &Term) -> Option<IpAddr> {
    let Some(parts) = term.as_tuple() else {
        return text(term)?.parse().ok();
    };
    let parts: Vec<u16> = parts
        .iter()
        .map(|part| u16::try_from(part.as_int()?).ok())
        .collect::<Option<_>>()?;
    if let Ok(words) = <[u16; 8]>::try_from(parts.as_slice()) {
        return Some(Ipv6Addr::from(words).to_canonical());
    }
    let bytes: Vec<u8> = parts
        .iter()
        .map(|part| u8::try_from(*part).ok())
        .collect::<Option<_>>()?;
    let bytes = <[u8; 4]>::try_from(bytes).ok()?;
    Some(Ipv4Addr::from(bytes).into())
}

/// Reads a cookie from an atom. Its characters are Latin-1.
pub(super) fn cookie(term: &Term) -> Option<Cookie> {
    let text = term.as_atom().filter(|text| *text != "nocookie")?;
    let bytes: Option<Vec<u8>> = text.chars().map(|char| u8::try_from(char).ok()).collect();
    Some(Cookie::new(bytes?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn erlang(text: &str) -> Term {
        Term::parse_erlang(text).unwrap()
    }

    #[test]
    fn addresses_of_all_shapes() {
        let four: IpAddr = [172, 20, 255, 255].into();
        for shown in [
            "{172,20,255,255}",
            "\"172.20.255.255\"",
            "<<\"172.20.255.255\">>",
        ] {
            assert_eq!(address(&erlang(shown)), Some(four), "{shown}");
        }
        assert_eq!(
            address(&erlang("{0,0,0,0,0,65535,44052,65535}")),
            Some(four)
        );
        for shown in ["{1,2,3}", "{256,0,0,1}", "undefined", "[]", "{a,b,c,d}"] {
            assert_eq!(address(&erlang(shown)), None, "{shown}");
        }
    }

    #[test]
    fn fields_of_lists_and_maps() {
        for shown in ["[{a,1},odd,{b,2}]", "#{a => 1, b => 2}"] {
            let term = erlang(shown);
            assert_eq!(field(&term, "b"), Some(&Term::from(2)));
            assert_eq!(field(&term, "c"), None);
        }
    }
}
