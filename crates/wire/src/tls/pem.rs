//! Reads certificates and keys from files as people have them: PEM with other text around it, DER, and encrypted keys.

use pkcs8::EncryptedPrivateKeyInfoRef;
use pkcs8::pkcs5::{EncryptionScheme, pbes1};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use zeroize::Zeroizing;

use super::certificate::{is_pkcs12, outline};
use super::fingerprint::from_hex;
use super::old_encryption::{self, Cipher};
use crate::encoding::in_utf8;

/// The reason why a file contains no usable certificate or key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PemFault {
    /// The file is empty.
    #[error("it is empty")]
    Empty,
    /// The file contains no certificate.
    #[error("there is no certificate in it{}", but(.found))]
    NoCertificate {
        /// The labels of the PEM sections that were found instead.
        found: Vec<String>,
    },
    /// The file contains no private key.
    #[error("there is no private key in it{}: name the file that has one (--tls-key, keyfile)", but(.found))]
    NoKey {
        /// The labels of the PEM sections that were found instead.
        found: Vec<String>,
    },
    /// The named section of the file is damaged or truncated.
    #[error("the {0} in it is damaged or truncated")]
    Damaged(String),
    /// The file is in PKCS #12 format (`.p12`, `.pfx`), which is not supported.
    #[error(
        "it is in PKCS #12 format, which OTP does not read either: `openssl pkcs12 -in FILE \
         -nodes -out NEW.pem` converts it"
    )]
    Pkcs12,
    /// The key is encrypted, and there is no password.
    #[error(
        "its key is encrypted: give the password with BEAMLINK_TLS_PASSWORD, --tls-password-file, \
         or `password` in the options"
    )]
    NeedsPassword,
    /// The key is encrypted with another password.
    #[error("its key is encrypted with a different password")]
    WrongPassword,
    /// The key is encrypted in a way that is not supported.
    #[error(
        "its key uses an obsolete encryption scheme: `openssl pkcs8 -topk8 -in FILE -out NEW.pem` \
         re-encrypts it"
    )]
    OldEncryption,
    /// The key is of a type that is not supported.
    #[error(
        "its key type is not supported: use RSA of 2048 to 4096 bits, ECDSA on P-256, P-384 or \
         P-521, or Ed25519"
    )]
    KeyType,
}

/// Returns the end of a message that says what was found instead.
fn but(found: &[String]) -> String {
    if found.is_empty() {
        String::new()
    } else {
        format!(", only {}", found.join(", "))
    }
}

type Key = Zeroizing<PrivateKeyDer<'static>>;

/// A certificate or another object in a PEM file.
struct Section {
    label: String,
    /// The text between the first and the last line.
    body: Zeroizing<String>,
}

impl Section {
    fn is_key(&self) -> bool {
        self.label.ends_with("PRIVATE KEY")
    }

    /// Decrypts a key with the headers `Proc-Type: 4,ENCRYPTED` and `DEK-Info: CIPHER,IV`.
    fn decrypt(&self, password: Option<&str>) -> Result<Key, PemFault> {
        let damaged = || PemFault::Damaged(self.label.clone());
        let (_, rest) = self.body.split_once("DEK-Info:").ok_or_else(damaged)?;
        let parts = rest.trim_start().split_once(char::is_whitespace);
        let (header, body) = parts.ok_or_else(damaged)?;
        let (cipher, iv) = header.split_once(',').ok_or_else(damaged)?;
        let cipher = Cipher::named(cipher).ok_or(PemFault::OldEncryption)?;
        let iv = from_hex(iv).ok_or_else(damaged)?;
        let without_headers = Section {
            label: self.label.clone(),
            body: Zeroizing::new(body.to_owned()),
        };
        let encrypted: PrivateKeyDer<'static> = without_headers.decode("PRIVATE KEY")?;
        let password = password.ok_or(PemFault::NeedsPassword)?;
        let key = cipher.decrypt(password, &iv, encrypted.secret_der());
        decrypted(&key.ok_or(PemFault::WrongPassword)?)
    }

    /// Returns the bytes as rustls decodes them, if the section had this label.
    fn decode<T: PemObject>(&self, label: &str) -> Result<T, PemFault> {
        // Rebuild the section without any whitespace in its body, because some programs indent the
        // lines or join them into one.
        let (begin, end) = (
            format!("-----BEGIN {label}-----\n"),
            format!("\n-----END {label}-----\n"),
        );
        // Allocate the full length at once. If the string grew, its old buffer would be freed
        // without being wiped, and it may contain a key.
        let length = begin.len() + self.body.len() + end.len();
        let mut text = Zeroizing::new(String::with_capacity(length));
        text.push_str(&begin);
        self.body
            .split_whitespace()
            .for_each(|part| text.push_str(part));
        text.push_str(&end);
        T::from_pem_slice(text.as_bytes()).map_err(|_| PemFault::Damaged(self.label.clone()))
    }
}

/// Returns all certificates in a file, in its order.
pub(super) fn certificates(
    file: Zeroizing<Vec<u8>>,
) -> Result<Vec<CertificateDer<'static>>, PemFault> {
    if outline(&file).is_some() {
        return Ok(vec![CertificateDer::from(file.to_vec())]);
    }
    let sections = sections(file)?;
    let certificates = sections.iter().filter(|section| {
        // Also accept the label `X509 CERTIFICATE`, which very old versions of OpenSSL wrote.
        ["CERTIFICATE", "X509 CERTIFICATE"].contains(&section.label.as_str())
    });
    let certificates: Result<Vec<CertificateDer<'static>>, PemFault> = certificates
        .map(|section| section.decode("CERTIFICATE"))
        .collect();
    match certificates? {
        none if none.is_empty() => Err(PemFault::NoCertificate {
            found: labels(&sections),
        }),
        certificates => Ok(certificates),
    }
}

/// Returns the first private key in a file, decrypted if need be.
pub(super) fn private_key(
    file: Zeroizing<Vec<u8>>,
    password: Option<&str>,
) -> Result<Key, PemFault> {
    if EncryptedPrivateKeyInfoRef::try_from(&file[..]).is_ok() {
        return decrypt(&file, password);
    }
    if let Ok(key) = PrivateKeyDer::try_from(&file[..])
        && !is_pkcs12(&file)
    {
        return Ok(Zeroizing::new(key.clone_key()));
    }
    let sections = sections(file)?;
    let Some(key) = sections.iter().find(|section| section.is_key()) else {
        return Err(PemFault::NoKey {
            found: labels(&sections),
        });
    };
    match key.label.as_str() {
        "DSA PRIVATE KEY" => Err(PemFault::KeyType),
        _ if key.body.contains("Proc-Type:") => key.decrypt(password),
        "ENCRYPTED PRIVATE KEY" => {
            let encrypted: PrivateKeyDer<'static> = key.decode("PRIVATE KEY")?;
            decrypt(encrypted.secret_der(), password)
        }
        label @ ("PRIVATE KEY" | "RSA PRIVATE KEY" | "EC PRIVATE KEY") => {
            key.decode(label).map(Zeroizing::new)
        }
        _ => Err(PemFault::NoKey {
            found: labels(&sections),
        }),
    }
}

/// Decrypts a key in the format PKCS #8.
fn decrypt(encrypted: &[u8], password: Option<&str>) -> Result<Key, PemFault> {
    let Ok(encrypted) = EncryptedPrivateKeyInfoRef::try_from(encrypted) else {
        // Assume that a key which cannot be parsed uses an encryption scheme of PKCS #12. OTP does
        // not read those either.
        return Err(PemFault::OldEncryption);
    };
    let password = password.ok_or(PemFault::NeedsPassword);
    match &encrypted.encryption_algorithm {
        EncryptionScheme::Pbes2(_) => {
            let key = encrypted.decrypt(password?);
            decrypted(key.map_err(|_| PemFault::WrongPassword)?.as_bytes())
        }
        EncryptionScheme::Pbes1(pbes1::Algorithm {
            encryption: pbes1::EncryptionScheme::PbeWithMd5AndDesCbc,
            parameters,
        }) => {
            let (rounds, data) = (parameters.iteration_count, encrypted.encrypted_data);
            let key = old_encryption::md5_des(password?, &parameters.salt, rounds, data.as_bytes());
            decrypted(&key.ok_or(PemFault::WrongPassword)?)
        }
        _ => Err(PemFault::OldEncryption),
    }
}

/// Checks that `bytes` are a key: a wrong password may lead to bytes that look decrypted.
fn decrypted(bytes: &[u8]) -> Result<Key, PemFault> {
    let key = PrivateKeyDer::try_from(bytes).map_err(|_| PemFault::WrongPassword)?;
    Ok(Zeroizing::new(key.clone_key()))
}

fn labels(sections: &[Section]) -> Vec<String> {
    sections
        .iter()
        .map(|section| section.label.clone())
        .collect()
}

/// Returns the sections of a PEM file. Text around them is ignored.
fn sections(file: Zeroizing<Vec<u8>>) -> Result<Vec<Section>, PemFault> {
    const BEGIN: &str = "-----BEGIN ";
    if is_pkcs12(&file) {
        return Err(PemFault::Pkcs12);
    }
    if file.trim_ascii().is_empty() {
        return Err(PemFault::Empty);
    }
    let file = in_utf8(file);
    let text = Zeroizing::new(String::from_utf8_lossy(&file).into_owned());
    let mut sections = Vec::new();
    for (at, _) in text.match_indices(BEGIN) {
        let rest = &text[at + BEGIN.len()..];
        let Some((label, rest)) = rest.split_once("-----") else {
            continue;
        };
        let end = rest.find(&format!("-----END {label}-----"));
        let end = end.ok_or_else(|| PemFault::Damaged(label.to_owned()))?;
        sections.push(Section {
            label: label.to_owned(),
            body: Zeroizing::new(rest[..end].to_owned()),
        });
    }
    Ok(sections)
}

#[cfg(test)]
mod tests;
