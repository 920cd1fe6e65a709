//! Checks the certificates of other nodes by the rules of OTP, where those of rustls differ.

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme,
};

use super::certificate::outline;

/// A certificate that cannot be checked, or that OTP refuses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
enum Unusual {
    #[error(
        "it is self-signed, which OTP refuses as well: let an authority sign it, or check no certificates (--tls-verify none)"
    )]
    SelfSigned,
    #[error(
        "it is of X.509 version 1, which names no hosts: sign it anew with subjectAltName, or check no certificates (--tls-verify none)"
    )]
    Version1,
    #[error(
        "it is that of an authority (CA:TRUE): sign it anew with basicConstraints=CA:FALSE, or check no certificates (--tls-verify none)"
    )]
    Authority,
}

impl From<Unusual> for Error {
    fn from(unusual: Unusual) -> Error {
        let error = OtherError(Arc::new(unusual));
        Error::InvalidCertificate(CertificateError::Other(error))
    }
}

/// Refuses what OTP refuses and rustls does not, and names what rustls does not name.
fn check_kind(end_entity: &CertificateDer<'_>) -> Result<(), Error> {
    match outline(end_entity) {
        Some(outline) if outline.is_self_signed() => Err(Unusual::SelfSigned.into()),
        Some(outline) if outline.version < 3 => Err(Unusual::Version1.into()),
        _ => Ok(()),
    }
}

/// Replaces the only error of rustls that has no name.
fn named(error: Error) -> Error {
    match error {
        Error::InvalidCertificate(CertificateError::Other(error))
            if error.0.to_string().contains("CaUsedAsEndEntity") =>
        {
            Unusual::Authority.into()
        }
        error => error,
    }
}

/// Checks the certificates of nodes that we dial.
#[derive(Debug)]
pub(super) struct Servers {
    pub(super) chain: Arc<WebPkiServerVerifier>,
    /// Whether a certificate may be for another host.
    pub(super) any_host: bool,
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        check_kind(end_entity)?;
        let checked = self.chain.verify_server_cert(
            end_entity,
            intermediates,
            server_name,
            ocsp_response,
            now,
        );
        match checked {
            // The host is checked last, so everything else is right.
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if self.any_host => Ok(ServerCertVerified::assertion()),
            checked => checked.map_err(named),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chain.supported_verify_schemes()
    }
}

/// Checks the certificates of nodes that dial us.
#[derive(Debug)]
pub(super) struct Clients(pub(super) Arc<dyn ClientCertVerifier>);

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.0.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        check_kind(end_entity)?;
        let checked = self.0.verify_client_cert(end_entity, intermediates, now);
        checked.map_err(named)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

/// Checks nothing. A signature is worth nothing either if anybody may have made it, so even certificates work that rustls cannot
/// read, such as those of version 1.
#[derive(Debug)]
pub(super) struct Anybody(pub(super) Vec<SignatureScheme>);

impl ServerCertVerifier for Anybody {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.clone()
    }
}
