//! The host on which the doctor runs: what gossip and distribution need from it.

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
/// It leaves nothing behind, and takes no datagram away from nodes that run here. It sends one empty datagram to the gossip
/// address, with a TTL of 0 if that is a group, so that it does not leave this host.
///
/// # Panics
/// Outside a Tokio runtime with I/O and time.
pub async fn look(question: &Question<'_>) -> (Facts, Vec<Finding>) {
    let facts = Facts::look(question).await;
    let findings = findings::of_host(&facts, question);
    (facts, findings)
}
