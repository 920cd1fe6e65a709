//! Processes of this node: their mailboxes, names, aliases, and what the runtime keeps about each of them.

mod budget;
mod caller;
mod entry;
mod handles;
mod lifecycle;
mod mailbox;
mod message;
mod names;
mod process;
pub(super) mod shrink;

pub(crate) use budget::RunningCall;
pub(super) use budget::{Budget, Share};
pub use caller::Caller;
pub(super) use entry::{Entry, Link, Ties};
pub(super) use handles::{Alias, Handle, Handles, NotSpawned, Spawning, number};
pub use handles::{AliasMode, CallEnd};
pub(super) use lifecycle::Lifecycle;
pub(crate) use lifecycle::Phase;
pub(super) use mailbox::Priority;
pub use mailbox::{MailboxLimit, Overflow};
pub(super) use message::Reason;
pub use message::{Body, Item, NodeKinds, Received, SendError};
pub use names::NameError;
pub(super) use names::Names;
pub use process::{Destination, Exit, Process, ProcessHandle, SpawnOptions, Timer};
pub(crate) use process::{catch_panic, is_orderly};
