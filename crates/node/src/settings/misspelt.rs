//! Environment variables whose names are almost those of settings.

use super::source::Sources;
use super::table;

/// The most typing mistakes for which a variable still counts as a misspelt setting.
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
    let known = Vec::from_iter(known);
    let within = |mistakes| {
        let is_near = |known: &&&str| is_near(known.as_bytes(), name.as_bytes(), mistakes);
        known.iter().find(is_near).copied()
    };
    (0..=MISTAKES)
        .find_map(within)
        .filter(|known| *known != name)
}

/// Returns whether at most `mistakes` edits turn one name into the other. An edit adds, removes or
/// replaces a character, or swaps two. This uses no crate, because every user of the library would
/// have to build it.
fn is_near(one: &[u8], other: &[u8], mistakes: usize) -> bool {
    let same = one.iter().zip(other).take_while(|(a, b)| a == b).count();
    let (one, other) = (&one[same..], &other[same..]);
    let is_swap = matches!((one, other), ([a, b, ..], [c, d, ..]) if (a, b) == (d, c));
    let mut skips = [(1, 0), (0, 1), (1, 1)]
        .into_iter()
        .chain(is_swap.then_some((2, 2)));
    let is_near_after = |(here, there)| match (one.get(here..), other.get(there..)) {
        (Some(one), Some(other)) => is_near(one, other, mistakes - 1),
        _ => false,
    };
    one == other || mistakes > 0 && skips.any(is_near_after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_variable_is_almost_one_of_ours() {
        assert_eq!(nearest("BEAMLINK_GOSIP_PORT"), Some("BEAMLINK_GOSSIP_PORT"));
        assert_eq!(nearest("BEAMLINK_COOKEI"), Some("BEAMLINK_COOKIE"));
        assert_eq!(nearest("BEAMLINK_PEERS"), Some("BEAMLINK_PEER"));
        assert_eq!(nearest("BEAMLINK_OCOKEI"), Some("BEAMLINK_COOKIE"));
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
