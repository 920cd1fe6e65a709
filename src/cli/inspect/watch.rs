//! `inspect --watch`: prints a line whenever something begins or ends, also across restarts.

use std::cell::RefCell;
use std::collections::HashMap;
use std::time::{Duration, Instant};

use beamlink::NodeName;
use beamlink::node::Visitor;
use beamlink::probe::{Load, Probe, Update};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};
use tokio::sync::{SetOnce, mpsc};

use super::changes::{Class, Condition, Tracker};
use super::words::Targets;
use super::{InspectArgs, account, findings, noting_silence};
use crate::cli::exit::Exit;
use crate::cli::settings::Visit;
use crate::cli::signals::Signals;
use crate::cli::visit::follow::suspend;
use crate::cli::visit::silence::is_silent;
use crate::cli::visit::{Answer, Failure, leave, wait_for, with_cause};
use crate::cli::{console, foreign};

/// How many updates may wait while stdout is slow.
const BACKLOG: usize = 256;

/// The pause before a probe that has failed is started again.
const RETRY: Duration = Duration::from_secs(5);

/// The node counts as unresponsive if the next inspection takes longer than this time, plus three
/// intervals, plus a millisecond for each of its processes.
const OVERDUE: Duration = Duration::from_secs(15);

/// The state that the watches of all nodes share within one command.
#[derive(Default)]
pub(super) struct Watches {
    /// The outcome so far for each node, by the label that marks its output.
    outcomes: RefCell<HashMap<Option<NodeName>, Outcome>>,
    ended: SetOnce<()>,
}

/// What decides the exit status for one node.
#[derive(Default)]
struct Outcome {
    /// The name of the node, once it is connected.
    node: Option<NodeName>,
    had_finding: bool,
    /// The time at which the next inspection is overdue. It is `None` until the first one has
    /// arrived.
    due: Option<Instant>,
    /// Why the node is not being inspected.
    failure: Option<Failure>,
}

impl Watches {
    /// Waits until the user has stopped the command.
    pub(super) async fn ended(&self) {
        self.ended.wait().await;
    }

    /// Returns the result for a node after its watch has ended.
    pub(super) fn result(&self, settings: &Visit) -> Result<Answer, Failure> {
        let outcome = self.outcomes.borrow_mut().remove(&settings.label);
        let Outcome {
            node,
            had_finding,
            due,
            failure,
        } = outcome.unwrap_or_default();
        let unknown = |why| Err(Failure::new(Exit::Timeout, why));
        match (failure, due) {
            (Some(failure), _) => Err(failure),
            (_, None) => unknown("timeout: the watch ended before its first inspection"),
            (_, Some(due)) if due < Instant::now() || node.as_ref().is_some_and(is_silent) => {
                unknown("timeout: the node has stopped answering")
            }
            _ if had_finding => Ok(Answer::printed().with_status(Exit::Findings)),
            _ => Ok(Answer::printed()),
        }
    }
}

/// Watches one node until the user stops the command, or nobody reads its output.
pub(super) async fn run(
    args: &InspectArgs,
    visitor: &Visitor,
    settings: &Visit,
) -> Result<Answer, Failure> {
    let not_started = |error| Failure::new(Exit::NotStarted, error);
    let mut signals = Signals::new().map_err(not_started)?;
    let mut suspend = suspend::requests().map_err(not_started)?;
    let mut watch = Watch::new(args, visitor.peer(), settings);
    let (outcomes, node) = (&args.watches.outcomes, Some(visitor.peer().clone()));
    outcomes
        .borrow_mut()
        .entry(settings.label.clone())
        .or_default()
        .node = node;
    let mut later = None;
    loop {
        let visitor = later.as_ref().unwrap_or(visitor);
        let failure = tokio::select! {
            watched = noting_silence(visitor, watch.follow(visitor)) => match watched {
                Ok(()) => break,
                Err(failure) => with_cause(failure, visitor),
            },
            _ = signals.next() => break,
            () = args.watches.ended() => break,
            _ = suspend.recv() => match suspend::until_continued(visitor, settings).await {
                Ok(visitor) => {
                    later = Some(visitor);
                    continue;
                }
                Err(failure) => failure,
            },
        };
        let is_lost = visitor.runtime().peers().is_empty() || failure.exit == Exit::Lost;
        if !is_lost && watch.last.is_none() {
            return Err(failure);
        }
        let recovered = async {
            watch.interrupted(failure, is_lost).await;
            match is_lost {
                true => wait_for(settings).await.map(Some),
                false => {
                    tokio::time::sleep(RETRY).await;
                    Ok(None)
                }
            }
        };
        tokio::select! {
            visitor = recovered => later = visitor?.or(later),
            _ = signals.next() => break,
            () = args.watches.ended() => break,
        }
    }
    // Tell the watches of the other nodes to end too. Ignore the error, which only means that one
    // of them has already done so.
    let _ = args.watches.ended.set(());
    leave(later.as_ref(), settings).await;
    args.watches.result(settings)
}

/// The watch of one node.
struct Watch<'a> {
    args: &'a InspectArgs,
    settings: &'a Visit,
    node: NodeName,
    tracker: Tracker,
    /// The last inspection, and its time.
    last: Option<(Timestamp, Load)>,
    zone: TimeZone,
}

impl<'a> Watch<'a> {
    fn new(args: &'a InspectArgs, node: &NodeName, settings: &'a Visit) -> Watch<'a> {
        let baseline = args.earlier.as_ref().and_then(|it| {
            let warn = |why: &String| console::warning(format_args!("not compared: {why}"));
            it.of(node.as_str()).inspect_err(warn).ok()
        });
        Watch {
            args,
            settings,
            node: node.clone(),
            tracker: Tracker::new(baseline),
            last: None,
            zone: TimeZone::system(),
        }
    }

    fn outcome<T>(&self, change: impl FnOnce(&mut Outcome) -> T) -> T {
        let mut all = self.args.watches.outcomes.borrow_mut();
        change(all.entry(self.settings.label.clone()).or_default())
    }

    /// Starts a probe and prints its updates. Returns `Ok` only when stdout accepts no more output.
    async fn follow(&mut self, visitor: &Visitor) -> Result<(), Failure> {
        let mut probe = Probe::start(visitor.runtime(), visitor.peer()).await?;
        let (sender, mut updates) = mpsc::channel(BACKLOG);
        let watching = probe.watch(self.args.interval, sender);
        // Use `join!`, so that the queued updates are still printed if the probe fails. A spike
        // just before the failure may be its cause.
        let printing = async move {
            while let Some(update) = updates.recv().await {
                let lines = self.lines(update, &self.args.targets.borrow());
                if !print(lines).await {
                    break;
                }
            }
        };
        Ok(tokio::join!(watching, printing).0?)
    }

    fn lines(&mut self, update: Update, targets: &Targets) -> String {
        let is_chosen = |problem: &_| findings::is_among(problem, &self.args.fail_on);
        let mut inspection = match update {
            Update::Inspection(inspection) => inspection,
            Update::Spike(spike) => {
                let class = match is_chosen(&spike.problem) {
                    true => Class::Finding,
                    false => Class::Observation,
                };
                return self.condition("spike", Condition::of(class, &spike, targets));
            }
            _ => return String::new(),
        };
        inspection.promote(is_chosen);
        let processes = Duration::from_millis(inspection.load.process_table.count);
        let patience = self
            .args
            .interval
            .saturating_mul(3)
            .saturating_add(OVERDUE + processes);
        let was_interrupted = self.outcome(|it| {
            it.due = Instant::now().checked_add(patience);
            it.failure.take().is_some()
        });
        let mut lines = String::new();
        if was_interrupted || self.last.is_none() {
            let (node, load) = (&self.node, &inspection.load);
            let uptime = crate::cli::units::time(load.uptime_seconds);
            let text = format!("{node}, OTP {}, up for {uptime}", load.otp);
            lines += &self.line(
                "watching",
                &text,
                json!({"uptime_seconds": load.uptime_seconds}),
            );
        }
        for (begins, condition) in self.tracker.update(&inspection, targets) {
            lines += &self.condition(if begins { "begin" } else { "end" }, condition);
        }
        self.last = Some((Timestamp::now(), inspection.load));
        lines
    }

    fn condition(
        &self,
        event: &str,
        Condition {
            class, text, value, ..
        }: Condition,
    ) -> String {
        self.outcome(|it| it.had_finding |= class == Class::Finding);
        let name = json!(class).as_str().unwrap_or_default().replace('_', " ");
        let text = match text.strip_prefix("Spike: ") {
            Some(rest) => rest.to_owned(),
            None => format!("{name}: {text}"),
        };
        self.line(event, &text, json!({"class": class, "value": value}))
    }

    /// Prints why the node cannot be inspected, unless the same reason was just printed. If the
    /// connection is lost, it also prints the node's last account.
    async fn interrupted(&self, failure: Failure, is_lost: bool) {
        let message = foreign::without_passwords(&failure.message);
        let earlier = self.outcome(|it| it.failure.replace(failure));
        if earlier.is_some_and(|it| foreign::without_passwords(&it.message) == message) {
            return;
        }
        let last = self.last.as_ref();
        let value = last.map(|(time, load)| json!({"time": format!("{time:.3}"), "load": load}));
        let event = if is_lost { "down" } else { "failed" };
        let mut lines = self.line(event, &message, json!({"last": value}));
        if let Some((time, load)) = last.filter(|_| is_lost && !self.settings.json) {
            let (node, time) = (foreign::line(&load.node), self.local(*time));
            let text = format!(
                "Last account of {node}, at {time}\n{}\n",
                account::text(load)
            );
            lines += &self.labelled(text);
        }
        print(lines).await;
    }

    fn local(&self, time: Timestamp) -> String {
        self.zone.to_datetime(time).strftime("%F %T").to_string()
    }

    fn labelled(&self, text: String) -> String {
        match &self.settings.label {
            Some(node) => foreign::labelled(Some(node), &text),
            None => text,
        }
    }

    /// Returns one line of output, escaped for a terminal. `fields` holds additional fields for the
    /// JSON object, and is used only with `--json`.
    fn line(&self, event: &str, text: &str, mut fields: Value) -> String {
        let now = Timestamp::now();
        if !self.settings.json {
            let (time, text) = (self.local(now), foreign::line(text));
            return self.labelled(format!("{time}  {event:<8}  {text}\n"));
        }
        (fields["time"], fields["node"]) = (json!(format!("{now:.3}")), json!(self.node));
        (fields["event"], fields["text"]) = (json!(event), json!(text));
        foreign::safe_json(&fields.to_string()) + "\n"
    }
}

/// Prints on another thread, so that a blocked stdout does not stop the ticks that keep the
/// connection alive. Returns false if stdout accepts no more output.
async fn print(lines: String) -> bool {
    let written = tokio::task::spawn_blocking(move || console::try_print_bytes(lines.as_bytes()));
    matches!(written.await, Ok(Ok(())))
}
