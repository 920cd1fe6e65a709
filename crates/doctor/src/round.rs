//! One round of the doctor: all nodes are examined at the same time, while it listens for heartbeats.

use std::collections::BTreeMap;
use std::mem::take;
use std::time::{Duration, Instant};

use super::code::{Code, Section};
use super::finding::{Finding, Subject, ranked};
use super::findings::{
    Context, Warning, add_origin, add_precautions, are_silent, of_sections, with_those_of_sources,
};
use super::heartbeats::{Candidates, HeardNode, Key, LeftOut, Reason, Table, Unreadable};
use super::host;
use super::remedy::{Role, Steps, passive};
use super::sources::{SourceAnswers, Sources};
use super::survey::{Examined, Matrix, ReckonAnswers, Scope, Services, Visits, untied};
use crate::gossip::Gossip;
use crate::tls::Tls;
use crate::{Cookie, NodeName};

/// The settings for examining a cluster. Call [`Doctor::round`] to run the checks.
#[derive(Debug, Clone)]
pub struct Doctor {
    /// The nodes to start from, each with an optional port that bypasses EPMD. If empty, the doctor
    /// starts from the nodes that send heartbeats and those in this host's EPMD.
    pub nodes: Vec<(NodeName, Option<u16>)>,
    /// The configured name of the node on this host, if there is one.
    pub name: Option<NodeName>,
    /// The cluster's cookie.
    pub cookie: Cookie,
    /// The port of EPMD on all hosts.
    pub epmd_port: u16,
    /// The gossip settings of this host.
    pub gossip: Gossip,
    /// Where nodes of this host may take their cookie from, in the order in which OTP looks.
    pub cookies: Vec<host::CookieSource>,
    /// The sections to run. If `nodes`, `whole` and `exesdb` are all off, only the given nodes are contacted.
    pub sections: Vec<Section>,
    /// How long to listen for heartbeats; see [`Doctor::LISTEN`].
    pub listen: Duration,
}

/// The result of [`Doctor::round`].
#[derive(Debug)]
pub struct Report {
    /// The properties of this host, or `None` if the `host` section was not run.
    pub host: Option<host::Facts>,
    /// All examined nodes, sorted by name.
    pub nodes: Vec<Examined>,
    /// The state of distributed services, such as Mnesia, on each node that answered.
    pub services: BTreeMap<NodeName, Services>,
    /// Which nodes have each other in `Node.list()`.
    pub matrix: Matrix,
    /// The heartbeats that arrived.
    pub heard: Table,
    /// The groups that were not listened to, because nodes of this host would have received their heartbeats too.
    pub left_out: LeftOut,
    /// The secrets that were known at the end.
    candidates: Candidates,
    /// The findings, the likeliest cause first.
    pub findings: Vec<Finding>,
    /// The warning about lone ExESDB nodes, if no node has answered and there is no finding. In
    /// other reports, the remedies begin with it.
    pub warning: Option<&'static str>,
    /// A readable summary of the response from each DNS or Kubernetes source in [`Sources`].
    pub sources: Vec<String>,
    /// How long the examination took.
    pub took: Duration,
    /// Set if the nodes use TLS.
    tls: Option<Tls>,
    untied: Vec<NodeName>,
    /// The sentences of `warning`.
    precaution: Vec<Steps>,
}

impl Report {
    /// Returns the nodes that nothing ties to the members, for [`Sources::untied`].
    #[doc(hidden)]
    pub fn untied(&self) -> &[NodeName] {
        &self.untied
    }

    /// Returns whether the advice to save ExESDB's events is there only because no named node has
    /// answered.
    #[doc(hidden)]
    pub fn is_precaution_a_guess(&self) -> bool {
        let findings = self.findings.iter();
        let mut sentences = findings.flat_map(|finding| &finding.plan().precaution);
        sentences.any(|sentence| sentence.has(Role::IfExEsdb))
    }

    /// Removes the advice to save ExESDB's events from all remedies, and returns its sentences.
    /// They follow the word "first".
    #[doc(hidden)]
    pub fn take_precaution(&mut self) -> Vec<String> {
        let mut precaution = take(&mut self.precaution);
        for finding in &mut self.findings {
            finding.revise(|remedy| precaution = take(&mut remedy.precaution));
        }
        Vec::from_iter(precaution.iter().map(Steps::to_string))
    }

    /// Removes the procedure for a start or restart from all remedies, and returns its steps in
    /// their order. The remedies then refer to it by the words `place`.
    #[doc(hidden)]
    pub fn take_procedure(&mut self, place: &str) -> Vec<String> {
        let mut procedure = Vec::new();
        for finding in &mut self.findings {
            finding.revise(|remedy| {
                let own = take(&mut remedy.restart.procedure);
                // Prefer the procedure for a start, because its wait allows for new members.
                if procedure.is_empty() || remedy.restart.warning.has(Role::JoinReference) {
                    procedure = own;
                }
                for reference in [Role::Reference, Role::JoinReference] {
                    remedy.restart.warning.fill(reference, &passive(place));
                }
            });
        }
        Vec::from_iter(procedure.iter().map(Steps::to_string))
    }

    /// Tries other cookies on the nodes that rejected the cookie `own`, and records in the findings
    /// which one works. See [`host::try_cookies`].
    ///
    /// # Panics
    /// Panics if called outside a Tokio runtime that has I/O and time enabled.
    pub async fn try_cookies(&mut self, own: &Cookie, places: &[host::CookieSource]) {
        let (tls, findings) = (self.tls.as_ref(), &mut self.findings);
        host::try_cookies_over(tls, findings, &self.nodes, own, places).await;
    }

    /// Returns the only member that was found, if it is connected to no other.
    pub fn lone_node(&self) -> Option<&NodeName> {
        let mut members = self.matrix.nodes.iter().filter(|it| it.is_of_member());
        let only = members.next().filter(|_| members.next().is_none())?;
        let mut nodes = self.nodes.iter();
        nodes
            .any(|it| it.node == *only && it.is_alone())
            .then_some(only)
    }

    /// Returns how many nodes answered.
    pub fn answered(&self) -> usize {
        let answered = self.nodes.iter().filter(|node| node.facts.is_some());
        answered.count()
    }

    /// Returns the fingerprint of a node's gossip secret, or `None` if the node uses no secret.
    pub fn secret_of(&self, heard: &HeardNode) -> Option<String> {
        match heard.key {
            Key::Plain => None,
            Key::Secret(at) => {
                let candidate = self.candidates.all().get(at)?;
                Some(candidate.secret.to_string())
            }
        }
    }
}

impl Doctor {
    /// The default time to listen for heartbeats, chosen so that a round finishes within 5 s.
    ///
    /// libcluster sends heartbeats at random intervals of 1 to 5,000 ms, so about 4 in 1,000 nodes
    /// send none in this time. That alone causes no finding. Listen for 5.2 s to receive a
    /// heartbeat from every node, unless it is lost.
    pub const LISTEN: Duration = Duration::from_millis(4_700);

    /// Returns whether nodes are contacted that were not given.
    fn asks_nodes(&self) -> bool {
        [Section::Nodes, Section::Whole, Section::ExEsdb]
            .into_iter()
            .any(|section| self.wants(section))
    }

    fn wants(&self, section: Section) -> bool {
        self.sections.contains(&section)
    }

    /// Runs the selected checks once, and returns the report. Must be called in a Tokio runtime.
    pub async fn round(&self) -> Report {
        self.round_with(&Sources::default()).await
    }

    async fn round_over(&self, sources: &Sources) -> Report {
        let begun = Instant::now();
        let (host, mut report) = tokio::join!(self.this_host(), self.all_nodes(begun, sources));
        if let Some((facts, mut findings)) = host {
            if nobody_gossips(&report.nodes, &report.heard) {
                findings.retain(|finding| !OF_GOSSIP.contains(&finding.code));
            }
            // Drop `OwnNameElsewhere` if a node with the configured name has answered. The settings
            // are then those of a node on another host, so its name need not resolve to this one.
            let answers = |name: &NodeName| {
                let mut nodes = report.nodes.iter();
                nodes.any(|node| node.node == *name && node.facts.is_some())
            };
            if self.name.as_ref().is_some_and(answers) {
                findings.retain(|finding| finding.code != Code::OwnNameElsewhere);
            }
            report.findings = without_known(report.findings, &findings, &facts, &report.nodes);
            report.host = Some(facts);
            findings.retain(|finding| self.wants(finding.code.section()));
            report.findings.extend(findings);
        }
        report.findings = ranked(report.findings);
        report.took = begun.elapsed();
        report
    }

    /// Like [`Doctor::round`], for a cluster that uses the discovery or connection settings in
    /// `sources`, such as DNS or TLS. The sources are examined too. If no nodes were given, the
    /// doctor starts from those that the sources list.
    pub async fn round_with(&self, sources: &Sources) -> Report {
        let (mut doctor, access) = (self.clone(), sources.access(self.epmd_port));
        if sources.of_reckon().is_some() {
            doctor.listen = doctor.listen.max(ReckonAnswers::LISTEN);
        }
        if doctor.nodes.is_empty() && self.asks_nodes() {
            let nodes = sources.nodes(&access).await.into_iter();
            doctor.nodes = nodes.map(|node| (node, access.peer_port)).collect();
        }
        let examine = async {
            if self.wants(Section::Discovery) {
                sources.examine(&access, doctor.listen).await
            } else {
                SourceAnswers::default()
            }
        };
        let (mut report, answers) = tokio::join!(doctor.round_over(sources), examine);
        report.sources = answers.texts;
        report.findings = with_those_of_sources(report.findings, answers.findings, &report.nodes);
        // Leave out the nodes of other clusters, because no remedy changes them. They are the nodes
        // without an entry in `services`.
        let mut members = report.nodes.clone();
        members.retain(|node| report.services.contains_key(&node.node));
        let named = Vec::from_iter(doctor.nodes.into_iter().map(|(node, _)| node));
        if let Some(origin) = &sources.named_by {
            add_origin(&mut report.findings, &named, origin, &report.nodes);
        }
        let context = Context {
            named_are_silent: are_silent(&named, &report.nodes),
            expects_exesdb: sources.expects_exesdb,
            could_not_look: self.could_not_look(&report),
        };
        add_precautions(&mut report.findings, &members, &report.services, context);
        if report.findings.is_empty()
            && let Some(warning) = context.warning(&[], &members)
        {
            report.warning = Some(Warning::of_empty_report());
            report.precaution = warning.sentences();
        }
        report
    }

    /// Returns whether nothing that was wanted could be examined. If no node is to be asked,
    /// heartbeats are enough. Guests prove nothing, unless the user has named only guests.
    #[doc(hidden)]
    pub fn could_not_look(&self, report: &Report) -> bool {
        let is_unsupported = |finding: &Finding| finding.code == Code::VersionUnsupported;
        match self.sections.as_slice() {
            [Section::ExEsdb] if report.findings.iter().any(is_unsupported) => true,
            [Section::Host] => false,
            _ if report.nodes.iter().any(Examined::is_answering_beam) => false,
            _ if self.names_only_answering_guests(report) => false,
            _ => {
                let mut heard = report.heard.nodes().iter();
                self.asks_nodes() || !heard.any(|heard| heard.node.is_of_member())
            }
        }
    }

    fn names_only_answering_guests(&self, report: &Report) -> bool {
        let is_answering_guest = |(name, _): &(NodeName, _)| {
            let mut named = report.nodes.iter().filter(|node| node.node == *name);
            named.any(|node| node.is_guest() && node.facts.is_some())
        };
        !self.nodes.is_empty() && self.nodes.iter().all(is_answering_guest)
    }

    async fn this_host(&self) -> Option<(host::Facts, Vec<Finding>)> {
        if !self.wants(Section::Host) {
            return None;
        }
        let question = host::Question {
            gossip: Some(&self.gossip),
            name: self.name.as_ref(),
            cookies: &self.cookies,
            epmd_port: self.epmd_port,
        };
        Some(host::look(&question).await)
    }

    /// Examines everything except this host.
    async fn all_nodes(&self, begun: Instant, sources: &Sources) -> Report {
        let access = sources.access(self.epmd_port);
        let scope = Scope {
            nodes: self.nodes.clone(),
            remembered: sources.remembered.clone(),
            untied: sources.untied.clone(),
            hosts: sources.hosts.clone(),
            via: sources.via.clone(),
            cookie: self.cookie.clone(),
            access: access.clone(),
            gossip: self.gossip.clone(),
            reckon: sources.of_reckon().cloned(),
            listen: self.wants(Section::Discovery).then_some(self.listen),
            follows: self.asks_nodes(),
            stores: self.wants(Section::ExEsdb),
            losses: self.wants(Section::ExEsdb) && !sources.ignores_losses,
            pairs: self.wants(Section::Whole),
        };
        let (mut survey, recording, candidates) = Visits::survey(scope, begun).await;
        survey.guessed = sources.guessed.clone();
        survey.expects_exesdb = sources.expects_exesdb;
        survey.is_gossip_authenticated = sources.is_gossip_authenticated;
        survey.gossip_also_at = sources.gossip_also_at.clone();
        let findings = of_sections(&survey, |section| self.wants(section));
        let matrix = Matrix::of(&survey.nodes).with_topology(&survey.nodes, &survey.services);
        let untied = untied(&survey);
        let mut nodes = survey.nodes;
        nodes.extend(survey.other_clusters.into_iter().map(|(node, _)| node));
        nodes.sort_by(|one, other| one.node.cmp(&other.node));
        Report {
            host: None,
            nodes,
            services: survey.services,
            matrix,
            heard: survey.heartbeats,
            left_out: recording
                .map_or_else(LeftOut::default, |recording| recording.left_out().clone()),
            candidates,
            findings,
            warning: None,
            sources: Vec::new(),
            took: begun.elapsed(),
            tls: access.tls,
            untied,
            precaution: Vec::new(),
        }
    }
}

/// Findings about this host that matter only if somebody gossips.
const OF_GOSSIP: [Code; 4] = [
    Code::MulticastJoin,
    Code::GossipPortTaken,
    Code::GossipNoRoute,
    Code::OwnEchoLost,
];

/// Returns whether the cluster works without gossip: nodes answered, none of them gossips or is configured to, and no
/// heartbeat arrived.
fn nobody_gossips(nodes: &[Examined], heard: &Table) -> bool {
    let mut answered = nodes
        .iter()
        .filter_map(|node| node.facts.as_ref())
        .peekable();
    let is_encrypted =
        |row: &Unreadable| matches!(row.reason, Reason::OtherSecret | Reason::NoSecret);
    answered.peek().is_some()
        && answered.all(|facts| facts.gossips == Some(false) && facts.gossip.is_none())
        && heard.nodes().is_empty()
        && !heard.unreadable().iter().any(is_encrypted)
}

/// Leaves out what was already found on this host. A node that runs here has the same cookie file.
fn without_known(
    mut findings: Vec<Finding>,
    known: &[Finding],
    here: &host::Facts,
    nodes: &[Examined],
) -> Vec<Finding> {
    let is_here = |subject: &Subject| {
        let mut same = nodes
            .iter()
            .filter(|node| Subject::Node(node.node.clone()) == *subject);
        same.any(|node| {
            node.reach
                .address
                .is_some_and(|address| here.is_here(&address))
        })
    };
    findings.retain(|finding| {
        let same = |known: &Finding| (known.code, &known.seen) == (finding.code, &finding.seen);
        !known.iter().any(same) || !is_here(&finding.subject)
    });
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gossip::Codec;
    use crate::survey::{Facts, Reach};

    fn node(facts: Option<Facts>) -> Examined {
        Examined {
            node: "a@h".parse().unwrap(),
            reach: Reach::default(),
            facts,
            stores: None,
            others: Vec::new(),
        }
    }

    #[test]
    fn a_cluster_without_gossip_needs_none_of_its_host() {
        let answers = |gossips| {
            node(Some(Facts {
                gossips,
                ..Facts::default()
            }))
        };
        let silent = Table::default();
        assert!(nobody_gossips(&[answers(Some(false)), node(None)], &silent));
        assert!(!nobody_gossips(
            &[answers(Some(false)), answers(Some(true))],
            &silent
        ));
        assert!(!nobody_gossips(&[answers(None)], &silent), "it did not say");
        assert!(!nobody_gossips(&[node(None)], &silent), "nobody answered");
        let mut heard = Table::default();
        let to = ([239, 255, 0, 1].into(), 45_892);
        let from = ([172, 20, 0, 2], 45_892).into();
        let secret = crate::GossipSecret::new("theirs");
        let packet = Codec::new(&"b@h".parse().unwrap(), Some(&secret)).encode([9; 16]);
        heard.note(&Candidates::new([]), from, to, &packet, Instant::now());
        assert!(!nobody_gossips(&[answers(Some(false))], &heard));
    }
}
