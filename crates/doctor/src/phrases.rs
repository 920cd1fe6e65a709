//! The phrases that the doctor searches for in remedies, or replaces there.
//!
//! The code that writes such a phrase and the code that reads it share its definition, so that a
//! rewording cannot drop a precaution. A phrase is also a macro if it must be part of a
//! `&'static str`, as in the table of `code.rs`, because `concat!` accepts no constants.

/// Warns against a restart. `brief` keeps a finding with this warning separate from its cause,
/// because it shows a consequence without its remedy.
pub(crate) const RESTART_NO_NODE: &str = "restart no node";

/// Expands to the text of [`FINAL_NODE`].
macro_rules! final_node {
    () => {
        " NODE`"
    };
}
pub(crate) use final_node;

/// Ends a command whose last argument is a node, and closes its backticks. In a default remedy,
/// `Finding::new` replaces the placeholder with the first node that the finding is about.
pub(crate) const FINAL_NODE: &str = final_node!();

/// Expands to the text of [`NOTHING`].
macro_rules! nothing {
    () => {
        "nothing"
    };
}
pub(crate) use nothing;

/// Begins a remedy that asks for no action. `add_precautions` does not advise saving ExESDB's
/// events for the sake of such a remedy, unless it also contains [`OTHERWISE`].
pub(crate) const NOTHING: &str = nothing!();

/// Expands to the text of [`OTHERWISE`].
macro_rules! otherwise {
    () => {
        "Otherwise"
    };
}
pub(crate) use otherwise;

/// Introduces an action in a remedy that begins with [`NOTHING`]. `add_precautions` then assumes
/// that the remedy may start or connect a node.
pub(crate) const OTHERWISE: &str = otherwise!();

/// Expands to the text of [`RELEASE_NODE`].
macro_rules! release_node {
    () => {
        "RELEASE_NODE"
    };
}
pub(crate) use release_node;

/// The variable that sets a node's name. `restarts.rs` assumes that a remedy which mentions it
/// needs a restart, and warns that an ExESDB node deletes its replica when it stops.
pub(crate) const RELEASE_NODE: &str = release_node!();

/// Expands to the text of [`ERL_AFLAGS`].
macro_rules! erl_aflags {
    () => {
        "ERL_AFLAGS"
    };
}
pub(crate) use erl_aflags;

/// The variable that sets a node's flags. `restarts.rs` treats it like [`RELEASE_NODE`].
pub(crate) const ERL_AFLAGS: &str = erl_aflags!();

/// Advises another name for a node. `restarts.rs` treats it like [`RELEASE_NODE`].
pub(crate) const START_THAT_NODE_AS: &str = "start that node as";

/// Advises another setting for all nodes. `restarts.rs` treats it like [`RELEASE_NODE`].
pub(crate) const GIVE_ALL_NODES: &str = "give all nodes";

/// Advises other flags for all nodes. `restarts.rs` treats it like [`RELEASE_NODE`].
pub(crate) const START_ALL_NODES: &str = "start all nodes";

/// Says when a setting takes effect. `restarts.rs` treats it like [`RELEASE_NODE`].
pub(crate) const NEXT_START: &str = "next start";

/// Expands to the text of [`STOP_WRITES`].
macro_rules! stop_writes {
    () => {
        "stop the writes, but no node or application that contains ExESDB"
    };
}
pub(crate) use stop_writes;

/// The step before an export. ExESDB is a library, so an application that writes often contains
/// it, and then deletes its replica when it stops.
pub(crate) const STOP_WRITES: &str = stop_writes!();

/// Expands to the text of [`FIX_AND_STOP_WRITES`].
macro_rules! fix_and_stop_writes {
    () => {
        concat!(
            "fix the running nodes (docs/SAFETY.md), through one node of each side if they are \
             not connected. Then ",
            $crate::phrases::stop_writes!(),
        )
    };
}
pub(crate) use fix_and_stop_writes;

/// The first steps of the rescue of a split store, for any cluster. `stores::findings` replaces
/// them with those for the examined nodes.
pub(crate) const FIX_AND_STOP_WRITES: &str = fix_and_stop_writes!();

/// Expands to the text of [`BY_HAND`].
macro_rules! by_hand {
    () => {
        ". Until then, connect it by hand (Node.connect/1)"
    };
}
pub(crate) use by_hand;

/// Ends several remedies for gossip settings. `gossip_settings::findings` removes it if the node is
/// already connected.
pub(crate) const BY_HAND: &str = by_hand!();

/// Expands to the text of [`WAIT_COMMAND`].
macro_rules! wait_command {
    () => {
        "beamlink validate NODE --replicas N --wait 120"
    };
}
pub(crate) use wait_command;

/// The command that waits for the replicas of a store, with placeholders. `fill_wait` replaces it
/// with the command for a particular node and number of replicas.
pub(crate) const WAIT_COMMAND: &str = wait_command!();

/// Expands to the text of [`WHERE_N_IS`].
macro_rules! where_n_is {
    () => {
        ", where N is the number of nodes with the store"
    };
}
pub(crate) use where_n_is;

/// Explains the placeholder `N` of [`WAIT_COMMAND`]. `fill_wait` removes it when it fills in the
/// number.
pub(crate) const WHERE_N_IS: &str = where_n_is!();
