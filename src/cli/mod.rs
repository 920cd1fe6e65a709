//! The commands of the `beamlink` binary.

mod config;
mod console;
mod doctor;
mod epmd;
mod events;
mod exit;
mod explain;
mod export;
mod files;
mod foreign;
mod gossip;
mod health;
mod help;
mod http_get;
mod inspect;
mod join;
mod limits;
mod log;
mod logs;
mod names;
mod output;
mod own_server;
mod pages;
mod reload;
mod remote;
mod service;
mod settings;
mod signals;
mod stdio;
mod term;
mod terminal;
mod threads;
mod time;
mod top;
mod trace;
mod units;
mod validate;
mod visit;

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

use config::ConfigArgs;
use doctor::DoctorArgs;
use epmd::EpmdArgs;
use events::EventsArgs;
use exit::Exit;
use explain::ExplainArgs;
use gossip::GossipArgs;
use health::HealthArgs;
use inspect::InspectArgs;
use logs::LogsArgs;
use names::NamesArgs;
use pages::{CompletionsArgs, ManArgs};
use remote::RemoteArgs;
use settings::{Joining, Only, Settings, Surroundings};
use term::TermArgs;
use top::TopArgs;
use trace::TraceArgs;
use validate::ValidateArgs;
use visit::{
    ApplyArgs, CallArgs, CastArgs, GroupsArgs, NodesArgs, PingArgs, PublishArgs, PubsubArgs,
    RpcArgs, SendArgs,
};

/// An Erlang distribution node: joins BEAM clusters, calls their nodes, and finds their problems
#[derive(Parser)]
#[command(
    name = "beamlink",
    version,
    after_help = "`beamlink COMMAND -h` shows the common flags of a command, and --help shows all.

Exit status: 0 done, 1 a finding, a failed check or a failed start, 2 usage, 10 host not resolved, \
        11 no EPMD, 12 name unknown to EPMD, 13 refused, 14 cookie mismatch, 15 flags rejected, \
        16 timeout, 17 the remote code failed, 18 connection lost before the answer, 19 the output \
        could not be written"
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

// With `defer`, clap builds only the arguments of the subcommand that is used. Building those of
// all subcommands would take longer than a short command runs.
#[derive(Subcommand)]
#[command(defer = true)]
enum Command {
    // Some variants are boxed because their arguments are far larger than those of the others.
    Join(Box<JoinArgs>),
    Ping(PingArgs),
    Rpc(RpcArgs),
    Apply(ApplyArgs),
    Remote(RemoteArgs),
    Logs(LogsArgs),
    Call(CallArgs),
    Cast(CastArgs),
    Send(SendArgs),
    Pubsub(PubsubArgs),
    Publish(PublishArgs),
    Groups(GroupsArgs),
    Events(Box<EventsArgs>),
    Nodes(NodesArgs),
    Names(NamesArgs),
    Gossip(GossipArgs),
    Health(HealthArgs),
    Top(TopArgs),
    Inspect(Box<InspectArgs>),
    Trace(TraceArgs),
    Config(ConfigArgs),
    Epmd(EpmdArgs),
    Validate(ValidateArgs),
    Term(TermArgs),
    Doctor(Box<DoctorArgs>),
    Explain(ExplainArgs),
    Completions(CompletionsArgs),
    Man(ManArgs),
}

/// Join a cluster, and stay in it until stopped
///
/// Each setting comes from the first of: its flag, BEAMLINK_*, RELEASE_* and ERL_*, the other
/// variables named below, --config, its default. An empty variable counts as unset, and an unset
/// one is looked up in --env-file.
#[derive(clap::Args)]
struct JoinArgs {
    /// Connect to this node, as --peer does
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    #[command(flatten)]
    flags: Only<Joining>,
    /// Print each setting and its source, with secrets as fingerprints, and exit
    #[arg(long, hide_short_help = true)]
    print_config: bool,
}

/// Runs the command that the arguments name.
pub(crate) fn run() -> ExitCode {
    threads::exit_if_refused();
    signals::exit_at_signals_as_process_1();
    let words = settings::with_dashed_secrets(std::env::args_os());
    let parser = Cli::command();
    let matches = match words.get(1).and_then(|word| parser.find_subcommand(word)) {
        Some(_) => parser.try_get_matches_from(words),
        None => {
            let matches = help::with_groups(parser).try_get_matches_from(words);
            matches.map_err(help::with_tip)
        }
    };
    let command = match matches.and_then(|mut matches| Cli::from_arg_matches_mut(&mut matches)) {
        Ok(cli) => cli.command,
        Err(error) => return console::status(console::help_or_usage(&error)).into(),
    };
    files::raise_limit();
    let exit = match command {
        Command::Join(args) => join(*args),
        Command::Ping(args) => visit::run(args),
        Command::Rpc(args) => visit::all::run(args),
        Command::Apply(args) => visit::all::run(args),
        Command::Remote(args) => visit::run(args),
        Command::Logs(args) => visit::all::run(args),
        Command::Call(args) => visit::run(args),
        Command::Cast(args) => visit::run(args),
        Command::Send(args) => visit::run(args),
        Command::Pubsub(args) => visit::run(args),
        Command::Publish(args) => visit::run(args),
        Command::Groups(args) => visit::run(args),
        Command::Events(args) => events::run(*args),
        Command::Nodes(args) => visit::run(args),
        Command::Names(args) => names::run(&args),
        Command::Gossip(args) => gossip::run(&args),
        Command::Config(args) => config::run(&args),
        Command::Health(args) => health::run(&args),
        Command::Top(args) => top::run(args),
        Command::Inspect(args) => visit::all::run(*args),
        Command::Trace(args) => visit::all::run(args),
        Command::Epmd(args) => epmd::run(&args),
        Command::Validate(args) => validate::run(&args),
        Command::Term(args) => term::run(&args),
        Command::Doctor(args) => doctor::run(&args),
        Command::Explain(args) => explain::run(&args),
        Command::Completions(args) => pages::completions(&args),
        Command::Man(args) => pages::man(&args),
    };
    console::status(exit).into()
}

fn join(mut args: JoinArgs) -> Exit {
    args.flags.flags.add_peers(&args.nodes);
    let resolved =
        Settings::even_without_cookie(&args.flags.flags, &Surroundings::of_this_process());
    let error = match resolved {
        Ok((settings, no_cookie)) if args.print_config => {
            let exit = print_config(&settings);
            match no_cookie {
                Some(error) => error,
                None => return exit,
            }
        }
        Ok((settings, None)) => return join::run(settings, &args.flags.flags),
        Ok((_, Some(error))) | Err(error) => error,
    };
    console::error(error);
    Exit::Usage
}

fn print_config(settings: &Settings) -> Exit {
    for warning in &settings.warnings {
        console::warning(warning);
    }
    let shown = if settings.json {
        foreign::safe_json(&format!("{:#}\n", settings.report.json()))
    } else {
        settings.report.to_string()
    };
    console::print(&shown);
    Exit::Done
}
