//! The allocator of the command. A node runs for months, and must give back the memory of a burst: glibc's allocator keeps it.

#[cfg(all(feature = "jemalloc", target_os = "linux", target_env = "gnu"))]
mod allocator {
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
}

/// Lets a thread return unused memory to the system after some seconds. Commands that end soon do without it: it takes time to start.
pub(crate) fn release_in_background() {
    #[cfg(all(feature = "jemalloc", target_os = "linux", target_env = "gnu"))]
    allocator::release_in_background();
}
