//! The cookies for handshakes: one for all peers, and others for single peers (`erlang:set_cookie/2`).

use foldhash::HashMap;
use tokio::sync::watch;

use super::Runtime;
use crate::lock::Lock;
use crate::{Cookie, NodeName};

#[derive(Debug)]
pub(super) struct Cookies {
    /// For all peers that are not in `peers`.
    common: Cookie,
    peers: HashMap<NodeName, Cookie>,
}

impl Cookies {
    pub(super) fn new(common: Cookie) -> Cookies {
        Cookies {
            common,
            peers: HashMap::default(),
        }
    }
}

impl Runtime {
    /// Returns the default cookie for new connections. [`Runtime::set_peer_cookie`] overrides it
    /// for one peer.
    pub fn cookie(&self) -> Cookie {
        self.0.common.cookies.read().unpoisoned().common.clone()
    }

    /// Returns the cookie for new handshakes with `peer`, whichever side dials.
    pub(super) fn cookie_for(&self, peer: &NodeName) -> Cookie {
        let cookies = self.0.common.cookies.read().unpoisoned();
        cookies.peers.get(peer).unwrap_or(&cookies.common).clone()
    }

    /// Sets the default cookie for new connections, like `erlang:set_cookie/1`. Existing
    /// connections are not affected.
    pub fn set_cookie(&self, cookie: Cookie) {
        if !self.refuses("set_cookie") && self.cookie() != cookie {
            self.0.common.cookies.write().unpoisoned().common = cookie;
            self.note_new_credentials();
        }
    }

    /// Sets the cookie for new connections to and from `peer`, like `erlang:set_cookie/2`.
    ///
    /// It takes precedence over [`Runtime::set_cookie`]. Existing connections are not affected.
    pub fn set_peer_cookie(&self, peer: &NodeName, cookie: Cookie) {
        if !self.refuses("set_peer_cookie") {
            let mut cookies = self.0.common.cookies.write().unpoisoned();
            if cookies.peers.insert(peer.clone(), cookie.clone()) != Some(cookie) {
                self.note_new_credentials();
            }
        }
    }

    /// Ends the waits that follow the refusals of peers, because a cookie or a certificate is new.
    #[doc(hidden)]
    pub fn note_new_credentials(&self) {
        self.0.common.credentials.send_replace(());
    }

    /// Returns a receiver that sees a change when a cookie or a certificate is replaced.
    pub(crate) fn credential_changes(&self) -> watch::Receiver<()> {
        self.0.common.credentials.subscribe()
    }
}
