//! Beside a node, commands and `connect` need neither its name nor its cookie.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use beamlink::node::ConnectError;
use beamlink::probe::Probe;
use futures_util::future::join_all;

use crate::visit::ground::{PEER, Said, Target, beamlink, with_each_named, with_one};

/// Returns the command without a cookie. The EPMD tells our nodes from those of other tests.
pub(super) fn bare(ground: &Target, words: &[&str]) -> Command {
    let mut command = beamlink(ground.epmd.port(), words);
    command
        .env_remove("RELEASE_COOKIE")
        .env("PATH", std::env::var_os("PATH").unwrap());
    command
}

#[track_caller]
pub(super) fn expect(command: &mut Command, status: i32, part: &str) -> Said {
    let said = Said::of(&command.output().unwrap());
    let has_part = said.stdout.contains(part) || said.stderr.contains(part);
    assert!(
        said.status == Some(status) && has_part,
        "{command:?}: {part:?}: {said:?}"
    );
    said
}

#[test]
fn the_only_node_is_taken_and_several_are_listed() {
    with_one(|ground| {
        let found = "found app@localhost, and connected with the cookie from the running node";
        for words in [
            &["inspect", "--tree"][..],
            &["top", "--all", "--delay", "200ms"],
            &["remote"],
            &["rpc", ".", "1"],
        ] {
            expect(&mut bare(ground, words), 0, found);
        }
        expect(&mut bare(ground, &["ping", "app"]), 0, "pong");
        expect(
            &mut bare(ground, &["doctor", ".", "--only", "nodes"]),
            0,
            "healthy",
        );
        expect(
            &mut bare(ground, &["logs", "--epmd-port", "1"]),
            2,
            "found no node",
        );
        expect(&mut bare(ground, &["ping", "app@127.0.0.1"]), 0, "pong");
        // A node that may not run here gets the cookie only on request.
        let alias = ["ping", "app=127.0.0.1"];
        expect(&mut bare(ground, &alias), 2, "no cookie");
        expect(
            bare(ground, &alias).args(["--settings-of", "app"]),
            0,
            "pong",
        );

        let _other = ground.beams(&["b"]);
        expect(
            &mut bare(ground, &["logs"]),
            2,
            "name one of them: app@localhost, b@localhost",
        );
    });
}

#[test]
fn a_given_cookie_wins_and_the_default_file_still_counts() {
    with_one(|ground| {
        let doctor = ["doctor", PEER, "--only=nodes", "--cookie-file=/dev/stdin"];
        let piped = ground.command(&doctor, crate::visit::ground::COOKIE);
        assert_eq!(piped.status, Some(0), "{piped:?}");

        let ping = ["ping", PEER];
        expect(
            bare(ground, &ping).env("RELEASE_COOKIE", "wrong"),
            14,
            "env RELEASE_COOKIE",
        );

        ground.beam.value("Node.set_cookie(:later)");
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join(".erlang.cookie");
        fs::write(&file, "later").unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o400)).unwrap();
        expect(
            &mut bare(ground, &ping),
            14,
            "the running node app@localhost",
        );
        expect(bare(ground, &ping).env("HOME", home.path()), 0, "pong");
    });
}

#[test]
fn config_shows_the_route_with_the_origin_of_each_part() {
    with_one(|ground| {
        let mut config = bare(ground, &["config", ".", "--via", "env", "--json"]);
        let said = expect(&mut config, 0, "route");
        let route = &serde_json::from_str::<serde_json::Value>(&said.stdout).unwrap()["route"];
        assert_eq!(route["node"]["value"], PEER);
        assert_eq!(route["cookie"]["origin"], "the running node app@localhost");
        assert_eq!(route["epmd_port"]["origin"], "env ERL_EPMD_PORT");
        assert_eq!(route["via"]["origin"], "flag --via");
        let other = expect(
            &mut bare(ground, &["config", "app@db.test"]),
            2,
            "no cookie",
        );
        assert!(other.stdout.contains("app with any host"), "{other:?}");

        let mut ping = bare(ground, &["ping", "other"]);
        ping.env("RELEASE_COOKIE", "visit ");
        expect(&mut ping, 12, "the port of EPMD is from env ERL_EPMD_PORT");
        expect(&mut ping, 12, "the space at the end counts");
    });
}

#[test]
fn connect_runs_many_times_at_once_and_leads_to_a_probe() {
    with_each_named("long@127.0.0.1", |ground| {
        let connect = |node| beamlink::connect(node).epmd_port(ground.epmd.port());
        ground.run(async {
            let ways = [connect("."), connect("long"), connect("long@127.0.0.1")];
            let ways = ways
                .into_iter()
                .chain([connect(".").via("env")])
                .cycle()
                .take(20);
            let apps = join_all(ways.map(async |way| way.await.unwrap())).await;
            for app in &apps {
                assert_eq!(app.apply("Elixir.Enum", "sum", (vec![1, 2],)).await, Ok(3));
            }
            let app = &apps[3];
            let lists = app
                .eval("{length(Node.list()), length(Node.list(:hidden))}")
                .await;
            assert_eq!(lists, Ok((0, 20)));
            let mut probe = Probe::start(app.runtime(), app.peer()).await.unwrap();
            probe.load(std::time::Duration::ZERO).await.unwrap();

            let refused = connect(".").cookie("wrong").await.unwrap_err();
            assert!(!beamlink::Error::from(refused).is_transient());
            let absent = connect(".").epmd_port(1).await.unwrap_err();
            assert!(matches!(absent, ConnectError::NoNode(_)), "{absent}");
        });
    });
}
