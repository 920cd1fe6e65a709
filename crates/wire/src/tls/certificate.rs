//! The parts of a certificate (RFC 5280, 4.1) that rustls does not return, or only for version 3.
//!
//! The crate `der` decodes them. `x509-cert`, which builds on it, decodes every field, and so
//! refuses certificates that rustls and OTP accept: the tests have an example.

use std::net::IpAddr;

use pkcs8::der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use pkcs8::der::{Reader as _, Result, SliceReader, Tag, TagMode, TagNumber, Tagged as _};
use rustls::pki_types::{CertificateDer, UnixTime};

/// The object identifiers, in DER.
const COMMON_NAME: &[u8] = &[0x55, 4, 3];
const SUBJECT_ALT_NAME: &[u8] = &[0x55, 29, 17];
const BASIC_CONSTRAINTS: &[u8] = &[0x55, 29, 19];
const NAME_CONSTRAINTS: &[u8] = &[0x55, 29, 30];

/// The most issuers that are looked up above a certificate. They may form a circle.
const MOST_ISSUERS: usize = 8;

/// What a certificate says about itself. The parts are in DER.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Outline<'a> {
    /// From 1 to 3.
    pub(super) version: u8,
    pub(super) issuer: &'a [u8],
    validity: &'a [u8],
    pub(super) subject: &'a [u8],
    /// The `SubjectPublicKeyInfo`.
    pub(super) key: &'a [u8],
    /// The fields after the key, among them the extensions.
    rest: &'a [u8],
}

/// The time in which a certificate may be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Validity {
    pub(super) not_before: UnixTime,
    pub(super) not_after: UnixTime,
}

impl Validity {
    /// Returns the time in which all of these certificates are valid, as far as their dates can be
    /// decoded.
    pub(super) fn of<'a>(chain: impl IntoIterator<Item = &'a [u8]>) -> Option<Validity> {
        let each = chain.into_iter().filter_map(|der| outline(der)?.validity());
        each.reduce(|one, other| Validity {
            not_before: one.not_before.max(other.not_before),
            not_after: one.not_after.min(other.not_after),
        })
    }
}

impl<'a> Outline<'a> {
    /// Returns whether the owner of the certificate has issued it.
    pub(super) fn is_self_signed(&self) -> bool {
        self.issuer == self.subject
    }

    pub(super) fn validity(&self) -> Option<Validity> {
        let mut times = children(self.validity).map(|time| {
            let since = match time.tag() {
                Tag::UtcTime => time.decode_as().map(|it: UtcTime| it.to_unix_duration()),
                _ => time
                    .decode_as()
                    .map(|it: GeneralizedTime| it.to_unix_duration()),
            };
            since.ok().map(UnixTime::since_unix_epoch)
        });
        Some(Validity {
            not_before: times.next()??,
            not_after: times.next()??,
        })
    }

    /// Returns the host names and addresses in `subjectAltName`, or `None` without this extension.
    pub(super) fn alternative_names(&self) -> Option<Vec<String>> {
        self.alternatives(true)
    }

    /// Returns only the entries of the type `iPAddress`.
    pub(super) fn alternative_addresses(&self) -> Option<Vec<String>> {
        self.alternatives(false)
    }

    fn alternatives(&self, with_names: bool) -> Option<Vec<String>> {
        let host = |name: AnyRef<'_>| match name.tag() {
            Tag::ContextSpecific {
                number: TagNumber(2),
                ..
            } if with_names => text(name),
            Tag::ContextSpecific {
                number: TagNumber(7),
                ..
            } => {
                let four = <[u8; 4]>::try_from(name.value()).map(IpAddr::from);
                let address =
                    four.or_else(|_| <[u8; 16]>::try_from(name.value()).map(IpAddr::from));
                address.ok().map(|address| address.to_string())
            }
            _ => None,
        };
        let names = children(self.extension(SUBJECT_ALT_NAME)?);
        Some(names.filter_map(host).collect())
    }

    pub(super) fn common_names(&self) -> Vec<String> {
        let attributes = children(self.subject).flat_map(|set| elements(set.value()));
        let names = attributes.filter_map(|attribute| value_of(attribute, COMMON_NAME));
        names.filter_map(text).collect()
    }

    /// Returns whether it may sign other certificates. Old authorities do not say so.
    pub(super) fn is_authority(&self) -> bool {
        match self.extension(BASIC_CONSTRAINTS) {
            Some(constraints) => children(constraints)
                .any(|field| field.tag() == Tag::Boolean && field.value() != [0]),
            None => self.version < 3 || self.is_self_signed(),
        }
    }

    /// Returns whether this authority may sign for certain hosts only.
    pub(super) fn has_name_constraints(&self) -> bool {
        self.extension(NAME_CONSTRAINTS).is_some()
    }

    fn extension(&self, id: &[u8]) -> Option<&'a [u8]> {
        let list = elements(self.rest).find(|field| field.tag().number() == TagNumber(3))?;
        let found = children(list.value()).find_map(|extension| value_of(extension, id));
        found.map(AnyRef::value)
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
    Some(Outline {
        version,
        issuer: next(Tag::Sequence)?,
        validity: next(Tag::Sequence)?,
        subject: next(Tag::Sequence)?,
        key: next(Tag::Sequence)?,
        rest: fields.read_slice(fields.remaining_len()).ok()?,
    })
}

/// Returns `first` and its issuers, as far as they are among `candidates`. Of several with one
/// name, the one that expires last is taken.
///
/// This compares names and checks no signature, so it is never a reason to trust a certificate.
pub(super) fn with_issuers<'a>(
    first: &'a [u8],
    candidates: impl IntoIterator<Item = &'a CertificateDer<'a>>,
) -> Vec<&'a [u8]> {
    let candidates = candidates.into_iter();
    let candidates: Vec<_> = candidates
        .filter_map(|der| Some((&der[..], outline(der)?)))
        .collect();
    let issuer = |der: &&[u8]| {
        let below = outline(der).filter(|below| !below.is_self_signed())?;
        let named = candidates.iter();
        let named = named.filter(|(_, above)| above.subject == below.issuer);
        let latest = named.max_by_key(|(_, above)| above.validity().map(|it| it.not_after));
        latest.map(|(der, _)| *der)
    };
    let chain = std::iter::successors(Some(first), issuer);
    chain.take(1 + MOST_ISSUERS).collect()
}

/// Returns the values in `content`, up to the first one that is damaged.
fn elements(content: &[u8]) -> impl Iterator<Item = AnyRef<'_>> {
    let mut reader = SliceReader::new(content).ok();
    std::iter::from_fn(move || reader.as_mut()?.decode().ok()).fuse()
}

/// Returns the values in the sequence with which `der` begins.
fn children(der: &[u8]) -> impl Iterator<Item = AnyRef<'_>> {
    elements(der).take(1).flat_map(|it| elements(it.value()))
}

/// Returns the last field of an attribute or an extension, if its first field is `id`.
fn value_of<'a>(sequence: AnyRef<'a>, id: &[u8]) -> Option<AnyRef<'a>> {
    let mut fields = elements(sequence.value());
    fields.next().filter(|first| first.value() == id)?;
    fields.last()
}

/// Returns a string if it is printable ASCII, as every host name is.
fn text(string: AnyRef<'_>) -> Option<String> {
    let letter = |byte: &u8| matches!(byte, b' '..=b'~').then_some(char::from(*byte));
    string.value().iter().map(letter).collect()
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
        let extension = "2.25.329800735698586629295641978511506172918=DER:0500";
        let names = "subjectAltName=critical,email:a@b,DNS:db,IP:10.0.0.7,IP:fd00::7";
        let extensions = format!("{extension}\n{names}\n");
        folder.sign("own", &extensions, "-days 1").unwrap();
        let key = made("pkey -in own.key -pubout");
        let signed = made("x509 -in own.pem");
        let found = outline(&signed).unwrap();
        assert_eq!((found.version, found.key), (3, &key[..]));
        assert!(!found.is_self_signed());
        let names = found.alternative_names().unwrap();
        assert_eq!(names, ["db", "10.0.0.7", "fd00::7"]);
        assert_eq!(found.common_names(), ["own"]);
        let validity = found.validity().unwrap();
        let seconds = validity.not_after.as_secs() - validity.not_before.as_secs();
        assert!(seconds.abs_diff(24 * 3600) <= 1, "{seconds}");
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
            validity: b"\x30\x00",
            subject: b"\x30\x01s",
            key: b"\x30\x02ke",
            rest: b"",
        };
        assert_eq!(outline(der), Some(expected));
    }
}
