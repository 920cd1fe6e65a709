//! Every example does what it is there for, among real BEAMs.

use std::path::PathBuf;
use std::time::Duration;

use interop::{BeamNode, BeamOptions, Bridge, Epmd, EventStore, Missing, Namespace, Otp, Program};

use crate::eventstore::sides::IS_SETTLED;
use crate::harness::{EPMD_PORT, Loopback, Network, on_ground};

/// Ten times and more what anything here takes.
const LIMIT: Duration = Duration::from_secs(20);
const COOKIE: &str = "examples";
const APP: &str = "app@localhost";
/// The name of each example.
const RUST: &str = "zz_maint_example@localhost";

/// A BEAM, and an example that is connected to it.
struct Example {
    beam: BeamNode,
    example: Program,
    host: Loopback,
}

impl Example {
    fn new(example: &str, env: &[(&str, &str)], args: &[&str]) -> Result<Example, Missing> {
        let host = Loopback::new(&Otp::host()?, COOKIE, LIMIT)?;
        let beam = BeamNode::start(host.beam_options(APP))?;
        let port = host.epmd.port().to_string();
        let env = [&[("RELEASE_COOKIE", COOKIE), ("ERL_EPMD_PORT", &port)], env].concat();
        let example = Program::start(&built(example), None, &[&[RUST], args].concat(), &env);
        example.wait_line(LIMIT, |line| line == format!("{RUST} is up"));
        Ok(Example {
            beam,
            example,
            host,
        })
    }

    /// Ends the BEAM, and starts another one with its name.
    fn restart_beam(mut self) -> Example {
        self.beam.stop();
        self.beam = BeamNode::start(self.host.beam_options(APP)).unwrap();
        self
    }

    #[track_caller]
    fn ask(&mut self, expression: &str) -> String {
        self.beam.value(&format!("rust = :{RUST:?}; {expression}"))
    }

    #[track_caller]
    fn expect(&mut self, expression: &str, expected: &str) {
        assert_eq!(self.ask(expression), expected, "{expression}");
    }

    /// Waits until the value is this.
    #[track_caller]
    fn expect_soon(&mut self, expression: &str, expected: &str) {
        let expression = format!("rust = :{RUST:?}; {expression}");
        self.beam.wait_until(&expression, expected, LIMIT);
    }

    /// The example leaves on SIGINT, and the BEAM has logged nothing.
    #[track_caller]
    fn end(mut self) {
        assert_eq!(self.beam.log(), "[]");
        let said = self.example.output();
        let status = self.example.interrupt(LIMIT);
        assert!(
            status.is_some_and(|status| status.success()),
            "{status:?} {said}"
        );
        self.beam.wait_until("Node.list()", "[]", LIMIT);
    }
}

/// `cargo test` builds the examples before it runs anything; `cargo test --tests` does not.
pub(crate) fn built(example: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_BIN_EXE_beamlink"));
    let path = path.with_file_name("examples").join(example);
    assert!(
        path.exists(),
        "run cargo build --examples: there is no {}",
        path.display()
    );
    path
}

#[test]
#[ignore = "system"]
fn gen_server_is_a_store_that_elixir_uses() {
    on_ground(Example::new("gen_server", &[], &[]), |mut ground| {
        ground.expect("Node.connect(rust)", "true");
        let call = |request: &str| format!("GenServer.call({{:store, rust}}, {request})");
        ground.expect(&call("{:fetch, :colour}"), ":error");
        ground.expect(&call("{:put, :colour, \"red\"}"), ":ok");
        ground.expect(&call("{:fetch, :colour}"), "{:ok, \"red\"}");
        // Any term is a key, and a value.
        ground.expect(&call("{:put, %{any: [1, 1.5]}, self()}"), ":ok");
        ground.expect(
            &format!(
                "{{:ok, pid}} = {}; is_pid(pid)",
                call("{:fetch, %{any: [1, 1.5]}}")
            ),
            "true",
        );
        ground.expect(
            "GenServer.cast({:store, rust}, {:delete, %{any: [1, 1.5]}})",
            ":ok",
        );
        ground.expect(&call(":size"), "1");
        // A timer ends an entry, and not the one that took its place.
        ground.expect(&call("{:put_for, :token, 1, 50}"), ":ok");
        ground.expect(&call("{:put_for, :colour, 2, 50}"), ":ok");
        ground.expect(&call("{:put, :colour, :blue}"), ":ok");
        ground.expect_soon(&call("{:fetch, :token}"), ":error");
        ground.expect("Process.sleep(50)", ":ok");
        ground.expect(&call("{:fetch, :colour}"), "{:ok, :blue}");
        ground.expect(":sys.get_state({:store, rust})", "[colour: :blue]");
        ground.expect("GenServer.cast({:store, rust}, {:delete, :colour})", ":ok");
        ground.expect(&call(":size"), "0");
        // It ends, and is there again.
        ground.expect(&call("{:put, 1, 1}"), ":ok");
        ground.expect(
            "ref = Process.monitor({:store, rust}); :sys.terminate({:store, rust}, :boom); receive do {:DOWN, ^ref, _, _, r} -> r end",
            ":boom",
        );
        ground.expect_soon(
            &format!("try do {} catch :exit, _ -> :away end", call(":size")),
            "0",
        );
        ground.end();
    });
}

#[test]
#[ignore = "system"]
fn supervised_server_outlives_the_node_that_it_calls() {
    let ground = Example::new("supervised_server", &[], &[APP]);
    on_ground(ground, |mut ground| {
        let get = "GenServer.call({:cache, rust}, {:get, :colour})";
        let state = ":sys.get_state({:cache, rust})";
        // It answers each call with its request.
        let store = "{:ok, store} = GenServer.start(Fixture.Echo, [], name: :store)";
        ground.expect_soon("Node.ping(rust)", ":pong");
        ground.expect(&format!("{store}; {get}"), "{:ok, {:fetch, :colour}}");
        ground.expect(
            &format!(":sys.suspend(:store); value = {get}; :sys.resume(:store); value"),
            "{:ok, {:fetch, :colour}}",
        );
        // The cache notices the end of the store, and of its node.
        ground.expect("Process.exit(Process.whereis(:store), :kill)", "true");
        ground.expect_soon(state, "[]");
        ground.expect(&format!("{get} |> elem(0)"), ":error");
        ground.expect(&format!("{store}; {get} |> elem(0)"), ":ok");
        ground = ground.restart_beam();
        ground.expect_soon("Node.ping(rust)", ":pong");
        ground.expect_soon(state, "[]");
        ground.expect(&format!("{store}; {get} |> elem(0)"), ":ok");
        // The supervisor starts the cache again.
        ground.expect("GenServer.stop({:cache, rust}, :shutdown)", ":ok");
        ground.expect_soon("Supervisor.count_children({:caches, rust}).active", "1");
        ground.expect(&format!("{get} |> elem(0)"), ":ok");
        ground.end();
    });
}

#[test]
#[ignore = "system"]
fn push_to_liveview_updates_the_subscribers_of_the_endpoint() {
    let ground = Example::new("push_to_liveview", &[], &[]);
    on_ground(ground, |mut ground| {
        ground.expect("Fixture.PubSub.start(MyApp.PubSub, 1)", ":ok");
        ground.expect("Fixture.PubSub.listen(MyApp.PubSub, \"service\")", ":ok");
        ground.expect("Node.connect(rust)", "true");
        let is_update = "match?([%{event: \"status\", payload: %{nodes: 1, seconds: _}} | _], \
            Fixture.PubSub.heard(\"service\"))";
        ground.expect_soon(is_update, "true");
        ground.end();
    });
}

#[test]
#[ignore = "system"]
fn react_to_events_answers_each_order_by_an_invoice() {
    let ground = Example::new("react_to_events", &[], &[]);
    on_ground(ground, |mut ground| {
        ground.expect("Fixture.PubSub.start(MyApp.PubSub, 1)", ":ok");
        ground.expect("Fixture.PubSub.listen(MyApp.PubSub, \"invoices\")", ":ok");
        ground.expect("Node.connect(rust)", "true");
        let members = "length(:pg.get_members(Phoenix.PubSub, MyApp.PubSub.Adapter))";
        ground.expect_soon(members, "2");
        let order = "{:order_placed, %{id: 7, cents: 4200}}";
        ground.expect(
            &format!("Fixture.PubSub.broadcast(MyApp.PubSub, \"orders\", {order})"),
            ":ok",
        );
        let heard = "Fixture.PubSub.heard(\"invoices\") == [{:invoice, 7, \"42.00\"}]";
        ground.expect_soon(heard, "true");
        ground.end();
    });
}

#[test]
#[ignore = "system"]
fn rpc_function_answers_as_a_module_of_elixir_would() {
    on_ground(Example::new("rpc_function", &[], &[]), |mut ground| {
        ground.expect("Node.connect(rust)", "true");
        ground.expect(
            ":erpc.call(rust, Text, :words, [\"to be or not to be\"])",
            "%{\"be\" => 2, \"not\" => 1, \"or\" => 1, \"to\" => 2}",
        );
        ground.expect(":rpc.call(rust, Text, :ratio, [\"42\", \"7\"])", "6");
        ground.expect(
            "try do :erpc.call(rust, Text, :ratio, [\"1\", \"0\"]) rescue error -> error.__struct__ end",
            "ErlangError",
        );
        ground.expect(
            "try do :erpc.call(rust, Text, :ratio, [\"1\", \"zero\"]) rescue error -> elem(error.original, 1) end",
            "{:rust_error, \"invalid digit found in string\"}",
        );
        ground.expect(
            "\"127.0.0.1\" in :erpc.call(rust, Text, :resolve, [\"localhost\", 80])",
            "true",
        );
        ground.expect(
            "match?({:badrpc, {:EXIT, {:undef, _}}}, :rpc.call(rust, File, :cwd, []))",
            "true",
        );
        ground.end();
    });
}

#[test]
#[ignore = "system"]
fn metrics_hears_how_processes_of_elixir_end() {
    on_ground(Example::new("metrics", &[], &[]), |mut ground| {
        ground.expect("Node.connect(rust)", "true");
        ground.expect(
            "for reason <- [:normal, :normal, {:shutdown, :tired}] do \
               pid = spawn(fn -> receive do :end -> exit(reason) end end); \
               GenServer.cast({:metrics, rust}, {:watch, \"worker\", pid}); \
               _ = GenServer.call({:metrics, rust}, :snapshot); send(pid, :end) end; \
             GenServer.cast({:metrics, rust}, {:watch, \"worker\", Process.whereis(:counter)}); \
             GenServer.cast({:metrics, rust}, {:watch, \"gone\", spawn(fn -> :ok end) |> tap(fn pid -> ref = Process.monitor(pid); receive do {:DOWN, ^ref, _, _, _} -> :ok end end)})",
            ":ok",
        );
        let expected = "%{\"gone\" => %{alive: 0, ended: %{\"noproc\" => 1}}, \
            \"worker\" => %{alive: 1, ended: %{\"normal\" => 2, \"shutdown\" => 1}}}";
        ground.expect_soon("GenServer.call({:metrics, rust}, :snapshot)", expected);
        ground.expect(":rpc.call(rust, Metrics, :snapshot, [])", expected);
        // The loss of the node is the end of its processes, as it is for an Elixir monitor.
        ground.expect("Node.disconnect(rust)", "true");
        ground.expect_soon("Node.ping(rust)", ":pong");
        ground.expect_soon(
            "GenServer.call({:metrics, rust}, :snapshot)[\"worker\"][:ended][\"noconnection\"]",
            "1",
        );
        ground.end();
    });
}

#[test]
#[ignore = "system"]
fn probe_shows_the_nodes_as_they_come_and_go() {
    let ground = Example::new("probe", &[("PROBE_SECONDS", "1")], &[APP]);
    on_ground(ground, |mut ground| {
        ground.expect_soon("Node.ping(rust)", ":pong");
        let probe = &ground.example;
        probe.wait_line(LIMIT, |line| line == "nodeup app@localhost");
        probe.wait_line(LIMIT, |line| {
            let words: Vec<_> = line.split_whitespace().collect();
            words == ["node", "run", "queue", "memory", "processes"]
        });
        let row = probe.wait_line(LIMIT, |line| line.starts_with(APP) && line.contains("MiB"));
        let [_, queue, memory, "MiB", processes] = row.split_whitespace().collect::<Vec<_>>()[..]
        else {
            panic!("{row}");
        };
        assert!(queue.parse::<u64>().is_ok(), "{row}");
        // No BEAM has less than 10 MiB.
        assert!((10..1000).contains(&memory.parse().unwrap()), "{row}");
        assert!((30..1000).contains(&processes.parse().unwrap()), "{row}");
        assert_eq!(ground.beam.log(), "[]");
        ground.beam.stop();
        ground
            .example
            .wait_line(LIMIT, |line| line.starts_with("nodedown app@localhost"));
    });
}

/// Runs on a host of its own, because every node on the same network would hear its gossip.
/// The cluster has long names, which the program must learn from a heartbeat.
#[test]
#[ignore = "system"]
fn service_joins_from_an_env_file_with_its_server_ready() {
    let source = include_str!("../examples/from_env_file.rs")
        .split_once("\n\n")
        .unwrap()
        .1;
    for page in [
        include_str!("../README.md"),
        include_str!("../docs/LIBRARY.md"),
    ] {
        assert!(page.contains(source) && source.lines().count() <= 20);
    }
    let joined = Bridge::new(&["node0", "rust"]).and_then(|(_bridge, hosts)| {
        let epmd = Epmd::start(4369, Some(&hosts[0]))?;
        let options = BeamOptions::new(&Otp::host()?, "app@172.20.0.2", COOKIE, epmd.port());
        let mut beam = BeamNode::start(options.on(&hosts[0]).env("FIXTURE_GOSSIP", "on"))?;
        beam.value(
            "parent = self(); spawn(fn -> :net_kernel.monitor_nodes(true); \
             send(parent, :ready); receive do {:nodeup, it} -> \
             :persistent_term.put(:doubled, GenServer.call({:double, it}, 2)) end end); \
             receive do: (:ready -> :ok)",
        );
        let folder = tempfile::tempdir().unwrap();
        let file = format!("\u{feff}RELEASE_COOKIE=\"{COOKIE}\"\r\nBEAMLINK_STATE_DIR=none\r\n");
        std::fs::write(folder.path().join(".env.cluster"), file).unwrap();
        let program = built("from_env_file");
        let words = [
            "-C",
            folder.path().to_str().unwrap(),
            program.to_str().unwrap(),
        ];
        let service = Program::start("env".as_ref(), Some(&hosts[1]), &words, &[]);
        service.wait_line(LIMIT, |line| {
            line.starts_with("app@172.20.0.2 runs Elixir 1.")
        });
        beam.wait_until(":persistent_term.get(:doubled, nil)", "4", LIMIT);
        assert_eq!(
            beam.value("Node.list()"),
            r#"[:"zz_maint_beamlink@172.20.0.3"]"#
        );
        assert_eq!(beam.log(), "[]");
        Ok(())
    });
    if let Err(missing) = joined {
        missing.skip();
    }
}

#[test]
#[ignore = "system"]
fn the_second_instance_of_the_singleton_takes_over() {
    let source = include_str!("../examples/singleton.rs").split_once("\n\n");
    assert!(include_str!("../docs/LIBRARY.md").contains(source.unwrap().1));
    let host = Otp::chosen().and_then(|otp| Loopback::new(&otp, COOKIE, LIMIT));
    on_ground(host, |host| {
        let mut beams = host.beams(&["app", "other"]);
        beams[1].value("Node.connect(:app@localhost) and :global.sync()");
        let port = host.epmd.port().to_string();
        let names = ["zz_maint_one@localhost", "zz_maint_two@localhost"];
        let mut instances = Vec::from(names.map(|name| {
            let env = [
                ("RELEASE_COOKIE", COOKIE),
                ("ERL_EPMD_PORT", &port),
                ("BEAMLINK_NO_GOSSIP", "true"),
                ("BEAMLINK_STATE_DIR", "none"),
                ("BEAMLINK_PEER", APP),
                ("BEAMLINK_NAME", name),
            ];
            (name, Program::start(&built("singleton"), None, &[], &env))
        }));
        for (_, instance) in &instances {
            instance.wait_line(LIMIT, |line| line == "joined 2 members");
        }
        let holder = "with pid when is_pid(pid) <- :global.whereis_name(:double), do: node(pid)";
        while !instances.is_empty() {
            let running = Vec::from_iter(instances.iter().map(|(name, _)| *name)).join(" ");
            beams[1].wait_until(&format!("({holder}) in ~w({running})a"), "true", LIMIT);
            assert_eq!(
                beams[1].value("GenServer.call({:global, :double}, 21)"),
                "42"
            );
            let holder = beams[1].value(holder);
            let at = instances
                .iter()
                .position(|(name, _)| holder.ends_with(name));
            let (_, instance) = instances.remove(at.unwrap());
            assert!(
                instance
                    .terminate(LIMIT)
                    .is_some_and(|status| status.success())
            );
        }
    });
}

#[test]
#[ignore = "long"]
fn service_serves_three_exesdb_nodes_through_a_restart() {
    const ON_NODEUP: &str = "spawn(fn -> :net_kernel.monitor_nodes(true); \
        it = :zz_maint_beamlink@rust; it in Node.list() or (receive do {:nodeup, ^it} -> 1 end); \
        :persistent_term.put(:doubled, GenServer.call({:double, it}, 2)) end)";
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/interop/ex-esdb");
    let served = Otp::chosen().and_then(|otp| {
        let network = Network::of(otp, &["node0", "node1", "node2", "rust"])?.with_epmds(3)?;
        let options = BeamOptions::new(&network.otp, "", "reg_greenhouse_clique", EPMD_PORT)
            .erl("-phoenix_pubsub name ex_esdb_system")
            .env("EX_ESDB_CLUSTER_SECRET", "dev_cluster_secret_2025")
            .env("EX_ESDB_GOSSIP_MULTICAST_ADDR", "255.255.255.255");
        let mut store = EventStore::start_on(&network.hosts[..3], options)?;
        store
            .members
            .iter_mut()
            .for_each(|it| drop(it.value(ON_NODEUP)));
        let start = |program: &str, words: &[&str]| {
            let script = "hostname rust && cd \"$0\" && BEAMLINK_STATE_DIR=none exec \"$@\"";
            let words = [&["--uts", "sh", "-c", script, folder, program], words].concat();
            Program::start("unshare".as_ref(), Some(&network.hosts[3]), &words, &[])
        };
        let service = start(built("from_env_file").to_str().unwrap(), &[]);
        service.wait_line(3 * LIMIT, |line| line.contains(" runs Elixir 1."));
        let is_served = |member: &mut BeamNode| {
            member.wait_until(":persistent_term.get(:doubled, nil)", "4", 3 * LIMIT);
        };
        store.members.iter_mut().for_each(is_served);
        // A young ExESDB node may still replace its replica, so the doctor says "starting".
        for member in &mut store.members {
            member.wait_until(IS_SETTLED, "true", 3 * LIMIT);
        }
        for (words, end) in [
            (&["ping", "zz_maint_beamlink@rust"][..], "pong"),
            (&["doctor"], "healthy: "),
        ] {
            let words = [words, &["--env-file", ".env.cluster"]].concat();
            let command = start(env!("CARGO_BIN_EXE_beamlink"), &words);
            command.wait_line(3 * LIMIT, |line| line.contains(end));
        }
        drop(store.members.pop());
        let mut again = store.boot(2, &network.hosts[2])?;
        again.value(ON_NODEUP);
        is_served(&mut again);
        let calls = std::cell::Cell::new(0);
        service.wait_line(LIMIT, |line| {
            calls.set(calls.get() + u8::from(line.starts_with("ex_esdb@node2 runs Elixir 1.")));
            calls.get() == 2
        });
        let output = service.output();
        assert_eq!(output.matches(" runs Elixir 1.").count(), 4, "{output}");
        interop::used(match store.is_real() {
            true => "the real ExESDB",
            false => "our stand-in for ExESDB",
        });
        Ok(())
    });
    if let Err(missing) = served {
        missing.skip();
    }
}

#[test]
#[ignore = "system"]
fn join_is_found_by_gossip() {
    let joined = Bridge::new(&["node0"]).and_then(|(_bridge, hosts)| {
        let host = &hosts[0];
        let epmd = Epmd::start(4369, Some(host))?;
        let options = BeamOptions::new(&Otp::host()?, "app@node0", COOKIE, epmd.port());
        let mut beam = BeamNode::start(options.on(host).env("FIXTURE_GOSSIP", "on"))?;
        let env = [("RELEASE_COOKIE", COOKIE)];
        let join = Program::start(
            &built("join"),
            Some(host),
            &["zz_maint_example@node0"],
            &env,
        );
        beam.wait_until("Node.list()", "[:zz_maint_example@node0]", LIMIT);
        join.wait_line(LIMIT, |line| {
            line.starts_with("nodeup app@node0; connected: [")
        });
        assert_eq!(beam.log(), "[]");
        Ok(())
    });
    if let Err(missing) = joined {
        missing.skip();
    }
}

/// The cookie of `docs/TUTORIAL.md`.
const TUTORIAL_COOKIE: &str = "clique";

#[test]
#[ignore = "system"]
fn the_server_of_the_tutorial_answers_as_shown() {
    let page = include_str!("../docs/TUTORIAL.md");
    let example = include_str!("../examples/counter.rs");
    let (_, program) = example.split_once("\n\n").unwrap();
    assert!(
        page.contains(program),
        "examples/counter.rs and the program in docs/TUTORIAL.md differ"
    );
    let hosts = Bridge::new(&["node0"]);
    on_ground(hosts, |(_bridge, hosts)| {
        let host = &hosts[0];
        let (_epmd, mut beam) = match tutorial(host) {
            Ok(nodes) => nodes,
            Err(missing) => return missing.skip(),
        };
        let counter = Program::start(&built("counter"), Some(host), &[], &[]);
        beam.wait_until("Node.ping(:zz_maint_counter@localhost)", ":pong", LIMIT);
        let whereis = ":rpc.call(:zz_maint_counter@localhost, :erlang, :whereis, [:counter])";
        beam.wait_until(&format!("is_pid({whereis})"), "true", LIMIT);
        let mut session = page
            .lines()
            .skip_while(|line| *line != "## 4. Call it from Elixir");
        let mut variables = "";
        let mut answered = 0;
        while let Some(line) = session.next() {
            let expression = line.strip_prefix("iex(app@localhost)");
            let Some((_, expression)) = expression.and_then(|rest| rest.split_once("> ")) else {
                continue;
            };
            if expression.starts_with("counter = ") {
                variables = expression;
                continue;
            }
            let answer = beam.value(&format!("{variables}; {expression}"));
            assert_eq!(Some(answer.as_str()), session.next(), "{expression}");
            answered += 1;
        }
        assert_eq!(answered, 2);
        let status = counter.interrupt(LIMIT);
        assert!(status.is_some_and(|status| status.success()), "{status:?}");
    });
}

/// The Elixir node of the tutorial, with EPMD at its usual port.
fn tutorial(host: &Namespace) -> Result<(Epmd, BeamNode), Missing> {
    let epmd = Epmd::start(4369, Some(host))?;
    let options = BeamOptions::new(&Otp::host()?, APP, TUTORIAL_COOKIE, epmd.port());
    Ok((epmd, BeamNode::start(options.on(host))?))
}
