//! Environment variables that are meant for other programs.

use super::error::Problem;
use super::source::Found;

/// Returns whether the value is in a variable that may be meant for another program, so that an
/// invalid value is skipped and is not an error. That does not apply to the variables of beamlink,
/// ExESDB and ReckonDB: if a mistyped value were ignored, beamlink might join another cluster. The
/// exception is a value that Kubernetes has set, for example for a service named `ex-esdb-cluster`.
pub(super) fn is_for_others(found: &Found) -> bool {
    let variable = found.origin.variable();
    let is_of_cluster = |name: &str| {
        ["BEAMLINK_", "EX_ESDB_", "RECKON_DB_"]
            .iter()
            .any(|of| name.starts_with(of))
    };
    variable.is_some_and(|name| !is_of_cluster(name) || is_service(found.text()))
}

/// Returns whether the value looks like one that Kubernetes has set. It gives a pod variables for
/// each service, such as `EX_ESDB_CLUSTER_PORT=tcp://10.96.0.12:45892`.
pub(super) fn is_service(value: &str) -> bool {
    let protocols = ["tcp://", "udp://", "sctp://"];
    protocols.iter().any(|protocol| value.starts_with(protocol))
}

/// Returns the warning for a value that is ignored.
pub(super) fn passed_over(found: &Found, problem: &Problem) -> String {
    let origin = &found.origin;
    if is_service(found.text()) {
        return format!(
            "{origin} is ignored: Kubernetes set it for a service of that name (enableServiceLinks: false prevents that)"
        );
    }
    format!("{origin} is ignored: {problem}")
}
