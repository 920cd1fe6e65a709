//! What a session waits for, besides messages.

use beamlink::otp::erpc::RpcError;
use beamlink::term::Term;
use tokio::sync::mpsc::UnboundedSender;

use super::editor::Tab;
use super::leader::{Input, Job};
use super::shell::Shell;

/// Something that has happened.
pub(super) enum Event {
    /// The shell runs.
    Started(Shell),
    /// The shell has exited with this reason and the node has cleaned up, or the job has failed.
    Exited(Result<Term, RpcError>),
    /// The text of this request is printed.
    Printed(Job),
    /// The function for this request has returned a value, or has failed.
    Called(Job, Option<Term>),
    /// The user has typed something, or a line has been read from the pipe.
    Typed(Input),
    /// Stdin cannot be read.
    Unreadable(std::io::Error),
    /// The user has pressed Tab.
    Tab(Tab),
    /// A write to stdout has failed with this error. Further output is discarded.
    Closed(std::io::Error),
    /// The shell is still running `UNREAD_LIMIT` after `Closed`, so the session must end.
    Unread(std::io::Error),
}

/// Where [`Event`]s are sent.
pub(super) type Events = UnboundedSender<Event>;
