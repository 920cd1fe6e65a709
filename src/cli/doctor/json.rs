//! The report of the doctor as JSON.

use beamlink::doctor::discovery::interface_towards;
use beamlink::doctor::{Examined, Report};
use serde_json::{Map, Value, json};

use super::Conclusion;
use super::text::nobody;
use crate::cli::gossip::shown;

pub(super) fn report(report: &Report, conclusion: Conclusion) -> Value {
    let matrix = &report.matrix;
    let lists: Map<String, Value> = matrix
        .nodes
        .iter()
        .map(|node| {
            let listed = matrix
                .nodes
                .iter()
                .filter(|other| matrix.lists(node, other));
            let listed = listed.map(|other| other.as_str().into()).collect();
            (node.as_str().to_owned(), Value::Array(listed))
        })
        .collect();
    let heard = report.heard.nodes().iter().map(|heard| {
        json!({
            "node": heard.node.as_str(),
            "address": heard.source.ip(),
            "interface": interface_towards(heard.source.ip()),
            "heartbeats": heard.times.count,
            "secret": report.secret_of(heard),
        })
    });
    let unreadable = report.heard.unreadable().iter().map(|row| {
        json!({
            "address": row.source,
            "interface": interface_towards(row.source),
            "reason": row.reason.as_str(),
            "bytes": row.length,
            "datagrams": row.times.count,
        })
    });
    let could_not_look = (conclusion == Conclusion::CouldNotLook)
        .then(|| json!({"kind": conclusion.name(), "message": nobody(report)}));
    let mut json = json!({
        "ok": could_not_look.is_none(),
        "verdict": conclusion.name(),
        "seconds": report.took.as_secs_f64(),
        "findings": report.findings,
        "host": report.host,
        "nodes": report.nodes.iter().map(|it| node(it, report)).collect::<Vec<_>>(),
        "lists": lists,
        "heard": heard.collect::<Vec<_>>(),
        "left_out": shown(&report.left_out.0),
        "unreadable": unreadable.collect::<Vec<_>>(),
    });
    if conclusion == Conclusion::Alone {
        json["alone"] = true.into();
    }
    if let Some(warning) = report.warning {
        json["warning"] = warning.into();
    }
    if let Some(error) = could_not_look {
        json["error"] = error;
    }
    json
}

fn node(node: &Examined, report: &Report) -> Value {
    let stages: Map<String, Value> = node
        .reach
        .passed
        .iter()
        .map(|(stage, took)| {
            let millis = took.as_secs_f64() * 1000.0;
            (stage.name().to_lowercase(), json!(millis))
        })
        .collect();
    let mut json = json!({
        "node": node.node.as_str(),
        "address": node.reach.address,
        "port": node.reach.port,
        "ms": stages,
        "stopped_at": node.reach.stopped.as_ref().map(|(stage, _)| *stage),
        "facts": node.facts,
        "exesdb": node.stores,
    });
    if let Some(strategies) = report
        .services
        .get(&node.node)
        .and_then(|it| it.strategies())
    {
        json["strategies"] = json!(strategies);
    }
    json
}
