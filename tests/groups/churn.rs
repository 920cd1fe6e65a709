//! Broadcasts in both directions while one node restarts and another joins.

use interop::BeamNode;

use crate::groups::ground::{LIMIT, OWN, on_ground};
use crate::groups::pubsub::{beams, has_same_scope, knows};

const ROUNDS: i64 = 200;
/// The messages of a round in each direction. They fit into the queue of a subscription.
const ROUND: i64 = 500;

/// One process sends all rounds, because Phoenix keeps the order for each sender only.
fn start_sender(beam: &mut BeamNode) {
    beam.value(
        "Process.register(spawn(fn -> for _ <- Stream.cycle([1]) do receive do numbers -> \
         Enum.each(numbers, &Fixture.PubSub.broadcast(MyApp.PubSub, \"to rust\", &1)) end end end), :sender)",
    );
}

#[test]
#[ignore = "long, alone"]
fn nodes_that_stay_get_each_message_once_and_in_order() {
    on_ground(|ground| {
        let _tokio = ground.tokio.enter();
        let [mut stays, mut restarts] = beams(ground, [("a", 4), ("b", 1)]);
        let node = ground.node(OWN, false);
        let pubsub = node.pubsub("MyApp.PubSub").unwrap();
        let mut received = pubsub.subscribe::<i64>("to rust").unwrap();
        ground.connect(&node, "a");
        let join = |beam: &mut BeamNode| {
            let connect = format!("Node.connect(:a@localhost) and Node.connect(:{OWN:?})");
            beam.wait_until(&connect, "true", LIMIT);
            knows(beam, &node, true);
        };
        join(&mut restarts);
        knows(&mut stays, &node, true);
        start_sender(&mut stays);

        let mut sent = 0;
        let mut round = || {
            let numbers = sent..sent + ROUND;
            stays.value(&format!("send(:sender, {sent}..{})", numbers.end - 1));
            sent = numbers.end;
            ground.run(async {
                for number in numbers.clone() {
                    pubsub.broadcast("t", &number).await.unwrap();
                }
                for number in numbers {
                    assert_eq!(received.recv().await.unwrap().unwrap(), number);
                }
            });
        };
        (0..ROUNDS / 2).for_each(|_| round());
        let mut newcomers = std::thread::scope(|scope| {
            let churn = scope.spawn(|| {
                restarts.kill9();
                let mut newcomers = beams(ground, [("b", 1), ("c", 4)]);
                newcomers.iter_mut().for_each(join);
                newcomers
            });
            while !churn.is_finished() {
                round();
            }
            churn.join().unwrap()
        });
        (0..ROUNDS / 2).for_each(|_| round());

        let has_all_from = |first| {
            format!(
                "heard = Fixture.PubSub.heard(\"t\"); heard == Enum.to_list({first}..{})",
                sent - 1
            )
        };
        stays.wait_until(&has_all_from("0"), "true", LIMIT);
        has_same_scope(&mut stays);
        for beam in &mut newcomers {
            beam.wait_until(&has_all_from("List.first(heard, 0)"), "true", LIMIT);
            has_same_scope(beam);
        }
        println!("{sent} messages in each direction");
        ground.tokio.block_on(node.stop());
    });
}
