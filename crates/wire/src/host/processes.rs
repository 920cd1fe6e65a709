//! I/O: finds the BEAMs that run on this host.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// Returns the command lines, as their words, of all processes that may be BEAMs and have the
/// network of this one. `proc` is `/proc`. Containers on this host are other hosts to a node.
pub fn command_lines(proc: &Path) -> Vec<(u32, Vec<String>)> {
    let processes = std::fs::read_dir(proc).into_iter().flatten().flatten();
    let network = |process: &Path| std::fs::read_link(process.join("ns/net"));
    let own = network(&proc.join("thread-self"));
    let devices = |process: &Path| Some(process.join("net/dev").metadata().ok()?.ino());
    let is_root = rustix::process::geteuid().is_root();
    let is_here = |process: &Path| match (&own, network(process)) {
        (Ok(own), Ok(other)) => *own == other,
        // We may not read the network namespace of another user's process. Compare the inodes of
        // `net/dev` instead, because each namespace has its own.
        (Ok(_), Err(_)) if !is_root => devices(process) == devices(&proc.join("thread-self")),
        _ => true,
    };
    let command = |process: std::fs::DirEntry| {
        let number = process.file_name().to_str()?.parse().ok()?;
        let process = process.path();
        // Skip processes with only one thread, because a BEAM has several. The link count of `task`
        // is the number of threads plus two. This one `stat` rules out most processes, which
        // matters because every beamlink command scans them all.
        let threads = process.join("task").metadata();
        if threads.is_ok_and(|threads| threads.nlink() == 3) {
            return None;
        }
        let command = std::fs::read(process.join("cmdline")).ok()?;
        is_here(&process).then(|| (number, words(&command)))
    };
    processes.filter_map(command).collect()
}

/// Splits the content of `/proc/PID/cmdline`.
pub(super) fn words(command: &[u8]) -> Vec<String> {
    let words = command
        .strip_suffix(b"\0")
        .unwrap_or(command)
        .split(|byte| *byte == 0);
    words
        .map(|word| String::from_utf8_lossy(word).into_owned())
        .collect()
}
