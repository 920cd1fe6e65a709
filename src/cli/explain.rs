//! `beamlink explain`: what a finding of the doctor means.

use beamlink::doctor::{Code, Section, Severity, troubleshooting};

use super::console;
use super::exit::Exit;
use super::terminal::{self, Terminal};

/// Explain a finding of `doctor`
#[derive(clap::Args)]
pub(crate) struct ExplainArgs {
    /// The code, such as cookie-mismatch; without one, all are listed
    code: Option<String>,
    /// Print all explanations as Markdown
    #[arg(long, conflicts_with = "code")]
    all: bool,
}

pub(crate) fn run(args: &ExplainArgs) -> Exit {
    let code = match &args.code {
        None => None,
        Some(name) => match Code::named(name) {
            Some(code) => Some(code),
            None => {
                console::error(unknown(name));
                return Exit::Usage;
            }
        },
    };
    match (code, Terminal::of_stdout()) {
        (None, _) if args.all => console::print(&troubleshooting()),
        (None, None) => console::print(&list()),
        (None, Some(terminal)) => console::print_bytes(list_on(terminal).as_bytes()),
        (Some(code), None) => {
            let text = format!("{code}: {}\n\n{}", code.title(), code.explanation());
            console::print(&text);
        }
        (Some(code), Some(terminal)) => {
            console::print_bytes(explanation_on(terminal, code).as_bytes());
        }
    }
    Exit::Done
}

fn list() -> String {
    let width = Code::ALL.iter().map(|code| code.name().len()).max();
    let width = width.unwrap_or_default();
    let line = |code: &Code| format!("{:width$}  {}\n", code.name(), code.title());
    Code::ALL.iter().map(line).collect()
}

/// All codes under the headings of the doctor's report.
fn list_on(terminal: Terminal) -> String {
    let section = |section: Section| {
        let codes = Code::ALL.iter().filter(|code| code.section() == section);
        let rows: Vec<(&str, &str)> = codes.map(|code| (code.name(), code.title())).collect();
        let heading = terminal::heading(section.title());
        format!("{heading}\n{}\n", terminal.rows(&rows))
    };
    Section::ALL.into_iter().map(section).collect()
}

fn explanation_on(terminal: Terminal, code: Code) -> String {
    let name = match code.severity() {
        Severity::Fault => terminal::fault(code.name()),
        Severity::Hint => terminal::hint(code.name()),
    };
    let rows = terminal.rows(&[("means", code.means()), ("to do", code.remedy())]);
    let explanation = code.explanation();
    // Behind the two paragraphs that the rows show.
    let more = explanation.splitn(3, "\n\n").nth(2).unwrap_or_default();
    let title = terminal::heading(code.title());
    format!("{name}  {title}\n\n{rows}\n{}", terminal.paragraph(more))
}

fn unknown(name: &str) -> String {
    let near = Code::ALL
        .iter()
        .map(|code| (strsim::jaro_winkler(name, code.name()), code))
        .filter(|(likeness, _)| *likeness > 0.8)
        .max_by(|one, other| one.0.total_cmp(&other.0));
    match near {
        Some((_, code)) => format!("there is no code {name:?}; did you mean {code}?"),
        None => format!("there is no code {name:?}; run `beamlink explain` to list all codes"),
    }
}
