//! Runs the strategies of the node, and passes on to the membership what they find.

use std::sync::Arc;
use std::time::Duration;

use beamlink_wire::is_hidden_node;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::Driver;
use crate::NodeName;
use crate::cluster::{Event, RefusalKind};
use crate::discovery::{
    Access, Change, Lists, Mismatch, Prepared, Presence, Rejection, Report, Reporter, StrategyView,
    Surroundings,
};
use crate::epmd::EpmdState;
use crate::log;

/// The most reports that the driver takes in one turn, so that a flood cannot starve it.
const AT_ONCE: usize = 64;

/// How long a strategy may take to end. One that blocks its thread must not keep the node from leaving.
const ENDING: Duration = Duration::from_secs(1);

pub(super) struct Discovering {
    prepared: Vec<Prepared>,
    tasks: JoinSet<()>,
    reports: mpsc::Receiver<(usize, Report)>,
    /// Keeps the channel open where there are no strategies.
    reporter: mpsc::Sender<(usize, Report)>,
    presence: watch::Sender<Presence>,
    strategies: Vec<Known>,
    lists: Lists,
}

/// What is known of one strategy, besides its list.
struct Known {
    name: String,
    problem: Option<String>,
    /// Whether its list is longer than we can take.
    is_cut: bool,
}

impl Discovering {
    pub(super) fn new(prepared: Vec<Prepared>) -> Discovering {
        let (reporter, reports) = mpsc::channel(AT_ONCE);
        let presence = Presence {
            name: None,
            silent_until: None,
        };
        let known = |strategy: &Prepared| Known {
            name: strategy.name.clone(),
            problem: None,
            is_cut: false,
        };
        Discovering {
            strategies: prepared.iter().map(known).collect(),
            prepared,
            tasks: JoinSet::new(),
            reports,
            reporter,
            presence: watch::Sender::new(presence),
            lists: Lists::default(),
        }
    }

    /// Waits for the next reports. Each comes with the index of its strategy.
    pub(super) async fn next(&mut self) -> Vec<(usize, Report)> {
        let mut reports = Vec::new();
        self.reports.recv_many(&mut reports, AT_ONCE).await;
        reports
    }

    pub(super) fn views(&self) -> Vec<StrategyView> {
        let strategies = self.strategies.iter().enumerate();
        let view = |(number, strategy): (usize, &Known)| StrategyView {
            name: strategy.name.clone(),
            nodes: self.lists.of(number),
            problem: strategy.problem.clone(),
        };
        strategies.map(view).collect()
    }

    pub(super) fn abort(&mut self) {
        self.tasks.abort_all();
    }

    /// Waits until the strategies have given their sockets back.
    pub(super) async fn ended(&mut self) {
        let _ = timeout(ENDING, self.tasks.shutdown()).await;
    }

    fn replace(&mut self, strategy: usize, nodes: Vec<NodeName>) -> Change {
        let count = nodes.len();
        let change = self.lists.replace(strategy, nodes);
        let Some(known) = self.strategies.get_mut(strategy) else {
            return change;
        };
        if known.problem.take().is_some() {
            log!(info, "{} works again", known.name);
        }
        let is_cut = change.left_out > 0;
        if is_cut && !known.is_cut {
            let (name, left_out) = (&known.name, change.left_out);
            log!(
                warn,
                "{name} lists {count} nodes: ignoring {left_out} of them, because the limit is \
                 1,024"
            );
        }
        known.is_cut = is_cut;
        change
    }

    fn failed(&mut self, strategy: usize, problem: String) {
        if let Some(known) = self.strategies.get_mut(strategy)
            && known.problem.as_ref() != Some(&problem)
        {
            log!(warn, "{}: {problem}", known.name);
            known.problem = Some(problem);
        }
    }
}

impl Driver {
    pub(super) fn start_strategies(&mut self) {
        self.update_presence();
        let surroundings = Arc::new(Surroundings {
            own: self.runtime.name().clone(),
            access: Access {
                epmd_port: self.epmd_port,
                peer_port: self.peer_port,
                tls: self.runtime.tls(),
            },
            runtime: Some(self.runtime.clone()),
        });
        let discovering = &mut self.discovering;
        for (number, strategy) in discovering.prepared.drain(..).enumerate() {
            let reporter = Reporter::new(
                number,
                discovering.reporter.clone(),
                discovering.presence.subscribe(),
                surroundings.clone(),
            );
            discovering.tasks.spawn(strategy.start(reporter));
        }
    }

    /// Tells the strategies which name they may announce, and from when on.
    pub(super) fn update_presence(&mut self) {
        let name = self.visibility.announced(self.runtime.name());
        // Send no heartbeats while EPMD has lost our name, because no peer could find our port.
        let is_lost = matches!(*self.epmd.borrow(), EpmdState::Lost(_));
        let quiet_until = self.membership.quiet_until();
        let silent_until = self.instant_at(quiet_until).filter(|_| !is_lost);
        let presence = Presence { name, silent_until };
        self.discovering.presence.send_if_modified(|before| {
            let is_new = *before != presence;
            *before = presence;
            is_new
        });
    }

    pub(super) fn discovered(&mut self, reports: Vec<(usize, Report)>) {
        for (strategy, report) in reports {
            match report {
                // Ignore the temporary hidden node of another guest. That guest announces it while
                // it may not be visible yet.
                Report::Heard(node, _) if is_hidden_node(&node) => {}
                Report::Heard(node, from) => {
                    self.membership.heard(self.now(), &node, from);
                    self.ask_discovered(node);
                }
                Report::Listed(nodes) => self.listed(strategy, nodes),
                Report::Failed(problem) => self.discovering.failed(strategy, problem),
                Report::Rejected {
                    reason: Rejection::Datagram(kind),
                    address,
                    detail,
                    count,
                } => self.tell(Event::HeartbeatRejected {
                    address,
                    kind,
                    detail,
                    count,
                }),
                Report::Rejected {
                    reason: Rejection::Mismatch(mismatch),
                    address,
                    detail,
                    count,
                } => self.tell(Event::HeartbeatRejected {
                    address,
                    kind: Mismatch::KIND,
                    // Always give a detail. Without one, the log would show only the kind of
                    // rejection, which blames the sender.
                    detail: detail.or_else(|| Some(format!("{count} more: {mismatch}"))),
                    count,
                }),
                Report::Rejected {
                    reason: Rejection::OurName,
                    address,
                    detail,
                    count,
                } => self.tell(Event::Stranger {
                    address,
                    kind: RefusalKind::NameTaken,
                    detail,
                    count,
                }),
            }
        }
    }

    fn listed(&mut self, strategy: usize, nodes: Vec<NodeName>) {
        let now = self.now();
        let change = self.discovering.replace(strategy, nodes);
        for node in change.removed {
            self.membership.unlisted(now, &node);
        }
        for node in change.added {
            self.membership.listed(now, &node);
            // Ask a node with the other form of name, short or long, at once. Its answer may
            // restart this node under another name, and the grace period would then have to pass a
            // second time.
            if node.is_long() != self.runtime.name().is_long() {
                self.ask_discovered(node);
            }
        }
    }
}
