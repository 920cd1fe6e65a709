//! What one command prints for a pid is accepted by all.

use crate::visit::ground::{LIMIT, PEER, with_each};

#[test]
fn each_printed_form_of_a_pid_is_accepted() {
    with_each(|ground| {
        let mut others = ground.with_two_more();
        let echo = "fn echo -> receive do {:\"$gen_call\", from, it} -> GenServer.reply(from, it); \
            it -> :persistent_term.put(:got, it) end; echo.(echo) end";
        let start = format!("echo = {echo}; Process.register(spawn(fn -> echo.(echo) end), :it)");
        ground.beam.value(&start);
        others[0].value(&start);
        for (node, beam) in [(PEER, None), ("b@localhost", Some(&mut others[0]))] {
            let arguments = format!("[:\"{node}\", Process, :whereis, [:it]]");
            let apply = ["apply", PEER, "erpc", "call", &arguments];
            let [elixir, erlang] = [
                format!("apply(:erpc, :call, {arguments})"),
                format!("erpc:call('{node}', erlang, whereis, [it])."),
            ];
            let forms = [
                &apply[..],
                &[&apply[..], &["-o", "elixir"]].concat(),
                &["rpc", PEER, &elixir],
                &["rpc", PEER, "--erlang", &erlang],
            ]
            .map(|words| ground.command(words, "").stdout.trim().to_owned());
            for pid in &forms {
                let are_equal = format!("[{pid}, {}]", forms[1]);
                ground.expect(&["apply", PEER, "erlang", "=:=", &are_equal], "true\n");
                let in_one = format!("erlang node [{pid}]");
                ground.expect(&["apply", PEER, "-a", &in_one], &format!(":{node}\n"));
                let (request, reply) = (format!("%{{a: [{pid}]}}"), &forms[0]);
                ground.expect(
                    &["call", PEER, pid, &request],
                    &format!("%{{a: [{reply}]}}\n"),
                );
                ground.expect(&["send", PEER, pid, &format!("{{from, {pid}}}")], "");
            }
            let is_own = ":persistent_term.get(:got, nil) == {:from, Process.whereis(:it)}";
            beam.unwrap_or(&mut ground.beam)
                .wait_until(is_own, "true", LIMIT);
        }
        let node_of = |pid| ["apply", PEER, "erlang", "node", pid];
        ground.expect_failure(&node_of("[<1.2.3>]"), 2, &["does not know the pid"]);
        ground.expect_failure(&node_of("[<0.85>]"), 2, &["three numbers"]);
        ground.expect_failure(&node_of("[<0.4000000000.1>]"), 17, &["noproc"]);
        let on_all = [&node_of("[#PID<0.85.0>]")[..], &["--all"]].concat();
        ground.expect_failure(&on_all, 2, &["another process on each node"]);
        assert_eq!(ground.beam.log(), "[]");
    });
}
