//! Finds the streams that have a *gap*: they lack a version before their last one.
//!
//! ExESDB appends at the version that equals a stream's number of events. In such a stream, that
//! version is soon taken, and each further append overwrites an event.

use std::collections::BTreeMap;

use super::report::shown;
use crate::eventstore::error::StoreError;
use crate::eventstore::exesdb::ReplicaClient;
use crate::otp::erpc::Script;
use crate::term::Term;

/// What to do about a gap, as the end of a message.
pub(super) const ADVICE: &str = "Stop the writes, because ExESDB overwrites the events of such a \
    stream, and see \"A stream with a gap\" in docs/BACKUP.md";

/// The streams that have a gap.
pub(super) type Gaps = BTreeMap<Term, Gap>;

/// The versions of a stream with a gap.
#[derive(Debug)]
pub(super) struct Gap {
    /// The first version that the stream lacks.
    pub(super) missing: u64,
    /// The higher versions that it has, in ascending order.
    pub(super) later: Vec<u64>,
}

impl Gap {
    /// Splits the sorted `versions` of a stream at the first one that it lacks.
    pub(super) fn of(mut versions: Vec<u64>) -> Gap {
        let first = (0..).zip(&versions);
        let count = first.take_while(|(at, version)| at == *version).count();
        Gap {
            missing: count as u64,
            later: versions.split_off(count),
        }
    }
}

/// Checks `stream`, or else all streams. The leader commits nothing while it lists their versions.
pub(super) async fn find(leader: ReplicaClient, stream: Option<Term>) -> Result<Gaps, StoreError> {
    let all = || Term::tuple(["if_name_matches", "any", "undefined"].map(Term::atom));
    let script =
        Script::new(include_bytes!("gaps.etf")).bind("Streams", stream.unwrap_or_else(all));
    let streams: Vec<(Term, Vec<u64>)> = leader.evaluate_first(script).await?;
    let streams = streams.into_iter();
    Ok(streams
        .map(|(name, versions)| (name, Gap::of(versions)))
        .collect())
}

/// Returns the warning of an export or a backup that saves a stream with a gap.
pub(super) fn warning(stream: &Term, gap: &Gap) -> String {
    let (stream, missing) = (shown(stream), gap.missing);
    format!("stream {stream:?} has a gap at version {missing}. Its events are saved. {ADVICE}")
}
