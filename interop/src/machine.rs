//! Checks for the resources that only some tests need, and that some machines lack.

use std::net::{Ipv6Addr, UdpSocket};

use nix::sys::resource::{Resource, getrlimit, setrlimit};

use crate::skip::{Missing, OrBroken as _};

/// The number of file descriptors to reserve for the other tests that run in the same process.
const OTHER_FILES: u64 = 256;
/// A soft limit on open files that is enough for all tests at once. We do not simply use the hard
/// limit, because it can be a billion. A BEAM that inherited that as its soft limit would allocate
/// gigabytes for its ports.
const ALL_FILES: u64 = 8192;

/// Raises the soft limit of this process, so that the test can open `count` files.
///
/// # Errors
/// Fails if the hard limit is too low.
pub fn allow_open_files(count: u64) -> Result<(), Missing> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).or_broken("getrlimit");
    if hard < count + OTHER_FILES {
        let reason = format!("the hard limit of {hard} open files is too low (ulimit -Hn)");
        return Err(Missing(reason));
    }
    setrlimit(Resource::RLIMIT_NOFILE, ALL_FILES.clamp(soft, hard), hard).or_broken("setrlimit");
    Ok(())
}

/// Checks that the network namespace of this thread has the address `::1`.
///
/// # Errors
/// Fails if IPv6 is off.
pub fn ipv6() -> Result<(), Missing> {
    match UdpSocket::bind((Ipv6Addr::LOCALHOST, 0)) {
        Ok(_) => Ok(()),
        Err(error) => Err(Missing(format!("IPv6 is off: cannot bind ::1: {error}"))),
    }
}
