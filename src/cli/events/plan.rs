//! Writes the plan and the result of a restore, as text and as JSON. It does no I/O.

use beamlink::eventstore::{Exclusion, History, RestorePlan, StreamConflict};
use serde_json::{Value, json};

use super::backup::of;
use super::line::timestamp;
use crate::cli::foreign;
use crate::cli::visit::Answer;

/// Returns the plan of a restore that needs `--replace`. It ends with `command`, which carries the
/// plan out.
pub(super) fn proposal(store: &str, plan: &RestorePlan, command: &str) -> Answer {
    let mut lines = Vec::from_iter(plan.conflicts.iter().map(conflict));
    lines.extend(left_out(plan, "would be"));
    if plan.unsaved_events > 0 {
        let events = of(plan.unsaved_events, "event");
        lines.push(format!(
            "{store} has {events} that no file has. Check that the files are those of this store."
        ));
    }
    lines.push(format!(
        "The restore would store {}. It would create {}, and extend {}.",
        totals(plan),
        of(plan.new_streams, "stream"),
        plan.extended_streams
    ));
    lines.extend(snapshots(plan, ["It would delete", "It would leave out"]));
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
    lines.extend(left_out(plan, "was"));
    let is_whole = plan.gaps.is_empty() && plan.half_replaced.is_empty();
    let exception = match is_whole {
        true => "",
        false => " but those of the streams that were left out",
    };
    let all = match plan.omitted_snapshots {
        0 => "records",
        _ => "events",
    };
    lines.push(format!(
        "stored {stored}; {store} now has all saved {all}{exception}"
    ));
    lines.extend(snapshots(plan, ["Deleted", "Left out"]));
    if !plan.rebuild.is_empty() {
        lines.push(format!(
            "Rebuild each projection of all streams, and those of these streams: {}",
            plan.rebuild.join(", ")
        ));
    } else if plan.restored_events > 0 && is_whole {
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

/// Returns a line for each stream that the restore leaves out.
fn left_out(plan: &RestorePlan, tense: &str) -> impl Iterator<Item = String> {
    let gaps = plan
        .gaps
        .iter()
        .map(|name| (name, "has a gap in the store"));
    let reason = "is half replaced, and no saved history is as long";
    let half_replaced = plan.half_replaced.iter().map(move |name| (name, reason));
    let streams = gaps.chain(half_replaced);
    streams.map(move |(name, reason)| format!("{name}: it {reason}, and {tense} left out"))
}

/// Returns the lines about the snapshots that are deleted, left out or doubtful.
fn snapshots(plan: &RestorePlan, [deletes, omits]: [&str; 2]) -> Vec<String> {
    let mut lines = Vec::new();
    if plan.deleted_snapshots > 0 {
        let count = of(plan.deleted_snapshots, "stored snapshot");
        lines.push(format!("{deletes} {count} of the replaced events."));
    }
    if plan.omitted_snapshots > 0 {
        let count = of(plan.omitted_snapshots, "saved snapshot");
        lines.push(format!(
            "{omits} {count} that may describe another history, or whose place is taken."
        ));
    }
    if !plan.rebuild.is_empty() || !plan.earlier_conflicts.is_empty() {
        let doubt = "Snapshots that belong to no stream, such as a process manager's, may describe \
                     either history.";
        lines.push(doubt.to_owned());
    }
    lines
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
        text += &format!(", in place of {events} that move to conflict streams");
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
    let reason = match conflict.exclusion {
        None => "",
        Some(Exclusion::HalfReplaced) => ", which an interrupted restore has begun to replace",
        Some(_) => ", which an earlier restore or import has moved to a conflict stream",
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
            "exclusion": conflict.exclusion.map(|exclusion| match exclusion {
                Exclusion::HalfReplaced => "half_replaced",
                _ => "set_aside",
            }),
        })
    });
    json!({
        "store": store,
        "restored_events": plan.restored_events,
        "set_aside_events": plan.set_aside_events,
        "moved_events": plan.moved_events,
        "restored_snapshots": plan.restored_snapshots,
        "omitted_snapshots": plan.omitted_snapshots,
        "deleted_snapshots": plan.deleted_snapshots,
        "new_streams": plan.new_streams,
        "extended_streams": plan.extended_streams,
        "unsaved_events": plan.unsaved_events,
        "conflicts": Vec::from_iter(conflicts),
        "rebuild": plan.rebuild,
        "earlier_conflicts": plan.earlier_conflicts,
        "gaps": plan.gaps,
        "half_replaced": plan.half_replaced,
    })
}
