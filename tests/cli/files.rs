//! Files that settings come from: as docker compose reads them, and those that never end or never begin.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use interop::Missing;
use serde_json::Value;

use crate::cli::join::Join;
use crate::cli::{beamlink, stderr};

/// Whatever is given here is shown as it is.
const VARIABLE: &str = "BEAMLINK_STATE_DIR";

/// Lines of which docker compose 1 and 2 make the same. What 2 alone takes is tested beside `env_file.rs`.
const LINES: &[&str] = &[
    "V=value",
    "V= value ",
    "V=value # comment",
    "V=value#1",
    "V= # not a comment",
    "V=#1",
    "V=a=b",
    "V=it's",
    "V=\"value\" # comment",
    "V=\"a # b\"",
    "V='a # b'",
    "V='a\\'b'",
    "V=\"a\\tb\\\\c\\\"d\"",
    "V='two\nlines'",
    "export V=value",
    "2FA_SECRET=x\nV=value",
    "\u{feff}V=value",
    "V=first\r\nV=last\r\n",
    "ALONE\nV=value",
];

/// What docker compose makes of each.
fn compose(folder: &Path) -> Result<Vec<String>, Missing> {
    let mut services = String::from("version: '3'\nservices:\n");
    for at in 0..LINES.len() {
        services.push_str(&format!("  s{at}: {{image: x, env_file: {at}.env}}\n"));
    }
    fs::write(folder.join("docker-compose.yml"), services).unwrap();
    let output = Command::new("docker-compose")
        .arg("config")
        .current_dir(folder)
        .output()
        .map_err(|error| Missing(format!("docker-compose: {error}")))?;
    let shown = String::from_utf8(output.stdout).unwrap();
    let shown = yaml_rust2::YamlLoader::load_from_str(&shown).unwrap();
    let value = |at| {
        let variables = &shown[0]["services"][&*format!("s{at}")]["environment"];
        // `$` is written twice there.
        let value = variables[VARIABLE].as_str();
        value
            .unwrap_or_else(|| panic!("{:?}: {variables:?}", LINES[at]))
            .to_owned()
    };
    Ok((0..LINES.len()).map(value).collect())
}

#[test]
#[ignore = "long"]
fn environment_files_are_read_as_docker_compose_reads_them() {
    let folder = tempfile::tempdir().unwrap();
    for (at, line) in LINES.iter().enumerate() {
        let text = line.replace("V=", &format!("{VARIABLE}="));
        fs::write(folder.path().join(format!("{at}.env")), text).unwrap();
    }
    let expected = match compose(folder.path()) {
        Ok(expected) => expected,
        Err(missing) => return missing.skip(),
    };
    for (at, expected) in expected.iter().enumerate() {
        let file = folder.path().join(format!("{at}.env"));
        let words = ["config", "--json", "--env-file", file.to_str().unwrap()];
        let output = beamlink(&words, &[("BEAMLINK_COOKIE", "c")]);
        let shown: Value = serde_json::from_slice(&output.stdout).unwrap();
        let value = &shown["settings"]["state_dir"]["value"];
        assert_eq!(value, expected.trim(), "{:?}", LINES[at]);
    }
}

#[test]
fn what_never_ends_is_refused() {
    for flag in ["--env-file", "--config", "--cookie-file", "--secret-file"] {
        let output = beamlink(&["join", flag, "/dev/zero"], &[("BEAMLINK_TIMEOUT", "1")]);
        let told = stderr(&output);
        assert_eq!(output.status.code(), Some(2), "{told}");
        assert!(told.contains("larger than the limit of 1 MiB"), "{told}");
    }
    let output = Command::new(env!("CARGO_BIN_EXE_beamlink"))
        .args(["term", "encode"])
        .stdin(Stdio::from(File::open("/dev/zero").unwrap()))
        .output()
        .unwrap();
    let told = stderr(&output);
    assert!(
        !output.status.success() && told.contains("stdin: it has more than the limit"),
        "{told}"
    );
}

#[test]
fn a_file_that_does_not_answer_does_not_hold_up_the_node() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("env");
    fs::write(&file, "GOSSIP_PORT=45900\n").unwrap();
    let port = interop::tcp();
    let words = ["--no-gossip", "--env-file", file.to_str().unwrap()];
    let join = Join::start("files@localhost", port, &words);
    join.wait("ready");
    fs::remove_file(&file).unwrap();
    assert!(
        Command::new("mkfifo")
            .arg(&file)
            .status()
            .unwrap()
            .success()
    );
    join.signal("HUP");
    sleep(Duration::from_millis(300));
    let begin = Instant::now();
    join.signal("TERM");
    assert!(join.end().0.success());
    // The file is given up after 10 s.
    assert!(
        begin.elapsed() < Duration::from_secs(5),
        "{:?}",
        begin.elapsed()
    );
}
