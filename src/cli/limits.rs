//! How large an input may be. The limits follow the memory limit of this process, because a
//! failed allocation aborts it, and in a container may kill the node beside it.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, BufRead, Read as _};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use rustix::process::{Resource, getrlimit};

/// The limit of a message if memory has none.
const LARGEST: usize = 1 << 30;

/// The directory of the control groups and the file with a group's limit: cgroup v2, and v1.
const CGROUP: [(&str, &str); 2] = [
    ("/sys/fs/cgroup", "memory.max"),
    ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
];

/// Returns the files that can limit the memory of a process, given its `/proc/self/cgroup`. A
/// container sees its own group as the root. A service of systemd is further down, and each group
/// above it can have a limit, too.
fn cgroup_files(memberships: &str) -> Vec<PathBuf> {
    let groups = memberships.lines().filter_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        matches!(controllers, "" | "memory").then_some(group)
    });
    let groups = groups.chain([""]).flat_map(|it| Path::new(it).ancestors());
    let files = |group| CGROUP.map(|(root, file)| Path::new(root).join(group).join(file));
    BTreeSet::from_iter(groups)
        .into_iter()
        .flat_map(files)
        .collect()
}

/// Returns how many bytes a message of a node may have. Its text can be six times as long, and is
/// copied twice on its way to JSON.
pub(crate) fn message() -> usize {
    static BYTES: OnceLock<usize> = OnceLock::new();
    *BYTES.get_or_init(|| {
        let limits = [Resource::As, Resource::Data].map(|resource| getrlimit(resource).current);
        let files = cgroup_files(&fs::read_to_string("/proc/self/cgroup").unwrap_or_default());
        let cgroup = files
            .iter()
            .map(|file| fs::read_to_string(file).ok()?.trim().parse().ok());
        let memory = limits.into_iter().chain(cgroup).flatten().min();
        let memory = memory.and_then(|bytes| usize::try_from(bytes).ok());
        memory.map_or(LARGEST, |bytes| LARGEST.min(bytes / 64))
    })
}

/// Returns how many terms a message may have, and how many bytes a text: each can become a term.
pub(crate) fn text() -> usize {
    message() / 16
}

/// Returns the size to which a compressed term may expand.
pub(crate) fn inflated() -> usize {
    if message() < LARGEST { text() } else { LARGEST }
}

/// Returns `more than N bytes`, and what to do if a memory limit is the reason.
pub(crate) fn exceeded(limit: usize) -> String {
    format!("more than the limit of {limit} bytes{}", advice())
}

/// Returns the end of a message that says what to do, if memory has a limit.
pub(crate) fn advice() -> &'static str {
    if message() < LARGEST {
        "; raise the memory limit of this command (ulimit -v, or its container) to allow more"
    } else {
        ""
    }
}

/// Reads all of `input`.
///
/// # Errors
/// Fails if it cannot be read, or is longer than [`text`].
pub(crate) fn read_all(input: impl BufRead) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(text() as u64 + 1).read_to_end(&mut bytes)?;
    checked(bytes, "it")
}

/// Reads a line with its newline. It is empty at the end of the input.
///
/// # Errors
/// As for [`read_all`].
pub(crate) fn read_line(input: impl BufRead) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input
        .take(text() as u64 + 1)
        .read_until(b'\n', &mut bytes)?;
    checked(bytes, "a line")
}

fn checked(bytes: Vec<u8>, what: &str) -> io::Result<Vec<u8>> {
    if bytes.len() > text() {
        return Err(io::Error::other(format!("{what} has {}", exceeded(text()))));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limits_of_the_own_group_and_those_above_it_count() {
        let files = cgroup_files("3:cpu:/other\n4:memory:/old\n0::/system.slice/backup.service\n");
        let has = |file: &str| files.contains(&Path::new("/sys/fs/cgroup").join(file));
        assert!(has("system.slice/backup.service/memory.max") && has("system.slice/memory.max"));
        assert!(has("memory/old/memory.limit_in_bytes") && !has("other/memory.max"));
        assert!(cgroup_files("").contains(&"/sys/fs/cgroup/memory.max".into()));
    }
}
