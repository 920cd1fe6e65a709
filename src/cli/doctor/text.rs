//! The report of the doctor as text.

use std::fmt::Write as _;
use std::net::IpAddr;
use std::time::Duration;

use beamlink::Cookie;
use beamlink::doctor::discovery::{HeardNode, interface_towards};
use beamlink::doctor::host::Epmd;
use beamlink::doctor::validation::unsupported_version;
use beamlink::doctor::{
    Code, Examined, Finding, Obstacle, Report, Section, Severity, Stage, judgements,
};
use beamlink_wire::dist::HandshakeError;
use beamlink_wire::shell::quoted;

use super::Conclusion;
use crate::cli::foreign;
use crate::cli::settings::Examine;
use crate::cli::terminal::{self, Terminal};
use crate::cli::visit::aligned;

/// Words that report a fault in the tables.
const ALARMS: [&str; 5] = [
    "FAILED",
    "MISSING",
    "SILENT",
    "NONE",
    "DOES NOT RECEIVE ITS OWN DATAGRAMS",
];

/// The advice that several remedies have in common. The text shows it only once.
#[derive(Default)]
pub(super) struct SharedAdvice {
    /// The sentences on what to do before any remedy, which are printed above the findings.
    precaution: Vec<String>,
    /// Whether nothing shows ExESDB. The precaution then follows the findings, so that the report
    /// begins with the cause.
    is_guess: bool,
    /// The steps for starting or restarting ExESDB nodes, which are printed below the findings.
    procedure: Vec<String>,
}

impl SharedAdvice {
    /// Removes that advice from the remedies of `report`. Without a fault, it only says where the
    /// steps for a restart are, because the reader does not need them now.
    pub(super) fn take(report: &mut Report) -> SharedAdvice {
        let mut findings = report.findings.iter();
        if findings.all(|finding| finding.severity != Severity::Fault) {
            report.take_procedure("the steps in docs/guides/operate-exesdb.md");
        }
        SharedAdvice {
            is_guess: report.is_precaution_a_guess(),
            precaution: report.take_precaution(),
            procedure: report.take_procedure("the steps under START below"),
        }
    }
}

/// Returns the report formatted for `terminal`, or as plain text if that is `None`. Only the
/// sections in `shown` get their tables.
pub(super) fn report(
    report: &Report,
    shared: &SharedAdvice,
    conclusion: Conclusion,
    settings: &Examine,
    shown: &[Section],
    terminal: Option<Terminal>,
) -> String {
    let (mut text, doctor) = (String::new(), &settings.doctor);
    let mut section = |section: Section, body: String| {
        if shown.contains(&section) && !body.is_empty() {
            // Writing to a string does not fail.
            let _ = match terminal {
                None => writeln!(text, "{}\n{}", section.title(), indented(&body)),
                Some(_) => {
                    let body = terminal::table(&indented(&body), &ALARMS);
                    writeln!(text, "{}\n{body}", terminal::heading(section.title()))
                }
            };
        }
    };
    section(Section::Host, host(report, &doctor.cookie));
    section(Section::Discovery, discovery(report));
    section(Section::Nodes, nodes(report));
    section(Section::Whole, matrix(report));
    section(Section::ExEsdb, stores(report));
    let mut precaution = String::new();
    if !shared.precaution.is_empty() {
        let lines = Vec::from_iter(shared.precaution.iter().map(|line| foreign::line(line)));
        let word = match shared.is_guess {
            true => "BEFORE ANY STEP,",
            false => "FIRST",
        };
        let first = terminal.map_or(word.to_owned(), |_| terminal::fault(word).to_string());
        precaution = format!("{first} {}.\n\n", lines.join(".\n  "));
    }
    if !shared.is_guess {
        text += &std::mem::take(&mut precaution);
    }
    for finding in &report.findings {
        let _ = match terminal {
            None => writeln!(text, "{finding}\n"),
            Some(terminal) => writeln!(text, "{}", finding_on(terminal, finding)),
        };
    }
    text += &precaution;
    if !shared.procedure.is_empty() {
        let word = terminal.map_or("START".to_owned(), |_| terminal::hint("START").to_string());
        let _ = writeln!(text, "{word} or restart ExESDB nodes only by these steps:");
        for (number, step) in (1..).zip(&shared.procedure) {
            let _ = writeln!(text, "  {number}. {}.", foreign::line(step));
        }
        text.push('\n');
    }
    if conclusion != Conclusion::Faults
        && let Some(command) = inspect_command(report, settings)
    {
        let line = format!("not examined: the nodes' processes; for those, run {command}");
        let _ = writeln!(text, "{}", foreign::line(&line));
    }
    let is_hidden = conclusion != Conclusion::Faults && !shown.contains(&Section::Discovery);
    if is_hidden && !report.left_out.0.is_empty() {
        text += "not examined: the gossip of other multicast groups; for that, run the doctor on a \
            host without a node\n";
    }
    let last = self::conclusion(report, conclusion);
    match (terminal, conclusion) {
        (None, _) => text + &last,
        (Some(_), Conclusion::Healthy) => format!("{text}{}\n", terminal::healthy(last.trim_end())),
        (Some(_), Conclusion::Alone | Conclusion::Starting | Conclusion::Incomplete) => {
            format!("{text}{}\n", terminal::hint(last.trim_end()))
        }
        (Some(_), _) => format!("{text}{}\n", terminal::fault(last.trim_end())),
    }
}

/// Returns a `beamlink inspect` command for the BEAMs that answered, or `None` if none did.
fn inspect_command(report: &Report, settings: &Examine) -> Option<String> {
    let is_beam = |it: &&Examined| it.facts.as_ref().is_some_and(|facts| facts.is_beam());
    let beams: Vec<_> = report
        .nodes
        .iter()
        .filter(is_beam)
        .map(|it| &it.node)
        .collect();
    let named = settings.named.iter().find(|it| beams.contains(&&it.node));
    let node = named.map_or(beams.first()?.to_string(), ToString::to_string);
    // Suggest `--all` only if the user gave no node with a port of its own, because `--all` would
    // not know the ports of the other nodes.
    let reaches_all = settings.named.iter().all(|it| it.port.is_none());
    let all = if beams.len() > 1 && reaches_all {
        " --all"
    } else {
        ""
    };
    let flags = &settings.command_flags;
    Some(format!("beamlink inspect {}{all}{flags}", quoted(&node)))
}

fn finding_on(terminal: Terminal, finding: &Finding) -> String {
    let code = finding.code.name();
    let code = match finding.severity {
        Severity::Fault => terminal::fault(&format!("FAULT {code}")),
        Severity::Hint => terminal::hint(&format!("HINT {code}")),
    };
    let subject = finding.subject.to_string();
    let mut rows = vec![
        ("seen", finding.seen.as_str()),
        ("means", &finding.means),
        ("to do", &finding.remedy),
    ];
    let evidence = finding.evidence.iter();
    rows.extend(evidence.map(|(name, value)| (name.as_str(), value.as_str())));
    let subject = terminal::heading(&subject);
    format!("{code}  {subject}\n{}", terminal.rows(&rows))
}

fn indented(body: &str) -> String {
    body.lines().map(|line| format!("  {line}\n")).collect()
}

fn row(cells: &[&str]) -> Vec<String> {
    cells.iter().map(|cell| (*cell).to_owned()).collect()
}

/// `cookie` is the one that the doctor uses.
fn host(report: &Report, cookie: &Cookie) -> String {
    let Some(host) = &report.host else {
        return String::new();
    };
    let mut lines = vec![row(&["NAME", &host.hostname])];
    for interface in &host.interfaces {
        let shown = format!("{}/{}", interface.address, interface.prefix);
        let broadcast = interface.broadcast.map(|to| format!(" broadcast {to}"));
        let shown = shown + &broadcast.unwrap_or_default();
        lines.push(row(&[&interface.name, &shown]));
    }
    if let Some(gossip) = &host.gossip {
        let route = match &gossip.route {
            Ok(from) => format!("sent from {from}"),
            Err(error) => error.clone(),
        };
        let echo = match gossip.echo {
            Some(true) => ", receives its own datagrams",
            Some(false) => ", DOES NOT RECEIVE ITS OWN DATAGRAMS",
            None => "",
        };
        lines.push(row(&["GOSSIP", &(route + echo)]));
        if !gossip.port_holders.is_empty() {
            lines.push(row(&["PORT USED BY", &gossip.port_holders.join(", ")]));
        }
    }
    let mut sources = host.cookies.iter();
    let in_use = sources.position(|source| source.cookie.as_ref() == Some(cookie));
    for (at, source) in host.cookies.iter().enumerate() {
        let mark = if in_use == Some(at) { ", in use" } else { "" };
        lines.push(row(&["COOKIE", &format!("{source}{mark}")]));
    }
    let epmd = match &host.epmd {
        Epmd::None => "none here".to_owned(),
        Epmd::Running { nodes, .. } if nodes.is_empty() => "lists no nodes".to_owned(),
        Epmd::Running { nodes, .. } => {
            let names: Vec<&str> = nodes.iter().map(|(name, _)| name.as_str()).collect();
            format!("lists {}", names.join(", "))
        }
        Epmd::Other { error, .. } => error.clone(),
    };
    lines.push(row(&["EPMD", &epmd]));
    aligned(&lines)
}

fn discovery(report: &Report) -> String {
    let mut text = heard(report);
    if !report.left_out.0.is_empty() {
        // Writing to a string does not fail.
        let _ = writeln!(text, "({})", report.left_out);
    }
    for source in &report.sources {
        let _ = writeln!(text, "{source}");
    }
    text
}

fn heard(report: &Report) -> String {
    let (heard, unreadable) = (report.heard.nodes(), report.heard.unreadable());
    if heard.is_empty() && unreadable.is_empty() {
        return "no heartbeat arrived\n".to_owned();
    }
    let mut lines = vec![row(&["HEARD", "FROM", "ON", "HEARTBEATS", "SECRET"])];
    let on = |source: IpAddr| interface_towards(source).unwrap_or_else(|| "-".to_owned());
    let mut heard: Vec<&HeardNode> = heard.iter().collect();
    heard.sort_by(|one, other| one.node.cmp(&other.node));
    for node in &heard {
        let address = node.source.ip().to_string();
        lines.push(row(&[
            node.node.as_str(),
            &address,
            &on(node.source.ip()),
            &node.times.count.to_string(),
            &report.secret_of(node).unwrap_or_else(|| "none".to_owned()),
        ]));
    }
    let gossips = |node: &&Examined| {
        let facts = node.facts.as_ref();
        facts.is_some_and(|facts| facts.gossips == Some(true))
    };
    for node in report.nodes.iter().filter(gossips) {
        if heard.iter().all(|heard| heard.node != node.node) {
            lines.push(row(&[node.node.as_str(), "not heard", "-", "0"]));
        }
    }
    for datagrams in unreadable {
        let what = format!("({})", datagrams.reason);
        let address = datagrams.source.to_string();
        let count = datagrams.times.count.to_string();
        lines.push(row(&[&what, &address, &on(datagrams.source), &count]));
    }
    aligned(&lines)
}

fn nodes(report: &Report) -> String {
    if report.nodes.is_empty() {
        return String::new();
    }
    let mut head = row(&["NODE"]);
    head.extend(Stage::ALL.map(|stage| stage.name().to_owned()));
    head.extend(row(&[
        "OTP",
        "ELIXIR",
        "UP",
        "TICK",
        "RUN QUEUE",
        "ATOMS",
        "MEMORY",
    ]));
    let mut lines = vec![head];
    lines.extend(report.nodes.iter().map(node));
    format!("{}(times in ms)\n", aligned(&lines))
}

fn node(node: &Examined) -> Vec<String> {
    let mut cells = row(&[node.node.as_str()]);
    for stage in Stage::ALL {
        cells.push(match (node.reach.took(stage), &node.reach.stopped) {
            (Some(took), _) => format!("{:.1}", took.as_secs_f64() * 1000.0),
            (None, Some((stopped, _))) if *stopped == stage => "FAILED".to_owned(),
            _ => "-".to_owned(),
        });
    }
    let Some(facts) = &node.facts else {
        return cells;
    };
    let or_dash = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
    let megabytes = facts
        .limits
        .memory
        .map(|bytes| format!("{} MB", bytes / 1_000_000));
    cells.extend([
        or_dash(facts.otp.clone()),
        or_dash(facts.elixir.clone()),
        or_dash(facts.uptime.map(span)),
        or_dash(facts.net_ticktime.map(|seconds| format!("{seconds} s"))),
        or_dash(facts.limits.run_queue.map(|length| length.to_string())),
        or_dash(facts.limits.atoms.map(|atoms| atoms.to_string())),
        or_dash(megabytes),
    ]);
    cells
}

fn span(time: Duration) -> String {
    match time.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7_200 => format!("{} min", seconds / 60),
        seconds @ ..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

fn matrix(report: &Report) -> String {
    let nodes = &report.matrix.nodes;
    if nodes.is_empty() {
        return String::new();
    }
    let mut head = row(&["LISTS"]);
    head.extend((1..=nodes.len()).map(|number| number.to_string()));
    let mut lines = vec![head];
    for (number, node) in (1..).zip(nodes) {
        let mut cells = vec![format!("{number} {node}")];
        cells.extend(nodes.iter().map(|other| {
            let mark = match (node == other, report.matrix.lists(node, other)) {
                (true, _) => ".",
                (false, true) => "+",
                (false, false) if report.matrix.is_optional(node, other) => "-",
                (false, false) => "MISSING",
            };
            mark.to_owned()
        }));
        lines.push(cells);
    }
    aligned(&lines)
}

fn stores(report: &Report) -> String {
    let mut lines = vec![row(&["NODE", "STORE", "LEADER", "MEMBERS", "SWARM"])];
    let judgements = judgements(&report.nodes, &report.services);
    for node in &report.nodes {
        let Some(stores) = &node.stores else { continue };
        let swarm = match stores.swarm {
            Some(true) => "answers",
            Some(false) => "SILENT",
            None => "-",
        };
        if stores.stores.is_empty() {
            lines.push(row(&[node.node.as_str(), "-", "-", "-", swarm]));
        }
        for store in &stores.stores {
            // Show the leader that this node names only if the node's side really has that leader.
            // Otherwise show NONE: ra, the Raft library, still names the last leader after that
            // leader has lost its majority.
            let sides = judgements.get(&*store.id).map(|it| &it.sides);
            let mut sides = sides.into_iter().flatten();
            let own = sides.find(|side| side.nodes.contains(&node.node));
            let leader = match &store.leader {
                Some(leader) if own.is_some_and(|it| it.leader == store.leader) => {
                    leader.to_string()
                }
                Some(leader) => format!("NONE (last: {leader})"),
                None => "NONE".to_owned(),
            };
            let members = store.members.iter().flatten().map(|member| member.as_str());
            let members = members.collect::<Vec<_>>().join(" ");
            lines.push(row(&[
                node.node.as_str(),
                &store.id,
                &leader,
                &members,
                swarm,
            ]));
        }
    }
    match lines.len() {
        1 => String::new(),
        _ => aligned(&lines),
    }
}

/// Counts the examined nodes. A name does not count if it is only an alias, which means that
/// another examined node answered when that name was dialled.
fn distinct_nodes(report: &Report) -> usize {
    let is_alias = |node: &&Examined| match &node.reach.stopped {
        Some((_, Obstacle::Handshake(HandshakeError::WrongName { got, .. }))) => {
            report.nodes.iter().any(|real| real.node.as_str() == got)
        }
        _ => false,
    };
    report.nodes.len() - report.nodes.iter().filter(is_alias).count()
}

/// Returns the last line of the report.
fn conclusion(report: &Report, conclusion: Conclusion) -> String {
    let reached = report.answered();
    let seconds = report.took.as_secs_f64();
    let looked = match (distinct_nodes(report), report.heard.nodes().len()) {
        (0, 0) => format!("no node was examined, {seconds:.1} s"),
        (0, heard) => format!("{heard} nodes heard, none contacted, {seconds:.1} s"),
        (nodes, _) => format!("{reached} of {nodes} nodes answered, {seconds:.1} s"),
    };
    let headline = conclusion.headline(&report.findings);
    match conclusion {
        Conclusion::Healthy | Conclusion::Starting | Conclusion::Incomplete => {
            format!("{headline}: {looked}\n")
        }
        Conclusion::Alone => {
            let node = report.lone_node().map_or("NODE", |node| node.as_str());
            let command = format!("beamlink doctor {} OTHER_NODE", quoted(node));
            let mut findings = report.findings.iter();
            let idle = match findings.any(|finding| finding.code == Code::StrategyNotRunning) {
                true => ", and it looks for nobody",
                false => "",
            };
            let line =
                format!("{headline}: {looked}{idle}; if it should have a peer, run {command}");
            format!("{}\n", foreign::line(&line))
        }
        Conclusion::Faults => {
            let first = report.findings.first();
            let first = first.map_or("", |finding| finding.code.name());
            let is_fault = |finding: &&Finding| finding.severity == Severity::Fault;
            let begin = match report.findings.iter().filter(is_fault).count() {
                1 => "",
                _ => "start with the first, and ",
            };
            format!("{headline}: {looked}; {begin}see beamlink explain {first}\n")
        }
        Conclusion::CouldNotLook => format!("{headline}: {}\n", nobody(report)),
    }
}

/// Explains why nothing could be examined.
pub(super) fn nobody(report: &Report) -> String {
    if let Some(unsupported) = unsupported_version(&report.services) {
        return unsupported;
    }
    let mut found = report.findings.iter().map(|finding| finding.code);
    let why = match found.find(|code| code.section() == Section::Nodes) {
        Some(code) => format!("see beamlink explain {code}"),
        None => "beamlink doctor --only nodes shows why".to_owned(),
    };
    let (guests, members): (Vec<&Examined>, Vec<&Examined>) =
        report.nodes.iter().partition(|node| node.is_guest());
    if guests.iter().any(|guest| guest.facts.is_some()) {
        return match members.as_slice() {
            [] => "only guests answered, and no other node was found; start the cluster, or \
                specify one of its nodes"
                .to_owned(),
            _ => format!("only guests answered; {why}"),
        };
    }
    match report.nodes.as_slice() {
        [] => "no node was given, no heartbeat arrived, and no node of this host has answered; \
            specify a node"
            .to_owned(),
        [one] => format!("{} did not answer; {why}", one.node),
        many => format!("none of {} nodes answered; {why}", many.len()),
    }
}
