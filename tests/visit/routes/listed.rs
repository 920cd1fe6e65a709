//! `--all` reaches the nodes that the first node lists, and not their namesakes on our host.

use std::path::Path;
use std::process::Command;
use std::time::UNIX_EPOCH;

use interop::{Namespace, Program};

use super::{BINARY, COOKIE, HOSTS, erl, on_hosts, run, start, who};
use crate::visit::beside::expect;
use crate::visit::ground::{LIMIT, Said, signal};

/// Returns the command of [`who`] for `node` and all nodes that it lists.
fn who_on_all(host: &Namespace, node: &str) -> Command {
    let mut command = who(host, node);
    command.arg("--all").env("RELEASE_COOKIE", COOKIE);
    command
}

/// Returns how many nodes have answered on web1, and how many on web2.
fn answers_by_host(said: &Said) -> [usize; 2] {
    ["on web1", "on web2"].map(|host| said.stdout.matches(host).count())
}

/// Lets each of the two hosts resolve `db.test` to its own address.
fn resolve_db_to_each_host(web1: &Namespace, web2: &Namespace) {
    web1.set_hosts(&format!("{HOSTS}172.20.0.2 db.test\n"));
    web2.set_hosts(&format!("{HOSTS}172.20.0.3 db.test\n"));
}

#[test]
#[ignore = "system"]
fn a_listed_name_means_what_it_means_on_the_host_of_its_node() {
    on_hosts(|web1, web2| {
        // For web2 alone, `db` is web2. Each peer of its `app` has a namesake on web1.
        resolve_db_to_each_host(web1, web2);
        let names = ["-name near@127.0.0.1", "-name db@db.test"];
        let _namesakes = names.map(|name| erl(web1, name));
        let mut peers = Vec::from(names.map(|name| erl(web2, name)));
        let port = "-kernel inet_dist_listen_min 9001";
        let line = format!("erl -setcookie {COOKIE} -name app@web2.prod.test {port}");
        let code = "[pong, pong] = [net_adm:ping(N) || N <- ['near@127.0.0.1', 'db@db.test']]";
        let _app = start(web2, &line, code);
        for count in [3, 2] {
            for name in ["app@web2.prod.test", "app@172.20.0.3", "app=web2:9001"] {
                let said = expect(&mut who_on_all(web1, name), 0, "app@");
                assert_eq!(answers_by_host(&said), [0, count], "{said:?}");
            }
            peers.pop();
            let gone = ["rpc", "app", "--erlang", "timer:sleep(200)."];
            expect(&mut run(web2, BINARY, &gone), 0, "ok");
        }
    });
}

/// Starts the node `name` with the given creation, which must exceed the current Unix time. EPMD
/// takes a name's first creation from the clock, and adds one at each further registration.
fn with_creation(host: &Namespace, name: &str, creation: u64) -> Program {
    let code = format!(
        "(fun Start() -> net_kernel:stop(), net_kernel:start(['{name}', longnames]), \
            erlang:system_info(creation) =:= {creation} orelse Start() end)()"
    );
    start(host, &format!("erl -setcookie {COOKIE}"), &code)
}

/// Nodes that start in the same second on two hosts have the same creation.
#[test]
#[ignore = "system"]
fn a_namesake_with_the_same_creation_is_not_taken_for_the_listed_node() {
    on_hosts(|web1, web2| {
        resolve_db_to_each_host(web1, web2);
        let _app = erl(web2, "-name app@web2.prod.test");
        let _epmd = erl(web1, "-name other@web1.prod.test");
        let _pairs = ["near@127.0.0.1", "db@db.test"].map(|name| {
            // Choose a creation that still exceeds the Unix time after both nodes have started.
            let creation = (UNIX_EPOCH.elapsed().unwrap() + 2 * LIMIT).as_secs();
            [web1, web2].map(|host| with_creation(host, name, creation))
        });
        let code = "[net_adm:ping(N) || N <- ['near@127.0.0.1', 'db@db.test']].";
        let mut ping = run(web2, BINARY, &["rpc", "app", "--erlang", code]);
        expect(&mut ping, 0, "[pong,pong]");
        let said = expect(&mut who_on_all(web1, "app@web2.prod.test"), 0, "app@");
        assert_eq!(answers_by_host(&said), [0, 3], "{said:?}");
    });
}

#[test]
#[ignore = "system"]
fn a_listed_node_behind_nat_is_reached_by_its_name() {
    on_hosts(|web1, web2| {
        // As behind NAT, web1 has no route to the address that web2 knows for `inner.test`.
        for (host, route) in [
            (web1, "route add unreachable 10.9.9.9"),
            (web2, "route add local 10.9.9.9 dev lo"),
        ] {
            let status = host.command("ip").args(route.split(' ')).status();
            assert!(status.unwrap().success());
        }
        web1.set_hosts(&format!("{HOSTS}172.20.0.3 inner.test\n"));
        web2.set_hosts(&format!("{HOSTS}10.9.9.9 inner.test\n"));
        let line = format!("erl -setcookie {COOKIE} -name app@web2.prod.test");
        let code = "spawn(fun() -> net_kernel:monitor_nodes(true), \
                    receive {nodeup, 'zz@inner.test'} -> io:format(\"listed~n\") end end)";
        let app = start(web2, &line, code);
        let line = format!("erl -setcookie {COOKIE} -name db@inner.test");
        let _db = start(web2, &line, "pong = net_adm:ping('app@web2.prod.test')");
        let join = ["join", "app@web2.prod.test", "--name", "zz@inner.test"];
        let join = [&join[..], &["--cookie", COOKIE, "--no-gossip"]].concat();
        let _guest = Program::start(Path::new(BINARY), Some(web2), &join, &[]);
        app.wait_line(LIMIT, |line| line == "listed");
        let mut all = who_on_all(web1, "app@web2.prod.test");
        let said = expect(&mut all, 0, "db@inner.test on web2");
        assert!(said.stderr.contains("zz@inner.test: skipped"), "{said:?}");
    });
}

/// Forwards the port 9000 of loopback to the port 9001 of web2, as `ssh -L` does.
const FORWARD: &str = "Copy = fun Copy(From, To) -> \
        case gen_tcp:recv(From, 0) of \
            {ok, Data} -> gen_tcp:send(To, Data), Copy(From, To); _ -> gen_tcp:close(To) end end, \
    {ok, Port} = gen_tcp:listen(9000, [binary, {active, false}]), \
    gen_tcp:controlling_process(Port, spawn(fun Accept() -> \
        {ok, A} = gen_tcp:accept(Port), \
        {ok, B} = gen_tcp:connect(\"web2\", 9001, [binary, {active, false}]), \
        spawn(fun() -> Copy(A, B) end), spawn(fun() -> Copy(B, A) end), Accept() end))";

#[test]
#[ignore = "system"]
fn a_listed_node_that_cannot_be_compared_is_not_taken_for_its_namesake() {
    on_hosts(|web1, web2| {
        // web2 cannot resolve `box.test`, and its `near` freezes.
        web1.set_hosts(&format!("{HOSTS}127.0.0.1 box.test\n"));
        let names = ["near@127.0.0.1", "w@box.test", "app@web1.prod.test"];
        let _namesakes = names.map(|name| erl(web1, &format!("-name {name}")));
        let _forwarder = start(web1, "erl", FORWARD);
        let _app = erl(
            web2,
            "-name app@web2.prod.test -kernel inet_dist_listen_min 9001",
        );
        let peers = ["near@127.0.0.1", "w@box.test"].map(|name| {
            let line = format!("erl -setcookie {COOKIE} -name {name} -connect_all false");
            let code = "pong = net_adm:ping('app@web2.prod.test'), \
                        io:format(\"pid ~s~n\", [os:getpid()])";
            start(web2, &line, code)
        });
        let pid = peers[0].wait_line(LIMIT, |line| line.starts_with("pid "));
        signal(pid["pid ".len()..].parse().unwrap(), "STOP");
        let mut all = who_on_all(web1, "app=9000");
        let said = expect(&mut all, 16, "lists this node, but got no answer from it");
        assert_eq!(answers_by_host(&said), [0, 1], "{said:?}");
        assert_eq!(said.stderr.matches("use --via").count(), 1, "{said:?}");
    });
}

/// Starts `app` on web2 at the port 9001, and `db` beside it under `name`.
fn pair_on(web2: &Namespace, name: &str) -> [Program; 2] {
    let app = erl(
        web2,
        "-name app@web2.prod.test -kernel inet_dist_listen_min 9001",
    );
    let line = format!("erl -setcookie {COOKIE} -name {name}");
    [
        app,
        start(web2, &line, "pong = net_adm:ping('app@web2.prod.test')"),
    ]
}

/// One Compose stack has the same addresses on a server and on a laptop.
#[test]
#[ignore = "system"]
fn a_namesake_at_the_same_address_gets_no_code() {
    on_hosts(|web1, web2| {
        for host in [web1, web2] {
            let route = ["route", "add", "local", "10.9.9.9", "dev", "lo"];
            assert!(host.command("ip").args(route).status().unwrap().success());
        }
        web2.set_hosts(&format!("{HOSTS}10.9.9.9 db.test\n"));
        let (_copy, _pair) = (erl(web1, "-name db@db.test"), pair_on(web2, "db@db.test"));
        for line in ["", "10.9.9.9 db.test\n"] {
            web1.set_hosts(&format!("{HOSTS}{line}"));
            let said = expect(&mut who_on_all(web1, "app=web2:9001"), 13, "use --via");
            assert_eq!(answers_by_host(&said), [0, 1], "{said:?}");
        }
    });
}

#[test]
#[ignore = "system"]
fn finding_the_listed_nodes_reads_no_process_of_the_first() {
    const PROCESSES: u64 = 20_000;
    on_hosts(|web1, web2| {
        let _pair = pair_on(web2, "db@web1.staging.test");
        let on_app = |code: &str| {
            let mut command = run(web2, BINARY, &["rpc", "app", "--erlang", code]);
            expect(&mut command, 0, "");
        };
        let apply = |words: &[&str]| {
            let mut command = run(web1, BINARY, &["apply", "app@web2.prod.test", "erlang"]);
            expect(command.args(words).env("RELEASE_COOKIE", COOKIE), 0, "").stdout
        };
        let reductions = || {
            let answer = apply(&["statistics", "[:exact_reductions]"]);
            answer[1..answer.find(',').unwrap()].parse::<u64>().unwrap()
        };
        on_app(&format!(
            "[spawn(timer, sleep, [infinity]) || _ <- lists:seq(1, {PROCESSES})], \
             inet:getaddr(\"web1\", inet)."
        ));
        let before = reductions();
        assert_eq!(apply(&["node", "[]", "--all"]).lines().count(), 2);
        let work = reductions() - before;
        assert!(work < PROCESSES, "{work} reductions");
    });
}

#[test]
#[ignore = "system"]
fn a_silent_first_node_is_named_and_no_namesake_is_blamed() {
    on_hosts(|web1, web2| {
        let stall = "nomatch =:= binary:match(Data, <<\"time_offset\">>) \
                     orelse timer:sleep(infinity), gen_tcp:send";
        let _forwarder = start(web1, "erl", &FORWARD.replace("gen_tcp:send", stall));
        let _pair = pair_on(web2, "db@172.20.0.3");
        let mut all = who_on_all(web1, "app=9000");
        all.args(["--timeout", "8s"]);
        let said = expect(&mut all, 16, "app@web2.prod.test did not answer when asked");
        assert!(!said.stderr.contains("another node"), "{said:?}");
        assert!(!said.stdout.contains("db@"), "{said:?}");
    });
}
