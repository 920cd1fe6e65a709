//! Keeps web pages of other sites from reading this server through a browser on this host.
//!
//! A page of `attacker.example` may request `attacker.example:4000`. If its DNS answers 127.0.0.1 by then ("DNS rebinding"), the
//! browser connects to this host and lets the page read the answer. Such a request can be recognised only by the name in its
//! `Host` header.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use axum::http::uri::Authority;
use axum::http::{HeaderMap, Uri, header};

/// The names that a request to a server on loopback may have in its `Host` header.
#[derive(Debug)]
pub(super) struct OwnHost {
    names: BTreeSet<String>,
}

impl OwnHost {
    /// Returns `None` for a server that other hosts can reach: it answers under any name.
    pub(super) fn of(address: SocketAddr) -> Option<OwnHost> {
        if !address.ip().to_canonical().is_loopback() {
            return None;
        }
        let hosts = std::fs::read_to_string("/etc/hosts").unwrap_or_default();

        Some(OwnHost::new(&beamlink_wire::host::name(), &hosts))
    }

    /// Takes the name of the host, and all names that `hosts` (the text of `/etc/hosts`) gives to loopback.
    fn new(hostname: &str, hosts: &str) -> OwnHost {
        let mut names = BTreeSet::from(["localhost".to_owned(), hostname.to_ascii_lowercase()]);
        for (address, listed) in beamlink_node::resolve::files::entries(hosts) {
            if address.is_loopback() {
                names.extend(listed.map(str::to_ascii_lowercase));
            }
        }
        OwnHost { names }
    }

    /// Returns whether a request names this host. Browsers always name one; simple clients may leave it out.
    pub(super) fn is_asked(&self, uri: &Uri, headers: &HeaderMap) -> bool {
        let named = headers.get_all(header::HOST).iter();
        let mut named = named.map(|host| host.to_str().ok().and_then(|host| host.parse().ok()));
        uri.authority().is_none_or(|host| self.has(host))
            && named.all(|host: Option<Authority>| host.is_some_and(|host| self.has(&host)))
    }

    fn has(&self, host: &Authority) -> bool {
        let host = host.host().trim_end_matches('.').to_ascii_lowercase();
        let address = host.trim_start_matches('[').trim_end_matches(']');
        // Accept any IP address. DNS rebinding needs a name, and a browser does not look up an
        // address.
        address.parse::<IpAddr>().is_ok()
            || host.ends_with(".localhost")
            || self.names.contains(&host)
    }
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    fn is_asked(uri: &str, hosts: &[&str]) -> bool {
        let etc = "127.0.0.1 localhost\n127.0.1.1 Box.lan box # evil.example\n10.0.0.7 db.lan\n";
        let mut headers = HeaderMap::new();
        for host in hosts {
            headers.append(header::HOST, HeaderValue::from_str(host).unwrap());
        }
        OwnHost::new("box", etc).is_asked(&uri.parse().unwrap(), &headers)
    }

    #[test]
    fn a_name_that_leads_elsewhere_is_not_ours() {
        for own in [
            "localhost",
            "localhost:4000",
            "LOCALHOST.:4000",
            "a.localhost",
            "127.0.0.1:4000",
            "[::1]:4000",
            "10.0.0.7",
            "box",
            "BOX.lan:80",
        ] {
            assert!(is_asked("/", &[own]), "{own}");
            assert!(is_asked(&format!("http://{own}/"), &[own]), "{own}");
        }
        assert!(is_asked("/", &[]));
        for foreign in [
            "evil.example",
            "evil.example:4000",
            "localhost.evil.example",
            "db.lan",
            "127.0.0.1.evil.example",
            "",
            "a b",
        ] {
            assert!(!is_asked("/", &[foreign]), "{foreign}");
            assert!(!is_asked("/", &["localhost", foreign]), "{foreign}");
        }
        assert!(!is_asked("http://evil.example/", &["localhost"]));
        assert!(!is_asked("http://evil.example/", &[]));
    }

    #[test]
    fn a_server_for_others_answers_to_any_name() {
        assert!(OwnHost::of(([0, 0, 0, 0], 1).into()).is_none());
        assert!(OwnHost::of("[::ffff:127.0.0.1]:1".parse().unwrap()).is_some());
    }
}
