//! The allocator of the command. A node runs for months, and must give back the memory of a burst: glibc's allocator keeps it.

use std::env;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use rustix::process::{Resource, getrlimit};

#[cfg(all(feature = "jemalloc", target_os = "linux", target_env = "gnu"))]
mod allocator {
    use tikv_jemalloc_ctl::{background_thread, max_background_threads};
    use tikv_jemallocator::Jemalloc;

    #[global_allocator]
    static ALLOCATOR: Jemalloc = Jemalloc;

    pub(super) fn release_in_background() {
        // Start jemalloc's background thread. Without it, jemalloc returns unused memory to the
        // system only while the program allocates other memory. Allow only one such thread: if
        // jemalloc cannot start another, it retries in a loop, and writes to stderr each time.
        let started = max_background_threads::write(1).and(background_thread::write(true));
        if let Err(error) = started {
            tracing::debug!(%error, "unused memory will be released late");
        }
    }
}

/// Lets a thread return unused memory to the system after some seconds. Commands that end soon do without it: it takes time to start.
pub(crate) fn release_in_background() {
    #[cfg(all(feature = "jemalloc", target_os = "linux", target_env = "gnu"))]
    allocator::release_in_background();
}

/// Returns freed memory to the system at once. jemalloc otherwise keeps it for seconds, and a run
/// of large events then takes several times the memory of one.
///
/// The program starts again in the same process, so call this before it reads or writes anything.
pub(crate) fn release_at_once() {
    #[cfg(all(feature = "jemalloc", target_os = "linux", target_env = "gnu"))]
    restart_with("_RJEM_MALLOC_CONF", "dirty_decay_ms:0");
}

/// Turns transparent huge pages off for this process and its children. Where the kernel uses them
/// unasked, the stack and the arena of each thread would take 2 MiB each.
pub(crate) fn refuse_huge_pages() {
    // Ignore the error of a sandbox that forbids the call. The command then only needs more memory.
    #[cfg(target_os = "linux")]
    let _ = nix::sys::prctl::set_thp_disable(true);
}

/// Keeps glibc from reserving 64 MiB for each thread if the address space has a limit. It does so
/// even beside jemalloc, which can leave nothing for messages. The program then starts again.
pub(crate) fn save_address_space() {
    if cfg!(target_env = "gnu") && getrlimit(Resource::As).current.is_some() {
        restart_with("MALLOC_ARENA_MAX", "1");
    }
}

/// Starts the program again in this process, unless `variable` is set. Allocators read their
/// variables before `main`, and changing a setting later needs unsafe code.
fn restart_with(variable: &str, value: &str) {
    if let (None, Ok(program)) = (env::var_os(variable), env::current_exe()) {
        // `exec` returns only if it fails. Ignore that error, and continue with the allocator's
        // default setting.
        let _ = Command::new(program)
            .args(env::args_os().skip(1))
            .env(variable, value)
            .exec();
    }
}
