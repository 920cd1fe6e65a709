//! Runs every command that the README, `docs/TUTORIAL.md` and `docs/COMMANDS.md` show.

use std::path::Path;
use std::process::Command;

use interop::{BeamNode, BeamOptions, Epmd, Missing, Otp};

/// Would run this test again.
const OURSELVES: &str = "./scripts/test";
/// `cargo test` has built the command.
const INSTALL: &str = "cargo install";
/// Starts another build, so it has a test of its own.
const DEMO: &str = "./scripts/demo";
const NODE: &str = "app@localhost";
const COOKIE: &str = "clique";

#[test]
fn every_command_of_the_readme_works() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let pages = ["README.md", "docs/TUTORIAL.md", "docs/COMMANDS.md"];
    let pages = pages.map(|page| std::fs::read_to_string(root.join(page)).unwrap());
    let pages = pages.concat();
    let commands = commands(&pages);
    let is_shown = |wanted: &&str| commands.iter().any(|(command, _)| command == wanted);
    assert!(
        commands.len() >= 4 && [OURSELVES, DEMO].iter().all(is_shown),
        "{commands:?}"
    );
    let built = Path::new(env!("CARGO_BIN_EXE_beamlink")).parent().unwrap();
    let path = format!("{}:{}", built.display(), std::env::var("PATH").unwrap());
    let node = node();
    // The pages write to fixed files in /tmp, which may belong to somebody else.
    let temporary = tempfile::tempdir().unwrap();
    let temporary = format!(" {}/", temporary.path().display());
    for (command, shown) in commands {
        let mut bash = Command::new("bash");
        bash.args(["-c", &command.replace(" /tmp/", &temporary)])
            .current_dir(root)
            .env("PATH", &path);
        let asks = command.contains(NODE) || command == "beamlink names";
        match &node {
            _ if [OURSELVES, DEMO].contains(&command) || command.starts_with(INSTALL) => continue,
            Ok((epmd, _)) if asks => {
                bash.env("ERL_EPMD_PORT", epmd.port().to_string());
                bash.env("RELEASE_COOKIE", COOKIE);
            }
            Err(missing) if asks => {
                interop::skip(command, missing);
                continue;
            }
            _ => {}
        }
        let output = bash.output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout);
        let complained = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{command}: {said}{complained}");
        if command.starts_with("beamlink doctor") {
            assert!(said.contains("healthy: 1 of 1 nodes answered"), "{said}");
        } else if let Some(end) = shown.strip_prefix("…\n") {
            assert!(said.ends_with(end), "{command}: {said}");
        } else if asks || command.starts_with("beamlink term") {
            assert_eq!(without_numbers(&said), without_numbers(&shown), "{command}");
        }
    }
}

#[test]
#[ignore = "long"]
fn the_demo_works() {
    // Without Elixir, the script would install it.
    if let Err(missing) = Otp::host() {
        return missing.skip();
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let output = Command::new(root.join(DEMO)).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let progress = String::from_utf8_lossy(&output.stderr);
    assert!(progress.contains("demo: building"), "{progress}");
    demo_shows_the_cluster(&String::from_utf8_lossy(&output.stdout));
    demo_does_without_elixir(root);
}

/// Returns each command, and the output that the page shows below it.
fn commands(pages: &str) -> Vec<(&str, String)> {
    let blocks = pages.split("```console\n").skip(1);
    let blocks = blocks.filter_map(|rest| rest.split("```").next());
    let mut commands: Vec<(&str, String)> = Vec::new();
    for line in blocks.flat_map(str::lines) {
        match (line.strip_prefix("$ "), commands.last_mut()) {
            (Some(command), _) => commands.push((command, String::new())),
            (None, Some((_, shown))) => shown.push_str(&format!("{line}\n")),
            (None, None) => {}
        }
    }
    commands
}

/// Starts the node that the examples ask, and its EPMD.
fn node() -> Result<(Epmd, BeamNode), Missing> {
    let epmd = Epmd::start(interop::tcp(), None)?;
    let options = BeamOptions::new(&Otp::host()?, NODE, COOKIE, epmd.port());
    Ok((epmd, BeamNode::start(options)?))
}

/// Ports and times are others each time.
fn without_numbers(text: &str) -> String {
    text.chars().filter(|c| !c.is_ascii_digit()).collect()
}

fn demo_shows_the_cluster(said: &str) {
    let lists = said
        .lines()
        .filter(|line| line.contains(":zz_maint_beamlink@localhost]"));
    assert_eq!(lists.count(), 3, "{said}");
    let logs = said.lines().filter(|line| line.ends_with(" none"));
    assert_eq!(logs.count(), 3, "{said}");
    let is_real = interop::chosen_gossip_library().contains("real");
    let library = if is_real {
        "real libcluster"
    } else {
        "stand-in"
    };
    assert!(said.contains(library), "{said}");
}

/// As on a machine where Elixir cannot be had. `scripts/demo` has just built it.
fn demo_does_without_elixir(root: &Path) {
    let output = Command::new(root.join("target/demo/demo"))
        .arg(root.join("target/demo/beamlink"))
        .env("PATH", "/nonexistent")
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    let connected = said
        .lines()
        .filter(|line| line.ends_with("is connected with both others"));
    assert!(
        output.status.success() && said.contains("No Elixir here"),
        "{said}"
    );
    assert_eq!(connected.count(), 3, "{said}");
}
