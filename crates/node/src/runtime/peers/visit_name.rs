//! The names of visits: `remsh0` to `remsh15`, and then `remsh32` to `remsh255`.
//!
//! Libraries that also watch hidden nodes (Cachex, libring, Swarm) exclude names that begin with `remsh`, as remote shells
//! have them. A BEAM keeps the atom of each name forever, so the first 16 are preferred.
//! A visit that reconnects keeps its name, so it takes a [large number](Claim::lasting).

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::ops::Range;

use crate::NodeName;

/// The number of preferred names.
const NAMES: u16 = 16;

/// The numbers of the other names. Those in between belong to the hidden nodes of guests.
const OTHERS: Range<u16> = 32..256;

/// The lowest number in the name of a visit that reconnects. Such numbers lie between `LASTING` and
/// twice that value.
const LASTING: u64 = 1_000_000_000_000;

/// Returns the numbers of all names in the order in which a connection from the local port `port` tries them.
///
/// The kernel assigns these ports in steps of two or one. So visits at the same time, or one after the other, rarely begin
/// with the same name.
pub(super) fn numbers(port: u16) -> impl Iterator<Item = u16> {
    let first = port / 2 + port % 2 * (NAMES / 2);
    (0..NAMES).map(move |at| (first + at) % NAMES).chain(OTHERS)
}

/// Keeps the other visits of this machine from using the same name at the same node, until it is dropped.
///
/// If two nodes shake hands with a BEAM under one name at the same time, it drops the first one, even if that one
/// believes that it is connected, and logs an error.
#[derive(Debug)]
pub(crate) struct Claim {
    _lock: Option<lock::Lock>,
}

impl Claim {
    /// Claims the name `number` at `peer`. Returns `None` if another visit has it.
    pub(super) fn take(peer: &NodeName, number: u16) -> Option<Claim> {
        match lock::take(hash(peer.as_str()), number) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => None,
            // If the lock fails for another reason, use the name without a lock. The peer still
            // refuses most names that are in use.
            lock => Some(Claim { _lock: lock.ok() }),
        }
    }

    /// Claims a number for the name of a visit that reconnects. No other visit has this number,
    /// unless it runs on a live clone of this machine.
    ///
    /// A program that restarts gets the same number again, so that a crash loop does not fill the
    /// peer's atom table. If no lock is available, the number is random, because only that is safe
    /// without a lock.
    pub(crate) fn lasting() -> (u64, Claim) {
        let is_taken = |error: &io::Error| error.kind() == io::ErrorKind::AddrInUse;
        let locked = lock::scope().and_then(|scope| {
            let mut locks = (0..=u16::MAX).map(|slot| (slot, lock::take(hash(&scope), slot)));
            let (slot, lock) = locks.find(|(_, lock)| !lock.as_ref().is_err_and(is_taken))?;
            Some((hash((scope, slot)), lock.ok()?))
        });
        locked.map_or_else(Claim::random, |(number, lock)| {
            (LASTING + number % LASTING, Claim { _lock: Some(lock) })
        })
    }

    /// Returns a random number for the name of a visit that reconnects. Such a number needs no
    /// lock.
    pub(crate) fn random() -> (u64, Claim) {
        let number = rand::random_range(LASTING..2 * LASTING);
        (number, Claim { _lock: None })
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The lock is a socket with an abstract address: only one process can have it, it needs no file, and it ends with the process.
#[cfg(any(target_os = "linux", target_os = "android"))]
mod lock {
    #[cfg(target_os = "android")]
    use std::os::android::net::SocketAddrExt;
    #[cfg(target_os = "linux")]
    use std::os::linux::net::SocketAddrExt;
    use std::os::unix::net::{SocketAddr, UnixDatagram};
    use std::{fs, io};

    pub(super) type Lock = UnixDatagram;

    /// Returns a string that identifies this boot of the kernel and this network namespace. Two
    /// processes get the same string only if they see the same locks.
    pub(super) fn scope() -> Option<String> {
        let kernel = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
        let namespace = fs::read_link("/proc/thread-self/ns/net").ok()?;
        Some(format!("{kernel}{}", namespace.display()))
    }

    /// Takes the lock for `key` and `number`, or fails with `AddrInUse` if it is held. `key` is a
    /// hash rather than a name, because a socket address has at most 107 bytes.
    pub(super) fn take(key: u64, number: u16) -> io::Result<Lock> {
        let address = format!("beamlink-visit-{key:x}-{number}");
        UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(address)?)
    }
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
mod lock {
    use std::io;

    pub(super) type Lock = ();

    pub(super) fn scope() -> Option<String> {
        None
    }

    pub(super) fn take(_: u64, _: u16) -> io::Result<Lock> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_connection_begins_with_another_name_and_tries_them_all() {
        for step in [1, 2] {
            let firsts = (0..NAMES).filter_map(|at| numbers(40_000 + at * step).next());
            let mut firsts: Vec<u16> = firsts.collect();
            firsts.sort_unstable();
            assert_eq!(firsts, (0..NAMES).collect::<Vec<_>>(), "steps of {step}");
        }
        let mut all: Vec<u16> = numbers(u16::MAX).collect();
        all.sort_unstable();
        assert_eq!(all, (0..NAMES).chain(OTHERS).collect::<Vec<_>>());
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_name_is_claimed_once_at_each_node() {
        let [one, other] = ["claim_one@h", "claim_other@h"].map(|name| name.parse().unwrap());
        let held = Claim::take(&one, 3);
        assert!(held.is_some() && Claim::take(&one, 3).is_none());
        assert!(Claim::take(&one, 4).is_some() && Claim::take(&other, 3).is_some());
        drop(held);
        assert!(Claim::take(&one, 3).is_some());
    }
}
