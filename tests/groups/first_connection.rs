//! Broadcasts of a node that has never had a connection. They once succeeded, and reached nobody.

use std::time::{Duration, Instant};

use beamlink::node::NodeBuilder;
use beamlink::otp::pubsub::PubSubError;
use beamlink::{Cookie, Node};
use futures_util::FutureExt as _;
use futures_util::future::join_all;

use crate::groups::ground::{Loopback, OWN, on_ground};
use crate::groups::pubsub::{beams, has_heard, next};

const PUBSUB: &str = "MyApp.PubSub";

fn not_running() -> Result<(), PubSubError> {
    Err(PubSubError::NotRunning(PUBSUB.to_owned()))
}

fn with_peer(ground: &Loopback) -> NodeBuilder {
    ground.builder(OWN).peer("a@localhost".parse().unwrap())
}

async fn broadcast(node: &Node, number: i64) -> Result<(), PubSubError> {
    node.pubsub(PUBSUB)?.broadcast("t", &number).await
}

#[test]
fn broadcasts_wait_for_the_first_connection() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [mut a] = beams(ground, [("a", 1)]);
        for has_subscription in [false, true] {
            a.freeze();
            let node = ground.run(with_peer(ground).hidden(true).start()).unwrap();
            let pubsub = node.pubsub(PUBSUB).unwrap();
            let mut own = has_subscription.then(|| pubsub.subscribe::<i64>("t").unwrap());
            assert_eq!(ground.run(pubsub.ready()), Ok(()));
            assert_eq!(broadcast(&node, 0).now_or_never(), None, "cancelled");
            // The subscribers of this node do not wait.
            assert!(own.iter_mut().all(|own| next(ground, own) == 0));
            a.thaw();
            let results = ground.run(join_all((0..400).map(|_| broadcast(&node, 1))));
            assert_eq!(results, vec![Ok(()); 400]);
            ground.run(node.stop());
        }
        has_heard(&mut a, "List.duplicate(1, 800)");
    });
}

#[test]
fn a_node_that_expects_no_connection_does_not_wait() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let without_peers = ground.node("zz_maint_alone@localhost", true);
        let unjoined = ground.run(with_peer(ground).prepare()).unwrap();
        for node in [&without_peers, &unjoined] {
            assert_eq!(broadcast(node, 1).now_or_never(), Some(not_running()));
            let pubsub = node.pubsub(PUBSUB).unwrap();
            let event = pubsub.disconnect("users_socket:1").now_or_never();
            assert_eq!(event, Some(not_running()));
            let mut own = pubsub.subscribe::<i64>("t").unwrap();
            assert_eq!(broadcast(node, 2).now_or_never(), Some(Ok(())));
            assert_eq!(next(ground, &mut own), 2);
        }

        // The wait begins when the node joins, and ends when it stops.
        let node = unjoined.join();
        let pubsub = node.pubsub(PUBSUB).unwrap();
        let mut waiting = Box::pin(pubsub.broadcast("t", &3));
        assert_eq!((&mut waiting).now_or_never(), None);
        ground.run(node.stop());
        assert_eq!(waiting.now_or_never(), Some(not_running()));
    });
}

#[test]
#[ignore = "system"]
fn with_a_wrong_cookie_a_broadcast_fails_15_s_after_joining_began() {
    on_ground(|ground| {
        let _a = beams(ground, [("a", 1)]);
        let builder = with_peer(ground).cookie(Cookie::new("wrong"));
        let node = ground.run(builder.prepare()).unwrap();
        std::thread::sleep(Duration::from_secs(2));
        let begin = Instant::now();
        let node = node.join();
        assert_eq!(ground.run(broadcast(&node, 1)), not_running());
        assert!(begin.elapsed() >= Duration::from_secs(15));
        assert_eq!(broadcast(&node, 2).now_or_never(), Some(not_running()));
    });
}
