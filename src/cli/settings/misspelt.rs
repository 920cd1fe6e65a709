//! Environment variables whose names are almost those of settings.

use super::source::Sources;
use super::table;

/// A name with more mistakes than these is another name.
const MISTAKES: usize = 2;

/// Returns a warning for each variable whose name is almost that of a setting.
pub(super) fn warnings(sources: &Sources<'_>) -> impl Iterator<Item = String> {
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
