//! Code that a BEAM evaluates for us: its value, what it prints and logs, and how long it lives.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use beamlink::otp::erpc::RpcError;
use beamlink::otp::eval::EvalError;
use beamlink::otp::logger::Level;
use beamlink::term::{Term, decode};

use crate::calls::ground::{LIMIT, Pair, peer, with_each};

/// Whatever the code prints comes to us in order, before the value does.
#[test]
fn what_remote_code_prints_comes_to_the_caller() {
    with_each(|ground| {
        let printed = Arc::new(Mutex::new(String::new()));
        let copy = printed.clone();
        let code = r#"IO.puts("first ü€"); :io.format("~p ~ts~n", [{:a, 1}, "é"]); IO.write([?x, [?y | "z"], 10]);
            IO.inspect(%{b: 2}); {:error, :enotsup} = IO.gets("name? ");
            [encoding: :unicode] = Keyword.take(:io.getopts(), [:encoding]); :ok = :io.setopts(binary: true);
            IO.puts(:stdio, "last"); 42"#;
        let answer = ground
            .node()
            .apply(&peer(), "Elixir.Code", "eval_string", (code,))
            .output(move |text| copy.lock().unwrap().push_str(text));
        let (value, _binding): (i64, Term) = ground.run(answer.into_future()).unwrap();
        assert_eq!(value, 42);
        let printed = printed.lock().unwrap().clone();
        assert_eq!(printed, "first ü€\n{a,1} é\nxyz\n%{b: 2}\nlast\n");
    });
}

#[test]
fn a_beam_evaluates_what_we_send_it() {
    with_each(|ground| {
        let (node, peer) = (ground.node(), &peer());
        let elixir = |source: &str| ground.run(node.eval_elixir(peer, source).run());
        assert_eq!(elixir("1 + 1 .\n").unwrap().value, Term::from(2));
        assert_eq!(elixir("~D[2026-11-23]").unwrap().shown, "~D[2026-11-23]");
        assert_eq!(elixir("x = 1\ny = x + 1\n{x, y}").unwrap().shown, "{1, 2}");
        match elixir("1 +") {
            Err(EvalError::Rpc(RpcError::Error { reason, .. })) => {
                let reason = reason.to_elixir().to_string();
                assert!(reason.contains("TokenMissingError"), "{reason}");
            }
            other => panic!("{other:?}"),
        }
        for (source, named) in [("exit(:gone)", "exit"), ("throw(:ball)", "throw")] {
            match (elixir(source), named) {
                (Err(EvalError::Rpc(RpcError::Exit(reason))), "exit") => {
                    assert_eq!(reason, Term::atom("gone"));
                }
                (Err(EvalError::Rpc(RpcError::Throw(ball))), "throw") => {
                    assert_eq!(ball, Term::atom("ball"));
                }
                (other, _) => panic!("{source}: {other:?}"),
            }
        }
        let erlang = |source: &str| ground.run(node.eval_erlang(peer, source).run());
        assert_eq!(erlang("X = 1, X + 1").unwrap().value, Term::from(2));
        assert_eq!(erlang("[{a, \"text\"}].").unwrap().shown, "[{a,\"text\"}]");
        let wrong = erlang("1 +").unwrap_err();
        assert!(
            wrong.to_string().starts_with("1: syntax error before: "),
            "{wrong}"
        );
        let wrong = erlang("\"open").unwrap_err();
        assert!(wrong.to_string().contains("unterminated string"), "{wrong}");
        let printed = Arc::new(Mutex::new(String::new()));
        let copy = printed.clone();
        let print = move |text: &str| copy.lock().unwrap().push_str(text);
        ground
            .run(
                node.eval_erlang(peer, "io:format(\"~w~n\", [[1, 2]]).")
                    .output(print)
                    .run(),
            )
            .unwrap();
        assert_eq!(*printed.lock().unwrap(), "[1,2]\n");
        // The forms that we send are what the parser makes of their source.
        for name in [
            "eval/elixir",
            "eval/erlang",
            "erpc/guarded/worker",
            "erpc/guarded/guard",
            "job/script",
            "logger/text",
        ] {
            let path = format!("{}/crates/node/src/otp/{name}", env!("CARGO_MANIFEST_DIR"));
            let source = &std::fs::read_to_string(format!("{path}.erl")).unwrap();
            let forms = std::fs::read(format!("{path}.etf")).unwrap();
            let parsed = format!(
                "{{ok, Tokens, _}} = erl_scan:string({}), {{ok, Forms}} = erl_parse:parse_exprs(Tokens),
                 erl_parse:map_anno(fun(_) -> 0 end, {{block, 0, Forms}})",
                Term::charlist(source).to_erlang(),
            );
            assert_eq!(
                erlang(&parsed).unwrap().value,
                decode(forms.into()).unwrap()
            );
        }
    });
}

/// The remote function, and whether it still runs.
const SLEEPER: &str = "Process.register(self(), :sleeper); Process.sleep(:infinity)";

#[test]
fn a_call_that_ends_early_can_end_its_function() {
    with_each(|ground| {
        let limit = Duration::from_millis(300);
        let eval = |ground: &Pair, ends: bool| {
            let eval = ground.node().eval_elixir(&peer(), SLEEPER).timeout(limit);
            let eval = if ends { eval.ends_with_call() } else { eval };
            ground.run(eval.run()).unwrap_err()
        };
        let timeout = EvalError::Rpc(RpcError::Timeout(limit));
        assert_eq!(eval(ground, true), timeout);
        let sleeper = "Process.whereis(:sleeper)";
        ground
            .beam
            .wait_until(sleeper, "nil", Duration::from_secs(10));
        // As `:erpc.call/5` does it.
        assert_eq!(eval(ground, false), timeout);
        let runs = "is_pid(Process.whereis(:sleeper))";
        ground.beam.wait_until(runs, "true", LIMIT);
        ground.expect("Process.exit(Process.whereis(:sleeper), :kill)", "true");
        let value = ground
            .node()
            .apply(&peer(), "Elixir.Enum", "sum", (vec![1, 2],))
            .ends_with_call();
        assert_eq!(ground.run(value.into_future()), Ok(3));
    });
}

#[test]
fn what_remote_code_logs_comes_to_the_caller() {
    with_each(|ground| {
        let logged = Arc::new(Mutex::new(Vec::new()));
        let copy = logged.clone();
        let rpc = ground
            .node()
            .apply::<Term>(
                &peer(),
                "logger",
                "warning",
                (Term::charlist("a ~p"), vec![1]),
            )
            .log(move |event| copy.lock().unwrap().push((event.level, event.text.clone())));
        ground.run(rpc.into_future()).unwrap();
        let expected = (Level::Warning, "a 1".to_owned());
        assert_eq!(*logged.lock().unwrap(), [expected]);
        ground.expect("Fixture.Log.clear()", ":ok");
    });
}

#[test]
fn the_generator_makes_the_forms_that_we_send() {
    let otp = match interop::Otp::host() {
        Ok(otp) => otp,
        Err(missing) => return missing.skip(),
    };
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/parse-erlang.escript");
    let mut escript = otp.command(None, "escript");
    let output = escript.args([script, "--check"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}
