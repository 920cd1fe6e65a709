//! Cookies that differ, and cookie files that OTP refuses.

use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::remedy::{connects, passive, restarts};
use crate::survey::{Belonging, CookieSource, Difference, Examined, Survey, judge};

pub(super) fn findings(all: &[Examined]) -> Vec<Finding> {
    let mut found = between_nodes(all);
    found.extend(all.iter().filter_map(|node| {
        let file = node.facts.as_ref()?.cookie_file.as_ref()?;
        open_file(file, Subject::Node(node.node.clone()))
    }));
    found
}

/// A handshake failed because the cookies differ.
pub(super) fn refused(node: &NodeName, seen: String) -> Finding {
    Finding::new(Code::CookieMismatch, Subject::Node(node.clone()), seen)
}

/// Replaces the refusals of all nodes by one finding about our own cookie. That is right if no node accepts it, even if there
/// is only one node.
pub(super) fn blame_own(found: Vec<Finding>, survey: &Survey) -> Vec<Finding> {
    let (refusals, mut found): (Vec<Finding>, Vec<Finding>) = found
        .into_iter()
        .partition(|finding| finding.code == Code::CookieMismatch);
    let asker = survey.asker();
    let seen = match refusals.as_slice() {
        [] => return found,
        [finding] => format!("{} refuses the cookie of {asker}", finding.subject),
        many => format!("all {} nodes refuse the cookie of {asker}", many.len()),
    };
    let nodes: Vec<String> = refusals.iter().map(|one| one.subject.to_string()).collect();
    let here = Subject::Host(survey.own_node().map_or("here", NodeName::host).to_owned());
    let finding = Finding::new(Code::CookieMismatch, here, seen)
        .means(format!(
            "{asker} has the wrong cookie, or each node has a different one"
        ))
        .advise(connects(format!(
            "give {asker} their cookie (--cookie-file, RELEASE_COOKIE). A release without \
             RELEASE_COOKIE uses the one in its releases/COOKIE. If they were started with ours, \
             their application changes it: look for Node.set_cookie",
        )));
    found.push(finding.evidence("nodes", nodes.join(" ")));
    found
}

/// Finds a node whose cookie differs from that of all other members, although the doctor has the
/// same one. Returns that node, and the members that refuse the cookie.
///
/// It must be the only member that accepts our cookie and have no peer, and several members must
/// refuse the cookie. The doctor has then most likely taken its cookie from that node.
pub(super) fn odd_node(survey: &Survey) -> Option<(&Examined, Vec<&NodeName>)> {
    let accepting = survey.nodes.iter();
    let accepting = accepting.filter(|node| node.is_connected() && !node.is_guest());
    let [odd] = Vec::from_iter(accepting)[..] else {
        return None;
    };
    let judge = judge(survey);
    let mut refusing = survey.refusing();
    // Count only the refusing nodes that are members, or that are in doubt because of their
    // basename. The others, such as nodes with peers of their own, may be a second cluster, which
    // is no reason to change the cookie of `odd`.
    refusing.retain(|node| {
        let belongs = matches!(
            judge(node),
            Belonging::Member(_) | Belonging::Doubtful(Difference::Basename)
        );
        belongs && node.is_of_member()
    });
    (odd.is_alone() && refusing.len() > 1).then_some((odd, refusing))
}

/// Replaces the findings that several members refuse our cookie by one finding about the only node
/// that accepts it, which [`odd_node`] finds.
pub(super) fn blame_odd_node(survey: &Survey, found: &mut Vec<Finding>) {
    let Some((odd, refusing)) = odd_node(survey) else {
        return;
    };
    let is_refusal = |finding: &Finding| match (finding.code, &finding.subject) {
        (Code::CookieMismatch, Subject::Node(node)) => refusing.contains(&node),
        _ => false,
    };
    if found.iter().filter(|finding| is_refusal(finding)).count() < 2 {
        return;
    }
    found.retain(|finding| !is_refusal(finding));
    let seen = format!(
        "no other node accepts its cookie; {} refuse it",
        refusing.len()
    );
    let finding = refused(&odd.node, seen).means("it cannot connect to the other nodes");
    let refusing = Vec::from_iter(refusing.iter().map(|node| node.as_str()));
    found.push(finding.evidence(REFUSED_BY, refusing.join(" ")));
}

const REFUSED_BY: &str = "refused by";
const CONNECTED_TO: &str = "connected to";

/// Returns whether [`blame_odd_node`] has created `finding`, so that it is about the only node that
/// accepts our cookie.
pub(crate) fn is_of_odd_node(finding: &Finding) -> bool {
    finding.evidence.iter().any(|(name, _)| name == REFUSED_BY)
}

/// Returns whether `finding` is about a node that refuses our cookie, although a member is
/// connected to it.
pub(crate) fn is_of_connected_node(finding: &Finding) -> bool {
    finding
        .evidence
        .iter()
        .any(|(name, _)| name == CONNECTED_TO)
}

/// Returns the finding for a node that has refused our cookie at the address `place`. If a member
/// is connected to that node anyway, the finding does not blame the cookie that it was started
/// with, but a later call of `Node.set_cookie`.
pub(super) fn refused_visit(node: &NodeName, place: &str, survey: &Survey) -> Finding {
    let finding = refused(node, format!("it refuses our cookie at {place}"));
    let Some(peer) = survey.answering_members().find(|peer| peer.lists(node)) else {
        return finding;
    };
    let has_pair_cookie = |peer: &Examined| {
        let own = peer.facts.as_ref().and_then(|facts| facts.cookie.as_ref());
        let view = peer.others.iter().find(|view| view.node == *node);
        let used = view.and_then(|view| view.cookie.as_ref());
        peer.lists(node) && own.zip(used).is_some_and(|(own, used)| own != used)
    };
    let finding = finding.evidence(CONNECTED_TO, &peer.node);
    if survey.answering_members().all(has_pair_cookie) {
        let finding = finding
            .means("it was not examined. The others use another cookie for it, and are connected");
        if may_hold_data(node, survey) {
            return finding.advise(connects(
                "run the doctor with its cookie, too: it may run another side of the store or of \
                 Mnesia. To use one cookie, call Node.set_cookie/1 on it, and Node.set_cookie/2 \
                 on both nodes of each pair with it",
            ));
        }
        if survey.refusing().iter().any(|other| *other != node) {
            return finding.advise(connects(
                "run the doctor with its cookie, too: it may not be connected to the other nodes \
                 that refuse ours",
            ));
        }
        return finding
            .advise(passive(
                "nothing, if Node.set_cookie/2 was called on purpose. To examine it, run the \
                 doctor with its cookie",
            ))
            .hint();
    }
    finding
        .means("it is connected, but new connections with our cookie fail")
        .advise(restarts(
            "find what has changed a cookie while the nodes ran (Node.set_cookie), and set the \
             same one on all of them",
        ))
}

/// Returns whether `node` may have a replica of a store or of Mnesia. The doctor could then miss a
/// split of that data as long as it cannot examine the node.
fn may_hold_data(node: &NodeName, survey: &Survey) -> bool {
    let mut facts = survey.answering_members().flat_map(|peer| &peer.facts);
    let mut databases = survey
        .services
        .values()
        .flat_map(|services| &services.mnesia);
    facts.any(|facts| facts.runs_a_store() || facts.runs_exesdb())
        || databases.any(|mnesia| mnesia.members.contains(node))
}

/// Compares cookies pair by pair: two nodes connect if each uses for the other the cookie that the other uses for it.
fn between_nodes(all: &[Examined]) -> Vec<Finding> {
    let for_other = |one: &Examined, other: &NodeName| {
        let view = one.others.iter().find(|view| view.node == *other);
        view.and_then(|view| view.cookie.clone())
    };
    let mut found = Vec::new();
    for (at, one) in all.iter().enumerate() {
        for other in &all[at + 1..] {
            let (Some(theirs), Some(ours)) =
                (for_other(one, &other.node), for_other(other, &one.node))
            else {
                continue;
            };
            if theirs != ours {
                let nodes = vec![one.node.clone(), other.node.clone()];
                let seen = format!(
                    "{} uses the cookie {theirs} for {}, which uses {ours} for it",
                    one.node, other.node
                );
                let finding = Finding::new(Code::CookieMismatch, Subject::Nodes(nodes), seen)
                    .advise(restarts("check what calls Node.set_cookie/2 on them"));
                found.push(if one.lists(&other.node) {
                    finding
                        .means("these two are connected, but could not reconnect")
                        .hint()
                } else {
                    finding.means(
                        "these two cannot connect to each other, although other nodes can connect \
                         to both",
                    )
                });
            }
        }
    }
    found
}

/// Finds a file that OTP refuses, because its group or others can read it.
fn open_file(file: &CookieSource, subject: Subject) -> Option<Finding> {
    let mode = file.mode.filter(|mode| mode & 0o077 != 0)?;
    let seen = format!("the mode of {} is {mode:04o}", file.place);
    let finding = Finding::new(Code::CookieFileMode, subject, seen);
    let finding = finding.advise(connects(beamlink_wire::host::secret_file::chmod(
        file.place.as_ref(),
    )));
    Some(finding.evidence("mode", format!("{mode:04o}")))
}

/// Returns what is wrong with the cookie files of this host. OTP reads only the first one.
pub(super) fn of_host(sources: &[CookieSource], host: &Subject) -> Option<Finding> {
    let file = sources.iter().find(|source| source.mode.is_some())?;
    open_file(file, host.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Cookie;

    #[test]
    fn only_the_file_that_otp_would_read_counts() {
        let source = |place: &str, mode| CookieSource {
            place: place.to_owned(),
            cookie: Some(Cookie::new("monster")),
            mode,
        };
        let host = Subject::Host("h".to_owned());
        let env = source("env RELEASE_COOKIE", None);
        let [closed, open] = [0o400, 0o644].map(|mode| source("/root/.erlang.cookie", Some(mode)));
        assert_eq!(
            of_host(&[env.clone(), closed.clone(), open.clone()], &host),
            None
        );
        let finding = of_host(&[env, open, closed], &host).unwrap();
        assert_eq!(finding.code, Code::CookieFileMode);
        assert!(finding.seen.contains("0644") && finding.remedy.contains("chmod 400 /root"));
    }
}
