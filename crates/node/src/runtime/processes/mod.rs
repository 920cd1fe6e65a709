//! Processes of this node: their mailboxes, names, aliases, and what the runtime keeps about each of them.

mod budget;
mod caller;
mod entry;
mod handles;
mod mailbox;
mod message;
mod names;
mod process;
pub(super) mod shrink;

pub(super) use budget::{Budget, Share};
pub use caller::Caller;
pub(super) use entry::{Entry, Link, Ties};
pub(super) use handles::{Alias, Handle, Handles, NotSpawned, Spawning, number};
pub use handles::{AliasMode, CallEnd};
pub(super) use mailbox::Priority;
pub use mailbox::{MailboxLimit, Overflow};
pub(super) use message::Reason;
pub use message::{Body, Item, NodeKinds, Received, SendError};
pub use names::NameError;
pub(super) use names::Names;
pub(crate) use process::catch_panic;
pub use process::{Destination, Exit, Process, ProcessHandle, SpawnOptions, Timer};
