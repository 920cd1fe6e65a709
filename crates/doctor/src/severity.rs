//! How bad a finding is.

use serde::Serialize;

/// How serious a finding is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// The problem keeps a cluster from forming or from staying together.
    Fault,
    /// The problem may become a fault, or a check could not be completed.
    Hint,
}
