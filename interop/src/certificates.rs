//! Makes certificates for distribution over TLS, by the command `openssl`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;

use crate::skip::{Missing, OrBroken as _, broken, installed};

/// An authority, and the certificates that it has signed. The files are removed when it is dropped.
#[derive(Debug)]
pub struct Certificates {
    folder: TempDir,
}

/// A certificate and its key.
#[derive(Debug, Clone)]
pub struct Certificate {
    /// The file with the certificate.
    pub certfile: PathBuf,
    /// The file with the key.
    pub keyfile: PathBuf,
}

impl Certificates {
    /// The validity of a certificate that has expired. A current OpenSSL refuses negative days.
    pub const EXPIRED: &str = "-days 0";

    /// Makes an authority.
    ///
    /// # Errors
    /// When there is no `openssl`.
    pub fn new() -> Result<Certificates, Missing> {
        // Prefer /dev/shm, so that every BEAM can read the files. A BEAM of another Debian release
        // runs in a chroot, which shares /dev with the host.
        let folder = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
        let folder = folder.or_broken("a directory for certificates");
        let certificates = Certificates { folder };
        certificates.openssl(
            "req -newkey rsa:2048 -nodes -x509 -days 90 -subj /CN=ca -keyout ca.key -out ca.pem",
        )?;
        Ok(certificates)
    }

    /// The folder with all files.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The certificate of the authority.
    pub fn cacertfile(&self) -> PathBuf {
        self.folder().join("ca.pem")
    }

    /// Signs a certificate for `host`.
    ///
    /// # Errors
    /// When there is no `openssl`.
    pub fn host(&self, host: &str) -> Result<Certificate, Missing> {
        let kind = if host.parse::<std::net::IpAddr>().is_ok() {
            "IP"
        } else {
            "DNS"
        };
        let file = host.replace(':', "_");
        self.sign(
            &file,
            &format!("subjectAltName={kind}:{host}\n"),
            "-days 90",
        )
    }

    /// Signs a certificate `<file>.pem` with these extensions, as `openssl x509 -extfile` reads them. `validity` is `-days 30`,
    /// for example.
    ///
    /// # Errors
    /// When there is no `openssl`.
    pub fn sign(
        &self,
        file: &str,
        extensions: &str,
        validity: &str,
    ) -> Result<Certificate, Missing> {
        let extensions = format!("basicConstraints=CA:FALSE\n{extensions}");
        self.openssl(&format!(
            "req -newkey rsa:2048 -nodes -subj /CN={file} -keyout {file}.key -out request"
        ))?;
        let arguments = format!("-CA ca.pem -CAkey ca.key {validity}");
        self.sign_request(file, &extensions, &arguments)?;
        Ok(Certificate {
            certfile: self.folder().join(format!("{file}.pem")),
            keyfile: self.folder().join(format!("{file}.key")),
        })
    }

    /// Signs the file `request` with these arguments of `openssl x509`, and writes `<file>.pem`.
    ///
    /// # Errors
    /// Fails if there is no `openssl`.
    pub fn sign_request(
        &self,
        file: &str,
        extensions: &str,
        arguments: &str,
    ) -> Result<(), Missing> {
        fs::write(self.folder().join("extensions"), extensions).or_broken("certificates");
        let expires = arguments.contains(Certificates::EXPIRED);
        let command = if !extensions.is_empty() {
            "x509 -req -CAcreateserial -extfile extensions"
        } else if !expires && Certificates::has_option("req", "-x509v1") {
            // A certificate without extensions should be X.509 version 1. In an OpenSSL that has
            // the option `-x509v1`, only `req` writes that version. `req` needs a validity of at
            // least one day, so it cannot create an expired certificate.
            "req -x509v1 -config /dev/null"
        } else {
            "x509 -req -CAcreateserial"
        };
        self.openssl(&format!(
            "{command} -in request {arguments} -out {file}.pem"
        ))?;
        if expires {
            // Wait for the certificate to expire. With `-days 0`, it is still valid during the
            // second in which it was signed.
            std::thread::sleep(Duration::from_secs(1));
        }
        Ok(())
    }

    /// Returns whether the installed `openssl COMMAND` has this option.
    pub fn has_option(command: &str, option: &str) -> bool {
        let help = Command::new("openssl").args([command, "-help"]).output();
        let help = help.map_or(Vec::new(), |help| [help.stdout, help.stderr].concat());
        String::from_utf8_lossy(&help).contains(option)
    }

    /// Runs `openssl` in the folder.
    ///
    /// # Errors
    /// When it is not installed.
    ///
    /// # Panics
    /// Panics if it fails.
    pub fn openssl(&self, arguments: &str) -> Result<(), Missing> {
        installed("openssl")?;
        let mut openssl = Command::new("openssl");
        openssl
            .args(arguments.split(' '))
            .current_dir(self.folder());
        let output = openssl.output().or_broken("openssl");
        if output.status.success() {
            return Ok(());
        }
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        broken(format_args!("openssl {arguments}"), error)
    }

    /// Writes `<file>.conf`, the file that `-ssl_dist_optfile` names, for a node with this certificate. `server` and `client` are more
    /// options of these roles, such as `{verify, verify_none}`.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn optfile(
        &self,
        file: &str,
        own: &Certificate,
        server: &str,
        client: &str,
    ) -> Result<PathBuf, Missing> {
        let path = self.folder().join(format!("{file}.conf"));
        let files = format!(
            "{{certfile, {:?}}}, {{keyfile, {:?}}}, {{cacertfile, {:?}}}",
            own.certfile,
            own.keyfile,
            self.cacertfile()
        );
        let text =
            format!("[{{server, [{files}, {server}]}},\n {{client, [{files}, {client}]}}].\n");
        let written = fs::write(&path, text);
        written.or_broken(path.display());
        Ok(path)
    }
}
