//! What keeps nodes with AuthenticatedGossip apart besides their settings: strategies and clocks.

use std::cmp::{Reverse, min_by_key};

use super::majority::subject;
use super::precautions::shows_exesdb;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::restarts;
use crate::survey::{Authenticated, Survey};

/// Finds members that run only Gossip beside others that run only AuthenticatedGossip.
pub(super) fn strategies(survey: &Survey) -> Option<Finding> {
    let [classic, authenticated] = [false, true].map(|is_authenticated| {
        let members = survey.answering_members().filter(|node| node.gossips());
        let members = members.filter(|node| !node.is_gossip_unknown());
        let members = members.filter(|node| survey.gossip(node, !is_authenticated).is_none());
        Vec::from_iter(members.map(|node| node.node.clone()))
    });
    let (one, other) = (classic.first()?, authenticated.first()?);
    let seen = format!("{one} runs Gossip, but {other} runs AuthenticatedGossip");
    // Make the smaller group the subject. A partition is reported for its smaller side too, and
    // this finding can explain it only if both are about the same nodes.
    let fewer = subject(min_by_key(classic, authenticated, Vec::len));
    let finding = Finding::new(Code::GossipStrategyDiffers, fewer, seen);
    Some(match survey.nodes.iter().any(shows_exesdb) {
        false => finding,
        true => finding.advise(restarts(
            "give all nodes the same topology with Cluster.Strategy.Gossip for their next start, \
             because ExESDB's gateway always uses that",
        )),
    })
}

/// Finds the members whose clocks are too far from those of most members. If no clock has a
/// majority, the one that is nearest to this host's clock counts as right.
pub(super) fn clocks(survey: &Survey) -> Vec<Finding> {
    let members = survey.answering_members();
    let all = Vec::from_iter(members.flat_map(|node| Some((node, survey.authenticated(node)?))));
    // Compare two clocks against the larger of the two limits. It is enough that one node accepts
    // the other's heartbeats, because that node then dials the other.
    let agree = |one: &Authenticated, other: &Authenticated| {
        let limit = one.max_clock_skew.max(other.max_clock_skew);
        one.clock_offset.abs_diff(other.clock_offset) <= limit
    };
    let Some((reference, right)) = all.iter().max_by_key(|(_, one)| {
        let agreeing = all.iter().filter(|(_, other)| agree(one, other));
        (agreeing.count(), Reverse(one.clock_offset.unsigned_abs()))
    }) else {
        return Vec::new();
    };
    let wrong = all.iter().filter(|(_, process)| !agree(process, right));
    Vec::from_iter(wrong.map(|(node, process)| {
        let seconds = process.clock_offset.abs_diff(right.clock_offset) as f64 / 1000.0;
        let seen = format!(
            "its clock is {seconds:.0} s from that of {}",
            reference.node
        );
        let subject = Subject::Node(node.node.clone());
        Finding::new(Code::GossipClockDiffers, subject, seen)
    }))
}
