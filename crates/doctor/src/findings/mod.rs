//! Detects what is wrong, from the answers of a survey alone. Each [`Code`](super::Code) is detected in one file of this
//! folder: search for its name in `code.rs`.

#[cfg(feature = "tls")]
mod alerts;
mod authenticated_gossip;
#[cfg(feature = "tls")]
mod certificates;
mod connections;
mod consequences;
mod cookies;
mod datagrams;
mod delivery;
#[cfg(feature = "dns")]
mod dns;
mod doubt;
mod exesdb;
mod gossip_address;
mod gossip_settings;
mod heartbeats;
mod hidden;
mod host;
mod host_names;
mod join_settings;
mod kernel_settings;
#[cfg(feature = "kubernetes")]
mod kubernetes;
mod libraries;
mod limits;
mod majority;
mod mnesia;
mod names;
mod other_cluster;
mod probes;
#[cfg(test)]
mod properties;
mod reach;
mod reckon;
mod secrets;
mod stale_peers;
mod strategies;
mod tls;
#[cfg(feature = "tls")]
mod tls_options;
mod unexamined;
#[cfg(any(test, debug_assertions))]
mod variations;

use self::exesdb::{cluster_monitor, faults, precautions, stores, stream_gaps, swarm, version};
use super::code::{Code, Section};
use super::finding::{Finding, ranked};
use super::survey::Survey;

pub(super) use cluster_monitor::finding as of_defect;
pub(super) use consequences::with_those_of_sources;
pub(super) use cookies::{is_of_connected_node, is_of_odd_node};
pub(super) use datagrams::findings as of_datagrams;
#[cfg(feature = "dns")]
pub(super) use dns::findings as of_dns;
pub(super) use doubt::share_condition;
pub use exesdb::erased::erased_stores;
pub(super) use gossip_address::findings as of_gossip_address;
pub(super) use host::findings as of_host;
pub(super) use host_names::on_loopback;
#[cfg(feature = "kubernetes")]
pub(super) use kubernetes::findings as of_kubernetes;
pub(super) use mnesia::findings as of_mnesia;
pub(super) use names::differs_from_releases;
pub(super) use precautions::{Context, Warning, add_precautions, are_silent};
pub(super) use reckon::findings as of_reckon;
pub(super) use secrets::{open_files, weak_secrets};
pub(super) use stale_peers::add_origin;
pub(super) use stores::findings as of_stores;
pub use stores::judgements;
pub(super) use swarm::{findings as of_swarm, starting as starting_swarm};
pub(super) use version::finding as of_version;

/// Returns what is wrong with a cluster, the likeliest cause first.
pub fn findings(survey: &Survey) -> Vec<Finding> {
    let mut found = of_sections(survey, |_| true);
    let mut refused = survey.refused.iter().map(|refused| &refused.node);
    let context = Context {
        expects_exesdb: survey.expects_exesdb || refused.any(precautions::is_exesdb_name),
        could_not_look: false,
        named_are_silent: are_silent(&survey.named, &survey.nodes),
    };
    add_precautions(&mut found, &survey.nodes, &survey.services, context);
    found
}

/// Returns the findings of the sections that `is_wanted` accepts. A finding of an unwanted section
/// never hides a wanted one as its consequence. Unlike `findings`, this does not add the advice on
/// saving ExESDB's events, which needs the finished report.
pub(super) fn of_sections(survey: &Survey, is_wanted: impl Fn(Section) -> bool) -> Vec<Finding> {
    #[cfg(any(test, debug_assertions))]
    if cfg!(test) || option_env!("BEAMLINK_CHECK_VERDICTS").is_some() {
        variations::check(survey, &is_wanted);
    }
    detect(survey, &is_wanted)
}

/// Returns the findings of the wanted sections, which it builds in several passes. Each pass may
/// read and change the findings of the passes before it.
///
/// | pass | what it does | why it comes there |
/// |---|---|---|
/// | `all` | detects each fault by itself | it needs only the survey |
/// | the sections | drops the unwanted findings | they must not hide wanted ones |
/// | `consequences` | turns a consequence into evidence | later passes see only causes |
/// | `add_cures` | adds commands to unresolved hosts | only the remaining hosts need them |
/// | `blame_odd_node` | turns many refusals into one finding | it counts the remaining ones |
/// | `probes` | adds what the nodes have tried themselves | causes must not become evidence |
/// | `strategies` | adds faults of discovery, drops their effects | other causes make them hints |
/// | `doubt` | warns if a remedy may merge two clusters | the remedies are complete |
/// | `quorums` | says which part of a partition has a quorum | no partition is added after it |
///
/// `round.rs` goes on with these passes. [`findings`] has only the last one.
///
/// | pass | what it does | why it comes there |
/// |---|---|---|
/// | this host | adds its findings, and drops repeated or needless ones | it needs the answers |
/// | `with_those_of_sources` | adds DNS and Kubernetes, drops guessed names | nodes outrank them |
/// | `add_origin` | names the setting of a stale peer | all findings are there |
/// | `add_precautions` | says how to save ExESDB's events | it must see every remedy |
///
/// The command then completes the findings about cookies (`host/cookies.rs`), and shortens all for
/// its text (`brief.rs`). Both keep the conditions and precautions.
fn detect(survey: &Survey, is_wanted: &dyn Fn(Section) -> bool) -> Vec<Finding> {
    let mut found = all(survey);
    found.retain(|finding| is_wanted(finding.code.section()));
    // Mention the nodes of other clusters if either of these sections is wanted. They have no other
    // findings, so the report would otherwise omit them without saying why.
    if is_wanted(Section::Discovery) || is_wanted(Section::Nodes) {
        found.extend(other_cluster::finding(&survey.other_clusters));
    }
    if is_wanted(Section::ExEsdb) && !is_wanted(Section::Nodes) {
        found.extend(stores::unasked(&survey.nodes, &found));
    }
    let mut found = consequences::without_consequences(found);
    host_names::add_cures(survey, &mut found);
    cookies::blame_odd_node(survey, &mut found);
    // Add the failed attempts of nodes to reach each other only after `without_consequences`. That
    // would turn them into evidence of a partition, although they are its cause.
    let of_probes = probes::findings(survey, &found).into_iter();
    found.extend(of_probes.filter(|finding| is_wanted(finding.code.section())));
    if is_wanted(Section::Whole) {
        strategies::add(survey, &mut found);
    } else if is_wanted(Section::ExEsdb) {
        strategies::add_missing_store(survey, &mut found);
    }
    doubt::add_separation(survey, &mut found);
    for partition in found.iter_mut().filter(|it| it.code == Code::Partitioned) {
        partition.seen += &stores::quorums(&survey.nodes, &survey.services);
    }
    ranked(found)
}

/// Returns everything that is detected, in any order.
fn all(survey: &Survey) -> Vec<Finding> {
    let nodes = &survey.nodes;
    let remedy = delivery::remedy_for_loss(survey);
    let mut found = heartbeats::findings(&survey.traffic, &survey.host_name, &remedy);
    found.extend(datagrams::findings(
        &survey.heartbeats,
        &survey.not_listening,
        &survey.host_name,
    ));
    found.extend(reach::findings(survey));
    found.extend(tls::mixed(nodes));
    #[cfg(feature = "tls")]
    {
        found.extend(certificates::findings(survey));
        found.extend(tls_options::findings(survey));
    }
    found.extend(host_names::findings(nodes));
    found.extend(
        survey
            .resolved_by_peers
            .iter()
            .map(host_names::resolved_by_peers),
    );
    found.extend(names::findings(survey));
    found.extend(cookies::findings(nodes));
    found.extend(gossip_settings::findings(survey));
    found.extend(nodes.iter().filter_map(gossip_address::no_broadcast));
    found.extend(kernel_settings::findings(survey));
    found.extend(connections::findings(survey));
    found.extend(mnesia::findings(nodes, &survey.services));
    found.extend(stores::of_survey(survey));
    found.extend(stream_gaps::findings(&survey.services));
    found.extend(swarm::findings(nodes, &survey.services));
    found.extend(cluster_monitor::finding(nodes, &survey.services));
    found.extend(libraries::findings(survey));
    found.extend(hidden::findings(nodes));
    if found
        .iter()
        .all(|finding| finding.code != Code::GossipOutOfReach)
    {
        found.extend(join_settings::finding(survey));
    }
    found.extend(nodes.iter().flat_map(limits::findings));
    found.extend(limits::unvisited(survey));
    found.extend(unexamined::findings(nodes, &survey.services));
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::{Examined, Facts, Interface, Other, Reach};

    /// A node that was reached at `reached`, on a host with these addresses.
    fn node(name: &str, reached: [u8; 4], own: &[[u8; 4]]) -> Examined {
        let interface = Interface {
            name: "eth0".to_owned(),
            flags: Vec::new(),
            addresses: own.iter().map(|ip| std::net::IpAddr::from(*ip)).collect(),
            netmasks: Vec::new(),
            broadcasts: Vec::new(),
        };
        Examined {
            node: name.parse().unwrap(),
            reach: Reach {
                address: Some(reached.into()),
                ..Reach::default()
            },
            facts: Some(Facts {
                interfaces: vec![interface],
                ..Facts::default()
            }),
            stores: None,
            others: Vec::new(),
        }
    }

    /// What is wrong with the names of two nodes.
    fn codes(one: &Examined, other: &Examined) -> Vec<&'static str> {
        let nodes = vec![one.clone(), other.clone()];
        let mut found = host_names::findings(&nodes);
        found.extend(names::findings(&Survey {
            nodes,
            ..Survey::default()
        }));
        found.iter().map(|finding| finding.code.name()).collect()
    }

    /// `one` resolves the host of `other` to an address, and is connected to it there.
    fn sees(one: &mut Examined, other: &Examined, there: [u8; 4]) {
        let facts = one.facts.as_mut().unwrap();
        facts.connections = vec![(other.node.clone(), there.into())];
        one.others = vec![Other {
            node: other.node.clone(),
            address: Some(there.into()),
            cookie: None,
        }];
    }

    #[test]
    fn a_published_port_is_no_second_node() {
        const PUBLISHED: [u8; 4] = [10, 0, 0, 5];
        let container = node("a@one", PUBLISHED, &[[172, 17, 0, 2]]);
        let mut peer = node("b@two", [10, 0, 0, 6], &[[10, 0, 0, 6]]);
        sees(&mut peer, &container, PUBLISHED);
        assert_eq!(codes(&container, &peer), [""; 0]);
        peer.facts.as_mut().unwrap().connections.clear();
        assert_eq!(codes(&container, &peer), [""; 0]);
        sees(&mut peer, &container, [10, 0, 0, 7]);
        assert_eq!(codes(&container, &peer), ["same-name-twice"]);
    }

    #[test]
    fn docker0_makes_two_hosts_no_single_one() {
        const DOCKER0: [u8; 4] = [172, 17, 0, 1];
        const LOOPBACK: [u8; 4] = [127, 0, 0, 1];
        let on = |name, reached, own| node(name, reached, &[LOOPBACK, own, DOCKER0]);
        let (first, second) = ([10, 0, 0, 5], [10, 0, 0, 6]);
        let other = on("b@two", second, second);
        for (reached, own, is_same) in [
            (first, first, false),
            (LOOPBACK, first, false),
            (second, second, true),
            (LOOPBACK, second, true),
        ] {
            let mut one = on("a@one", reached, own);
            assert_eq!(one.shares_host_with(&other), is_same, "{reached:?}");
            // It would dial itself.
            sees(&mut one, &other, LOOPBACK);
            one.facts.as_mut().unwrap().connections.clear();
            let found = host_names::findings(&[one, other.clone()]);
            assert_eq!(found.is_empty(), is_same, "{reached:?}");
        }
        let here = [first.into(), DOCKER0.into()];
        assert!(!other.is_reached_at(&here));
        assert!(on("b@two", LOOPBACK, first).is_reached_at(&here));
    }

    /// The public ways to set a remedy take a bare text, which does not say what it does to a node.
    #[test]
    fn no_remedy_is_written_as_bare_text() {
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/src");
        for folder in ["findings", "findings/exesdb", "host"] {
            for entry in std::fs::read_dir(format!("{source}/{folder}")).unwrap() {
                let path = entry.unwrap().path();
                let text = std::fs::read_to_string(&path).unwrap_or_default();
                let code = text.split("#[cfg(test)]\nmod tests").next().unwrap();
                let code = code.replace(".remedy()", "").replace("guess.remedy(", "");
                assert!(
                    !code.contains(".remedy")
                        || path.ends_with("properties.rs")
                        || path.ends_with("variations.rs"),
                    "{path:?}"
                );
            }
        }
    }

    /// A reader who searches for a code finds one file that detects it.
    #[test]
    fn each_code_is_detected_in_one_file() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/src/findings");
        let mut files = Vec::new();
        let folders = [folder.to_owned(), format!("{folder}/exesdb")];
        for entry in folders.iter().flat_map(|it| std::fs::read_dir(it).unwrap()) {
            let path = entry.unwrap().path();
            if path.is_dir() {
                continue;
            }
            let text = std::fs::read_to_string(&path).unwrap();
            let code = text.split("#[cfg(test)]").next().unwrap_or_default();
            // These only compare, order and complete them.
            let others = [
                "mod.rs",
                "consequences.rs",
                "doubt.rs",
                "foreign.rs",
                "precautions.rs",
                "properties.rs",
                "restarts.rs",
                "variations.rs",
            ];
            if !others.iter().any(|name| path.ends_with(name)) {
                files.push((path, code.to_owned()));
            }
        }
        for code in Code::ALL {
            let name = format!("Code::{code:?}");
            let names = |text: &str| {
                let mut places = text.match_indices(&name);
                places.any(|(at, _)| !text[at + name.len()..].starts_with(char::is_alphanumeric))
            };
            let places = files.iter().filter(|(_, text)| names(text));
            let places: Vec<_> = places.map(|(path, _)| path).collect();
            assert_eq!(places.len(), 1, "{code}: {places:?}");
        }
    }
}
