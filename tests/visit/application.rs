//! `beamlink inspect` names the application's functions, its peers, and only recorded causes.

use std::process::{Command, Stdio};

use interop::{BeamNode, Otp, SpawnGuarded as _};
use serde_json::json;

use crate::harness::on_ground;
use crate::visit::ground::{COOKIE, LIMIT, PEER, Target, with_each};
use crate::visit::incidents::{assert_values, report};

#[test]
fn jobs_that_hang_are_named_by_their_own_function() {
    with_each(|ground| {
        ground.beam.value("Fixture.Incident.plant(:hanging_jobs)");
        let (status, value) = report(ground, &[PEER]);
        assert_eq!(status, Some(0), "{}", value["findings"]);
        let observation = &value["observations"][0];
        let values = &[
            ("/work/function", "Fixture.Incident.download/1"),
            ("/work/state", "socket"),
            ("/work/processes/count", "5"),
        ];
        assert_values(observation, "long_wait", values);
        let processes = &observation["work"]["processes"];
        assert!(!processes["stack"].to_string().contains("download"));
        let has_labels = ground.beam.has_feature(27, "process labels");
        let name = processes["name"].as_str().unwrap();
        assert!(
            !has_labels || name.ends_with("(job, Shop.Invoice)"),
            "{name}"
        );
        let pid = processes["example"]["pid"].as_str().unwrap();
        let text = ground.command(&["inspect", PEER, pid], "").stdout;
        assert!(
            text.contains("called from Fixture.Incident.download/1"),
            "{text}"
        );
    });
}

#[test]
fn only_the_timeouts_of_its_callers_follow_from_a_stuck_server() {
    with_each(|ground| {
        ground.beam.value("Fixture.Incident.plant(:timeouts)");
        let (_, value) = report(ground, &[PEER]);
        let [stuck, payments] = &value["findings"].as_array().unwrap()[..] else {
            panic!("{}", value["findings"]);
        };
        assert_eq!(stuck["process"]["name"], "mailer");
        let mut effects = stuck["consequences"].as_array().unwrap().iter();
        assert!(
            effects.any(|it| it["errors"]["name"] == "GenServer.call/3"),
            "{stuck}"
        );
        assert!(
            stuck.to_string().contains(", calling mailer <0."),
            "{stuck}"
        );
        assert_values(payments, "errors", &[("/errors/name", "Fixture.Incident.")]);
    });
}

#[test]
#[ignore = "system"]
fn the_nif_that_holds_much_memory_is_named() {
    with_each(|ground| {
        let streams = "for _ <- 1..1000, do: tap(:zlib.open(), &:zlib.deflateInit/1)";
        let keep = format!("Agent.start(fn -> {streams} end, timeout: :infinity)");
        ground.beam.value(&keep);
        let (_, value) = report(ground, &[PEER]);
        let observation = &value["observations"][0];
        assert_values(observation, "other_memory", &[("/origin", "zlib")]);
        let least = observation["origin_bytes"].as_u64().unwrap();
        assert!((130_000_000..280_000_000).contains(&least), "{least}");
    });
}

#[test]
fn lost_and_unanswering_peers_are_named() {
    let patient = |otp| Target::with(&otp, PEER, |it| it.erl("-kernel net_setuptime 100"));
    on_ground(Otp::chosen().and_then(patient), |mut ground| {
        let options = ["b@localhost", "c@localhost"].map(|it| ground.beam_options(it));
        let mut others = BeamNode::start_all(options.into()).unwrap();
        let beam = &mut ground.beam;
        beam.value(
            ":persistent_term.put(:b, :erpc.call(:b@localhost, Process, :whereis, [:init]))",
        );
        // Let `global` finish its exchange with the node, or it would dial the dead node again.
        beam.value(":global.sync()");
        drop(others.remove(0));
        beam.wait_until("Node.list()", "[]", LIMIT);
        // An earlier visitor is no lost peer.
        ground.command(&["ping", PEER], "");
        others[0].freeze();
        ground
            .beam
            .value("spawn(:erpc, :call, [:c@localhost, :erlang, :node, []])");
        let connecting = "for entry <- :ets.tab2list(:sys_dist), \
            elem(entry, 3) == :pending, do: elem(entry, 1)";
        ground.beam.wait_until(connecting, "[:c@localhost]", LIMIT);
        let (_, value) = report(&ground, &[PEER]);
        others[0].thaw();
        let account = &value["loads"][0]["account"];
        let nodes = json!({
            "connected": [], "connecting": ["c@localhost"], "lost": ["b@localhost"],
            "mnesia_stopped": [],
        });
        assert_eq!(account["nodes"], nodes);
        assert_values(
            &value["findings"][0],
            "blocked",
            &[("/node", "c@"), ("/is_silent", "true")],
        );
    });
}

/// The node gets its own mounts, in which the cgroup above its own is nearly full of a tmpfs.
#[test]
#[ignore = "system"]
fn a_container_is_as_full_as_the_kernel_counts() {
    const SCRIPT: &str = r#"
        mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir own || exit
        echo 0::/own >list && mount --bind list /proc/$$/cgroup || exit
        echo max >own/memory.max; echo 300000000 >memory.max; echo 295000000 >memory.current
        printf 'anon 44000000\nshmem 240000000\n' >memory.stat
        printf 'inactive_file 2000000\nactive_file 1000000\n' >>memory.stat
        printf 'slab_reclaimable 2000000\n' >>memory.stat
        printf 'MemTotal: 900000 kB\nMemAvailable: 30000 kB\n' >meminfo
        printf 'SwapTotal: 100000 kB\nSwapFree: 20000 kB\n' >>meminfo
        mount --bind meminfo /proc/meminfo || exit
        exec erl -noshell -sname full@localhost -setcookie "$0" \
            -eval 'io:put_chars("ready"), io:get_line(""), halt().'"#;
    let ground = Otp::host().and_then(|otp| Target::of(&otp, PEER));
    on_ground(ground, |ground| {
        let mut node = Command::new("unshare")
            .args(["--mount", "sh", "-c", SCRIPT, COOKIE])
            .env("ERL_EPMD_PORT", ground.epmd.port().to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn_guarded()
            .unwrap();
        std::io::Read::read_exact(node.stdout.as_mut().unwrap(), &mut [0; 5]).unwrap();
        let (_, value) = report(&ground, &["full@localhost"]);
        // This closes its stdin.
        node.wait().unwrap();
        let values = &[("/usage/count", "290000000"), ("/usage/limit", "300000000")];
        assert_values(&value["findings"][0], "memory_limit", values);
        let machine = json!({"count": 950_000 * 1024, "limit": 1_000_000 * 1024});
        assert_eq!(value["loads"][0]["account"]["machine_memory"], machine);
    });
}
