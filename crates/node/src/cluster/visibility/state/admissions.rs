//! Keeps the admissions of several clusters apart. An admission consists of the permitted nodes
//! that have the same time.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;

use super::{ARRIVAL, Phase, State};
use crate::NodeName;

impl State {
    /// Returns the times of the admissions, one for each cluster, and the nodes there that restrict
    /// guests. Another guest gets the place once all of these have dropped this node.
    pub(in crate::cluster::visibility) fn admissions(&self) -> BTreeMap<Instant, Vec<NodeName>> {
        let mut admissions = BTreeMap::<_, Vec<_>>::new();
        for node in &self.restricting {
            if let Some(at) = self.permitted.get(node) {
                admissions.entry(*at).or_default().push(node.clone());
            }
        }
        admissions
    }

    /// Returns the admissions that are so old that this node must prove that it is still listed
    /// before it makes another connection.
    pub(in crate::cluster::visibility) fn doubtful_admissions(
        &self,
        now: Instant,
    ) -> BTreeMap<Instant, Vec<NodeName>> {
        let mut admissions = self.admissions();
        admissions.retain(|at, _| now > *at + ARRIVAL);
        admissions
    }

    pub(super) fn is_admitted(&self) -> bool {
        let mut restricting = self.restricting.iter();
        restricting.any(|node| self.permitted.contains_key(node))
    }

    /// Permits `nodes`, and renews what earlier answers have permitted in their cluster.
    pub(super) fn admit(&mut self, now: Instant, nodes: Vec<NodeName>) {
        self.merge(&self.admissions_of(&nodes), now);
        self.permit(now, nodes);
    }

    /// Notes that `peer` lists `nodes`. A node that was alone when it was permitted has then joined
    /// their cluster, so its restart no longer ends an admission.
    pub(in crate::cluster::visibility) fn listed_together(
        &mut self,
        peer: &NodeName,
        nodes: &[NodeName],
    ) {
        let admissions = self.admissions_of(nodes.iter().chain([peer]));
        if let Some(oldest) = admissions.first() {
            self.merge(&admissions, *oldest);
        }
    }

    /// Notes that no restricting node lists this one any more, which ends the admission of the time
    /// `admitted`. Nothing happens if a later answer has renewed that.
    pub(in crate::cluster::visibility) fn unlisted(&mut self, now: Instant, admitted: Instant) {
        let before = self.permitted.len();
        self.permitted.retain(|_, at| *at != admitted);
        if self.permitted.len() < before && !self.is_admitted() {
            (self.is_explained, self.obstacle) = (false, None);
            self.heard.clear();
            self.enter(now, Phase::Undecided);
        }
    }

    /// Returns the times of the admissions that cover `nodes`. Only those that restrict guests
    /// count, because a guest such as this one may be listed in several clusters.
    fn admissions_of<'a>(
        &self,
        nodes: impl IntoIterator<Item = &'a NodeName>,
    ) -> BTreeSet<Instant> {
        let restricting = nodes.into_iter().filter(|node| self.restricts(node));
        let times = restricting.filter_map(|node| self.permitted.get(node));
        times.copied().collect()
    }

    /// Makes one admission, of the time `merged`, out of `admissions`.
    fn merge(&mut self, admissions: &BTreeSet<Instant>, merged: Instant) {
        for at in self.permitted.values_mut() {
            if admissions.contains(at) {
                *at = merged;
            }
        }
    }
}
