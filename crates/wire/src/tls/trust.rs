//! Decides whether the certificate of a peer is trusted.
//!
//! The crate `rustls-webpki` verifies chains. It cannot verify some that OTP accepts. Such a
//! certificate is trusted only if it is identical to one in our own files, or if it is pinned.

use std::net::IpAddr;
use std::sync::Arc;

use rustls::pki_types::{CertificateDer, ServerName, TrustAnchor, UnixTime};
use rustls::{CertificateError, DistinguishedName, ExtendedKeyPurpose, OtherError};
use webpki::{EndEntityCert, Error, KeyUsage, VerifiedPath};

use super::algorithms::SIGNATURES;
use super::certificate::{Outline, Validity, outline, with_issuers};
use super::error::CertificateFault;
use super::fingerprint::Fingerprint;

/// The side of a connection on which a certificate is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Client,
    Server,
}

/// The certificates that one role of a node trusts.
#[derive(Debug, Default)]
pub(super) struct Trust {
    /// The content of `cacertfile`.
    authorities: Vec<CertificateDer<'static>>,
    /// Those of them that the library can read.
    anchors: Vec<TrustAnchor<'static>>,
    /// What the library does not check of each anchor.
    limits: Vec<Limits>,
    /// The content of `certfile`, of both roles.
    own: Vec<CertificateDer<'static>>,
    pins: Vec<Fingerprint>,
}

/// What an anchor and its issuers in `cacertfile` allow.
#[derive(Debug)]
struct Limits {
    validity: Option<Validity>,
    /// False for the certificate of a node, which the file may hold to trust only that node.
    is_authority: bool,
    has_name_constraints: bool,
}

impl Trust {
    pub(super) fn new(
        authorities: Vec<CertificateDer<'static>>,
        own: Vec<CertificateDer<'static>>,
        pins: Vec<Fingerprint>,
    ) -> Trust {
        let usable = authorities.iter().filter_map(|der| {
            let anchor = webpki::anchor_from_trusted_cert(der).ok()?.to_owned();
            let chain = with_issuers(der, &authorities);
            let mut outlines = chain.iter().filter_map(|der| outline(der));
            let limits = Limits {
                is_authority: outline(der)?.is_authority(),
                has_name_constraints: outlines.any(|it| it.has_name_constraints()),
                validity: Validity::of(chain),
            };
            Some((anchor, limits))
        });
        let (anchors, limits) = usable.unzip();
        Trust {
            authorities,
            anchors,
            limits,
            own,
            pins,
        }
    }

    /// Returns whether no certificate at all would be trusted.
    pub(super) fn is_empty(&self) -> bool {
        self.anchors.is_empty() && self.pins.is_empty()
    }

    /// Returns whether `cacertfile` and `certfile` have one certificate, and the same one.
    pub(super) fn is_only_own(&self) -> bool {
        let is_own = |only| !self.own.is_empty() && self.own.iter().all(|own| own == only);
        matches!(&self.authorities[..], [only] if is_own(only))
    }

    /// Returns how many certificates of `cacertfile` cannot be used as authorities.
    pub(super) fn unusable(&self) -> usize {
        self.authorities.len() - self.anchors.len()
    }

    /// Returns the names by which a client chooses its certificate. A pinned one may be of any
    /// authority.
    pub(super) fn subjects(&self) -> Vec<DistinguishedName> {
        let anchors = self.anchors.iter().filter(|_| self.pins.is_empty());
        let subject = |anchor: &TrustAnchor<'_>| DistinguishedName::in_sequence(&anchor.subject);
        anchors.map(subject).collect()
    }

    /// Checks the certificate of a peer, and that it is for `host` if that is given.
    pub(super) fn check(
        &self,
        (leaf, between): (&CertificateDer<'_>, &[CertificateDer<'_>]),
        role: Role,
        host: Option<&ServerName<'_>>,
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let own = outline(leaf).ok_or(CertificateError::BadEncoding)?;
        let check_dates = |validity: Option<Validity>| {
            let validity = validity.ok_or(CertificateError::BadEncoding)?;
            dates(validity, now).map_err(|error| refusal(&error, role))
        };
        let mut is_constrained = false;
        if self.pins.contains(&Fingerprint::of(leaf)) {
            check_dates(own.validity())?;
        } else {
            match self.verify(leaf, between, role, now) {
                Ok(has_constraints) => is_constrained = has_constraints,
                Err(error) => {
                    let reason = unverifiable(&error, &own).ok_or_else(|| refusal(&error, role))?;
                    let chain = with_issuers(leaf, between.iter().chain(&self.authorities));
                    check_dates(own.validity())?;
                    check_dates(Validity::of(chain.iter().copied()))?;
                    self.check_known(&chain, &own, reason)?;
                }
            }
        }
        host.map_or(Ok(()), |host| check_host(&own, host, is_constrained))
    }

    /// Lets the library verify the chain. Returns whether an authority in it has name constraints.
    fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        role: Role,
        now: UnixTime,
    ) -> Result<bool, Error> {
        let usage = match role {
            Role::Client => KeyUsage::client_auth(),
            Role::Server => KeyUsage::server_auth(),
        };
        let limits = |path: &VerifiedPath<'_>| {
            // Find the anchor by its address in memory. `==` could find the wrong one, because a
            // renewed authority has the same name and key as the old one.
            let mut all = self.anchors.iter().zip(&self.limits);
            Some(
                all.find(|(anchor, _)| std::ptr::eq(*anchor, path.anchor()))?
                    .1,
            )
        };
        let anchor_is_valid = |path: &VerifiedPath<'_>| match limits(path) {
            Some(limits) if limits.is_authority => {
                limits.validity.map_or(Ok(()), |it| dates(it, now))
            }
            _ => Err(Error::UnknownIssuer),
        };
        let (leaf, anchors) = (EndEntityCert::try_from(leaf)?, &self.anchors);
        let check = Some(&anchor_is_valid as &dyn Fn(&VerifiedPath<'_>) -> _);
        let path =
            leaf.verify_for_usage(SIGNATURES.all, anchors, between, now, usage, None, check)?;
        let mut between = path.intermediate_certificates();
        Ok(limits(&path).is_none_or(|it| it.has_name_constraints)
            || between.any(|it| outline(&it.der()).is_none_or(|it| it.has_name_constraints())))
    }

    /// Checks that the first certificate of `chain` is in our files, and that the chain names an
    /// authority in `cacertfile`.
    fn check_known(
        &self,
        chain: &[&[u8]],
        own: &Outline<'_>,
        reason: String,
    ) -> Result<(), CertificateError> {
        let is_in = |list: &[CertificateDer<'_>], der: &[u8]| list.iter().any(|it| **it == *der);
        let has_authority = chain.iter().any(|der| is_in(&self.authorities, der));
        let leaf = chain.first().copied().unwrap_or_default();
        if has_authority && (is_in(&self.own, leaf) || is_in(&self.authorities, leaf)) {
            return Ok(());
        }
        if !has_authority && !own.is_self_signed() && !self.authorities.is_empty() {
            return Err(CertificateError::UnknownIssuer);
        }
        let fingerprint = Fingerprint::of(leaf).to_string();
        let fault = CertificateFault::Unverifiable {
            reason,
            fingerprint,
        };
        Err(CertificateError::Other(OtherError(Arc::new(fault))))
    }
}

fn dates(validity: Validity, time: UnixTime) -> Result<(), Error> {
    let Validity {
        not_before,
        not_after,
    } = validity;
    if time > not_after {
        Err(Error::CertExpired { time, not_after })
    } else if time < not_before {
        Err(Error::CertNotValidYet { time, not_before })
    } else {
        Ok(())
    }
}

/// Returns why the library cannot verify a certificate, or `None` if it has found a fault.
fn unverifiable(error: &Error, leaf: &Outline<'_>) -> Option<String> {
    let reason = match error {
        Error::UnknownIssuer | Error::CaUsedAsEndEntity | Error::UnsupportedCertVersion
            if leaf.is_self_signed() =>
        {
            "it is self-signed"
        }
        Error::UnsupportedCertVersion if leaf.version < 3 => "it is an X.509 version 1 certificate",
        Error::UnsupportedCertVersion => "its issuer has an X.509 version 1 certificate",
        Error::CaUsedAsEndEntity => "it is a CA certificate (CA:TRUE)",
        Error::UnsupportedSignatureAlgorithmContext(_)
        | Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
            "it is signed with an algorithm that beamlink does not support, such as SHA-1"
        }
        // The caller checks the dates next, and so refuses this certificate as expired or not yet
        // valid.
        Error::InvalidCertValidity => "it expires before it becomes valid",
        Error::BadDer
        | Error::TrailingData(_)
        | Error::MalformedExtensions
        | Error::UnsupportedCriticalExtension
        | Error::MaximumPathDepthExceeded => return Some(format!("it is unusual ({error:?})")),
        _ => return None,
    };
    Some(reason.to_owned())
}

/// Converts a fault that the library has found. rustls chooses its alert by the result.
fn refusal(error: &Error, role: Role) -> CertificateError {
    match *error {
        Error::CertExpired { time, not_after } => {
            CertificateError::ExpiredContext { time, not_after }
        }
        Error::CertNotValidYet { time, not_before } => {
            CertificateError::NotValidYetContext { time, not_before }
        }
        // Report a wrong signature as an unknown issuer, too. Two authorities often have the same
        // name, so the issuer may be another one than the one that we trust.
        Error::UnknownIssuer | Error::InvalidSignatureForPublicKey => {
            CertificateError::UnknownIssuer
        }
        Error::RequiredEkuNotFoundContext(_) => CertificateError::InvalidPurposeContext {
            required: match role {
                Role::Client => ExtendedKeyPurpose::ClientAuth,
                Role::Server => ExtendedKeyPurpose::ServerAuth,
            },
            presented: Vec::new(),
        },
        _ => CertificateError::Other(OtherError(Arc::new(error.clone()))),
    }
}

/// Checks the host as OTP 25 and 27 do: the common name counts if there is no `subjectAltName`.
/// It does not count below name constraints, which the library applies to that extension only.
fn check_host(
    leaf: &Outline<'_>,
    host: &ServerName<'_>,
    is_constrained: bool,
) -> Result<(), CertificateError> {
    let presented = match leaf.alternative_names() {
        // Under name constraints, match an IP address only against the certificate's address
        // entries. An address that is written as a DNS name would escape the constraints on
        // addresses.
        Some(_) if is_constrained && matches!(host, ServerName::IpAddress(_)) => {
            leaf.alternative_addresses().unwrap_or_default()
        }
        Some(names) => names,
        None if is_constrained => Vec::new(),
        None => leaf.common_names(),
    };
    if presented.iter().any(|name| is_for(name, &host.to_str())) {
        return Ok(());
    }
    Err(CertificateError::NotValidForNameContext {
        expected: host.to_owned(),
        presented,
    })
}

/// Returns whether a name in a certificate stands for `host`. An address may be written as a host
/// name there, because OTP 25 accepts no other form.
fn is_for(name: &str, host: &str) -> bool {
    if let Ok(address) = host.parse::<IpAddr>() {
        return !address.is_unspecified() && name.parse() == Ok(address);
    }
    let host = host.strip_suffix('.').unwrap_or(host);
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(wanted), Some((_, domain))) => {
            wanted.contains('.') && wanted.eq_ignore_ascii_case(domain)
        }
        _ => name.eq_ignore_ascii_case(host),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stand_for_hosts() {
        for (name, host, expected) in [
            ("DB.example.org", "db.example.org.", true),
            ("db", "db.example.org", false),
            ("*.example.org", "db.example.org", true),
            ("*.example.org", "a.db.example.org", false),
            ("*.example.org", "example.org", false),
            ("*.org", "example.org", false),
            ("*.0.0.7", "10.0.0.7", false),
            ("fd00:0::7", "fd00::7", true),
            ("0.0.0.0", "0.0.0.0", false),
        ] {
            assert_eq!(is_for(name, host), expected, "{name} {host}");
        }
    }
}
