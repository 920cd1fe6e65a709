//! Asks the members of `global` for a name, so that one that is frozen delays the answer only a
//! little. A BEAM reads a local table instead, which a guest does not have.

use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::time::{Instant, sleep_until};

use super::{Registry, RegistryError, is_no_member};
use crate::NodeName;
use crate::dist::Flags;
use crate::term::{Pid, Term};

/// How many members must say that there is no such name. One of them may have lost it with its
/// connection to the process.
const ASKED: usize = 3;
/// How long a member may be silent before the next one is asked, too. It doubles each time.
const NEXT_AFTER: Duration = Duration::from_millis(50);
/// How long other members may take to contradict the first that does not know the name.
const CONTRADICTION: Duration = Duration::from_millis(500);

impl Registry<'_> {
    /// Returns the connected nodes that may be members of `global`, beginning with the one that was
    /// heard last. To a hidden node, all nodes are hidden.
    pub(super) fn members(&self) -> Vec<NodeName> {
        let is_hidden = self.from.runtime.is_hidden();
        let mut peers = self.from.runtime.peer_usage();
        peers.sort_by_key(|peer| peer.silent);
        let peers = peers.into_iter().map(|peer| peer.info);
        let members =
            peers.filter(|peer| (is_hidden || !peer.hidden) && peer.flags.contains(Flags::SPAWN));
        members.map(|peer| peer.name).collect()
    }

    /// Returns the process that has the name, and one of `members` that knows it.
    pub(super) async fn holder(
        &self,
        members: Vec<NodeName>,
        name: &Term,
    ) -> Result<Option<(NodeName, Pid)>, RegistryError> {
        let ask = async |member: NodeName| {
            let answer = self.at(&member, name).await;
            (member, answer)
        };
        let (mut members, mut asked) = (members.into_iter(), FuturesUnordered::new());
        let (mut unknown, mut failure) = (0, RegistryError::NoMember);
        let (mut pause, mut deadline) = (NEXT_AFTER, None);
        while unknown < ASKED {
            asked.extend(members.next().map(&ask));
            let next = Instant::now() + pause;
            let answer = tokio::select! {
                biased;
                answer = asked.next() => answer,
                () = sleep_until(deadline.unwrap_or(next)), if deadline.is_some() => break,
                () = sleep_until(next), if members.len() > 0 => {
                    pause *= 2;
                    continue;
                }
            };
            match answer {
                Some((member, Ok(Some(pid)))) => return Ok(Some((member, pid))),
                Some((_, Ok(None))) => {
                    unknown += 1;
                    deadline.get_or_insert(Instant::now() + CONTRADICTION);
                }
                Some((_, Err(error))) if is_no_member(&error) => {}
                Some((_, Err(error))) => failure = error.into(),
                None => break,
            }
        }
        if unknown == 0 { Err(failure) } else { Ok(None) }
    }
}
