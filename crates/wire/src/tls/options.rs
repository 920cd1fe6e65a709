//! The settings of TLS, under the names of OTP's options ("Using TLS for Erlang Distribution").

use std::fmt;
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::fingerprint::Fingerprint;

/// How the certificate of another node is checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Verify {
    /// The certificate must be signed by an authority in the CA file. For outgoing connections, it
    /// must also be valid for the host in the peer's name. For incoming connections, the peer must
    /// present a certificate, but for any host, as with OTP's `{verify, verify_peer}`.
    #[default]
    Full,
    /// The certificate must be signed by an authority in the CA file, but may be for any host
    /// (`{server_name_indication, disable}`).
    Chain,
    /// It is not checked (`{verify, verify_none}`). The connection is encrypted, but anybody could be at its other end.
    None,
}

/// A version of TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum TlsVersion {
    /// TLS 1.2 (`'tlsv1.2'`).
    Tls12,
    /// TLS 1.3 (`'tlsv1.3'`).
    Tls13,
}

/// The host name to request when dialling a peer (`server_name_indication`). The peer's certificate
/// must be valid for it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum ServerName {
    /// Uses the host in the peer's node name.
    #[default]
    HostOfNode,
    /// Requests no host name. The certificate may be for any host.
    Disabled,
    /// Uses this host name for all peers.
    Fixed(String),
}

/// The options of one role: `server` for nodes that dial us, `client` for nodes that we dial.
#[derive(Clone, Default)]
pub(crate) struct RoleOptions {
    pub(crate) certfile: Option<PathBuf>,
    /// The certificate file if there is none.
    pub(crate) keyfile: Option<PathBuf>,
    pub(crate) password: Option<Zeroizing<String>>,
    pub(crate) cacertfile: Option<PathBuf>,
    pub(crate) verify: Verify,
    /// Whether `verify` is our default for options of OTP that do not set it.
    pub(super) verifies_by_default: bool,
    /// Whether a node that dials us needs a certificate, if they are checked at all.
    pub(crate) fail_if_no_peer_cert: bool,
    pub(crate) server_name: ServerName,
    /// All if it is empty.
    pub(crate) versions: Vec<TlsVersion>,
    /// The names of the ciphers that may be used, as OTP writes them. All if it is empty.
    pub(crate) ciphers: Vec<String>,
    /// Options of OTP that cannot be loaded unless a method of [`TlsOptions`] replaces them.
    pub(super) unreadable: Vec<Unreadable>,
    /// Where `crl_check` demands a check for revoked certificates, unless it was overridden.
    pub(super) crl_check: Option<String>,
    /// Is set if the files are at the far end of a command.
    pub(super) via: Option<crate::via::Via>,
}

/// An option of OTP whose value is computed, or is not what OTP expects.
#[derive(Clone)]
pub(super) struct Unreadable {
    /// The file, or `-ssl_dist_opt`.
    pub(super) place: String,
    pub(super) option: String,
    pub(super) expects: &'static str,
}

impl RoleOptions {
    fn replaces(&mut self, options: &[&str]) {
        let unreadable = &mut self.unreadable;
        unreadable.retain(|it| !options.contains(&it.option.as_str()));
    }
}

impl fmt::Debug for RoleOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RoleOptions")
            .field("certfile", &self.certfile)
            .field("keyfile", &self.keyfile)
            .field("cacertfile", &self.cacertfile)
            .field("verify", &self.verify)
            .finish_non_exhaustive()
    }
}

/// A builder for a TLS configuration. Call [`TlsOptions::load`] to read the files that it names.
///
/// Unless noted otherwise, a method configures both roles of a node: `client` for outgoing
/// connections, and `server` for incoming ones.
#[derive(Debug, Clone)]
#[must_use]
pub struct TlsOptions {
    pub(crate) server: RoleOptions,
    pub(crate) client: RoleOptions,
    pub(crate) renegotiate_at: u64,
    pub(super) pins: Vec<Fingerprint>,
    /// Whether the CA file and our own certificates are trusted besides the pins.
    pub(super) trusts_files: bool,
    /// Whether the role `server` is used.
    pub(super) serves: bool,
    /// See [`TlsOptions::for_their_node`].
    pub(super) is_for_their_node: bool,
    /// Options of OTP that are not followed.
    pub(super) warnings: Vec<String>,
}

impl Default for TlsOptions {
    fn default() -> TlsOptions {
        TlsOptions::new()
    }
}

impl TlsOptions {
    /// Creates options with no certificates and with [`Verify::Full`].
    pub fn new() -> TlsOptions {
        let role = RoleOptions {
            fail_if_no_peer_cert: true,
            ..RoleOptions::default()
        };
        TlsOptions {
            server: role.clone(),
            client: role,
            renegotiate_at: 1 << 28,
            pins: Vec::new(),
            trusts_files: true,
            serves: true,
            is_for_their_node: false,
            warnings: Vec::new(),
        }
    }

    /// Changes both roles. `replaced` names the options of OTP that no longer matter after that.
    fn both(mut self, replaced: &[&str], set: impl Fn(&mut RoleOptions)) -> TlsOptions {
        for role in [&mut self.server, &mut self.client] {
            role.replaces(replaced);
            set(role);
        }
        self
    }

    /// Sets the PEM file with this node's certificate and any intermediate certificates. The file
    /// may also contain the private key.
    pub fn certfile(self, path: impl Into<PathBuf>) -> TlsOptions {
        let path = path.into();
        self.both(&["certfile", "certs_keys"], |role| {
            role.certfile = Some(path.clone())
        })
    }

    /// Sets the PEM file with the private key. Defaults to the certificate file.
    pub fn keyfile(self, path: impl Into<PathBuf>) -> TlsOptions {
        let path = path.into();
        self.both(&["keyfile", "password"], |role| {
            role.keyfile = Some(path.clone())
        })
    }

    /// Sets the password for an encrypted private key.
    pub fn password(self, password: impl Into<String>) -> TlsOptions {
        let password = Zeroizing::new(password.into());
        self.both(&["password"], |role| role.password = Some(password.clone()))
    }

    /// Sets the CA file: a PEM file with the certificates of the trusted authorities.
    pub fn cacertfile(self, path: impl Into<PathBuf>) -> TlsOptions {
        let path = path.into();
        self.both(&["cacertfile"], |role| role.cacertfile = Some(path.clone()))
    }

    /// Sets how the certificates of peers are verified. Defaults to [`Verify::Full`].
    ///
    /// This overrides earlier settings, including the more lenient OTP options
    /// `{server_name_indication, disable}` and `{fail_if_no_peer_cert, false}`. It also overrides
    /// `crl_check`, so a revoked certificate is accepted.
    pub fn verify(self, verify: Verify) -> TlsOptions {
        self.both(&["verify", "fail_if_no_peer_cert"], |role| {
            (role.verify, role.verifies_by_default) = (verify, false);
            (role.fail_if_no_peer_cert, role.crl_check) = (true, None);
            match verify {
                Verify::Full if role.server_name == ServerName::Disabled => {
                    role.server_name = ServerName::HostOfNode;
                }
                Verify::Full => {}
                Verify::Chain => role.replaces(&["server_name_indication"]),
                Verify::None => role.replaces(&["server_name_indication", "cacertfile"]),
            }
        })
    }

    /// Lets [`TlsOptions::load`] only warn of `crl_check`. This is for the options of a
    /// supervised program's parent, whose cluster the program must reach.
    #[doc(hidden)]
    pub fn ignore_crl_check(self) -> TlsOptions {
        self.both(&[], |role| role.crl_check = None)
    }

    /// Says that these options were read from the running node that they will reach, so that
    /// `crl_check` is only a warning. Reach any other node by [`Tls::for_other_nodes`].
    ///
    /// [`Tls::for_other_nodes`]: super::Tls::for_other_nodes
    #[doc(hidden)]
    pub fn for_their_node(mut self) -> TlsOptions {
        self.is_for_their_node = true;
        self
    }

    /// Turns verification on, and leaves the other options as they are.
    pub fn verify_peer(self) -> TlsOptions {
        self.both(&["verify"], |role| {
            (role.verify, role.verifies_by_default) = (Verify::Full, false)
        })
    }

    /// Trusts the certificate with this fingerprint, whoever has signed it. Its dates and its host
    /// are still checked, and the node must prove that it has the key. May be called repeatedly.
    ///
    /// A pin turns verification on, even if it was or will be set to [`Verify::None`]. The CA file
    /// and our own certificate stay trusted, unless you call [`TlsOptions::only_pins`].
    ///
    /// Use it for certificates that OTP accepts and beamlink cannot verify, such as those of X.509
    /// version 1. [`CertificateFault::Unverifiable`](super::CertificateFault::Unverifiable) has
    /// the fingerprint.
    ///
    /// ```no_run
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// use beamlink::tls::TlsOptions;
    ///
    /// let fingerprint = std::fs::read_to_string("/etc/app/peer.sha256")?.trim().parse()?;
    /// let tls = TlsOptions::new().pin(fingerprint).load()?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn pin(mut self, fingerprint: Fingerprint) -> TlsOptions {
        self.pins.push(fingerprint);
        self
    }

    /// Trusts only the [pinned](TlsOptions::pin) certificates: neither the authorities in the CA
    /// file, nor our own certificate. Without a pin, it has no effect.
    pub fn only_pins(mut self) -> TlsOptions {
        self.trusts_files = false;
        self
    }

    /// Returns how `role` checks certificates.
    pub(super) fn verification(&self, role: &RoleOptions) -> Verify {
        match role.verify {
            Verify::None if !self.pins.is_empty() => Verify::Full,
            verify => verify,
        }
    }

    /// Replaces each path by what `locate` returns for it.
    pub fn map_paths(self, locate: impl Fn(&Path) -> PathBuf) -> TlsOptions {
        self.both(&[], |role| {
            for path in [&mut role.certfile, &mut role.keyfile, &mut role.cacertfile] {
                *path = path.as_deref().map(&locate);
            }
        })
    }

    /// Sets the host for which a dialled peer's certificate must be valid. Defaults to the host in
    /// the peer's node name.
    pub fn server_name(mut self, server_name: ServerName) -> TlsOptions {
        self.client.replaces(&["server_name_indication"]);
        self.client.server_name = server_name;
        self
    }

    /// Like [`TlsOptions::server_name`], but has no effect if the default was already changed, for
    /// example by an OTP option.
    pub fn default_server_name(mut self, server_name: ServerName) -> TlsOptions {
        if self.client.server_name == ServerName::HostOfNode {
            self.client.server_name = server_name;
        }
        self
    }

    /// Disables the `server` role, so its files are not read. Other nodes cannot connect to a node
    /// with these options.
    pub fn only_dials(mut self) -> TlsOptions {
        self.serves = false;
        self
    }

    /// Sets the allowed TLS versions. Defaults to 1.2 and 1.3.
    pub fn versions(self, versions: &[TlsVersion]) -> TlsOptions {
        self.both(&["versions"], |role| role.versions = versions.to_vec())
    }

    /// Returns a warning for each OTP option that beamlink does not apply, with what it does
    /// instead. See [`TlsOptions::from_optfile`].
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Sets how many records either side may send over TLS 1.2 before new keys are needed. Defaults
    /// to 2^28.
    ///
    /// OTP renegotiates at this limit. beamlink does not support renegotiation, so it reconnects
    /// earlier (see `docs/PROTOCOL.md`, section 2.6).
    pub fn renegotiate_at(mut self, records: u64) -> TlsOptions {
        self.renegotiate_at = records;
        self
    }
}
