//! The memory limit of this program, from which a node derives its default size limits.
//!
//! A failed allocation aborts a program, and running out of memory in a container may also kill a
//! BEAM in that container. Each queue and each message may therefore use only a fraction of the
//! memory limit, which is the lowest of `ulimit -v`, `ulimit -d` and the cgroup's limit.
//! `docs/OPERATIONS.md` lists the fractions.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use rustix::process::{Resource, getrlimit};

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

/// Returns the memory limit in bytes divided by `parts`, but no more than `most`. The limit is read
/// only once. Without one, the result is `most`.
///
/// ```
/// let cache_bytes = beamlink::runtime::memory::share(8, 64 << 20);
/// assert!(cache_bytes <= 64 << 20);
/// ```
pub fn share(parts: usize, most: usize) -> usize {
    static LIMIT: LazyLock<Option<usize>> = LazyLock::new(|| {
        let limits = [Resource::As, Resource::Data].map(|resource| getrlimit(resource).current);
        let files = cgroup_files(&fs::read_to_string("/proc/self/cgroup").unwrap_or_default());
        let read = |file| fs::read_to_string(file).ok()?.trim().parse().ok();
        let limits = limits.into_iter().chain(files.iter().map(read));
        limits.flatten().min()?.try_into().ok()
    });
    LIMIT.map_or(most, |bytes| most.min(bytes / parts.max(1)))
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
