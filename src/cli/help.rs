//! The list of commands in `beamlink --help`, grouped by task.

use std::fmt::Write as _;

use clap::Command;

const GROUPS: [(&str, &[&str]); 6] = [
    ("Join a cluster", &["join", "config", "epmd"]),
    (
        "Run code",
        &["rpc", "apply", "remote", "call", "cast", "send"],
    ),
    (
        "Watch nodes",
        &["ping", "nodes", "names", "logs", "top", "health"],
    ),
    (
        "Find a problem",
        &[
            "doctor", "explain", "validate", "gossip", "inspect", "trace",
        ],
    ),
    (
        "Use PubSub and ExESDB",
        &["pubsub", "publish", "groups", "events"],
    ),
    ("Other", &["term", "completions", "man"]),
];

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
    fn the_short_help_of_join_fits_on_two_screens() {
        let parser = Cli::command().term_width(100);
        let help = parser
            .try_get_matches_from(["beamlink", "join", "-h"])
            .unwrap_err();
        assert!(help.to_string().lines().count() <= 48, "{help}");
    }
}
