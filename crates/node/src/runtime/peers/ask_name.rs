//! Asks a node for its name, without connecting to it.

use std::net::SocketAddr;
use std::time::Duration;

use super::dial::{DialError, PeerAddress, shake};
use super::handshake_io::{HandshakeFailure, Wire};
use super::route::Route;
use crate::dist::{Flags, HandshakeError, Initiator};
use crate::tls::Tls;
use crate::{Cookie, NodeName};

/// Returns the name of the node that answers for `guess`, and its address.
///
/// The handshake stops at the challenge, which contains the name. So the node reports no `nodeup`,
/// nothing is derived from our cookie, and nothing proves that the name is true.
///
/// # Errors
/// See [`DialError`].
pub(crate) async fn ask_name(
    guess: &NodeName,
    address: PeerAddress,
    limit: Duration,
    tls: Option<&Tls>,
) -> Result<(NodeName, SocketAddr), DialError> {
    let mut route = Route::new(guess.clone(), Cookie::new(""));
    (route.ports, route.setup_time, route.tls) = (address, limit, tls.cloned());
    let (name, address, _) = ask_name_by(route).await?;
    Ok((name, address))
}

/// Does the same for the node at the end of `route`. If it has the name in the route, its creation
/// is returned too.
pub(crate) async fn ask_name_by(
    route: Route,
) -> Result<(NodeName, SocketAddr, Option<u32>), DialError> {
    // The certificate is for the host in the true name. It is verified when that name is dialled.
    #[cfg(feature = "tls")]
    let route = Route {
        tls: route.tls.as_ref().map(Tls::unverified),
        ..route
    };
    let (guess, limit) = (&route.node, route.setup_time);
    let (stream, address) = route.open().await?;
    // A BEAM reuses the names that it assigns, so this adds at most one atom there.
    let (flags, cookie) = (Flags::OFFERED_HIDDEN, Cookie::new(""));
    let (mut machine, first) = Initiator::nameless("localhost", flags, cookie, guess.clone(), 0);
    let mut wire = Wire::new(stream, limit);
    // `shake` answers no challenge that it takes for one of ours.
    let error = match shake(&mut machine, &first, &mut wire, || false, |_| true).await {
        Ok(_) | Err(HandshakeError::OwnChallenge) => {
            return Ok((guess.clone(), address, machine.peer_creation()));
        }
        Err(error) => error,
    };
    if let HandshakeError::WrongName { got, .. } = &error
        && let Ok(name) = NodeName::new(got)
    {
        return Ok((name, address, None));
    }
    Err(DialError::Handshake(HandshakeFailure {
        address,
        peer: Some(guess.clone()),
        error,
    }))
}
