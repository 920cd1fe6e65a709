//! I/O: reads files with a cookie or a gossip secret. The rules are the same for both: UTF-16 is converted, and a byte-order
//! mark and line ends at the end are removed.
//!
//! The files that OTP finds by itself are read as its `auth.erl` does (`read_cookie/0`, `check_attributes/4`,
//! `check_cookie/2`), which refuses marks and UTF-16. There is one difference: if there is no file, OTP makes up a cookie, and we return
//! an error. A node with a cookie of its own cannot join any cluster, and the new file would give this cookie to every BEAM that
//! this user starts later.

use std::io;
use std::path::{Path, PathBuf};

use crate::{Cookie, GossipSecret};
use zeroize::Zeroizing;

use super::file::{self, Content, FileError};
use crate::encoding::in_utf8;
use crate::shell::quoted;

/// Why a file does not contain a usable secret.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum SecretFileError {
    #[error(
        "no cookie: neither {0:?} nor {1:?} exists; copy the cluster's .erlang.cookie there (mode \
         0400), or use --cookie-file, BEAMLINK_COOKIE or RELEASE_COOKIE"
    )]
    NoCookie(PathBuf, PathBuf),
    #[error(
        "no cookie: HOME is not set, so there is no ~/.erlang.cookie to look for; use \
         --cookie-file, BEAMLINK_COOKIE or RELEASE_COOKIE"
    )]
    NoHome,
    #[error(
        "cookie file {path:?} must be accessible by owner only, but its mode is {mode:04o}: {}",
        chmod(.path)
    )]
    NotOwnerOnly { path: PathBuf, mode: u32 },
    #[error(transparent)]
    File(#[from] FileError),
    #[error(
        "{0:?} is in UTF-16 or begins with a byte-order mark, which a BEAM refuses: save it as plain ASCII"
    )]
    Marked(PathBuf),
    #[error("{path:?} has a byte at offset {offset} that a cookie cannot contain")]
    Character { path: PathBuf, offset: usize },
    #[error("{0:?} is empty")]
    Empty(PathBuf),
    #[error("{0:?} is too long: a cookie has at most 255 characters")]
    TooLong(PathBuf),
}

/// Returns the command that closes a file to other users.
pub fn chmod(path: &Path) -> String {
    format!("chmod 400 {}", quoted(&path.to_string_lossy()))
}

impl SecretFileError {
    /// Returns the error message, with `hint` added. The hint says why no cookie could be taken
    /// from a running node.
    pub(super) fn with_hint(&self, hint: Option<String>) -> String {
        match (self, hint) {
            (SecretFileError::NoCookie(..), None) => format!(
                "{self}; a node of this host must be running for its own cookie to be found"
            ),
            (_, None) => self.to_string(),
            (SecretFileError::NoCookie(..) | SecretFileError::NoHome, Some(hint)) => format!(
                "no cookie: {hint}; to give a cookie, use --cookie-file, BEAMLINK_COOKIE or \
                 RELEASE_COOKIE"
            ),
            (_, Some(hint)) => format!("{self}; {hint}"),
        }
    }

    /// Returns whether the file does not exist.
    pub fn is_not_found(&self) -> bool {
        matches!(self, SecretFileError::File(FileError::Refused { error, .. })
            if error.kind() == io::ErrorKind::NotFound)
    }
}

/// Returns the cookie that a BEAM of this user would use, and its file: `$HOME/.erlang.cookie` or, if that does not exist,
/// `$XDG_CONFIG_HOME/erlang/.erlang.cookie` (`$HOME/.config/erlang/.erlang.cookie`).
/// On macOS the second file is in `$HOME/Library/Application Support/erlang`.
pub fn default_cookie(
    home: Option<&Path>,
    xdg_config_home: Option<&Path>,
) -> Result<(Cookie, PathBuf), SecretFileError> {
    let [at_home, at_config] = default_paths(home, xdg_config_home);
    for path in [&at_home, &at_config].into_iter().flatten() {
        match cookie(path, Access::OwnerOnly) {
            Err(error) if error.is_not_found() => {}
            Ok((cookie, _)) => return Ok((cookie, path.clone())),
            Err(error) => return Err(error),
        }
    }
    match (at_home, at_config) {
        (Some(home), Some(config)) => Err(SecretFileError::NoCookie(home, config)),
        _ => Err(SecretFileError::NoHome),
    }
}

/// Returns the files in which OTP looks, in its order.
pub fn default_paths(home: Option<&Path>, xdg_config_home: Option<&Path>) -> [Option<PathBuf>; 2] {
    let at_home = home.map(|home| home.join(".erlang.cookie"));
    let config = user_config(std::env::consts::OS, home, xdg_config_home);
    let at_config = config.map(|config| config.join("erlang/.erlang.cookie"));
    [at_home, at_config]
}

/// Returns the directory that `filename:basedir(user_config, "")` returns on the system `os`.
fn user_config(os: &str, home: Option<&Path>, xdg_config_home: Option<&Path>) -> Option<PathBuf> {
    match (os, xdg_config_home) {
        ("macos", _) => Some(home?.join("Library/Application Support")),
        (_, Some(config)) => Some(config.to_owned()),
        (_, None) => Some(home?.join(".config")),
    }
}

/// The modes that are accepted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// OTP's rule for the files it finds by itself.
    OwnerOnly,
    /// A file named by hand may come from a secret store that sets the mode (docker's 0444).
    Any,
}

/// Returns the cookie in a file, and whether other users can open the file.
pub fn cookie(path: &Path, access: Access) -> Result<(Cookie, bool), SecretFileError> {
    let (cookie, open) = secret(path, access)?;
    if let Some(offset) = cookie.iter().position(|byte| !matches!(byte, b' '..=b'~')) {
        return Err(SecretFileError::Character {
            path: path.into(),
            offset,
        });
    }
    match cookie.len() {
        ..=255 => Ok((Cookie::new(&**cookie), open)),
        _ => Err(SecretFileError::TooLong(path.into())),
    }
}

/// Returns the gossip secret in a file, and whether other users can open the file.
pub fn gossip_secret(path: &Path) -> Result<(GossipSecret, bool), SecretFileError> {
    let (secret, open) = secret(path, Access::Any)?;
    Ok((GossipSecret::new(&**secret), open))
}

fn secret(path: &Path, access: Access) -> Result<(Zeroizing<Vec<u8>>, bool), SecretFileError> {
    let Content { bytes, mode, owner } = file::read(path)?;
    // Accept access by the group if the user has named a file that belongs to somebody else.
    // Kubernetes gives a secret to a pod that way: root owns the file, and the pod's group may read
    // it.
    let by_group = access == Access::Any && owner != rustix::process::geteuid().as_raw();
    let open = mode & if by_group { 0o007 } else { 0o077 } != 0;
    if access == Access::OwnerOnly {
        if open {
            return Err(SecretFileError::NotOwnerOnly {
                path: path.into(),
                mode,
            });
        }
        if in_utf8(bytes.clone()) != bytes {
            return Err(SecretFileError::Marked(path.into()));
        }
    }
    let mut secret = in_utf8(bytes);
    let length = without_line_ends(&secret).len();
    secret.truncate(length);
    match length {
        0 => Err(SecretFileError::Empty(path.into())),
        _ => Ok((secret, open)),
    }
}

/// Removes the line ends at the end and keeps the blanks before them, as OTP does with a cookie.
pub(super) fn without_line_ends(text: &[u8]) -> &[u8] {
    let is_end = |byte: &u8| matches!(byte, b'\n' | b'\r' | b' ');
    let last = text.iter().rposition(|byte| !is_end(byte));
    let tail = last.map_or(0, |last| last + 1);
    let blanks = text[tail..].iter().take_while(|byte| **byte == b' ');
    &text[..tail + blanks.count()]
}

/// Returns the bytes of a cookie. It is an atom, and the handshake digests it as latin-1.
pub fn latin1(text: &str) -> Option<Vec<u8>> {
    let bytes: Option<Vec<u8>> = text.chars().map(|c| u8::try_from(c).ok()).collect();
    bytes.filter(|bytes| (1..=255).contains(&bytes.len()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn file(content: &[u8], mode: u32) -> tempfile::NamedTempFile {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), content).unwrap();
        std::fs::set_permissions(file.path(), std::fs::Permissions::from_mode(mode)).unwrap();
        file
    }

    fn at_home(content: &[u8], mode: u32) -> Result<Cookie, SecretFileError> {
        cookie(file(content, mode).path(), Access::OwnerOnly).map(|(cookie, _)| cookie)
    }

    /// Each was tried on OTP 25: `erlang:get_cookie/0` of a node started with that file.
    #[test]
    fn contents_as_otp_reads_them() {
        for (content, expected) in [
            (&b"abc\n"[..], &b"abc"[..]),
            (b"abc", b"abc"),
            (b"abc \n", b"abc "),
            (b" abc", b" abc"),
            (b"a b\n\n\r\n ", b"a b"),
        ] {
            assert_eq!(
                at_home(content, 0o400).unwrap(),
                Cookie::new(expected),
                "{content:?}"
            );
        }
        for (content, bad) in [(&b"abc\ndef\n"[..], 3), (b"a\tb", 1), (b"a\xe9b", 1)] {
            let error = at_home(content, 0o400).unwrap_err();
            assert!(
                matches!(error, SecretFileError::Character { offset, .. } if offset == bad),
                "{error}"
            );
        }
        for content in [&b"\xef\xbb\xbfabc\n"[..], b"\xff\xfea\0b\0"] {
            let error = at_home(content, 0o400).unwrap_err();
            assert!(matches!(error, SecretFileError::Marked(_)), "{error}");
        }
        for content in [&b""[..], b"\n"] {
            assert!(matches!(
                at_home(content, 0o400),
                Err(SecretFileError::Empty(_))
            ));
        }
        assert!(matches!(
            at_home(&[b'a'; 256], 0o400),
            Err(SecretFileError::TooLong(_))
        ));
    }

    #[test]
    fn the_file_that_otp_finds_must_be_the_owners_alone() {
        for mode in [0o400, 0o600, 0o700] {
            assert!(at_home(b"abc", mode).is_ok(), "{mode:o}");
        }
        for mode in [0o440, 0o404, 0o444, 0o601, 0o666] {
            let error = at_home(b"abc", mode).unwrap_err();
            assert!(
                matches!(error, SecretFileError::NotOwnerOnly { .. }),
                "{error}"
            );
            assert!(
                error
                    .to_string()
                    .contains("must be accessible by owner only")
            );
        }
    }

    #[test]
    fn a_file_named_by_hand_may_be_open_which_is_noted() {
        let (cookie, open) = cookie(file(b"abc\n", 0o444).path(), Access::Any).unwrap();
        assert_eq!((cookie, open), (Cookie::new("abc"), true));
    }

    #[test]
    fn files_named_by_hand_are_read_alike_whatever_saved_them() {
        for (content, expected) in [
            (&b"ab c"[..], "ab c"),
            (b"ab c\n\n", "ab c"),
            (b"ab c\r\n\r\n ", "ab c"),
            (b" ab c \r\n", " ab c "),
            (b"\xef\xbb\xbfab c\r\n", "ab c"),
            (b"\xff\xfea\0b\0 \0c\0\r\0\n\0", "ab c"),
            (b"\xfe\xff\0a\0b\0 \0c", "ab c"),
        ] {
            let file = file(content, 0o400);
            let (secret, _) = gossip_secret(file.path()).unwrap();
            assert_eq!(secret, GossipSecret::new(expected), "{content:?}");
            let (cookie, _) = cookie(file.path(), Access::Any).unwrap();
            assert_eq!(cookie, Cookie::new(expected), "{content:?}");
        }
        for content in [&b""[..], b"\n", b"\xef\xbb\xbf\r\n"] {
            let file = file(content, 0o400);
            let errors = [
                gossip_secret(file.path()).unwrap_err(),
                cookie(file.path(), Access::Any).unwrap_err(),
            ];
            let same = errors.map(|error| error.to_string());
            assert!(
                same[0] == same[1] && same[0].ends_with("is empty"),
                "{same:?}"
            );
        }
    }

    #[test]
    fn a_gossip_secret_may_be_any_bytes() {
        for content in [&b"\xff\0"[..], b"two\nlines", b"\xff\xfe\x01\0"] {
            let (secret, _) = gossip_secret(file(content, 0o400).path()).unwrap();
            assert_eq!(secret, GossipSecret::new(content));
        }
    }

    #[test]
    fn home_comes_first_then_the_configuration_folder() {
        let home = tempfile::tempdir().unwrap();
        let put = |path: PathBuf, cookie: &str| {
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(&path, cookie).unwrap();
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o400)).unwrap();
            path
        };
        let missing = default_cookie(Some(home.path()), None).unwrap_err();
        assert!(
            matches!(missing, SecretFileError::NoCookie(..)),
            "{missing}"
        );
        assert!(
            std::fs::read_dir(home.path()).unwrap().next().is_none(),
            "none was made up"
        );

        let config = match std::env::consts::OS {
            "macos" => "Library/Application Support/erlang/.erlang.cookie",
            _ => ".config/erlang/.erlang.cookie",
        };
        let config = put(home.path().join(config), "config");
        assert_eq!(
            default_cookie(Some(home.path()), None).unwrap(),
            (Cookie::new("config"), config)
        );
        let xdg = put(home.path().join("xdg/erlang/.erlang.cookie"), "xdg");
        let found = default_cookie(Some(home.path()), Some(&home.path().join("xdg"))).unwrap();
        let is_used = found == (Cookie::new("xdg"), xdg);
        assert_eq!(is_used, !cfg!(target_os = "macos"), "{found:?}");
        let at_home = put(home.path().join(".erlang.cookie"), "home");
        assert_eq!(
            default_cookie(Some(home.path()), None).unwrap(),
            (Cookie::new("home"), at_home)
        );
        assert!(matches!(
            default_cookie(None, None),
            Err(SecretFileError::NoHome)
        ));
    }

    #[test]
    fn a_shell_expands_nothing_in_the_remedy() {
        assert_eq!(chmod(Path::new("/a/$(b)")), "chmod 400 '/a/$(b)'");
    }

    #[test]
    fn macos_ignores_xdg_config_home() {
        let found = user_config("macos", Some(Path::new("/Users/a")), Some(Path::new("/x")));
        assert_eq!(found, Some("/Users/a/Library/Application Support".into()));
    }

    #[test]
    fn a_folder_is_not_a_cookie_file() {
        let home = tempfile::tempdir().unwrap();
        std::fs::create_dir(home.path().join(".erlang.cookie")).unwrap();
        let error = default_cookie(Some(home.path()), None).unwrap_err();
        assert!(error.to_string().contains("is a directory"), "{error}");
    }
}
