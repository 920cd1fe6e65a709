//! Makes the settings of rustls for both roles of a node.

use std::sync::Arc;
use std::time::SystemTime;

use rustls::client::Resumption;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoClientAuth, NoServerSessionStorage};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ServerConfig, SupportedCipherSuite, SupportedProtocolVersion};

use super::algorithms;
use super::certificate::{outline, with_issuers};
use super::dist_options::OptionFault;
use super::error::CertificateFault;
use super::examine::client_fault;
use super::files::{Files, TlsFileError};
use super::options::{RoleOptions, ServerName, TlsOptions, TlsVersion, Verify};
use super::pem::PemFault;
use super::trust::Trust;
use super::verify::{Anybody, Clients, Servers};

/// What was made of the files.
#[derive(Clone)]
pub(super) struct Loaded {
    /// It lacks our certificate, which [`Tls::dial`](super::Tls::dial) adds.
    pub(super) client: Arc<ClientConfig>,
    /// Our certificate for nodes that we dial.
    pub(super) identity: Option<Arc<CertifiedKey>>,
    /// `None` without a certificate.
    pub(super) server: Option<Arc<ServerConfig>>,
    pub(super) options: TlsOptions,
    pub(super) files: Arc<Files>,
    /// What a user should know.
    pub(super) warnings: Vec<String>,
}

impl Loaded {
    /// Fails if our certificate for one of the roles has expired, or is not valid yet.
    pub(super) fn check_dates(&self) -> Result<(), TlsFileError> {
        let server = self.server.is_some().then_some(&self.options.server);
        for role in server.into_iter().chain([&self.options.client]) {
            let identity = identity(role, &mut Files::clone(&self.files), &mut Vec::new())?;
            let own = identity.as_ref().and_then(|identity| identity.cert.first());
            let fault = own.and_then(|own| client_fault(own, SystemTime::now()));
            if let Some(fault @ (CertificateFault::Expired(_) | CertificateFault::NotYetValid(_))) =
                fault
            {
                let path = role.certfile.clone().unwrap_or_default();
                return Err(TlsFileError::NotValidNow { path, fault });
            }
        }
        Ok(())
    }
}

/// Loads `options`. It reads only the files that are not in `files` yet.
pub(super) fn load(options: TlsOptions, mut files: Files) -> Result<Loaded, TlsFileError> {
    let mut warnings = options.warnings.clone();
    check_readable("client", &options.client)?;
    let client = client(&options, &mut files, &mut warnings)?;
    let identity = identity(&options.client, &mut files, &mut warnings)?;
    let server = match options.serves {
        true => server(&options, &mut files, &mut warnings)?,
        false => None,
    };
    if let (Some(keyfile), None, None) = (&options.client.keyfile, &identity, &server) {
        let path = keyfile.display();
        warnings.push(format!(
            "the key in {path} is not used: give its certificate (--tls-cert, certfile)"
        ));
    }
    // Remove duplicate warnings, because the client and the server often use the same files.
    let mut known = std::collections::HashSet::new();
    warnings.retain(|warning| known.insert(warning.clone()));
    Ok(Loaded {
        client: Arc::new(client),
        identity: identity.map(Arc::new),
        server: server.map(Arc::new),
        options,
        files: Arc::new(files),
        warnings,
    })
}

/// Fails for an option of OTP that could not be read, and was not replaced.
fn check_readable(name: &'static str, role: &RoleOptions) -> Result<(), TlsFileError> {
    let Some(unreadable) = role.unreadable.first().cloned() else {
        return Ok(());
    };
    Err(TlsFileError::Options {
        place: unreadable.place,
        fault: OptionFault::Value {
            role: name,
            option: unreadable.option,
            expects: unreadable.expects,
        },
    })
}

/// Fails if a role must refuse revoked certificates, because we would accept them.
pub(super) fn refuse_crl_check(
    options: &TlsOptions,
    name: &'static str,
    role: &RoleOptions,
) -> Result<(), TlsFileError> {
    let applies = !options.is_for_their_node && options.verification(role) != Verify::None;
    let Some(place) = role.crl_check.clone().filter(|_| applies) else {
        return Ok(());
    };
    let fault = OptionFault::CrlCheck { role: name };
    Err(TlsFileError::Options { place, fault })
}

fn client(
    options: &TlsOptions,
    files: &mut Files,
    warnings: &mut Vec<String>,
) -> Result<ClientConfig, TlsFileError> {
    let role = &options.client;
    let verifier: Arc<dyn ServerCertVerifier> = match options.verification(role) {
        Verify::None => Arc::new(Anybody),
        Verify::Full | Verify::Chain => {
            refuse_crl_check(options, "client", role)?;
            let trust = trust(options, role, files, warnings)?;
            let any_host = role.verify == Verify::Chain
                || role.server_name == ServerName::Disabled
                // Skip the host check if our own certificate is the only trusted one. All nodes
                // then share one key, so the certificate cannot tell them apart.
                || role.verifies_by_default && trust.is_only_own();
            Arc::new(Servers { trust, any_host })
        }
    };
    let mut config = ClientConfig::builder_with_provider(provider(role)?)
        .with_protocol_versions(&versions(role))
        .map_err(|error| refused(role, error))?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    config.enable_sni = role.server_name != ServerName::Disabled;
    Ok(config)
}

fn server(
    options: &TlsOptions,
    files: &mut Files,
    warnings: &mut Vec<String>,
) -> Result<Option<ServerConfig>, TlsFileError> {
    let role = &options.server;
    check_readable("server", role)?;
    let provider = provider(role)?;
    let Some(identity) = identity(role, files, warnings)? else {
        return Ok(None);
    };
    let verifier: Arc<dyn ClientCertVerifier> = match options.verification(role) {
        Verify::None => Arc::new(NoClientAuth),
        Verify::Full | Verify::Chain => {
            refuse_crl_check(options, "server", role)?;
            let trust = trust(options, role, files, warnings)?;
            Arc::new(Clients {
                subjects: trust.subjects(),
                trust,
                is_mandatory: role.fail_if_no_peer_cert,
            })
        }
    };
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&versions(role))
        .map_err(|error| refused(role, error))?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity)));
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    // Choose the cipher by our order, not the client's. `provider` explains why the order matters.
    config.ignore_client_order = true;
    Ok(Some(config))
}

/// Returns the cryptography of one role. With TLS 1.2, ChaCha20 comes first: a connection with AES-GCM must end after 2^24
/// records, because this version has no new keys for it.
fn provider(role: &RoleOptions) -> Result<Arc<CryptoProvider>, TlsFileError> {
    let mut provider = algorithms::provider();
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
    // Also accept the name without `SHA256` at its end, because OpenSSL's names for ChaCha20 omit
    // the hash.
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
    files: &mut Files,
    warnings: &mut Vec<String>,
) -> Result<Option<CertifiedKey>, TlsFileError> {
    let Some(certfile) = &role.certfile else {
        return Ok(None);
    };
    let keyfile = role.keyfile.as_ref().unwrap_or(certfile);
    let mut chain = files.certificates(certfile, role.via.as_ref())?;
    let password = role.password.as_deref().map(String::as_str);
    let (key, is_open) = files.private_key(keyfile, password, role.via.as_ref())?;
    if is_open {
        let path = keyfile.display();
        warnings.push(format!(
            "every user of this host can read the key in {path}: chmod o-r {path}"
        ));
    }
    let key = algorithms::signing_key(&key).ok_or_else(|| TlsFileError::Content {
        path: keyfile.clone(),
        fault: PemFault::KeyType,
    })?;
    if let Some(public) = key.public_key() {
        // Move the certificate that matches our key to the front, because some files begin with
        // that of the authority.
        let own = chain.iter().position(|certificate| {
            outline(certificate).is_some_and(|outline| outline.key == &public[..])
        });
        let own = own.ok_or_else(|| TlsFileError::OtherKey {
            certfile: certfile.clone(),
            keyfile: keyfile.clone(),
        })?;
        chain[..=own].rotate_right(1);
    }
    chain.extend(missing_issuers(&chain, role, files));
    Ok(Some(CertifiedKey::new(chain, key)))
}

/// Returns the intermediate certificates that `chain` lacks and `cacertfile` has. OTP sends them,
/// too.
fn missing_issuers(
    chain: &[CertificateDer<'static>],
    role: &RoleOptions,
    files: &mut Files,
) -> Vec<CertificateDer<'static>> {
    // Ignore a CA file that cannot be read. `trust` reports that error if certificates are
    // verified.
    let authorities = role
        .cacertfile
        .as_deref()
        .map(|path| files.certificates(path, role.via.as_ref()));
    let (Some(own), Some(Ok(authorities))) = (chain.first(), authorities) else {
        return Vec::new();
    };
    let issuers = with_issuers(own, authorities.iter().chain(chain)).into_iter();
    let issuers = issuers.filter(|der| outline(der).is_some_and(|it| !it.is_self_signed()));
    let issuers = issuers.map(|der| CertificateDer::from(der.to_vec()));
    issuers.filter(|der| !chain.contains(der)).collect()
}

/// Reads what a role trusts. As in OTP, authorities that cannot be read are left out.
fn trust(
    options: &TlsOptions,
    role: &RoleOptions,
    files: &mut Files,
    warnings: &mut Vec<String>,
) -> Result<Trust, TlsFileError> {
    if !options.trusts_files && !options.pins.is_empty() {
        return Ok(Trust::new(Vec::new(), Vec::new(), options.pins.clone()));
    }
    let authorities = role
        .cacertfile
        .as_deref()
        .map(|path| files.certificates(path, role.via.as_ref()));
    let authorities = authorities.transpose()?.unwrap_or_default();
    // Ignore our own certificate files here if they cannot be read. `identity` reports that error
    // for each role that is used.
    let own = [&options.server, &options.client].into_iter();
    let own = own.filter_map(|role| {
        files
            .certificates(role.certfile.as_ref()?, role.via.as_ref())
            .ok()
    });
    let trust = Trust::new(authorities, own.flatten().collect(), options.pins.clone());
    if let (Some(path), unusable @ 1..) = (&role.cacertfile, trust.unusable()) {
        warnings.push(format!(
            "{}: {unusable} of its certificates cannot be used as authorities",
            path.display()
        ));
    }
    if trust.is_empty() {
        return Err(TlsFileError::NoAuthority);
    }
    Ok(trust)
}

fn refused(role: &RoleOptions, error: rustls::Error) -> TlsFileError {
    TlsFileError::Refused {
        path: role.certfile.clone().unwrap_or_default(),
        error,
    }
}
