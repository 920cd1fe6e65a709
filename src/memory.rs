//! The allocator of the command. A node runs for months, and must give back the memory of a burst: glibc's allocator keeps it.

#[cfg(all(feature = "jemalloc", target_os = "linux", target_env = "gnu"))]
mod allocator {
    use std::env;
    use std::os::unix::process::CommandExt as _;
    use std::process::Command;

    use tikv_jemalloc_ctl::background_thread;
    use tikv_jemallocator::Jemalloc;

    #[global_allocator]
    static ALLOCATOR: Jemalloc = Jemalloc;

    pub(super) fn release_in_background() {
        // Without the thread, unused memory is given back only while other memory is allocated.
        if let Err(error) = background_thread::write(true) {
            tracing::debug!(%error, "unused memory will be released late");
        }
    }

    pub(super) fn release_at_once() {
        // jemalloc reads this variable before `main`. Changing the setting later needs unsafe code.
        const SETTINGS: &str = "_RJEM_MALLOC_CONF";
        if let (None, Ok(program)) = (env::var_os(SETTINGS), env::current_exe()) {
            let mut again = Command::new(program);
            // It returns only if it fails, and the command then runs with the usual setting.
            let _ = again
                .args(env::args_os().skip(1))
                .env(SETTINGS, "dirty_decay_ms:0")
                .exec();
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
    allocator::release_at_once();
}
