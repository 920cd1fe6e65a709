//! Subscriptions and broadcasts on one node.

use std::time::Duration;

use super::*;
use crate::otp::tests::runtime;

async fn next<T: serde::de::DeserializeOwned>(
    subscription: &mut Subscription<T>,
) -> Option<Result<T, SubscriptionError>> {
    let next = tokio::time::timeout(Duration::from_secs(10), subscription.recv());
    next.await.expect("a message")
}

#[tokio::test]
async fn subscribers_of_the_same_node_get_broadcasts() {
    let runtime = runtime();
    let pubsub = PubSub::new(&runtime, "MyApp.PubSub").unwrap();
    let mut one = pubsub.subscribe::<i64>("t").unwrap();
    let mut other = pubsub.subscribe::<i64>("t").unwrap();
    let mut apart = pubsub.subscribe::<i64>("u").unwrap();
    pubsub.broadcast("t", &1).await.unwrap();
    pubsub.broadcast_from(&one, "t", &2).await.unwrap();
    pubsub
        .direct_broadcast(runtime.name(), "t", &3)
        .await
        .unwrap();
    pubsub.broadcast("u", &"text").await.unwrap();
    for expected in [1, 3] {
        assert_eq!(next(&mut one).await, Some(Ok(expected)));
    }
    for expected in [1, 2, 3] {
        assert_eq!(next(&mut other).await, Some(Ok(expected)));
    }
    let wrong = next(&mut apart).await;
    assert!(matches!(wrong, Some(Err(SubscriptionError::Type(_)))));
    runtime.stop();
    assert_eq!(next(&mut one).await, None);
}

#[tokio::test]
async fn a_subscriber_that_does_not_read_learns_what_it_missed() {
    let runtime = runtime();
    let pubsub = PubSub::new(&runtime, "MyApp.PubSub").unwrap().queue(640);
    let mut slow = pubsub.subscribe::<i64>("t").unwrap();
    for number in 0..25 {
        pubsub.broadcast("t", &number).await.unwrap();
    }
    for expected in 0..10 {
        assert_eq!(next(&mut slow).await, Some(Ok(expected)));
    }
    let missed = next(&mut slow).await;
    assert_eq!(missed, Some(Err(SubscriptionError::Missed(15))));
}

/// With several threads, the process may run before its name is registered.
#[tokio::test(flavor = "multi_thread")]
async fn the_last_subscription_leaves_nothing_behind() {
    let runtime = runtime();
    let pubsub = PubSub::new(&runtime, "MyApp.PubSub").unwrap();
    for _ in 0..300 {
        let first = pubsub.subscribe::<i64>("t").unwrap();
        let second = pubsub.subscribe::<i64>("u").unwrap();
        drop((first, second));
        assert_eq!(runtime.whereis(&pubsub.group), None);
    }
    let ended = async {
        while runtime.process_count() > 0 || !runtime.names().is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let ended = tokio::time::timeout(Duration::from_secs(10), ended).await;
    assert!(ended.is_ok(), "{:?}", runtime.names());
}

#[tokio::test]
async fn what_harms_other_nodes_is_refused() {
    let runtime = runtime();
    let pubsub = PubSub::new(&runtime, "Elixir.MyApp.PubSub").unwrap();
    let closing = pubsub.endpoint_broadcast("room:1", "phx_close", &());
    assert_eq!(closing.await, Err(PubSubError::Event("phx_close".into())));
    let payload = pubsub.endpoint_broadcast("room:1", "new", &[1][..]);
    assert!(matches!(payload.await, Err(PubSubError::Payload(_))));
    let broadcast = Broadcast {
        topic: "room:1".to_owned(),
        event: "new".to_owned(),
        payload: 1,
    };
    let sent = pubsub.broadcast("room:1", &broadcast).await;
    assert_eq!(sent, Err(PubSubError::SocketMessage));
    for name in ["", "Elixir.", "My App", "a\n", &"a".repeat(250)] {
        let error = PubSub::new(&runtime, name).unwrap_err();
        assert_eq!(error, PubSubError::Name(name.to_owned()));
    }
}
