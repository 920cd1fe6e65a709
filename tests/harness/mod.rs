//! The two places where tests start nodes: [`Loopback`], which needs no root, and a [`Network`] of
//! namespaces. The crate `interop` provides the processes.

mod differential;
mod loopback;
mod network;

use interop::Missing;

pub(crate) use differential::{Report, pick, restart, with_seeds};
pub(crate) use loopback::Loopback;
pub(crate) use network::{
    COOKIE, ENCRYPTED, EPMD_PORT, GUEST, Gossip, LIMIT, LONG_LIMIT, Network, SECRET, is_event,
    lists, logged_nothing, ready,
};

/// Runs `test` with `ground`, or reports that the test is skipped, and why.
pub(crate) fn on_ground<T>(name: &str, ground: Result<T, Missing>, test: impl FnOnce(T)) {
    match ground {
        Ok(ground) => test(ground),
        Err(missing) => interop::skip(name, &missing),
    }
}

/// Lets a fixture be used as the part of the harness that it extends.
macro_rules! extends {
    ($fixture:ty, $field:ident: $base:ty) => {
        impl std::ops::Deref for $fixture {
            type Target = $base;

            fn deref(&self) -> &$base {
                &self.$field
            }
        }
    };
}
pub(crate) use extends;
