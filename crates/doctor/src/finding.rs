//! A finding: one result of the doctor.

use std::fmt;
use std::mem::take;
use std::net::IpAddr;

use beamlink_wire::shell::quoted;
use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use super::code::Code;
use super::remedy::{CommandLine, Outline, Purpose, Remedy, Role, Steps, passive, restarts};
use super::severity::Severity;
use crate::NodeName;

/// What is seen of a node that is down, or that the network separates from us.
pub(crate) const UNREACHED: &[Code] = &[
    Code::HostUnresolved,
    Code::HostSilent,
    Code::EpmdDown,
    Code::EpmdSilent,
    Code::NodeUnknown,
    Code::StalePort,
    Code::PortFiltered,
    Code::PortClosed,
];

/// What a finding is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Subject {
    /// A node.
    Node(NodeName),
    /// A host, by its name or address.
    Host(String),
    /// The connection between nodes, or something that they have in common.
    Nodes(Vec<NodeName>),
}

impl Subject {
    /// Creates a subject for the host at `address`.
    pub fn address(address: IpAddr) -> Subject {
        Subject::Host(address.to_string())
    }

    /// Returns the nodes; none if the subject is a host.
    #[doc(hidden)]
    pub fn nodes(&self) -> &[NodeName] {
        match self {
            Subject::Node(node) => std::slice::from_ref(node),
            Subject::Nodes(nodes) => nodes,
            Subject::Host(_) => &[],
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Node(name) => name.fmt(f),
            Subject::Host(host) => write!(f, "host {host}"),
            Subject::Nodes(names) => {
                for (at, name) in names.iter().enumerate() {
                    let before = if at == 0 { "" } else { ", " };
                    write!(f, "{before}{name}")?;
                }
                Ok(())
            }
        }
    }
}

/// A problem that the doctor found: what it observed, what that means, and what to do.
///
/// ```
/// use beamlink::doctor::{Code, Finding, Subject};
///
/// let node = Subject::Node("app@node1".parse().unwrap());
/// let finding = Finding::new(Code::CookieMismatch, node, "app@node1 refused our answer to its challenge")
///     .evidence("address", "172.20.0.3:9000");
/// assert!(finding.to_string().starts_with("FAULT cookie-mismatch: app@node1: "));
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    /// The kind of finding.
    pub code: Code,
    /// How serious the problem is.
    pub severity: Severity,
    /// The affected host or nodes.
    pub subject: Subject,
    /// What the doctor observed, in one sentence.
    pub seen: String,
    /// What the observation means for the cluster.
    pub means: String,
    /// How to fix the problem.
    pub remedy: String,
    /// Supporting data as name-value pairs, such as addresses and counts. It never contains a
    /// secret. In JSON it is an object, in which a repeated name has a list of values.
    pub evidence: Vec<(String, String)>,
    /// The data of which `remedy` is the text. Only [`Finding::revise`] changes it.
    plan: Remedy,
    /// See [`Finding::costs_quorum`].
    pub(crate) costs_quorum: bool,
}

impl Finding {
    /// Creates a finding with the default severity, meaning and remedy of `code`. `seen` describes
    /// what was observed.
    pub fn new(code: Code, subject: Subject, seen: impl Into<String>) -> Finding {
        let mut steps = code.steps();
        if let Some(node) = subject.nodes().first() {
            let node = quoted(node.as_str());
            let inspect = passive("").command(format!("beamlink inspect {node}"));
            steps.fill(Role::Inspect, &inspect);
            steps.fill(Role::Node, &passive(node));
        }
        let plan = Remedy::of(steps);
        Finding {
            code,
            severity: code.severity(),
            subject,
            seen: seen.into(),
            means: code.means().to_owned(),
            remedy: plan.to_string(),
            evidence: Vec::new(),
            plan,
            costs_quorum: false,
        }
    }

    /// Returns whether this is about a stalled member, and the members that can still write are too
    /// few for a quorum.
    #[doc(hidden)]
    pub fn costs_quorum(&self) -> bool {
        self.costs_quorum
    }

    /// Adds evidence.
    #[must_use]
    pub fn evidence(mut self, name: &str, value: impl ToString) -> Finding {
        self.evidence.push((name.to_owned(), value.to_string()));
        self
    }

    /// Replaces the code's default remedy with a more specific one.
    #[must_use]
    pub fn remedy(mut self, remedy: impl Into<String>) -> Finding {
        self.remedy = remedy.into();
        self.revise(|_| ());
        self
    }

    pub(crate) fn plan(&self) -> &Remedy {
        &self.plan
    }

    /// Changes the remedy, and writes its text anew.
    pub(crate) fn revise(&mut self, change: impl FnOnce(&mut Remedy)) {
        // Keep a text that a program has put into the public field. Its effect is unknown, so
        // assume the worst.
        if self.remedy != self.plan.to_string() {
            self.plan = Remedy {
                commands: take(&mut self.plan.commands),
                ..Remedy::of(restarts(take(&mut self.remedy)))
            };
        }
        change(&mut self.plan);
        self.remedy = self.plan.to_string();
    }

    /// Replaces the finding's own advice.
    pub(crate) fn advise(mut self, steps: Steps) -> Finding {
        self.revise(|remedy| remedy.steps = steps);
        self
    }

    /// Puts `steps` before the finding's own advice.
    pub(crate) fn prepend(&mut self, steps: Steps) {
        self.revise(|remedy| remedy.steps = steps + take(&mut remedy.steps));
    }

    /// Puts `steps` after the finding's own advice.
    pub(crate) fn append(&mut self, steps: Steps) {
        self.revise(|remedy| remedy.steps = take(&mut remedy.steps) + steps);
    }

    /// Adds commands to the remedy, and shows them as evidence.
    pub(crate) fn add_commands(&mut self, new: impl IntoIterator<Item = (Purpose, CommandLine)>) {
        for command in new {
            self.evidence.push(as_evidence(&command));
            self.plan.commands.push(command);
        }
    }

    /// Adds one command, as [`Finding::add_commands`] does.
    pub(crate) fn command(mut self, purpose: Purpose, line: impl Into<CommandLine>) -> Finding {
        self.add_commands([(purpose, line.into())]);
        self
    }

    /// Removes the commands that [`Finding::add_commands`] has added.
    pub(crate) fn remove_commands(&mut self) {
        let shown = Vec::from_iter(take(&mut self.plan.commands).iter().map(as_evidence));
        self.evidence.retain(|entry| !shown.contains(entry));
    }

    /// Adds what `other` has seen, its evidence and its commands.
    pub(crate) fn absorb(&mut self, other: Finding) {
        self.seen = format!("{}; {}", self.seen, other.seen);
        self.evidence.extend(other.evidence);
        self.costs_quorum |= other.costs_quorum;
        self.plan.commands.extend(other.plan.commands);
    }

    /// Appends `flags` to each command of the remedy that connects to a node.
    #[doc(hidden)]
    pub fn add_flags(&mut self, flags: &str) {
        let before = Vec::from_iter(self.plan.commands.iter().map(as_evidence));
        self.revise(|remedy| remedy.add_flags(flags));
        for entry in &mut self.evidence {
            if let Some(at) = before.iter().position(|shown| shown == entry) {
                *entry = as_evidence(&self.plan.commands[at]);
            }
        }
    }

    /// Returns the remedy in parts, for the page.
    #[doc(hidden)]
    pub fn outline(&self) -> Outline {
        self.plan.outline()
    }

    /// Lowers the severity to a hint, even if the code is usually a fault.
    #[must_use]
    pub fn hint(mut self) -> Finding {
        self.severity = Severity::Hint;
        self
    }

    /// Replaces the code's default description of what the problem means.
    #[must_use]
    pub fn means(mut self, means: impl Into<String>) -> Finding {
        self.means = means.into();
        self
    }
}

fn as_evidence((purpose, line): &(Purpose, CommandLine)) -> (String, String) {
    (purpose.name().to_owned(), line.to_string())
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let severity = match self.severity {
            Severity::Fault => "FAULT",
            Severity::Hint => "HINT",
        };
        writeln!(
            f,
            "{severity} {}: {}: {}",
            self.code, self.subject, self.seen
        )?;
        writeln!(f, "  means: {}", self.means)?;
        write!(f, "  to do: {}", self.remedy)?;
        for (name, value) in &self.evidence {
            write!(f, "\n  {name}: {value}")?;
        }
        Ok(())
    }
}

impl Serialize for Finding {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("code", self.code.name())?;
        map.serialize_entry("section", self.code.section().name())?;
        map.serialize_entry("severity", &self.severity)?;
        map.serialize_entry("subject", &self.subject)?;
        map.serialize_entry("seen", &self.seen)?;
        map.serialize_entry("means", &self.means)?;
        map.serialize_entry("remedy", &self.remedy)?;
        map.serialize_entry("evidence", &Evidence(&self.evidence))?;
        map.end()
    }
}

/// Writes each name once, with its value or with a list of its values.
struct Evidence<'a>(&'a [(String, String)]);

impl Serialize for Evidence<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        for (at, (name, value)) in self.0.iter().enumerate() {
            let same = |pair: &&(String, String)| pair.0 == *name;
            if self.0[..at].iter().any(|pair| same(&pair)) {
                continue;
            }
            let values: Vec<&String> = self.0.iter().filter(same).map(|(_, value)| value).collect();
            match values.len() {
                1 => map.serialize_entry(name, value)?,
                _ => map.serialize_entry(name, &values)?,
            }
        }
        map.end()
    }
}

/// Returns the names of the nodes that a finding is about. If it is about a host, these are the
/// nodes there that were looked for.
pub(crate) fn nodes(finding: &Finding) -> Vec<String> {
    match &finding.subject {
        Subject::Node(node) => vec![node.to_string()],
        Subject::Nodes(nodes) => nodes.iter().map(ToString::to_string).collect(),
        Subject::Host(_) => {
            let nodes = finding.evidence.iter().filter(|(name, _)| name == "node");
            nodes.map(|(_, node)| node.clone()).collect()
        }
    }
}

/// Sorts findings and removes consecutive duplicates. Faults come before hints, and within each
/// group the likeliest cause comes first, in the order of [`Code::ALL`]. As an exception,
/// `store-erased` comes before `swarm-stuck`, which often ends by itself after the nodes have
/// started.
pub fn ranked(mut findings: Vec<Finding>) -> Vec<Finding> {
    let is_erased = |finding: &Finding| finding.code == Code::StoreErased;
    let has_erased = findings.iter().any(is_erased);
    let key = |finding: &Finding| match finding.code {
        Code::SwarmStuck if has_erased => (finding.severity, Code::StoreErased, true),
        code => (finding.severity, code, false),
    };
    findings.sort_by(|one, other| {
        key(one)
            .cmp(&key(other))
            .then_with(|| one.subject.cmp(&other.subject))
    });
    findings.dedup();
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finding(code: Code, subject: &str) -> Finding {
        Finding::new(code, Subject::Host(subject.to_owned()), "seen")
    }

    #[test]
    fn causes_come_before_what_comes_of_them() {
        let given = vec![
            finding(Code::MissingEdge, "a"),
            finding(Code::NodeFrozen, "b"),
            finding(Code::NodeFrozen, "a"),
            finding(Code::NodeFrozen, "a"),
        ];
        let shown: Vec<String> = ranked(given)
            .iter()
            .map(|finding| format!("{} {}", finding.code, finding.subject))
            .collect();
        assert_eq!(
            shown,
            [
                "node-frozen host a",
                "node-frozen host b",
                "missing-edge host a"
            ]
        );
    }

    #[test]
    fn as_json() {
        let finding = finding(Code::NodeFrozen, "a").evidence("address", "10.0.0.1:1");
        let finding = finding.evidence("peer", "b").evidence("peer", "c");
        let json = serde_json::to_value(&finding).unwrap();
        assert_eq!(json["code"], "node-frozen");
        assert_eq!(json["severity"], "fault");
        assert_eq!(json["subject"]["host"], "a");
        let evidence = serde_json::json!({"address": "10.0.0.1:1", "peer": ["b", "c"]});
        assert_eq!(json["evidence"], evidence);
    }
}
