//! What must not change a verdict, and the rules for remedies, on each combination of a strategy, a
//! fault, the sizes of two groups of nodes, and the nodes that the user names.

mod unknown;

use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use crate::code::Code;
use crate::dist::HandshakeError;
use crate::epmd::{AskError, LookupError};
use crate::finding::Finding;
use crate::gossip::Codec;
use crate::heartbeats::{Candidate, Candidates};
use crate::severity::Severity;
use crate::survey::{
    Examined, Facts, Obstacle, Origin, Probe, ProbeOutcome, Reach, Services, Stage, Store, Stores,
    Strategy, Survey, Wants, Wish,
};
use crate::{GossipSecret, NodeName};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Discovery {
    ByHand,
    Epmd,
    Dns,
    Multicast,
    Broadcast,
}

/// The fault that the second group of nodes has in a scenario.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    None,
    /// The second group is not connected to the first, for no visible reason.
    Apart,
    Cookie,
    Secret,
    NoSecret,
    /// The second group gossips on another port, and was connected by hand.
    Port,
    LongNames,
    Firewall,
    SilentHost,
    Frozen,
    Ticktime,
    /// The second group runs a store of its own, and is connected to the first.
    SplitStore,
    /// The second group runs a store of its own, and is not connected to the first.
    OtherStore,
}

#[derive(Debug, Clone, Copy)]
struct Scenario {
    discovery: Discovery,
    fault: Fault,
    sizes: [usize; 2],
    /// The number of groups whose nodes the user passes to the doctor: none, the first, or both.
    named_groups: usize,
}

/// The details in which two surveys of one scenario may differ without changing the verdict.
#[derive(Debug, Clone, Copy, Default)]
struct Variation {
    has_guest: bool,
    sorts_backwards: bool,
    answers_backwards: bool,
    has_unused_library: bool,
}

fn scenarios() -> Vec<Scenario> {
    use {Discovery::*, Fault::*};
    let faults = [
        None, Apart, Cookie, Secret, NoSecret, Port, LongNames, Firewall, SilentHost, Frozen,
        Ticktime, SplitStore, OtherStore,
    ];
    let mut all = Vec::new();
    for discovery in [ByHand, Epmd, Dns, Multicast, Broadcast] {
        for fault in faults {
            for sizes in [[1, 0], [1, 1], [2, 1], [1, 2], [2, 3]] {
                all.extend((0..=2).map(|named_groups| Scenario {
                    discovery,
                    fault,
                    sizes,
                    named_groups,
                }));
            }
        }
    }
    // Drop the combinations that would repeat another scenario, or that cannot happen.
    all.retain(|scenario| match (scenario.sizes[1], scenario.fault) {
        (0, fault) => fault == None,
        _ if scenario.discovery == Broadcast => false,
        (_, Secret | NoSecret | Port) => scenario.gossips(),
        _ => true,
    });
    all
}

/// Returns the findings without running the checks of `variations.rs`, because these tests vary
/// their scenarios themselves.
fn findings(survey: &Survey) -> Vec<Finding> {
    super::detect(survey, &|_| true)
}

fn wish(strategy: &str, wants: Wants) -> Wish {
    Wish {
        topology: "app".to_owned(),
        strategy: strategy.to_owned(),
        runs: wants != Wants::Nobody,
        retries: true,
        is_outdated: false,
        wants,
    }
}

fn address(at: usize) -> IpAddr {
    Ipv4Addr::new(192, 0, 2, u8::try_from(at).unwrap() + 1).into()
}

impl Scenario {
    fn gossips(self) -> bool {
        matches!(self.discovery, Discovery::Multicast | Discovery::Broadcast)
    }

    fn count(self) -> usize {
        self.sizes[0] + self.sizes[1]
    }

    fn has(self, at: usize, fault: Fault) -> bool {
        self.fault == fault && at >= self.sizes[0]
    }

    fn is_in_group(self, one: usize, other: usize) -> bool {
        (one < self.sizes[0]) == (other < self.sizes[0])
    }

    fn is_connected(self) -> bool {
        use Fault::*;
        matches!(self.fault, None | Port | Frozen | Ticktime | SplitStore)
    }

    /// Returns whether the doctor cannot be sure that the two groups are one cluster. That is so if
    /// it knows one of them only from heartbeats or from the EPMD of a host.
    fn may_be_two_clusters(self) -> bool {
        let is_configured = matches!(self.discovery, Discovery::Epmd | Discovery::Dns);
        self.sizes[1] > 0 && !self.is_connected() && !is_configured && self.named_groups < 2
    }

    fn name(self, at: usize, variation: Variation) -> NodeName {
        let number = if variation.sorts_backwards {
            9 - at
        } else {
            at
        };
        let domain = if self.has(at, Fault::LongNames) {
            ".lan"
        } else {
            ""
        };
        format!("app@host{number}{domain}").parse().unwrap()
    }

    fn gossip(self, at: usize) -> Option<Strategy> {
        let secret = if self.has(at, Fault::Secret) {
            "other"
        } else {
            "ours"
        };
        let is_broadcast = self.discovery == Discovery::Broadcast;
        self.gossips().then(|| Strategy {
            origin: Origin::Process,
            secret: (!self.has(at, Fault::NoSecret)).then(|| GossipSecret::new(secret)),
            port: 45_892 + u16::from(self.has(at, Fault::Port)),
            multicast_addr: if is_broadcast {
                [255; 4]
            } else {
                [233, 252, 1, 32]
            }
            .into(),
            if_addr: [0; 4].into(),
            broadcast_only: is_broadcast,
            socket: None,
        })
    }

    fn obstacle(self, at: usize) -> Option<(Stage, Obstacle)> {
        let silent = LookupError::Ask(AskError::Unreachable {
            epmd: (address(at), 4369).into(),
            kind: std::io::ErrorKind::HostUnreachable,
        });
        let refused = Obstacle::Handshake(HandshakeError::CookieRefused);
        match self.fault {
            _ if at < self.sizes[0] => None,
            Fault::Cookie => Some((Stage::Handshake, refused)),
            Fault::SilentHost => Some((Stage::Epmd, Obstacle::Epmd(silent))),
            Fault::Frozen => Some((Stage::Ping, Obstacle::Silent)),
            _ => None,
        }
    }

    fn node(self, at: usize, variation: Variation) -> Examined {
        let name = |at| self.name(at, variation);
        let group = Vec::from_iter((0..self.count()).filter(|other| self.is_in_group(at, *other)));
        let peers = (0..self.count()).filter(|peer| self.is_connected() || group.contains(peer));
        let store = Store {
            id: "store".to_owned(),
            members: Some(group.iter().copied().map(name).collect()),
            leader: Some(name(group[0])),
        };
        let has_store = matches!(self.fault, Fault::SplitStore | Fault::OtherStore);
        let facts = Facts {
            nodes: peers.filter(|peer| *peer != at).map(name).collect(),
            machine: Some("BEAM".to_owned()),
            net_ticktime: Some(if self.has(at, Fault::Ticktime) {
                30
            } else {
                60
            }),
            uptime: Some(Duration::from_secs(60)),
            gossips: Some(self.gossips()),
            gossip: self.gossip(at),
            ..Facts::default()
        };
        let stopped = self.obstacle(at);
        Examined {
            node: name(at),
            facts: stopped.is_none().then_some(facts),
            reach: Reach {
                address: Some(address(at)),
                stopped,
                ..Reach::default()
            },
            stores: has_store.then(|| Stores {
                stores: vec![store],
                swarm: None,
            }),
            others: Vec::new(),
        }
    }

    fn survey(self, variation: Variation) -> Survey {
        let names = Vec::from_iter((0..self.count()).map(|at| self.name(at, variation)));
        let named = &names[..self.sizes[..self.named_groups].iter().sum()];
        let mut survey = Survey {
            nodes: Vec::from_iter((0..self.count()).map(|at| self.node(at, variation))),
            named: named.to_vec(),
            expected: named.to_vec(),
            has_wishes: true,
            own_addresses: vec![address(0)],
            ..Survey::default()
        };
        let wish = match self.discovery {
            Discovery::ByHand => variation
                .has_unused_library
                .then(|| wish("DNSCluster", Wants::Nobody)),
            Discovery::Epmd => Some(wish("Epmd", Wants::Named(names.clone()))),
            Discovery::Dns => Some(wish("DNSPoll", Wants::Addresses(names.clone()))),
            _ => Some(wish("Gossip", Wants::Heartbeats)),
        };
        for (at, name) in names.iter().enumerate() {
            let answers = self.obstacle(at).is_none();
            let services = Services {
                wishes: Ok(Vec::from_iter(wish.clone().filter(|_| answers))),
                ..Services::default()
            };
            survey.services.insert(name.clone(), services);
            if self.gossips() && self.fault == Fault::Cookie {
                hear(&mut survey, name, address(at));
            }
            if self.has(at, Fault::Firewall) {
                survey.probes.push(Probe {
                    from: names[0].clone(),
                    to: name.clone(),
                    is_connected: false,
                    outcome: ProbeOutcome::Port((address(at), 9100).into(), "timeout".to_owned()),
                });
            }
        }
        survey.nodes.sort_by(|one, other| one.node.cmp(&other.node));
        if variation.has_guest {
            add_guest(&mut survey, &names[0]);
        }
        if variation.answers_backwards {
            survey.nodes.reverse();
            survey.probes.reverse();
        }
        survey
    }

    /// Returns the first fault that is not about a guest.
    fn first_fault(self, variation: Variation) -> Option<Finding> {
        let mut found = findings(&self.survey(variation)).into_iter();
        found.find(|finding| {
            finding.severity == Severity::Fault && !finding.subject.to_string().starts_with("zz_")
        })
    }

    /// Returns the code and the remedy of the first fault. Digits are removed from the remedy, so
    /// that it does not depend on the nodes' names.
    fn verdict(self, variation: Variation) -> Option<(Code, String)> {
        let first = self.first_fault(variation)?;
        Some((first.code, first.remedy.replace(char::is_numeric, "")))
    }
}

fn hear(survey: &mut Survey, node: &NodeName, from: IpAddr) {
    let secret = GossipSecret::new("ours");
    let packet = Codec::new(node, Some(&secret)).encode([9; 16]);
    let label = "ours".to_owned();
    let secrets = Candidates::new([Candidate { label, secret }]);
    let (from, to) = ((from, 45_892).into(), (Ipv4Addr::BROADCAST, 45_892));
    survey
        .heartbeats
        .note(&secrets, from, to, &packet, Instant::now());
}

/// Connects a guest to `member` and its peers.
fn add_guest(survey: &mut Survey, member: &NodeName) {
    let (guest, mut peers): (NodeName, _) = ("zz_maint_guest@ops".parse().unwrap(), Vec::new());
    for node in &mut survey.nodes {
        if node.node == *member || node.lists(member) {
            peers.push(node.node.clone());
            node.facts.as_mut().unwrap().nodes.push(guest.clone());
        }
    }
    survey.nodes.push(Examined {
        node: guest,
        reach: Reach::default(),
        facts: Some(Facts {
            nodes: peers,
            machine: Some("beamlink".to_owned()),
            net_ticktime: Some(60),
            ..Facts::default()
        }),
        stores: None,
        others: Vec::new(),
    });
}

/// Calls `problem` for each scenario, and panics with a list of all problems that it returns.
#[track_caller]
fn check(problem: impl Fn(Scenario) -> Option<String>) {
    let shown = |scenario| Some(format!("{scenario:?}: {}", problem(scenario)?));
    let problems = Vec::from_iter(scenarios().into_iter().filter_map(shown));
    assert!(
        problems.is_empty(),
        "{}:\n{}",
        problems.len(),
        problems.join("\n")
    );
}

fn change(scenario: Scenario, vary: fn(&mut Variation)) -> Option<String> {
    let mut variation = Variation::default();
    let before = scenario.verdict(variation);
    vary(&mut variation);
    let after = scenario.verdict(variation);
    (before != after).then(|| format!("{before:?} becomes {after:?}"))
}

#[test]
fn each_scenario_has_a_fault_unless_it_works() {
    check(|scenario| {
        let works = match scenario.sizes[1] {
            0 => !scenario.gossips(),
            _ => scenario.fault == Fault::None,
        };
        let verdict = scenario.verdict(Variation::default());
        (verdict.is_none() != works).then(|| format!("{verdict:?}"))
    });
}

#[test]
fn a_guest_changes_no_verdict() {
    check(|scenario| change(scenario, |variation| variation.has_guest = true));
}

#[test]
fn names_and_the_order_of_answers_change_no_verdict() {
    check(|scenario| change(scenario, |variation| variation.sorts_backwards = true));
    check(|scenario| change(scenario, |variation| variation.answers_backwards = true));
}

#[test]
fn an_unused_library_is_blamed_only_if_nothing_else_explains_the_fault() {
    check(|scenario| {
        let is_unexplained = matches!(scenario.fault, Fault::Apart | Fault::OtherStore);
        change(scenario, |variation| variation.has_unused_library = true)
            .filter(|_| !is_unexplained)
    });
}

#[test]
fn an_unused_library_is_not_blamed_beside_a_topology_that_does_not_run() {
    let scenario = Scenario {
        discovery: Discovery::Epmd,
        fault: Fault::Apart,
        sizes: [1, 1],
        named_groups: 2,
    };
    for unused in 0..2 {
        let mut survey = scenario.survey(Variation::default());
        for (at, services) in survey.services.values_mut().enumerate() {
            let wishes = services.wishes.as_mut().unwrap();
            wishes[0].runs = false;
            if at == unused {
                wishes[0] = wish("DNSCluster", Wants::Nobody);
            }
        }
        let mut found = findings(&survey).into_iter();
        let first = found.find(|it| it.severity == Severity::Fault).unwrap();
        let idle = &survey.nodes[1 - unused].node;
        assert_eq!(first.subject.to_string(), idle.as_str());
    }
}

#[test]
fn advice_that_can_merge_two_clusters_states_its_condition_first() {
    check(|scenario| {
        [false, true].into_iter().find_map(|has_guest| {
            let survey = scenario.survey(Variation {
                has_guest,
                ..Variation::default()
            });
            let wrong = findings(&survey).into_iter().find(|finding| {
                let words = ["other nodes' cookie", "other nodes' secret", "Node.connect"];
                let merges = words.iter().any(|words| finding.remedy.contains(words))
                    || finding.evidence.iter().any(|(step, _)| step == "delete");
                let remedy = crate::without_precaution(&finding.remedy);
                let has_condition = remedy.starts_with("if this is another cluster");
                match scenario.may_be_two_clusters() {
                    true => merges && !has_condition,
                    false => has_condition,
                }
            });
            Some(format!("guest {has_guest}: {}", wrong?.remedy))
        })
    });
}

#[test]
fn no_remedy_advises_broadcast_to_nodes_that_broadcast() {
    check(|scenario| {
        let remedy = scenario.first_fault(Variation::default())?.remedy;
        let is_set = scenario.discovery == Discovery::Broadcast;
        (is_set && remedy.contains("broadcast_only: true")).then_some(remedy)
    });
}

#[test]
fn nodes_that_send_to_a_group_which_they_do_not_join_are_told_the_address() {
    let scenario = Scenario {
        discovery: Discovery::Multicast,
        fault: Fault::None,
        sizes: [1, 0],
        named_groups: 1,
    };
    let mut survey = scenario.survey(Variation::default());
    let facts = survey.nodes[0].facts.as_mut().unwrap();
    facts.gossip.as_mut().unwrap().broadcast_only = true;
    let remedy = &findings(&survey)[0].remedy;
    assert!(remedy.contains("255.255.255.255"), "{remedy}");
    assert!(!remedy.contains("broadcast_only: true"), "{remedy}");
}

#[test]
fn two_nodes_with_cookies_of_their_own_may_be_apart() {
    for (count, severity) in [(1, Severity::Hint), (2, Severity::Fault)] {
        let scenario = Scenario {
            discovery: Discovery::ByHand,
            fault: Fault::Cookie,
            sizes: [1, count],
            named_groups: 2,
        };
        let mut survey = scenario.survey(Variation::default());
        let peers = survey.named[1..].to_vec();
        let view = |node: &NodeName| crate::survey::Other {
            node: node.clone(),
            address: None,
            cookie: Some(crate::Cookie::new(node.as_str())),
        };
        survey.nodes[0].others = peers.iter().map(view).collect();
        let facts = survey.nodes[0].facts.as_mut().unwrap();
        (facts.cookie, facts.nodes) = (Some(crate::Cookie::new("ours")), peers);
        let first = &findings(&survey)[0];
        assert_eq!(first.severity, severity, "{first}");
    }
}

#[test]
fn members_are_not_told_to_take_the_secret_of_a_larger_cluster() {
    check(|scenario| {
        let member = scenario.name(0, Variation::default());
        let is_known = scenario.sizes[0] > 1 && scenario.named_groups == 1;
        let found = findings(&scenario.survey(Variation::default()));
        let mut about_it = found
            .iter()
            .filter(|finding| finding.subject.nodes().contains(&member));
        let wrong = about_it.find(|finding| is_known && finding.remedy.contains("nodes' secret"));
        wrong.map(|finding| finding.remedy.clone())
    });
}

#[test]
fn no_remedy_connects_nodes_that_are_connected() {
    check(|scenario| {
        let remedy = scenario.first_fault(Variation::default())?.remedy;
        (scenario.is_connected() && remedy.contains("Node.connect")).then_some(remedy)
    });
}
