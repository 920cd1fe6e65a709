//! Events for readers that must not take those from the start of the node, which are kept for its user.

use tokio::sync::broadcast;

use super::{Events, Shared};

impl Shared {
    /// Returns one `Event::Up` for each connected node, and then what happens from now on.
    pub(crate) fn events_from_now(&self) -> Events {
        let members = self.lock();
        let rest = members.events.as_ref().map(broadcast::Sender::subscribe);
        Events::new(members.up.values().cloned().collect(), rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Direction, Event};

    #[tokio::test]
    async fn a_later_stream_says_who_dialled() {
        let (shared, _requests) = Shared::new(false);
        let up = Event::Up {
            node: "a@h".parse().unwrap(),
            hidden: false,
            direction: Direction::Outbound,
        };
        shared.tell(up.clone());
        for mut events in [shared.events(), shared.events(), shared.events_from_now()] {
            assert_eq!(events.recv().await, Some(up.clone()));
        }
    }

    #[tokio::test]
    async fn the_first_events_stay_for_the_user_of_the_node() {
        let (shared, _requests) = Shared::new(false);
        let node = "a@h".parse().unwrap();
        let order = Event::SortsBefore { node };
        shared.tell(order.clone());
        let mut late = shared.events_from_now();
        assert_eq!(shared.events().recv().await, Some(order));
        shared.end();
        assert_eq!(late.recv().await, None);
    }
}
