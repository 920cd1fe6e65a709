//! Subscriptions as streams.

use beamlink::eventstore::{Expected, Position, Selection};
use futures_util::{StreamExt as _, TryStreamExt as _};

use crate::eventstore::ground::OpenStore;

pub(crate) fn subscriptions_are_streams(ground: &mut OpenStore) {
    ground.append("streamed", Expected::Any, "a b c").unwrap();
    let read = ground.run(ground.store.read("streamed").all()).unwrap();
    assert_eq!(read.len(), 3);
    let selection = Selection::stream("streamed");
    let events = ground.store.subscribe(selection, Position::start());
    assert_eq!(
        ground.run(events.into_stream().take(3).try_collect()),
        Ok(read)
    );
}
