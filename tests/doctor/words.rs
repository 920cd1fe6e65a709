//! What the doctor says without a cluster.

use std::process::{Command, Output};

use interop::{BeamNode, BeamOptions, Epmd, Otp, SpawnGuarded as _};

fn beamlink(words: &[&str]) -> Output {
    beamlink_with(&[], words)
}

fn beamlink_with(env: &[(&str, &str)], words: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_beamlink"))
        .args(words)
        .env_clear()
        .env("HOME", "/nonexistent")
        .env("RELEASE_COOKIE", "nobody")
        .envs(env.iter().copied())
        .output()
        .unwrap()
}

fn said(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

#[test]
fn who_finds_nobody_says_so() {
    let port = interop::tcp().to_string();
    let output = beamlink(&["doctor", "--only", "nodes", "--epmd-port", &port]);
    assert_eq!(output.status.code(), Some(2));
    assert!(
        said(&output).starts_with("could not check: no node was given"),
        "{output:?}"
    );
    let named = [
        "doctor",
        "a@localhost",
        "--only",
        "nodes",
        "--epmd-port",
        &port,
    ];
    let output = beamlink(&named);
    assert_eq!(output.status.code(), Some(1));
    let said = said(&output);
    assert!(said.contains("FAULT epmd-down: host localhost: "), "{said}");
    assert!(said.contains("  to do: start it on that host"), "{said}");
    assert!(
        said.ends_with("; see beamlink explain epmd-down\n"),
        "{said}"
    );
    // Why it is down is not what was asked.
    let stores = [&named[..2], &["--only", "exesdb"], &named[4..]].concat();
    let output = beamlink(&stores);
    assert_eq!(output.status.code(), Some(2));
    let told =
        "could not check: a@localhost did not answer; beamlink doctor --only nodes shows why\n";
    assert_eq!(self::said(&output), told);
}

/// Without a node on the command line, the doctor begins with the nodes that EPMD of this host lists.
#[test]
fn the_nodes_of_this_host_need_no_name() {
    let started = Otp::host().and_then(|otp| {
        let epmd = Epmd::start(interop::tcp(), None)?;
        let node = |name: &str| {
            BeamOptions::new(&otp, &format!("{name}@localhost"), "nobody", epmd.port())
        };
        let nodes = BeamNode::start_all(vec![node("one"), node("two")])?;
        Ok((nodes, epmd))
    });
    let (mut nodes, epmd) = match started {
        Ok(started) => started,
        Err(missing) => return missing.skip(),
    };
    let port = epmd.port().to_string();
    let words = [
        "doctor",
        "--only",
        "nodes",
        "--only",
        "whole",
        "--epmd-port",
        &port,
    ];
    let apart = said(&beamlink(&words));
    assert!(apart.contains("FAULT partitioned: "), "{apart}");
    assert_eq!(nodes[0].value("Node.connect(:two@localhost)"), "true");
    let output = beamlink(&words);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert!(
        said(&output).contains("healthy: 2 of 2 nodes answered"),
        "{output:?}"
    );
}

/// In OTP's order, as fingerprints, with the mode of each file.
#[test]
fn this_host_shows_where_a_cookie_would_come_from() {
    use std::os::unix::fs::PermissionsExt;

    let home = tempfile::tempdir().unwrap();
    let file = home.path().join(".erlang.cookie");
    std::fs::write(&file, "everybody").unwrap();
    std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o400)).unwrap();
    let env = [("HOME", home.path().to_str().unwrap())];
    let shown = said(&beamlink_with(&env, &["doctor", "--only", "host"]));
    let lines: Vec<&str> = (shown.lines())
        .filter_map(|line| line.trim().strip_prefix("COOKIE"))
        .map(str::trim)
        .collect();
    let [variable, stored] = lines[..] else {
        panic!("{shown}");
    };
    assert!(
        variable.starts_with("env RELEASE_COOKIE: sha256:"),
        "{shown}"
    );
    let place = format!("{}: sha256:", file.display());
    assert!(
        stored.starts_with(&place) && stored.ends_with(", mode 0400"),
        "{shown}"
    );
    let told = beamlink_with(&env, &["doctor", "--only", "host", "--json"]);
    let told: serde_json::Value = serde_json::from_slice(&told.stdout).unwrap();
    let cookies = &told["host"]["cookies"];
    assert_eq!(cookies[0]["place"], "env RELEASE_COOKIE");
    assert_eq!(cookies[1]["mode"], "0400");
    assert!(
        !format!("{shown}{told}").contains("everybody"),
        "the cookie is told"
    );
}

/// Its own host and the node that runs there have the same file.
#[test]
fn an_open_cookie_file_is_told_once() {
    use std::os::unix::fs::PermissionsExt;

    let home = tempfile::tempdir().unwrap();
    let file = home.path().join(".erlang.cookie");
    std::fs::write(&file, "everybody").unwrap();
    std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o644)).unwrap();
    let home = home.path().to_str().unwrap();
    let started = Otp::host().and_then(|otp| {
        let epmd = Epmd::start(interop::tcp(), None)?;
        let options = BeamOptions::new(&otp, "one@localhost", "nobody", epmd.port());
        Ok((BeamNode::start(options.env("HOME", home))?, epmd))
    });
    let (_node, epmd) = match started {
        Ok(started) => started,
        Err(missing) => return missing.skip(),
    };
    let port = epmd.port().to_string();
    let words = ["doctor", "one@localhost", "--epmd-port", &port];
    let words = [&words[..], &["--only", "host", "--only", "nodes"]].concat();
    let told = said(&beamlink_with(&[("HOME", home)], &words));
    assert!(told.contains("1 of 1 nodes answered"), "{told}");
    assert_eq!(
        told.matches("FAULT cookie-file-mode: ").count(),
        1,
        "{told}"
    );
}

/// Nobody reaches a node whose name leads elsewhere, not even those beside it.
#[test]
fn the_name_configured_here_must_lead_here() {
    for (variable, name, is_found) in [
        ("RELEASE_NODE", "app@nowhere.invalid", true),
        ("BEAMLINK_NAME", "zz_maint_x@192.0.2.99", true),
        ("RELEASE_NODE", "app@localhost", false),
    ] {
        let words = ["doctor", "--only", "host"];
        let said = said(&beamlink_with(&[(variable, name)], &words));
        let finding = format!("FAULT own-name-elsewhere: {name}: ");
        assert_eq!(said.contains(&finding), is_found, "{name}: {said}");
    }
}

#[test]
fn each_code_is_explained() {
    let listed = said(&beamlink(&["explain"]));
    assert!(listed.lines().count() > 30, "{listed}");
    for line in listed.lines() {
        let code = line.split(' ').next().unwrap();
        let explained = beamlink(&["explain", code]);
        assert_eq!(explained.status.code(), Some(0), "{code}");
        assert!(said(&explained).contains("To do: "), "{code}");
    }
    let explained = said(&beamlink(&["explain", "Blocked call"]));
    assert!(explained.contains("keeps others waiting"), "{explained}");
    let output = beamlink(&["explain", "cookie-mismach"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(
        said(&output).contains("did you mean cookie-mismatch?"),
        "{output:?}"
    );
}

#[test]
fn watching_goes_on_until_told_to_stop() {
    let port = interop::tcp().to_string();
    let mut child = Command::new(env!("CARGO_BIN_EXE_beamlink"))
        .args([
            "doctor",
            "a@localhost",
            "--only",
            "nodes",
            "--watch",
            "--json",
            "--epmd-port",
            &port,
        ])
        .env_clear()
        .env("RELEASE_COOKIE", "nobody")
        .stdout(std::process::Stdio::piped())
        .spawn_guarded()
        .unwrap();
    let mut lines = std::io::BufRead::lines(std::io::BufReader::new(child.stdout.take().unwrap()));
    for _ in 0..2 {
        let round: serde_json::Value =
            serde_json::from_str(&lines.next().unwrap().unwrap()).unwrap();
        assert_eq!(round["findings"][0]["code"], "epmd-down");
    }
    interop::signal(child.id(), "INT");
    assert_eq!(child.wait().unwrap().code(), Some(1));
}
