//! The streams that lack a version before their last one.

use std::collections::BTreeMap;

use super::version;
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::survey::Services;

/// The most streams that a finding names.
const NAMED: usize = 10;

/// Returns a finding for each replica that has named a stream with a gap.
pub(crate) fn findings(services: &BTreeMap<NodeName, Services>) -> Vec<Finding> {
    if version::finding(services).is_some() {
        return Vec::new();
    }
    let replicas = services.iter().flat_map(|(node, own)| {
        let stores = own.streams_with_gap.iter();
        stores.map(move |(store, streams)| (node, store, streams))
    });
    let with_gap = replicas.filter(|(_, _, streams)| !streams.is_empty());
    let found = with_gap.map(|(node, store, streams)| {
        let names = streams.iter().take(NAMED);
        let mut names = Vec::from_iter(names.map(|name| name.to_elixir().to_string()));
        names.extend((streams.len() > NAMED).then(|| format!("{} more", streams.len() - NAMED)));
        let seen = format!("{store} has a gap in {}", names.join(", "));
        Finding::new(Code::StreamGap, Subject::Node(node.clone()), seen)
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::term::Term;

    #[test]
    fn only_a_store_with_a_gap_has_a_finding_and_it_names_ten_streams() {
        let streams = |count| (0..count).map(|at| Term::from(format!("s{at}"))).collect();
        let own = Services {
            streams_with_gap: [("a".into(), streams(0)), ("b".into(), streams(12))].into(),
            ..Services::default()
        };
        let found = findings(&[("n@h".parse().unwrap(), own)].into());
        let [finding] = &found[..] else {
            panic!("{found:?}");
        };
        assert!(finding.seen.starts_with("b has a gap in \"s0\", "));
        assert!(finding.seen.ends_with("\"s9\", 2 more"));
    }
}
