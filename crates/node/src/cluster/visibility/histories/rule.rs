//! The rules that a guest can break in a history.

use std::fmt;

/// A rule, named by its breach. Those about ExESDB and libraries sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rule {
    Unadmitted,
    Unprotected,
    IgnoresSign,
    DialsBootingRelease,
    AsksRing,
    GetsWork,
    KeepsDefaultName,
    StallsBoot,
    HidesWithoutReason,
    ChangesSettledName,
    OutUnlikeNewGuest,
    OutUnlikeBeam,
    Late,
}

impl Rule {
    /// Returns whether the rule is about ExESDB or a library, which a breach can cost data or work.
    pub(super) fn protects_cluster(self) -> bool {
        self <= Rule::StallsBoot
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Rule::Unadmitted => "it is visible to ExESDB without an admission",
            Rule::Unprotected => "it is visible to ExESDB before it has protected that node",
            Rule::IgnoresSign => "it connects although it has seen a sign",
            Rule::DialsBootingRelease => "it dials a release that it has seen booting",
            Rule::AsksRing => "it asks a ring that accepts the hidden node",
            Rule::GetsWork => "it stays connected to a library that gives it work",
            Rule::KeepsDefaultName => "it keeps the default name although it has seen a ring",
            Rule::StallsBoot => "it stalls the dial of a release that boots",
            Rule::HidesWithoutReason => "it hides although it has met no ExESDB or sign",
            Rule::ChangesSettledName => "a settled name has changed",
            Rule::OutUnlikeNewGuest => "it stays out, although a new guest gets in",
            Rule::OutUnlikeBeam => "it stays out, although a BEAM gets in",
            Rule::Late => "it is listed later than a new guest",
        })
    }
}
