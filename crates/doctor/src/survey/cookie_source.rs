//! A place where OTP looks for a cookie, and what is there.

use std::fmt;

use serde::{Serialize, Serializer};

use crate::Cookie;

/// A place from which a node may take its cookie.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CookieSource {
    /// The name of the environment variable, or the path of the file.
    pub place: String,
    /// The cookie there, shown as a fingerprint; `None` if it was not or cannot be read.
    #[serde(serialize_with = "fingerprint")]
    pub cookie: Option<Cookie>,
    /// The file's Unix permission bits. In JSON they are an octal string, such as `"0400"`.
    #[serde(serialize_with = "octal")]
    pub mode: Option<u32>,
}

fn fingerprint<S: Serializer>(cookie: &Option<Cookie>, serializer: S) -> Result<S::Ok, S::Error> {
    match cookie {
        Some(cookie) => serializer.serialize_str(&cookie.to_string()),
        None => serializer.serialize_none(),
    }
}

fn octal<S: Serializer>(mode: &Option<u32>, serializer: S) -> Result<S::Ok, S::Error> {
    mode.map(|mode| format!("{mode:04o}")).serialize(serializer)
}

impl fmt::Display for CookieSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.cookie {
            Some(cookie) => write!(f, "{}: {cookie}", self.place)?,
            None => write!(f, "{}: cannot be read", self.place)?,
        }
        match self.mode {
            Some(mode) => write!(f, ", mode {mode:04o}"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cookie_is_shown_as_a_fingerprint() {
        let source = CookieSource {
            place: "f".to_owned(),
            cookie: Some(Cookie::new("monster")),
            mode: Some(0o400),
        };
        let json = serde_json::to_string(&source).unwrap();
        let shown = format!("{source} {source:?} {json}");
        assert!(
            shown.contains("sha256:") && !shown.contains("monster"),
            "{shown}"
        );
        assert!(shown.contains(r#""mode":"0400""#), "{shown}");
    }
}
