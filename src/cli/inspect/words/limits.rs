//! The words for what is about to run out.

use beamlink::probe::{Group, Problem, Resource};

use super::{Here, Parts, live, restart};
use crate::cli::inspect::account::{bytes, group, percent};
use crate::cli::units::time;

const NEAR: &str = "Near a limit";

fn ports(owners: &[Group]) -> Option<String> {
    let owner = owners.first().filter(|it| it.count >= 10)?;
    let (count, name, example) = (owner.count, &owner.name, &owner.example);
    Some(format!(
        "about {count} ports belong to {name}, such as {example}"
    ))
}

impl Here<'_> {
    pub(super) fn limit(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Limit {
            resource,
            usage,
            per_second,
            seconds_left,
            spawner,
            owners,
            ..
        } = problem
        else {
            return None;
        };
        let one = self.look_at(owners);
        let (what, owner, remedy) = match resource {
            Resource::Processes => (
                "processes",
                owners
                    .first()
                    .map(|it| format!("the most numerous are {}", group(it))),
                format!("find out why they do not exit: {one}. The flag +P raises the limit"),
            ),
            Resource::Ports => (
                "ports",
                ports(owners),
                format!("find out why they stay open: {one}. The flag +Q raises the limit"),
            ),
            Resource::Atoms => (
                "atoms",
                None,
                format!(
                    "restart the node before it crashes, and find the code that creates \
                             atoms: on OTP 27 or later, run {}. The flag +t raises the limit",
                    self.command("trace", " erlang:binary_to_atom erlang:list_to_atom")
                ),
            ),
        };
        let (count, limit, share) = (usage.count, usage.limit, percent(usage.share()));
        let mut seen = vec![format!("{count} of {limit} {what} are in use ({share})")];
        seen.push(match seconds_left {
            Some(left) => format!(
                "growing by {per_second:.1} per second, the limit is reached in {}",
                time(*left)
            ),
            None => "the number is not growing".to_owned(),
        });
        seen.extend(owner);
        let spawned = |it| format!("{} has spawned most of the new ones", self.shown(it));
        seen.extend(spawner.as_ref().map(spawned));
        let title = if usage.share() < 0.5 {
            "Growing towards a limit"
        } else {
            NEAR
        };
        Some((title, seen, restart(remedy)))
    }

    pub(super) fn descriptors(&self, problem: &Problem) -> Option<Parts> {
        let Problem::Descriptors { usage, owners, .. } = problem else {
            return None;
        };
        let (count, limit, share) = (usage.count, usage.limit, percent(usage.share()));
        let head = format!("{count} of {limit} file descriptors are open ({share})");
        let owners = if 2 * owners.iter().map(|it| it.count).sum::<u64>() > count {
            &owners[..]
        } else {
            &[]
        };
        let find = match owners {
            [] => "most are not sockets, so list /proc/PID/fd on the node's host".to_owned(),
            _ => format!("find out why they stay open: {}", self.look_at(owners)),
        };
        let remedy = format!("{find}. To allow more, restart with a higher ulimit -n");
        Some((
            NEAR,
            [head].into_iter().chain(ports(owners)).collect(),
            restart(remedy),
        ))
    }

    pub(super) fn memory_limit(&self, problem: &Problem) -> Option<Parts> {
        let Problem::MemoryLimit {
            usage,
            seconds_left,
            is_machine,
            ..
        } = problem
        else {
            return None;
        };
        let whole = if *is_machine { "machine" } else { "container" };
        let (used, limit) = (bytes(usage.count), bytes(usage.limit));
        let head = format!("the {whole} uses {used} of its {limit} of memory");
        let left = seconds_left.map(|it| format!("the limit is reached in {}", time(it)));
        let remedy = "free what the account lists first, or what other programs hold, or add \
                      memory. At that limit the kernel may kill the node, without a crash dump";
        Some((NEAR, [head].into_iter().chain(left).collect(), live(remedy)))
    }
}
