//! Guesses which cookie a node has that refuses our cookie: one from another place on this host, or what a common mistake makes of
//! our cookie.

use super::CookieSource;
use crate::remedy::{Steps, passive, restarts};
use crate::{Cookie, NodeName};

/// A cookie that a node may have, and the reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Guess {
    pub(super) cookie: Cookie,
    cause: Cause,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Cause {
    /// It takes its cookie from this place.
    Place(String),
    CutAtHash,
    TheirQuotes,
    OurQuotes,
    TheirReturn,
    OurReturn,
    Encoding,
}

/// Returns the place from which our cookie comes.
pub(super) fn place_in_use<'a>(own: &Cookie, sources: &'a [CookieSource]) -> Option<&'a str> {
    let mut sources = sources.iter();
    let source = sources.find(|source| source.cookie.as_ref() == Some(own))?;
    Some(&source.place)
}

/// Returns the cookies to try at a node that refuses `own`, each once, the likeliest first.
pub(super) fn guesses(own: &Cookie, sources: &[CookieSource]) -> Vec<Guess> {
    let places = sources.iter().filter_map(|source| {
        let cause = Cause::Place(source.place.clone());
        Some((source.cookie.clone()?, cause))
    });
    let mut guesses: Vec<Guess> = Vec::new();
    for (cookie, cause) in places.chain(mistakes(own.expose())) {
        let is_known = guesses.iter().any(|guess| guess.cookie == cookie);
        if cookie != *own && !cookie.expose().is_empty() && !is_known {
            guesses.push(Guess { cookie, cause });
        }
    }
    guesses
}

/// Returns what the usual mistakes make of a cookie. Each was tried with `erl`.
fn mistakes(own: &[u8]) -> Vec<(Cookie, Cause)> {
    let mut found = Vec::new();
    let mut add = |bytes: Vec<u8>, cause| found.push((Cookie::new(bytes), cause));
    if let Some(at) = own.iter().position(|byte| *byte == b'#') {
        add(own[..at].to_vec(), Cause::CutAtHash);
    }
    match own {
        [b'"', inner @ .., b'"'] | [b'\'', inner @ .., b'\''] => {
            add(inner.to_vec(), Cause::OurQuotes);
        }
        _ => {
            for quote in [b"\"", b"'"] {
                add([quote, own, quote].concat(), Cause::TheirQuotes);
            }
        }
    }
    match own {
        [text @ .., b'\r'] => add(text.to_vec(), Cause::OurReturn),
        _ => add([own, b"\r"].concat(), Cause::TheirReturn),
    }
    if !own.is_ascii() {
        let other = match str::from_utf8(own) {
            Ok(text) => text.chars().filter_map(|c| u8::try_from(c).ok()).collect(),
            Err(_) => own
                .iter()
                .copied()
                .map(char::from)
                .collect::<String>()
                .into_bytes(),
        };
        add(other, Cause::Encoding);
    }
    found
}

impl Guess {
    /// Says which cookie `node` has, compared with ours, which comes from `place`.
    pub(super) fn means(&self, node: &NodeName, place: &str) -> String {
        let ours = format!("{node} has the cookie from {place}");
        match &self.cause {
            Cause::Place(other) => {
                format!("{node} has the cookie from {other}, not the one from {place}")
            }
            Cause::CutAtHash => {
                format!("{ours} up to the first '#', which starts a comment in vm.args")
            }
            Cause::TheirQuotes => {
                format!("{ours} in quotes: `docker run --env-file` leaves quotes in the value")
            }
            Cause::OurQuotes => {
                format!(
                    "{ours} without its quotes: `docker run --env-file` leaves quotes in the value"
                )
            }
            Cause::TheirReturn => format!(
                "{ours} followed by a carriage return: its variable comes from a file with \
                 Windows line endings"
            ),
            Cause::OurReturn => format!(
                "{ours} without the carriage return at the end: ours comes from a file with \
                 Windows line endings"
            ),
            Cause::Encoding => format!(
                "{ours} in another encoding: a BEAM decodes non-ASCII characters according to its \
                 locale"
            ),
        }
    }

    /// Says what to do. `is_ours` is whether no node accepts our cookie, so that ours is the wrong one.
    pub(super) fn remedy(&self, is_ours: bool) -> Steps {
        match &self.cause {
            Cause::Place(place) if is_ours && place.starts_with('/') => passive(format!(
                "give this command that cookie: --cookie-file {place}"
            )),
            Cause::Place(place) if is_ours => {
                passive(format!("give this command the cookie from {place}"))
            }
            Cause::Place(place) if place.ends_with(RELEASE_COOKIE) => restarts(
                "start that release with the RELEASE_COOKIE of the others: without it, each \
                 release uses the cookie that `mix release` generated",
            ),
            Cause::Place(_) => restarts("give it the other nodes' cookie, and restart it"),
            Cause::CutAtHash => {
                restarts("put the cookie in quotes in vm.args, and restart the node")
            }
            Cause::TheirQuotes | Cause::OurQuotes => {
                restarts("remove the quotes in that file, and start the container again")
            }
            Cause::TheirReturn | Cause::OurReturn => restarts(
                "save that file with Unix line endings, and restart the programs that read it",
            ),
            Cause::Encoding => restarts("use a cookie of ASCII letters and digits on all nodes"),
        }
    }
}

/// Says where our cookie comes from, for nodes that have none of the cookies that can be guessed. `is_ours` is whether no node
/// accepts it.
pub(super) fn unknown_means(place: &str, is_ours: bool) -> String {
    if is_ours {
        format!(
            "this command uses the cookie from {place}; the nodes have a different one, or each \
             has its own"
        )
    } else {
        format!("it does not have the cookie from {place}, which at least one other node has")
    }
}

/// Returns whether the cookie begins with `-`. `erl` ignores such a cookie: with `-setcookie -abc`,
/// it reads `~/.erlang.cookie` instead.
pub(super) fn has_dash(own: &Cookie) -> bool {
    own.expose().starts_with(b"-")
}

pub(super) const DASH_MEANS: &str = ". Ours begins with '-', which erl treats as a flag: a node \
    that gets it from RELEASE_COOKIE or -setcookie uses the one in its ~/.erlang.cookie instead";

pub(super) const DASH_REMEDY: &str = "if a node was started with ours, give all nodes and this \
    command a cookie that does not begin with '-'";

/// Where `mix release` puts the cookie of a release, in its folder.
const RELEASE_COOKIE: &str = "releases/COOKIE";

#[cfg(test)]
mod tests {
    use super::*;

    fn source(place: &str, cookie: &str) -> CookieSource {
        CookieSource {
            place: place.to_owned(),
            cookie: Some(Cookie::new(cookie)),
            mode: None,
        }
    }

    #[test]
    fn each_cookie_is_tried_once_and_ours_not_again() {
        let own = Cookie::new("monster");
        let sources = [
            source("env RELEASE_COOKIE", "monster"),
            source("/home/a/.erlang.cookie", "other"),
            source("/opt/app/releases/COOKIE", "other"),
        ];
        assert_eq!(place_in_use(&own, &sources), Some("env RELEASE_COOKIE"));
        let guesses = guesses(&own, &sources);
        let tried: Vec<&[u8]> = guesses.iter().map(|guess| guess.cookie.expose()).collect();
        assert_eq!(
            tried,
            [&b"other"[..], b"\"monster\"", b"'monster'", b"monster\r"]
        );
    }

    #[test]
    fn each_mistake_is_named_with_its_remedy() {
        let node = "a@h".parse().unwrap();
        for (ours, theirs, means, remedy) in [
            ("ab#cd", "ab", "'#'", "vm.args"),
            ("ab", "\"ab\"", "in quotes", "remove the quotes"),
            ("'ab'", "ab", "without its quotes", "remove the quotes"),
            ("ab", "ab\r", "a carriage return", "line endings"),
            ("ab\r", "ab", "without the carriage return", "line endings"),
            ("\u{e9}", "\u{c3}\u{a9}", "encoding", "ASCII"),
        ] {
            let [ours, theirs] = [ours, theirs].map(|text| {
                let latin1 = text.chars().map(|c| u8::try_from(c).unwrap());
                Cookie::new(latin1.collect::<Vec<u8>>())
            });
            let guesses = guesses(&ours, &[]);
            let guess = guesses.iter().find(|guess| guess.cookie == theirs);
            let guess = guess.unwrap();
            let said = guess.means(&node, "env RELEASE_COOKIE");
            assert!(said.contains(means), "{said}");
            assert!(guess.remedy(true).to_string().contains(remedy), "{said}");
        }
    }

    #[test]
    fn the_remedy_depends_on_whose_cookie_is_wrong() {
        let own = Cookie::new("monster");
        let made = source("/opt/app/releases/COOKIE", "made");
        let guess = guesses(&own, &[made]).remove(0);
        let remedy = guess.remedy(true).to_string();
        assert!(
            remedy.ends_with("--cookie-file /opt/app/releases/COOKIE"),
            "{remedy}"
        );
        assert!(
            guess
                .remedy(false)
                .to_string()
                .contains("RELEASE_COOKIE of the others")
        );
    }
}
