//! Environment variables that are meant for other programs, and misspelt ones that are meant for beamlink.

use super::error::Problem;
use super::source::{Found, Sources};
use super::table;

/// A name with more mistakes than these is another name.
const MISTAKES: usize = 2;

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

/// Returns a warning for each variable whose name is almost that of a setting.
pub(super) fn misspelt(sources: &Sources<'_>) -> impl Iterator<Item = String> {
    let variables = sources.variables();
    variables.filter_map(|(name, place)| {
        let nearest = nearest(name)?;
        Some(format!(
            "{place} {name} is unknown: did you mean {nearest}?"
        ))
    })
}

fn nearest(name: &str) -> Option<&'static str> {
    if !name.starts_with("BEAMLINK_") {
        return None;
    }
    let settings = table::all().flat_map(|setting| setting.env);
    let known =
        settings
            .copied()
            .chain(["BEAMLINK_CONFIG", "BEAMLINK_ENV_FILE", table::TLS_PASSWORD]);
    let distances = known.map(|known| (strsim::osa_distance(known, name), known));
    let (distance, nearest) = distances.min()?;
    (1..=MISTAKES).contains(&distance).then_some(nearest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_variable_is_almost_one_of_ours() {
        assert_eq!(nearest("BEAMLINK_GOSIP_PORT"), Some("BEAMLINK_GOSSIP_PORT"));
        assert_eq!(nearest("BEAMLINK_COOKEI"), Some("BEAMLINK_COOKIE"));
        for name in [
            "BEAMLINK_GOSSIP_PORT",
            "BEAMLINK_ENV_FILE",
            // As Kubernetes sets them for a service `beamlink`, and our own scripts.
            "BEAMLINK_PORT",
            "BEAMLINK_SERVICE_HOST",
            "BEAMLINK_PORT_4369_TCP_ADDR",
            "BEAMLINK_HTTP_PORT",
            "BEAMLINK_BINARY",
            "GOSIP_PORT",
        ] {
            assert_eq!(nearest(name), None, "{name}");
        }
    }
}
