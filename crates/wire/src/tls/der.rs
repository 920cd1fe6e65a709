//! The parts of a certificate (X.509) that rustls does not tell, or only for certificates of version 3.

const INTEGER: u8 = 0x02;
const SEQUENCE: u8 = 0x30;
/// The context-specific tag 0, in which the version is.
const VERSION: u8 = 0xa0;

/// What a certificate says about itself. The parts are in DER.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Outline<'a> {
    /// From 1 to 3.
    pub(super) version: u8,
    pub(super) issuer: &'a [u8],
    pub(super) subject: &'a [u8],
    /// The `SubjectPublicKeyInfo`.
    pub(super) key: &'a [u8],
}

impl Outline<'_> {
    /// Returns whether the owner of the certificate has issued it.
    pub(super) fn is_self_signed(&self) -> bool {
        self.issuer == self.subject
    }
}

/// Returns `None` if `der` is not a certificate.
pub(super) fn outline(der: &[u8]) -> Option<Outline<'_>> {
    let mut file = Elements(der);
    let mut certificate = Elements(file.next_of(SEQUENCE)?.content);
    let mut signed = Elements(certificate.next_of(SEQUENCE)?.content);
    let mut serial = signed.next()?;
    let mut version = 1;
    if serial.tag == VERSION {
        let number = Elements(serial.content).next_of(INTEGER)?.content;
        version = number.last()?.checked_add(1)?;
        serial = signed.next()?;
    }
    if serial.tag != INTEGER {
        return None;
    }
    let _algorithm = signed.next_of(SEQUENCE)?;
    let issuer = signed.next_of(SEQUENCE)?.whole;
    let _validity = signed.next_of(SEQUENCE)?;
    Some(Outline {
        version,
        issuer,
        subject: signed.next_of(SEQUENCE)?.whole,
        key: signed.next_of(SEQUENCE)?.whole,
    })
}

/// Returns whether `der` is a file in the format PKCS #12, which Windows and Java use for a certificate with its key.
pub(super) fn is_pkcs12(der: &[u8]) -> bool {
    let content = Elements(der).next_of(SEQUENCE).map(|file| file.content);
    let version = content.and_then(|content| Elements(content).next_of(INTEGER));
    version.is_some_and(|version| version.content == [3])
}

struct Element<'a> {
    tag: u8,
    content: &'a [u8],
    /// With tag and length.
    whole: &'a [u8],
}

/// The elements that follow each other in these bytes.
struct Elements<'a>(&'a [u8]);

impl<'a> Elements<'a> {
    /// Returns the next element if it has this tag.
    fn next_of(&mut self, tag: u8) -> Option<Element<'a>> {
        self.next().filter(|element| element.tag == tag)
    }
}

impl<'a> Iterator for Elements<'a> {
    type Item = Element<'a>;

    fn next(&mut self) -> Option<Element<'a>> {
        let (&[tag, first], mut rest) = self.0.split_first_chunk()?;
        let mut length = usize::from(first);
        if first & 0x80 != 0 {
            // The number of bytes that the length has. A certificate is not longer than these can say.
            let (bytes, behind) = rest.split_at_checked(usize::from(first & 0x7f))?;
            if !(1..=4).contains(&bytes.len()) {
                return None;
            }
            length = bytes
                .iter()
                .fold(0, |sum, byte| sum << 8 | usize::from(*byte));
            rest = behind;
        }
        let (content, behind) = rest.split_at_checked(length)?;
        let whole = &self.0[..self.0.len() - behind.len()];
        self.0 = behind;
        Some(Element {
            tag,
            content,
            whole,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_bytes_are_no_certificate() {
        for bytes in [
            &b""[..],
            b"\x30",
            b"\x30\x80",
            b"\x30\x85\x01\x01\x01\x01\x01",
            b"\x30\x84\xff\xff\xff\xff",
            b"\x30\x04\x30\x02\xa0\x00",
            b"-----BEGIN",
        ] {
            assert_eq!(outline(bytes), None, "{bytes:?}");
        }
        assert!(is_pkcs12(b"\x30\x03\x02\x01\x03"));
        assert!(!is_pkcs12(b"\x30\x03\x02\x01\x00"));
    }
}
