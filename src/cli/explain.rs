//! `beamlink explain`: what a finding of `doctor` or `inspect` means.

use beamlink::doctor::{Code, Section, Severity, troubleshooting};
use beamlink::probe::ProblemKind;
use strum::{EnumMessage as _, VariantArray as _};

use super::console;
use super::exit::Exit;
use super::inspect::titles;
use super::terminal::{self, Terminal};

/// Explain a finding of `doctor` or `inspect`
#[derive(clap::Args)]
pub(crate) struct ExplainArgs {
    /// A code or title, such as cookie-mismatch or 'Blocked call'; without one, all are listed
    code: Option<String>,
    /// Print all explanations of `doctor` as Markdown
    #[arg(long, conflicts_with = "code")]
    all: bool,
}

pub(crate) fn run(args: &ExplainArgs) -> Exit {
    let terminal = Terminal::of_stdout();
    let Some(name) = &args.code else {
        match terminal {
            _ if args.all => console::print(&troubleshooting()),
            None => console::print(&list()),
            Some(terminal) => console::print_bytes(list_on(terminal).as_bytes()),
        }
        return Exit::Done;
    };
    match (
        Code::named(&name.replace('_', "-")),
        &kinds_named(name)[..],
        terminal,
    ) {
        (Some(code), _, None) => {
            let text = format!("{code}: {}\n\n{}", code.title(), code.explanation());
            console::print(&text);
        }
        (Some(code), _, Some(terminal)) => {
            console::print_bytes(explanation_on(terminal, code).as_bytes());
        }
        (None, [], _) => {
            console::error(unknown(name));
            return Exit::Usage;
        }
        (None, kinds, _) => {
            let all: Vec<_> = kinds.iter().copied().map(explanation_of).collect();
            console::print(&all.join("\n"));
        }
    }
    Exit::Done
}

/// Returns the kinds of `inspect` findings whose name or title is `name`. There can be several,
/// because kinds can share a title.
fn kinds_named(name: &str) -> Vec<ProblemKind> {
    let is_named = |kind: &ProblemKind| {
        <&str>::from(kind) == name.replace('-', "_")
            || titles(*kind).iter().any(|it| it.eq_ignore_ascii_case(name))
    };
    let all = ProblemKind::VARIANTS.iter().copied();
    all.filter(is_named).collect()
}

fn explanation_of(kind: ProblemKind) -> String {
    let (name, meaning) = (<&str>::from(kind), kind.get_documentation());
    format!(
        "{name}, from `inspect`:\n\n{}\n\nTo do: follow the remedy that `inspect` prints with \
         it.\n",
        meaning.unwrap_or_default().trim_end()
    )
}

/// Returns the name of each kind of `inspect` finding, with the first sentence of its explanation.
fn kinds() -> impl Iterator<Item = (&'static str, String)> {
    ProblemKind::VARIANTS.iter().map(|kind| {
        let meaning = kind.get_documentation().unwrap_or_default();
        let first = meaning.split('.').next().unwrap_or_default();
        (kind.into(), first.replace('\n', " "))
    })
}

fn rows() -> impl Iterator<Item = (&'static str, String)> {
    let codes = Code::ALL.iter();
    let codes = codes.map(|code| (code.name(), code.title().to_owned()));
    codes.chain(kinds())
}

fn list() -> String {
    let width = rows().map(|(name, _)| name.len()).max().unwrap_or_default();
    let line = |(name, title)| format!("{name:width$}  {title}\n");
    rows().map(line).collect()
}

/// Returns the list of all findings for a terminal: the doctor's codes, grouped by the sections of
/// its report, and then the kinds of `inspect` findings.
fn list_on(terminal: Terminal) -> String {
    let part = |title: &str, rows: Vec<(&str, &str)>| {
        format!("{}\n{}\n", terminal::heading(title), terminal.rows(&rows))
    };
    let section = |section: Section| {
        let codes = Code::ALL.iter().filter(|code| code.section() == section);
        let rows = codes.map(|code| (code.name(), code.title()));
        part(section.title(), rows.collect())
    };
    let sections: String = Section::ALL.into_iter().map(section).collect();
    let kinds: Vec<_> = kinds().collect();
    let kinds = kinds.iter().map(|(name, title)| (*name, title.as_str()));
    sections + &part("Inside a node (inspect)", kinds.collect())
}

fn explanation_on(terminal: Terminal, code: Code) -> String {
    let name = match code.severity() {
        Severity::Fault => terminal::fault(code.name()),
        Severity::Hint => terminal::hint(code.name()),
    };
    let rows = terminal.rows(&[("means", code.means()), ("to do", code.remedy())]);
    let explanation = code.explanation();
    // Skip the first two paragraphs of the explanation, because `rows` shows them already.
    let more = explanation.splitn(3, "\n\n").nth(2).unwrap_or_default();
    let title = terminal::heading(code.title());
    format!("{name}  {title}\n\n{rows}\n{}", terminal.paragraph(more))
}

fn unknown(name: &str) -> String {
    let lower = name.to_lowercase();
    let near = rows()
        .map(|(code, _)| (strsim::jaro_winkler(&lower, code), code))
        .filter(|(likeness, _)| *likeness > 0.8)
        .max_by(|one, other| one.0.total_cmp(&other.0));
    match near {
        Some((_, code)) => format!("there is no code {name:?}; did you mean {code}?"),
        None => format!("there is no code {name:?}; run `beamlink explain` to list all codes"),
    }
}
