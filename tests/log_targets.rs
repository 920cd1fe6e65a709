//! Checks that log filters such as `beamlink::cluster=debug` reach the modules of all crates.

use std::process::Command;

#[test]
fn no_crate_logs_under_its_own_name() {
    let found = Command::new("grep")
        .args(["-rnE", r"tracing::(trace|debug|info|warn|error)!", "crates"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    assert!(found.status.success(), "{found:?}");
    let found = String::from_utf8(found.stdout).unwrap();
    let wrong: Vec<&str> = found
        .lines()
        .filter(|line| !line.contains("//") && !line.contains("!(target: "))
        .collect();
    assert!(wrong.is_empty(), "use `log!` instead: {wrong:#?}");
}
