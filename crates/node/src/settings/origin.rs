//! Where the value of a setting came from.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use beamlink_wire::host::CookiePlace;

/// Where a value came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// An argument of the command, which has no other source.
    Argument(&'static str),
    Flag(&'static str),
    Env(&'static str),
    EnvFile {
        path: Arc<Path>,
        line: usize,
        name: &'static str,
    },
    Config {
        path: Arc<Path>,
        key: &'static str,
    },
    /// The file of a secret, and the setting that named it. `None` if it is one in which OTP looks.
    File {
        path: Arc<Path>,
        named_by: Option<Box<Origin>>,
    },
    /// The node of this name, which runs on the host.
    Node(String),
    Default,
}

impl From<CookiePlace> for Origin {
    fn from(place: CookiePlace) -> Origin {
        match place {
            CookiePlace::Node(name) => Origin::Node(name),
            CookiePlace::File(path) | CookiePlace::Both(path) => Origin::File {
                path: path.into(),
                named_by: None,
            },
        }
    }
}

impl Origin {
    /// Returns the rank of the source: the lowest one wins. Variables of one program have the same rank, whether they come from
    /// the environment or from a file.
    pub fn rank(&self) -> u8 {
        match self {
            Origin::Argument(_) | Origin::Flag(_) => 0,
            Origin::Env(name) | Origin::EnvFile { name, .. } => match *name {
                name if name.starts_with("BEAMLINK_") => 1,
                name if name.starts_with("RELEASE_") || name.starts_with("ERL_") => 2,
                _ => 3,
            },
            Origin::Config { .. } => 4,
            Origin::File { named_by, .. } => named_by.as_ref().map_or(5, |origin| origin.rank()),
            Origin::Node(_) | Origin::Default => 5,
        }
    }

    /// Returns the environment variable from which the value came.
    pub fn variable(&self) -> Option<&'static str> {
        match self {
            Origin::Env(name) | Origin::EnvFile { name, .. } => Some(name),
            _ => None,
        }
    }

    /// Returns the kind of source in one word, for programs.
    pub fn kind(&self) -> &'static str {
        match self {
            Origin::Argument(_) => "argument",
            Origin::Flag(_) => "flag",
            Origin::Env(_) => "env",
            Origin::EnvFile { .. } => "env-file",
            Origin::Config { .. } => "config",
            Origin::File { .. } => "file",
            Origin::Node(_) => "node",
            Origin::Default => "default",
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Argument(name) => f.write_str(name),
            Origin::Flag(flag) => write!(f, "flag --{flag}"),
            Origin::Env(name) => write!(f, "env {name}"),
            Origin::EnvFile { path, line, name } => {
                write!(f, "env-file {}:{line} {name}", path.display())
            }
            Origin::Config { path, key } => write!(f, "config {} {key}", path.display()),
            Origin::File {
                path,
                named_by: None,
            } => write!(f, "file {}", path.display()),
            Origin::File {
                path,
                named_by: Some(origin),
            } => {
                write!(f, "file {} ({origin})", path.display())
            }
            Origin::Node(name) => write!(f, "the running node {name}"),
            Origin::Default => f.write_str("default"),
        }
    }
}
