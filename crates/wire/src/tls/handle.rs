//! The certificates in use.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, RwLock, RwLockReadGuard};

use rustls::client::ResolvesClientCert;
use rustls::pki_types::{IpAddr, Ipv4Addr, ServerName as Name};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ClientConnection, Connection, ServerConnection, SignatureScheme};

use super::error::TlsError;
use super::files::TlsFileError;
use super::options::{ServerName, TlsOptions};
use super::roles::{self, Loaded};
use crate::lock::Lock;

/// The certificates of a node, and how it checks those of others. Clones share them.
#[derive(Clone)]
pub struct Tls(Arc<RwLock<Loaded>>);

impl TlsOptions {
    /// Reads the files.
    ///
    /// # Errors
    /// See [`TlsFileError`].
    pub fn load(self) -> Result<Tls, TlsFileError> {
        let loaded = roles::load(self)?;
        Ok(Tls(Arc::new(RwLock::new(loaded))))
    }
}

impl Tls {
    /// Reads the files again. New connections use what they contain now. If one of them cannot be used, everything stays as it is.
    ///
    /// # Errors
    /// See [`TlsFileError`].
    pub fn reload(&self) -> Result<(), TlsFileError> {
        let options = self.loaded().options.clone();
        let loaded = roles::load(options)?;
        *self.0.write().unpoisoned() = loaded;
        Ok(())
    }

    /// Uses what `other` has read, without reading it again.
    pub fn replace_by(&self, other: &Tls) {
        let loaded = other.loaded().clone();
        *self.0.write().unpoisoned() = loaded;
    }

    /// Returns what a user should know: options of OTP that are not followed, or a key that everybody can read.
    pub fn warnings(&self) -> Vec<String> {
        self.loaded().warnings.clone()
    }

    fn loaded(&self) -> RwLockReadGuard<'_, Loaded> {
        self.0.read().unpoisoned()
    }

    /// Returns whether other nodes can connect to a node with these settings. For that it needs a certificate.
    pub fn can_serve(&self) -> bool {
        self.loaded().server.is_some()
    }

    /// See [`TlsOptions::renegotiate_at`].
    #[doc(hidden)]
    pub fn renegotiate_at(&self) -> u64 {
        self.loaded().options.renegotiate_at
    }

    /// Begins a connection to a node on `host`. Also returns what notices whether the node asks for a certificate that we do not
    /// have. With TLS 1.2, its refusal does not say so.
    #[doc(hidden)]
    pub fn dial(&self, host: &str) -> Result<(Connection, Arc<Unanswered>), TlsError> {
        let (mut config, server_name) = {
            let loaded = self.loaded();
            let server_name = loaded.options.client.server_name.clone();
            (loaded.client.clone(), server_name)
        };
        let unanswered = Arc::new(Unanswered::default());
        if !config.client_auth_cert_resolver.has_certs() {
            let mut own = ClientConfig::clone(&config);
            own.client_auth_cert_resolver = unanswered.clone();
            config = Arc::new(own);
        }
        let host = match &server_name {
            ServerName::Fixed(host) => host,
            ServerName::HostOfNode | ServerName::Disabled => host,
        };
        let host = host.trim_matches(['[', ']']).to_owned();
        // Any address will do for a name that no certificate can carry: it is not sent, and no certificate is for it.
        let name = Name::try_from(host)
            .unwrap_or(Name::IpAddress(IpAddr::V4(Ipv4Addr::from([0, 0, 0, 0]))));
        let connection = ClientConnection::new(config, name);
        let connection = connection.map_err(|error| TlsError::from(&error))?;
        Ok((Connection::Client(connection), unanswered))
    }

    /// Begins a connection with a node that dialled us.
    #[doc(hidden)]
    pub fn accept(&self) -> Result<Connection, TlsError> {
        let config = self.loaded().server.clone();
        let config = config.ok_or(TlsError::Other("we have no certificate".to_owned()))?;
        let connection = ServerConnection::new(config).map_err(|error| TlsError::from(&error))?;
        Ok(Connection::Server(connection))
    }
}

/// Notices whether a node asked for a certificate, and gives it none.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Unanswered(AtomicBool);

impl Unanswered {
    #[doc(hidden)]
    pub fn was_asked(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl ResolvesClientCert for Unanswered {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.store(true, Ordering::Relaxed);
        None
    }

    fn has_certs(&self) -> bool {
        // Otherwise rustls does not ask.
        true
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tls").field(&self.loaded().options).finish()
    }
}
