//! A CPU quota for one process, as a container has it.

use std::fs;
use std::path::{Path, PathBuf};

use interop::Missing;

const PERIOD_MICROS: u32 = 100_000;

/// A cgroup with one process. Dropping it frees the process, and removes the cgroup.
pub(crate) struct Quota {
    group: PathBuf,
}

impl Quota {
    /// Limits the process `pid` to this percentage of one core.
    pub(crate) fn set(pid: u32, percent: u32) -> Result<Quota, Missing> {
        let micros = PERIOD_MICROS / 100 * percent;
        let (root, file, limit) = match Path::new("/sys/fs/cgroup/cpu/cpu.cfs_quota_us").exists() {
            true => ("/sys/fs/cgroup/cpu", "cpu.cfs_quota_us", micros.to_string()),
            false => (
                "/sys/fs/cgroup",
                "cpu.max",
                format!("{micros} {PERIOD_MICROS}"),
            ),
        };
        let group = Path::new(root).join(format!("beamlink-quota-{pid}"));
        let missing = |error| Missing(format!("a CPU quota needs root and cgroups: {error}"));
        fs::create_dir(&group).map_err(missing)?;
        let quota = Quota { group };
        fs::write(quota.group.join(file), limit).map_err(missing)?;
        fs::write(quota.group.join("cgroup.procs"), pid.to_string()).map_err(missing)?;
        Ok(quota)
    }
}

impl Drop for Quota {
    fn drop(&mut self) {
        // The process may have crashed, or have started others.
        let members = fs::read_to_string(self.group.join("cgroup.procs")).unwrap_or_default();
        for pid in members.lines() {
            let _ = fs::write(self.group.with_file_name("cgroup.procs"), pid);
        }
        let _ = fs::remove_dir(&self.group);
    }
}
