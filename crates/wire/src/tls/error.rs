//! Why a connection over TLS was not made.

use std::time::{Duration, SystemTime};

/// The error returned when a TLS connection cannot be established.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TlsError {
    /// The peer answered with something other than TLS.
    #[error("it does not speak TLS: it uses plain distribution, or is not an Erlang node")]
    Plain,
    /// The peer did not answer the first TLS message within this time. A node without TLS behaves
    /// like this, because it waits for more bytes.
    #[error("it did not answer the TLS handshake within {0:?}: does it use plain distribution?")]
    Silent(Duration),
    /// The peer closed the connection during the TLS handshake, without giving a reason.
    #[error("it closed the connection during the TLS handshake")]
    Closed,
    /// This node rejected the peer's certificate.
    #[error("we refuse its certificate: {0}")]
    Certificate(CertificateFault),
    /// The peer rejected this node's certificate.
    #[error("it refuses our certificate: {0}")]
    Refused(CertificateFault),
    /// The peer requires a certificate, but this node has none.
    #[error(
        "it requires a certificate from its clients: give --tls-cert and --tls-key, or \
         --tls-optfile"
    )]
    NeedsCertificate,
    /// This node requires a certificate, but the peer sent none.
    #[error("it has no certificate for connecting to others (its `client` options lack certfile)")]
    NoCertificate,
    /// The nodes have no TLS version in common.
    #[error("no common TLS version: see `versions` in the options of both nodes")]
    Version,
    /// The nodes have no cipher in common, or the peer reported an unspecified handshake failure.
    #[error(
        "no common cipher, or an error that only its log shows: see `ciphers` in the options of \
         both nodes"
    )]
    Cipher,
    /// Any other TLS error.
    #[error("{0}")]
    Other(String),
}

/// What is wrong with a certificate.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CertificateFault {
    /// The certificate has expired. Contains the time of expiry, if known.
    #[error("it {}", if .0.is_some() { day("expired on ", .0) } else { "has expired".to_owned() })]
    Expired(Option<SystemTime>),
    /// The certificate is not valid yet, or a clock is wrong. Contains the start of its validity,
    /// if known.
    #[error("it is not valid yet{}; is the clock of this machine right?", day(", only from ", .0))]
    NotYetValid(Option<SystemTime>),
    /// The certificate is not signed by a trusted authority.
    #[error("its authority is not trusted, and it is not pinned; check the CA file and the pins")]
    UnknownAuthority,
    /// The certificate is not valid for the host that was dialled.
    #[error("it is not for {wanted}, but for {}", .names.join(", "))]
    OtherHost {
        /// The host that was dialled.
        wanted: String,
        /// The hosts that it is for.
        names: Vec<String>,
    },
    /// It names no host in its extension `subjectAltName`. OTP 29 does not accept the common name either.
    #[error("it names no host in subjectAltName, so it is not for {wanted}")]
    NoHost {
        /// The host that was dialled.
        wanted: String,
    },
    /// The certificate's `extendedKeyUsage` lacks the named usage, which its role requires.
    #[error("its extendedKeyUsage lacks {0}")]
    Usage(&'static str),
    /// It is self-signed, which OTP refuses even if it is in `cacertfile`.
    #[error("it is self-signed, and OTP trusts such a certificate only with a verify_fun")]
    SelfSigned,
    /// The certificate's chain cannot be verified, and the certificate is neither pinned nor in
    /// this node's own files.
    #[error(
        "it cannot be verified, because {reason}. If `openssl x509 -noout -fingerprint -sha256 \
         -in CERTFILE` on that node prints the same digits, trust it with --tls-pin {fingerprint}"
    )]
    Unverifiable {
        /// The reason why verification is not possible.
        reason: String,
        /// Its fingerprint, with which it can be pinned.
        fingerprint: String,
    },
    /// Any other certificate error.
    #[error("{0}")]
    Other(String),
}

/// Returns `before` and the day (UTC), or nothing.
fn day(before: &str, time: &Option<SystemTime>) -> String {
    let time = time.and_then(|time| jiff::Timestamp::try_from(time).ok());
    time.map_or_else(String::new, |time| {
        format!("{before}{}", time.strftime("%Y-%m-%d"))
    })
}

#[cfg(feature = "tls")]
mod from_rustls {
    use std::time::{Duration, SystemTime};

    use rustls::pki_types::UnixTime;
    use rustls::{
        AlertDescription, CertificateError, Error, ExtendedKeyPurpose, InvalidMessage,
        PeerIncompatible,
    };

    use super::{CertificateFault, TlsError};

    impl From<&Error> for TlsError {
        fn from(error: &Error) -> TlsError {
            match error {
                Error::InvalidMessage(
                    InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion,
                ) => TlsError::Plain,
                Error::InvalidCertificate(error) => TlsError::Certificate(error.into()),
                Error::NoCertificatesPresented => TlsError::NoCertificate,
                Error::AlertReceived(alert) => received(*alert),
                Error::PeerIncompatible(
                    PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig
                    | PeerIncompatible::SupportedVersionsExtensionRequired,
                ) => TlsError::Version,
                Error::PeerIncompatible(
                    PeerIncompatible::NoCipherSuitesInCommon
                    | PeerIncompatible::NoKxGroupsInCommon
                    | PeerIncompatible::NoSignatureSchemesInCommon,
                ) => TlsError::Cipher,
                error => TlsError::Other(error.to_string()),
            }
        }
    }

    /// Reads the alert with which the other side ended the handshake (RFC 8446, 6.2).
    fn received(alert: AlertDescription) -> TlsError {
        let fault = match alert {
            AlertDescription::CertificateRequired => return TlsError::NeedsCertificate,
            AlertDescription::ProtocolVersion => return TlsError::Version,
            AlertDescription::HandshakeFailure | AlertDescription::InsufficientSecurity => {
                return TlsError::Cipher;
            }
            AlertDescription::CertificateExpired => CertificateFault::Expired(None),
            AlertDescription::UnknownCA => CertificateFault::UnknownAuthority,
            AlertDescription::BadCertificate
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateUnknown
            | AlertDescription::AccessDenied => {
                CertificateFault::Other(format!("{alert:?}; see its log for details"))
            }
            alert => return TlsError::Other(format!("it closed the TLS connection: {alert:?}")),
        };
        TlsError::Refused(fault)
    }

    impl From<&CertificateError> for CertificateFault {
        fn from(error: &CertificateError) -> CertificateFault {
            match error {
                CertificateError::Expired => CertificateFault::Expired(None),
                CertificateError::ExpiredContext { not_after, .. } => {
                    CertificateFault::Expired(system_time(*not_after))
                }
                CertificateError::NotValidYet => CertificateFault::NotYetValid(None),
                CertificateError::NotValidYetContext { not_before, .. } => {
                    CertificateFault::NotYetValid(system_time(*not_before))
                }
                CertificateError::UnknownIssuer => CertificateFault::UnknownAuthority,
                CertificateError::NotValidForNameContext {
                    expected,
                    presented,
                } => {
                    let wanted = expected.to_str().into_owned();
                    if presented.is_empty() {
                        CertificateFault::NoHost { wanted }
                    } else {
                        let names = presented.iter().map(|name| host_in(name)).collect();
                        CertificateFault::OtherHost { wanted, names }
                    }
                }
                CertificateError::InvalidPurposeContext { required, .. } => {
                    CertificateFault::Usage(match required {
                        ExtendedKeyPurpose::ClientAuth => "clientAuth",
                        ExtendedKeyPurpose::ServerAuth => "serverAuth",
                        ExtendedKeyPurpose::Other(_) => USAGE,
                    })
                }
                CertificateError::InvalidPurpose => CertificateFault::Usage(USAGE),
                CertificateError::Other(error) => match error.0.downcast_ref() {
                    Some(fault) => CertificateFault::clone(fault),
                    None => CertificateFault::Other(error.to_string()),
                },
                error => CertificateFault::Other(error.to_string()),
            }
        }
    }

    /// A usage that rustls does not name.
    const USAGE: &str = "the required usage";

    fn system_time(time: UnixTime) -> Option<SystemTime> {
        SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(time.as_secs()))
    }

    /// Returns the host in `DnsName("node0")`, as rustls names it.
    fn host_in(presented: &str) -> String {
        let quoted = presented.split('"').nth(1);
        quoted.unwrap_or(presented).to_owned()
    }
}
