//! The result of an examination in a few words, for the doctor's last line and the page's first.

use crate::code::{Code, Section};
use crate::finding::Finding;
use crate::severity::Severity;

/// The faults with which a cluster or its store does not work, or loses events.
const GRAVE: [Code; 13] = [
    Code::HostSilent,
    Code::Partitioned,
    Code::MnesiaSplit,
    Code::SwarmStuck,
    Code::SplitBrain,
    Code::DiskFull,
    Code::NoQuorum,
    Code::StoreErased,
    Code::StreamGap,
    Code::WorkerHangs,
    Code::StoreStopped,
    Code::MembersDiffer,
    Code::NoLeader,
];

/// The result in one word.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Conclusion {
    /// The cluster was examined, and has no fault.
    Healthy,
    /// No fault was found, but the cluster has only one node, which is connected to no other.
    Alone,
    /// Nothing is wrong so far, but a store is not complete yet.
    Starting,
    /// No fault was found, but the stores were not examined, because their version is not
    /// supported.
    Incomplete,
    /// At least one finding is a fault.
    Faults,
    /// No fault was found, but the cluster could not be examined.
    CouldNotLook,
}

impl Conclusion {
    /// Concludes from the `findings`. `is_alone` says that the only member has no peer.
    pub fn of(findings: &[Finding], could_not_look: bool, is_alone: bool) -> Conclusion {
        let has = |code| findings.iter().any(|finding| finding.code == code);
        match count(findings, Severity::Fault) {
            1.. => Conclusion::Faults,
            0 if could_not_look => Conclusion::CouldNotLook,
            0 if has(Code::VersionUnsupported) => Conclusion::Incomplete,
            0 if has(Code::StoreStarting) => Conclusion::Starting,
            0 if is_alone => Conclusion::Alone,
            0 => Conclusion::Healthy,
        }
    }

    /// Returns its name in JSON.
    pub fn name(self) -> &'static str {
        match self {
            // A single node is reported as "healthy", because programs compare this string. A
            // separate field of the JSON says that the node is alone.
            Conclusion::Healthy | Conclusion::Alone => "healthy",
            Conclusion::Starting => "starting",
            Conclusion::Incomplete => "incomplete",
            Conclusion::Faults => "faults",
            Conclusion::CouldNotLook => "could_not_look",
        }
    }

    /// Returns the conclusion with the number of the `findings`, such as "healthy, 1 hint".
    pub fn headline(self, findings: &[Finding]) -> String {
        let hints = match count(findings, Severity::Hint) {
            0 => String::new(),
            1 => ", 1 hint".to_owned(),
            hints => format!(", {hints} hints"),
        };
        match (self, count(findings, Severity::Fault)) {
            (Conclusion::Healthy | Conclusion::Starting, _) => format!("{}{hints}", self.name()),
            (Conclusion::Alone, _) => format!("alone{hints}"),
            (Conclusion::Incomplete, _) => {
                format!("no fault, but the stores were not examined{hints}")
            }
            (Conclusion::Faults, 1) => format!("1 fault{hints}"),
            (Conclusion::Faults, faults) => format!("{faults} faults{hints}"),
            (Conclusion::CouldNotLook, _) => "could not check".to_owned(),
        }
    }
}

fn count(findings: &[Finding], severity: Severity) -> usize {
    let found = findings.iter();
    found.filter(|finding| finding.severity == severity).count()
}

/// Returns the worst fault of the ranked `findings`: a grave one before others, and then one of a
/// store. The ranking alone would put a stopped gateway before a lost quorum.
pub fn worst_fault(findings: &[Finding]) -> Option<&Finding> {
    let faults = findings.iter();
    let faults = faults.filter(|finding| finding.severity == Severity::Fault);
    faults.min_by_key(|fault| {
        (
            !GRAVE.contains(&fault.code),
            fault.code.section() != Section::ExEsdb,
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::finding::{Subject, ranked};

    #[test]
    fn a_grave_fault_is_worse_than_a_likelier_cause() {
        use Code::{ClusterMonitorCrashes, MemberDown, NoQuorum, NodeUnknown};
        use Code::{StoreErased, SwarmStuck};
        for (codes, headline, worst) in [
            (&[][..], "healthy", None),
            (&[ClusterMonitorCrashes], "healthy, 1 hint", None),
            (&[MemberDown, NodeUnknown], "2 faults", Some(MemberDown)),
            (&[NodeUnknown, NoQuorum], "2 faults", Some(NoQuorum)),
            (&[SwarmStuck, NoQuorum], "2 faults", Some(SwarmStuck)),
            (&[SwarmStuck, StoreErased], "2 faults", Some(StoreErased)),
        ] {
            let finding = |code: &Code| Finding::new(*code, Subject::Nodes(Vec::new()), "seen");
            let found = ranked(codes.iter().map(finding).collect());
            let conclusion = Conclusion::of(&found, false, false);
            assert_eq!(conclusion.headline(&found), headline);
            assert_eq!(worst_fault(&found).map(|fault| fault.code), worst);
        }
    }
}
