//! Finds the cause of a TLS alert that one node has met when it tried another.

use crate::survey::{Probe, ProbeOutcome, TlsRole, TlsUse};
use crate::tls::{CertificateFault, Summary, TlsError, client_fault};

/// Returns the error as the dialling node sees it. `from` and `to` are the options of both nodes,
/// if they are known. OTP's alerts are vague, so the certificates decide between their causes.
pub(super) fn cause(probe: &Probe, from: Option<&TlsUse>, to: Option<&TlsUse>) -> Option<TlsError> {
    let ProbeOutcome::Tls { alert, description } = &probe.outcome else {
        return None;
    };
    let alert = (alert.as_str(), description.as_str());
    Some(match alert.0 {
        "protocol_version" => TlsError::Version,
        "insufficient_security" => TlsError::Cipher,
        "options" => TlsError::Other(format!("OTP refuses the client option {description}")),
        _ if description.contains("generated CLIENT ALERT") => {
            TlsError::Certificate(of_server(alert, probe.to.host(), from, to))
        }
        _ => of_client(alert, from, to),
    })
}

pub(super) fn summary(role: &TlsRole) -> Option<Summary> {
    Summary::of(&role.chain, &role.authorities)
}

/// OTP has one alert for both ends of the validity. `checker` has the clock that counts.
fn out_of_date(own: Option<Summary>, checker: Option<&TlsUse>) -> CertificateFault {
    match (own, checker.map(|checker| checker.clock)) {
        (Some(own), Some(now)) if now < own.not_before => {
            CertificateFault::NotYetValid(Some(own.not_before))
        }
        (Some(own), Some(now)) if now > own.not_after => {
            CertificateFault::Expired(Some(own.not_after))
        }
        _ => CertificateFault::Expired(None),
    }
}

/// The dialling node has refused the certificate of the other.
fn of_server(
    (alert, description): (&str, &str),
    host: &str,
    from: Option<&TlsUse>,
    to: Option<&TlsUse>,
) -> CertificateFault {
    let own = to.and_then(|to| summary(&to.server));
    let says = |reason| description.contains(reason);
    let wanted = host.to_owned();
    match alert {
        "certificate_expired" => out_of_date(own, from),
        _ if says("root_cert_expired") => out_of_date(own, from),
        _ if says("missing_subject_altnames") => CertificateFault::NoHost { wanted },
        _ if says("hostname_check_failed") => {
            let has_extension = own
                .as_ref()
                .is_some_and(|own| own.alternative_names.is_some());
            let names = own.map(|own| own.alternative_names.unwrap_or(own.common_names));
            let mut names = names.unwrap_or_else(|| vec!["another host".to_owned()]);
            // If the certificate does list the wanted host, explain why it was refused anyway: it
            // has no subjectAltName, or it has the host in the wrong form. Depending on the OTP
            // release, an address must be given as `DNS:` or as `IP:`.
            match names.iter_mut().find(|name| **name == wanted) {
                Some(_) if !has_extension => return CertificateFault::NoHost { wanted },
                Some(name) => name.push_str(" in a form that this OTP release ignores"),
                None => {}
            }
            CertificateFault::OtherHost { wanted, names }
        }
        _ if says("ext_key") => CertificateFault::Usage("serverAuth"),
        _ if says("selfsigned_peer") || own.is_some_and(|own| own.is_self_signed) => {
            CertificateFault::SelfSigned
        }
        "unknown_ca" => CertificateFault::UnknownAuthority,
        _ if says("invalid_signature") || says("invalid_issuer") => {
            CertificateFault::UnknownAuthority
        }
        _ => CertificateFault::Other(description.to_owned()),
    }
}

/// The dialled node has sent the alert.
fn of_client(
    (alert, description): (&str, &str),
    from: Option<&TlsUse>,
    to: Option<&TlsUse>,
) -> TlsError {
    let own = from.map(|from| &from.client);
    let verifies = to.is_none_or(|to| to.server.verifies);
    let requires = verifies && to.is_none_or(|to| to.server.requires);
    let fault = from
        .filter(|_| verifies)
        .and_then(|from| client_fault(from.client.chain.first()?, to.unwrap_or(from).clock));
    TlsError::Refused(match (alert, fault) {
        ("certificate_required", _) => return TlsError::NeedsCertificate,
        _ if requires && own.is_some_and(|own| own.is_without) => {
            return TlsError::NeedsCertificate;
        }
        ("certificate_expired", _) => out_of_date(own.and_then(summary), to.or(from)),
        (_, Some(fault)) => fault,
        ("unknown_ca", _) => CertificateFault::UnknownAuthority,
        ("handshake_failure", _) => return TlsError::Cipher,
        _ => CertificateFault::Other(description.to_owned()),
    })
}
