//! The parts of a certificate (RFC 5280, 4.1) that rustls does not return, or only for version 3.
//!
//! The crate `der` decodes them. `x509-cert`, which builds on it, decodes every field, and so
//! refuses certificates that rustls and OTP accept: the tests have an example.

use pkcs8::der::asn1::AnyRef;
use pkcs8::der::{Reader as _, Result, SliceReader, Tag, TagMode, TagNumber, Tagged as _};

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
    let mut fields = inside(der)
        .and_then(|mut whole| inside(whole.tlv_bytes()?))
        .ok()?;
    let version = fields.context_specific::<u8>(TagNumber(0), TagMode::Explicit);
    let version = version.ok()?.unwrap_or(0).checked_add(1)?;
    let mut next = |tag| {
        Tag::peek(&fields).ok()?.assert_eq(tag).ok()?;
        fields.tlv_bytes().ok()
    };
    let _serial_number = next(Tag::Integer)?;
    let _algorithm = next(Tag::Sequence)?;
    let issuer = next(Tag::Sequence)?;
    let _validity = next(Tag::Sequence)?;
    Some(Outline {
        version,
        issuer,
        subject: next(Tag::Sequence)?,
        key: next(Tag::Sequence)?,
    })
}

/// Returns whether `der` is a file in the format PKCS #12, which Windows and Java use for a
/// certificate with its key.
pub(super) fn is_pkcs12(der: &[u8]) -> bool {
    inside(der).and_then(|mut fields| fields.decode::<u8>()) == Ok(3)
}

/// Returns the fields of the sequence with which `der` begins.
fn inside(der: &[u8]) -> Result<SliceReader<'_>> {
    let sequence: AnyRef<'_> = SliceReader::new(der)?.decode()?;
    sequence.tag().assert_eq(Tag::Sequence)?;
    SliceReader::new(sequence.value())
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

    #[test]
    fn certificates_of_each_kind_are_read() {
        let folder = match interop::Certificates::new() {
            Ok(folder) => folder,
            Err(missing) => return interop::skip("certificates", &missing),
        };
        let made = |arguments: &str| {
            let arguments = format!("{arguments} -outform der -out made");
            folder.openssl(&arguments).unwrap();
            std::fs::read(folder.folder().join("made")).unwrap()
        };
        // An OID that is made of a UUID (X.667). `x509-cert` refuses the whole certificate.
        let extension = "2.25.329800735698586629295641978511506172918=DER:0500\n";
        folder.sign("own", extension, "-days 1").unwrap();
        let key = made("pkey -in own.key -pubout");
        let signed = made("x509 -in own.pem");
        let found = outline(&signed).unwrap();
        assert_eq!((found.version, found.key), (3, &key[..]));
        assert!(!found.is_self_signed());
        assert!(outline(&made("x509 -in ca.pem")).unwrap().is_self_signed());
        assert_eq!(outline(&[&signed[..], b"\n"].concat()), Some(found));
        for end in 0..signed.len() {
            assert_eq!(outline(&signed[..end]), None);
        }
    }

    #[test]
    fn version_1_has_no_field_for_its_version() {
        let der = b"\x30\x13\x30\x11\x02\x01\x07\x30\x00\x30\x01i\x30\x00\x30\x01s\x30\x02ke";
        let expected = Outline {
            version: 1,
            issuer: b"\x30\x01i",
            subject: b"\x30\x01s",
            key: b"\x30\x02ke",
        };
        assert_eq!(outline(der), Some(expected));
    }
}
