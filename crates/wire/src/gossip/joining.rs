//! I/O: finds out which multicast groups can be joined without effect on the nodes of this host.
//!
//! A socket that is bound to 0.0.0.0, as libcluster's is, receives datagrams for every group that any socket of the host has
//! joined (IP_MULTICAST_ALL, ip(7)). So the nodes beside us would hear a group that we join, and dial its senders.

use std::net::Ipv4Addr;

use crate::proc_net::{self, SocketLine};

/// What happens to the nodes of this host if we listen to a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Joining {
    /// Nothing: there are none, or it is not a multicast group.
    Free,
    /// Nothing, if we do not join it ourselves. We receive what other sockets of the host have joined.
    Done,
    /// They would hear nodes of other clusters.
    Harmful,
}

/// The groups that are joined on this host, and whether a socket hears them all.
#[derive(Debug)]
pub struct Groups {
    joined: Vec<(String, Ipv4Addr)>,
    is_shared: bool,
}

impl Groups {
    /// Reads the current groups, for nodes that gossip on one of these ports. The sockets of a guest that hears several groups
    /// are bound to the groups themselves, and join none if a socket hears them all. So these groups were joined by others.
    pub fn look(ports: &[u16]) -> Groups {
        Groups {
            joined: proc_net::memberships(),
            is_shared: hearing_all(ports).next().is_some(),
        }
    }

    /// Returns what joining `group` would do to the other sockets of this host.
    pub fn joining(&self, group: Ipv4Addr) -> Joining {
        let is_joined = || self.joined.iter().any(|(_, joined)| *joined == group);
        match group.is_multicast() && self.is_shared {
            false => Joining::Free,
            true if is_joined() => Joining::Done,
            true => Joining::Harmful,
        }
    }

    /// Returns whether the group is joined on that interface.
    pub fn is_joined_on(&self, interface: &str, group: Ipv4Addr) -> bool {
        let mut joined = self.joined.iter();
        joined.any(|(name, joined)| name == interface && *joined == group)
    }
}

/// The sockets on these ports that hear all groups of this host.
fn hearing_all(ports: &[u16]) -> impl Iterator<Item = SocketLine> {
    let sockets = proc_net::sockets("udp").into_iter();
    sockets.filter(|line| line.local.ip().is_unspecified() && ports.contains(&line.local.port()))
}

/// Looks at [`Groups`] again and again for a guest that is bound to all addresses itself.
#[derive(Debug, Default)]
pub(super) struct Watch {
    /// The inodes of the sockets that the last call of `look` found.
    sockets: Vec<u64>,
    is_shared: bool,
}

impl Watch {
    /// As [`Groups::look`]. Sockets of guests do not count, as far as we may see whose they are: a guest hears only its own
    /// groups.
    pub(super) fn look(&mut self, port: u16) -> Groups {
        let mut sockets: Vec<u64> = hearing_all(&[port]).map(|line| line.inode).collect();
        sockets.sort_unstable();
        // Find out who owns the sockets only if they have changed, because that needs a scan of all
        // processes.
        if sockets != self.sockets {
            self.is_shared = !sockets.iter().copied().all(is_of_guest);
            self.sockets = sockets;
        }
        Groups {
            joined: proc_net::memberships(),
            is_shared: self.is_shared,
        }
    }
}

fn is_of_guest(socket: u64) -> bool {
    let holders = proc_net::holders(&[socket]);
    let is_guest = |holder: &proc_net::Holder| {
        holder.pid == std::process::id() || holder.program == "beamlink"
    };
    !holders.is_empty() && holders.iter().all(is_guest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gossip::{Gossip, GossipSocket};

    const OURS: Ipv4Addr = Ipv4Addr::new(239, 255, 0, 1);
    const OTHER: Ipv4Addr = Ipv4Addr::new(233, 252, 1, 32);

    #[test]
    fn no_group_is_joined_that_a_node_here_would_hear_of() {
        let joining = |is_shared, group| {
            let joined = vec![("eth0".to_owned(), OURS)];
            Groups { joined, is_shared }.joining(group)
        };
        assert_eq!(joining(true, OURS), Joining::Done);
        assert_eq!(joining(true, OTHER), Joining::Harmful);
        assert_eq!(joining(true, Ipv4Addr::BROADCAST), Joining::Free);
        assert_eq!(joining(false, OTHER), Joining::Free);
    }

    /// As `/proc/net` shows them to a guest that may not see the processes of the other.
    #[test]
    fn a_guest_that_hears_several_groups_is_not_taken_for_a_beam() {
        let settings = Gossip::default().multicast_addr(OURS).port(0);
        let socket = GossipSocket::open_with(&settings, &[OTHER]).unwrap();
        assert!(!Groups::look(&[socket.port()]).is_shared);
    }

    #[test]
    fn who_is_bound_to_all_addresses_is_seen() {
        let socket = std::net::UdpSocket::bind("0.0.0.0:0").unwrap();
        let port = socket.local_addr().unwrap().port();
        assert!(Groups::look(&[9, port]).is_shared);
        drop(socket);
        let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        assert!(!Groups::look(&[socket.local_addr().unwrap().port()]).is_shared);
    }
}
