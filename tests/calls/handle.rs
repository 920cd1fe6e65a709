//! Calls from elsewhere than the owner of the node: by a handle, from a process, and from inside a server.

use std::time::Duration;

use beamlink::NodeName;
use beamlink::cluster::Event;
use beamlink::otp::erpc::RpcError;
use beamlink::otp::gen_server::{Answer, CallError, Context, GenServer, ReplyTo};
use beamlink::runtime::{DialError, Exit, Process, Received, SendError};
use beamlink::term::Term;

use crate::calls::ground::{PEER, peer, with_one};

const SECONDS: Duration = Duration::from_secs(5);

#[test]
fn a_handle_does_what_the_node_does_and_does_not_keep_it_alive() {
    with_one(|ground| {
        let node = ground.run(ground.builder("handled@localhost").hidden(true).start());
        let node = node.unwrap();
        let (handle, peer) = (node.handle(), &peer());
        let used = handle.clone();
        ground.run(async {
            handle.connect(peer).await.unwrap();
            let first = handle.events().recv().await;
            assert!(matches!(first, Some(Event::Up { node, .. }) if node == *peer));
            let elsewhere = tokio::spawn(async move {
                let peer = crate::calls::ground::peer();
                let sum = handle.apply(&peer, "lists", "sum", (vec![1, 2, 3],));
                let sum: i64 = sum.await.unwrap();
                let echoed = handle.call_server(("echo", &peer), &sum, SECONDS).await;
                let evaluated = handle.eval_erlang(&peer, "6 * 7").run().await;
                (echoed, evaluated.unwrap().shown)
            });
            assert_eq!(elsewhere.await.unwrap(), (Ok(6), "42".to_owned()));

            node.stop().await;
            let called = used.call_server::<Term>(("echo", peer), &1, SECONDS).await;
            assert_eq!(called, Err(CallError::NodeDown(peer.atom().clone())));
            let sent = used.send(("echo", peer), &1).await;
            assert_eq!(sent, Err(SendError::NotConnected(peer.atom().clone())));
            let node = used.apply::<Term>(peer, "erlang", "node", ()).await;
            assert_eq!(node, Err(RpcError::NoConnection(peer.clone())));
            let peer = peer.clone();
            assert_eq!(used.connect(&peer).await, Err(DialError::Stopped { peer }));
            assert_eq!((used.nodes(), used.events().recv().await), (vec![], None));
        });
    });
}

/// Lets a server of the BEAM do the work.
struct Relay(NodeName);

impl GenServer for Relay {
    type Call = Term;
    type Reply = Result<Term, String>;
    type Cast = Term;
    type Info = Term;
    // It is no `Sync`: a call must not need that.
    type Continue = std::cell::Cell<()>;

    async fn handle_call(
        &mut self,
        request: Term,
        _: ReplyTo<Self::Reply>,
        context: &mut Context<'_, Self>,
    ) -> Answer<Self::Reply> {
        let done = async move {
            context
                .cast(("counter", &self.0), &Term::atom("inc"))
                .await?;
            context.call(("echo", &self.0), &request, SECONDS).await
        };
        Answer::Reply(done.await.map_err(|error: CallError| error.to_string()))
    }

    async fn handle_cast(&mut self, message: Term, context: &mut Context<'_, Self>) {
        context.send(("mailbox", &self.0), &message).await.unwrap();
    }
}

#[test]
fn a_server_of_ours_calls_others_from_inside() {
    with_one(|ground| {
        let relay = ground.node().start_server(Relay(peer())).name("relay");
        ground.run(relay.start()).unwrap();
        ground.expect("GenServer.call({:relay, rust}, {:a, 1})", "{:ok, {:a, 1}}");
        ground.expect("GenServer.call(:counter, :get)", "1");
        ground.expect(
            "Process.register(self(), :mailbox); GenServer.cast({:relay, rust}, [:b]); \
             received = next.(); Process.unregister(:mailbox); received",
            "[:b]",
        );
    });
}

#[test]
fn a_process_calls_by_its_own_pid() {
    with_one(|ground| {
        let body = async |mut process: Process| {
            let peer: NodeName = PEER.parse().unwrap();
            let request = ("hello", 7);
            let called = process.call(("echo", &peer), &request, SECONDS);
            let echoed: (String, i64) = called.await.unwrap();
            let inc = Term::atom("inc");
            process.cast(("counter", &peer), &inc).await.unwrap();
            let own = process.pid().clone();
            process.send_typed(&own, &echoed).await.unwrap();
            let Received::Message(body) = process.receive().await else {
                panic!("only the message is there");
            };
            Exit::with(body.term().unwrap())
        };
        let ended = ground.run(async { ground.node().spawn(body).ended().await });
        let echoed = Term::tuple([Term::from("hello"), Term::from(7)]);
        assert_eq!(ended, Exit::with(echoed));
        let count = "GenServer.call(:counter, :get)";
        ground.beam.wait_until(count, "1", SECONDS);
    });
}
