//! Identifies one certificate.

use std::fmt;
use std::str::FromStr;

use sha2::{Digest as _, Sha256};

/// The SHA-256 hash of a certificate, for [`TlsOptions::pin`](super::TlsOptions::pin).
///
/// It is parsed from the form in beamlink's messages, `sha256:` and 64 hexadecimal digits, and from
/// the digits with colons that `openssl x509 -noout -fingerprint -sha256` prints.
///
/// ```
/// use beamlink::tls::Fingerprint;
///
/// let fingerprint: Fingerprint = ["0A"; 32].join(":").parse()?;
/// assert_eq!(fingerprint.to_string(), format!("sha256:{}", "0a".repeat(32)));
/// # Ok::<(), beamlink::tls::InvalidFingerprint>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fingerprint([u8; 32]);

/// The string is not a [`Fingerprint`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a fingerprint is sha256: and 64 hexadecimal digits")]
#[non_exhaustive]
pub struct InvalidFingerprint;

impl Fingerprint {
    pub(super) fn of(certificate: &[u8]) -> Fingerprint {
        Fingerprint(Sha256::digest(certificate).into())
    }
}

impl FromStr for Fingerprint {
    type Err = InvalidFingerprint;

    fn from_str(text: &str) -> Result<Fingerprint, InvalidFingerprint> {
        let digits = text.strip_prefix("sha256:").unwrap_or(text);
        let bytes = from_hex(&digits.replace(':', "")).ok_or(InvalidFingerprint)?;
        let bytes = bytes.try_into().map_err(|_| InvalidFingerprint)?;
        Ok(Fingerprint(bytes))
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("sha256:")?;
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// Decodes pairs of hexadecimal digits.
pub(super) fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let byte = |pair: &[u8]| u8::try_from(digit(pair.first()?)? * 16 + digit(pair.get(1)?)?).ok();
    digits.as_bytes().chunks(2).map(byte).collect()
}
