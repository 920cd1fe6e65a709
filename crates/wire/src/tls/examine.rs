//! Checks a certificate as a node would that sees it in a connection.

use std::fmt;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::crypto::ring;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{Error, RootCertStore};

use super::error::CertificateFault;
use super::verify::{Clients, Servers};

/// The part of a node in a connection. Its certificate must be for this part.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub enum Role {
    /// It dials.
    Client,
    /// It is dialled.
    Server,
}

/// The authorities that a node trusts.
#[doc(hidden)]
pub struct Authorities {
    of_servers: Arc<WebPkiServerVerifier>,
    of_clients: Clients,
}

impl Authorities {
    /// Reads certificates in DER. Returns `None` if there are none.
    #[expect(deprecated, reason = "no keys are exchanged")]
    #[doc(hidden)]
    pub fn new(certificates: &[Vec<u8>]) -> Option<Authorities> {
        let mut roots = RootCertStore::empty();
        let certificates = certificates.iter().cloned().map(CertificateDer::from);
        roots.add_parsable_certificates(certificates);
        let (roots, provider) = (Arc::new(roots), Arc::new(ring::default_provider()));
        let servers = WebPkiServerVerifier::builder_with_provider(roots.clone(), provider.clone());
        let clients = WebPkiClientVerifier::builder_with_provider(roots, provider);
        Some(Authorities {
            of_servers: servers.build().ok()?,
            of_clients: Clients(clients.build().ok()?),
        })
    }

    /// Checks the certificate of a node, which is the first in `chain`, at a time. If `host` is given, the certificate must be for it.
    ///
    /// # Errors
    /// What is wrong with the certificate.
    #[doc(hidden)]
    pub fn check(
        &self,
        chain: &[Vec<u8>],
        role: Role,
        host: Option<&str>,
        at: SystemTime,
    ) -> Result<(), CertificateFault> {
        let chain: Vec<_> = chain
            .iter()
            .map(|der| CertificateDer::from(&**der))
            .collect();
        let Some((own, between)) = chain.split_first() else {
            return Ok(());
        };
        let at = at.duration_since(SystemTime::UNIX_EPOCH);
        let at = UnixTime::since_unix_epoch(at.unwrap_or(Duration::ZERO));
        let checked = match role {
            Role::Client => {
                let checked = self.of_clients.verify_client_cert(own, between, at);
                checked.map(drop)
            }
            Role::Server => {
                let name = host.and_then(|host| ServerName::try_from(host).ok());
                let servers = Servers {
                    chain: self.of_servers.clone(),
                    any_host: name.is_none(),
                };
                let any = ServerName::from(Ipv4Addr::UNSPECIFIED);
                let name = name.as_ref().unwrap_or(&any);
                let checked = servers.verify_server_cert(own, between, name, &[], at);
                checked.map(drop)
            }
        };
        match checked {
            Err(Error::InvalidCertificate(error)) => Err(CertificateFault::from(&error)),
            _ => Ok(()),
        }
    }
}

impl fmt::Debug for Authorities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authorities").finish_non_exhaustive()
    }
}
