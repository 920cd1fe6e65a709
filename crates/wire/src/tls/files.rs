//! I/O: reads the files with certificates, keys and options.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use zeroize::Zeroizing;

use super::dist_options::OptionFault;
use super::error::CertificateFault;
use super::pem::{self, PemFault};
use crate::via::Via;

/// The largest file that is read. The authorities of all browsers take a quarter of a megabyte.
const LARGEST: u64 = 16 << 20;

/// The error returned when TLS options, certificates or keys cannot be loaded.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TlsFileError {
    /// A file cannot be read.
    #[error("{}: {error}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The error from the operating system.
        error: io::Error,
    },
    /// A file has no certificate or no key that can be used.
    #[error("{}: {fault}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// What is wrong with the file's contents.
        fault: PemFault,
    },
    /// The key belongs to another certificate.
    #[error(
        "the key in {} does not belong to the certificate in {}", keyfile.display(), certfile.display()
    )]
    OtherKey {
        /// The file with the certificate.
        certfile: PathBuf,
        /// The file with the key.
        keyfile: PathBuf,
    },
    /// OTP's TLS options are invalid.
    #[error("{place}: {fault}")]
    Options {
        /// The file, or `-ssl_dist_opt`.
        place: String,
        /// What is wrong with the options.
        fault: OptionFault,
    },
    /// Verification is enabled, but no certificate authority is configured.
    #[error(
        "no CA file: give the cluster's CA file (--tls-ca), or turn verification off \
         (--tls-verify none)"
    )]
    NoAuthority,
    /// None of the ciphers can be used.
    #[error(
        "none of the ciphers {} can be used: with TLS 1.2, beamlink supports AES-GCM and \
         ChaCha20-Poly1305 with ECDHE key exchange",
        .0.join(", ")
    )]
    NoCipher(Vec<String>),
    /// rustls refuses the files for another reason.
    #[error("{}: {error}", path.display())]
    Refused {
        /// The file with the certificate.
        path: PathBuf,
        /// The error from rustls.
        error: rustls::Error,
    },
    /// A new certificate has expired, or is not valid yet. Only `Tls::reload_if_changed` returns
    /// this error.
    #[doc(hidden)]
    #[error("{}: {fault}", path.display())]
    NotValidNow {
        /// The file with the certificate.
        path: PathBuf,
        /// `Expired` or `NotYetValid`.
        fault: CertificateFault,
    },
}

/// The files of one configuration, each as it was read.
#[derive(Clone, Default)]
pub(super) struct Files(BTreeMap<PathBuf, Content>);

#[derive(Clone)]
struct Content {
    bytes: Zeroizing<Vec<u8>>,
    /// The bits of `chmod`.
    mode: u32,
    /// Whether it came from a regular file of this host, which can be read again.
    is_regular: bool,
}

impl Files {
    pub(super) fn certificates(
        &mut self,
        path: &Path,
        via: Option<&Via>,
    ) -> Result<Vec<CertificateDer<'static>>, TlsFileError> {
        pem::certificates(self.content(path, via)?.bytes).map_err(|fault| TlsFileError::Content {
            path: path.to_owned(),
            fault,
        })
    }

    /// Returns the key in a file, and whether every user of this host can read it.
    pub(super) fn private_key(
        &mut self,
        path: &Path,
        password: Option<&str>,
        via: Option<&Via>,
    ) -> Result<(Zeroizing<PrivateKeyDer<'static>>, bool), TlsFileError> {
        let content = self.content(path, via)?;
        let key = pem::private_key(content.bytes, password);
        let key = key.map_err(|fault| TlsFileError::Content {
            path: path.to_owned(),
            fault,
        })?;
        Ok((key, content.mode & 0o004 != 0))
    }

    /// Reads the regular files again, and returns all files if one of them has changed. A file that
    /// has gone, or is not a regular file, keeps its earlier content.
    pub(super) fn read_changes(&self) -> Result<Option<Files>, TlsFileError> {
        let (mut files, mut has_changed) = (self.clone(), false);
        for (path, content) in &mut files.0 {
            if content.is_regular && is_regular(path) {
                let (bytes, mode) = read(path, None)?;
                has_changed |= bytes != content.bytes;
                (content.bytes, content.mode) = (bytes, mode);
            }
        }
        Ok(has_changed.then_some(files))
    }

    /// Returns the content of a file, and reads it only the first time.
    fn content(&mut self, path: &Path, via: Option<&Via>) -> Result<Content, TlsFileError> {
        if let Some(content) = self.0.get(path) {
            return Ok(content.clone());
        }
        let is_regular = via.is_none() && is_regular(path);
        let (bytes, mode) = read(path, via)?;
        let content = Content {
            bytes,
            mode,
            is_regular,
        };
        self.0.insert(path.to_owned(), content.clone());
        Ok(content)
    }
}

/// Returns whether `path` leads to a regular file. The name of a file descriptor does not count,
/// because the program may use that descriptor for something else by now.
fn is_regular(path: &Path) -> bool {
    let descriptors = ["/dev/stdin", "/dev/fd", "/proc/self/fd"];
    !descriptors.iter().any(|prefix| path.starts_with(prefix)) && path.is_file()
}

/// Returns the content of a file, and the bits of `chmod`.
pub(super) fn read(
    path: &Path,
    via: Option<&Via>,
) -> Result<(Zeroizing<Vec<u8>>, u32), TlsFileError> {
    let read = || {
        if let Some(via) = via {
            return Ok((via.read(path)?, 0));
        }
        let file = File::open(path)?;
        let mode = file.metadata()?.mode();
        let mut content = Zeroizing::new(Vec::new());
        file.take(LARGEST + 1).read_to_end(&mut content)?;
        if content.len() as u64 > LARGEST {
            return Err(io::Error::other("it is larger than 16 MiB"));
        }
        Ok((content, mode))
    };
    read().map_err(|error| TlsFileError::Unreadable {
        path: path.to_owned(),
        error,
    })
}
