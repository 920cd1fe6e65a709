//! The certificates in use.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, RwLock, RwLockReadGuard};
use std::time::SystemTime;

use rustls::client::ResolvesClientCert;
use rustls::pki_types::{IpAddr, Ipv4Addr, ServerName as Name};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ClientConnection, Connection, ServerConnection, SignatureScheme};

use super::error::{CertificateFault, TlsError};
use super::examine::client_fault;
use super::files::{Files, TlsFileError};
use super::options::{ServerName, TlsOptions};
use super::roles::{self, Loaded};
use super::verify::Anybody;
use crate::lock::Lock;

/// A loaded TLS configuration: a node's certificates, and its rules for verifying peers.
///
/// Create it with [`TlsOptions::load`]. Clones share the configuration. A node that uses it
/// checks its certificate, key and CA files once a minute, and loads them if they have changed.
#[derive(Clone)]
pub struct Tls(Arc<RwLock<Loaded>>);

impl TlsOptions {
    /// Reads the certificate and key files, and returns the loaded configuration.
    ///
    /// # Errors
    /// See [`TlsFileError`].
    pub fn load(self) -> Result<Tls, TlsFileError> {
        roles::load(self, Files::default()).map(Tls::new)
    }
}

impl Tls {
    pub(super) fn new(loaded: Loaded) -> Tls {
        Tls(Arc::new(RwLock::new(loaded)))
    }

    /// Reads the certificate and key files again, for new connections to use. On error, the
    /// previous configuration stays in effect.
    ///
    /// # Errors
    /// See [`TlsFileError`].
    pub fn reload(&self) -> Result<(), TlsFileError> {
        let options = self.loaded().options.clone();
        let loaded = roles::load(options, Files::default())?;
        *self.0.write().unpoisoned() = loaded;
        Ok(())
    }

    /// Loads the files again if their contents have changed, and returns whether it did. It can
    /// block on a slow file system. On error, the previous configuration stays in effect.
    #[doc(hidden)]
    pub fn reload_if_changed(&self) -> Result<bool, TlsFileError> {
        let before = self.loaded().clone();
        self.reload_if_changed_since(before)
    }

    pub(super) fn reload_if_changed_since(&self, before: Loaded) -> Result<bool, TlsFileError> {
        let Some(files) = before.files.read_changes()? else {
            return Ok(false);
        };
        let loaded = roles::load(before.options.clone(), files)?;
        // Keep a valid certificate if the new one is not valid now, because peers would refuse it.
        if before.check_dates().is_ok() {
            loaded.check_dates()?;
        }
        let mut current = self.0.write().unpoisoned();
        // Discard the result if `reload` or `replace_by` ran while we read, so as not to undo it.
        let is_current = Arc::ptr_eq(&current.files, &before.files);
        if is_current {
            *current = loaded;
        }
        Ok(is_current)
    }

    /// Replaces the configuration with that of `other`, without reading any files.
    pub fn replace_by(&self, other: &Tls) {
        let loaded = other.loaded().clone();
        *self.0.write().unpoisoned() = loaded;
    }

    /// Returns warnings to show to the user, such as ignored OTP options or a world-readable key.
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

    /// Returns settings that accept any certificate, for a connection that carries no secret.
    #[doc(hidden)]
    pub fn unverified(&self) -> Tls {
        let mut loaded = self.loaded().clone();
        let mut client = Arc::make_mut(&mut loaded.client).dangerous();
        client.set_certificate_verifier(Arc::new(Anybody));
        loaded.options = loaded.options.ignore_crl_check();
        Tls::new(loaded)
    }

    /// Returns the settings for the other nodes of the cluster. They lack the exception of
    /// [`TlsOptions::for_their_node`], so each dial fails if the options have `crl_check`.
    #[doc(hidden)]
    pub fn for_other_nodes(&self) -> Tls {
        let mut loaded = self.loaded().clone();
        let options = &mut loaded.options;
        if !options.is_for_their_node || options.client.crl_check.is_none() {
            return self.clone();
        }
        options.is_for_their_node = false;
        Tls::new(loaded)
    }

    /// Begins a connection to a node on `host`. The second value explains the alerts of the node.
    #[doc(hidden)]
    pub fn dial(&self, host: &str) -> Result<(Connection, Arc<CertificateRequest>), TlsError> {
        let loaded = self.loaded();
        roles::refuse_crl_check(&loaded.options, "client", &loaded.options.client)
            .map_err(|error| TlsError::Other(error.to_string()))?;
        let request = Arc::new(CertificateRequest {
            identity: loaded.identity.clone(),
            has_arrived: AtomicBool::new(false),
        });
        let mut config = ClientConfig::clone(&loaded.client);
        config.client_auth_cert_resolver = request.clone();
        let server_name = loaded.options.client.server_name.clone();
        drop(loaded);
        let host = match &server_name {
            ServerName::Fixed(host) => host,
            ServerName::HostOfNode | ServerName::Disabled => host,
        };
        let host = host.trim_matches(['[', ']']).to_owned();
        // If rustls does not accept the host as a server name, use 0.0.0.0 as a placeholder. An
        // address is not sent to the peer, and no certificate matches this one.
        let name = Name::try_from(host)
            .unwrap_or(Name::IpAddress(IpAddr::V4(Ipv4Addr::from([0, 0, 0, 0]))));
        let connection = ClientConnection::new(Arc::new(config), name);
        let connection = connection.map_err(|error| TlsError::from(&error))?;
        Ok((Connection::Client(connection), request))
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

/// Answers the request of a node for our certificate, and notes whether it has arrived.
#[derive(Debug)]
#[doc(hidden)]
pub struct CertificateRequest {
    identity: Option<Arc<CertifiedKey>>,
    has_arrived: AtomicBool,
}

impl CertificateRequest {
    /// Names the cause of an alert that names none, if our certificate or its absence explains it.
    #[doc(hidden)]
    pub fn explain(&self, error: TlsError) -> TlsError {
        let is_vague = matches!(
            error,
            TlsError::Cipher | TlsError::Refused(CertificateFault::Other(_))
        );
        if !is_vague || !self.has_arrived.load(Ordering::Relaxed) {
            return error;
        }
        match self.identity.as_ref().and_then(|own| own.cert.first()) {
            Some(own) => client_fault(own, SystemTime::now()).map_or(error, TlsError::Refused),
            None => TlsError::NeedsCertificate,
        }
    }
}

impl ResolvesClientCert for CertificateRequest {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.has_arrived.store(true, Ordering::Relaxed);
        self.identity.clone()
    }

    fn has_certs(&self) -> bool {
        // Always return true, so that rustls keeps the handshake messages that it must sign if the
        // node requests our certificate. `resolve` decides whether we have one.
        true
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tls").field(&self.loaded().options).finish()
    }
}
