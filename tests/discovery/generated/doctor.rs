//! Compares the doctor's report with what the members say, before and after the fault is cured.

use serde_json::json;

use super::case::{Fault, Strategy};
use super::cluster::{Cluster, MEMBERS, STARTED};
use crate::discovery::ground::LIMIT;
use crate::doctor::catalogue::codes;
use crate::doctor::ground::PATIENTLY;
use crate::harness::Report;

/// Leaves a cluster whose members list each other.
pub(super) fn judge(cluster: &mut Cluster) -> Result<(), String> {
    let (count, others) = ("length(Node.list())", (MEMBERS - 1).to_string());
    if let Some(fault) = cluster.case.fault {
        if fault == Fault::MissingEdge {
            cluster.nodes[0].wait_until(count, &others, LIMIT);
        }
        // With Gossip, the doctor listens for longer than the longest gap between two heartbeats,
        // because it finds an unconnected member only by its heartbeat.
        let mut report = match cluster.case.strategy {
            Strategy::Gossip => doctor(cluster, PATIENTLY),
            _ => doctor(cluster, &[]),
        };
        // libcluster sends no heartbeat while it dials a closed port or looks up a host. The remedy
        // then says to name the nodes.
        let may_be_silent = fault == Fault::ClosedPort
            || fault == Fault::Resolver && cluster.case.strategy == Strategy::Gossip;
        if may_be_silent && report.blames(&["node-alone"]).is_ok() {
            report = doctor(cluster, &[&cluster.name(0), &cluster.name(1)]);
        }
        if cluster
            .nodes
            .iter_mut()
            .all(|node| node.value(count) == others)
        {
            return Err("the fault does not keep the members apart".to_owned());
        }
        let (codes, remedy) = cluster.case.cause(fault);
        report.blames(codes)?;
        if !report.first()["remedy"].as_str().unwrap().contains(remedy) {
            return Err(format!("the remedy lacks {remedy:?}: {}", report.first()));
        }
        names_all_that_via_names(cluster, &report)?;
        if fault == Fault::MissingEdge {
            names_missing_edge(cluster, &report)?;
        }
        cluster.cure();
    }
    for node in &mut cluster.nodes {
        node.wait_until(STARTED, "true", LIMIT);
        // `global` disconnects nodes for as long as it sees an overlapping partition.
        node.wait_until(count, &others, LIMIT);
        // After such disconnections, OTP 25.2 may never return from this.
        node.value("Task.yield(Task.async(&:global.sync/0), 10_000)");
    }
    for node in &mut cluster.nodes {
        node.wait_until(count, &others, LIMIT);
    }
    doctor(cluster, &[]).is_healthy()
}

/// Checks that `report` has each cause that the doctor finds through `--via` to the same host.
fn names_all_that_via_names(cluster: &Cluster, report: &Report) -> Result<(), String> {
    // These say only that the cause is unknown.
    let symptoms = ["node-alone", "via-failed", "partitioned", "connection-lost"];
    let own = codes(&report.0);
    let mut missed = codes(&doctor(cluster, &[&cluster.name(0), "--via", "env"]).0);
    missed.retain(|code| {
        let is_cause = |code: &str| !symptoms.contains(&code);
        code.strip_prefix("fault ").is_some_and(is_cause) && !own.contains(code)
    });
    match missed.is_empty() {
        true => Ok(()),
        false => Err(format!("only --via finds {missed:?}, beside {own:?}")),
    }
}

/// Checks that the report names the last two members as not connected.
fn names_missing_edge(cluster: &Cluster, report: &Report) -> Result<(), String> {
    let pair = json!({"nodes": [cluster.name(1), cluster.name(2)]});
    let findings = report.0["findings"].as_array().unwrap();
    if findings
        .iter()
        .any(|found| found["code"] == "missing-edge" && found["subject"] == pair)
    {
        return Ok(());
    }
    Err(format!(
        "no missing-edge for {pair}: {:#}",
        report.0["findings"]
    ))
}

fn doctor(cluster: &Cluster, arguments: &[&str]) -> Report {
    let mut command = cluster.network.command(0, &["doctor"]);
    Report::of(command.args(arguments).envs(cluster.variables()))
}
