//! Peers that are not BEAMs: nodes made of `ei` and of JInterface, which know neither monitors nor SPAWN_REQUEST.

use std::time::Duration;

use beamlink::epmd::EpmdMode;
use beamlink::otp::erpc::RpcError;
use beamlink::runtime::{Item, Process, Received, SpawnError, SpawnOpt};
use beamlink::term::{Atom, Pid, Term};
use beamlink::{Cookie, Node, NodeName};
use interop::{Epmd, ForeignNode, Missing};
use tokio::time::timeout;

use crate::calls::ground::{COOKIE, LIMIT};

type Start = fn(&str, &str, u16) -> Result<ForeignNode, Missing>;

/// Runs `test` with a beamlink node that is connected to a node in C, and then to one in Java.
async fn with_each(test: impl AsyncFn(&Node, &NodeName, ForeignNode)) {
    for start in [ForeignNode::in_c as Start, ForeignNode::in_java as Start] {
        let ground = Epmd::start(interop::tcp(), None)
            .and_then(|epmd| Ok((start("foreign", COOKIE, epmd.port())?, epmd)));
        let (foreign, epmd) = match ground {
            Ok(ground) => ground,
            Err(missing) => {
                missing.skip();
                continue;
            }
        };
        let node = Node::builder("zz_maint_rust@localhost")
            .cookie(Cookie::new(COOKIE))
            .epmd(EpmdMode::External)
            .epmd_port(epmd.port());
        let node = node.start().await.unwrap();
        let peer: NodeName = foreign.name().parse().unwrap();
        node.connect(&peer).await.unwrap();
        timeout(LIMIT, test(&node, &peer, foreign))
            .await
            .expect("it ends in time");
        node.stop().await;
    }
}

/// Returns the number of messages that were not calls, the number of exit signals, and the reason of the last one.
async fn heard(node: &Node, peer: &NodeName) -> (i64, i64, Term) {
    let heard: Term = node
        .call_server(("server", peer), &Atom::from_static("heard"), LIMIT)
        .await
        .unwrap();
    match heard.as_tuple() {
        Some([messages, exits, reason]) => (
            messages.as_int().unwrap(),
            exits.as_int().unwrap(),
            reason.clone(),
        ),
        _ => panic!("{heard:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "system"]
async fn calls_casts_and_messages_reach_nodes_of_c_and_java() {
    with_each(async |node, peer, _foreign| {
        for request in ["one", "two"] {
            let answer: (Atom, String) = node
                .call_server(("server", peer), &request, LIMIT)
                .await
                .unwrap();
            assert_eq!((answer.0.as_str(), &*answer.1), ("echo", request));
        }
        node.cast(("server", peer), &"cast").await.unwrap();
        node.send(("server", peer), &"sent").await.unwrap();
        assert_eq!(heard(node, peer).await, (2, 0, Term::atom("none")));
        // Nobody says that there is no such server: the time limit does.
        let none: Result<Term, _> = node
            .call_server(("rex", peer), &"silence", Duration::from_millis(200))
            .await;
        assert!(none.unwrap_err().to_string().starts_with("timeout"));
        assert_eq!(node.runtime().peers().len(), 1, "the connection has lasted");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "system"]
async fn links_and_monitors_of_nodes_of_c_and_java_do_what_they_can() {
    with_each(async |node, peer, foreign| {
        let request = Atom::from_static("self");
        let server: Term = node.call_server(("server", peer), &request, LIMIT).await.unwrap();
        let server: Pid = server.as_pid().unwrap().clone();
        let other = server.clone();
        let linked = node.spawn(async move |process: Process| {
            process.link(&other);
            process.exit(&other, Term::atom("go_away"));
            process.unlink(&other);
            process.link(&other);
            process.monitor(Item::Pid(other.clone()));
            beamlink::runtime::Exit::with(Term::atom("boom"))
        });
        linked.ended().await;
        while heard(node, peer).await != (0, 2, Term::atom("boom")) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let (watched, name) = (server.clone(), peer.clone());
        let (monitored, monitoring) = tokio::sync::oneshot::channel();
        let (told, telling) = tokio::sync::oneshot::channel();
        let _watcher = node.spawn(async move |mut process: Process| {
            let sleep = (&Atom::from_static("timer"), &Atom::from_static("sleep"));
            let spawned = process.spawn_opt(&name, sleep, vec![], SpawnOpt::default());
            let notsup = SpawnError::NotStarted(Atom::from_static("notsup"));
            assert_eq!(spawned.await, Err(notsup));
            process.monitor(Item::Pid(watched));
            let _ = monitored.send(());
            let _ = told.send(process.receive().await);
        });
        // The process may start late, and must still find the peer alive.
        monitoring.await.unwrap();
        heard(node, peer).await;
        assert_eq!(node.runtime().peers().len(), 1, "the connection has lasted");
        drop(foreign);
        let down = telling.await.unwrap();
        assert!(
            matches!(&down, Received::Down { reason, .. } if reason.as_atom() == Some("noconnection")),
            "{down:?}"
        );
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "system"]
async fn functions_run_by_rex_where_there_is_one() {
    with_each(async |node, peer, _foreign| {
        let limit = Duration::from_secs(2);
        let reversed = node
            .apply::<Term>(peer, "java", "reverse", ("abc",))
            .timeout(limit)
            .await;
        if reversed == Err(RpcError::RunsNoCode(peer.clone())) {
            // It is the one in C.
            return;
        }
        assert_eq!(reversed, Ok(Term::from("cba")));
        let missing = node.apply::<Term>(peer, "lists", "sum", (vec![1],)).await;
        assert!(
            matches!(missing, Err(RpcError::Undefined { arity: 1, .. })),
            "{missing:?}"
        );
        node.rpc_cast(peer, "java", "reverse", ("abc",))
            .await
            .unwrap();
    })
    .await;
}
