//! `beamlink events`: the streams of an ExESDB store. Each command is a hidden visit to one node.

mod action;
mod append;
mod backup;
mod compare;
mod input;
mod integers;
mod line;
mod overview;
mod pipe;
mod plan;
mod position_file;
mod progress;
mod read;
mod restore;
mod search;
mod sides;
mod tail;

use super::exit::Exit;
use super::settings::{Events, SettingsError, Surroundings, VisitFlags};
use super::visit;
use action::Action;

/// Append, read, follow, export and restore the events of an ExESDB store
#[derive(clap::Args)]
pub(crate) struct EventsArgs {
    #[command(subcommand)]
    action: Subcommand,
}

#[derive(clap::Subcommand)]
enum Subcommand {
    /// Append one event, or the JSON lines on stdin, to a stream
    ///
    /// A line is {"type": …, "data": …}, with an optional "id" and "metadata", or a line of `events read --json`.
    /// Status 16 means that the outcome is unknown.
    Append(Box<With<append::Append>>),
    /// Print the events of a stream
    Read(With<read::Read>),
    /// Print new events until Ctrl+C
    Tail(Box<With<tail::Tail>>),
    /// List the streams and their versions
    Streams(With<overview::Streams>),
    /// Show the members, the leader and the faults of the store
    ///
    /// It fails if the store cannot take appends, a gateway worker hangs, or a fault endangers
    /// events: a split, a gateway worker without the store, or too many visible guests.
    Health(With<overview::Health>),
    /// Write all streams and snapshots to a file
    ///
    /// The file has the events that the store has at the start. It appears only when it is
    /// complete. If another side of the store may have events, the command writes the file, and
    /// exits with 17.
    Export(With<backup::Export>),
    /// Store the streams and snapshots of an export or a continuous backup
    ///
    /// The import skips records that the store has already, and never overwrites one. Run it again
    /// to continue after an interruption.
    Import(With<backup::Import>),
    /// Give an erased store its history back, from a continuous backup or exports
    ///
    /// It protects the nodes, waits until the writes have stopped, and gives each stream its
    /// longest history. Other events go to STREAM.conflict-N. Name all files in one command.
    ///
    /// If histories differ, or the store has events that no file has, it prints its plan and exits
    /// with 17, unless you add --replace. After an interruption, keep the writes off until you have
    /// repeated it with the same paths.
    Restore(Box<With<restore::Restore>>),
    /// Check that the store has the events and snapshots of these exports or backups
    ///
    /// It changes nothing. It exits with 17 if an event is missing, if a restore would bring back a
    /// lost snapshot, or if a stream has a gap. It only counts the events that a continuous backup
    /// has kept after the store has overwritten them.
    Compare(With<compare::Compare>),
}

// Combines the arguments of one subcommand (`A`) with those that all subcommands share. This is not
// a doc comment, because clap would show that as help.
#[derive(clap::Args)]
struct With<A: clap::Args> {
    #[command(flatten)]
    own: A,
    /// Any member or gateway: name@host, name@host=port, name@host=address:port, or the name of a
    /// node on this host [default: ex_esdb on this host, a peer, or a node that gossips]
    /// [env: BEAMLINK_EVENTS_NODE]
    #[arg(short, long)]
    node: Option<String>,
    /// The store [default: the only one] [env: BEAMLINK_EVENTS_STORE, EX_ESDB_STORE_ID]
    #[arg(short, long)]
    store: Option<String>,
    #[command(flatten)]
    flags: VisitFlags,
}

pub(crate) fn run(args: EventsArgs) -> Exit {
    if super::limits::is_small() {
        crate::memory::release_at_once();
    }
    match args.action {
        Subcommand::Append(args) => run_action(*args),
        Subcommand::Read(args) => run_action(args),
        Subcommand::Tail(args) => run_action(*args),
        Subcommand::Streams(args) => run_action(args),
        Subcommand::Health(args) => run_action(args),
        Subcommand::Export(args) => run_action(args),
        Subcommand::Import(args) => run_action(args),
        Subcommand::Restore(args) => run_configured(*args, restore::Restore::configure),
        Subcommand::Compare(args) => run_configured(args, |compare, settings| {
            compare.flags.clone_from(&settings.command_flags);
            Ok(())
        }),
    }
}

fn run_action(args: With<impl Action + clap::Args>) -> Exit {
    run_configured(args, |_, _| Ok(()))
}

/// Runs an action after `configure` has given it the settings that only it needs.
fn run_configured<A: Action + clap::Args>(
    mut args: With<A>,
    configure: impl FnOnce(&mut A, &mut Events) -> Result<(), SettingsError>,
) -> Exit {
    let (node, store) = (args.node.as_deref(), args.store.as_deref());
    let settings = Events::resolve(node, store, &args.flags, &Surroundings::of_this_process());
    match settings
        .and_then(|mut settings| configure(&mut args.own, &mut settings).map(|()| settings))
    {
        Ok(mut settings) => {
            if args.own.acts() {
                settings.act();
            }
            settings.visit.refuses_substitute =
                settings.search.is_none() && (args.own.acts() || args.own.exports());
            action::run(args.own, &settings)
        }
        Err(error) => visit::refused(error, &args.flags),
    }
}
