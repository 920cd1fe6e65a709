//! `--all`: runs a command on the named node and on those that it lists, at once.

use std::future::pending;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use beamlink::NodeName;
use beamlink::node::Visitor;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::answer::tell_of;
use super::listed::{self, Missed};
use super::silence::Listener;
use super::{
    Answer, Command, Deadline, Failure, ask, find, leave_if_last, prepare, reach, run_on,
    runs_on_beam,
};
use crate::cli::exit::Exit;
use crate::cli::settings::{Start, Visit};
use crate::cli::{console, foreign, limits};

/// How long a node may still take to connect once the command is over.
const GRACE: Duration = Duration::from_secs(1);

/// How often the command is asked for a summary.
const SUMMARY_PERIOD: Duration = Duration::from_millis(500);

/// The flag.
#[derive(clap::Args)]
pub(crate) struct All {
    /// Also run on each node that NODE lists, at once, and label each result
    #[arg(long)]
    pub(crate) all: bool,
}

/// A command that can run on several nodes at once. Their [`Visit`]s then have a label.
pub(crate) trait ForAll: Command {
    /// Returns whether `--all` was given.
    fn is_for_all(&self) -> bool;

    /// Waits until the command is over for all nodes, because the user has stopped it, for example.
    async fn ended(&self) {
        pending().await
    }

    /// Shows why a node has no result, if the command has taken over the terminal. Returns whether
    /// it has; the message is then printed at the end.
    fn show(&self, _node: &NodeName, _why: &str) -> bool {
        false
    }

    /// Returns a result about several nodes, if one is complete.
    fn summary(&self) -> Option<Answer> {
        None
    }
}

/// Runs the command. With `--all`, the status is the highest that a node has.
pub(crate) fn run(mut command: impl ForAll) -> Exit {
    if !command.is_for_all() {
        return super::run(command);
    }
    match prepare(&mut command) {
        Ok(start) => super::in_tokio(start.visit.json, pin!(run_on_all(command, &start))),
        Err(exit) => exit,
    }
}

/// The result of a node, or `None` if it is not a BEAM.
type Outcome = Option<Result<Answer, Failure>>;

const SKIPPED: &str = "skipped, because it is not a BEAM";

async fn run_on_all(command: impl ForAll, start: &Start) -> Result<Answer, Failure> {
    let deadline = Deadline::from_now(&start.visit);
    let listing = deadline.run(list(&command, start)).await;
    let (first, settings, others) = listing.map_err(Failure::timeout)??;
    let own = Visit {
        label: Some(first.peer().clone()),
        // Use the route of the open connection, because it has the cookie that the node accepted.
        route: first.route().clone(),
        ..settings.clone()
    };
    let (mut status, mut postponed) = (Exit::Done, Vec::new());
    let largest = limits::message_among(others.len() + 1);
    let (shares_names, first) = (listed::shares_names(&first, &settings), Rc::new(first));
    let others = others.into_iter().map(|node| {
        let mut settings = own.of_other(node.clone());
        settings.label = Some(node);
        match shares_names {
            true => (settings, Way::Name),
            false => (settings, Way::Listed(first.clone())),
        }
    });
    // Start the first node's visit last, so that its code runs after the others have sent it their
    // questions.
    let mut ways: Vec<_> = others.collect();
    ways.push((own, Way::First(first)));
    let mut visits: FuturesUnordered<_> = ways
        .into_iter()
        .map(async |(settings, way)| {
            let outcome = visit(&command, &settings, deadline, way, largest).await;
            (settings.label, outcome)
        })
        .collect();
    loop {
        if let Some(summary) = command.summary() {
            status = status.max(tell(None, Some(Ok(summary)), settings.json).await);
        }
        let (node, outcome) = match tokio::time::timeout(SUMMARY_PERIOD, visits.next()).await {
            Ok(Some(next)) => next,
            Ok(None) => break,
            Err(_) => continue,
        };
        let why = match &outcome {
            Some(Ok(answer)) => answer.failure().map(|failure| &*failure.message),
            Some(Err(failure)) => Some(&*failure.message),
            None => Some(SKIPPED),
        };
        match why.zip(node.as_ref()) {
            Some((why, name)) if command.show(name, why) => postponed.push((node, outcome)),
            _ => status = status.max(tell(node, outcome, settings.json).await),
        }
    }
    // Drop the command before printing the postponed messages. That restores the terminal, if the
    // command has taken it over.
    drop(visits);
    drop(command);
    for (node, outcome) in postponed {
        status = status.max(tell(node, outcome, settings.json).await);
    }
    Ok(Answer::printed().with_status(status))
}

/// Connects to the first node, and returns its settings and the nodes that it lists.
async fn list(
    command: &impl Command,
    start: &Start,
) -> Result<(Visitor, Visit, Vec<NodeName>), Failure> {
    let (visitor, settings) = find(command, start).await?;
    let nodes = ask(&visitor, &settings, "nodes", "visible").await?;
    let nodes = NodeName::all_in(&nodes);
    // With `--via`, start its command for all nodes in advance. Any passwords must be typed before
    // `top` takes over the screen, and all nodes should begin at the same time.
    if let (Some(via), count) = (settings.route.via.clone(), nodes.len()) {
        let reserved = tokio::task::spawn_blocking(move || via.reserve(count)).await;
        reserved.map_err(|error| Failure::new(Exit::NotStarted, error))??;
    }
    Ok((visitor, settings, nodes))
}

/// How a visit gets its connection.
enum Way {
    /// The visit uses the open connection to the first node.
    First(Rc<Visitor>),
    /// The visit dials the listed name without a check, because it cannot lead to a namesake.
    Name,
    /// The visit dials the listed node, and asks the first node whether it has reached that one.
    Listed(Rc<Visitor>),
}

/// Returns the connection for a visit and its settings, or `None` if the node is not a BEAM.
async fn connect(
    command: &impl Command,
    settings: &Visit,
    way: Way,
) -> Result<Option<(Rc<Visitor>, Visit)>, Failure> {
    let mut settings = settings.clone();
    let visitor = match way {
        Way::First(first) => first,
        Way::Name => Rc::new(reach(command, &settings).await?),
        Way::Listed(first) => {
            let connected = listed::connect(&first, &settings).await;
            leave_if_last(first, &settings).await;
            match connected {
                Ok(beam) => return Ok(beam.map(|(visitor, found)| (Rc::new(visitor), found))),
                // A command that waits for an absent node skips the comparison, because the node
                // has a new offset after its restart.
                Err(Missed::Absent(last, _)) if command.waits() => settings = *last,
                Err(Missed::Absent(_, failure) | Missed::Unproven(failure)) => return Err(failure),
            }
            Rc::new(reach(command, &settings).await?)
        }
    };
    let is_beam = runs_on_beam(&visitor, &settings).await?;
    Ok(is_beam.then_some((visitor, settings)))
}

async fn visit(
    command: &impl ForAll,
    settings: &Visit,
    deadline: Deadline,
    way: Way,
    largest_message: usize,
) -> Outcome {
    let arriving = connect(command, settings, way);
    let given_up = async {
        command.ended().await;
        tokio::time::sleep(GRACE).await;
        Failure::new(Exit::Timeout, "timeout: the node did not answer")
    };
    // Hold a listener while connecting, which turns off the warning about a silent node. That
    // warning would spoil the screen of `top`, and a node that is silent this early is reported
    // with an error anyway.
    let listener = settings.label.as_ref().map(Listener::of);
    let arrived = tokio::select! {
        arrived = deadline.run(arriving) => arrived.map_err(Failure::timeout).flatten(),
        failure = given_up => Err(failure),
    };
    drop(listener);
    match arrived.transpose()? {
        Ok((visitor, found)) => {
            visitor.runtime().limit_messages(largest_message);
            let arrival = async { Ok((visitor, found)) };
            Some(run_on(command, settings, deadline, arrival).await)
        }
        Err(failure) => Some(Err(failure)),
    }
}

/// Prints on another thread, so that ticks go on while nobody reads.
async fn tell(node: Option<NodeName>, outcome: Outcome, as_json: bool) -> Exit {
    let print = move || match outcome {
        Some(result) => tell_of(node.as_ref(), result, as_json),
        None => {
            console::note(foreign::labelled(node.as_ref(), SKIPPED));
            Exit::Done
        }
    };
    let printed = tokio::task::spawn_blocking(print).await;
    printed.unwrap_or(Exit::NotStarted)
}
