//! Faults whose cause is not where it shows.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

use interop::{Beamlink, BeamlinkOptions, Bridge, Missing, Namespace, Otp, Program};
use serde_json::Value;

use crate::doctor::ground::LIMIT;

/// The last one is for the doctor.
const HOSTS: &[&str] = &["node0", "node1", "node2", "rust0"];
const DOCTOR: usize = 3;
const COOKIE: &str = "monster_cookie";
const PORT: &str = "6789";
/// The flags with which relx starts a node if `ERL_DIST_PORT` is set.
const WITHOUT_EPMD: &[&str] = &["-start_epmd", "false", "-erl_epmd_port", PORT];

/// Runs the test on hosts without nodes, or says that it is skipped, and why.
fn on_hosts(test: impl FnOnce(&[Namespace])) {
    match Otp::host().and_then(|_| Bridge::new(HOSTS)) {
        Ok((_bridge, hosts)) => test(&hosts),
        Err(missing) => missing.skip(),
    }
}

/// Starts a node with these flags of `erl`, and waits until it runs.
fn erl(host: &Namespace, flags: &[&[&str]], env: &[(&str, &str)]) -> Program {
    let ready = ["-noinput", "-eval", "io:format(\"ready~n\")."];
    let flags = [&flags.concat()[..], &ready].concat();
    let env = [&[("HOME", "/nonexistent")], env].concat();
    let node = Program::start(Path::new("erl"), Some(host), &flags, &env);
    node.wait_line(LIMIT, |line| line == "ready");
    node
}

/// Runs `beamlink` on a host, with these variables and no others.
fn beamlink(host: &Namespace, env: &[(&str, &str)], words: &[&str]) -> Output {
    let mut command = host.command(env!("CARGO_BIN_EXE_beamlink"));
    command
        .args(words)
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .env("HOME", "/nonexistent")
        .env("RELEASE_COOKIE", COOKIE)
        .envs(env.iter().copied())
        .output()
        .unwrap()
}

/// Returns the findings of the doctor about these nodes.
fn doctor(host: &Namespace, env: &[(&str, &str)], nodes: &[&str]) -> Vec<Value> {
    let words = ["doctor", "--json", "--only", "nodes", "--only", "whole"];
    let output = beamlink(host, env, &[&words, nodes].concat());
    let text = String::from_utf8_lossy(&output.stdout);
    let report: Value = serde_json::from_str(&text).unwrap_or_else(|_| panic!("{output:?}"));
    eprintln!("{:#}", report["findings"]);
    report["findings"].as_array().unwrap().clone()
}

fn text<'a>(finding: &'a Value, key: &str) -> &'a str {
    finding[key].as_str().unwrap_or_default()
}

#[test]
#[ignore = "system"]
fn an_epmd_on_loopback_is_no_missing_one() {
    on_hosts(|hosts| {
        let flags: &[&[&str]] = &[&["-sname", "app@node0", "-setcookie", COOKIE]];
        // It starts the EPMD, which gets the variable, too.
        let _node = erl(&hosts[0], flags, &[("ERL_EPMD_ADDRESS", "127.0.0.1")]);
        let here = doctor(&hosts[0], &[], &["app@node0"]);
        assert_eq!(here[0]["code"], "epmd-down");
        assert!(text(&here[0], "seen").contains("listens on loopback only"));
        for cause in ["ERL_EPMD_ADDRESS", "epmd.socket"] {
            assert!(text(&here[0], "means").contains(cause));
        }
        let elsewhere = doctor(&hosts[DOCTOR], &[], &["app@node0"]);
        assert_eq!(elsewhere[0]["code"], "epmd-down");
        assert!(text(&elsewhere[0], "means").contains("or it listens on loopback only"));
        assert!(text(&elsewhere[0], "remedy").contains("ERL_EPMD_ADDRESS"));
    });
}

#[test]
#[ignore = "system"]
fn a_cluster_without_epmd_is_healthy() {
    on_hosts(|hosts| {
        let names = ["app@node0", "app@node1", "app@node2"];
        let start = |(host, name): (&Namespace, &&str)| {
            let meet = "[net_adm:ping(Node) || Node <- ['app@node0', 'app@node1']].";
            let flags = ["-sname", name, "-setcookie", COOKIE, "-eval", meet];
            erl(host, &[&flags, WITHOUT_EPMD], &[])
        };
        let _nodes: Vec<Program> = hosts.iter().zip(&names).map(start).collect();
        let (from, port) = (&hosts[DOCTOR], [("ERL_DIST_PORT", PORT)]);
        assert_eq!(doctor(from, &port, &names), Vec::<Value>::new());
        let pong = beamlink(from, &port, &["ping", names[1]]);
        assert!(pong.status.success(), "{pong:?}");
        let count = beamlink(
            from,
            &port,
            &["rpc", "--erlang", names[2], "length(nodes())."],
        );
        assert_eq!(String::from_utf8_lossy(&count.stdout), "2\n", "{count:?}");

        let flags = [("ERL_FLAGS", "-erl_epmd_port 6789")];
        assert_eq!(doctor(from, &flags, &names[..1]), Vec::<Value>::new());
        let found = doctor(from, &flags, &["--discover", "hosts=node1,node2"]);
        assert_eq!(found, Vec::<Value>::new());
        // The command line of the node has the port.
        assert_eq!(doctor(&hosts[0], &[], &names[..1]), Vec::<Value>::new());
        for (host, variables) in [(from, &flags[..]), (&hosts[0], &[])] {
            let pong = beamlink(host, variables, &["ping", names[0]]);
            assert!(pong.status.success(), "{pong:?}");
        }

        // Nothing says which port it is.
        let silent = beamlink(from, &[], &["ping", names[0]]);
        let said = String::from_utf8_lossy(&silent.stderr);
        assert!(said.contains("name@host=PORT"), "{said}");
        let found = doctor(from, &[], &names[..1]);
        assert!(text(&found[0], "remedy").contains("app@node0=PORT"));
        // That node says it, so the others are not blamed.
        let found = doctor(from, &[], &["app@node0=6789"]);
        assert!(found.iter().all(|finding| finding["severity"] == "hint"));

        let guest = BeamlinkOptions::new(env!("CARGO_BIN_EXE_beamlink"))
            .on(from)
            .env("HOME", "/nonexistent")
            .env("RELEASE_COOKIE", COOKIE)
            .env("ERL_DIST_PORT", PORT)
            .args(&["app@node0", "--no-gossip", "--exit-when", "3"]);
        let mut guest = Beamlink::start(guest);
        let status = guest.wait(LIMIT);
        assert!(status.is_some_and(|it| it.success()), "{}", guest.stderr());
    });
}

/// The doctor once advised to stop "that program", which was the healthy node.
#[test]
#[ignore = "system"]
fn a_node_on_the_port_of_epmd_is_not_another_program() {
    on_hosts(|hosts| {
        let flags = ["-start_epmd", "false", "-erl_epmd_port", "4369"];
        let name = ["-sname", "app@node0", "-setcookie", "another_cookie"];
        let node = erl(&hosts[0], &[&flags, &name], &[]);
        let output = beamlink(&hosts[0], &[], &["doctor", "--only", "host", "--json"]);
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(report["host"]["epmd"], "none", "{report:#}");
        assert!(!report["findings"].to_string().contains("epmd-alien"));
        assert_eq!(node.output().trim(), "ready", "the node has logged nothing");
    });
}

#[test]
#[ignore = "system"]
fn long_names_without_a_dot_are_blamed_and_not_the_right_one() {
    on_hosts(|hosts| {
        let right = format!("app@{}", hosts[2].address());
        let names = ["app@node0", "app@node1", &right];
        let start = |(host, name): (&Namespace, &&str)| {
            erl(host, &[&["-name", name, "-setcookie", COOKIE]], &[])
        };
        let _nodes: Vec<Program> = hosts.iter().zip(&names).map(start).collect();
        let found = doctor(&hosts[DOCTOR], &[], &names);
        let forms = found.iter().filter(|it| it["code"] == "name-form");
        let blamed: Vec<&Value> = forms.map(|it| &it["subject"]["node"]).collect();
        assert_eq!(blamed, names[..2]);
        assert_eq!(found[0]["code"], "name-form");
    });
}

/// On a host that is called 192.168.0.1, `erl -sname a` makes a node that nobody can find.
#[test]
#[ignore = "system"]
fn a_host_that_is_a_number_needs_a_long_name() {
    on_hosts(|hosts| {
        let found = doctor(&hosts[DOCTOR], &[], &["a@192"]);
        assert_eq!(found[0]["code"], "host-unresolved");
        assert!(text(&found[0], "remedy").contains("--name a@ADDRESS"));
    });
}

/// Writes a cookie file as OTP demands it.
fn cookie_file(folder: &Path, cookie: &str) -> String {
    let path = folder.join(".erlang.cookie");
    std::fs::write(&path, cookie).unwrap();
    std::fs::set_permissions(&path, Permissions::from_mode(0o400)).unwrap();
    path.display().to_string()
}

#[test]
#[ignore = "system"]
fn the_cookie_that_fits_is_named() {
    on_hosts(|hosts| {
        let home = tempfile::tempdir().unwrap();
        let stored = cookie_file(home.path(), "everybody_knows");
        let home = [("HOME", home.path().to_str().unwrap())];
        let quoted = format!("\"{COOKIE}\"");
        for (at, cookie, means) in [
            (0, "everybody_knows", &*stored),
            (1, &quoted, "docker run --env-file"),
        ] {
            let name = format!("app@{}", HOSTS[at]);
            let _node = erl(&hosts[at], &[&["-sname", &name, "-setcookie", cookie]], &[]);
            let found = doctor(&hosts[DOCTOR], &home, &[&name]);
            assert_eq!(found[0]["code"], "cookie-mismatch");
            assert!(text(&found[0], "means").contains(means), "{means}");
            assert!(text(&found[0], "means").contains("env RELEASE_COOKIE"));
            let told = found[0].to_string();
            assert!(!told.contains("everybody_knows") && !told.contains(COOKIE));
            let refused = beamlink(&hosts[DOCTOR], &[], &["ping", &name]);
            let said = String::from_utf8_lossy(&refused.stderr);
            assert!(said.contains("cookie from env RELEASE_COOKIE"), "{said}");
        }
    });
}

/// The boot script of OTP, as `mix release` puts one into each release.
fn boot_script() -> Result<Vec<u8>, Missing> {
    interop::installed("erl")?;
    let print = "io:put_chars(code:root_dir()), halt().";
    let root = Command::new("erl")
        .args(["-noinput", "-eval", print])
        .output();
    let root = root.unwrap().stdout;
    let script = Path::new(&*String::from_utf8_lossy(&root)).join("bin/start_clean.boot");
    Ok(std::fs::read(script).unwrap())
}

/// A release without `RELEASE_COOKIE` has the cookie that `mix release` made for it.
#[test]
#[ignore = "system"]
fn the_cookie_of_a_release_is_found_on_its_host() {
    let script = match boot_script() {
        Ok(script) => script,
        Err(missing) => return missing.skip(),
    };
    on_hosts(|hosts| {
        let folder = tempfile::tempdir().unwrap();
        let releases = folder.path().join("releases");
        std::fs::create_dir_all(releases.join("0.1.0")).unwrap();
        std::fs::write(releases.join("0.1.0/start.boot"), script).unwrap();
        std::fs::write(releases.join("COOKIE"), "made_by_mix====").unwrap();
        let start = releases.join("0.1.0/start").display().to_string();
        let flags = ["-sname", "app@node0", "-setcookie", "made_by_mix===="];
        let _release = erl(&hosts[0], &[&flags, &["-boot", &start]], &[]);
        let found = doctor(&hosts[0], &[], &["app@node0"]);
        assert_eq!(found[0]["code"], "cookie-mismatch");
        let remedy = format!("--cookie-file {}", releases.join("COOKIE").display());
        assert!(text(&found[0], "remedy").ends_with(&remedy), "{found:?}");
    });
}

#[test]
#[ignore = "system"]
fn the_node_that_cannot_resolve_its_peers_is_named() {
    on_hosts(|hosts| {
        let start = |at: usize, meet: &str| {
            let name = format!("app@{}", HOSTS[at]);
            erl(
                &hosts[at],
                &[&["-sname", &name, "-setcookie", COOKIE, "-eval", meet]],
                &[],
            )
        };
        let _nodes = [
            start(0, "ok."),
            start(1, "pong = net_adm:ping(app@node0)."),
            start(2, "ok."),
        ];
        let (names, table) = (["app@node0", "app@node2"], hosts[2].hosts());
        let apart = doctor(&hosts[DOCTOR], &[], &names);
        assert_eq!(apart[0]["code"], "partitioned");
        assert!(text(&apart[0], "remedy").contains("nothing tells them to connect"));
        assert!(
            apart
                .iter()
                .all(|finding| !finding.to_string().contains("firewall"))
        );

        hosts[2].set_hosts("");
        let found = doctor(&hosts[DOCTOR], &[], &names);
        assert_eq!(found[0]["code"], "host-unresolved");
        assert_eq!(found[0]["subject"]["node"], "app@node2");
        hosts[2].set_hosts(&table);
        assert_eq!(
            doctor(&hosts[DOCTOR], &[], &names),
            apart,
            "nothing has changed"
        );

        // Only the doctor cannot resolve node1.
        hosts[DOCTOR].set_hosts(&table.replace("node1", "other"));
        let found = doctor(&hosts[DOCTOR], &[], &names[..1]);
        assert_eq!(found.len(), 1);
        assert_eq!(
            [&found[0]["code"], &found[0]["severity"]],
            ["host-unresolved", "hint"]
        );
    });
}
