//! `beamlink validate`: whether a cluster is as it should be, for scripts and CI.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use beamlink::NodeName;
use beamlink::doctor::validation::{
    Check, Outcome, connections_check, gossip_check, guests_check, members, members_check,
    mnesia_check, replicas_check, store_check, swarm_check, swarm_too_young, unknown_gossip,
    unsupported_version,
};
use beamlink::doctor::{Examined, Report, Section};
use beamlink::gossip::Gossip;
use serde_json::json;

use super::exit::Exit;
use super::http_get::{self, HttpGetError};
use super::settings::{DoctorFlags, Examine, Surroundings};
use super::threads::with_workers;
use super::time::time;
use super::visit::{Failure, aligned, refused, tell};
use super::{console, foreign};

/// The pause between two rounds of `--wait`.
const PAUSE: Duration = Duration::from_secs(1);
/// How long after the start of a node the doctor cannot yet judge whether Swarm works.
const SWARM_START: Duration = Duration::from_secs(30);
/// The time limit for the answer of a health endpoint.
const HEALTH_LIMIT: Duration = Duration::from_secs(3);
/// The health endpoint in the guide of ExESDB.
const HEALTH: &str = "4000/health";

/// Check that a cluster is complete: for scripts and CI
///
/// The checks, in this order: the expected number of members, and all named or listed nodes
/// reachable; every list complete, and its nodes answering each other; the gossip port open on each
/// node that needs it, if any node gossips; a successful answer of the health endpoint, if there is
/// one; one leader for each store, and no other fault of a store; Swarm working, if it runs; Mnesia
/// running and whole on all its members, if nodes share one; no more visible guests than ExESDB's
/// defect allows.
///
/// Guests such as beamlink do not count as members. Without NODE it begins with the nodes whose
/// heartbeats arrive and those that the EPMD of this host lists, which takes five seconds. It is a
/// hidden node.
///
/// Exit status: 0 all checks pass, 1 a check fails, 2 usage.
#[derive(clap::Args)]
pub(crate) struct ValidateArgs {
    /// A node to begin with: name@host, name@host=port (without EPMD), or the name of a node on this host
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// How many members there must be. Required unless you give --replicas, or name several nodes
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    expect: Option<u32>,
    /// Also check that each store has N members, and that all of them run it. After the restart of
    /// an ExESDB node, wait for this before you stop the next one
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    replicas: Option<u16>,
    /// Each member must have a health endpoint at http://<its address>:PORT/PATH [default: 4000/health, where there is one]
    #[arg(long, value_name = "PORT/PATH")]
    health: Option<String>,
    /// Retry for this time, until the checks pass: every second, or every 10 s if --via contains
    /// ssh. The command can take up to 30 s longer than TIME, because it also waits for a Swarm
    /// that is too young to be judged
    #[arg(long, value_name = "TIME", value_parser = time)]
    wait: Option<Duration>,
    #[command(flatten)]
    flags: DoctorFlags,
}

pub(crate) fn run(args: &ValidateArgs) -> Exit {
    let settings = Examine::resolve(
        &args.nodes,
        vec![Section::Nodes, Section::ExEsdb],
        &args.flags,
        &Surroundings::of_this_process(),
    );
    let mut settings = match settings {
        Ok(settings) => settings,
        Err(error) => return refused(error, &args.flags),
    };
    // Without a number or several names, one node that has lost all others would be valid.
    let named = BTreeSet::from_iter(settings.doctor.nodes.iter().map(|(node, _)| node));
    if args.expect.is_none() && args.replicas.is_none() && named.len() < 2 {
        let message = "give --expect N or --replicas N, or name all nodes that must run";
        return tell(Err(Failure::usage(message)), settings.json);
    }
    let health = match endpoint(args.health.as_deref().unwrap_or(HEALTH)) {
        Some((port, path)) => Health {
            port,
            path,
            required: args.health.is_some(),
        },
        None => {
            let message = "--health takes PORT/PATH such as 4000/health";
            return tell(Err(Failure::usage(message)), settings.json);
        }
    };
    if health.required && settings.has_via {
        let message = "--health cannot be checked through --via";
        return tell(Err(Failure::usage(message)), settings.json);
    }
    for warning in &settings.warnings {
        console::warning(warning);
    }
    if settings.doctor.nodes.is_empty() {
        settings.doctor.sections.push(Section::Discovery);
    }
    // Do not fail for an erased store, because users wait with `validate` before they restore it.
    settings.sources = settings.sources.ignoring_losses();
    let until = Instant::now() + args.wait.unwrap_or_default();
    let validated = with_workers(2, async {
        let mut swarm_judged_at = None;
        loop {
            let began = Instant::now();
            settings.learn_names().await;
            let report = settings.doctor.round_with(&settings.sources).await;
            let checks = checks(&report, &settings, args, &health).await;
            let is_young = swarm_too_young(&report.nodes, &report.services).is_some();
            let is_final = match is_valid(&checks) {
                true if is_young && args.wait.is_some() => {
                    began >= *swarm_judged_at.get_or_insert(Instant::now() + SWARM_START)
                }
                true => true,
                false => Instant::now() >= until.max(swarm_judged_at.unwrap_or(until)),
            };
            if is_final {
                return (checks, not_examined(&report));
            }
            let end = until.max(swarm_judged_at.unwrap_or(until));
            let left = end.saturating_duration_since(Instant::now());
            tokio::time::sleep(PAUSE.max(settings.shortest_pause).min(left)).await;
        }
    });
    let (checks, gaps) = match validated {
        Ok(validated) => validated,
        Err(error) => return tell(Err(Failure::usage(error)), settings.json),
    };
    let text = if settings.json {
        let json =
            json!({"ok": true, "valid": is_valid(&checks), "checks": checks, "not_examined": gaps});
        foreign::safe_json(&format!("{json}\n"))
    } else {
        shown(&checks, &gaps)
    };
    console::print(&text);
    if is_valid(&checks) {
        Exit::Done
    } else {
        Exit::Findings
    }
}

/// Returns a sentence for each thing that could not be checked: nodes that did not answer, stores
/// of an unsupported version, and a Swarm that has only just started.
fn not_examined(report: &Report) -> Vec<String> {
    let silent = report.nodes.iter().filter(|node| node.facts.is_none());
    let silent = Vec::from_iter(silent.map(|node| node.node.as_str())).join(", ");
    let silent =
        (!silent.is_empty()).then(|| format!("not examined, for lack of an answer: {silent}"));
    silent
        .into_iter()
        .chain(unknown_gossip(&report.nodes, &report.services))
        .chain(unsupported_version(&report.services))
        .chain(swarm_too_young(&report.nodes, &report.services))
        .collect()
}

async fn checks(
    report: &Report,
    settings: &Examine,
    args: &ValidateArgs,
    health: &Health,
) -> Vec<Check> {
    let members = members(&report.nodes);
    // Require a particular gossip port only if one other than the default is configured. With
    // `None`, the check expects the port that most members use.
    let port = Some(settings.doctor.gossip.port);
    let port = port.filter(|port| *port != Gossip::default().port);
    let named = settings.doctor.nodes.iter().map(|(node, _)| node.clone());
    let named: Vec<NodeName> = named.collect();
    let expect = args.expect.map_or(members.len().max(1), |expect| {
        usize::try_from(expect).unwrap_or(usize::MAX)
    });
    let mut checks = vec![
        members_check(&report.nodes, &named, expect),
        connections_check(&members, &report.services),
        gossip_check(&members, port),
        match settings.has_via {
            true => Check::absent("health", "not checked through --via".to_owned()),
            false => health.check(&members).await,
        },
        store_check(&report.nodes, &report.services),
        swarm_check(&report.nodes, &report.services),
        mnesia_check(&report.nodes, &report.services),
    ];
    // If the stores have an unsupported version, `--replicas` fails instead of being skipped,
    // because scripts stop a node once this check has passed.
    checks.extend(
        args.replicas
            .map(|count| match unsupported_version(&report.services) {
                Some(unsupported) => Check::new("replicas", &[unsupported], ""),
                None => replicas_check(&members, count.into()),
            }),
    );
    checks.push(guests_check(&report.nodes, &report.services));
    checks
}

fn is_valid(checks: &[Check]) -> bool {
    checks.iter().all(|check| check.outcome != Outcome::Failed)
}

fn shown(checks: &[Check], gaps: &[String]) -> String {
    let line = |check: &Check| {
        let outcome = match check.outcome {
            Outcome::Passed => "ok",
            Outcome::Failed => "FAILED",
            Outcome::Absent => "-",
        };
        vec![
            check.name.to_owned(),
            outcome.to_owned(),
            check.seen.clone(),
        ]
    };
    let lines: Vec<Vec<String>> = checks.iter().map(line).collect();
    let failed = checks
        .iter()
        .filter(|check| check.outcome == Outcome::Failed);
    let verdict = match failed.count() {
        0 if gaps.is_empty() => "valid".to_owned(),
        0 => "valid in what was examined".to_owned(),
        failed => format!("NOT VALID: {failed} of {} checks failed", checks.len()),
    };
    let gaps = String::from_iter(gaps.iter().map(|gap| format!("{gap}\n")));
    format!("{}{gaps}{verdict}\n", aligned(&lines))
}

/// Reads `4000/health` as 4000 and `/health`.
fn endpoint(text: &str) -> Option<(u16, String)> {
    let (port, path) = text.split_once('/').unwrap_or((text, ""));
    let port = port.parse().ok().filter(|port| *port != 0)?;
    Some((port, format!("/{path}")))
}

/// The place of the health endpoints.
struct Health {
    port: u16,
    path: String,
    /// Whether each member must have one.
    required: bool,
}

impl Health {
    async fn check(&self, members: &[&Examined]) -> Check {
        let mut asked = tokio::task::JoinSet::new();
        for node in members {
            let Some(address) = node.reach.address else {
                continue;
            };
            let (name, url) = (node.node.to_string(), self.url(address));
            asked.spawn(async move { (name, http_get::get(&url, HEALTH_LIMIT).await) });
        }
        let mut answers = asked.join_all().await;
        answers.sort_by(|(one, _), (other, _)| one.cmp(other));
        let (mut healthy, mut faults) = (0, Vec::new());
        for (node, answer) in &answers {
            match answer {
                Ok(answer) if (200..300).contains(&answer.status) => healthy += 1,
                // Without `--health`, a 3xx or 4xx status is not a fault. It means that some other
                // program serves this port.
                Ok(answer) if (300..500).contains(&answer.status) && !self.required => {}
                Ok(answer) => {
                    let line = answer.body.lines().next().unwrap_or_default();
                    let line: String = line.chars().take(60).collect();
                    faults.push(format!("{node} responded with {}: {line}", answer.status));
                }
                // Without `--health`, it is not a fault either if the port speaks another protocol,
                // or if nothing listens on it.
                Err(HttpGetError::NotHttp { .. } | HttpGetError::Connect { .. })
                    if !self.required => {}
                Err(error) => faults.push(format!("{node}: {error}")),
            }
        }
        if healthy == 0 && faults.is_empty() {
            let seen = format!("no node has an endpoint at port {}", self.port);
            return Check::absent("health", seen);
        }
        let passed = format!(
            "{healthy} of {} at :{}{}",
            members.len(),
            self.port,
            self.path
        );
        Check::new("health", &faults, passed)
    }

    fn url(&self, address: IpAddr) -> String {
        format!(
            "http://{}{}",
            SocketAddr::new(address, self.port),
            self.path
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints() {
        assert_eq!(endpoint("4000/health"), Some((4000, "/health".to_owned())));
        assert_eq!(endpoint("8080"), Some((8080, "/".to_owned())));
        assert_eq!(endpoint("80/a/b?c"), Some((80, "/a/b?c".to_owned())));
        for bad in ["", "health", "0/x", "70000/x"] {
            assert_eq!(endpoint(bad), None, "{bad}");
        }
    }
}
