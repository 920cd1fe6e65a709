//! Environment variables that are meant for other programs.

use super::error::Problem;
use super::source::Found;

/// Returns whether another program may need the value as it is. Variables of beamlink, ExESDB and ReckonDB describe the cluster: if
/// a mistyped value were ignored, beamlink might join another cluster. But Kubernetes sets even these, for example for a
/// service `ex-esdb-cluster`.
pub(super) fn is_for_others(found: &Found) -> bool {
    let variable = found.origin.variable();
    let is_of_cluster = |name: &str| {
        ["BEAMLINK_", "EX_ESDB_", "RECKON_DB_"]
            .iter()
            .any(|of| name.starts_with(of))
    };
    variable.is_some_and(|name| !is_of_cluster(name) || is_service(found.text()))
}

/// Returns whether Kubernetes has set the value. It has variables for each service around a pod:
/// `EX_ESDB_CLUSTER_PORT=tcp://10.96.0.12:45892`.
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
