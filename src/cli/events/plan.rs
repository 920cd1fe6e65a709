//! Writes the plan and the result of a restore, as text and as JSON. It does no I/O.

use beamlink::eventstore::{History, RestorePlan, StreamConflict};
use serde_json::{Value, json};

use super::backup::of;
use super::line::timestamp;
use crate::cli::foreign;
use crate::cli::visit::Answer;

/// Returns the answer of a restore that needs `--replace`, which `command` has.
pub(super) fn proposal(store: &str, plan: &RestorePlan, command: &str) -> Answer {
    let mut lines = Vec::from_iter(plan.conflicts.iter().map(conflict));
    let left_out = |stream| format!("{stream}: it has a gap in the store, and would be left out");
    lines.extend(plan.gaps.iter().map(left_out));
    lines.push(format!("The restore would store {}.", totals(plan)));
    lines.push("It cannot be undone. If the files and the winners are right, run:".to_owned());
    lines.push(command.to_owned());
    let mut value = as_json(store, plan);
    value["command"] = command.into();
    Answer::new(text(&lines), value)
}

/// Returns the answer of a restore that has finished.
pub(super) fn result(store: &str, plan: &RestorePlan) -> Answer {
    let mut lines = Vec::from_iter(plan.conflicts.iter().map(conflict));
    let is_changed = plan.restored_events + plan.set_aside_events + plan.restored_snapshots > 0;
    let stored = if is_changed {
        totals(plan)
    } else {
        "nothing".to_owned()
    };
    let exception = match plan.gaps.is_empty() {
        true => "",
        false => " but those of the streams with a gap",
    };
    lines.push(format!(
        "stored {stored}; {store} now has all saved records{exception}"
    ));
    if !plan.rebuild.is_empty() {
        lines.push(format!(
            "Rebuild each projection of all streams, and those of these streams: {}",
            plan.rebuild.join(", ")
        ));
    } else if plan.restored_events > 0 {
        let advice = "No history has changed. Rebuild only the projections whose Elixir \
                      subscribers ran meanwhile, because they got the restored events as new ones.";
        lines.push(advice.to_owned());
    }
    if !plan.earlier_conflicts.is_empty() {
        lines.push(format!(
            "These streams had conflict streams before. If an interrupted restore has made those, \
             rebuild their projections, too: {}",
            plan.earlier_conflicts.join(", ")
        ));
    }
    Answer::new(text(&lines), as_json(store, plan))
}

/// Joins lines, and escapes what the names of streams and files could do to a terminal.
fn text(lines: &[String]) -> String {
    Vec::from_iter(lines.iter().map(|line| foreign::line(line))).join("\n")
}

fn totals(plan: &RestorePlan) -> String {
    let (events, snapshots) = (plan.restored_events, plan.restored_snapshots);
    let mut text = format!("{} and {}", of(events, "event"), of(snapshots, "snapshot"));
    if plan.set_aside_events > 0 {
        text += &format!(
            ", with {} in conflict streams",
            of(plan.set_aside_events, "more event")
        );
    }
    if plan.moved_events > 0 {
        let events = of(plan.moved_events, "stored event");
        let snapshots = of(plan.moved_snapshots, "snapshot");
        text += &format!(", in place of {events} and {snapshots} that move to conflict streams");
    }
    text
}

fn conflict(conflict: &StreamConflict) -> String {
    let describe = |history: &History| {
        let file = history.file.as_ref().map(|file| file.display().to_string());
        let (source, events) = (
            file.as_deref().unwrap_or("the store"),
            of(history.length, "event"),
        );
        match history.first_time {
            Some(time) => format!("{source} ({events}, differing from {})", timestamp(time)),
            None => format!("{source} ({events})"),
        }
    };
    let (winner, loser) = (describe(&conflict.winner), describe(&conflict.loser));
    let reason = match conflict.is_too_large {
        true => ", which would replace more than 1,000 events or 8 MiB",
        false => "",
    };
    format!("{}: {winner} wins against {loser}{reason}", conflict.stream)
}

fn as_json(store: &str, plan: &RestorePlan) -> Value {
    let history = |history: &History| {
        json!({
            "file": history.file.as_ref().map(|file| file.to_string_lossy()),
            "length": history.length,
            "first_time": history.first_time.map(timestamp),
        })
    };
    let conflicts = plan.conflicts.iter().map(|conflict| {
        json!({
            "stream": conflict.stream,
            "winner": history(&conflict.winner),
            "loser": history(&conflict.loser),
            "is_too_large": conflict.is_too_large,
        })
    });
    json!({
        "store": store,
        "restored_events": plan.restored_events,
        "set_aside_events": plan.set_aside_events,
        "moved_events": plan.moved_events,
        "restored_snapshots": plan.restored_snapshots,
        "moved_snapshots": plan.moved_snapshots,
        "conflicts": Vec::from_iter(conflicts),
        "rebuild": plan.rebuild,
        "earlier_conflicts": plan.earlier_conflicts,
        "gaps": plan.gaps,
    })
}
