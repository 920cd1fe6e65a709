//! Undoes what editors and shells do to a text file: a byte-order mark, and UTF-16.

use zeroize::Zeroizing;

/// Converts a text to UTF-8. Bytes without a mark that do not look like UTF-16 are returned unchanged.
pub fn in_utf8(bytes: Zeroizing<Vec<u8>>) -> Zeroizing<Vec<u8>> {
    let decoded = match &**bytes {
        [0xef, 0xbb, 0xbf, text @ ..] => Some(text.to_vec()),
        [0xff, 0xfe, text @ ..] => utf16(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] => utf16(text, u16::from_be_bytes),
        text if all_pairs(text, |[first, second]| is_ascii_text(first) && second == 0) => {
            utf16(text, u16::from_le_bytes)
        }
        text if all_pairs(text, |[first, second]| first == 0 && is_ascii_text(second)) => {
            utf16(text, u16::from_be_bytes)
        }
        _ => None,
    };
    decoded.map_or(bytes, Zeroizing::new)
}

fn all_pairs(text: &[u8], test: fn([u8; 2]) -> bool) -> bool {
    let (pairs, rest) = text.as_chunks();
    !pairs.is_empty() && rest.is_empty() && pairs.iter().all(|pair| test(*pair))
}

fn is_ascii_text(byte: u8) -> bool {
    matches!(byte, b' '..=b'~' | b'\t' | b'\r' | b'\n')
}

/// Returns `None` if the result is not a text: the bytes of a random secret may begin with a mark, too.
fn utf16(text: &[u8], unit: fn([u8; 2]) -> u16) -> Option<Vec<u8>> {
    let (pairs, rest) = text.as_chunks();
    let units = pairs.iter().map(|pair| unit(*pair));
    let decoded: Option<String> = char::decode_utf16(units).map(Result::ok).collect();
    let is_text = |c: char| !c.is_control() || matches!(c, '\t' | '\r' | '\n');
    decoded
        .filter(|text| rest.is_empty() && text.chars().all(is_text))
        .map(String::into_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_and_utf16_are_undone_and_other_bytes_stay() {
        for (bytes, expected) in [
            (&b"\xef\xbb\xbfabc"[..], &b"abc"[..]),
            (b"\xff\xfea\0\xe9\0\n\0", "a\u{e9}\n".as_bytes()),
            (b"\xfe\xff\0a\0\n", b"a\n"),
            (b"a\0b\0", b"ab"),
            (b"\0a\0b", b"ab"),
            (b"abc", b"abc"),
            (b"", b""),
            (b"\xff\xfe\x01\0", b"\xff\xfe\x01\0"),
            (b"\xff\xfea\0b", b"\xff\xfea\0b"),
            (b"\xff\0", b"\xff\0"),
        ] {
            let bytes = Zeroizing::new(bytes.to_vec());
            assert_eq!(&**in_utf8(bytes.clone()), expected, "{bytes:?}");
        }
    }
}
