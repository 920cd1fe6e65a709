//! How bad a finding is.

use serde::Serialize;

/// How bad it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// It keeps a cluster from forming or from staying together.
    Fault,
    /// It may become a fault, or could not be examined.
    Hint,
}
