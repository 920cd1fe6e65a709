//! The name of one node: derived from its host at first, and then as the node says it.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream;
use tokio::time::{Instant, timeout};

use crate::NodeName;
use crate::discovery::{Surroundings, is_here, is_tool};
use crate::resolve::lookup_host;
use crate::runtime::DialError;

/// How many nodes of one host are asked at the same time.
const AT_ONCE: usize = 8;

/// The pause before a node that is not connected is asked again, after it has said its name.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// The first pause after a node has not said it. Each further one is four times as long.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// The time limit for resolving the host that a node has named.
const RESOLVING: Duration = Duration::from_secs(2);

/// A node that may run on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Guess {
    pub(super) name: NodeName,
    /// When its port last accepted a connection, and the pause after that.
    pub(super) reached: Option<(Instant, Duration)>,
    /// False for a remote shell, a guest, and this node itself.
    pub(super) is_member: bool,
}

impl Guess {
    /// Returns the node `name` on `host`, of which nothing is known yet.
    pub(super) fn new(name: &str, host: &str) -> Option<Guess> {
        Some(Guess {
            name: NodeName::new(&format!("{name}@{host}")).ok()?,
            reached: None,
            is_member: true,
        })
    }

    /// Returns whether there is no reason to ask the node now.
    fn is_current(&self, surroundings: &Surroundings) -> bool {
        let is_recent = |(at, pause): (Instant, Duration)| at.elapsed() < pause;
        self.reached.is_some_and(is_recent) || surroundings.is_connected(&self.name)
    }

    fn answered(name: NodeName, is_member: bool) -> Guess {
        Guess {
            name,
            reached: Some((Instant::now(), LONGEST_PAUSE)),
            is_member,
        }
    }
}

/// Returns the nodes on `host`. `known` is the result of the last call.
///
/// # Errors
/// Without a `basename`, returns why the host did not name its nodes.
pub(super) async fn on_host(
    host: &str,
    basename: Option<&str>,
    known: Vec<Guess>,
    surroundings: &Surroundings,
) -> Result<Vec<Guess>, String> {
    let (access, own) = (&surroundings.access, &surroundings.own);
    let names = match (basename, access.peer_port) {
        (Some(basename), _) => vec![basename.to_owned()],
        (None, Some(_)) if known.iter().any(|it| it.is_current(surroundings)) => return Ok(known),
        (None, Some(_)) => {
            let (name, address) = access.ask_port(host).await?;
            let is_member = !is_tool(name.name()) && name != *own;
            return Ok(vec![Guess::answered(
                usable(name, host, address).await,
                is_member,
            )]);
        }
        (None, None) => {
            let (address, mut names) = access.names_at(host).await?;
            // Recognize our own node by the name before the `@` and by the address, so that it is
            // left out. `host` may differ from the host in our name.
            let is_own = |name: &str| name == own.name() && is_here(address);
            names.retain(|name| !is_tool(name) && !is_own(name));
            names
        }
    };
    let mut asked = Vec::new();
    for guess in names.iter().filter_map(|name| Guess::new(name, host)) {
        let mut known = known.iter();
        let known = known.find(|known| known.name.name() == guess.name.name());
        asked.push(confirm(guess, known.cloned(), surroundings));
    }
    Ok(stream::iter(asked).buffered(AT_ONCE).collect().await)
}

/// Asks the node for its name, unless what is `known` of it is current.
async fn confirm(guess: Guess, known: Option<Guess>, surroundings: &Surroundings) -> Guess {
    let known = known.unwrap_or_else(|| guess.clone());
    if surroundings.is_connected(&known.name) {
        return Guess::answered(known.name, known.is_member);
    }
    if known.is_current(surroundings) {
        return known;
    }
    match surroundings.access.ask_name(&guess.name).await {
        Ok((name, _)) if name == surroundings.own => Guess::answered(guess.name, false),
        Ok((name, address)) if name.name() == guess.name.name() => {
            Guess::answered(usable(name, guess.name.host(), address).await, true)
        }
        // A node with another name answers at this port. Keep the guessed name as a member, so that
        // its dial reports the mismatch, unless that node is a guest or a remote shell.
        Ok((name, _)) => Guess::answered(guess.name, !is_tool(name.name())),
        Err(DialError::Handshake(_)) => {
            let pause = known.reached.map_or(FIRST_PAUSE, |(_, pause)| pause * 4);
            let reached = Some((Instant::now(), pause.min(LONGEST_PAUSE)));
            Guess { reached, ..known }
        }
        Err(_) => Guess {
            reached: None,
            ..known
        },
    }
}

/// Returns `name` if it can lead to the node that has said it at `address`. Otherwise it returns
/// the name on `host`, whose dial then reports what the node is called.
async fn usable(name: NodeName, host: &str, address: SocketAddr) -> NodeName {
    if name.host() == host || is_here(address.ip()) {
        return name;
    }
    let resolved = timeout(RESOLVING, lookup_host(name.host(), 0)).await;
    let mut addresses = resolved.into_iter().flatten().flatten();
    if addresses.any(|address| !address.ip().is_loopback()) {
        return name;
    }
    Guess::new(name.name(), host).map_or(name, |guess| guess.name)
}
