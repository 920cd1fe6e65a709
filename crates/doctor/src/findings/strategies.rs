//! Strategies for discovery that cannot do their work, and nodes that they leave alone.
//!
//! A *wish* (`Wish`) is one discovery strategy of a node, with the nodes that it wants to connect
//! to: a libcluster topology, or the query of dns_cluster. A *namesake* of a node is another node
//! with the same basename, which is the part before the `@`.

use std::net::IpAddr;

use beamlink_wire::host::peer::is_loopback;
use beamlink_wire::shell::quoted;

use super::consequences::{explains_separation, is_unregistered, lacks_gossip};
use super::delivery;
use super::majority::subject;
use super::names::if_new_form;
use crate::NodeName;
use crate::code::Code;
use crate::finding::{Finding, Subject, nodes};
use crate::remedy::{Role, connects, joins, restarts};
use crate::severity::Severity;
use crate::survey::{Belonging, Examined, ProbeOutcome, Stage, Survey, Wants, Wish, judge};

/// Adds the findings about discovery strategies to `found`, which must already contain the other
/// findings.
pub(super) fn add(survey: &Survey, found: &mut Vec<Finding>) {
    let belonging = judge(survey);
    let mut deferred = Deferred::default();
    for node in &survey.nodes {
        for wish in wishes_to_judge(node, survey, found) {
            let finding = broken(node, wish, is_apart(node, wish, survey, &belonging));
            match &wish.wants {
                Wants::Malformed(_) => found.extend(finding),
                _ if wish.runs => found.extend(finding),
                Wants::Nobody => deferred.unused.extend(finding),
                _ => deferred.idle.extend(finding),
            }
            if wish.runs {
                add_wrong_name(node, wish, survey, found, &mut deferred);
            }
        }
    }
    for cause in found.iter_mut().filter(|finding| is_cause(finding)) {
        name_who_wants(cause, survey);
    }
    deferred.add_to(found, survey);
    let has_cause = found.iter().any(is_cause);
    found.extend(never_retrying(survey, has_cause));
    add_missing_store(survey, found);
    if !survey.is_from_inside && !has_fault(found) {
        found.extend(survey.nodes.iter().filter_map(|node| alone(node, survey)));
    }
}

/// Adds that ExESDB's gateways run without a store, unless another fault may explain that.
pub(super) fn add_missing_store(survey: &Survey, found: &mut Vec<Finding>) {
    if !has_fault(found) {
        found.extend(without_store(survey));
    }
}

/// The findings that become hints if another finding is a likelier cause. They are held back until
/// the other findings are known.
#[derive(Default)]
struct Deferred {
    /// The findings that a discovery library is present, but has nothing configured.
    unused: Vec<Finding>,
    /// The findings that a topology is configured, but does not run.
    idle: Vec<Finding>,
    /// The findings that a strategy dials a wrong name, if that name probably belongs to another
    /// application on the same host.
    of_neighbours: Vec<Finding>,
}

impl Deferred {
    fn add_to(self, found: &mut Vec<Finding>, survey: &Survey) {
        // If another finding explains why nodes are not connected, report a strategy that does not
        // run only as a hint. It may be a leftover, so any other cause is likelier.
        let is_explained = found
            .iter()
            .any(|finding| explains_separation(finding, survey));
        // If a configured topology does not run, report an unconfigured library only as a hint.
        // Phoenix adds dns_cluster to every project, whereas somebody wrote the topology on
        // purpose.
        let is_idle = has_fault(&self.idle);
        for (findings, is_hint) in [
            (self.unused, is_explained || is_idle),
            (self.idle, is_explained),
            (self.of_neighbours, found.iter().any(is_cause)),
        ] {
            found.extend(findings.into_iter().map(|finding| match is_hint {
                true => finding.hint(),
                false => finding,
            }));
        }
    }
}

fn has_fault(found: &[Finding]) -> bool {
    found
        .iter()
        .any(|finding| finding.severity == Severity::Fault)
}

/// Returns the discovery strategies of `node` that need to be checked. Returns none if the node did
/// not answer that question, which `unexamined.rs` reports.
fn wishes_to_judge<'a>(node: &Examined, survey: &'a Survey, found: &[Finding]) -> Vec<&'a Wish> {
    let services = survey.services.get(&node.node);
    let wishes = services
        .into_iter()
        .flat_map(|services| services.wishes.iter().flatten());
    // If the node has the finding `not-gossiping`, skip a library that runs no strategy. That
    // finding reports the same problem, and also says which strategy the node lacks.
    let is_known = lacks_gossip(found, &node.node);
    Vec::from_iter(wishes.filter(|wish| !is_known || wish.wants != Wants::Nobody))
}

/// Adds one finding if the strategy `wish` dials names that no node has, and removes the findings
/// that these names could not be reached.
fn add_wrong_name(
    node: &Examined,
    wish: &Wish,
    survey: &Survey,
    found: &mut Vec<Finding>,
    deferred: &mut Deferred,
) {
    let with_finding = |name| Some((name, wrong_name(node, wish, name, survey)?));
    let wrong = Vec::from_iter(missing(node, wish).filter_map(with_finding));
    let names = Vec::from_iter(wrong.iter().map(|(name, _)| name.to_string()));
    found.retain(|finding| !is_only_about(finding, &names, survey));
    let is_neighbour = |name| is_other_application(node, wish, name, survey);
    match wrong
        .into_iter()
        .min_by_key(|(name, _)| is_neighbour(*name))
    {
        Some((name, finding)) if is_neighbour(name) => deferred.of_neighbours.push(finding),
        first => found.extend(first.map(|(_, finding)| finding)),
    }
}

/// Returns whether `finding` is only about nodes that are in `names`.
fn is_only_about(finding: &Finding, names: &[String], survey: &Survey) -> bool {
    let about = nodes(finding);
    if !about.is_empty() && about.iter().all(|name| names.contains(name)) {
        return true;
    }
    // Also accept a finding whose evidence has one of `names` as the dialled node. It may stand for
    // several failed dials, and name only the first. So it must have no further evidence, or else
    // be about a name that EPMD does not list while all such dials went to `names`.
    let are_all_among_them = survey.probes.iter().all(|probe| {
        !matches!(probe.outcome, ProbeOutcome::Unregistered(..))
            || names.contains(&probe.to.to_string())
    });
    let has_no_other =
        finding.evidence.len() == 1 || are_all_among_them && is_unregistered(finding);
    let is_dialled = |(key, name): &(String, String)| key == "node" && names.contains(name);
    has_no_other && finding.evidence.iter().any(is_dialled)
}

/// Adds the evidence "wanted by" to `cause`. It names the first node whose strategy dials one of
/// the nodes that `cause` is about, without being connected to it.
fn name_who_wants(cause: &mut Finding, survey: &Survey) {
    let about = nodes(cause);
    let is_about = |name: &NodeName| about.contains(&name.to_string());
    let wanting = survey.nodes.iter().find_map(|node| {
        let mut wishes = node.wishes(&survey.services);
        Some((node, wishes.find(|wish| missing(node, wish).any(is_about))?))
    });
    let Some((node, wish)) = wanting.filter(|(node, _)| !is_about(&node.node)) else {
        return;
    };
    let by = format!("{}, by its {wish}", node.node);
    cause.evidence.push(("wanted by".to_owned(), by));
    if may_be_virtual(node, wish, survey) {
        cause.prepend(connects(format!("{HEADLESS}. Otherwise ")));
    }
}

/// The remedy for a DNS name that has only one address, at which no node answers.
pub(super) const HEADLESS: &str = "if the DNS name is that of a Kubernetes service, its one \
    address is a virtual one: make the service headless (clusterIP: None)";

const UNREADY: &str = "a headless service of Kubernetes omits the pods that are not ready \
    (kubectl get pods): set publishNotReadyAddresses: true in it";

/// Returns whether the DNS name of the strategy `wish` may be that of a Kubernetes service with a
/// virtual address. That is so if it has a single address, which does not belong to `node`, and at
/// which the doctor has reached no node.
fn may_be_virtual(node: &Examined, wish: &Wish, survey: &Survey) -> bool {
    let [name] = wish.nodes() else {
        return false;
    };
    let mut unreached = survey.nodes.iter().filter(|other| {
        let stopped = other.stopped();
        stopped.is_some_and(|(stage, _)| stage <= Stage::Tcp) && !other.is_down()
    });
    wish.asks_dns()
        && name.host().parse().is_ok_and(|ip| !node.is_at(ip))
        && unreached.any(|other| other.node == *name)
}

/// Returns whether `name` probably belongs to another application than `node`. A strategy that
/// dials all nodes in a host's EPMD also finds other applications. So `name` is suspect if its
/// basename differs from that of `node`, while the strategy lists another node with the same one.
fn is_other_application(node: &Examined, wish: &Wish, name: &NodeName, survey: &Survey) -> bool {
    let own = &node.node;
    let is_likelier = |other: &Examined| {
        let real = other.real_name().unwrap_or_else(|| other.node.clone());
        // If `name` is on another host than `node`, count `other` only if its EPMD has confirmed
        // it. Its name is otherwise only our guess, and its host may have been retired.
        let exists = other.stopped().is_none_or(|(stage, _)| stage > Stage::Epmd);
        real.name() == own.name() && real != *own && (exists || name.host() == own.host())
    };
    let mut listed = survey
        .nodes
        .iter()
        .filter(|other| wish.nodes().contains(&other.node));
    matches!(wish.wants, Wants::Present(_)) && name.name() != own.name() && listed.any(is_likelier)
}

/// Returns whether the finding can explain why nodes are not connected.
fn is_cause(finding: &Finding) -> bool {
    finding.severity == Severity::Fault && finding.code < Code::StrategyNeverRetries
}

/// Returns the names that the strategy `wish` dials, and to which `node` is not connected. Besides
/// `Node.list()`, it checks the node's connections, because that list omits hidden nodes.
fn missing<'a>(node: &'a Examined, wish: &'a Wish) -> impl Iterator<Item = &'a NodeName> {
    let others = wish.nodes().iter().filter(|name| **name != node.node);
    let connected = || node.facts.iter().flat_map(|facts| &facts.connections);
    others.filter(move |name| !node.lists(name) && connected().all(|(peer, ..)| peer != *name))
}

/// Returns whether `node` has no peer although another member exists, and no running strategy of
/// either node dials the other.
fn is_apart(
    node: &Examined,
    wish: &Wish,
    survey: &Survey,
    belonging: impl Fn(&NodeName) -> Belonging,
) -> bool {
    let dials = |from: &Examined, to: &Examined| {
        let mut wishes = from.wishes(&survey.services);
        wishes.any(|wish| wish.runs && wish.nodes().contains(&to.node))
    };
    let is_beam = |other: &Examined| match &other.facts {
        Some(facts) => facts.is_beam() && !facts.hidden,
        None => survey.expected.contains(&other.node) && !other.is_down(),
    };
    let others = survey.nodes.iter();
    let mut others = others.filter(|other| other.node != node.node && other.node.is_of_member());
    // If the library has nothing configured, count only the nodes that are judged to be members.
    // Two applications on one host need not form a cluster, unless one of them has a topology.
    let belongs = |node: &Examined| {
        wish.wants != Wants::Nobody || matches!(belonging(&node.node), Belonging::Member(_))
    };
    let is_member = |other: &Examined| is_beam(other) && belongs(other);
    node.is_alone()
        && !node.gossips()
        && belongs(node)
        && others.any(|other| is_member(other) && !dials(node, other) && !dials(other, node))
}

/// Returns a finding if the strategy `wish` dials no node. The finding is only a hint if `node` has
/// peers anyway, or if it may be meant to run alone and no other member is known.
fn broken(node: &Examined, wish: &Wish, is_apart: bool) -> Option<Finding> {
    let new = |code, seen| Finding::new(code, Subject::Node(node.node.clone()), seen);
    let failed = |why| new(Code::StrategyListsNobody, format!("its {wish}: {why}"));
    let lacks_nodes = missing(node, wish).next().is_some();
    let lists_others = wish.nodes().iter().any(|name| *name != node.node);
    // Count a failed lookup as a fault only if the strategy runs, or if the node is separated from
    // another member. A strategy that was not started may be meant for another environment.
    let is_needed = wish.runs || is_apart;
    let (finding, is_fault) = match &wish.wants {
        Wants::Malformed(why) => (
            new(Code::StrategyMalformed, format!("its {wish}: {why}")),
            true,
        ),
        // Do not report a missing strategy if the node has peers, because there is then no problem
        // that it would explain.
        Wants::Unsearched | Wants::Nobody if !node.is_alone() => return None,
        Wants::Unsearched => {
            let seen = "it has too many processes to search them all for a strategy";
            (new(Code::StrategyUnexamined, seen.to_owned()), false)
        }
        Wants::Nobody if node.gossips() => return None,
        Wants::Nobody => {
            let finding = new(
                Code::StrategyNotRunning,
                format!("its {wish} runs no discovery"),
            );
            let remedy = match wish.strategy.as_str() {
                "DNSCluster" => {
                    "set DNS_CLUSTER_QUERY to a DNS name with the addresses of all nodes: without \
                     it, Phoenix passes query: :ignore. If it is set, add {DNSCluster, query: \
                     NAME} to the application's children"
                }
                _ => {
                    "configure a topology for this environment, and add {Cluster.Supervisor, \
                     [topologies]} to the application's children"
                }
            };
            let remedy = match is_apart {
                true => {
                    format!("{remedy}. If the application connects the nodes itself, check that")
                }
                false => format!("nothing, if it needs no discovery. Otherwise {remedy}"),
            };
            (finding.advise(restarts(remedy)), is_apart)
        }
        Wants::Unexamined if wish.runs || !is_apart => (
            new(Code::StrategyUnexamined, format!("it has the {wish}")),
            false,
        ),
        Wants::Failed(why) if wish.asks_dns() => {
            let remedy = format!(
                "correct the query, or the name servers of the node's host (/etc/resolv.conf). If \
                 both are right, {UNREADY}"
            );
            (failed(why).advise(restarts(remedy)), is_needed)
        }
        Wants::Failed(why) => (failed(why), is_needed),
        Wants::Forbidden(why) => {
            let remedy = "bind a Role to the pod's service account that allows `list` for \
                          endpoints, or for pods if kubernetes_ip_lookup_mode is :pods";
            (failed(why).advise(connects(remedy)), is_needed)
        }
        Wants::Unready(why) => {
            let remedy = "set publishNotReadyAddresses: true in a service that only the cluster \
                          uses, so that pods find each other before they are ready";
            (failed(why).advise(connects(remedy)), is_needed)
        }
        Wants::Named(_) | Wants::Addresses(_) | Wants::Present(_) if !lists_others => {
            let seen = format!("its {wish} lists no other node");
            let remedy = match is_apart {
                true => "add the other nodes to that list",
                false => "nothing, if it is the only node. Otherwise add the others to that list",
            };
            let is_in_kubernetes = wish.strategy.starts_with("Kubernetes")
                || node
                    .facts
                    .iter()
                    .any(|facts| facts.environment.is_in_kubernetes());
            let remedy = match wish.asks_dns() && is_in_kubernetes {
                true => format!("{remedy}. Note that {UNREADY}"),
                false => remedy.to_owned(),
            };
            (
                new(Code::StrategyListsNobody, seen).advise(restarts(remedy)),
                is_apart,
            )
        }
        _ if wish.runs => return None,
        _ => {
            let seen = format!("its {wish} is configured, but does not run");
            (new(Code::StrategyNotRunning, seen), lacks_nodes || is_apart)
        }
    };
    Some(match is_fault && node.is_alone() {
        true => finding,
        false => finding.hint(),
    })
}

/// Returns a finding if `name`, which the strategy `wish` dials, cannot be right: `node` cannot
/// dial a name of that form or address family, or the node there has another name.
fn wrong_name(node: &Examined, wish: &Wish, name: &NodeName, survey: &Survey) -> Option<Finding> {
    let target = survey.nodes.iter().find(|other| other.node == *name)?;
    let (own, facts) = (&node.node, node.facts.as_ref()?);
    if target.is_connected() {
        return None;
    }
    let registered = survey.registered_instead.get(name);
    let has_namesake = match target.real_name() {
        Some(real) => real.name() == own.name() && real.host() == name.host(),
        None => registered.is_some_and(|all| all.iter().any(|alive| alive == own.name())),
    };
    let address = name.host().parse::<IpAddr>().ok();
    let proto_dist = match (facts.has_family_of(name), facts.uses_ipv6()) {
        (true, _) => "",
        (false, false) => ", and with -proto_dist inet6_tcp (ERL_AFLAGS)",
        (false, true) => ", and without -proto_dist inet6_tcp",
    };
    let host = match address {
        Some(IpAddr::V4(_)) => "IPV4_ADDRESS",
        Some(IpAddr::V6(_)) => "IPV6_ADDRESS",
        None => "HOST",
    };
    let form = if name.is_long() { "name" } else { "sname" };
    let rename = format!(
        "start each node under the name that is dialled{proto_dist}, in rel/env.sh.eex: \
         export RELEASE_DISTRIBUTION={form} RELEASE_NODE={}@{host}",
        quoted(name.name())
    );
    let (why, remedy) = if name.is_long() != own.is_long() {
        let form = if own.is_long() { "long" } else { "short" };
        (
            format!("its own name is {form}"),
            rename + &if_new_form(own, name.is_long()),
        )
    } else if !facts.has_family_of(name) {
        let own = if facts.uses_ipv6() { "IPv6" } else { "IPv4" };
        (format!("it uses only {own}"), rename)
    } else if has_namesake && !wish.nodes().contains(own) {
        let (theirs, wanted) = (own.name(), name.name());
        let remedy = format!("write {theirs} in place of {wanted} in the configuration of {wish}");
        (format!("the node there is called {theirs}"), remedy)
    } else {
        let real = target.real_name()?;
        let is_on_its_host = target
            .reach
            .address
            .is_some_and(|ip| match ip.is_loopback() {
                true => node.is_reached_at(&survey.own_addresses),
                false => node.is_at(ip),
            });
        let can_dial = real.is_long() == own.is_long()
            && (!is_loopback(real.host()) || is_on_its_host && real != *own);
        let remedy = match wish.wants {
            Wants::Addresses(_) => rename,
            _ if can_dial => format!("list {real} in its place, or start that node as {name}"),
            _ => format!("start that node as {name}"),
        } + &if_new_form(&real, name.is_long());
        (format!("the node there is called {real}"), remedy)
    };
    let seen = format!("its {wish} dials {name}, but {why}");
    Some(
        Finding::new(Code::StrategyWrongNames, Subject::Node(own.clone()), seen)
            .advise(restarts(remedy)),
    )
}

/// Finds the nodes whose strategies dial only once, when the node starts. That is a fault if two
/// running nodes are not connected and no other finding explains why (`has_cause`).
fn never_retrying(survey: &Survey, has_cause: bool) -> Option<Finding> {
    let wishes = |node: &Examined| node.wishes(&survey.services).filter(|wish| wish.runs);
    let once = survey.nodes.iter().filter_map(|node| {
        let has_others = |wish: &&Wish| wish.nodes().iter().any(|name| *name != node.node);
        let never = !node.gossips() && wishes(node).all(|wish| !wish.retries);
        Some((node, wishes(node).find(has_others).filter(|_| never)?))
    });
    let once: Vec<(&Examined, &Wish)> = once.collect();
    let answers = |name: &&NodeName| {
        survey
            .nodes
            .iter()
            .any(|other| other.node == **name && other.facts.is_some())
    };
    let mut apart = once.iter().filter(|_| !has_cause);
    let apart = apart.find_map(|(node, wish)| Some((node, missing(node, wish).find(answers)?)));
    let (_, wish) = once.first()?;
    let is_local = wish.strategy == "LocalEpmd";
    let subject = subject(once.iter().map(|(node, _)| node.node.clone()).collect());
    let seen = format!("the {wish} dials only when its node starts");
    let mut finding = Finding::new(Code::StrategyNeverRetries, subject, seen);
    if is_local {
        finding = finding.advise(restarts("use a strategy that tries again, such as Gossip"));
    }
    if wish.is_outdated {
        finding.seen = format!("in this version of libcluster, the {wish} never redials a node");
        match wish.strategy.as_str() {
            "Epmd" => finding.prepend(restarts("upgrade libcluster to 3.6.1, and ")),
            _ => finding = finding.advise(restarts("upgrade libcluster to 3.6.1")),
        }
    }
    match apart {
        Some((node, other)) => {
            finding.seen += &format!(", and {} is not connected to {other}", node.node);
            finding.append(connects(
                ". Until the next start, connect the two by hand (Node.connect/1)",
            ));
            Some(finding)
        }
        // This is not the cause of a missing connection, so give only a hint. Omit even that for
        // LocalEpmd, which has no option to retry, and uses no network that could fail.
        None => (!is_local).then(|| finding.hint()),
    }
}

/// Finds a member that has no peer, although it runs a strategy to find some. The caller uses this
/// only if no other fault explains it.
fn alone(node: &Examined, survey: &Survey) -> Option<Finding> {
    let is_member = node.node.is_of_member() && !node.facts.as_ref()?.hidden;
    // Do not report an ExESDB node whose `db_type` is `single`. It gossips only because ExESDB's
    // gateway always does, and a second node would run a second store of the same name.
    let stores = &survey.services.get(&node.node)?.replicas.stores;
    let is_single = node.facts.as_ref()?.runs("ex_esdb")
        && stores
            .iter()
            .any(|store| store.members.len() == 1 && !store.may_join);
    if !is_member || !node.is_alone() || is_single {
        return None;
    }
    let new = |seen| Finding::new(Code::NodeAlone, Subject::Node(node.node.clone()), seen);
    if node.gossips() {
        let finding = new("it runs libcluster's Gossip, and has no peer".to_owned());
        return Some(finding.advise(restarts(format!(
            "if another node runs, name both: beamlink doctor NODE NODE. Most likely then, {}. If \
             none runs, start another",
            delivery::remedy(survey)
        ))));
    }
    let mut wishes = node.wishes(&survey.services);
    let (wish, name) = wishes.find_map(|wish| Some((wish, missing(node, wish).next()?)))?;
    let finding = new(format!("its {wish} dials {name}, and it has no peer"));
    let (own, name) = (quoted(node.node.as_str()), quoted(name.as_str()));
    let finding = finding.means("it cannot reach the nodes that it dials");
    Some(finding.advise(connects(format!("run `beamlink doctor {own} {name}`"))))
}

/// Finds ExESDB's gateways if no member has a store, as when all nodes with one are down.
fn without_store(survey: &Survey) -> Option<Finding> {
    let gateways = survey.gateways_without_store();
    let command = format!("beamlink doctor {}", quoted(gateways.first()?.as_str()));
    let seen = "ExESDB's gateway runs there, but no node with a store is connected";
    let finding = Finding::new(Code::NodeAlone, subject(gateways), seen)
        .means("the nodes with the store are down or cut off, so each request fails");
    let steps = joins("start the nodes with the store if they are down").role(Role::OtherNodes)
        + connects(". If one runs, add its name to ").command(command);
    Some(finding.advise(steps))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dist::HandshakeError;
    use crate::survey::{Facts, Obstacle, Reach};

    fn examined(name: &str, stopped: Option<(Stage, Obstacle)>) -> Examined {
        Examined {
            node: name.parse().unwrap(),
            facts: stopped.is_none().then(Facts::default),
            reach: Reach {
                stopped,
                ..Reach::default()
            },
            stores: None,
            others: Vec::new(),
        }
    }

    #[test]
    fn a_wrong_name_stays_a_fault_unless_a_namesake_is_likelier() {
        for (worker, other, stage, is_fault) in [
            ("worker@h2", "web@h3", Stage::Epmd, true),
            ("worker@h1", "rabbit@h1", Stage::Tcp, true),
            ("worker@h2", "web@h3", Stage::Tcp, false),
            ("worker@h1", "web@h3", Stage::Epmd, false),
        ] {
            let wrong = Obstacle::Handshake(HandshakeError::WrongName {
                wanted: worker.parse().unwrap(),
                got: "worker@10.0.0.2".to_owned(),
            });
            let mut survey = Survey {
                nodes: vec![
                    examined("web@h1", None),
                    examined(worker, Some((Stage::Handshake, wrong))),
                    examined(other, Some((stage, Obstacle::Tcp(None)))),
                ],
                ..Survey::default()
            };
            let wish = Wish {
                topology: "app".to_owned(),
                strategy: "ErlangHosts".to_owned(),
                runs: true,
                retries: true,
                is_outdated: false,
                wants: Wants::Present(survey.nodes.iter().map(|it| it.node.clone()).collect()),
            };
            let services = survey.services.entry("web@h1".parse().unwrap());
            services.or_default().wishes = Ok(vec![wish]);
            let subject = Subject::Node(other.parse().unwrap());
            let mut found = vec![Finding::new(Code::PortClosed, subject, String::new())];
            add(&survey, &mut found);
            let wrong = found.iter().find(|it| it.code == Code::StrategyWrongNames);
            assert_eq!(is_cause(wrong.unwrap()), is_fault, "{worker} and {other}");
        }
    }
}
