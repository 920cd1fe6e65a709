//! Settings of the application kernel that should be the same on all nodes.

use super::majority::{differing, each};
use crate::code::Code;
use crate::finding::Finding;
use crate::survey::{Facts, Survey};

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let all = &survey.nodes;
    let ticktimes = each(all, |facts| facts.net_ticktime);
    let seconds = |seconds: &i64| format!("{seconds} s");
    let mut found = differing(
        survey,
        ticktimes,
        |_| Code::TicktimeDiffers,
        "net_ticktime",
        seconds,
    );
    // Compare these settings only among BEAMs, because other kinds of nodes do not have them.
    let set = |value: fn(&Facts) -> &Option<String>, default: &'static str| {
        each(all, move |facts| {
            let value = value(facts).clone();
            facts
                .is_beam()
                .then(|| value.unwrap_or_else(|| default.to_owned()))
        })
    };
    // If `prevent_overlapping_partitions` is not set, assume `true`, which is the default since OTP
    // 25 (OTP-17934).
    let overlap = set(|facts| &facts.prevent_overlapping_partitions, "true");
    let connect_all = set(|facts| &facts.connect_all, "true");
    for (values, what) in [
        (overlap, "prevent_overlapping_partitions"),
        (connect_all, "connect_all"),
    ] {
        found.extend(differing(
            survey,
            values,
            |_| Code::KernelDiffers,
            what,
            String::clone,
        ));
    }
    found
}
