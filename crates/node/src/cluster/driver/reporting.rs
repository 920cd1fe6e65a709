//! Tells the user of the node what happens: as events, and in the log.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use super::Driver;
use crate::cluster::Event;
use crate::cluster::notice::Notice;
use crate::gossip::{Gossip, VerdictKind};
use crate::log;
use crate::resolve::own_address;
use crate::term::{escape_if, is_hidden};
use crate::throttle::Throttle;

/// How long discovery may find nobody before that is reported. libcluster's nodes send a heartbeat
/// at least every 5 s, and lists are read as often.
pub(super) const SILENCE: Duration = Duration::from_secs(10);

/// A node that comes and goes without a pause must not fill the disk. A thousand nodes may come at
/// once.
static LOGGED: Throttle = Throttle::with_most(2_000);

impl Driver {
    /// Logs `event`, and sends it to the streams of events.
    pub(super) fn tell(&mut self, event: Event) {
        let is_worth_a_line = match event {
            // The parent's cluster logs its own members, and the follower warns of a missing one.
            Event::Up { .. } | Event::Down { .. } | Event::Refused { .. } => !self.is_supervised,
            // One warning has the fix for the whole cluster.
            Event::ExEsdbDefect { .. } => !std::mem::replace(&mut self.is_defect_logged, true),
            _ => true,
        };
        if is_worth_a_line {
            write(&self.wording.notice(event.clone()));
        }
        self.shared.tell(event);
    }

    /// Warns if discovery has found nobody, which a user would take for a cluster without nodes.
    pub(super) fn warn_of_silence(&self) {
        let heard = self.shared.traffic().datagrams();
        let strategies = self.discovering.views();
        // The network brings our own heartbeats back to us.
        let has_found = heard.total() > heard.of(VerdictKind::OwnEcho)
            || strategies.iter().any(|strategy| !strategy.nodes.is_empty())
            || *self.shared.count().borrow() > 0;
        if has_found || strategies.is_empty() {
            return;
        }
        let names = Vec::from_iter(strategies.into_iter().map(|strategy| strategy.name));
        let others = self.gossip.as_ref().map(unheard_networks);
        let networks: String = (others.iter().flatten())
            .map(|own| {
                format!(
                    "if they are on the network of {own}, set --multicast-if or \
                     BEAMLINK_MULTICAST_IF to {own}; "
                )
            })
            .collect();
        log!(
            warn,
            "no node was found by {} in {} s: if the nodes find each other in another way, name \
             one (--peer NODE) or that way (--discover); {networks}otherwise run `beamlink \
             doctor{}` to find out why",
            names.join(", "),
            SILENCE.as_secs(),
            self.wording.command_flags
        );
    }
}

/// Writes `notice` to the log, unless very much happens.
pub(super) fn write(notice: &Notice) {
    let Some(withheld) = LOGGED.pass() else {
        return;
    };
    // The line has text from peers, and the subscriber of a program may print it as it is.
    let line = notice.to_string();
    let line = escape_if(&line, is_hidden);
    match notice {
        Notice::Ready { .. }
        | Notice::Nodeup { .. }
        | Notice::Nodedown { .. }
        | Notice::Visible { .. } => log!(info, withheld, "{line}"),
        _ => log!(warn, withheld, "{line}"),
    }
}

/// Returns the addresses of this host on the first few networks that its multicast does not reach.
/// Like libcluster, we use only the interface of the kernel's route to the group.
fn unheard_networks(gossip: &Gossip) -> Vec<Ipv4Addr> {
    const MOST: usize = 3;
    let is_chosen = gossip.multicast_if.is_some() || !gossip.if_addr.is_unspecified();
    if is_chosen || !gossip.multicast_addr.is_multicast() {
        return Vec::new();
    }
    let routed = own_address(gossip.multicast_addr.into());
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    let usable = |interface: &if_addrs::Interface| match interface.ip() {
        IpAddr::V4(own) if !own.is_loopback() && interface.is_oper_up() => Some(own),
        _ => None,
    };
    let addresses = interfaces.iter().filter_map(usable);
    let unheard = addresses.filter(|own| routed != Some((*own).into()));
    unheard.take(MOST).collect()
}
