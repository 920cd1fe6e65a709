//! Distribution over TLS (`-proto_dist inet_tls`): certificates, and how those of other nodes are checked.
//!
//! ```no_run
//! # #[cfg(feature = "tls")]
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use beamlink::{Cookie, Node, tls::TlsOptions};
//!
//! let tls = TlsOptions::new()
//!     .certfile("/etc/app/cert.pem")
//!     .keyfile("/etc/app/key.pem")
//!     .cacertfile("/etc/app/ca.pem")
//!     .load()?;
//! let node = Node::builder("zz_maint_rust@host").cookie(Cookie::new("clique")).tls(tls).start().await?;
//! # node.stop().await;
//! # Ok(())
//! # }
//! ```

#[cfg(feature = "tls")]
mod algorithms;
#[cfg(feature = "tls")]
mod certificate;
#[cfg(feature = "tls")]
mod dist_options;
mod error;
#[cfg(feature = "tls")]
mod examine;
#[cfg(feature = "tls")]
mod expression;
#[cfg(feature = "tls")]
mod files;
#[cfg(feature = "tls")]
mod fingerprint;
#[cfg(feature = "tls")]
mod from_otp;
#[cfg(feature = "tls")]
mod handle;
#[cfg(feature = "tls")]
mod old_encryption;
#[cfg(feature = "tls")]
mod options;
#[cfg(feature = "tls")]
mod pem;
#[cfg(feature = "tls")]
mod roles;
#[cfg(all(test, feature = "tls"))]
mod tests;
#[cfg(feature = "tls")]
mod trust;
#[cfg(feature = "tls")]
mod verify;

#[cfg(feature = "tls")]
pub use dist_options::OptionFault;
pub use error::{CertificateFault, TlsError};
#[cfg(feature = "tls")]
#[doc(hidden)]
pub use examine::{Summary, client_fault, parse_file};
#[cfg(feature = "tls")]
pub use files::TlsFileError;
#[cfg(feature = "tls")]
pub use fingerprint::{Fingerprint, InvalidFingerprint};
#[cfg(feature = "tls")]
#[doc(hidden)]
pub use handle::CertificateRequest;
#[cfg(feature = "tls")]
pub use handle::Tls;
#[cfg(feature = "tls")]
pub use options::{ServerName, TlsOptions, TlsVersion, Verify};
#[cfg(feature = "tls")]
pub use pem::PemFault;

/// A placeholder for the TLS configuration. It cannot be constructed without the `tls` feature.
#[cfg(not(feature = "tls"))]
#[derive(Debug, Clone)]
pub enum Tls {}
