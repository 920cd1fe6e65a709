//! Refuses calls of a `gen_server` whose mailbox is full.

use super::calls::{alias_or_reference, reference_of};
use super::links::target;
use crate::dist::Control;
use crate::runtime::Runtime;
use crate::runtime::processes::{Body, Entry, Received};
use crate::term::{Atom, Fields, Pid, Reference, Term};

/// Answers a message for the process with this pid.
pub(in crate::runtime) type Refuse = fn(&Runtime, &Pid, &Body);

impl Runtime {
    /// Lets `answer` see the messages that the full mailbox of the process `name` refuses. Only the
    /// first call counts.
    pub(crate) fn on_refusal(&self, name: Atom, answer: fn(&Runtime, &Pid, &Body)) {
        let _ = self.0.on_refusal.set((name, answer));
    }

    /// Refuses `message`, which the mailbox of `entry` did not accept, if it is a call of a `gen_server`. A caller waits for an
    /// answer or a `DOWN` message, so it gets the latter, and `GenServer.call/3` exits with `system_limit`. Any other message is
    /// dropped, after the function of [`Runtime::on_refusal`] has seen it.
    pub(super) fn refuse(&self, entry: &Entry, message: Received) {
        let Received::Message(body) = message else {
            return;
        };
        if let Some((name, answer)) = self.0.on_refusal.get()
            && self.whereis(name).as_ref() == Some(&entry.pid)
        {
            answer(self, &entry.pid, &body);
        }
        let call = called_by(&body);
        let Some((reference, (owner, item))) = call.and_then(|reference| {
            let monitor = entry.take_monitored_by(&reference)?;
            Some((reference, monitor))
        }) else {
            return;
        };
        let reason = Term::atom("system_limit");
        if owner.node == *self.name().atom() {
            return self.down(&owner, &reference, Body::Term(reason));
        }
        let node = owner.node.clone();
        let control = Control::PayloadMonitorPExit {
            from: target(&item),
            to: owner,
            reference: Box::new(reference),
        };
        self.signal(&node, &control, Some(&reason));
    }
}

/// Returns the monitor of the caller: the reference in the tag of `{'$gen_call', {Pid, Tag}, Request}` (`gen:call/4`).
fn called_by(body: &Body) -> Option<Reference> {
    match body {
        Body::Encoded(payload) => {
            let bytes = payload.bytes();
            let mut fields = Fields::new(&bytes);
            if fields.tuple()? != 3 {
                return None;
            }
            fields.word("$gen_call")?;
            fields.tuple()?;
            fields.pid()?;
            alias_or_reference(&mut fields)
        }
        Body::Term(term) => match term.as_tuple()? {
            [head, from, _request] if head.as_atom() == Some("$gen_call") => {
                reference_of(from.as_tuple()?.get(1)?)
            }
            _ => None,
        },
    }
}
