//! The stores of khepri that belong to an application other than ExESDB, such as RabbitMQ.
//!
//! A split or a lost quorum is a fault there, too. But ExESDB's repairs would delete a replica
//! without saving its data, because an export has only events and snapshots.

use std::collections::BTreeMap;

use crate::NodeName;
use crate::cluster::exesdb::is_foreign_store;
use crate::code::Code;
use crate::finding::Finding;
use crate::remedy::{Role, connects, passive};
use crate::survey::Services;

const REMEDY: &str = "use the tools of the store's application, such as rabbitmqctl for RabbitMQ. \
    beamlink repairs only the stores of ExESDB";

/// Returns whether a node is known to run `store`, and none of those nodes has loaded ExESDB.
pub(super) fn is_foreign(store: &str, services: &BTreeMap<NodeName, Services>) -> bool {
    is_foreign_store(store, services.values().map(|services| &services.replicas))
}

/// Returns whether `finding` is about a foreign store.
pub(crate) fn is_of_foreign_store(finding: &Finding) -> bool {
    finding.plan().steps.has(Role::OtherTools)
}

/// Returns `finding` without its commands, and without the claims that are true only of ExESDB.
pub(super) fn without_repairs(mut finding: Finding) -> Finding {
    finding.remove_commands();
    finding.means = match finding.code {
        Code::SplitBrain => "each side accepts its own writes".to_owned(),
        Code::StoreStarting => "the store may be one replica short".to_owned(),
        // For the other codes, `means` fits any store once ExESDB's words are replaced.
        _ => finding
            .means
            .replace("appends", "writes")
            .replace("events", "data"),
    };
    // These states usually pass by themselves.
    let again = || format!("run the doctor again in a minute. If the finding stays, {REMEDY}");
    let steps = match finding.code {
        Code::StoreStarting | Code::NoLeader => passive(again()),
        Code::MembersDiffer => connects(again()),
        _ => connects(REMEDY),
    };
    finding.advise(steps.role(Role::OtherTools))
}
