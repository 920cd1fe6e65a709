//! Cookies and gossip secrets that can be guessed, or read by other users.

use std::path::Path;

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::connects;
use crate::{Cookie, GossipSecret};

/// Shorter secrets can be guessed by trying them all.
const SHORTEST: usize = 16;
/// Published secrets: those of ExESDB's code and guide, and of examples.
const PUBLISHED: &[&[u8]] = &[
    b"dev_cluster_secret",
    b"dev_cluster_secret_2025",
    b"reg_greenhouse_clique",
    b"ex_esdb_secret_cookie",
    b"somepassword",
];

/// Finds files with secrets that other users can read, by their modes.
pub(crate) fn open_files(files: &[(&Path, u32)], host: &Subject) -> Vec<Finding> {
    let open = files.iter().filter(|(_, mode)| mode & 0o077 != 0);
    let finding = |(path, mode): &(&Path, u32)| {
        let seen = format!("the mode of {} is {mode:04o}", path.display());
        Finding::new(Code::SecretFileMode, host.clone(), seen)
            .advise(connects(beamlink_wire::host::secret_file::chmod(path)))
    };
    open.map(finding).collect()
}

/// Finds secrets that are short or published.
pub(crate) fn weak_secrets(
    cookie: &Cookie,
    secret: Option<&GossipSecret>,
    host: &Subject,
) -> Vec<Finding> {
    let weak = |code, what: &str, bytes: &[u8], shown: String| {
        let seen = match (PUBLISHED.contains(&bytes), bytes.len()) {
            (true, _) => format!("the {what} appears in published code or in a guide"),
            (false, length) if length < SHORTEST => {
                format!("the {what} has only {length} characters")
            }
            _ => return None,
        };
        Some(Finding::new(code, host.clone(), seen).evidence("fingerprint", shown))
    };
    let secret = secret.and_then(|secret| {
        let bytes = secret.expose();
        weak(Code::WeakSecret, "gossip secret", bytes, secret.to_string())
    });
    let cookie = weak(
        Code::WeakCookie,
        "cookie",
        cookie.expose(),
        cookie.to_string(),
    );
    cookie.into_iter().chain(secret).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_and_published_secrets_are_weak_and_not_told() {
        let of = |cookie: &str, secret: Option<&str>| {
            let secret = secret.map(GossipSecret::new);
            weak_secrets(
                &Cookie::new(cookie),
                secret.as_ref(),
                &Subject::Host("here".to_owned()),
            )
        };
        let strong = "FTYWNOVMJHMXKDRUDLSI";
        assert_eq!(of(strong, None), []);
        assert_eq!(of(strong, Some(strong)), []);
        let found = of("clique", Some("dev_cluster_secret_2025"));
        let codes: Vec<Code> = found.iter().map(|finding| finding.code).collect();
        assert_eq!(codes, [Code::WeakCookie, Code::WeakSecret]);
        assert!(!format!("{found:?}").contains("clique"), "{found:?}");
    }
}
