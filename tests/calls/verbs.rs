//! A node and a visitor have the same verbs, and their errors keep the answer.

use std::collections::HashMap;
use std::time::Duration;

use beamlink::node::ConnectError;
use beamlink::otp::Raised;
use beamlink::otp::erpc::RpcError;
use beamlink::otp::gen_server::{self, Answer, Context, GenServer, ReplyTo};
use beamlink::probe::Probe;
use beamlink::runtime::{PeerAddress, Process};
use beamlink::term::Term;
use beamlink::{Error, NodeName, Visitor};
use futures_util::future::{join_all, try_join_all};
use interop::{BeamNode, BeamOptions};

use crate::calls::ground::{COOKIE, LIMIT, PEER, Pair, peer, with_each};

fn connect(ground: &Pair) -> beamlink::node::Connect {
    beamlink::connect(PEER).epmd_port(ground.epmd.port())
}

#[test]
fn both_have_the_five_verbs() {
    with_each(|ground| {
        let verbs = async {
            let (node, peer, app) = (ground.node(), &peer(), connect(ground).await?);
            assert_eq!(app.apply("lists", "sum", (vec![1, 2],)).await, Ok(3));
            assert_eq!(node.apply(peer, "lists", "sum", (vec![1, 2],)).await, Ok(3));
            let map = HashMap::from([("a".to_owned(), 1)]);
            assert_eq!(app.eval::<HashMap<String, u8>>("%{a: 1}").await?, map);
            assert_eq!(
                node.eval::<HashMap<String, u8>>(peer, "%{a: 1}").await?,
                map
            );
            app.cast("echo", &1).await?;
            app.send("echo", &2).await?;
            assert_eq!(app.call_server("echo", &5, LIMIT).await, Ok(5));
            node.cast(("echo", peer), &3).await?;
            node.send(("echo", peer), &4).await?;
            assert_eq!(node.call_server(("echo", peer), &5, LIMIT).await, Ok(5));

            let enoent = Term::parse_elixir("{:error, :enoent}")?;
            let deleted = app.apply::<()>("file", "delete", ("no-such-file",)).await;
            let error = deleted.unwrap_err();
            assert!(error.may_have_acted() && !error.is_transient());
            assert_eq!(error.answer(), Some(&enoent));
            assert!(
                error
                    .to_string()
                    .ends_with("{:error, :enoent}; read it as a `Result`")
            );
            let echoed = node.call_server::<()>(("echo", peer), &enoent, LIMIT).await;
            assert_eq!(echoed.unwrap_err().answer(), Some(&enoent));
            Ok::<_, Error>(())
        };
        ground.run(verbs).unwrap();
        let received = "Enum.take(Fixture.Echo.received() -- [call: 5, call: 5], 4)";
        ground.expect(received, "[cast: 1, info: 2, cast: 3, info: 4]");
    });
}

#[test]
fn the_clones_of_a_visitor_reconnect_once_and_find_a_new_cookie() {
    with_each(|ground| {
        // Our node would dial the restarted BEAM with the old cookie, which that BEAM logs.
        ground.stop_node();
        let app = ground
            .run(connect(ground).reconnect().into_future())
            .unwrap();
        let plain = ground
            .run(connect(ground).cookie(COOKIE).into_future())
            .unwrap();
        let abs = async |app: Visitor| app.apply::<i64>("erlang", "abs", (-1,)).await;
        ground
            .run(plain.apply::<()>("erlang", "halt", ()).into_future())
            .unwrap_err();
        ground.until(|| app.runtime().peers().len(), 0);
        // The second call comes too early for another attempt to connect.
        for _ in 0..2 {
            let down = ground.run(abs(app.clone())).unwrap_err();
            assert!(matches!(down, RpcError::NotSent(..)), "{down:?}");
            assert!(down.is_transient() && !down.may_have_acted(), "{down:?}");
        }
        let options = BeamOptions::new(&ground.otp, PEER, "deployed", ground.epmd.port());
        ground.beam = BeamNode::start(options).unwrap();
        ground.run(async {
            tokio::time::sleep(Duration::from_millis(600)).await;
            let calls = (0..20).map(|_| tokio::spawn(abs(app.clone())));
            for result in join_all(calls).await {
                assert_eq!(result.unwrap(), Ok(1));
            }
            assert_eq!(
                app.eval::<u8>("length(Node.list(:hidden))").await.unwrap(),
                1
            );
            assert!(abs(plain).await.is_err());
            let has_all = app.clone().close(LIMIT).await;
            assert!(!has_all, "the first connection may have lost messages");
            assert!(
                abs(app).await.is_err(),
                "a visitor that was closed stays so"
            );
        });
    });
}

#[test]
fn the_limit_of_a_call_includes_the_reconnection() {
    with_each(|ground| {
        let app = ground.run(connect(ground).reconnect().into_future());
        let (app, short) = (app.unwrap().timeout(LIMIT), Duration::from_millis(100));
        // A BEAM lists a node only after it has sent the last message of the handshake.
        let disconnects = format!("Node.disconnect(:{})", app.name());
        ground.beam.wait_until(&disconnects, "true", LIMIT);
        ground.until(|| app.runtime().peers().len(), 0);
        ground.beam.freeze();
        let calls = async {
            let applied = app
                .apply::<i64>("erlang", "abs", (-1,))
                .timeout(short)
                .await;
            (
                applied,
                app.call_server::<i64>(&"echo".to_owned(), &1, short).await,
            )
        };
        let (applied, called) = ground.run(calls);
        ground.beam.thaw();
        let timeout = Box::new(ConnectError::Timeout(short));
        assert_eq!(applied, Err(RpcError::NotSent(peer(), timeout)));
        assert!(called.is_err_and(|error| error.is_transient() && !error.may_have_acted()));
    });
}

#[test]
fn a_visitor_that_reconnects_with_the_wrong_cookie_says_so() {
    with_each(|ground| {
        let app = connect(ground).cookie(COOKIE).reconnect();
        let app = ground.run(app.into_future()).unwrap();
        let disconnects = format!("Node.set_cookie(:new) && Node.disconnect(:{})", app.name());
        ground.beam.wait_until(&disconnects, "true", LIMIT);
        ground.until(|| app.runtime().peers().len(), 0);
        let error = ground.run(app.eval::<u8>("1")).unwrap_err();
        assert!(!error.is_transient() && !error.may_have_acted(), "{error}");
        assert!(error.to_string().contains("cookie"), "{error}");
        ground.expect("Fixture.Log.clear()", ":ok");
    });
}

/// The node comes up after the visitor, and then again under another name.
#[test]
fn a_visitor_starts_before_its_node_and_follows_it_with_all_that_it_offers() {
    with_each(|ground| {
        let late = || beamlink::connect("late").epmd_port(ground.epmd.port());
        let (refused, allowed) = (late().reconnect(), late().allow_down());
        assert!(ground.run(refused.into_future()).is_err());
        let app = ground.run(allowed.into_future()).unwrap().timeout(LIMIT);
        let down = ground.run(app.eval_erlang("1").run()).unwrap_err();
        assert!(down.is_transient() && !down.may_have_acted(), "{down}");

        let (own_name, runtime) = (app.name().clone(), app.runtime().clone());
        let waits = async |_: Process| std::future::pending::<()>().await;
        let pid = ground.run(async { runtime.spawn(Default::default(), waits) });
        let pause = || std::thread::sleep(Duration::from_millis(600));
        for name in ["late@localhost", "late@127.0.0.1"] {
            let beam = ground.another(name, COOKIE);
            pause();
            if name == "late@127.0.0.1" {
                let probe = ground.run(Probe::start(app.runtime(), app.peer()));
                assert!(probe.is_ok(), "{probe:?}");
            }
            let evaluated = ground.run(app.eval_erlang("node()").run()).unwrap();
            assert_eq!(evaluated.value.as_atom(), Some(name));
            assert_eq!((app.peer().as_str(), app.name()), (name, &own_name));
            assert_eq!(app.route().node.as_str(), name);
            assert_eq!(app.take_down_reason().is_some(), name == "late@127.0.0.1");
            beam.kill9();
            ground.until(|| runtime.peers().len(), 0);
            assert!(runtime.is_alive(&pid));
        }
    });
}

/// A running clone of this machine would choose the same name, and only the node can tell of that.
#[test]
fn a_visitor_that_starts_before_its_node_does_not_reuse_a_name() {
    let name = || {
        let late = beamlink::connect("late@localhost").cookie(COOKIE);
        let starting = late.epmd_port(1).allow_down().into_future();
        let tokio = tokio::runtime::Runtime::new().unwrap();
        tokio.block_on(async { starting.await.unwrap().name().clone() })
    };
    assert_ne!(name(), name());
}

#[test]
fn a_visitor_that_allows_its_node_to_be_down_refuses_a_wrong_cookie_or_name() {
    with_each(|ground| {
        for wrong in [connect(ground).cookie("wrong"), beamlink::connect("a@b@c")] {
            let error = ground.run(wrong.allow_down().into_future()).unwrap_err();
            assert!(!error.is_transient(), "{error}");
        }
        ground.expect("Fixture.Log.clear()", ":ok");
    });
}

#[test]
fn another_peer_of_its_runtime_gets_no_call_of_a_visitor() {
    with_each(|ground| {
        let _other = ground.another("other@localhost", COOKIE);
        let visit = async {
            let app = connect(ground).reconnect().await?.timeout(LIMIT);
            let epmd = PeerAddress::Epmd(ground.epmd.port());
            app.runtime()
                .connect(&"other@localhost".parse()?, epmd)
                .await?;
            assert!(app.runtime().disconnect(app.peer()));
            Ok::<NodeName, Error>(app.apply("erlang", "node", ()).await?)
        };
        assert_eq!(ground.run(visit).unwrap(), peer());
    });
}

/// A BEAM that is dialling a node whose name sorts before its own refuses that node's dial.
#[test]
fn a_visitor_reconnects_while_its_node_keeps_sending_to_it() {
    with_each(|ground| {
        let mut shop = ground.another("shop@localhost", COOKIE);
        let app = beamlink::connect("shop@localhost").epmd_port(ground.epmd.port());
        let app = ground.run(app.reconnect().into_future()).unwrap();
        let app = app.timeout(LIMIT);
        let send = format!("fn _ -> send({{:nobody, :{}}}, :hello) end", app.name());
        shop.value(&format!(
            "spawn(fn -> Enum.each(Stream.interval(1), {send}) end)"
        ));
        for _ in 0..20 {
            assert!(app.runtime().disconnect(app.peer()));
            let sum = app.apply::<i64>("erlang", "+", (1, 2));
            assert_eq!(ground.run(sum.into_future()), Ok(3));
        }
    });
}

/// A visitor that reconnects replaces any connection that the node has under its name.
#[test]
fn visitors_that_reconnect_have_different_names() {
    with_each(|ground| {
        let connecting = (0..20).map(|_| connect(ground).reconnect().into_future());
        let visitors = ground.run(try_join_all(connecting)).unwrap();
        let count = "Enum.count(Node.list(:hidden), &(\"#{&1}\" =~ ~r/^remsh\\d+@/))";
        ground.beam.wait_until(count, "20", LIMIT);
        let closed = ground.run(join_all(visitors.iter().map(|app| app.close(LIMIT))));
        assert_eq!(closed, [true; 20]);
    });
}

struct Parser(&'static str);

impl GenServer for Parser {
    type Call = String;
    type Reply = i64;
    type Cast = String;
    type Info = Term;
    type Continue = ();

    async fn try_init(&mut self, _: &mut Context<'_, Self>) -> Result<(), Raised> {
        Ok(self.0.parse::<i64>().map(drop)?)
    }

    async fn try_handle_call(
        &mut self,
        text: String,
        _: ReplyTo<i64>,
        _: &mut Context<'_, Self>,
    ) -> Result<Answer<i64>, Raised> {
        Ok(Answer::Reply(text.parse()?))
    }

    async fn try_handle_cast(
        &mut self,
        text: String,
        _: &mut Context<'_, Self>,
    ) -> Result<(), Raised> {
        Err(text.into())
    }
}

#[test]
fn any_error_leaves_a_server_running_and_ends_a_process() {
    with_each(|ground| {
        ground.run(async {
            let node = ground.node();
            let refused = node.start_server(Parser("x")).start().await.unwrap_err();
            assert!(refused.to_string().contains("invalid digit"), "{refused}");
            node.start_server(Parser("1"))
                .name("parser")
                .start()
                .await
                .unwrap();
            let mut total = 0;
            let sum = gen_server::from_fn(move |number: i64| {
                total += number;
                Ok(total)
            });
            node.start_server(sum).name("sum").start().await.unwrap();
            let fails = async |_: Process| -> Result<(), Raised> { Err("no luck".into()) };
            assert!(
                node.spawn(fails)
                    .ended()
                    .await
                    .to_string()
                    .contains("no luck")
            );
        });
        let error = r#"{:error, {:rust_error, "invalid digit found in string"}}"#;
        ground.expect(r#"GenServer.call({:parser, rust}, "x")"#, error);
        ground.expect(
            r#"GenServer.cast({:parser, rust}, "x"); GenServer.call({:parser, rust}, "7")"#,
            "7",
        );
        ground.expect(
            "GenServer.cast({:sum, rust}, 2); GenServer.call({:sum, rust}, 3)",
            "5",
        );
    });
}

#[test]
fn a_function_runs_as_many_calls_at_once_as_its_limit() {
    with_each(|ground| {
        // No call returns before all have begun.
        let all = std::sync::Barrier::new(100);
        let meet = move |(): ()| Ok(all.wait().is_leader());
        ground.node().export_with_limit("rust", "meet", 100, meet);
        let calls = "for(_ <- 1..100, do: :erpc.send_request(rust, :rust, :meet, [])) \
                     |> Enum.count(&:erpc.receive_response(&1, 15_000))";
        ground.expect(calls, "1");
    });
}
