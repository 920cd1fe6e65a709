//! The list of commands in `beamlink --help`, grouped by task, and the tip for an unknown one.

use std::fmt::Write as _;

use clap::Command;
use clap::error::{ContextKind, ContextValue};

const GROUPS: [(&str, &[&str]); 6] = [
    (
        "Main commands",
        &["join", "doctor", "inspect", "rpc", "remote"],
    ),
    ("Call and send", &["apply", "call", "cast", "send"]),
    (
        "Watch nodes",
        &["ping", "nodes", "names", "logs", "top", "trace"],
    ),
    (
        "Check a cluster",
        &["explain", "validate", "health", "config", "gossip"],
    ),
    (
        "Use PubSub and ExESDB",
        &["pubsub", "publish", "groups", "events"],
    ),
    ("Other", &["epmd", "term", "completions", "man"]),
];

/// Our commands, each with the names that other tools use for it. The table is needed because clap
/// only suggests commands with a similar spelling.
const SYNONYMS: [(&str, &[&str]); 3] = [
    ("remote", &["shell", "remsh", "console", "attach", "iex"]),
    ("rpc", &["eval", "exec"]),
    ("join", &["connect"]),
];

/// Adds a suggestion of our own command to `error` if the user has typed one of its `SYNONYMS`.
pub(super) fn with_tip(mut error: clap::Error) -> clap::Error {
    if let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand)
        && let Some((name, _)) = SYNONYMS.iter().find(|(_, all)| all.contains(&&**word))
    {
        let name = ContextValue::String((*name).to_owned());
        error.insert(ContextKind::SuggestedSubcommand, name);
    }
    error
}

/// Replaces clap's flat list of the commands.
pub(super) fn with_groups(parser: Command) -> Command {
    let mut built = parser.clone();
    built.build();
    let (heading, literal) = (
        parser.get_styles().get_header(),
        parser.get_styles().get_literal(),
    );
    let mut template = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    // Writing to a string does not fail.
    for (group, names) in GROUPS {
        let _ = writeln!(template, "\n{heading}{group}:{heading:#}");
        for name in names {
            let about = built.find_subcommand(name).and_then(Command::get_about);
            let about = about.map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(template, "  {literal}{name:12}{literal:#} {about}");
        }
    }
    let _ = write!(
        template,
        "\n{heading}Options:{heading:#}\n{{options}}{{after-help}}"
    );
    parser.help_template(template)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn each_command_is_listed_once_with_its_purpose() {
        let help = with_groups(Cli::command()).render_help().to_string();
        for command in Cli::command().get_subcommands() {
            let start = format!("  {:12} ", command.get_name());
            let lines = help.lines().filter_map(|line| line.strip_prefix(&start));
            assert_eq!(lines.filter(|about| about.len() > 10).count(), 1, "{start}");
        }
    }

    #[test]
    fn five_commands_lead() {
        let help = with_groups(Cli::command()).render_help().to_string();
        let listed = help
            .lines()
            .filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        let first: Vec<_> = listed.take(5).collect();
        assert_eq!(first, ["join", "doctor", "inspect", "rpc", "remote"]);
    }

    #[test]
    fn only_the_long_help_has_the_rare_flags() {
        for command in ["join", "doctor", "inspect", "rpc", "remote"] {
            let [short, long] = ["-h", "--help"].map(|flag| {
                let help = Cli::command().try_get_matches_from(["beamlink", command, flag]);
                help.unwrap_err().to_string()
            });
            for rare in ["--config <", "--epmd-port <", "--tls-optfile <"] {
                assert!(
                    long.contains(rare) && !short.contains(rare),
                    "{command} {rare}"
                );
            }
            assert!(short.contains("--env-file <") && short.contains("--cookie-file <"));
        }
    }

    #[test]
    fn the_short_help_of_join_fits_on_two_screens() {
        let parser = Cli::command().term_width(100);
        let help = parser
            .try_get_matches_from(["beamlink", "join", "-h"])
            .unwrap_err();
        assert!(help.to_string().lines().count() <= 48, "{help}");
    }
}
