//! The first line of the page: what the doctor would conclude from the peers' answers.

use std::collections::BTreeSet;

use beamlink::NodeName;
use beamlink::doctor::{Conclusion, Finding, Survey, worst_fault};
use beamlink_node::cluster::Advice;
use beamlink_wire::shell::quoted;
use serde::{Deserialize, Serialize};

/// How many nodes a line names.
const MOST_NAMES: usize = 3;

/// The verdict on the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Verdict {
    /// `healthy`, `starting`, `incomplete` or `faults`, as in the doctor's JSON, or `unknown`.
    state: String,
    /// The same with the number of findings, such as "healthy, 1 hint".
    headline: String,
    /// The code of the worst fault.
    worst: Option<String>,
    /// The worst fault, the leaders, or why the state is unknown.
    detail: String,
    /// How many members list this node, or why it hides.
    listing: String,
    /// The next step, if the state is unknown.
    next: Option<Next>,
}

/// A sentence, and the command with which it ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Next {
    text: String,
    command: Option<String>,
}

/// How this node takes part in the cluster.
#[derive(Debug)]
pub(super) enum Visibility {
    Visible,
    /// It was started with `--hidden`.
    Hidden,
    /// It has had to hide, for the given reason.
    Hiding(String),
}

/// Everything that a verdict is made from.
#[derive(Debug)]
pub(super) struct Evidence<'a> {
    pub(super) own: &'a NodeName,
    pub(super) visibility: Visibility,
    pub(super) survey: &'a Survey,
    /// The findings that count: see `Past::remaining`.
    pub(super) findings: &'a [Finding],
    /// The former members whose findings do not count.
    pub(super) left: &'a [NodeName],
    /// The members whose state is not known: see `Past::unexamined`.
    pub(super) unexamined: &'a [NodeName],
    /// The known stores of which no member answers.
    pub(super) silent_stores: Vec<String>,
    /// Whether this node has ever learned the members of a store.
    pub(super) knows_members: bool,
    /// Each store with its leader.
    pub(super) leaders: Vec<(&'a str, &'a str)>,
    /// Why this node waits before it joins.
    pub(super) waiting: Option<String>,
    /// What the log has advised because no member is connected.
    pub(super) advice: Option<Advice>,
    /// The flags that a command needs to reach the cluster.
    pub(super) flags: &'a str,
}

impl Evidence<'_> {
    pub(super) fn verdict(self) -> Verdict {
        let has_answer = self.survey.has_answering_member();
        let doubt = match self.unexamined {
            [] => None,
            nodes => Some(format!("The state of {} is not known", some_of(nodes))),
        };
        let is_alone = self.survey.has_lone_member();
        let conclusion = match has_answer {
            true => Conclusion::of(self.findings, doubt.is_some(), is_alone),
            false => Conclusion::CouldNotLook,
        };
        let (state, headline) = match conclusion {
            Conclusion::CouldNotLook => ("unknown", "unknown".to_owned()),
            known => (known.name(), known.headline(self.findings)),
        };
        let worst = worst_fault(self.findings);
        let leads = |(store, leader): &(&str, &str)| format!("{leader} leads {store}");
        let named = |fault: &Finding| format!("{}: {}", fault.code.title(), subject_of(fault));
        let mut detail = match (has_answer, worst, doubt) {
            _ if self.is_outage() => {
                // Name the fault if no member has ever answered, as with a wrong cookie.
                let cause = worst.filter(|_| !self.knows_members);
                let cause = cause.map_or_default(|fault| format!(". {}", named(fault)));
                format!(
                    "No member of {} answers{cause}",
                    self.silent_stores.join(" or ")
                )
            }
            (true, Some(fault), _) => named(fault),
            (true, None, Some(doubt)) => doubt,
            (true, None, None) => Vec::from_iter(self.leaders.iter().map(leads)).join(", "),
            (false, Some(fault), _) => format!("No member answers. {}", named(fault)),
            (false, None, _) => match &self.waiting {
                Some(why) => format!("This node has not joined yet: {why}"),
                None => "No member answers".to_owned(),
            },
        };
        // Say why the cards about these nodes do not count.
        if worst.is_none() && !self.left.is_empty() {
            let stop = if detail.is_empty() { "" } else { ". " };
            let has = if self.left.len() == 1 { "has" } else { "have" };
            detail = format!("{detail}{stop}{} {has} left", some_of(self.left));
        }
        Verdict {
            state: state.to_owned(),
            headline,
            worst: worst.map(|fault| fault.code.name().to_owned()),
            detail,
            listing: self.listing(),
            next: (conclusion == Conclusion::CouldNotLook).then(|| self.next(worst)),
        }
    }

    /// Returns whether some store has no member that answers. That is no outage while this node
    /// still waits to join.
    fn is_outage(&self) -> bool {
        !self.silent_stores.is_empty() && self.waiting.is_none()
    }

    /// Returns the next step for a state that is unknown.
    fn next(&self, worst: Option<&Finding>) -> Next {
        let advice = self.advice.clone();
        let advice = advice.filter(|_| !self.survey.has_answering_member());
        // A hidden node is not introduced to the peers of its peers, so it must be given each.
        let is_hidden = !matches!(self.visibility, Visibility::Visible);
        let unconnected = self.unexamined.iter().find(|node| {
            let is_connected = self.survey.nodes.iter().any(|peer| peer.node == **node);
            is_hidden && !is_connected && self.survey.members_that_list(node) > 0
        });
        let (text, command) = if let Some(Advice { text, command, .. }) = advice {
            (text, command)
        } else if let Some(fault) = worst {
            let code = fault.code.name();
            (format!("follow the steps of the finding `{code}`"), None)
        } else if let Some(node) = unconnected.filter(|_| self.waiting.is_none()) {
            let peer = quoted(node.as_str());
            let text = format!("this node is not connected to {node}; add `--peer {peer}`");
            (text, None)
        } else {
            // Name the node, because the doctor does not notice the loss of one that nobody lists.
            let node = self.unexamined.first();
            let node = node.map(|node| format!(" {}", quoted(node.as_str())));
            let command = format!("beamlink doctor{}{}", self.flags, node.unwrap_or_default());
            ("if that lasts, run".to_owned(), Some(command))
        };
        // Name the steps for a start, because no card has them if no member is known.
        let text = match self.is_outage() && worst.is_none() {
            true => format!(
                "if the members are down, take the steps under \"No member runs\" in \
                 docs/guides/operate-exesdb.md. If they run: {text}"
            ),
            false => text,
        };
        Next { text, command }
    }

    fn listing(&self) -> String {
        let (listing, members) = (
            self.survey.members_that_list(self.own),
            self.survey.members(),
        );
        let silent = self.survey.nodes.iter().filter(|peer| {
            members.contains(&peer.node) && peer.facts.is_none() && peer.reach.stopped.is_some()
        });
        let silent = match silent.count() {
            0 => String::new(),
            count => format!("; {count} did not answer"),
        };
        match (&self.visibility, listing, members.len()) {
            (Visibility::Hiding(why), ..) => format!("This node hides since {why}"),
            (Visibility::Hidden, ..) => "This node was started as hidden".to_owned(),
            (Visibility::Visible, _, 0) => String::new(),
            // Say nothing beside a silent store, because a gateway would be called its member.
            (Visibility::Visible, ..) if !self.silent_stores.is_empty() => String::new(),
            (Visibility::Visible, 1, 1) => "The only member lists this node".to_owned(),
            (Visibility::Visible, 1, all) => format!("1 of {all} members lists this node{silent}"),
            (Visibility::Visible, some, all) => {
                format!("{some} of {all} members list this node{silent}")
            }
        }
    }
}

fn subject_of(finding: &Finding) -> String {
    match finding.subject.nodes() {
        [] => finding.subject.to_string(),
        nodes => some_of(nodes),
    }
}

fn some_of(nodes: &[NodeName]) -> String {
    let names = BTreeSet::from_iter(nodes.iter().map(NodeName::as_str));
    let shown = Vec::from_iter(names.iter().copied().take(MOST_NAMES)).join(", ");
    match names.len().saturating_sub(MOST_NAMES) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
