//! Exit reasons: in the words of Elixir, and those of our processes that fail by `?`.

use beamlink::Error;
use beamlink::otp::erpc::RpcError;
use beamlink::runtime::{Exit, Process};
use beamlink::term::Term;

use crate::calls::ground::{Pair, peer, with_one};

const EXITS: &[&str] = &[
    ":normal",
    ":noproc",
    ":timeout",
    ":calling_self",
    "\"text\"",
    "{:shutdown, %{a: 1}}",
    "{:nodedown, :a@b}",
    "{:bad_call, [1, :b]}",
    "{:error, :enoent}",
    "{:noproc, {GenServer, :call, [:foo, {:get, \"a\"}, 5000]}}",
    "{{:nodedown, :a@b}, {:gen_server, :call, [{:foo, :a@b}, :get]}}",
    "{:odd, {Foo, :\"a b\", []}}",
    "{:improper, {:m, :f, [1 | 2]}}",
    "{:shutdown, {:failed_to_start_child, Foo, {:EXIT, :why}}}",
    "{:shutdown, {:failed_to_start_child, 1, {:noproc, {Foo, :bar, [1]}}}}",
    "{%RuntimeError{message: \"boom\"}, [{Foo, :bar, 1, []}]}",
    "{:badarith, [{:erlang, :+, [1, :a], []}, {Foo, :bar, 1, []}]}",
    "{:function_clause, [{Foo, :bar, [1, 2], []}]}",
    "{{:nocatch, 1}, [{Foo, :bar, 1, []}]}",
    "{:no_stack, [1, 2]}",
];

const ERRORS: &[&str] = &[
    "%RuntimeError{message: \"several\\n\\n  lines\"}",
    "%KeyError{key: :a, term: %{b: 1}}",
    "%MatchError{term: {:error, 1}}",
    "%FunctionClauseError{module: Foo, function: :bar, arity: 1}",
    "%ErlangError{original: :odd}",
    "%ArithmeticError{}",
    ":badarg",
    ":badarith",
    ":cond_clause",
    "{:badmatch, {:error, 1}}",
    "{:badmap, 1}",
    "{:badkey, :a}",
    "{:badkey, :a, %{b: 1}}",
    "{:case_clause, 1}",
    "{:own, 1}",
];

#[test]
fn exceptions_and_exits_read_as_in_elixir() {
    with_one(|ground| {
        for source in EXITS {
            let (reason, expected) = in_elixir(ground, "exit", source);
            same(&expected, &RpcError::Exit(reason.clone()));
            let shown = Exit::with(reason).to_string();
            same(expected.trim_start_matches("** (exit) "), &shown);
        }
        for source in ERRORS {
            let (reason, expected) = in_elixir(ground, "error", source);
            let stack = Term::nil();
            same(&expected, &RpcError::Error { reason, stack });
        }
    });
}

/// The value of `source`, and what Elixir says of it.
fn in_elixir(ground: &Pair, kind: &str, source: &str) -> (Term, String) {
    let source = format!("reason = {source}; {{reason, Exception.format_banner(:{kind}, reason)}}");
    let peer = peer();
    let evaluated = ground.run(ground.node().eval_elixir(&peer, &source).run());
    beamlink::term::from_term(&evaluated.unwrap().value).unwrap()
}

/// Ours is in one line, and has no stack.
#[track_caller]
fn same(expected: &str, ours: &impl ToString) {
    let in_one_line = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let ours = ours.to_string();
    assert!(!ours.contains('\n'), "{ours}");
    let without_stack = expected.split("\n        Foo.").next().unwrap();
    let without_stack = without_stack.split("\n        :erlang.").next().unwrap();
    assert_eq!(in_one_line(without_stack), in_one_line(&ours));
}

#[test]
fn a_process_that_fails_exits_with_the_reason_of_the_error() {
    with_one(|ground| {
        let body = async |process: Process| -> Result<(), Error> {
            let limit = std::time::Duration::from_secs(5);
            let asked = Term::tuple([Term::atom("exit"), Term::atom("ill")]);
            let _: Term = process.call(("crasher", &peer()), &asked, limit).await?;
            Ok(())
        };
        let ended = ground.run(async { ground.node().spawn(body).ended().await });
        assert_eq!(ended, Exit::with(Term::atom("ill")));
        ground.clear_reports_of_crasher();
    });
}
