//! Makes the settings of rustls for both roles of a node.

use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::crypto::{CryptoProvider, ring};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoClientAuth, NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{
    ClientConfig, RootCertStore, ServerConfig, SupportedCipherSuite, SupportedProtocolVersion,
};

use super::certificate::outline;
use super::files::{self, TlsFileError};
use super::options::{RoleOptions, ServerName, TlsOptions, TlsVersion, Verify};
use super::verify::{Anybody, Clients, Servers};

/// What was made of the files.
#[derive(Clone)]
pub(super) struct Loaded {
    pub(super) client: Arc<ClientConfig>,
    /// `None` without a certificate.
    pub(super) server: Option<Arc<ServerConfig>>,
    pub(super) options: TlsOptions,
    /// What a user should know.
    pub(super) warnings: Vec<String>,
}

pub(super) fn load(options: TlsOptions) -> Result<Loaded, TlsFileError> {
    let mut warnings = options.warnings.clone();
    let client = client(&options.client, &mut warnings)?;
    let server = server(&options.server, &mut warnings)?;
    // Both roles often have the same files.
    let mut known = std::collections::HashSet::new();
    warnings.retain(|warning| known.insert(warning.clone()));
    Ok(Loaded {
        client: Arc::new(client),
        server: server.map(Arc::new),
        options,
        warnings,
    })
}

fn client(role: &RoleOptions, warnings: &mut Vec<String>) -> Result<ClientConfig, TlsFileError> {
    let provider = provider(role)?;
    let verifier: Arc<dyn ServerCertVerifier> = match role.verify {
        Verify::None => {
            let schemes = provider.signature_verification_algorithms;
            Arc::new(Anybody(schemes.supported_schemes()))
        }
        Verify::Full | Verify::Chain => {
            let roots = Arc::new(authorities(role, warnings)?);
            let chain = WebPkiServerVerifier::builder_with_provider(roots, provider.clone());
            Arc::new(Servers {
                chain: chain.build().map_err(|_| TlsFileError::NoAuthority)?,
                any_host: role.verify == Verify::Chain || role.server_name == ServerName::Disabled,
            })
        }
    };
    let refused = |error| refused(role, error);
    let config = ClientConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&versions(role))
        .map_err(refused)?
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    let mut config = match identity(role, warnings)? {
        Some(identity) => config.with_client_cert_resolver(Arc::new(identity)),
        None => config.with_no_client_auth(),
    };
    config.resumption = Resumption::disabled();
    config.enable_sni = role.server_name != ServerName::Disabled;
    Ok(config)
}

fn server(
    role: &RoleOptions,
    warnings: &mut Vec<String>,
) -> Result<Option<ServerConfig>, TlsFileError> {
    let provider = provider(role)?;
    let Some(identity) = identity(role, warnings)? else {
        return Ok(None);
    };
    let verifier: Arc<dyn ClientCertVerifier> = match role.verify {
        Verify::None => Arc::new(NoClientAuth),
        Verify::Full | Verify::Chain => {
            let roots = Arc::new(authorities(role, warnings)?);
            let clients = WebPkiClientVerifier::builder_with_provider(roots, provider.clone());
            let clients = if role.fail_if_no_peer_cert {
                clients
            } else {
                clients.allow_unauthenticated()
            };
            let clients = clients.build().map_err(|_| TlsFileError::NoAuthority)?;
            Arc::new(Clients(clients))
        }
    };
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&versions(role))
        .map_err(|error| refused(role, error))?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(Arc::new(identity));
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    // Our order of ciphers counts: see `provider`.
    config.ignore_client_order = true;
    Ok(Some(config))
}

/// Returns the cryptography of one role. With TLS 1.2, ChaCha20 comes first: a connection with AES-GCM must end after 2^24
/// records, because this version has no new keys for it.
#[expect(
    deprecated,
    reason = "OTP 25 and 27 have no key exchange with post-quantum algorithms either"
)]
fn provider(role: &RoleOptions) -> Result<Arc<CryptoProvider>, TlsFileError> {
    let mut provider = ring::default_provider();
    if !role.ciphers.is_empty() {
        let allowed = |suite: &SupportedCipherSuite| {
            let name = format!("{:?}", suite.suite());
            role.ciphers.iter().any(|cipher| is_same(cipher, &name))
        };
        provider.cipher_suites.retain(allowed);
        if provider.cipher_suites.is_empty() {
            return Err(TlsFileError::NoCipher(role.ciphers.clone()));
        }
    }
    let is_late = |suite: &SupportedCipherSuite| match suite {
        SupportedCipherSuite::Tls12(suite) => suite.common.confidentiality_limit < u64::MAX,
        SupportedCipherSuite::Tls13(_) => false,
    };
    provider.cipher_suites.sort_by_key(is_late);
    Ok(Arc::new(provider))
}

/// Returns whether `cipher`, in the spelling of OpenSSL or of the standard, is what rustls calls `name`:
/// `ECDHE-RSA-AES256-GCM-SHA384`, `TLS_AES_256_GCM_SHA384` and `TLS13_AES_256_GCM_SHA384`, for example.
fn is_same(cipher: &str, name: &str) -> bool {
    let plain = |text: &str| -> String {
        let text = text.to_ascii_uppercase().replace("TLS13", "");
        let text = text.replace("TLS", "").replace("WITH", "");
        text.chars().filter(char::is_ascii_alphanumeric).collect()
    };
    let (cipher, name) = (plain(cipher), plain(name));
    // OpenSSL leaves the hash of ChaCha20 out.
    cipher == name || name.strip_suffix("SHA256") == Some(&cipher)
}

fn versions(role: &RoleOptions) -> Vec<&'static SupportedProtocolVersion> {
    let allows = |version| role.versions.is_empty() || role.versions.contains(&version);
    let mut versions = Vec::new();
    if allows(TlsVersion::Tls13) {
        versions.push(&TLS13);
    }
    if allows(TlsVersion::Tls12) {
        versions.push(&TLS12);
    }
    versions
}

/// Reads the certificate of this node and its key.
fn identity(
    role: &RoleOptions,
    warnings: &mut Vec<String>,
) -> Result<Option<SingleCertAndKey>, TlsFileError> {
    let Some(certfile) = &role.certfile else {
        return Ok(None);
    };
    let keyfile = role.keyfile.as_ref().unwrap_or(certfile);
    let mut chain = files::certificates(certfile)?;
    let password = role.password.as_deref().map(String::as_str);
    let (key, is_open) = files::private_key(keyfile, password)?;
    if is_open {
        let path = keyfile.display();
        warnings.push(format!(
            "every user of this host can read the key in {path}: chmod o-r {path}"
        ));
    }
    let key = ring::sign::any_supported_type(&key).map_err(|error| refused(role, error))?;
    if let Some(public) = key.public_key() {
        // Some files begin with the authority.
        let own = chain.iter().position(|certificate| {
            outline(certificate).is_some_and(|outline| outline.key == &public[..])
        });
        let own = own.ok_or_else(|| TlsFileError::OtherKey {
            certfile: certfile.clone(),
            keyfile: keyfile.clone(),
        })?;
        chain[..=own].rotate_right(1);
    }
    let own = chain.first().and_then(|own| outline(own));
    if role.verify != Verify::None && own.is_some_and(|own| own.is_self_signed()) {
        warnings.push(format!(
            "the certificate in {} is self-signed: OTP refuses it where certificates are verified",
            certfile.display()
        ));
    }
    let identity = CertifiedKey::new(chain, key);
    Ok(Some(SingleCertAndKey::from(identity)))
}

/// Reads the authorities that are trusted. As in OTP, those that cannot be read are left out.
fn authorities(
    role: &RoleOptions,
    warnings: &mut Vec<String>,
) -> Result<RootCertStore, TlsFileError> {
    let path = role.cacertfile.as_ref().ok_or(TlsFileError::NoAuthority)?;
    let mut roots = RootCertStore::empty();
    let (_, unusable) = roots.add_parsable_certificates(files::certificates(path)?);
    if unusable > 0 {
        warnings.push(format!(
            "{}: {unusable} of its certificates cannot be used as authorities",
            path.display()
        ));
    }
    Ok(roots)
}

fn refused(role: &RoleOptions, error: rustls::Error) -> TlsFileError {
    TlsFileError::Refused {
        path: role.certfile.clone().unwrap_or_default(),
        error,
    }
}
