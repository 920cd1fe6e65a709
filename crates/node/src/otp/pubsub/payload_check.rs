//! The check of a payload that another node will broadcast.

use super::payload::{Keys, PayloadError, checked};
use crate::term::Term;

/// Checks that Phoenix can convert a payload to JSON, and returns it as
/// [`PubSub::endpoint_broadcast`](super::PubSub::endpoint_broadcast) would send it. Use it before
/// you ask another node to broadcast the payload.
///
/// ```
/// use beamlink::otp::pubsub::checked_payload;
/// use beamlink::term::Term;
///
/// let payload = Term::parse_elixir("%{1 => \"a\", b: nil}")?;
/// assert_eq!(checked_payload(&payload)?, payload);
/// assert!(checked_payload(&Term::from(1)).is_err());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// See [`PayloadFault`](super::PayloadFault).
pub fn checked_payload(payload: &Term) -> Result<Term, PayloadError> {
    checked(payload, Keys::AsTheyAre)
}
