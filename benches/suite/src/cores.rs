//! Which core a process runs on: it inherits that from the thread that starts it.

/// The core of the side that answers or receives.
pub(crate) const FAR: usize = 0;
/// The core of the side that calls, sends, or works alone.
pub(crate) const NEAR: usize = 1;

/// Runs `start` on one core, so that what it starts has this core and no other. A BEAM and tokio then have one scheduler.
#[cfg(target_os = "linux")]
pub(crate) fn on<T>(core: usize, start: impl FnOnce() -> T) -> T {
    use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
    use nix::unistd::Pid;

    let this = Pid::from_raw(0);
    let Ok(before) = sched_getaffinity(this) else {
        return start();
    };
    let mut one = CpuSet::new();
    // On a machine with one core all share it, and the figures say so by their height.
    let _ = one.set(core).and_then(|()| sched_setaffinity(this, &one));
    let started = start();
    let _ = sched_setaffinity(this, &before);
    started
}

/// Runs `start` on any core: other systems have no `sched_setaffinity`.
#[cfg(not(target_os = "linux"))]
pub(crate) fn on<T>(_core: usize, start: impl FnOnce() -> T) -> T {
    start()
}
