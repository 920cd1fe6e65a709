//! Decides what follows if the names of the cluster are long and ours is short, or the other way
//! round.
//!
//! A BEAM never dials a node of the other form, and logs an error each time that it is asked to.
//! But it accepts and lists such a node if that node dials. So the wrong form keeps nobody out.
//! Anybody can send a heartbeat under any name, so only a BEAM that has proven the cookie counts.

use std::fmt;
use std::time::Duration;

use crate::NodeName;
use crate::dist::Flags;
use crate::otp::erpc::{self, Request, RpcError};
use crate::resolve::own_address;
use crate::runtime::Runtime;
use crate::term::Term;

/// How long a peer may take to say what it is.
const LIMIT: Duration = Duration::from_secs(2);

/// What this node does about the form of its name, short or long. Each variant holds the BEAM whose
/// name has decided that.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NameForm {
    /// BEAMs can dial this node.
    Fits(NodeName),
    /// This node restarts under a name with the same form as that BEAM's, before any node lists it.
    Rename(NodeName),
    /// This node keeps its name, and dials the BEAMs itself.
    DialOnly(NodeName),
}

impl NameForm {
    /// Compares the form of the name `own` with those of `beams`, which have proven the cookie.
    /// Returns `None` if there are no BEAMs. `is_open` says whether our name may still change.
    pub(crate) fn decide(own: &NodeName, is_open: bool, beams: &[NodeName]) -> Option<NameForm> {
        let with_form = |is_long| beams.iter().find(|beam| beam.is_long() == is_long).cloned();
        let (same, other) = (with_form(own.is_long()), with_form(!own.is_long()));
        match (same, other, is_open) {
            (None, None, _) => None,
            // Keep our name if any BEAM has its form. If other BEAMs have the other form, no name
            // would suit all of them.
            (Some(same), _, _) => Some(NameForm::Fits(same)),
            (None, Some(other), true) => Some(NameForm::Rename(other)),
            (None, Some(other), false) => Some(NameForm::DialOnly(other)),
        }
    }
}

/// Returns whether the connected `peer` is a BEAM, and not a guest or a node in C or Java.
pub(crate) async fn is_beam(over: &Runtime, peer: &NodeName) -> Result<bool, RpcError> {
    // A peer without the flag `SPAWN` is not a BEAM, because every BEAM runs functions for others.
    if !over.peer_can(peer.atom(), Flags::SPAWN) {
        return Ok(false);
    }
    let request = Request::of(peer, ("erlang", "system_info"), vec![Term::atom("machine")]);
    Ok(erpc::call(over, request.timeout(LIMIT)).await? != Term::charlist("beamlink"))
}

/// Writes the warning for [`NameForm::DialOnly`].
pub(super) fn warn(f: &mut fmt::Formatter<'_>, own: &NodeName, beam: &NodeName) -> fmt::Result {
    let address = beam.host().parse().ok().and_then(own_address);
    let (theirs, ours, host) = match (beam.is_long(), address) {
        (true, Some(address)) => ("long", "short", address.to_string()),
        (true, None) => ("long", "short", "HOST.DOMAIN".to_owned()),
        (false, _) => ("short", "long", "HOST".to_owned()),
    };
    write!(
        f,
        "{beam} has a {theirs} name, and this node ({own}) a {ours} one, so BEAMs cannot dial it, \
         and it dials them instead; a BEAM that joins later misses the global names of its \
         processes; to change that, set --name or BEAMLINK_NAME to {}@{host}",
        own.name()
    )
}

#[cfg(test)]
mod tests {
    use super::NameForm::{DialOnly, Fits, Rename};
    use super::*;
    use crate::cluster::Event;

    fn name(text: &str) -> NodeName {
        text.parse().unwrap()
    }

    #[test]
    fn only_an_open_name_changes_and_only_if_no_beam_has_its_form() {
        let (short, long, address, ipv6) = ("a@h", "a@h.lan", "a@10.0.0.1", "a@fd00::1");
        let cases: [(&str, bool, &[&str], Option<NameForm>); 11] = [
            ("own@h", true, &[], None),
            ("own@h", false, &[], None),
            ("own@h", true, &[short], Some(Fits(name(short)))),
            ("own@h.lan", false, &[address], Some(Fits(name(address)))),
            ("own@h", true, &[long], Some(Rename(name(long)))),
            ("own@h", true, &[ipv6], Some(Rename(name(ipv6)))),
            ("own@10.0.0.2", true, &[short], Some(Rename(name(short)))),
            ("own@h", false, &[address], Some(DialOnly(name(address)))),
            ("own@h.lan", false, &[short], Some(DialOnly(name(short)))),
            ("own@h", true, &[long, short], Some(Fits(name(short)))),
            ("own@h", true, &[short, long], Some(Fits(name(short)))),
        ];
        for (own, is_open, beams, expected) in cases {
            let proven = Vec::from_iter(beams.iter().copied().map(name));
            let decided = NameForm::decide(&name(own), is_open, &proven);
            assert_eq!(decided, expected, "{own}, open: {is_open}, {beams:?}");
        }
    }

    #[test]
    fn the_warning_ends_with_a_name_of_the_other_form() {
        for (own, beam, advised) in [
            ("a@h", "b@127.0.0.1", "a@127.0.0.1"),
            ("a@h", "b@h.lan", "a@HOST.DOMAIN"),
            ("a@h.lan", "b@h", "a@HOST"),
        ] {
            let (own, node) = (name(own), name(beam));
            let warning = Event::OtherNameForm { node, own }.to_string();
            assert!(warning.ends_with(advised), "{warning}");
        }
    }
}
