//! Which versions of ExESDB beamlink can examine. The client and the doctor both ask here.

use std::ops::Range;

use crate::NodeName;
use crate::cluster::multicall::call;
use crate::runtime::Runtime;
use crate::term::{Atom, Term};

/// The versions that name their gateway workers and number their events as 0.11 does.
const KNOWN: Range<[u32; 3]> = [0, 1, 1]..[0, 12, 0];

/// Returns whether `version`, the `vsn` of the application `ex_esdb`, is outside the known range.
/// Mix gives each release three numbers, so any other string says nothing about the release.
pub fn is_unsupported(version: &str) -> bool {
    numbers(version).is_some_and(|numbers| !KNOWN.contains(&numbers))
}

/// Returns whether `peer` runs an ExESDB before 0.11, which makes the lowest name its coordinator.
pub(in crate::cluster) async fn elects_lowest_name(runtime: &Runtime, peer: &NodeName) -> bool {
    let key = ["ex_esdb", "vsn"].map(Term::atom).to_vec();
    let answer = call::<(Atom, String)>(runtime, peer, ("application", "get_key"), key).await;
    let numbers = answer.ok().and_then(|(_, version)| numbers(&version));
    numbers.is_some_and(|numbers| numbers < [0, 11, 0])
}

fn numbers(version: &str) -> Option<[u32; 3]> {
    let release = version.split(['-', '+']).next()?;
    let numbers: Result<Vec<u32>, _> = release.split('.').map(str::parse).collect();
    numbers.ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        for version in ["0.1.1", "0.3.1", "0.10.0", "0.11.0", "0.11.12+build.1"] {
            assert!(!is_unsupported(version), "{version}");
        }
        for version in [
            "0.0.17",
            "0.0.9-alpha",
            "0.1.0",
            "0.12.0-rc.1",
            "0.110.0",
            "1.0.0",
        ] {
            assert!(is_unsupported(version), "{version}");
        }
    }
}
