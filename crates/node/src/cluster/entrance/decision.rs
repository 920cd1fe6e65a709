//! Decides when a visible node may be seen, from what peers have answered. It asks nobody and waits for nothing itself.

use std::time::Duration;

use tokio::time::Instant;

/// How long a node that BEAMs cannot ask waits for a heartbeat of one. By then it has missed a dozen of each, if there are
/// any, and must be found by them.
const UNHEARD: Duration = Duration::from_secs(60);

/// How far this node has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cluster) enum Standing {
    /// Nobody was asked so far.
    Closed,
    /// A peer was asked, and we wait because of what it said.
    Waits,
    /// Nobody could be asked, so BEAMs may find this node. Those that it finds itself are still asked first.
    Unasked,
    /// This node may be seen.
    Open,
    /// Another guest is visible, so this node connects as a hidden node.
    Hidden,
}

impl Standing {
    /// Returns whether this node may connect to BEAMs.
    pub(in crate::cluster) fn is_decided(self) -> bool {
        matches!(self, Standing::Open | Standing::Hidden)
    }
}

/// What decides how a node is met that is not open.
#[derive(Debug, Clone, Copy)]
pub(super) struct Situation {
    pub(super) standing: Standing,
    /// Whether a peer is being asked, or its answer makes us wait.
    pub(super) is_asking: bool,
    /// Whether this node looks for peers, so that there will be somebody to ask.
    pub(super) seeks: bool,
    /// Whether BEAMs that hear our heartbeats dial the scout.
    pub(super) has_door: bool,
    /// Whether a peer has said that its cluster has ExESDB. Then only an answer lets BEAMs in.
    pub(super) has_met_exesdb: bool,
}

impl Situation {
    /// Whether a BEAM that dials us may connect.
    pub(super) fn admits(self, last_life_is_over: bool) -> bool {
        match self.standing {
            Standing::Open | Standing::Hidden => true,
            _ if self.has_met_exesdb => false,
            // A BEAM that remembers us would have dialled the scout by now, if it can. Without a door we do not know.
            Standing::Closed => {
                let is_new = self.has_door && !self.is_asking;
                last_life_is_over || is_new || !self.seeks
            }
            Standing::Waits | Standing::Unasked => last_life_is_over && !self.is_asking,
        }
    }

    /// Whether our heartbeats name this node.
    pub(super) fn is_named(self) -> bool {
        match self.standing {
            Standing::Open | Standing::Hidden => true,
            Standing::Unasked => !self.has_door,
            Standing::Closed | Standing::Waits => false,
        }
    }

    /// When BEAMs may find this node although nobody was asked; `None` as long as somebody may be. `doorless_since` is when
    /// BEAMs were last able to ask, and `has_failed` says that one was found which cannot be asked.
    pub(super) fn overdue_at(
        self,
        free_at: Instant,
        doorless_since: Instant,
        has_failed: bool,
    ) -> Option<Instant> {
        let is_unseen = matches!(self.standing, Standing::Closed | Standing::Waits);
        let nobody_comes = self.seeks && !self.has_door && !self.is_asking;
        (is_unseen && nobody_comes && !self.has_met_exesdb).then(|| {
            if has_failed {
                free_at
            } else {
                free_at.max(doorless_since + UNHEARD)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A node with gossip and a fixed port.
    const DOORLESS: Situation = Situation {
        standing: Standing::Closed,
        is_asking: false,
        seeks: true,
        has_door: false,
        has_met_exesdb: false,
    };

    #[test]
    fn beside_exesdb_no_time_replaces_an_answer() {
        for standing in [Standing::Closed, Standing::Waits] {
            let situation = Situation {
                standing,
                has_met_exesdb: true,
                ..DOORLESS
            };
            assert!(!situation.admits(true) && !situation.is_named());
            let now = Instant::now();
            assert_eq!(situation.overdue_at(now, now, true), None);
        }
    }

    #[test]
    fn without_a_door_a_beam_is_refused_until_a_quick_restart_is_ruled_out() {
        assert!(!DOORLESS.admits(false));
        assert!(DOORLESS.admits(true));
        let has_door = true;
        let reached = Situation {
            has_door,
            ..DOORLESS
        };
        assert!(reached.admits(false));
        let is_asking = true;
        assert!(
            !Situation {
                is_asking,
                ..reached
            }
            .admits(false)
        );
        let seeks = false;
        assert!(Situation { seeks, ..DOORLESS }.admits(false));
    }

    #[test]
    fn an_answer_that_makes_us_wait_keeps_beams_out() {
        for standing in [Standing::Waits, Standing::Unasked] {
            let waits = Situation {
                standing,
                is_asking: true,
                ..DOORLESS
            };
            assert!(!waits.admits(false) && !waits.admits(true));
            let is_asking = false;
            assert!(Situation { is_asking, ..waits }.admits(true));
        }
    }

    #[test]
    fn a_node_that_can_ask_nobody_is_shown_in_time() {
        let begun = Instant::now();
        let free_at = begun + Duration::from_secs(10);
        let overdue = |situation: Situation, failed| situation.overdue_at(free_at, begun, failed);
        assert_eq!(overdue(DOORLESS, true), Some(free_at));
        assert_eq!(overdue(DOORLESS, false), Some(begun + UNHEARD));
        let others = [
            Situation {
                has_door: true,
                ..DOORLESS
            },
            Situation {
                is_asking: true,
                ..DOORLESS
            },
            Situation {
                standing: Standing::Unasked,
                ..DOORLESS
            },
        ];
        for other in others {
            assert_eq!(overdue(other, true), None, "{other:?}");
        }
    }

    #[test]
    fn a_node_that_nobody_was_asked_about_hides_behind_a_new_door() {
        let standing = Standing::Unasked;
        let unasked = Situation {
            standing,
            ..DOORLESS
        };
        assert!(unasked.is_named() && !DOORLESS.is_named());
        let has_door = true;
        assert!(
            !Situation {
                has_door,
                ..unasked
            }
            .is_named()
        );
    }
}
