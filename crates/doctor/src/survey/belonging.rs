//! Decides whether a node is a member of the cluster, and why.
//!
//! The doctor also meets nodes that nobody asked about: a broker on the same host, or a staging
//! cluster that gossips on the same network. Advice that makes such a node join would merge two
//! clusters, and advice that keeps a member apart would split one. So [`Evidence::of`] gathers
//! plain facts about a node, and [`Evidence::verdict`] decides in one `match`.
//!
//! For example, `broker@a` refuses the cookie of `shop@a` and `shop@b`. No member lists or dials
//! it, and it has another basename, so it is a stranger. `shop@c` refuses the cookie too, but
//! differs in nothing else, so it is examined as a member with a fault. It may still be a staging
//! node, so the advice to give it the cookie states that condition.
//!
//! A *certain member* is a node that `certain_members` returns. An *untied* node is one that no
//! connection, configuration or store links to a certain member. A *stranger* is a node that this
//! module judges to belong to another cluster or application. A *namesake* of a node is another
//! node with the same basename, which is the part before the `@`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::cluster::Survey;
use super::difference::Difference;
use super::facts::Facts;
use super::needless::is_needless;
use super::node::Examined;
use super::reach::Stage;
use super::wishes::Wants;
use crate::NodeName;
use crate::heartbeats::{Key, Reason};

/// Whether a node belongs to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Belonging {
    /// The node is a member, so anything that keeps it from connecting is reported as a problem.
    Member(Tie),
    /// The node was a member and has stopped, and no other node lists or dials it.
    Departed,
    /// The node is examined as a member, but may belong to another cluster. A remedy that would let
    /// it join comes with a warning.
    Doubtful(Difference),
    /// The node belongs to another cluster or application. The report only mentions it.
    Stranger(Difference),
}

/// Why a node is a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tie {
    Named,
    WasConnected,
    /// A connection, a configuration or a store links the node to a certain member.
    Linked,
    /// The node is assumed to be a member. Nothing suggests that it belongs to a second cluster,
    /// although nothing rules that out.
    Unsuspected,
}

/// What is known about one node.
#[derive(Debug, Clone, Copy, Default)]
struct Evidence {
    /// The user has named it, or a source that the user gave lists it.
    is_named: bool,
    /// It answered in an earlier round, or was a peer of the running node that takes the survey.
    was_connected: bool,
    /// We have met it before, but nothing has ever linked it to a certain member.
    is_untied: bool,
    /// It is among the [`certain_members`].
    is_certain: bool,
    /// No node that answers lists it, names it in its configuration, or shares a store with it.
    is_unlisted: bool,
    /// A strategy of another node dials it.
    is_dialled: bool,
    /// It has stopped running, judging by the answer of its host. A silent host counts only if the
    /// other nodes find their peers through DNS or Kubernetes.
    has_stopped: bool,
    /// Its host does not answer at all, not even with a refusal.
    is_silent: bool,
    is_heard: bool,
    /// Another node that has answered has the same basename, and does not list this one.
    has_namesake: bool,
    refuses_cookie: bool,
    has_other_secret: bool,
    /// The members' gossip secret is unknown, so `has_other_secret` only shows that the node's
    /// secret is not ours. That still counts as a difference, because advice to a node of another
    /// cluster does more harm than missing advice to a member. The report then says only that we
    /// cannot decrypt the node's heartbeats.
    is_secret_unknown: bool,
    /// It gossips with another secret, address or port than a certain member.
    has_other_gossip: bool,
    /// It has no peer, no store and no strategy, while another node has a peer or a strategy.
    is_standalone: bool,
    /// Its name is that of a regular member, and another node has a peer or a strategy. Without
    /// such a node there would be no cluster for it to be a stranger to.
    is_beside_cluster: bool,
    /// It seems to have a cluster of its own. If it has answered, it has peers although it does not
    /// gossip. Otherwise it is one of several nodes that refuse our cookie, while several certain
    /// members accept it.
    has_own_peers: bool,
}

impl Evidence {
    /// Decides whether the node belongs to the cluster. A stranger must differ from the members in
    /// two ways, because a single difference may be a misconfigured member.
    #[rustfmt::skip]
    fn verdict(self) -> Belonging {
        use Belonging::{Departed, Doubtful, Member, Stranger};
        let is_unwanted = self.is_unlisted && !self.is_dialled;
        let is_unrelated = is_unwanted && !self.is_heard && !self.has_namesake;
        let (cookie_and_secret, gossip) = match self.is_secret_unknown {
            true => (Difference::CookieAndUnreadable, Difference::Unreadable),
            false => (Difference::CookieAndSecret, Difference::Gossip),
        };
        match self {
            Self { is_named: true, .. } => Member(Tie::Named),
            Self { was_connected: true, has_stopped: true, is_heard: false, .. } if is_unwanted => {
                Departed
            }
            Self { was_connected: true, is_untied: false, .. } => Member(Tie::WasConnected),
            Self { is_unlisted: true, refuses_cookie: true, has_other_secret: true, .. } => {
                Stranger(cookie_and_secret)
            }
            Self { refuses_cookie: true, is_beside_cluster: true, .. } if is_unrelated => {
                Stranger(Difference::BasenameAndCookie)
            }
            Self { is_standalone: true, .. } if is_unrelated => {
                Stranger(Difference::BasenameAndNoDiscovery)
            }
            Self { is_certain: true, .. } => Member(Tie::Linked),
            Self { is_dialled: true, has_namesake: true, .. } => Member(Tie::Linked),
            Self { is_silent: true, .. } => Member(Tie::Unsuspected),
            Self { has_namesake: false, .. } => Doubtful(Difference::Basename),
            Self { has_other_gossip: true, .. } => Doubtful(gossip),
            Self { has_own_peers: true, .. } => Doubtful(Difference::OwnPeers),
            _ => Member(Tie::Unsuspected),
        }
    }

    fn of(name: &NodeName, survey: &Survey, certain: &BTreeSet<&NodeName>) -> Evidence {
        let node = survey.nodes.iter().find(|node| node.node == *name);
        let others = || survey.nodes.iter().filter(|other| other.node != *name);
        let answered = || others().filter(|other| other.facts.is_some() && !other.is_guest());
        let wishes = || answered().flat_map(|other| other.wishes(&survey.services));
        let has_answered = node.is_some_and(|node| node.facts.is_some());
        let stopped = node.and_then(Examined::stopped);
        let is_silent = stopped.is_some_and(|(_, obstacle)| obstacle.is_of_silent_host())
            || survey.on_silent_hosts.contains(name);
        // Check whether a strategy gets its nodes from DNS or Kubernetes. Those stop listing a node
        // that was removed, and its address is then silent. So with such a source, `has_stopped`
        // below also accepts a silent host as a sign that the node has stopped.
        let has_source = wishes().any(|wish| matches!(wish.wants, Wants::Addresses(_)));
        let lists =
            |other: &Examined| other.lists(name) || ties(other, survey).any(|tied| tied == name);
        // LocalEpmd and ErlangHosts (`Wants::Present`) dial every name that EPMD lists, even those
        // of other applications. Count such a dial only if the dialling node has no peers, or if
        // the dialled node has answered us.
        let dials = |other: &Examined| {
            other.wishes(&survey.services).any(|wish| {
                let is_sure = other.is_alone() || !matches!(wish.wants, Wants::Present(_));
                wish.nodes().contains(name) && (is_sure || has_answered)
            })
        };
        let refusing = survey.refusing();
        let address = node.and_then(|node| node.reach.address);
        let members = answered().filter(|other| certain.contains(&other.node));
        let has_own_peers = match node.filter(|_| has_answered) {
            Some(node) => !node.is_alone() && !node.gossips(),
            None => refusing.contains(&name) && refusing.len() > 1 && members.clone().count() > 1,
        };
        // AuthenticatedGossip can derive its key from the cookie. If the other cookie explains the
        // unreadable heartbeats, do not count the secret as a second difference, unless the node
        // also has peers of its own.
        let has_other_secret = has_other_secret(name, address, survey)
            && (has_own_peers || !node.is_some_and(|node| survey.has_key_of_other_cookie(node)));
        let is_beside_cluster = answered().any(|other| seeks_peers(other, survey));
        Evidence {
            is_named: survey.named.contains(name),
            was_connected: survey.expected.contains(name),
            is_untied: survey.untied.contains(name) && !certain.contains(name),
            is_certain: certain.contains(name) || answered().next().is_none(),
            is_unlisted: answered().next().is_some() && !answered().any(lists),
            is_dialled: answered().any(dials),
            has_stopped: stopped.is_some_and(|(stage, _)| stage <= Stage::Tcp)
                && (!is_silent || has_source),
            is_silent,
            is_heard: survey.heartbeats.node(name).is_some(),
            has_namesake: answered()
                .any(|other| other.node.name() == name.name() && !other.lists(name)),
            refuses_cookie: refusing.contains(&name),
            has_other_secret,
            is_secret_unknown: has_other_secret && survey.is_secret_unknown(),
            has_other_gossip: has_other_secret
                || node
                    .filter(|_| has_answered)
                    .is_some_and(|node| members.clone().any(|other| gossip_differs(node, other))),
            is_standalone: is_beside_cluster
                && name.is_of_member()
                && node.is_some_and(|node| {
                    let has_store = node.facts.as_ref().is_some_and(Facts::runs_a_store);
                    !seeks_peers(node, survey) && !has_store
                }),
            is_beside_cluster: is_beside_cluster && name.is_of_member(),
            has_own_peers,
        }
    }
}

/// Returns a function that judges any name in `survey`.
pub(crate) fn judge(survey: &Survey) -> impl Fn(&NodeName) -> Belonging {
    let certain = certain_members(survey);
    move |name| Evidence::of(name, survey, &certain).verdict()
}

/// Leaves only the members in `survey.nodes`, including the doubtful ones. Moves departed nodes and
/// strangers to their own lists, and drops the names that stand for no missing node.
pub(super) fn separate(survey: &mut Survey) {
    let needless = survey.nodes.iter().filter(|node| is_needless(node, survey));
    let mut removed = Vec::from_iter(needless.map(|node| node.node.clone()));
    survey.nodes.retain(|node| !removed.contains(&node.node));
    let names = survey.nodes.iter().map(|node| &node.node);
    let verdicts = Vec::from_iter(names.map(judge(survey)));
    for (node, verdict) in std::mem::take(&mut survey.nodes).into_iter().zip(verdicts) {
        match verdict {
            Belonging::Member(_) | Belonging::Doubtful(_) => survey.nodes.push(node),
            Belonging::Departed => {
                removed.push(node.node.clone());
                survey.departed.push(node.node);
            }
            Belonging::Stranger(difference) => {
                removed.push(node.node.clone());
                survey.other_clusters.push((node, difference));
            }
        }
    }
    for node in &removed {
        survey.services.remove(node);
        survey.via_errors.remove(node);
        survey
            .probes
            .retain(|probe| probe.from != *node && probe.to != *node);
        let all = survey.services.values_mut();
        for wish in all.flat_map(|services| services.wishes.iter_mut().flatten()) {
            wish.forget(node);
        }
    }
}

/// Returns the nodes that the survey knows, and that nothing ties to the members. The next survey
/// needs them, because having answered us before does not make a node a member.
pub(crate) fn untied(survey: &Survey) -> Vec<NodeName> {
    let certain = certain_members(survey);
    let known = survey
        .nodes
        .iter()
        .map(|node| &node.node)
        .chain(&survey.expected);
    let untied = BTreeSet::from_iter(known.filter(|name| !certain.contains(name)));
    untied.into_iter().cloned().collect()
}

/// Returns the nodes that certainly belong together: those that were named or were members before,
/// or else the node with most peers, and all that connections, configurations and stores tie to
/// them. Guests do not count.
fn certain_members(survey: &Survey) -> BTreeSet<&NodeName> {
    let is_guest = survey.guests();
    let former = survey
        .expected
        .iter()
        .filter(|name| !survey.untied.contains(name));
    let known = survey.named.iter().chain(former);
    let mut members = BTreeSet::from_iter(known.filter(|name| !is_guest(name)));
    if members.is_empty() {
        let first = survey.answering_members().max_by_key(|node| {
            let peers = node.listed().unwrap_or_default().iter();
            let peers = peers.filter(|peer| !is_guest(peer));
            (peers.count(), node.is_reached_at(&survey.own_addresses))
        });
        members.extend(first.map(|node| &node.node));
    }
    loop {
        let before = members.len();
        for node in &survey.nodes {
            // Also tie `node` to each node that it dials and that has answered us. Such a node has
            // the cookie, so it will join without any advice from the doctor.
            let dialled = survey.nodes.iter().filter(|other| other.facts.is_some());
            let dialled = dialled
                .map(|other| &other.node)
                .filter(|other| node.wants(other, &survey.services));
            let tied = Vec::from_iter(ties(node, survey).chain(dialled).chain([&node.node]));
            if tied.iter().any(|other| members.contains(other)) {
                members.extend(tied);
            }
        }
        if members.len() == before {
            return members;
        }
    }
}

/// Returns the nodes that `node` lists, names in its configuration, or shares a store with.
fn ties<'a>(node: &'a Examined, survey: &'a Survey) -> impl Iterator<Item = &'a NodeName> {
    let named = node.wishes(&survey.services);
    let named = named.filter(|wish| matches!(wish.wants, Wants::Named(_)));
    let mnesia = survey.services.get(&node.node);
    let mnesia = mnesia.and_then(|services| services.mnesia.as_ref());
    // Ignore connections to and from guests. A guest can be connected to two clusters, so its
    // connections do not show that two nodes belong together.
    let listed = node.listed().filter(|_| !node.is_guest());
    let (listed, is_guest) = (listed.unwrap_or_default().iter(), survey.guests());
    listed
        .filter(move |other| !is_guest(other))
        .chain(named.flat_map(|wish| wish.nodes()))
        .chain(node.store_members())
        .chain(mnesia.into_iter().flat_map(|mnesia| &mnesia.members))
        .filter(|other| **other != node.node)
}

/// Returns whether `node` has a peer or a discovery strategy. Also returns true if its strategies
/// are unknown.
fn seeks_peers(node: &Examined, survey: &Survey) -> bool {
    let wishes = survey
        .services
        .get(&node.node)
        .map(|services| &services.wishes);
    let has_none = survey.has_wishes
        && matches!(wishes, Some(Ok(all)) if all.iter().all(|wish| wish.wants == Wants::Nobody));
    !node.is_alone() || node.gossips() || !has_none
}

/// Returns whether the gossip settings of both nodes are known, and differ.
fn gossip_differs(one: &Examined, other: &Examined) -> bool {
    let settings = |node: &Examined| {
        let gossip = node.facts.as_ref()?.gossip.as_ref()?;
        let secret = gossip.secret.as_ref().map(ToString::to_string);
        Some((secret, gossip.multicast_addr, gossip.port))
    };
    !one.is_gossip_unknown() && !other.is_gossip_unknown() && settings(one) != settings(other)
}

/// Returns whether the heartbeats of the node `name` cannot be decrypted with any known secret, or
/// are unencrypted although an examined node has a gossip secret.
fn has_other_secret(name: &NodeName, address: Option<IpAddr>, survey: &Survey) -> bool {
    let all = survey.nodes.iter();
    let mut gossip = all.filter_map(|node| node.facts.as_ref()?.gossip.as_ref());
    if let Some(row) = survey.heartbeats.node(name) {
        return row.key == Key::Plain && gossip.any(|gossip| gossip.secret.is_some());
    }
    let is_encrypted = |reason| matches!(reason, Reason::OtherSecret | Reason::NoSecret);
    let mut unreadable = survey.heartbeats.unreadable().iter();
    unreadable.any(|row| is_encrypted(row.reason) && address == Some(row.source))
}

#[cfg(test)]
mod tests {
    use super::Belonging::{Departed, Doubtful, Member, Stranger};
    use super::Difference::*;
    use super::Tie::*;
    use super::*;

    fn evidence(words: &str) -> Evidence {
        let has = |word| words.split(' ').any(|known| known == word);
        Evidence {
            is_named: has("named"),
            was_connected: has("former"),
            is_untied: has("untied"),
            is_certain: has("certain"),
            is_unlisted: !has("listed"),
            is_dialled: has("dialled"),
            has_stopped: has("stopped"),
            is_silent: has("silent"),
            is_heard: has("heard"),
            has_namesake: has("namesake"),
            refuses_cookie: has("cookie"),
            has_other_secret: has("secret"),
            is_secret_unknown: has("unknown"),
            has_other_gossip: has("secret"),
            is_standalone: has("standalone"),
            is_beside_cluster: !has("no-cluster"),
            has_own_peers: has("peers"),
        }
    }

    #[test]
    fn each_node_has_one_verdict() {
        for (words, verdict) in [
            ("named cookie secret", Member(Named)),
            ("named former stopped", Member(Named)),
            // A partition has outlasted the ticks, or a member has restarted with a new cookie.
            ("former silent", Member(WasConnected)),
            ("former cookie secret", Member(WasConnected)),
            // A second cluster stays in doubt in later rounds.
            ("former untied namesake secret", Doubtful(Gossip)),
            // The cluster was scaled down, or a node that is still needed has crashed.
            ("former stopped", Departed),
            ("former stopped heard", Member(WasConnected)),
            ("former stopped dialled", Member(WasConnected)),
            ("former stopped listed", Member(WasConnected)),
            ("listed certain cookie secret", Member(Linked)),
            ("silent", Member(Unsuspected)),
            // A newcomer has the wrong cookie.
            ("namesake heard cookie", Member(Unsuspected)),
            // Half of a rolling deployment has the cookie of a new build.
            ("namesake dialled cookie peers", Member(Linked)),
            // A staging cluster shares the network.
            ("namesake cookie secret", Stranger(CookieAndSecret)),
            ("namesake heard cookie peers", Doubtful(OwnPeers)),
            ("namesake secret", Doubtful(Gossip)),
            ("namesake secret unknown", Doubtful(Unreadable)),
            // Another application shares the host.
            ("cookie", Stranger(BasenameAndCookie)),
            ("standalone", Stranger(BasenameAndNoDiscovery)),
            ("cookie no-cluster", Doubtful(Basename)),
            ("cookie dialled", Doubtful(Basename)),
            ("cookie heard", Doubtful(Basename)),
        ] {
            assert_eq!(evidence(words).verdict(), verdict, "{words}");
        }
    }
}
