//! Code that reaches a second node, which cannot dial the visitor.

use std::sync::mpsc;
use std::time::Duration;

use beamlink::otp::erpc::RpcError;
use beamlink::otp::pubsub::{PubSub, SubscriptionError};
use beamlink::term::{Atom, Term};
use futures_util::future::join_all;

use crate::visit::ground::{COOKIE, LIMIT, PEER, signal, with_each};
use crate::visit::job::visit;
use crate::visit::output::FILTERS;

/// Erlang code that prints, logs, crashes and reads on `b`, in one line.
const WORK: &str = "erpc:call(b@localhost, io, format, [\"~w~n\", [printed]]), \
    erpc:call(b@localhost, logger, error, [\"logged ~p\", [42]]), \
    spawn(b@localhost, erlang, error, [crashed]), \
    erpc:call(b@localhost, 'Elixir.Fixture.Log', await, [<<\"crashed\">>]), \
    'Elixir.Fixture.Log':await(<<\"crashed\">>), 'Elixir.Fixture.Log':clear(), \
    erpc:call(b@localhost, io, get_line, [\"\"]).\n";

#[test]
fn commands_print_log_and_read_on_a_second_node() {
    with_each(|ground| {
        let mut others = ground.with_two_more();
        let filters = ground.beam.value(FILTERS);
        ground.leaving_no_process(|ground| {
            let piped = format!("{WORK}answer\n");
            for (words, stdin) in [
                (&["rpc", PEER, "--erlang", WORK][..], "answer\n"),
                (
                    &["rpc", PEER, "--via", "/usr/bin/env", "--erlang", WORK],
                    "answer\n",
                ),
                (&["remote", PEER, "--erlang"], &piped),
            ] {
                let said = ground.command(words, stdin);
                let expected = (Some(0), "printed\n\"answer\\n\"\n");
                assert_eq!((said.status, &*said.stdout), expected, "{said:?}");
                for part in ["[error] logged 42\n", "crashed"] {
                    assert!(said.stderr.contains(part), "{said:?}");
                }
                others[0].value("Fixture.Log.clear()");
            }
            let arguments = "[:b@localhost, IO, :puts, [1]]";
            let apply = ["apply", PEER, "erpc", "call", arguments];
            ground.expect(&apply, "1\n:ok\n");
            let said = ground.command(&[&apply[..], &["--all"]].concat(), "");
            assert_eq!(said.stdout.matches(" 1\n").count(), 3, "{said:?}");

            let code = "register(code, self()), timer:sleep(infinity)";
            let mut child = ground.start(&["rpc", PEER, "--erlang", code]);
            ground
                .beam
                .wait_until("is_pid(Process.whereis(:code))", "true", LIMIT);
            signal(child.id(), "KILL");
            child.wait().unwrap();
        });
        assert_eq!(ground.beam.value(FILTERS), filters);
    });
}

#[test]
fn the_calls_of_a_visitor_share_a_group_leader_that_a_second_node_can_reach() {
    with_each(|ground| {
        let _others = ground.with_two_more();
        let filters = ground.beam.value(FILTERS);
        let count = format!("length({FILTERS} -- {filters})");
        ground.leaving_no_process(|ground| {
            let app = visit(ground).timeout(LIMIT);
            let code = ":ok = :erpc.call(:b@localhost, IO, :puts, [1]); Process.group_leader()";
            let leaders = ground.run(join_all((0..20).map(|_| app.eval::<Term>(code))));
            let first = leaders[0].clone().unwrap();
            assert!(leaders.iter().all(|leader| *leader == Ok(first.clone())));
            assert_eq!(ground.beam.value(&count), "1");

            let late = "Process.register(self(), :late); receive do: (:go -> :ok); \
                :persistent_term.put(:late, :erpc.call(:b@localhost, IO, :puts, [1]))";
            let call = app.apply::<Term>("Elixir.Code", "eval_string", (late,));
            let limit = Duration::from_millis(50);
            assert_eq!(
                ground.run(call.timeout(limit).run()),
                Err(RpcError::Timeout(limit))
            );
            ground
                .beam
                .wait_until("is_pid(Process.whereis(:late))", "true", LIMIT);
            ground.beam.value("send(:late, :go)");
            ground
                .beam
                .wait_until(":persistent_term.get(:late, nil)", ":ok", LIMIT);

            let (print, printed) = mpsc::channel();
            let log = print.clone();
            let both = "erpc:call(b@localhost, io, put_chars, [\"printed\"]), \
                erpc:call(b@localhost, logger, error, [\"logged ~p\", [42]]), \
                'Elixir.Fixture.Log':await(<<\"logged\">>)";
            let eval = app.eval_erlang(both);
            let eval = eval.output(move |text| print.send(text.to_owned()).unwrap());
            let eval = eval.log(move |event| log.send(event.text.clone()).unwrap());
            ground.run(eval.run()).unwrap();
            assert_eq!(Vec::from_iter(printed.try_iter()), ["printed", "logged 42"]);
            ground.beam.wait_until(&count, "1", LIMIT);

            let kill = "Process.exit(Process.group_leader(), :kill)";
            assert_eq!(ground.run(app.eval(kill)), Ok(true));
            ground.beam.wait_until(&count, "0", LIMIT);
            // The visitor starts another one once it has heard of the exit.
            let leader = || {
                ground
                    .run(app.eval::<Term>("Process.group_leader()"))
                    .unwrap()
            };
            ground.until(|| leader() == first, false);
            assert_eq!(ground.run(app.eval::<Term>(code)).unwrap(), leader());
        });
        assert_eq!(ground.beam.value(FILTERS), filters);
    });
}

#[test]
fn what_a_visitors_code_prints_is_logged_at_the_level_info() {
    // With only one subscriber, `tracing` skips a line that another thread has reached first.
    let _second = tracing::Dispatch::new(tracing_subscriber::registry());
    with_each(|ground| {
        let _others = ground.with_two_more();
        let file = tempfile::NamedTempFile::new().unwrap();
        let log = tracing_subscriber::fmt().with_writer(file.reopen().unwrap());
        let _log = tracing::subscriber::set_default(log.with_ansi(false).finish());
        // The subscriber belongs to this thread, so all tasks must run here.
        let mut tokio = tokio::runtime::Builder::new_current_thread();
        tokio.enable_all().build().unwrap().block_on(async {
            let app = beamlink::connect(PEER).epmd_port(ground.epmd.port());
            let app = app.cookie(COOKIE).await.unwrap().timeout(LIMIT);
            let code = ":io.format(\"first ~w~n\", [1]); \
                :erpc.call(:b@localhost, IO, :puts, [\"second\\e[2J\\nERROR\"])";
            app.eval::<()>(code).await.unwrap();
            // Output is sent ahead, so it may be logged after the call has returned.
            let read = || std::fs::read_to_string(&file).unwrap();
            let begin = std::time::Instant::now();
            while !read().contains("second") && begin.elapsed() < LIMIT {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            for text in [r#""first 1""#, r#""second\u{1b}[2J\nERROR""#] {
                let line = format!("INFO beamlink::otp::user: output for user text={text}\n");
                assert!(read().contains(&line), "{}", read());
            }
        });
    });
}

#[test]
fn call_gets_a_reply_that_a_second_node_sends() {
    with_each(|ground| {
        let _others = ground.with_two_more();
        ground.beam.value(
            "Process.register(spawn(fn -> for _ <- 1..2 do receive do {_, from, request} -> \
             :erpc.cast(:b@localhost, GenServer, :reply, [from, request]) end end; \
             receive do: (_ -> exit(:closed)) end), :desk)",
        );
        ground.expect(&["call", PEER, "desk", ":booked"], ":booked\n");
        let (app, limit) = (visit(ground), Duration::from_millis(200));
        let error = ground.run(app.call_server::<Term>("desk", &1, limit));
        assert!(error.unwrap_err().to_string().contains("a second node"));
        ground.expect_failure(&["call", PEER, "desk", "1"], 17, &["exited: :closed"]);
        ground.expect_failure(&["call", PEER, "desk", "1"], 17, &["no process :desk"]);
    });
}

#[test]
fn a_visitor_broadcasts_to_all_nodes_and_learns_once_that_it_hears_only_one() {
    const START: &str = "Fixture.PubSub.start(MyApp.PubSub, 1)";
    with_each(|ground| {
        let mut others = ground.with_two_more();
        ground.beam.value(START);
        let tokio_handle = ground.tokio.handle().clone();
        let _entered = tokio_handle.enter();
        // Neither a BEAM without the PubSub nor a program that subscribes is a reason for an error.
        let program = ground.node("program@localhost", false);
        ground.connect(&program, "app");
        let of_program = program.pubsub("MyApp.PubSub").unwrap();
        let mut by_program = of_program.subscribe::<u8>("t").unwrap();
        ground.run(of_program.ready()).unwrap();
        let app = visit(ground);
        let pubsub = PubSub::new(app.runtime(), "MyApp.PubSub").unwrap();
        let mut early = pubsub.subscribe::<u8>("t").unwrap();
        ground.run(pubsub.ready()).unwrap();
        ground.run(pubsub.broadcast("t", &1)).unwrap();
        assert_eq!(ground.run(by_program.recv()), Some(Ok(1)));
        assert_eq!(ground.run(early.recv()), Some(Ok(1)));
        let quiet = tokio::time::timeout(Duration::from_millis(300), early.recv());
        assert!(ground.run(quiet).is_err());

        others[0].value(START);
        others[0].value(
            "Process.register(spawn(fn -> Registry.register(MyApp.PubSub, \"t\", nil); \
             Process.sleep(:infinity) end), :subscriber)",
        );
        others[0].wait_until("length(Registry.lookup(MyApp.PubSub, \"t\"))", "1", LIMIT);
        let unheard = Some(Err(SubscriptionError::Unheard(Atom::from_static(
            "b@localhost",
        ))));
        assert_eq!(ground.run(early.recv()), unheard);
        let mut late = pubsub.subscribe::<u8>("t").unwrap();
        assert_eq!(ground.run(late.recv()), unheard);
        for number in [2, 3] {
            ground.run(pubsub.broadcast("t", &number)).unwrap();
            assert_eq!(ground.run(late.recv()), Some(Ok(number)));
        }
        ground.run(pubsub.disconnect("t")).unwrap();
        let heard = "{_, messages} = Process.info(Process.whereis(:subscriber), :messages); \
            for message <- messages, do: with(%{event: event} <- message, do: event)";
        others[0].wait_until(heard, "[2, 3, \"disconnect\"]", LIMIT);
        assert_eq!(others[0].log(), "[]");
    });
}

/// The server has two monitors, so only its backtrace tells for whom it waits.
#[test]
fn inspect_follows_a_call_without_copying_the_state_of_a_server() {
    with_each(|ground| {
        let mut others = ground.with_two_more();
        others[0].value(
            "defmodule Pay do def init(state), do: {:ok, state}; \
               def handle_call(:slow, _, _), do: Process.sleep(:infinity); \
               def handle_call(:pay, _, state), do: {:reply, \
                 {Process.monitor(:code_server), GenServer.call(Slow, :slow, :infinity)}, state} \
             end; GenServer.start(Pay, nil, name: Slow); \
             GenServer.start(Pay, {:login, \"hunter2@db\"}, name: Pay)",
        );
        ground.beam.value(
            "for _ <- 1..5, do: spawn(GenServer, :call, [{Pay, :b@localhost}, :pay, :infinity])",
        );
        // The tracer gets what the processes that `inspect` starts on `b` return.
        others[0].value(
            "Process.register(spawn(Process, :sleep, [:infinity]), :tracer); \
             :erlang.trace(:new_processes, true, [:procs, tracer: Process.whereis(:tracer)])",
        );
        let said = ground.command(&["inspect", PEER, "--interval", "1s"], "");
        assert!(said.stdout.contains("Slow"), "{said:?}");
        let has = "exits = for {:trace, _, :exit, {_, :return, _} = reason} <- \
            elem(Process.info(Process.whereis(:tracer), :messages), 1), do: reason; \
            for part <- [\"Elixir.Slow\", \"hunter2\"], do: :erlang.term_to_binary(exits) =~ part";
        assert_eq!(others[0].value(has), "[true, false]");
    });
}
