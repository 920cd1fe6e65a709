//! `beamlink inspect`: what is wrong on a node, one process, or the supervision trees.

mod findings;
mod process;

use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

use beamlink::node::Visitor;
use beamlink::probe::{Finding, Probe, rank};
use beamlink::runtime::Item;
use beamlink::term::Term;
use serde_json::json;

pub(crate) use process::rows as process_rows;

use super::exit::Exit;
use super::settings::Visit;
use super::time::time;
use super::visit::all::{All, ForAll};
use super::visit::{AT_ONCE, Answer, Command, Failure, Format, Target, aligned, json, words};

/// A shorter interval cannot tell growth from chance.
const SHORTEST_INTERVAL: Duration = Duration::from_secs(1);

/// How long the findings of a node wait for those of slower nodes, besides a second interval.
const PATIENCE: Duration = Duration::from_secs(7);

/// Find the process that makes a node slow, or show one process
///
/// Without PROCESS, it takes two samples and lists what is wrong, the gravest first: deadlocks,
/// limits, crash loops, growing mailboxes, blocked calls, leaked binaries and growing ETS tables.
/// It then exits with 1 if it has found something.
#[derive(clap::Args)]
pub(crate) struct InspectArgs {
    #[command(flatten)]
    target: Target,
    /// Show this process: a name, a pid such as '<0.85.0>', {:global, name} or {:via, module, name}
    process: Option<String>,
    /// Show all supervision trees, or the tree below PROCESS
    #[arg(long, conflicts_with_all = ["state", "messages"])]
    tree: bool,
    /// Also copy the state of PROCESS, unless it is large
    #[arg(long, requires = "process")]
    state: bool,
    /// Also copy the 20 oldest messages of PROCESS, unless it is large
    #[arg(long, requires = "process")]
    messages: bool,
    /// Time between the two samples; at least 1s
    #[arg(long, value_name = "TIME", default_value = "3s", value_parser = time)]
    interval: Duration,
    #[command(flatten)]
    all: All,
    #[arg(skip)]
    named: Option<words::Process>,
    /// The number of nodes that are being inspected.
    #[arg(skip)]
    running: Cell<usize>,
    /// The nodes and the findings that are not printed yet.
    #[arg(skip)]
    collected: RefCell<(Vec<String>, Vec<Finding>)>,
    /// When they are printed at the latest.
    #[arg(skip)]
    due: Cell<Option<Instant>>,
}

impl Command for InspectArgs {
    fn target(&self) -> &Target {
        &self.target
    }

    fn check(&mut self) -> Result<(), Failure> {
        if self.interval < SHORTEST_INTERVAL {
            return Err(Failure::usage("--interval must be at least 1s"));
        }
        self.named = self.process.as_deref().map(words::process).transpose()?;
        Ok(())
    }

    async fn run(&self, visitor: &Visitor, settings: &Visit) -> Result<Answer, Failure> {
        let _running = Running::begin(&self.running);
        let limit = settings.timeout.unwrap_or(AT_ONCE);
        let process: Option<Term> = match &self.named {
            Some(named) => Some(match named.on(visitor, limit).await? {
                Item::Pid(pid) => pid.into(),
                Item::Name(name, _) => name.into(),
            }),
            None => None,
        };
        let mut probe = Probe::start(visitor.runtime(), visitor.peer()).await?;
        let tree = match process {
            Some(root) if self.tree => probe.supervision_tree(root).await?,
            Some(process) => return self.show(&mut probe, process, visitor, settings).await,
            None if self.tree => probe.supervision_trees().await?,
            None => {
                let (node, found) = (visitor.peer().to_string(), probe.inspect(self.interval));
                let found = found.await?;
                if settings.label.is_none() {
                    return Ok(findings::report(&[node], &found));
                }
                let (nodes, all) = &mut *self.collected.borrow_mut();
                let due = Instant::now() + self.interval + PATIENCE;
                self.due.update(|earlier| earlier.or(Some(due)));
                nodes.push(node);
                all.extend(found);
                return Ok(Answer::printed());
            }
        };
        Ok(Answer::new(process::tree(&tree), json!(tree)))
    }
}

impl InspectArgs {
    /// Describes one process. If a copy is refused, the answer says why and has that status.
    async fn show(
        &self,
        probe: &mut Probe,
        process: Term,
        visitor: &Visitor,
        settings: &Visit,
    ) -> Result<Answer, Failure> {
        let info = probe.process(process.clone()).await?;
        let mut copies = Vec::new();
        if self.state {
            copies.push(("state", probe.state(process.clone()).await));
        }
        if self.messages {
            copies.push(("messages", probe.messages(process).await.map(Term::list)));
        }
        let (mut text, mut value) = (aligned(&process::rows(&info)), json!(info));
        let mut refusals = Vec::new();
        for (name, copy) in copies {
            match copy {
                Ok(term) if settings.json => value[name] = json::json(&term),
                Ok(term) => {
                    let terms = std::slice::from_ref(&term);
                    let structs = super::visit::structs(visitor, terms).await?;
                    text += &format!(
                        "\n{name}:\n{}\n",
                        Format::Elixir.write_with(&term, &structs)
                    );
                }
                Err(error) => refusals.push(format!("--{name}: {error}")),
            }
        }
        let answer = Answer::new(text.trim_end(), value);
        Ok(match refusals[..] {
            [] => answer,
            _ => answer.despite(Failure::new(Exit::Remote, refusals.join("; "))),
        })
    }
}

impl ForAll for InspectArgs {
    fn is_for_all(&self) -> bool {
        self.all.all
    }

    /// The findings of all nodes are ranked together. A node that has not connected yet does not
    /// hold them back.
    fn summary(&self) -> Option<Answer> {
        if self.running.get() > 0 && Instant::now() < self.due.get()? {
            return None;
        }
        self.due.set(None);
        let (mut nodes, found) = self.collected.take();
        nodes.sort();
        (!nodes.is_empty()).then(|| findings::report(&nodes, &rank(found)))
    }
}

/// Counts an inspection until it is done or dropped.
struct Running<'a>(&'a Cell<usize>);

impl Running<'_> {
    fn begin(count: &Cell<usize>) -> Running<'_> {
        count.update(|count| count + 1);
        Running(count)
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.update(|count| count - 1);
    }
}
