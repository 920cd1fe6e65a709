//! Checks whether the local host is set up correctly for gossip and Erlang distribution.

mod cookies;
mod guess;

pub use super::survey::CookieSource;
pub use super::survey::host::{Epmd, Facts, GossipFacts, Interface, Question};

pub(super) use cookies::try_cookies_over;
pub use cookies::{name_cookie, try_cookies};

use super::finding::Finding;
use super::findings;

/// Examines this host and returns its properties and the findings. It takes at most half a second if nothing is wrong.
///
/// It makes no lasting changes, and takes no datagram away from nodes that run here. It sends an
/// empty datagram to the gossip address, up to three times if it does not come back. For a
/// multicast group the TTL is 0, so that the datagram does not leave this host.
///
/// # Panics
/// Panics if called outside a Tokio runtime that has I/O and time enabled.
pub async fn look(question: &Question<'_>) -> (Facts, Vec<Finding>) {
    let facts = Facts::look(question).await;
    let findings = findings::of_host(&facts, question);
    (facts, findings)
}
