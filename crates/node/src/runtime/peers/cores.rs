//! Finds out whether a reader may look for an answer without sleeping, which keeps a core busy.

use std::fs;
use std::num::NonZero;
use std::sync::OnceLock;
use std::thread::available_parallelism;

/// Returns false if the machine has only one core, or if a quota limits this process to less than one: the process that must
/// answer needs that core. The first call takes a dozen system calls, and the later ones none.
pub(super) fn are_to_spare() -> bool {
    static TO_SPARE: OnceLock<bool> = OnceLock::new();
    *TO_SPARE.get_or_init(look)
}

fn look() -> bool {
    let usable = available_parallelism().map_or(1, NonZero::get);
    if usable > 1 {
        return true;
    }
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let online = fs::read_to_string("/sys/devices/system/cpu/online").unwrap_or_default();
    is_pinned(&status) && has_several(&online)
}

/// Returns whether this `/proc/self/status` is that of a process that may run on one core only. If it may run on more, and
/// still only one is usable, then there is a quota.
fn is_pinned(status: &str) -> bool {
    let mask = status
        .lines()
        .find_map(|line| line.strip_prefix("Cpus_allowed:"));
    mask.is_some_and(|mask| {
        let digits = mask.chars().filter_map(|letter| letter.to_digit(16));
        digits.map(u32::count_ones).sum::<u32>() == 1
    })
}

/// Returns whether a list such as `0-3` has more than one core.
fn has_several(online: &str) -> bool {
    online.contains(['-', ','])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_is_distinguished_from_a_single_core() {
        assert!(is_pinned(
            "Name:\tbeamlink\nCpus_allowed:\t00000000,00000002\n"
        ));
        assert!(!is_pinned("Name:\tbeamlink\nCpus_allowed:\tff\n"));
        assert!(!is_pinned(""));
        assert!(has_several("0-1\n") && has_several("0,2\n") && !has_several("0\n"));
    }
}
