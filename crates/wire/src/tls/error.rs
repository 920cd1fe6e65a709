//! Why a connection over TLS was not made.

use std::time::{Duration, SystemTime};

/// Why a connection over TLS was not made. "It" is the other node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TlsError {
    /// It answered with something other than TLS.
    #[error("it does not speak TLS: it uses plain distribution, or is not an Erlang node")]
    Plain,
    /// It did not answer our first message. A node with plain distribution waits for more bytes then.
    #[error("it did not answer the TLS handshake within {0:?}: does it use plain distribution?")]
    Silent(Duration),
    /// It closed the connection before TLS was agreed upon, without a reason.
    #[error("it closed the connection during the TLS handshake")]
    Closed,
    /// We refuse its certificate.
    #[error("we refuse its certificate: {0}")]
    Certificate(CertificateFault),
    /// It refuses our certificate.
    #[error("it refuses our certificate: {0}")]
    Refused(CertificateFault),
    /// It requires a certificate, and we have none.
    #[error(
        "it requires a certificate from its clients: give --tls-cert and --tls-key, or \
         --tls-optfile"
    )]
    NeedsCertificate,
    /// We require a certificate, and it gave none.
    #[error("it has no certificate for connecting to others (its `client` options lack certfile)")]
    NoCertificate,
    /// Both sides allow different versions of TLS.
    #[error("no common TLS version: see `versions` in the options of both nodes")]
    Version,
    /// Both sides allow different ciphers, or it found another fault that it does not name.
    #[error(
        "no common cipher, or an error that only its log shows: see `ciphers` in the options of \
         both nodes"
    )]
    Cipher,
    /// Another fault.
    #[error("{0}")]
    Other(String),
}

/// What is wrong with a certificate.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CertificateFault {
    /// Its time is over, since this moment if that is known.
    #[error("it {}", if .0.is_some() { day("expired on ", .0) } else { "has expired".to_owned() })]
    Expired(Option<SystemTime>),
    /// Its time has not begun, or a clock is wrong. It begins at this moment if that is known.
    #[error("it is not valid yet{}; is the clock of this machine right?", day(", only from ", .0))]
    NotYetValid(Option<SystemTime>),
    /// No authority that is trusted has signed it.
    #[error("its authority is not trusted, and it is not pinned; check the CA file and the pins")]
    UnknownAuthority,
    /// It is for other hosts.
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
    /// It must not be used for this side of a connection.
    #[error("its extendedKeyUsage lacks {0}")]
    Usage(&'static str),
    /// It is self-signed, which OTP refuses even if it is in `cacertfile`.
    #[error("it is self-signed, and OTP trusts such a certificate only with a verify_fun")]
    SelfSigned,
    /// Its chain cannot be verified, and it is neither in our own files nor pinned.
    #[error(
        "it cannot be verified, because {reason}. If `openssl x509 -noout -fingerprint -sha256 \
         -in CERTFILE` on that node prints the same digits, trust it with --tls-pin {fingerprint}"
    )]
    Unverifiable {
        /// What is unusual about it.
        reason: String,
        /// Its fingerprint, with which it can be pinned.
        fingerprint: String,
    },
    /// Another fault.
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
